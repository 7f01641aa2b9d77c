package ticketing;

import java.security.GeneralSecurityException;
import java.security.cert.CertPathBuilder;
import java.security.cert.CertStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CollectionCertStoreParameters;
import java.security.cert.PKIXBuilderParameters;
import java.security.cert.PKIXCertPathBuilderResult;
import java.security.cert.TrustAnchor;
import java.security.cert.X509CertSelector;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import javax.net.ssl.SSLHandshakeException;

/**
 * Enforces the restrictions on CA certificates that Java ignores: the dates, name constraints and path length of a
 * trusted CA, and the extended key usage of every CA in the chain.
 *
 * @param certificates the trust anchors. If the list is empty, nothing is checked
 */
record Trust(List<X509Certificate> certificates) {
    /** The position of keyCertSign in the key usage. */
    private static final int KEY_CERT_SIGN = 5;

    private static final int ANY_LENGTH = -1;

    /**
     * Checks that the chain leads to a CA that was allowed to issue it. Java has already accepted the chain, but
     * doesn't say which certification path it used, so we build the paths again.
     */
    void check(List<Certificate> chain, ServerIdentity server) throws SSLHandshakeException {
        if (certificates.isEmpty() || certificates.contains(chain.get(0))) {
            return;
        }

        List<X509Certificate> untried = new ArrayList<>(certificates);
        String refusal = null;
        CertificateException expiry = null;
        while (!untried.isEmpty()) {
            PKIXCertPathBuilderResult path;
            try {
                path = path(chain, untried);
            } catch (GeneralSecurityException none) {
                refusal = refusal != null ? refusal : none.getMessage();
                break;
            }

            X509Certificate authority = path.getTrustAnchor().getTrustedCert();
            try {
                checkPath(authority, path.getCertPath().getCertificates(), server);
                return;
            } catch (CertificateException overreach) {
                refusal = authority.getSubjectX500Principal() + " cannot vouch for it: " + overreach.getMessage();
                expiry = overreach instanceof CertificateExpiredException ? overreach : expiry;
                // Try the remaining CAs, because a renewed CA may have the same name and key.
                untried.remove(authority);
            }
        }

        var failure = new SSLHandshakeException("the server's certificate is not trusted: " + refusal
                + "; issue it from a CA that is allowed to, and trust that CA");
        // CertificateAdvice chooses its remedy by the cause.
        failure.initCause(expiry);
        throw failure;
    }

    private static PKIXCertPathBuilderResult path(List<Certificate> chain, List<X509Certificate> trusted)
            throws GeneralSecurityException {
        X509CertSelector target = new X509CertSelector();
        target.setCertificate((X509Certificate) chain.get(0));

        PKIXBuilderParameters search = new PKIXBuilderParameters(
                trusted.stream().map(each -> new TrustAnchor(each, null)).collect(Collectors.toSet()), target);
        search.addCertStore(CertStore.getInstance("Collection", new CollectionCertStoreParameters(chain)));
        search.setMaxPathLength(ANY_LENGTH);
        search.setRevocationEnabled(false);

        return (PKIXCertPathBuilderResult) CertPathBuilder.getInstance("PKIX").build(search);
    }

    /** Checks the CA's restrictions. {@code path} starts with the server's certificate and excludes the trusted CA. */
    private static void checkPath(X509Certificate authority, List<? extends Certificate> path, ServerIdentity server)
            throws CertificateException {
        if (!maySign(authority)) {
            throw new CertificateException("it lacks CA:TRUE or keyCertSign");
        }
        authority.checkValidity();
        ServerIdentity.checkPurpose(authority);

        int depth = 0;
        for (Certificate each : path.subList(1, path.size())) {
            X509Certificate intermediate = (X509Certificate) each;
            ServerIdentity.checkPurpose(intermediate);
            // A self-issued certificate, as used when a CA changes its key, doesn't count towards the path length.
            depth += isSelfIssued(intermediate) ? 0 : 1;
        }
        if (authority.getBasicConstraints() >= 0 && depth > authority.getBasicConstraints()) {
            throw new CertificateException("the chain is longer than its pathlen allows");
        }

        NameConstraints.of(authority).check((X509Certificate) path.get(0), server);
    }

    private static boolean maySign(X509Certificate certificate) {
        boolean[] usage = certificate.getKeyUsage();
        // An X.509 version 1 root has no extensions, so it can't be marked as a CA.
        boolean isAuthority =
                certificate.getBasicConstraints() >= 0 || certificate.getVersion() == 1 && isSelfIssued(certificate);
        return isAuthority && (usage == null || usage[KEY_CERT_SIGN]);
    }

    private static boolean isSelfIssued(X509Certificate certificate) {
        return certificate.getSubjectX500Principal().equals(certificate.getIssuerX500Principal());
    }
}
