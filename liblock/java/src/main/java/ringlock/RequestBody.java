package ringlock;

import java.net.http.HttpRequest;
import java.nio.ByteBuffer;
import java.util.concurrent.Flow;

/** The body of a request, which records whether it may have been sent. It is thread-safe. */
final class RequestBody implements HttpRequest.BodyPublisher {
  private final HttpRequest.BodyPublisher content;
  private boolean sent;
  private boolean withheld;

  RequestBody(String json) {
    content = HttpRequest.BodyPublishers.ofString(json);
  }

  synchronized boolean wasSent() {
    return sent;
  }

  /** Ensures that a body that has not been sent never will be, since a cancellation takes time. */
  synchronized void withhold() {
    withheld = true;
  }

  @Override
  public long contentLength() {
    return content.contentLength();
  }

  // The HttpClient fails a request whose body is shorter than announced.
  @Override
  public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
    (startSending() ? content : HttpRequest.BodyPublishers.noBody()).subscribe(subscriber);
  }

  private synchronized boolean startSending() {
    sent |= !withheld;
    return !withheld;
  }
}
