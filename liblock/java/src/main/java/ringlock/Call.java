package ringlock;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Work in the event loop for which a thread of the application waits. */
abstract class Call<T> implements Client.Activity {
  /** Even the shortest wait leaves this much time for the answer of a server. */
  static final long ANSWER_MILLIS = 1500;

  final Client client;

  private final CompletableFuture<T> result = new CompletableFuture<>();
  private volatile boolean cancelled;
  private boolean begun;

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
    try {
      client.activities.add(this);
      client.loop.execute(this::begin);
    } catch (RuntimeException | Error e) {
      client.activities.remove(this);
      throw e;
    }
  }

  final T await() throws InterruptedException {
    try {
      return result.get();
    } catch (InterruptedException | OutOfMemoryError e) {
      cancel();
      throw e;
    } catch (ExecutionException e) {
      // Several calls can share one error, and each needs its own stack trace.
      var error = (RinglockException) e.getCause();
      throw new RinglockException(error.code(), error.getMessage()).causedBy(error.getCause());
    }
  }

  final void cancel() {
    cancelled = true;
    try {
      client.loop.execute(() -> fail(RinglockException.closed()));
    } catch (RinglockException | OutOfMemoryError e) {
      client.loop.reportFailure(e);
    }
  }

  // ---- The event loop ----

  private void begin() {
    begun = true;
    if (client.isShuttingDown() && !isDone()) {
      fail(RinglockException.closed());
    } else if (!isDone()) {
      start();
    }
  }

  final boolean isDone() {
    return result.isDone();
  }

  /** Returns whether the application has received a result, or still will. */
  final boolean hasSucceeded() {
    return isDone() && !result.isCompletedExceptionally() && !cancelled;
  }

  final void succeed(T value) {
    result.complete(value);
    client.activities.remove(this);
  }

  final void fail(RinglockException error) {
    result.completeExceptionally(error);
    abandon();
    client.activities.remove(this);
  }

  final void failIfFinal(RinglockException error, Outage outage) {
    if (error.isFinal()) {
      fail(error);
    } else if (outage.isFinal(error)) {
      fail(outage.error());
    }
  }

  @Override
  public final void onClientClosed() {
    fail(RinglockException.closed());
  }

  @Override
  public void onShutdown() {
    fail(RinglockException.closed());
  }

  @Override
  public final void recover(RinglockException error) {
    if (hasSucceeded()) {
      client.activities.remove(this);
    } else if (begun || cancelled) {
      fail(error);
    }
  }
}
