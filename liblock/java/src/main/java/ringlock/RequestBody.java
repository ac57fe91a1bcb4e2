package ringlock;

import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.Flow;

/** The JSON body of a request, which records whether it may have reached the server. */
final class RequestBody implements BodyPublisher {
  private final BodyPublisher content;
  private volatile boolean sent;

  RequestBody(Map<String, Object> fields) {
    content =
        fields.isEmpty() ? BodyPublishers.noBody() : BodyPublishers.ofString(Json.write(fields));
  }

  boolean wasSent() {
    return sent;
  }

  @Override
  public long contentLength() {
    return content.contentLength();
  }

  @Override
  public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
    sent = true;
    content.subscribe(subscriber);
  }
}
