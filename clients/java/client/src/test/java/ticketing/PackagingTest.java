package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static ticketing.ScriptedServer.friendly;

import java.io.File;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.spi.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The client works after its users have repackaged it. */
@Timeout(90)
class PackagingTest {
    private static final String CLASS_PATH = location(Broker.class) + File.pathSeparator + location(Program.class);

    /** Maven Shade takes such a constant for the name of a class or a resource, and relocates it. */
    @Test
    void noConstantOfTheProtocolOrTheUrlBeginsWithThePackageName() {
        StringWriter listing = new StringWriter();
        PrintWriter out = new PrintWriter(listing);
        String[] arguments = {"-v", "-cp", CLASS_PATH, "ticketing.Handshake", "ticketing.Handshake$Expected",
            "ticketing.Frames", "ticketing.Url"};
        assertEquals(0, ToolProvider.findFirst("javap").orElseThrow().run(out, out, arguments));

        List<String> constants = listing.toString().lines().filter(line -> line.contains("= String ")).toList();
        assertFalse(constants.isEmpty());
        assertEquals(List.of(), constants.stream().filter(line -> line.contains("// ticketing")).toList());
    }

    @Test
    void aRuntimeWithOnlyTheBaseModuleGetsALock() throws Exception {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            List<String> command = List.of(
                    java, "--limit-modules=java.base", "-cp", CLASS_PATH, Program.class.getName(), server.address());
            Process process = new ProcessBuilder(command).redirectErrorStream(true).start();

            String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertEquals(0, process.waitFor(), output);
        }
    }

    private static String location(Class<?> type) {
        return Path.of(URI.create(type.getProtectionDomain().getCodeSource().getLocation().toString())).toString();
    }

    /** Takes one lock from the server whose address is its argument. */
    static final class Program {
        public static void main(String[] arguments) {
            try (Broker broker = Broker.connect(BrokerOptions.single(arguments[0]))) {
                broker.acquire("k", AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(30))).close();
            }
        }
    }
}
