package ringlock;

/**
 * Runs the callbacks of raised signals. Each gets a thread of its own if possible, so that it
 * delays no other. Otherwise it runs in a thread that has been waiting since the event loop
 * started. It is thread-safe, and allocates no memory once it has started.
 */
final class Notifier {
  private Signal first;
  private Signal last;
  private Thread thread;

  // The first call of a method can need memory to link it, so the whole path runs once in advance.
  static {
    Notifier rehearsal = new Notifier();
    Signal signal = new Signal(rehearsal);
    signal.stage().toCompletableFuture().thenRun(() -> {});
    signal.raise();
    rehearsal.take().run();
    Threads.tryStart(signal);
    signal.awaitStart();
  }

  synchronized void start() {
    thread = Threads.daemon(this::run, "ringlock-signals");
    thread.start();
  }

  /** The thread ends once it has delivered the remaining signals. */
  synchronized void stop() {
    thread = null;
    notifyAll();
  }

  synchronized void add(Signal signal) {
    if (first == null) {
      first = signal;
    } else {
      last.next = signal;
    }
    last = signal;
    notifyAll();
  }

  private void run() {
    for (Signal signal = take(); signal != null; signal = take()) {
      try {
        // With a full heap, a worker can die before it has begun its task.
        if (!Threads.tryStart(signal) || !signal.awaitStart()) {
          signal.run();
        }
      } catch (OutOfMemoryError e) {
        add(signal);
      }
    }
  }

  private synchronized Signal take() {
    while (first == null && thread == Thread.currentThread()) {
      try {
        wait();
      } catch (InterruptedException e) {
        // Only stop() ends the wait.
      }
    }
    Signal taken = first;
    if (taken != null) {
      first = taken.next;
      taken.next = null;
    }
    return taken;
  }
}
