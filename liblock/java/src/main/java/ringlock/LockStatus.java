package ringlock;

/** The result of an operation, or an event. After an error, the state is "failed". */
record LockStatus(long lock, String state, long token, boolean wanted, RinglockException error) {
  static LockStatus of(Reply reply) {
    long lock = reply.number("lock");
    if (reply.has("error")) {
      var error = new RinglockException(reply.text("error"), reply.text("message"));
      return new LockStatus(lock, "failed", 0, false, error.revoked(reply.is("reason", "revoked")));
    }
    long token = reply.is("state", "granted") ? reply.token() : 0;
    return new LockStatus(lock, reply.text("state"), token, reply.is("wanted", true), null);
  }
}
