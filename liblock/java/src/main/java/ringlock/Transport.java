package ringlock;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.net.ssl.SSLContext;

/**
 * The connections of a client, and the headers that every request needs. The JDK's HttpClient does
 * not fit: it asks the name server for each request, cannot be directed to one address of a name,
 * and stops for good if it runs out of threads or memory.
 */
final class Transport {
  private static final int IDLE_PER_SERVER_MAX = 256;

  // A JVM that has just started can need seconds for its own part of a TLS handshake.
  private static final long WARM_UP_MILLIS = 2000;

  /** The exchanges that have been sent, and are not closed. */
  final Set<Exchange> exchanges = new HashSet<>();

  /** Connections read into this buffer, and pass its contents on at once. */
  final ByteBuffer scratch = ByteBuffer.allocate(64 * 1024);

  private final EventLoop loop;
  private final SSLContext context;
  private final Map<Server, List<Connection>> idle = new HashMap<>();
  private volatile String token;
  private boolean keepsIdle = true;
  private Long firstTlsRequest;

  /** The context may be null. */
  Transport(EventLoop loop, String token, SSLContext context, boolean usesTls) {
    this.loop = loop;
    setToken(token);
    try {
      this.context = context == null && usesTls ? SSLContext.getDefault() : context;
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("the JVM has no default for TLS; set the sslContext", e);
    }
  }

  /** Any thread may call this. */
  void setToken(String text) {
    if (!Names.trim(text).matches("[!-~]*")) {
      throw new IllegalArgumentException("the token must be ASCII without spaces");
    }
    token = Names.trim(text);
  }

  /** Returns the time to add to the time-out of a request that starts now. */
  long warmUpMillis(Server server) {
    if (!server.site.usesTls) {
      return 0;
    }
    if (firstTlsRequest == null) {
      firstTlsRequest = EventLoop.now();
    }
    return Math.max(0, firstTlsRequest + WARM_UP_MILLIS - EventLoop.now());
  }

  ByteBuffer encode(Site site, Request request) {
    var text = new StringBuilder(request.method()).append(' ').append(site.pathPrefix);
    text.append(request.path()).append(" HTTP/1.1\r\nHost: ").append(site.hostHeader);
    text.append("\r\nUser-Agent: ringlock-java\r\nContent-Type: application/json\r\n");
    text.append(Deadline.CLOCK_HEADER).append("\r\n");
    String bearer = token;
    if (!bearer.isEmpty()) {
      text.append("Authorization: Bearer ").append(bearer).append("\r\n");
    }
    if (request.secret() != null) {
      text.append("Ringlock-Secret: ").append(request.secret()).append("\r\n");
    }
    text.append("Content-Length: ").append(Names.bytes(request.body())).append("\r\n\r\n");
    return ByteBuffer.wrap(text.append(request.body()).toString().getBytes(StandardCharsets.UTF_8));
  }

  /** Returns an idle connection to the server, or a new one that has yet to connect. */
  Connection connectionTo(Server server) {
    List<Connection> ready = idle.get(server);
    if (ready == null || ready.isEmpty()) {
      return new Connection(loop, this, server, server.site.usesTls ? context : null);
    }
    Connection newest = ready.getLast();
    forget(newest);
    return newest;
  }

  /** Keeps the connection for another request, and returns false if there is no room. */
  boolean keep(Connection connection) {
    if (!keepsIdle) {
      return false;
    }
    List<Connection> ready = idle.computeIfAbsent(connection.server, server -> new ArrayList<>());
    return ready.size() < IDLE_PER_SERVER_MAX && ready.add(connection);
  }

  void forget(Connection connection) {
    List<Connection> ready = idle.get(connection.server);
    if (ready != null && ready.remove(connection) && ready.isEmpty()) {
      idle.remove(connection.server);
    }
  }

  /** Makes the next request use a new connection, since idle ones often die together. */
  void closeIdle(Server server) {
    List.copyOf(idle.getOrDefault(server, List.of())).forEach(Connection::close);
  }

  /** Closes all connections without a callback. */
  void reset() {
    List.copyOf(idle.keySet()).forEach(this::closeIdle);
    List.copyOf(exchanges).forEach(Exchange::close);
  }

  /** From now on, each connection is closed after its response. */
  void shutDown() {
    keepsIdle = false;
    List.copyOf(idle.keySet()).forEach(this::closeIdle);
  }
}
