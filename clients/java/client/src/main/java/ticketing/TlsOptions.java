package ticketing;

import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import javax.net.ssl.X509TrustManager;

/**
 * How connections use TLS 1.2 or 1.3. Certificates and host names are verified, except with {@link #insecure()}.
 */
public final class TlsOptions {
    private final SSLContext context;
    private final Trust trust;
    private final String serverName;
    private final Target.Tls mode;
    private final Path ca;

    private TlsOptions(SSLContext context, Trust trust, String serverName, Target.Tls mode, Path ca) {
        this.context = context;
        this.trust = trust;
        this.serverName = serverName;
        this.mode = mode;
        this.ca = ca;
    }

    /**
     * Trusts the certificate authorities that the Java platform trusts.
     *
     * @return the options
     */
    public static TlsOptions systemRoots() {
        try {
            return trusting(null, Target.Tls.SYSTEM, null);
        } catch (GeneralSecurityException cause) {
            throw unusable(cause);
        }
    }

    /**
     * Trusts only the certificate authorities in a file.
     *
     * @param pem a PEM file with one or more certificates
     * @return the options
     * @throws TicketingException.InvalidInput if the file cannot be read, has more than 4 MiB or contains no
     *     certificate
     */
    public static TlsOptions caFile(Path pem) {
        Objects.requireNonNull(pem, "pem");
        try {
            KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            int count = 0;
            for (Certificate certificate : Authorities.read(pem)) {
                store.setCertificateEntry("ca-" + count++, certificate);
            }
            return trusting(store, Target.Tls.CA, pem);
        } catch (IOException | GeneralSecurityException cause) {
            throw Authorities.invalid(pem, cause.toString(), cause);
        }
    }

    /**
     * Accepts any certificate, so an attacker on the network can read and change everything. For experiments only.
     *
     * @return the options
     */
    public static TlsOptions insecure() {
        SSLContext context = context(new TrustManager[] {new AcceptAnyCertificate()});
        return new TlsOptions(context, new Trust(List.of()), null, Target.Tls.INSECURE, null);
    }

    /**
     * Sets the name that the server's certificate must be valid for. The default is the host of the address.
     *
     * @param name a host name or IP address
     * @return the changed options
     */
    public TlsOptions serverName(String name) {
        return new TlsOptions(context, trust, Objects.requireNonNull(name, "name"), mode, ca);
    }

    /** The options that a target asks for; {@code null} without TLS. */
    static TlsOptions of(Target target) {
        TlsOptions options = switch (Objects.requireNonNullElse(target.tls, Target.Tls.OFF)) {
            case OFF -> null;
            case SYSTEM, VERIFIED -> systemRoots();
            case CA -> caFile(path(target.ca));
            case INSECURE -> insecure();
        };
        return options == null || target.serverName == null ? options : options.serverName(target.serverName);
    }

    /** What these options say, with their CA file spelled as in the other target if it is the same path. */
    Target beside(Target other) {
        Target target = new Target();
        target.tls = mode;
        target.serverName = serverName;
        if (ca != null) {
            target.ca = other.ca != null && path(other.ca).equals(ca) ? other.ca : ca.toString();
        }
        return target;
    }

    SSLContext context() {
        return context;
    }

    Trust trust() {
        return trust;
    }

    String nameFor(Endpoint endpoint) {
        return serverName != null ? serverName : endpoint.host();
    }

    boolean hasCaFile() {
        return ca != null;
    }

    boolean verifiesName() {
        return mode != Target.Tls.INSECURE;
    }

    /** Without a store, it trusts what the platform trusts. */
    private static TlsOptions trusting(KeyStore store, Target.Tls mode, Path ca) throws GeneralSecurityException {
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        TrustManager[] managers = factory.getTrustManagers();
        List<X509Certificate> trusted = Stream.of(managers)
                .filter(X509TrustManager.class::isInstance)
                .flatMap(manager -> Stream.of(((X509TrustManager) manager).getAcceptedIssuers()))
                .toList();
        return new TlsOptions(context(managers), new Trust(trusted), null, mode, ca);
    }

    private static Path path(String ca) {
        try {
            return Path.of(ca);
        } catch (InvalidPathException invalid) {
            MisplacedSecrets.refuse("TLS CA file", ca);
            throw new TicketingException.InvalidInput("TLS CA file " + Keys.escaped(ca) + ": " + invalid.getReason()
                    + "; use a PEM file with CA certificates");
        }
    }

    private static SSLContext context(TrustManager[] trust) {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, trust, null);
            return context;
        } catch (GeneralSecurityException cause) {
            throw unusable(cause);
        }
    }

    private static TicketingException unusable(GeneralSecurityException cause) {
        return new TicketingException.InvalidInput(
                "TLS: " + cause.getMessage() + "; check the Java installation", cause);
    }

    /** For the simple {@code X509TrustManager}, Java would add its own checks. */
    private static final class AcceptAnyCertificate extends X509ExtendedTrustManager {
        @Override
        public void checkClientTrusted(X509Certificate[] chain, String authType) {}

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String authType) {}

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String authType, java.net.Socket socket) {}

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String authType, java.net.Socket socket) {}

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String authType, SSLEngine engine) {}

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String authType, SSLEngine engine) {}

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
