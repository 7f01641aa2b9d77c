package ticketing;

import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import javax.net.ssl.SSLHandshakeException;

/**
 * Makes the checks of a server's certificate that Java omits. Java ignores the dates and purpose of a certificate that
 * is itself in the CA file. It also rejects any host name with an underscore, so we match such names here.
 *
 * @param name the expected host name or IP address, in lower case and without a trailing dot
 */
record ServerIdentity(String name) {
    /** The type of a DNS name in subjectAltName. */
    private static final Integer DNS_NAME = 2;

    private static final String FOR_SERVERS = "1.3.6.1.5.5.7.3.1";
    private static final String FOR_ANY_PURPOSE = "2.5.29.37.0";

    static ServerIdentity of(String name) {
        return new ServerIdentity(name.toLowerCase(Locale.ROOT).replaceFirst("\\.$", ""));
    }

    boolean isAddress() {
        return name.contains(":") || name.matches("[0-9.]+");
    }

    boolean isCheckedByJava() {
        return !name.contains("_");
    }

    /** Checks the server's certificate. Call this after the TLS handshake, and before sending any data. */
    void check(X509Certificate certificate) throws SSLHandshakeException {
        try {
            certificate.checkValidity();
            checkPurpose(certificate);
            if (!isCheckedByJava() && !isAmong(certificate.getSubjectAlternativeNames())) {
                throw new CertificateException("its subjectAltName lacks " + name);
            }
        } catch (CertificateException fault) {
            var refusal = new SSLHandshakeException("the server's certificate is not valid: " + fault.getMessage());
            refusal.initCause(fault);
            throw refusal;
        }
    }

    static void checkPurpose(X509Certificate certificate) throws CertificateException {
        List<String> purposes = certificate.getExtendedKeyUsage();
        if (purposes != null && !purposes.contains(FOR_SERVERS) && !purposes.contains(FOR_ANY_PURPOSE)) {
            throw new CertificateException(
                    "the extendedKeyUsage of " + certificate.getSubjectX500Principal() + " lacks serverAuth");
        }
    }

    private boolean isAmong(Collection<List<?>> names) {
        return names != null && names.stream()
                .anyMatch(entry -> entry.get(0).equals(DNS_NAME) && matches((String) entry.get(1)));
    }

    /**
     * Whether a name from the certificate matches the server's name. A wildcard must be the whole first label, and at
     * least two more labels must follow it.
     */
    boolean matches(String certified) {
        String lower = certified.toLowerCase(Locale.ROOT);
        int dot = name.indexOf('.');
        return lower.equals(name) || dot > 0 && dot < name.lastIndexOf('.') && lower.equals("*" + name.substring(dot));
    }
}
