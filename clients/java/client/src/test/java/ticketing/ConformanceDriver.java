package ticketing;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * The conformance driver, which calls the public API. The contract is conformance/DRIVER.md.
 *
 * <p>The commands for acquires and releases use the asynchronous calls, or the blocking ones with the argument
 * {@code blocking}. The commands {@code ready}, {@code close}, {@code block} and {@code pairs} always block.
 */
public final class ConformanceDriver {
    private static final Map<String, Set<String>> KNOWN = Map.ofEntries(
            Map.entry("open", Set.of(
                    "url", "addrs", "mode", "fingerprint", "token", "tls", "server_name", "name", "pending", "events")),
            Map.entry("ready", Set.of("broker", "timeout_ms")),
            Map.entry(
                    "acquire",
                    Set.of("broker", "key", "wait_ms", "wait_max_ms", "lease", "budget_ms", "hold_max", "drop")),
            Map.entry(
                    "acquire-set",
                    Set.of("broker", "keys", "wait_ms", "wait_max_ms", "lease", "budget_ms", "hold_max")),
            Map.entry("block", Set.of("broker", "key", "wait_ms", "lease", "work_ms", "hold_max", "fail")),
            Map.entry("cancel", Set.of("target")),
            Map.entry("release", Set.of("ticket")),
            Map.entry("lease-end", Set.of("ticket")),
            Map.entry("remaining", Set.of("ticket")),
            Map.entry("events", Set.of("broker")),
            Map.entry("drop", Set.of("ticket")),
            Map.entry("close", Set.of("broker")),
            Map.entry("pairs", Set.of("broker", "key", "callers", "count", "shared")));

    private static final Set<String> EXPLAINING =
            Set.of("open", "ready", "acquire", "acquire-set", "block", "release");

    /** The tags of the commands whose errors come with their messages. */
    private final Set<String> explained = ConcurrentHashMap.newKeySet();

    private final Map<String, Broker> brokers = new ConcurrentHashMap<>();
    private final Map<String, EventCounter> events = new ConcurrentHashMap<>();
    private final Map<String, Ticket> tickets = new ConcurrentHashMap<>();
    /** The action that cancels each pending acquire. */
    private final Map<String, Runnable> cancellers = new ConcurrentHashMap<>();

