/** Distributed locks through the HTTP API of lockd-web. */
module ringlock {
  exports ringlock;
}
