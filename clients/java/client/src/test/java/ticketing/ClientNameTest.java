package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import ticketing.ScriptedServer.Received;

/** The name that a broker tells its servers. */
@Timeout(60)
class ClientNameTest {
    private static final String VARIABLE = "TICKETING_CLIENT_NAME";

    @TestFactory
    Stream<DynamicTest> everyCaseOfTheTable() throws IOException {
        Path path = Path.of("../../../vectors/inputs/client-names.json");
        JsonObject table = JsonParser.parseString(Files.readString(path)).getAsJsonObject();
        List<JsonElement> cases = table.getAsJsonArray("cases").asList();
        assertEquals(table.get("case_count").getAsInt(), cases.size());
        return cases.stream()
                .map(JsonElement::getAsJsonObject)
                .map(one -> DynamicTest.dynamicTest(one.get("id").getAsString(), () -> check(one)));
    }

    @Test
    void aLoneSurrogateAndAHugeTextAreRefused() {
        for (String value : List.of("a\ud800", "a" + " ".repeat(1 << 20) + "b")) {
            assertRefused("withClientName", value, () -> withOption(value));
        }
    }

    @Test
    void theOptionWinsEvenOverAnInvalidVariable() {
        for (String value : List.of("other", "off", "")) {
            BrokerOptions options = withVariable(value).withClientName("billing").withPendingCountMax(1);
            assertEquals("billing", options.checked().clientName());
        }
    }

    @Test
    void theDefaultIsCutBetweenCharacters() {
        String lock = "\ud83d\udd12";
        assertEquals(
                "h" + lock.repeat(15) + "/42/" + lock.repeat(7),
                DefaultName.of(() -> "h" + lock.repeat(20), () -> "42", () -> lock.repeat(20)));
        assertEquals(
                "h".repeat(64) + "/42/?" + "p".repeat(27),
                DefaultName.of(() -> "h".repeat(65), () -> "42", () -> "\ud800" + "p".repeat(28)));
    }

    @Test
    void anUnknownPartOfTheDefaultIsADash() {
        assertEquals("-/-/-", DefaultName.of(() -> null, () -> "", () -> {
            throw new UnsupportedOperationException();
        }));
    }

    @Test
    void theProgramHasNoArguments() {
        assertEquals("shop.Main", DefaultName.program("shop.Main --key /etc/secret.jar", "shop.jar"));
        assertEquals("shop.Main", DefaultName.program("shop.Main secret", "shop"));
        assertEquals("shop.Main", DefaultName.program("shop/shop.Main a/secret", ""));
        assertEquals("my shop.jar", DefaultName.program("/my apps/my shop.jar a/secret", "/my apps/my shop.jar"));
        assertEquals("my shop.jar", DefaultName.program("my shop.jar", "my shop.jar"));
        assertEquals("", DefaultName.program("", "shop.jar"));
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void aProcessIsNamedByItsHostItsIdAndItsProgram(@TempDir Path folder) throws Exception {
        byte[] host = new ProcessBuilder("uname", "-n").start().getInputStream().readAllBytes();
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            long pid = runJob(folder, server, Map.of());
            String name = new String(host, StandardCharsets.UTF_8).strip() + "/" + pid + "/Job.java";
            assertEquals(List.of(name), distinctNames(server));
        }
    }

    @Test
    void everyConstructorReadsTheVariableOfTheProcess(@TempDir Path folder) throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            runJob(folder, server, Map.of(VARIABLE, "billing"));
            assertEquals(List.of("billing"), distinctNames(server));
        }
    }

    /** Runs a program that takes a lock with each kind of constructor, and returns its process id. */
    private static long runJob(Path folder, ScriptedServer server, Map<String, String> variables) throws Exception {
        Path source = Files.writeString(folder.resolve("Job.java"), """
                import java.time.Duration;
                import java.util.Map;
                import ticketing.*;

                class Job {
                    public static void main(String[] args) {
                        Broker single = Broker.connect(BrokerOptions.single(args[0]));
                        Broker fromUrl = Broker.fromUrl("ticketing://" + args[0]);
                        Broker fromMap = Broker.connect(BrokerOptions.fromEnv(Map.of("TICKETING_ADDRESSES", args[0])));
                        for (Broker broker : new Broker[] {single, fromUrl, fromMap, Broker.fromEnv()}) {
                            broker.acquire("k", AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(30)));
                        }
                    }
                }
                """);
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        Path output = folder.resolve("output");
        ProcessBuilder command = new ProcessBuilder(java, "-cp", "target/classes", source.toString(), server.address());
        command.environment().keySet().removeIf(name -> name.startsWith("TICKETING_"));
        command.environment().put("TICKETING_ADDRESSES", server.address());
        command.environment().putAll(variables);
        Process job = command.redirectErrorStream(true).redirectOutput(output.toFile()).start();
        try {
            assertTrue(job.waitFor(50, TimeUnit.SECONDS));
            assertEquals(0, job.exitValue(), Files.readString(output));
            return job.pid();
        } finally {
            job.destroyForcibly();
        }
    }

    private static List<String> distinctNames(ScriptedServer server) {
        return server.names.stream().map(Received::name).distinct().toList();
    }

    private static void check(JsonObject one) {
        String value = one.get("value").getAsString();
        String expect = one.get("expect").getAsString();
        if (expect.equals("invalid")) {
            assertRefused("withClientName", value, () -> withOption(value));
            assertRefused(VARIABLE, value, () -> withVariable(value).checked());
        } else {
            String name = expect.equals("off") ? null : one.get("name").getAsString();
            assertEquals(name, withOption(value).clientName());
            assertEquals(name, withVariable(value).clientName());
        }
    }

    private static BrokerOptions withOption(String value) {
        return BrokerOptions.single("localhost").withClientName(value);
    }

    private static BrokerOptions withVariable(String value) {
        return BrokerOptions.fromEnv(Map.of(VARIABLE, value));
    }

    private static void assertRefused(String source, String value, Executable call) {
        String message = assertThrows(TicketingException.InvalidInput.class, call).getMessage();
        assertTrue(message.contains(source) && message.contains("off to send no name"), message);
        assertFalse(!value.isEmpty() && message.contains(value), message);
    }
}
