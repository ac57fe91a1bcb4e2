package ringlock;

import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.Objects;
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

  private final Transport transport;
  private final ByteBuffer request;
  private final ResponseReader response = new ResponseReader();
  private final EventLoop.Timer start;
  private final EventLoop.Timer silence;
  private final long timeoutMillis;
  private boolean streaming;
  private Consumer<Reply> onReply;
  private Consumer<RinglockException> onFailure;
  private Connection connection;
  private boolean reused;
  private String firstLine;
  private boolean closed;

  /** The exchange fails if the server is silent for the time-out. */
  Exchange(Client client, Server server, Request request, long timeoutMillis) {
    transport = client.transport;
    this.server = server;
    this.request = transport.encode(server.site, request);
    this.timeoutMillis = timeoutMillis;
    start = client.loop.timer();
    silence = client.loop.timer();
  }

  /**
   * Delivers each line as it arrives. The time-out applies only to the first, and the end of the
   * response is reported as a failure.
   */
  Exchange streaming() {
    streaming = true;
    return this;
  }

  /** Starts the exchange. It also fails if the receiver of a reply finds it malformed. */
  Exchange send(Consumer<Reply> onReply, Consumer<RinglockException> onFailure) {
    this.onReply = onReply;
    this.onFailure = onFailure;
    transport.exchanges.add(this);
    start.set(0, this::connect);
    silence.set(timeoutMillis + transport.warmUpMillis(server), this::prepareTimeOut);
    return this;
  }

  /** Returns whether the request may have reached the server. It is final once closed. */
  private boolean wasSent() {
    return request.position() > 0;
  }

  /** Returns whether the request may have taken effect, although it has failed with this error. */
  boolean mayHaveActed(RinglockException error) {
    return wasSent() && !error.isRefusal() && !error.is("limit");
  }

  private boolean hasResponse() {
    return response.status() != 0;
  }

  boolean isClosed() {
    return closed;
  }

  void close() {
    closed = true;
    start.cancel();
    silence.cancel();
    if (connection != null) {
      connection.close();
      connection = null;
    }
    transport.exchanges.remove(this);
  }

  private void connect() {
    if (server.address == null) {
      server.site.awaitLookup(this::onLookup);
      return;
    }
    connection = transport.connectionTo(server);
    reused = !connection.isNew();
    connection.send(this, request);
  }

  private void onLookup(Throwable error) {
    if (error != null) {
      onError(error);
    } else if (!closed) {
      connect();
    }
  }

  // ---- The response ----

  void onBytes(ByteBuffer bytes) {
    try {
      for (String line; !closed && (line = response.nextLine(bytes)) != null; ) {
        if (response.hasEnded()) {
          releaseConnection();
        }
        onLine(line);
      }
      if (!closed && response.hasEnded()) {
        releaseConnection();
        onEnd();
      }
    } catch (ProtocolException e) {
      onError(e);
    }
  }

  void onDisconnected() throws ProtocolException {
    response.onDisconnected();
    onBytes(ByteBuffer.allocate(0));
  }

  void onError(Throwable cause) {
    failInTransit(RinglockException.unavailable(server + ": " + cause).causedBy(cause));
  }

  private void releaseConnection() {
    Connection finished = connection;
    if (finished != null && response.leavesConnectionReusable()) {
      finished.finish();
      connection = null;
    }
  }

  // A single reply waits for the end of its response, so that the connection can be used again.
  private void onLine(String line) {
    if (streaming && response.status() == 200) {
      firstLine = Objects.requireNonNullElse(firstLine, line);
      silence.cancel();
      deliver(line);
    } else if (firstLine == null) {
      firstLine = line;
    } else {
      fail(Reply.foreign(server, response.status()));
    }
  }

  private void onEnd() {
    if (firstLine == null) {
      fail(Reply.foreign(server, response.status()));
    } else if (streaming && response.status() == 200) {
      fail(RinglockException.unavailable(server + " ended the response"));
    } else {
      deliver(firstLine);
      close();
    }
  }

  private void deliver(String line) {
    try {
      onReply.accept(Reply.parse(server, response.status(), line));
    } catch (RinglockException e) {
      fail(e);
    }
  }

  // One more turn of the event loop reads a response that has arrived during a pause.
  private void prepareTimeOut() {
    silence.set(0, this::timeOut);
  }

  private void timeOut() {
    String problem = server.address == null ? " cannot be looked up in time" : " does not answer";
    failInTransit(RinglockException.unavailable(server + problem));
  }

  private void failInTransit(RinglockException error) {
    if (!closed && reused && !hasResponse()) {
      transport.closeIdle(server);
    }
    fail(error);
  }

  private void fail(RinglockException error) {
    if (!closed) {
      close();
      onFailure.accept(error.from(server));
    }
  }
}
