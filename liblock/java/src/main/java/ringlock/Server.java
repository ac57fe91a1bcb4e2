package ringlock;

import java.net.URI;

/** One entry in the list of servers. Two entries are distinct even if their URLs are equal. */
final class Server {
  private final String url;

  Server(String url) {
    this.url = url.strip().replaceFirst("/+$", "");
    if (resolve("/").getHost() == null) {
      throw new IllegalArgumentException(url + " has no valid host name");
    }
  }

  URI resolve(String path) {
    return URI.create(url + path);
  }

  boolean usesTls() {
    return url.startsWith("https:");
  }

  @Override
  public String toString() {
    return url;
  }
}
