import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.PrintStream;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import ringlock.Barrier;
import ringlock.Event;
import ringlock.Holder;
import ringlock.Leader;
import ringlock.Lock;
import ringlock.LockRequest;
import ringlock.LockSet;
import ringlock.LockSetRequest;
import ringlock.Ringlock;
import ringlock.RinglockException;
import ringlock.StandIn;

/** Drives the Java client. tests/http/client_drivers.py describes the commands. */
final class Driver {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final List<Lock> MANY = new ArrayList<>();
  private static final Set<String> EVENTS = new ConcurrentSkipListSet<>();
  private static final List<FutureTask<String>> BEGUN = new ArrayList<>();
  private static volatile Object[] ballast;
  private static volatile boolean isFull;
  private static volatile boolean calledBack;
  private static final StandIn STAND_IN = new StandIn();
  private static final Map<String, Driver> SLOTS = new HashMap<>(Map.of("0", new Driver()));
  private static Driver present = SLOTS.get("0");
  private static volatile String lastMessage;

  // Each instance is a slot. The commands refer to the set, unless that is null.
  private Ringlock client;
  private Lock lock;
  private LockSet set;
  private Duration maxHold;
  private FutureTask<Object> background;

  private static SSLContext tls(String folder) throws Exception {
    char[] password = "secret".toCharArray();
    KeyStore store = KeyStore.getInstance(new File(folder, "client.p12"), password);
    try (var file = Files.newInputStream(Path.of(folder, "ca.pem"))) {
      store.setCertificateEntry(
          "ca", CertificateFactory.getInstance("X.509").generateCertificate(file));
    }
    var keys = KeyManagerFactory.getInstance("PKIX");
    keys.init(store, password);
    var trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(store);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return context;
  }

  private static String describe(Optional<Leader> leader) {
    return leader.map(found -> found.token() + " " + found.value()).orElse("none");
  }

  private LockRequest request(String kind, String name, String argument) {
    switch (kind) {
      case "shared":
        return client.shared(name);
      case "notify":
        return client.exclusive(name).notifyWhenWanted();
      case "semaphore":
        return client.semaphore(name, Integer.parseInt(argument));
      case "leader":
        return client.election(name).candidate(argument);
      default:
        return client.exclusive(name);
    }
  }

  private Object take(LockRequest request, String wait) throws InterruptedException {
    Lock taken =
        wait.equals("forever") ? request.acquire() : request.tryAcquire(millis(wait)).orElse(null);
    if (taken == null) {
      return wait.equals("0") ? "error busy" : "error timeout";
    }
    return adopt(taken);
  }

  private long adopt(Lock taken) {
    lock = taken;
    set = null;
    return lock.token();
  }

  private Object takeKind(String kind, String name, String wait, String argument)
      throws InterruptedException {
    if (kind.equals("all")) {
      return takeAll(List.of(name.split(",")), wait, argument);
    }
    if (kind.equals("once")) {
      Optional<Lock> job =
          maxHold == null
              ? client.once(name, millis(argument))
              : client.once(name, millis(argument), maxHold);
      return job.isPresent() ? adopt(job.get()) : "skipped";
    }
    LockRequest request = request(kind, name, argument);
    return take(maxHold == null ? request : request.maxHold(maxHold), wait);
  }

  private Object takeAll(List<String> names, String wait, String mode) throws InterruptedException {
    LockSetRequest plain =
        mode.equals("shared") ? client.sharedAll(names) : client.exclusiveAll(names);
    LockSetRequest request = maxHold == null ? plain : plain.maxHold(maxHold);
    LockSet taken =
        wait.equals("forever") ? request.acquire() : request.tryAcquire(millis(wait)).orElse(null);
    if (taken == null) {
      return wait.equals("0") ? "error busy" : "error timeout";
    }
    set = taken;
    return String.join(",", names.stream().map(name -> "" + taken.token(name)).toList());
  }

  private String holders(String name) throws InterruptedException {
    List<String> lines =
        client.holders(name).stream()
            .sorted(Comparator.comparing(Holder::token))
            .map(one -> one.token() + (one.shared() ? " shared " : " exclusive ") + one.label())
            .toList();
    return lines.isEmpty() ? "none" : String.join(";", lines);
  }

  private static void report(Optional<Leader> leader) {
    OUT.println(describe(leader));
    if (describe(leader).endsWith(" last")) {
      Thread.currentThread().interrupt();
    }
  }

  private static Duration millis(String number) {
    return Duration.ofMillis(Long.parseLong(number));
  }

