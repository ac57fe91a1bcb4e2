package ringlock;

import java.io.ByteArrayOutputStream;
import java.net.ProtocolException;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;

/**
 * Passes the lines of a response from the HttpClient's threads to an exchange in the event loop.
 */
final class ResponseLines implements HttpResponse.BodySubscriber<Void> {
  // A longer line fails the exchange. The longest valid one is the result of a large barrier.
  private static final int LINE_BYTES_MAX = 16 << 20;

  // The HttpClient stops reading while this many pieces wait for the event loop.
  private static final int PIECES_MAX = 16;

  private final EventLoop loop;
  private final Exchange exchange;
  private final int status;
  private final ByteArrayOutputStream line = new ByteArrayOutputStream();
  private volatile Flow.Subscription subscription;
  private volatile boolean ended;

  ResponseLines(EventLoop loop, Exchange exchange, int status) {
    this.loop = loop;
    this.exchange = exchange;
    this.status = status;
  }

  /** Lets HttpClient.send return after the headers, so that an open stream occupies no thread. */
  @Override
  public CompletionStage<Void> getBody() {
    return CompletableFuture.completedFuture(null);
  }

  @Override
  public void onSubscribe(Flow.Subscription subscription) {
    this.subscription = subscription;
    loop.execute(() -> exchange.onResponse(this::cancel));
    subscription.request(PIECES_MAX);
  }

  @Override
  public void onNext(List<ByteBuffer> piece) {
    loop.execute(
        () -> {
          piece.forEach(this::split);
          if (!ended) {
            subscription.request(1);
          }
        });
  }

  @Override
  public void onError(Throwable error) {
    ended = true;
    loop.execute(() -> exchange.onError(error));
  }

  @Override
  public void onComplete() {
    ended = true;
    loop.execute(
        () -> {
          endLine();
          exchange.onEnd(status);
        });
  }

  // After the end, the connection may already carry another request.
  private void cancel() {
    if (!ended) {
      ended = true;
      subscription.cancel();
    }
  }

  private void split(ByteBuffer bytes) {
    while (bytes.hasRemaining() && !exchange.isClosed()) {
      byte next = bytes.get();
      if (next == '\n') {
        endLine();
      } else if (line.size() < LINE_BYTES_MAX) {
        line.write(next);
      } else {
        exchange.onError(new ProtocolException("a line of the response is too long"));
      }
    }
  }

  private void endLine() {
    if (line.size() > 0) {
      exchange.onLine(status, line.toString(StandardCharsets.UTF_8));
      line.reset();
    }
  }
}
