package ringlock;

import java.util.function.Consumer;

/** One request for a lock, in a session or a stand-in. It reports to an Acquisition. */
interface Hold {
  /** Returns whether the cluster may have granted the request. */
  boolean mayBeGranted();

  /** Returns the time in which work must stop after a loss. Any thread may ask after the grant. */
  long marginMillis();

  /**
   * Releases the lock or cancels the request. The callback learns whether the server confirms that
   * a granted lock was held until now.
   */
  void release(boolean lost, Consumer<Boolean> onReleased);
}
