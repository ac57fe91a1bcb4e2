package ringlock;

import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.time.Duration;
import javax.net.ssl.SSLContext;

/** The JDK's HTTP client, and the headers that every request needs. */
final class Transport {
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(5);

  // A JVM that has just started can need seconds for its own part of a TLS handshake.
  private static final long WARM_UP_MILLIS = 2000;

  private final HttpClient.Builder builder =
      HttpClient.newBuilder()
          .version(HttpClient.Version.HTTP_1_1)
          .proxy(HttpClient.Builder.NO_PROXY)
          .connectTimeout(CONNECT_TIMEOUT)
          .executor(EventLoop.WORKERS);
  private final String token;
  private ClosableHttpClient http;
  private Long firstTlsRequest;

  Transport(String token, SSLContext context) {
    this.token = token.strip();
    if (!this.token.matches("[!-~]*")) {
      throw new IllegalArgumentException("the token must be ASCII without spaces");
    }
    if (context != null) {
      builder.sslContext(context);
    }
    http = new ClosableHttpClient(builder);
  }

  /** Returns the HTTP client. A lock that is released after the shutdown needs a new one. */
  HttpClient http() {
    if (http == null) {
      http = new ClosableHttpClient(builder);
    }
    return http.client;
  }

  /** Returns the time to add to the time-out of a request that starts now. */
  long warmUpMillis(Server server) {
    if (!server.usesTls()) {
      return 0;
    }
    if (firstTlsRequest == null) {
      firstTlsRequest = EventLoop.now();
    }
    return Math.max(0, firstTlsRequest + WARM_UP_MILLIS - EventLoop.now());
  }

  HttpRequest encode(Server server, Request request, RequestBody body) {
    var encoded =
        HttpRequest.newBuilder(server.resolve(request.path()))
            .method(request.method(), body)
            .header("Content-Type", "application/json");
    if (!token.isEmpty()) {
      encoded.header("Authorization", "Bearer " + token);
    }
    if (request.secret() != null) {
      encoded.header("Ringlock-Secret", request.secret());
    }
    if (request.heartbeats()) {
      encoded.header("Ringlock-Heartbeats", "1");
    }
    return encoded.build();
  }

  void shutDown() {
    if (http != null) {
      http.shutDown();
      http = null;
    }
  }
}
