package ringlock;

import java.util.function.Consumer;

/** One request for a lock, in a session or on a stream. It reports to an Acquisition. */
interface Hold {
  /** Returns whether the cluster may have granted the request. */
  boolean mayBeGranted();

  /**
   * Releases the lock or cancels the request. The callback learns whether the server confirms that
   * a granted lock was held until now.
   */
  void release(boolean lost, Consumer<Boolean> onReleased);
}
