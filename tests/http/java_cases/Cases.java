import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import ringlock.Holder;
import ringlock.Leader;
import ringlock.Lock;
import ringlock.LockSet;
import ringlock.Ringlock;
import ringlock.RinglockException;
import ringlock.StandIn;

/**
 * The Java side of ../java_test.py. The arguments are the name of a method, and "cluster" or
 * "stand-in".
 */
final class Cases {
  private static final Scanner INPUT = new Scanner(System.in);
  private static final StandIn STAND_IN = new StandIn();
  private static Ringlock.Builder builder;
  private static Ringlock client;

  private static void print(Object... values) {
    System.out.println(List.of(values));
  }

  private static void awaitTest() {
    print("ready");
    INPUT.nextLine();
  }

  private static String outcome(Callable<?> call) throws Exception {
    try {
      call.call();
      return "ok";
    } catch (RinglockException e) {
      return e.code();
    } catch (InterruptedException e) {
      return "interrupted";
    }
  }

  private static FutureTask<String> inThread(Callable<?> call) {
    var task = new FutureTask<>(() -> outcome(call));
    new Thread(task).start();
    return task;
  }

  private static boolean isInterrupted() {
    return Thread.currentThread().isInterrupted();
  }

  private static void closeAfterLoss(Lock lock) {
    lock.lost().toCompletableFuture().join();
    try {
      lock.close();
    } catch (RinglockException e) {
      if (!e.code().equals("lost")) {
        throw e;
      }
    }
  }

  static void nestedLoss() throws Exception {
    Lock outer = client.lock("outer").interruptOnLoss();
    Lock inner = client.lock("inner").interruptOnLoss();
    awaitTest();
    outer.lost().toCompletableFuture().join();
    closeAfterLoss(inner);
    boolean betweenBlocks = isInterrupted();
    closeAfterLoss(outer);
    print(betweenBlocks, isInterrupted(), outcome(() -> client.lock("next")));
  }

  static void foreignInterrupt() throws Exception {
    Lock lock = client.lock("foreign").interruptOnLoss();
    Thread.currentThread().interrupt();
    awaitTest();
    // A wait in join() would hide the interrupt from the library.
    var loss = lock.lost().toCompletableFuture();
    while (!loss.isDone()) {
      Thread.yield();
    }
    closeAfterLoss(lock);
    print(isInterrupted());
  }

  static void blockedPool() throws Exception {
    var blocked = new CountDownLatch(ForkJoinPool.getCommonPoolParallelism());
    for (int i = 0; i < ForkJoinPool.getCommonPoolParallelism(); i++) {
      ForkJoinPool.commonPool()
          .execute(() -> {
            blocked.countDown();
            new Semaphore(0).acquireUninterruptibly();
          });
    }
    blocked.await();
    client.lock("a").close();
    print(ForkJoinPool.commonPool().getQueuedSubmissionCount());
  }

  static void threadsStarted() throws Exception {
    client.lock("first");
    var threads = ManagementFactory.getThreadMXBean();
    final long before = threads.getTotalStartedThreadCount();
    for (int i = 0; i < 100; i++) {
      client.lock("a").close();
    }
    System.out.println(threads.getTotalStartedThreadCount() - before);
  }

  static void blockedCallback() throws Exception {
    var called = new CountDownLatch(1);
    Lock lock = client.exclusive("a").notifyWhenWanted().acquire();
    lock.wanted()
        .thenRun(() -> {
          called.countDown();
          new Semaphore(0).acquireUninterruptibly();
        });
    var waiter = inThread(() -> client.lock("a"));
    called.await();
    lock.close();
    print(waiter.get());
  }

  static void close() throws Exception {
    final Lock open = client.lock("open");
    final var waiter = inThread(() -> client.lock("taken"));
    final var candidate = inThread(() -> client.election("taken").candidate("me").acquire());
    final var participant = inThread(() -> client.barrier("b", 2).await(""));
    final var watcher =
        inThread(() -> {
          client.election("e").watch(leader -> {});
          return null;
        });
    awaitTest();
    client.close();
    client.close();
    String later = outcome(() -> client.lock("a"));
    print(waiter.get(), candidate.get(), participant.get(), watcher.get(), later, open.validFor());
    awaitTest();
    closeAfterLoss(open);
    awaitTest();
  }

  static void closeDuringRequests() throws Exception {
    var random = new Random(Long.getLong("seed"));
    for (int i = 0; i < 100; i++) {
      Ringlock other = builder.build();
      var calls = Stream.generate(() -> inThread(() -> other.lock("taken"))).limit(4).toList();
      LockSupport.parkNanos(random.nextInt(8_000_000));
      other.close();
      for (var call : calls) {
        call.get();
      }
    }
    print(outcome(() -> client.once("job", Duration.ZERO, lock -> {})));
    client.close();
    awaitTest();
  }

