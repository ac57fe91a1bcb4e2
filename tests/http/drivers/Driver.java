import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.PrintStream;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import ringlock.Leader;
import ringlock.Lock;
import ringlock.LockRequest;
import ringlock.Ringlock;
import ringlock.RinglockException;

/** Drives the Java client. tests/http/client_drivers.py describes the commands. */
final class Driver {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static Ringlock client;
  private static Lock lock;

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

  private static LockRequest request(String kind, String name, String argument) {
    switch (kind) {
      case "shared":
        return client.shared(name);
      case "semaphore":
        return client.semaphore(name, Integer.parseInt(argument));
      case "leader":
        return client.election(name).candidate(argument);
      default:
        return client.exclusive(name);
    }
  }

  private static Object take(LockRequest request, String wait) throws InterruptedException {
    lock =
        wait.equals("forever")
            ? request.acquire()
            : request.tryAcquire(Duration.ofMillis(Long.parseLong(wait))).orElse(null);
    if (lock == null) {
      return wait.equals("0") ? "error busy" : "error timeout";
    }
    return lock.token();
  }

  private static void report(Optional<Leader> leader) {
    OUT.println(describe(leader));
    if (describe(leader).endsWith(" last")) {
      Thread.currentThread().interrupt();
    }
  }

  private static Object run(String[] words) throws Exception {
    switch (words[0]) {
      case "connect":
        var builder = Ringlock.builder().servers(words[1].split(",")).lockspace(words[3]);
        client =
            (words[2].equals("certificate")
                    ? builder.sslContext(tls(words[4]))
                    : builder.token(words[2]))
                .build();
        return "ok";
      case "take":
        return take(request(words[1], words[2], words[4]), words[3]);
      case "cancel":
        CompletableFuture.delayedExecutor(200, TimeUnit.MILLISECONDS)
            .execute(Thread.currentThread()::interrupt);
        return client.lock(words[1]);
      case "valid":
        return lock.validFor().toMillis();
      case "loss":
        lock.interruptOnLoss().lost().toCompletableFuture().join();
        return Thread.interrupted() ? "ok" : "no interrupt";
      case "release":
        Thread.currentThread().interrupt(); // A block often ends because of an interrupt.
        try {
          lock.close();
        } finally {
          Thread.interrupted();
        }
        return "ok";
      case "once":
        return client.once(words[1], Duration.ofMillis(Long.parseLong(words[2])), held -> {});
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

  public static void main(String[] args) throws Exception {
    Scanner lines = new Scanner(System.in);
    while (lines.hasNextLine()) {
      String[] words =
          Arrays.stream(lines.nextLine().split(" "))
              .map(word -> URLDecoder.decode(word, UTF_8))
              .toArray(String[]::new);
      try {
        OUT.println(run(words));
      } catch (InterruptedException e) {
        OUT.println(words[0].equals("cancel") ? "true" : "ok");
      } catch (RinglockException e) {
        System.err.println(e.getMessage());
        OUT.println("error " + e.code());
      }
    }
  }
}
