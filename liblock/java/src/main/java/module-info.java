/** Distributed locks through the HTTP API of lockd-web. */
module ringlock {
  requires java.net.http;

  exports ringlock;
}
