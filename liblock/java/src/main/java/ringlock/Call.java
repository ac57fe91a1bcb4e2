package ringlock;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Work in the event loop for which a thread of the application waits. */
abstract class Call<T> implements Client.Activity {
  /** Even the shortest wait leaves this much time for the answer of a server. */
  static final long ANSWER_MILLIS = 1500;

  final Client client;

  private final CompletableFuture<T> result = new CompletableFuture<>();

  Call(Client client) {
    this.client = client;
  }

  abstract void start();

  /** Ends the work, and gives back what it has obtained. It can also follow a success. */
  abstract void abandon();

  // ---- The application's thread ----

  final T run() throws InterruptedException {
    submit();
    return await();
  }

  final void submit() throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    client.loop.execute(
        () -> {
          if (client.isClosed()) {
            onClientClosed();
          } else {
            client.activities.add(this);
            start();
          }
        });
  }

  final T await() throws InterruptedException {
    try {
      return result.get();
    } catch (InterruptedException e) {
      cancel();
      throw e;
    } catch (ExecutionException e) {
      // Several calls can share one error, and each needs its own stack trace.
      var error = (RinglockException) e.getCause();
      throw new RinglockException(error.code(), error.getMessage()).causedBy(error.getCause());
    }
  }

  final void cancel() {
    client.loop.execute(() -> fail(RinglockException.closed()));
  }

  // ---- The event loop ----

  final boolean isDone() {
    return result.isDone();
  }

  final void succeed(T value) {
    client.activities.remove(this);
    result.complete(value);
  }

  final void fail(RinglockException error) {
    client.activities.remove(this);
    result.completeExceptionally(error);
    abandon();
  }

  final void failIfFinal(RinglockException error, Outage outage) {
    if (error.isRefusal()) {
      fail(error);
    } else if (outage.isFinal(error)) {
      fail(outage.error());
    }
  }

  @Override
  public final void onClientClosed() {
    fail(RinglockException.closed());
  }
}
