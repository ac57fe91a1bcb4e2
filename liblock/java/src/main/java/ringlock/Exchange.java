package ringlock;

import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * One request to one server, and the JSON lines of its response. Its callbacks never run before
 * {@link #send} has returned, or after {@link #close}.
 */
final class Exchange {
  /** A century, in milliseconds. */
  static final long NO_TIMEOUT = TimeUnit.DAYS.toMillis(36_500);

  final Server server;

  private final Client client;
  private final Request request;
  private final RequestBody body;
  private final EventLoop.Timer silence;
  private final long timeoutMillis;
  private long silenceMillis;
  private boolean streaming;
  private Consumer<Reply> onReply;
  private Consumer<RinglockException> onFailure;
  private Runnable cancel;
  private String firstLine;
  private boolean closed;
  private volatile boolean responding;

  /** The exchange fails if the server is silent for the time-out. */
  Exchange(Client client, Server server, Request request, long timeoutMillis) {
    this.client = client;
    this.server = server;
    this.request = request;
    this.timeoutMillis = timeoutMillis;
    body = new RequestBody(request.body());
    silence = client.loop.timer();
    silenceMillis = timeoutMillis;
  }

  /** Sets another time-out for the time after the body was sent or the response has begun. */
  Exchange allowSilence(long millis) {
    silenceMillis = millis;
    if (silence.isSet()) {
      silence.set(millis, this::timeOut);
    }
    return this;
  }

  /** Delivers each line as it arrives. The end of the response is then reported as a failure. */
  Exchange streaming() {
    streaming = true;
    return this;
  }

  /** Starts the exchange. It also fails if the receiver of a reply finds it malformed. */
  Exchange send(Consumer<Reply> onReply, Consumer<RinglockException> onFailure) {
    this.onReply = onReply;
    this.onFailure = onFailure;
    HttpClient http = client.transport.http();
    HttpRequest encoded = client.transport.encode(server, request, body);
    Future<?> sending = EventLoop.WORKERS.submit(() -> sendInWorker(http, encoded));
    cancel = () -> sending.cancel(!responding);
    silence.set(timeoutMillis + client.transport.warmUpMillis(server), this::checkSent);
    return this;
  }

  /** Returns whether a request with a body may have reached the server. It is final once closed. */
  boolean wasSent() {
    return body.wasSent();
  }

  boolean hasResponse() {
    return responding;
  }

  boolean isClosed() {
    return closed;
  }

  void close() {
    if (!closed) {
      closed = true;
      body.withhold();
      silence.cancel();
      cancel.run();
    }
  }

  // HttpClient.sendAsync would complete in the common pool, which the application may have filled.
  private void sendInWorker(HttpClient http, HttpRequest encoded) {
    try {
      http.send(
          encoded,
          response -> {
            responding = true;
            return new ResponseLines(client.loop, this, response.statusCode());
          });
    } catch (IOException | InterruptedException | RuntimeException e) {
      client.loop.execute(() -> onError(e));
    }
  }

  // ---- The response ----

  void onResponse(Runnable cancelBody) {
    cancel = cancelBody;
    if (closed) {
      cancel.run();
    }
  }

  // A single reply waits for the end of its response, so that the connection can be used again.
  void onLine(int status, String line) {
    if (streaming && status == 200) {
      firstLine = Objects.requireNonNullElse(firstLine, line);
      allowSilence(silenceMillis);
      deliver(status, line);
    } else if (firstLine == null) {
      firstLine = line;
    } else {
      fail(Reply.foreign(server, status));
    }
  }

  void onEnd(int status) {
    if (firstLine == null) {
      fail(Reply.foreign(server, status));
    } else if (streaming && status == 200) {
      fail(RinglockException.unavailable(server + " ended the response"));
    } else {
      deliver(status, firstLine);
      close();
    }
  }

  void onError(Throwable cause) {
    fail(RinglockException.unavailable(server + ": " + cause).causedBy(cause));
  }

  private void deliver(int status, String line) {
    try {
      if (!closed) {
        onReply.accept(Reply.parse(server, status, line));
      }
    } catch (RinglockException e) {
      fail(e);
    }
  }

  private void checkSent() {
    silence.set(wasSent() ? silenceMillis - timeoutMillis : 0, this::timeOut);
  }

  private void timeOut() {
    fail(RinglockException.unavailable(server + " does not answer"));
  }

  private void fail(RinglockException error) {
    if (!closed) {
      close();
      onFailure.accept(error);
    }
  }
}