  private static Ringlock connect(String[] words) throws Exception {
    var builder = Ringlock.builder().lockspace(words[3]);
    builder.onEvent(Driver::onEvent);
    builder.label(System.getenv().getOrDefault("DRIVER_LABEL", ""));
    String lease = System.getenv().getOrDefault("DRIVER_LEASE_MS", "");
    if (!lease.isEmpty()) {
      builder.lease(millis(lease));
    }
    if (words[1].equals("stand-in")) {
      return STAND_IN.client(builder);
    }
    if (words[1].equals("-")) {
      return builder.build();
    }
    builder.servers(words[1].split(","));
    return words[2].equals("certificate")
        ? builder.sslContext(tls(words[4])).build()
        : builder.token(words[2]).build();
  }

  private Object within(long millis, String name) {
    Thread caller = Thread.currentThread();
    var finished = new CountDownLatch(1);
    var alarm =
        CompletableFuture.runAsync(() -> {
          try {
            if (!finished.await(millis, TimeUnit.MILLISECONDS)) {
              caller.interrupt();
            }
          } catch (InterruptedException e) {
            throw new IllegalStateException(e);
          }
        });
    try {
      return take(client.exclusive(name), "forever");
    } catch (InterruptedException e) {
      return "error cancelled";
    } finally {
      finished.countDown();
      alarm.join();
      Thread.interrupted();
    }
  }

  /** Returns the results of the tasks that succeed. */
  private static List<Lock> concurrently(List<Callable<Lock>> tasks) throws InterruptedException {
    var threads = Executors.newFixedThreadPool(300);
    List<Lock> results = new ArrayList<>();
    for (var result : threads.invokeAll(tasks)) {
      try {
        results.add(result.get());
      } catch (ExecutionException e) {
        System.err.println(e.getMessage());
      }
    }
    threads.shutdown();
    return results;
  }

