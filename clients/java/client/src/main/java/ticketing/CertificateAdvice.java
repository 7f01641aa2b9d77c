package ticketing;

import java.security.cert.CertPathBuilderException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.util.regex.Pattern;

/** Says what to do about a refused certificate, because Java's own messages have no remedy. */
final class CertificateAdvice {
    /** Matches the messages for a host name mismatch, for which Java has no separate exception class. */
    private static final Pattern WRONG_NAME = Pattern.compile("No subject alternative|No name matching|subjectAltName");

    private CertificateAdvice() {}

    /** Returns the advice to append to a failure's message, or an empty string if it isn't a certificate error. */
    static String after(Throwable failure) {
        if (!(failure.getCause() instanceof CertificateException refusal)) {
            return "";
        }

        for (Throwable cause = refusal; cause != null; cause = cause.getCause()) {
            if (cause instanceof CertificateExpiredException || cause instanceof CertificateNotYetValidException) {
                return ": a certificate has expired or is not valid yet; renew it, or check this machine's clock"
                        + "; restart this program after changing its CA file";
            }
            if (cause instanceof CertPathBuilderException) {
                return ": the server's certificate is not signed by a trusted CA; "
                        + "put the CA that issued it in the CA file, and let the server send its whole chain";
            }
        }

        return WRONG_NAME.matcher(refusal.toString()).find()
                ? ": the server's certificate is for a different name; "
                        + "connect to a name in the certificate, or set the server name"
                : ": the server's certificate is refused; "
                        + "give the server a certificate for servers, issued by a CA that this client trusts";
    }
}
