package ringlock;

import java.util.function.Consumer;

/** One call for a lock. It makes new requests until one is granted or refused, or time runs out. */
final class Acquisition extends Call<Lock> {
  private static final long RETRY_MILLIS = 100;

  // A server without a quorum also lets a request wait, but for less than this time.
  private static final long QUEUED_MILLIS_MIN = 3000;

  final LockSpec spec;

  private final long start = EventLoop.now();
  private final long waitMillis;
  private final EventLoop.Timer limit;
  private final EventLoop.Timer pause;
  private Outage outage;
  private Hold hold;
  private Long queuedSince;
  private boolean mayHaveLeftGrant;
  private boolean keeping;

  Acquisition(Client client, LockSpec spec, long waitMillis) {
    super(client);
    spec.check();
    this.spec = spec;
    this.waitMillis = waitMillis;
    limit = client.loop.timer();
    pause = client.loop.timer();
  }

  @Override
  void start() {
    outage = client.newOutage();
    if (!isTry()) {
      limit.set(leftMillis(), this::endWait);
    }
    request();
  }

  @Override
  void abandon() {
    limit.cancel();
    pause.cancel();
    releaseHold(_ -> {});
  }

  // Others may already be skipping a job whose minimum hold is being set, so it has to run here.
  @Override
  public void onShutdown() {
    if (!keeping) {
      super.onShutdown();
    }
  }

  boolean isTry() {
    return waitMillis == 0;
  }

  private long leftMillis() {
    return Math.max(0, start + waitMillis - EventLoop.now());
  }

  // ---- Reports from the hold ----

  void onQueued() {
    if (queuedSince == null) {
      queuedSince = EventLoop.now();
    }
    if (!isTry() && leftMillis() == 0) {
      endWait();
    }
  }

  void onKeeping() {
    keeping = true;
  }

  void onGranted(Lock lock) {
    limit.cancel();
    succeed(lock);
  }

  void onRefused(RinglockException error) {
    if (error.is("busy") && spec.isJob() && mayHaveLeftGrant) {
      fail(
          RinglockException.unavailable(
              "the job may not have run: its lock is taken, "
                  + "possibly by an earlier attempt whose response was lost"));
    } else {
      fail(error);
    }
  }

  /** A server has failed, and the request goes on to the next one. */
  void onSetback(RinglockException error) {
    if (outage.isFinal(error) || isTry() && outage.rounds() >= 2) {
      fail(outage.error());
    }
  }

  /** The cluster works, but needs a new request. */
  void onRetry() {
    releaseHold(_ -> {});
    outage = client.newOutage();
    pause.set(RETRY_MILLIS, this::request);
  }

  /** The request has ended with its session. */
  void onBroken(RinglockException error) {
    if (queuedSince != null && EventLoop.now() - queuedSince > QUEUED_MILLIS_MIN) {
      outage = client.newOutage();
    }
    queuedSince = null;
    onSetback(error);
    if (isDone()) {
      return;
    }
    if (hold.mayBeGranted() && (isTry() || spec.isJob())) {
      // A request that does not wait would mistake its own earlier grant for another holder.
      releaseHold(wasHeld -> {
        mayHaveLeftGrant |= !wasHeld;
        pause.set(RETRY_MILLIS, this::request);
      });
    } else {
      releaseHold(_ -> {});
      pause.set(RETRY_MILLIS, this::request);
    }
  }

  private void request() {
    if (!isDone()) {
      hold = client.cluster.request(this);
    }
  }

  private void releaseHold(Consumer<Boolean> onReleased) {
    Hold released = hold;
    hold = null;
    if (released != null) {
      released.release(false, onReleased);
    }
  }

  // As long as no server has failed, an answer is on its way, and the lock may well be free.
  private void endWait() {
    RinglockException recent = client.servers.recentFailure();
    if (queuedSince != null) {
      fail(new RinglockException("timeout", "the lock is still in use"));
    } else if (EventLoop.now() - start < ANSWER_MILLIS
        || recent == null && outage.error() == null) {
      limit.set(RETRY_MILLIS, this::endWait);
    } else {
      fail(recent == null ? outage.error() : Outage.noServerWorks(recent));
    }
  }
}
