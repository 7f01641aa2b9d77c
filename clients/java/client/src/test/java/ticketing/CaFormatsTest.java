package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.Base64;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The formats of CA files that only this client reads. Cleaning up PEM text must not damage them. */
class CaFormatsTest {
    private static final Path CERTIFICATES = Path.of("../../../vectors/inputs/certificates");

    private final Certificate root = Authorities.read(CERTIFICATES.resolve("root.pem")).get(0);
    private final Certificate other = Authorities.read(CERTIFICATES.resolve("other-root.pem")).get(0);

    @TempDir
    Path directory;

    @Test
    void derLoads() throws Exception {
        assertEquals(Set.of(root), load(root.getEncoded()));
    }

    @Test
    void pkcs7LoadsAsDerAndAsPem() throws Exception {
        byte[] der = CertificateFactory.getInstance("X.509").generateCertPath(List.of(root, other)).getEncoded("PKCS7");
        String pem = "-----BEGIN PKCS7-----\n" + Base64.getMimeEncoder().encodeToString(der) + "\n-----END PKCS7-----";

        assertEquals(Set.of(root, other), load(der));
        assertEquals(Set.of(root, other), load(pem.getBytes(StandardCharsets.US_ASCII)));
    }

    private Set<Certificate> load(byte[] content) throws Exception {
        return Set.copyOf(Authorities.read(Files.write(directory.resolve("ca"), content)));
    }
}
