package ringlock;

import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** One request, and the JSON lines of its response. */
final class Exchange implements Flow.Subscriber<String>, AutoCloseable {
  /** This completes with the first line, or fails with a RinglockException. */
  final CompletableFuture<Map<String, String>> first = new CompletableFuture<>();

  /** This completes when the response has ended, in any way. */
  final CompletableFuture<Void> ended = new CompletableFuture<>();

  private final CompletableFuture<Flow.Subscription> body = new CompletableFuture<>();
  private final Consumer<Map<String, String>> listener;
  private final CompletableFuture<?> response;
  private final RequestBody requestBody;
  private volatile int status;
  private volatile boolean refused;

  Exchange(
      HttpClient http,
      HttpRequest request,
      RequestBody requestBody,
      Consumer<Map<String, String>> listener) {
    this.requestBody = requestBody;
    this.listener = listener;
    response =
        http.sendAsync(
            request,
            info -> {
              status = info.statusCode();
              return HttpResponse.BodySubscribers.fromLineSubscriber(this);
            });
    response.whenComplete((result, error) -> end(String.valueOf(error)));
  }

  boolean mayHaveSucceeded() {
    return requestBody.wasSent() && !refused;
  }

  Exchange closeAfter(Duration timeout) {
    ended
        .copy()
        .orTimeout(timeout.toNanos(), TimeUnit.NANOSECONDS)
        .exceptionally(
            error -> {
              close();
              return null;
            });
    return this;
  }

  Map<String, String> await() throws InterruptedException {
    try {
      return first.get();
    } catch (ExecutionException e) {
      throw (RinglockException) e.getCause().fillInStackTrace();
    }
  }

  @Override
  public void close() {
    if (!ended.isDone()) {
      end("the server does not answer");
      response.cancel(true);
      body.thenAccept(Flow.Subscription::cancel);
    }
  }

  @Override
  public void onSubscribe(Flow.Subscription subscription) {
    body.complete(subscription);
    subscription.request(Long.MAX_VALUE);
  }

  @Override
  public void onNext(String line) {
    Map<String, String> reply = Json.read(line);
    if (reply.containsKey("error")) {
      refused = true;
      first.completeExceptionally(new RinglockException(reply.get("error"), reply.get("message")));
    } else if (status == 200) {
      listener.accept(reply);
      first.complete(reply);
    }
  }

  @Override
  public void onError(Throwable error) {
    end(error.toString());
  }

  @Override
  public void onComplete() {
    end("the status " + status + " did not come from the lock API; check the URL");
  }

  private void end(String reason) {
    if (!first.isDone()) {
      first.completeExceptionally(RinglockException.unavailable(reason));
    }
    ended.complete(null);
  }
}
