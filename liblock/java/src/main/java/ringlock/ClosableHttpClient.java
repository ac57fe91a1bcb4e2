package ringlock;

import java.net.http.HttpClient;

/**
 * An HttpClient of the JDK that can also be shut down before Java 21.
 *
 * <p>Those versions end a client when it is unreachable and has no pending request, but some count
 * a cancelled request as pending forever. They also end it if its selector thread is interrupted.
 */
final class ClosableHttpClient {
  final HttpClient client;

  private final Thread selector;

  ClosableHttpClient(HttpClient.Builder builder) {
    client = builder.build();
    selector = Runtime.version().feature() < 21 ? findSelector(client) : null;
  }

  void shutDown() {
    try {
      HttpClient.class.getMethod("shutdownNow").invoke(client);
    } catch (ReflectiveOperationException e) {
      if (selector != null) {
        selector.interrupt();
      }
    }
  }

  // OpenJDK numbers its clients, and starts each selector in the thread group of the caller. With
  // another implementation this returns null, which leaves the client to the garbage collector.
  private static Thread findSelector(HttpClient client) {
    String name =
        client.toString().replaceFirst(".*\\((\\d+)\\)$", "HttpClient-$1-SelectorManager");
    Thread[] threads = new Thread[2 * Thread.activeCount()];
    int count = Thread.enumerate(threads);
    for (int i = 0; i < count; i++) {
      if (threads[i].getName().equals(name)) {
        return threads[i];
      }
    }
    return null;
  }
}
