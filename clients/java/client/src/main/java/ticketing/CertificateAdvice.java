package ticketing;

import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.PKIXReason;
import java.util.regex.Pattern;

/** Says what to do about a refused certificate, because Java's own messages have no remedy. */
final class CertificateAdvice {
    /** Matches the messages for a host name mismatch, for which Java has no separate exception class. */
    private static final Pattern WRONG_NAME = Pattern.compile("No subject alternative|No name matching|subjectAltName");

    private CertificateAdvice() {}

    /** Returns the problem and its remedy, or {@code null} if the failure isn't a certificate error. */
    static String of(Throwable failure, TlsOptions tls) {
        if (!(failure.getCause() instanceof CertificateException refusal)) {
            return null;
        }

        for (Throwable cause = refusal; cause != null; cause = cause.getCause()) {
            if (cause instanceof CertificateExpiredException || cause instanceof CertificateNotYetValidException) {
                return "a certificate has expired or is not valid yet; renew it, or check this machine's clock"
                        + "; restart this program after changing its CA file";
            }
            if (isUnknownCa(cause)) {
                String remedy = tls.hasCaFile()
                        ? "check the file that ca= names, and restart this program if that file has changed"
                        : "add the parameter ca=PATH to the URL";
                return "the server's certificate is from a CA that this client doesn't trust; " + remedy
                        + "; also check that the server sends any intermediate certificate";
            }
        }

        return WRONG_NAME.matcher(refusal.toString()).find()
                ? "the server's certificate is for a different name; "
                        + "connect to a name in the certificate, or set the server name"
                : "the server's certificate is refused; "
                        + "give the server a certificate for servers, issued by a CA that this client trusts";
    }

    /** If a trusted CA has the issuer's name but a different key, Java reports that validation failed. */
    private static boolean isUnknownCa(Throwable cause) {
        return cause instanceof CertPathBuilderException
                || cause instanceof CertPathValidatorException invalid
                        && (invalid.getReason() == PKIXReason.NO_TRUST_ANCHOR
                                || invalid.getReason() == CertPathValidatorException.BasicReason.INVALID_SIGNATURE);
    }
}
