package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.stream.IntStream;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLServerSocket;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** TLS 1.2 and 1.3: verification of the authority and the host name. */
@Timeout(60)
class TlsTest {
    private static final char[] PASSWORD = "changeit".toCharArray();
    private static final String UNKNOWN_CA = ": the server's certificate is from a CA that this client doesn't trust; ";
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(30));

    @TempDir
    static Path directory;

    private static SSLContext server;

    @BeforeAll
    static void makeCertificates() throws Exception {
        for (String ca : List.of("ca", "other")) {
            keytool("-genkeypair", "-alias", ca, "-dname", "CN=" + ca, "-ext", "bc:c");
            keytool("-exportcert", "-rfc", "-alias", ca, "-file", ca + ".pem");
        }
        keytool("-genkeypair", "-alias", "leaf", "-dname", "CN=leaf");
        keytool("-certreq", "-alias", "leaf", "-file", "leaf.csr");
        String names = "san=dns:locks.test,ip:127.0.0.1";
        keytool("-gencert", "-rfc", "-alias", "ca", "-ext", names, "-infile", "leaf.csr", "-outfile", "leaf.pem");
        keytool("-importcert", "-noprompt", "-alias", "leaf", "-file", "leaf.pem");
        KeyStore store = KeyStore.getInstance("PKCS12");
        try (InputStream in = Files.newInputStream(directory.resolve("store"))) {
            store.load(in, PASSWORD);
        }
        server = context(store.getKey("leaf", PASSWORD), store.getCertificateChain("leaf"));
    }

    private static SSLContext context(Key key, Certificate... chain) throws Exception {
        KeyStore leaf = KeyStore.getInstance("PKCS12");
        leaf.load(null, null);
        leaf.setKeyEntry("leaf", key, PASSWORD, chain);
        KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        keys.init(leaf, PASSWORD);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(keys.getKeyManagers(), null, null);
        return context;
    }

    private static void keytool(String... arguments) throws Exception {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "keytool").toString());
        command.addAll(List.of(arguments));
        command.addAll(List.of("-keystore", "store", "-storetype", "PKCS12", "-storepass", new String(PASSWORD)));
        if (arguments[0].equals("-genkeypair")) {
            command.addAll(List.of("-keyalg", "EC", "-groupname", "secp256r1", "-validity", "2"));
        }
        Process process = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .start();
        String output = new String(process.getInputStream().readAllBytes());
        assertEquals(0, process.waitFor(), output);
    }

    /** Acquires a lock over TLS. Returns "ok", or the message if the client refused the certificate. */
    private static String attempt(TlsOptions tls, String version) throws Exception {
        return attempt(server, tls, version);
    }

    private static String attempt(SSLContext context, TlsOptions tls, String version) throws Exception {
        SSLServerSocket listener = listener(context);
        listener.setEnabledProtocols(new String[] {version});
        byte[] fingerprint = ScriptedServer.singleFingerprint();
        try (ScriptedServer scripted =
                        new ScriptedServer(listener, 255, fingerprint, ScriptedServer.friendly());
                Broker broker = Broker.connect(BrokerOptions.single(scripted.address()).withTls(tls))) {
            while (true) {
                try {
                    broker.awaitReady(Duration.ofMillis(100));
                    broker.acquire("k", TIMES).close();
                    return "ok";
                } catch (TicketingException.NotConnected notYet) {
                    if (notYet.getMessage().contains("certificate")) {
                        return notYet.getMessage();
                    }
                }
            }
        }
    }

    private static void assertRemedy(String part, String message) {
        assertTrue(message.contains(part), message);
    }

    private static SSLServerSocket listener(SSLContext context) throws IOException {
        return (SSLServerSocket)
                context.getServerSocketFactory().createServerSocket(0, 50, InetAddress.getLoopbackAddress());
    }

    private static TlsOptions authority(String name) {
        return TlsOptions.caFile(directory.resolve(name + ".pem"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"TLSv1.2", "TLSv1.3"})
    void anotherAuthorityIsRefused(String version) throws Exception {
        String ending = "; also check that the server sends any intermediate certificate ((certificate_unknown) PKIX";

        assertRemedy(
                UNKNOWN_CA + "check the file that ca= names, and restart this program if that file has changed"
                        + ending,
                attempt(authority("other"), version));
        assertRemedy(
                UNKNOWN_CA + "add the parameter ca=PATH to the URL" + ending,
                attempt(TlsOptions.systemRoots(), version));
    }

    @Test
    void aTrustedAuthorityWithTheIssuersNameButAnotherKeyIsUnknown() throws Exception {
        assertRemedy(UNKNOWN_CA + "check the file that ca= names", attemptWithVectors("intermediate", "by-namesake"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"TLSv1.2", "TLSv1.3"})
    void anotherHostNameIsRefused(String version) throws Exception {
        assertRemedy("set the server name", attempt(authority("ca").serverName("elsewhere.test"), version));
    }

    @ParameterizedTest
    @CsvSource({
        "expired-root, by-expired-root",
        "expired-intermediate, by-expired-intermediate",
        "self-signed-expired, self-signed-expired"
    })
    void anExpiredAuthorityAsksForARestart(String trusted, String presented) throws Exception {
        assertRemedy("; restart this program after changing its CA file", attemptWithVectors(trusted, presented));
    }

    private static String attemptWithVectors(String trusted, String presented) throws Exception {
        Path folder = Path.of("../../../vectors/inputs/certificates");
        String encoded = Files.readString(folder.resolve("server.key")).replaceAll("-----.*-----", "");
        Key key = KeyFactory.getInstance("EC")
                .generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(encoded)));
        SSLContext context = context(key, Authorities.read(folder.resolve(presented + ".pem")).get(0));
        TlsOptions tls = TlsOptions.caFile(folder.resolve(trusted + ".pem")).serverName("locks.example");
        return attempt(context, tls, "TLSv1.3");
    }

    @Test
    void aNameWithAnUnderscoreMatchesAWildcardForItsFirstLabelAlone() {
        assertTrue(ServerIdentity.of("Shop_Locks.example.test.").matches("shop_locks.EXAMPLE.test"));
        assertTrue(ServerIdentity.of("shop_locks.example.test").matches("*.example.test"));
        for (String other : List.of("*", "*.test", "*.*.test", "shop_*.example.test", "example.test", "shop_locks")) {
            assertFalse(ServerIdentity.of("shop_locks.example.test").matches(other), other);
        }
        for (String other : List.of("shop_locks.eu.example.test", "shop_example.test", "shop_locks.example.test.eu")) {
            assertFalse(ServerIdentity.of(other).matches("*.example.test"), other);
        }
        assertFalse(ServerIdentity.of("shop_locks.test").matches("*.shop_locks.test"));
        assertFalse(ServerIdentity.of("shop_locks.test").matches("*.test"));
        assertFalse(ServerIdentity.of("shop_locks").matches("*"));
    }

    @Test
    void aCertificateForClientsIsRefusedWhoeverVouchesForIt() throws Exception {
        X509Certificate forClients = (X509Certificate)
                Authorities.read(Path.of("../../../vectors/inputs/certificates/for-clients.pem")).get(0);
        Exception refusal = assertThrows(IOException.class, () -> ServerIdentity.of("locks.example").check(forClients));
        assertTrue(refusal.getMessage().contains("serverAuth"), refusal.getMessage());
    }

    /** Its buffers are full, so the client's writes block. */
    @Test
    void aServerThatReadsNothingDoesNotStopTheBroker() throws Exception {
        SSLServerSocket listener = listener(server);
        listener.setReceiveBufferSize(4_096);
        CountDownLatch end = new CountDownLatch(1);
        BrokerOptions options = BrokerOptions.single("127.0.0.1:" + listener.getLocalPort())
                .withTls(TlsOptions.insecure())
                .withPendingCountMax(Limits.PENDING_COUNT_MAX);
        try (ScriptedServer scripted =
                new ScriptedServer(listener, 255, ScriptedServer.singleFingerprint(), r -> await(end))) {
            try (Broker broker = Broker.connect(options)) {
                broker.awaitReady(Duration.ofSeconds(20));
                List<String> keys = IntStream.range(10, 26).mapToObj(i -> i + "k".repeat(126)).toList();
                IntStream.range(0, 10_000).forEach(i -> broker.acquireSetAsync(keys, TIMES));
                ScriptedServer.until(() -> !scripted.requests.isEmpty(), "a request");
            }
            end.countDown();
        }
    }

    private static void await(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