  private int takeMany(String prefix, int count, String wait) throws InterruptedException {
    List<Callable<Lock>> tasks = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      String name = prefix + i;
      tasks.add(() ->
          wait.equals("forever")
              ? client.lock(name)
              : client.exclusive(name).tryAcquire(millis(wait)).orElseThrow());
    }
    List<Lock> granted = concurrently(tasks);
    MANY.addAll(granted);
    return granted.size();
  }

  private static int releaseMany() throws InterruptedException {
    var tasks = MANY.stream().map(held -> Executors.callable(held::close, held)).toList();
    MANY.clear();
    return concurrently(tasks).size();
  }

  private static String arrive(Barrier barrier, String value, String wait)
      throws InterruptedException {
    var result = wait.equals("forever") ? barrier.await(value) : barrier.await(value, millis(wait));
    return result.index() + " " + String.join(",", result.values());
  }

  private static String lowerCase(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT);
  }

  private static void onEvent(Event event) {
    if (EVENTS.add(lowerCase(event.kind()))) {
      throw new IllegalStateException("the hook fails on purpose");
    }
  }

  private String codeOfWait(String kind, String name) throws InterruptedException {
    try {
      switch (kind) {
        case "watch" -> client.election(name).watch(leader -> {});
        case "once" -> client.once(name, Duration.ofHours(1));
        case "barrier" -> client.barrier(name, 100).await("");
        default -> request(kind, name, "me").acquire();
      }
      return "ok";
    } catch (RinglockException e) {
      return e.code();
    }
  }

  private static String outcomes() throws InterruptedException, ExecutionException {
    List<String> codes = new ArrayList<>();
    for (var call : BEGUN) {
      codes.add(call.get());
    }
    return String.join(",", codes);
  }

  /** Takes all free memory, and then waits for a moment. */
  private static void fillHeap() {
    for (int size = 1 << 16; size > 0; size /= 16) {
      try {
        while (true) {
          Object[] more = new Object[size];
          more[0] = ballast;
          ballast = more;
        }
      } catch (OutOfMemoryError e) {
        // Smaller arrays may still fit.
      }
    }
    LockSupport.parkNanos(20_000_000);
  }

  private static void keepHeapFull(long millis) {
    LockSupport.parkNanos(1);
    for (long end = System.nanoTime() + millis * 1_000_000; System.nanoTime() < end; ) {
      fillHeap();
    }
    ballast = null;
  }

  private void keepHeapFullUntilLoss() {
    LockSupport.parkNanos(1);
    lock.interruptOnLoss().lost().thenRun(() -> calledBack = true);
    for (boolean interrupted = Thread.interrupted(); !interrupted || !calledBack; ) {
      fillHeap();
      interrupted |= Thread.interrupted();
    }
    ballast = null;
  }

  /**
   * Takes and closes locks, and runs out of memory at a different step each time. Returns the
   * number of rounds in which a call failed, or returned only after the heap was freed.
   */
  private int churn(int rounds, Random random) throws InterruptedException {
    int affected = 0;
    keepHeapFull(1);
    for (int round = 0; round < rounds; round++) {
      final LockRequest request = client.exclusive("churn " + round);
      final Lock earlier = insist("churn");
      final Object[] reserve = {new byte[1 << random.nextInt(6, 16)]};
      final Thread relief = new Thread(Driver::freeHeapSoon);
      isFull = false;
      relief.start();
      fillHeap();
      reserve[0] = null;
      isFull = true;
      try {
        earlier.close();
        request.acquire().close();
        affected += ballast == null ? 1 : 0;
      } catch (OutOfMemoryError | RinglockException e) {
        affected++;
      }
      while (relief.isAlive()) {
        LockSupport.parkNanos(1_000_000);
      }
    }
    return affected;
  }

  private static void freeHeapSoon() {
    while (!isFull) {
      LockSupport.parkNanos(1_000_000);
    }
    LockSupport.parkNanos(100_000_000);
    ballast = null;
  }

  private Lock insist(String name) throws InterruptedException {
    while (true) {
      try {
        return client.lock(name);
      } catch (RinglockException e) {
        // The client was still short of memory.
      }
    }
  }

  private Object run(String[] words) throws Exception {
    switch (words[0]) {
      case "connect":
        client = connect(words);
        return "ok";
      case "take":
        return takeKind(words[1], words[2], words[3], words[4]);
      case "use":
        present = SLOTS.computeIfAbsent(words[1], name -> new Driver());
        return "ok";
      case "background":
        background = new FutureTask<>(() -> answer(Arrays.copyOfRange(words, 1, words.length)));
        new Thread(background).start();
        return "ok";
      case "result":
        return background.get();
      case "message":
        return lastMessage.replace('\n', ' ');
      case "max-hold":
        maxHold = words[1].equals("-") ? null : millis(words[1]);
        return "ok";
      case "lose":
        return STAND_IN.lose(words[1]);
      case "holders":
        return holders(words[1]);
      case "cancel":
        return within(200, words[1]).equals("error cancelled");
      case "within":
        return within(Long.parseLong(words[1]), words[2]);
      case "wanted":
        lock.wanted().toCompletableFuture().join();
        return "ok";
      case "barrier":
        return arrive(client.barrier(words[1], Integer.parseInt(words[2])), words[3], words[4]);
      case "many":
        return takeMany(
            words[1], Integer.parseInt(words[2]), words.length > 3 ? words[3] : "forever");
      case "many-valid":
        return MANY.stream().filter(held -> !held.validFor().isZero()).count();
      case "many-release":
        return releaseMany();
      case "why":
        return (set == null ? lock.loss() : set.loss())
            .map(loss -> lowerCase(loss.reason()) + " " + loss.lastError())
            .orElse("none");
      case "events":
        return String.join(",", EVENTS);
      case "token":
        client.setToken(words[1]);
        return "ok";
      case "begin":
        BEGUN.add(new FutureTask<>(() -> codeOfWait(words[1], words[2])));
        new Thread(BEGUN.get(BEGUN.size() - 1)).start();
        return "ok";
      case "outcomes":
        return outcomes();
      case "shutdown":
        return client.shutdown(millis(words[1])) ? "ok" : "error timeout";
      case "fill-heap":
        keepHeapFull(Long.parseLong(words[1]));
        return "ok";
      case "fill-heap-until-loss":
        keepHeapFullUntilLoss();
        return "ok";
      case "churn":
        return churn(Integer.parseInt(words[1]), new Random(Long.parseLong(words[2])));
      case "compute":
        Thread.sleep(Long.parseLong(words[1]));
        return "ok";
      case "valid":
        return (set == null ? lock.validFor() : set.validFor()).toMillis();
      case "loss":
        (set == null ? lock.interruptOnLoss().lost() : set.interruptOnLoss().lost())
            .toCompletableFuture()
            .join();
        return Thread.interrupted() ? "ok" : "no interrupt";
      case "release":
        Thread.currentThread().interrupt(); // A block often ends because of an interrupt.
        try {
          (set == null ? lock : set).close();
        } finally {
          Thread.interrupted();
        }
        return "ok";
      case "once":
        return client.once(words[1], millis(words[2]), held -> {});
      case "leader":
        return describe(client.election(words[1]).leader());
      case "watch":
        client.election(words[1]).watch(Driver::report);
        return "no interrupt";
      default:
        if (lock.validFor().isZero()) {
          return "error lost";
        }
        int next = Integer.parseInt(Files.readString(Path.of(words[1]))) + 1;
        Files.writeString(Path.of(words[1]), String.valueOf(next));
        return next;
    }
  }

  private Object answer(String[] words) throws Exception {
    try {
      return run(words);
    } catch (InterruptedException e) {
      return "ok";
    } catch (RinglockException e) {
      lastMessage = e.getMessage();
      System.err.println(lastMessage);
      return "error " + e.code();
    }
  }

  public static void main(String[] args) throws Exception {
    Scanner lines = new Scanner(System.in);
    while (lines.hasNextLine()) {
      String[] words =
          Arrays.stream(lines.nextLine().split(" ", -1))
              .map(word -> URLDecoder.decode(word, UTF_8))
              .toArray(String[]::new);
      OUT.println(present.answer(words));
    }
  }
}
