package ringlock;

/**
 * Interrupts one thread for its lost locks, and clears that interrupt when the thread has closed
 * the last of them. It is thread-safe.
 */
final class Interrupter {
  private static final ThreadLocal<Interrupter> OF_THREAD =
      ThreadLocal.withInitial(Interrupter::new);

  private final Thread thread = Thread.currentThread();
  private int lostLocks;
  private boolean ownsInterrupt;

  static Interrupter ofCurrentThread() {
    return OF_THREAD.get();
  }

  synchronized void onLost() {
    lostLocks++;
    ownsInterrupt |= !thread.isInterrupted();
    thread.interrupt();
  }

  synchronized void onLostLockClosed() {
    if (--lostLocks == 0) {
      if (ownsInterrupt && thread == Thread.currentThread()) {
        Thread.interrupted();
      }
      ownsInterrupt = false;
    }
  }
}
