package ringlock;

import java.util.function.Consumer;

/** One request for a lock in a stand-in. The table calls it from any thread. */
final class MemoryHold implements Hold, Validity, Client.Activity {
  // A cluster with the default settings gives these times after each renewal.
  private static final long VALID_NANOS = 13_320_000_000L;
  private static final long MARGIN_MILLIS = 200;

  private static final int SLOTS_MAX = 65_535;

  final LockSpec spec;
  final String label;

  /** The requests of one client are revoked together. */
  final Client client;

  private final Acquisition call;
  private final MemoryLocks table;
  private final EventLoop.Timer timer;
  private volatile RinglockException cause;
  private volatile Lock lock;
  private boolean released;

  MemoryHold(Acquisition call, MemoryLocks table, String label) {
    this.call = call;
    this.table = table;
    this.label = label;
    spec = call.spec;
    client = call.client;
    timer = client.loop.timer();
    timer.set(0, this::ask);
    client.activities.add(this);
  }

  // ---- Any thread ----

  @Override
  public long leftNanos() {
    return cause == null ? VALID_NANOS : 0;
  }

  @Override
  public Loss loss() {
    return Loss.after(cause);
  }

  @Override
  public long marginMillis() {
    return MARGIN_MILLIS;
  }

  /** The argument is the end of the minimum hold, at which nothing else would grant the lock. */
  void onQueued(long keptUntil) {
    inLoop(() -> {
      timer.set(keptUntil - EventLoop.now(), () -> table.settle(spec.name()));
      call.onQueued();
    });
  }

  void onGranted(long token) {
    inLoop(() -> {
      timer.cancel();
      lock = new Lock(client.loop, this, token, this, new Roster<>());
      call.onGranted(lock);
    });
  }

  void onWanted() {
    if (spec.fields().containsKey("notify")) {
      inLoop(() -> lock.onWanted());
    }
  }

  // The second signal reaches a lock that is just being made, and starts the callbacks' thread.
  void onRevoked() {
    lose(new RinglockException("gone", "the test has revoked the lock").revoked(true));
    client.loop.execute(() -> lose(cause));
  }

  private void lose(RinglockException error) {
    if (cause == null) {
      cause = error;
    }
    if (lock != null) {
      lock.onLost();
    }
  }

  private void inLoop(Runnable step) {
    client.loop.execute(() -> {
      if (!released) {
        step.run();
      }
    });
  }

  // ---- The event loop ----

  private void ask() {
    if (spec.fields().containsKey("slots") && (spec.slots() < 1 || spec.slots() > SLOTS_MAX)) {
      call.onRefused(new RinglockException("invalid", "slots must be from 1 to " + SLOTS_MAX));
    } else if (!table.add(this, call.isTry() || spec.isJob())) {
      call.onRefused(new RinglockException("busy", "the lock is in use"));
    } else if (spec.keepMillis() > 0) {
      call.onKeeping();
    }
  }

  @Override
  public boolean mayBeGranted() {
    return !released;
  }

  @Override
  public void release(boolean lost, Consumer<Boolean> onReleased) {
    released = true;
    timer.cancel();
    table.remove(this);
    client.activities.remove(this);
    onReleased.accept(cause == null || cause.is("closed"));
  }

  @Override
  public void onClientClosed() {
    lose(RinglockException.closed());
  }

  @Override
  public void recover(RinglockException error) {
    if (lock == null || !call.hasSucceeded() || lock.isClosed()) {
      release(false, _ -> {});
    }
  }
}
