package ringlock;

import java.net.InetAddress;

/** One address of a site. */
final class Server {
  final Site site;

  /** It is null until the first lookup of the site's name has succeeded. */
  InetAddress address;

  Server(Site site, InetAddress address) {
    this.site = site;
    this.address = address;
  }

  @Override
  public String toString() {
    return site.isName && address != null
        ? site.url + " (" + address.getHostAddress() + ")"
        : site.url;
  }
}