  static void ranges() throws Exception {
    Duration forever = ChronoUnit.FOREVER.getDuration();
    client = builder.outageTimeout(forever).build();
    for (Duration wait : List.of(forever, Duration.ofDays(30), forever.negated())) {
      client.exclusive("a").tryAcquire(wait).orElseThrow().close();
    }
    print(client.barrier("b", 1).await("\"\\\n", forever).values().equals(List.of("\"\\\n")));
    for (int hours : List.of(-1, 7 * 24)) {
      print(outcome(() -> client.once("job", Duration.ofHours(hours))));
    }
    for (int hours : List.of(0, 0, 24, 0)) {
      print(client.once("job", Duration.ofHours(hours), lock -> {}));
    }
  }

  static void watchAndBarrier() throws Exception {
    var seen = new LinkedBlockingQueue<String>();
    final var watcher =
        inThread(() -> {
          client.election("e").watch(leader -> seen.add(leader.map(Leader::value).orElse("none")));
          return null;
        });
    String before = seen.take();
    Lock lock = client.election("e").candidate("me").acquire();
    String during = seen.take();
    lock.close();
    print(before, during, seen.take());

    // The second arrival to reach the barrier names another number than the first.
    for (int parties : List.of(3, 4)) {
      inThread(() -> seen.add(outcome(() -> client.barrier("b", parties).await(""))));
    }
    String second = seen.take();
    client.close();
    print(second, seen.take(), watcher.get());
  }

  static void interruptedParticipant() throws Exception {
    Thread main = Thread.currentThread();
    final var other = inThread(() -> client.barrier("b", 3).await(""));
    inThread(() -> {
      awaitTest();
      main.interrupt();
      return null;
    });
    print(outcome(() -> client.barrier("b", 3).await("")), other.get());
  }

  // Escapes make these arrivals so long that a few of them fill a batch.
  static void awkwardArrivals() throws Exception {
    client = builder.lockspace("\"".repeat(64)).build();
    var barrier = client.barrier("\"".repeat(255), 50);
    List<String> values = new ArrayList<>(List.of(Character.toString(0xD800), "x".repeat(257)));
    for (int i = 0; i < 50; i++) {
      values.add("\n".repeat(256 - i));
    }
    var calls = values.stream().map(value -> inThread(() -> barrier.await(value))).toList();
    print("ready");
    for (var call : calls) {
      print(call.get());
    }
  }

  static void severalNames() throws Exception {
    try (Lock taken = client.exclusive("b").notifyWhenWanted().acquire()) {
      taken.wanted().thenRun(Thread.currentThread()::interrupt);
      print(
          outcome(() -> client.lockAll(List.of())),
          outcome(() -> client.lockAll(List.of("b", "a"))));
    }
    var request = client.exclusiveAll(List.of("b", "a"));
    try (LockSet locks =
        request.maxHold(ChronoUnit.FOREVER.getDuration()).tryAcquire().orElseThrow()) {
      Holder holder = client.holders("a").get(0);
      boolean isRecent = Duration.between(holder.since(), Instant.now()).toDays() == 0;
      print(holder.token() == locks.token("a"), holder.shared(), "" + holder.caller(), isRecent);
    }
    String hung =
        outcome(() -> {
          try (LockSet locks = request.maxHold(Duration.ofMillis(50)).acquire()) {
            return locks.interruptOnLoss().lost().toCompletableFuture().join();
          }
        });
    print(hung, isInterrupted());
  }

  static void standInFailures() throws Exception {
    Ringlock other = STAND_IN.client(Ringlock.builder().lockspace("other"));
    final Lock leader = other.election("e").candidate("me").acquire();
    Lock held = other.lock("a").interruptOnLoss();
    print(STAND_IN.lose("a"), STAND_IN.lose("a", "other"), isInterrupted());
    String closing = outcome(Executors.callable(held::close));
    print(held.loss().orElseThrow().reason(), leader.validFor().isZero(), closing, isInterrupted());

    var arrival = inThread(() -> client.barrier("b", 3).await(""));
    while (!arrival.isDone()) {
      Ringlock leaving = STAND_IN.client();
      inThread(() -> leaving.barrier("b", 3).await(""));
      LockSupport.parkNanos(1_000_000);
      leaving.close();
    }
    print(arrival.get());
  }

  // Escapes make these names so long that 64 of them exceed the size of a batch.
  static void awkwardBatch() throws Exception {
    client = builder.label("\n" + Character.toString(0x1F512).repeat(20)).build();
    List<String> names = new ArrayList<>(List.of(Character.toString(0xD800), "x".repeat(40_000)));
    for (int i = 0; i < 100; i++) {
      names.add(i + Character.toString(0x1F512).repeat(63));
    }
    var calls = names.stream().map(name -> inThread(() -> client.lock(name))).toList();
    print("ready");
    for (var call : calls) {
      print(call.get());
    }
  }

  public static void main(String[] args) throws Exception {
    builder = Ringlock.builder();
    builder.lease(Duration.ofMillis(Long.getLong("lease")));
    client = args[1].equals("stand-in") ? STAND_IN.client() : builder.build();
    Cases.class.getDeclaredMethod(args[0]).invoke(null);
  }
}
