package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.web.servlet.function.RouterFunction;
import org.springframework.web.servlet.function.RouterFunctions;
import org.springframework.web.servlet.function.ServerResponse;
import ticketing.ScriptedServer.Received;

/** A web application whose requests take locks in virtual threads. */
@Timeout(60)
class SpringBootTest {
    /** More than the processors that any test machine has. */
    private static final int REQUEST_COUNT = 100;

    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(30), Duration.ofSeconds(30));

    @Configuration
    @EnableAutoConfiguration
    static class Application {
        @Bean
        MeterRegistry meters() {
            return new SimpleMeterRegistry();
        }

        @Bean
        Broker broker(@Value("${locks}") String address, MeterRegistry meters) {
            return Broker.connect(BrokerOptions.single(address).withListener(new LockMetrics(meters)));
        }

        @Bean
        RouterFunction<ServerResponse> routes(Broker broker) {
            return RouterFunctions.route()
                    .GET("/order", request -> {
                        try (Ticket ticket = broker.acquire("order", TIMES)) {
                            return ServerResponse.ok().body(ticket.keys() + " in " + Thread.currentThread());
                        }
                    })
                    .build();
        }
    }

    /**
     * Grants nothing until all requests wait. If a busy machine holds this server up, the client replaces its
     * connection and sends its acquires again, so withdrawn ones do not count.
     */
    private static Consumer<Received> patient() {
        Consumer<Received> friendly = ScriptedServer.friendly();
        List<Received> waiting = new ArrayList<>();
        AtomicBoolean allCame = new AtomicBoolean();
        return request -> {
            synchronized (waiting) {
                if (request.op() != 'A' || allCame.get()) {
                    waiting.removeIf(request::withdraws);
                    friendly.accept(request);
                } else if (waiting.add(request) && waiting.size() == REQUEST_COUNT) {
                    allCame.set(true);
                    waiting.forEach(friendly);
                }
            }
        };
    }

    @Test
    void requestsThatWaitForALockBlockNoOthers() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(patient())) {
            Broker broker;
            try (ConfigurableApplicationContext application = SpringApplication.run(
                    Application.class,
                    "--server.port=0",
                    "--spring.threads.virtual.enabled=true",
                    "--locks=" + server.address())) {
                broker = application.getBean(Broker.class);
                String port = application.getEnvironment().getProperty("local.server.port");
                for (String answer : request(URI.create("http://127.0.0.1:" + port + "/order"))) {
                    assertTrue(answer.startsWith("[order] in VirtualThread"), answer);
                }
                MeterRegistry meters = application.getBean(MeterRegistry.class);
                ScriptedServer.until(() -> meters.timer("lock.hold").count() == REQUEST_COUNT, "the metrics");
                assertEquals(REQUEST_COUNT, meters.timer("lock.wait").count());
            }
            assertThrows(TicketingException.Closed.class, () -> broker.acquire("order", TIMES));
        }
    }

    private static List<String> request(URI address) {
        HttpClient client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        HttpRequest request = HttpRequest.newBuilder(address).build();
        List<CompletableFuture<HttpResponse<String>>> answers = Stream.generate(
                        () -> client.sendAsync(request, HttpResponse.BodyHandlers.ofString()))
                .limit(REQUEST_COUNT)
                .toList();
        return answers.stream().map(answer -> answer.join().body()).toList();
    }

    @Test
    void theReadmeShowsTheConfiguration() throws Exception {
        String source = Files.readString(Path.of("src/test/java/ticketing/Locks.java"));
        String configuration = source.substring(source.indexOf("@Configuration"));
        assertTrue(Files.readString(Path.of("../README.md")).contains("```java\n" + configuration));
    }

    @Test
    void theReadmeShowsTheListener() throws Exception {
        String source = Files.readString(Path.of("src/test/java/ticketing/LockMetrics.java"));
        String listener = source.substring(source.indexOf("record"));
        assertTrue(Files.readString(Path.of("../README.md")).contains("```java\n" + listener));
    }
}