    private final boolean isBlocking;
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);

    private static final class BadCommand extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    private ConformanceDriver(boolean isBlocking) {
        this.isBlocking = isBlocking;
    }

    /**
     * Runs until standard input ends.
     *
     * @param args none, or {@code blocking}
     * @throws IOException when standard input fails
     */
    public static void main(String[] args) throws IOException {
        new ConformanceDriver(List.of(args).contains("blocking")).run();
    }

    private void run() throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            accept(line);
        }
        brokers.values().forEach(Broker::close);
        threads.shutdownNow();
    }

    private void accept(String line) {
        List<String> words = List.of(line.split(" "));
        String verb = words.get(0);
        String tag = words.get(1);
        try {
            Map<String, String> options = new HashMap<>();
            for (String word : words.subList(2, words.size())) {
                int equals = word.indexOf('=');
                options.put(word.substring(0, equals), word.substring(equals + 1));
            }
            if (EXPLAINING.contains(verb) && "yes".equals(options.remove("explain"))) {
                explained.add(tag);
            }
            if (!KNOWN.containsKey(verb) || !KNOWN.get(verb).containsAll(options.keySet())) {
                throw new BadCommand();
            }
            start(verb, tag, options);
        } catch (RuntimeException failure) {
            print(tag, failed(tag, failure));
        }
    }

    private void start(String verb, String tag, Map<String, String> options) {
        switch (verb) {
            case "open" -> {
                if (options.containsKey("tls")) {
                    // A new JVM is slow to set up TLS, which must not hold up the commands of other brokers.
                    later(tag, () -> open(tag, options));
                } else {
                    print(tag, open(tag, options));
                }
            }
            case "ready" -> later(tag, () -> {
                broker(options).awaitReady(Duration.ofMillis(Long.parseLong(options.get("timeout_ms"))));
                return "ok";
            });
            case "acquire", "acquire-set" -> acquire(verb, tag, options);
            case "block" -> later(tag, () -> block(options));
            case "cancel" -> {
                find(cancellers, options.get("target")).run();
                print(tag, "ok");
            }
            case "release" -> report(tag, release(find(tickets, options.get("ticket")))
                    .thenApply(outcome -> outcome == ReleaseOutcome.RELEASED ? "released" : "not-held"));
            case "lease-end" -> report(
                    tag, find(tickets, options.get("ticket")).leaseEnd().thenApply(end -> "ended"));
            case "remaining" -> print(
                    tag, "remaining ms=" + find(tickets, options.get("ticket")).remaining().toMillis());
            case "events" -> print(tag, "events " + find(events, options.get("broker")));
            case "drop" -> {
                find(tickets, options.get("ticket")).abandon();
                print(tag, "ok");
            }
            case "close" -> {
                Broker broker = broker(options);
                later(tag, () -> {
                    broker.close();
                    return "ok";
                });
                // The next command must find that closing has begun.
                ScriptedServer.until(() -> isClosed(broker), "closing");
            }
            case "pairs" -> later(tag, () -> pairs(options));
            default -> throw new BadCommand();
        }
    }

    private String open(String tag, Map<String, String> options) {
        BrokerOptions settings =
                options.containsKey("url") ? BrokerOptions.fromUrl(options.get("url")) : brokerOptions(options);
        if (options.containsKey("events")) {
            EventCounter counter = new EventCounter();
            events.put(tag, counter);
            settings = settings.withListener(counter);
        }
        brokers.put(tag, Broker.connect(settings));
        return "ok";
    }

    private String block(Map<String, String> options) {
        try (Ticket _ = broker(options).acquire(key(options.get("key")), times(options))) {
            Thread.sleep(Long.parseLong(options.get("work_ms")));
            if (options.containsKey("fail")) {
                throw new IOException("the work has failed");
            }
            return "ok";
        } catch (IOException own) {
            return Arrays.stream(own.getSuppressed()).anyMatch(TicketingException.LeaseEnded.class::isInstance)
                    ? "failed attached"
                    : "failed";
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
    }

    private static AcquireOptions times(Map<String, String> options) {
        AcquireOptions times = AcquireOptions.of(
                Duration.ofMillis(Long.parseLong(options.get("wait_ms"))),
                Duration.ofSeconds(Long.parseLong(options.get("lease"))));
        if (options.containsKey("wait_max_ms")) {
            times = times.withWaitMax(Duration.ofMillis(Long.parseLong(options.get("wait_max_ms"))));
        }
        if (options.containsKey("budget_ms")) {
            times = times.withBudget(Duration.ofMillis(Long.parseLong(options.get("budget_ms"))));
        }
        if (options.containsKey("hold_max")) {
            times = times.withHoldMax(Duration.ofSeconds(Long.parseLong(options.get("hold_max"))));
        }
        return times;
    }

    private void acquire(String verb, String tag, Map<String, String> options) {
        Broker broker = broker(options);
        AcquireOptions times = times(options);
        boolean isSet = verb.equals("acquire-set");
        List<String> keys = keys(options.get(isSet ? "keys" : "key"));
        Runnable drop = options.containsKey("drop") ? find(tickets, options.get("drop"))::abandon : () -> {};

        CompletableFuture<Ticket> future;
        if (isBlocking) {
            Supplier<Ticket> call = () -> {
                drop.run();
                return isSet ? broker.acquireSet(keys, times) : broker.acquire(keys.getFirst(), times);
            };
            // The thread isn't pooled, so a late interrupt can't hit another call.
            future = CompletableFuture.supplyAsync(
                    call, task -> cancellers.put(tag, Thread.ofPlatform().start(task)::interrupt));
        } else {
            drop.run();
            future = isSet ? broker.acquireSetAsync(keys, times) : broker.acquireAsync(keys.getFirst(), times);
            cancellers.put(tag, () -> future.cancel(false));
        }

        report(tag, future.thenApply(ticket -> {
            tickets.put(tag, ticket);
            return "granted token=" + Long.toUnsignedString(ticket.token()) + " remaining_ms="
                    + ticket.remaining().toMillis();
        }));
        future.whenComplete((ticket, failure) -> cancellers.remove(tag));
    }

    private CompletableFuture<ReleaseOutcome> release(Ticket ticket) {
        return isBlocking ? CompletableFuture.supplyAsync(ticket::release, threads) : ticket.releaseAsync();
    }

    private String pairs(Map<String, String> options) {
        Broker broker = broker(options);
        int callers = Integer.parseInt(options.get("callers"));
        int count = Integer.parseInt(options.get("count"));
        AtomicInteger left = new AtomicInteger(count);
        AtomicInteger failed = new AtomicInteger();
        AcquireOptions times = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));
        boolean isShared = options.containsKey("shared");
        long[] waits = new long[isShared ? count : 0];
        long begin = System.nanoTime();
        List<Thread> workers = new ArrayList<>();
        for (int caller = 0; caller < callers; caller++) {
            String own = key(options.get("key")) + (isShared ? 0 : caller);
            Thread worker = new Thread(() -> {
                for (int pair = left.decrementAndGet(); pair >= 0; pair = left.decrementAndGet()) {
                    try {
                        long asked = System.nanoTime();
                        Ticket ticket = broker.acquire(own, times);
                        if (isShared) {
                            waits[pair] = System.nanoTime() - asked;
                        }
                        if (ticket.release() != ReleaseOutcome.RELEASED) {
                            failed.incrementAndGet();
                        }
                    } catch (TicketingException failure) {
                        failed.incrementAndGet();
                    }
                }
            });
            worker.start();
            workers.add(worker);
        }
        for (Thread worker : workers) {
            try {
                worker.join();
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
        }
        long elapsed = System.nanoTime() - begin;
        String list = Arrays.stream(waits).mapToObj(Long::toString).collect(Collectors.joining(","));
        return "pairs count=" + count + " failed=" + failed + " nanoseconds=" + elapsed + " waits=" + list;
    }

    private static BrokerOptions brokerOptions(Map<String, String> options) {
        List<String> addresses = List.of(unescaped(options.get("addrs")).split(",", -1));
        BrokerOptions result = switch (options.get("mode")) {
            case "single" -> {
                if (addresses.size() != 1) {
                    // The API accepts only one address.
                    throw new TicketingException.InvalidInput("single mode has exactly one address");
                }
                yield BrokerOptions.single(addresses.get(0));
            }
            case "cluster" -> BrokerOptions.cluster(addresses, unescaped(options.getOrDefault("fingerprint", "")));
            default -> throw new BadCommand();
        };
        if (options.containsKey("token")) {
            result = result.withToken(HexFormat.of().parseHex(options.get("token")));
        }
        if (options.containsKey("name")) {
            result = result.withClientName(key(options.get("name")));
        }
        if (options.containsKey("pending")) {
            result = result.withPendingCountMax(Integer.parseInt(options.get("pending")));
        }
        TlsOptions tls = tls(options.getOrDefault("tls", "off"));
        if (tls != null && options.containsKey("server_name")) {
            tls = tls.serverName(options.get("server_name"));
        }
        return tls == null ? result : result.withTls(tls);
    }

    private static String unescaped(String text) {
        return text.replace("%20", " ").replace("%09", "\t");
    }

    private static TlsOptions tls(String option) {
        if (option.startsWith("ca:")) {
            return TlsOptions.caFile(Path.of(option.substring("ca:".length())));
        }
        return switch (option) {
            case "off" -> null;
            case "system" -> TlsOptions.systemRoots();
            case "insecure" -> TlsOptions.insecure();
            default -> throw new BadCommand();
        };
    }

    private static List<String> keys(String hexes) {
        return hexes.isEmpty()
                ? List.of()
                : Arrays.stream(hexes.split(",")).map(ConformanceDriver::key).toList();
    }

    /** Decodes a key. Bytes that are not UTF-8 cannot be passed as a {@code String}. */
    private static String key(String hex) {
        try {
            byte[] bytes = HexFormat.of().parseHex(hex.equals("-") ? "" : hex);
            return StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
        } catch (CharacterCodingException cause) {
            throw new TicketingException.InvalidInput("a key must be valid UTF-8", cause);
        }
    }

    /** Whether the broker refuses calls, because closing has at least begun. */
    static boolean isClosed(Broker broker) {
        try {
            broker.awaitReady(Duration.ZERO);
            return false;
        } catch (TicketingException.Closed closed) {
            return true;
        } catch (TicketingException notReady) {
            return false;
        }
    }

    private Broker broker(Map<String, String> options) {
        return find(brokers, options.get("broker"));
    }

    private static <T> T find(Map<String, T> map, String tag) {
        T found = tag == null ? null : map.get(tag);
        if (found == null) {
            throw new BadCommand();
        }
        return found;
    }

    private void later(String tag, Supplier<String> action) {
        report(tag, CompletableFuture.supplyAsync(action, threads));
    }

    private void report(String tag, CompletableFuture<String> outcome) {
        outcome.whenComplete((text, failure) -> print(tag, failure == null ? text : failed(tag, failure)));
    }

    private String failed(String tag, Throwable failure) {
        Throwable cause = failure instanceof CompletionException && failure.getCause() != null
                ? failure.getCause()
                : failure;
        byte[] message = String.valueOf(cause.getMessage()).getBytes(StandardCharsets.UTF_8);
        return error(cause) + (explained.remove(tag) ? " message=" + HexFormat.of().formatHex(message) : "");
    }

    private static String error(Throwable cause) {
        if (cause instanceof TicketingException.Rejected rejected) {
            return "error Rejected " + rejected.rejectionCode();
        }
        if (cause instanceof TicketingException known) {
            return "error " + known.code();
        }
        if (cause instanceof java.util.concurrent.CancellationException) {
            return "error Cancelled";
        }
        if (cause instanceof BadCommand) {
            return "error BadCommand";
        }
        cause.printStackTrace();
        return "error Internal";
    }

    private synchronized void print(String tag, String text) {
        out.print(tag + " " + text + "\n");
        out.flush();
    }
}
