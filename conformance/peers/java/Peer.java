package peer;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import javax.net.ssl.TrustManagerFactory;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Takes locks with Redisson, whose waiters are woken by messages. The contract is conformance/DRIVER.md. */
public final class Peer {
    private static final int LEASE_SECONDS = 30;

    private Peer() {}

    /** Takes the port of Redis, and a CA file for TLS. */
    public static void main(String[] arguments)
            throws InterruptedException, ExecutionException, IOException, GeneralSecurityException {
        Config config = new Config();
        boolean isTls = arguments.length > 1;
        config.useSingleServer().setAddress((isTls ? "rediss" : "redis") + "://127.0.0.1:" + arguments[0]);
        if (isTls) {
            config.setSslTrustManagerFactory(trusting(arguments[1]));
        }
        RedissonClient redisson = Redisson.create(config);
        try (Scanner lines = new Scanner(System.in)) {
            while (lines.hasNextLine()) {
                String[] words = lines.nextLine().split(" ");
                int callers = Integer.parseInt(words[2]);
                int count = Integer.parseInt(words[3]);
                System.out.println(words[1] + " " + pairs(redisson, callers, count, "shared".equals(words[4])));
            }
        } finally {
            redisson.shutdown();
        }
    }

    private static TrustManagerFactory trusting(String caFile) throws IOException, GeneralSecurityException {
        KeyStore roots = KeyStore.getInstance(KeyStore.getDefaultType());
        roots.load(null, null);
        try (InputStream pem = new FileInputStream(caFile)) {
            roots.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(pem));
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(roots);
        return factory;
    }

    private static String pairs(RedissonClient redisson, int callers, int count, boolean isShared)
            throws InterruptedException, ExecutionException {
        AtomicInteger left = new AtomicInteger(count);
        long[] waits = new long[isShared ? count : 0];
        List<FutureTask<Void>> tasks = new ArrayList<>();
        long began = System.nanoTime();
        for (int caller = 0; caller < callers; caller++) {
            RLock lock = redisson.getLock("bench" + (isShared ? 0 : caller));
            FutureTask<Void> task = new FutureTask<>(() -> run(lock, left, waits), null);
            new Thread(task).start();
            tasks.add(task);
        }
        for (FutureTask<Void> task : tasks) {
            task.get();
        }
        long elapsed = System.nanoTime() - began;
        String list = Arrays.stream(waits).mapToObj(Long::toString).collect(Collectors.joining(","));
        return "nanoseconds=" + elapsed + " waits=" + list;
    }

    private static void run(RLock lock, AtomicInteger left, long[] waits) {
        for (int pair = left.decrementAndGet(); pair >= 0; pair = left.decrementAndGet()) {
            long asked = System.nanoTime();
            lock.lock(LEASE_SECONDS, TimeUnit.SECONDS);
            if (waits.length > 0) {
                waits[pair] = System.nanoTime() - asked;
            }
            lock.unlock();
        }
    }
}
