package ticketing;

import java.net.ConnectException;

/** Messages that explain why a connection failed. {@link Router} puts the server's address before them. */
final class Reasons {
    /** A connection without TLS is open or has ended after a wait, and the server hasn't sent a byte. */
    static final String SILENT = "the server accepted the connection but sent nothing; "
            + "use ticketings:// if the server has TLS, or else check the port, "
            + "and any proxy or service mesh that waits for the client's first byte; "
            + "if this address is a proxy, the server behind it may be down";

    static final String NEW_TOKEN = "the server refused the token; retrying with the new token from the token file";

    private Reasons() {}

    /** Explains a refused handshake. The server doesn't say whether the token or the fingerprint was wrong. */
    static String refusal(BrokerOptions options) {
        boolean hasToken = options.token().length > 0;
        if (options.fingerprint() != null) {
            return hasToken
                    ? "the cluster refused the token, or has a different fingerprint; check both"
                    : "the cluster needs a token, and none was given, or it has a different fingerprint; "
                            + "use the cluster's complete URL";
        }
        return hasToken
                ? options.endpoints().get(0) + " refused the token; check that it is this server's client token"
                : "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST";
    }

    /** Explains any other failure. */
    static String of(Throwable failure, BrokerOptions options) {
        if (failure instanceof ConnectionFault) {
            return failure.getMessage();
        }
        if (failure instanceof ConnectException && options.hasDefaultAddress()) {
            return "nothing is listening on this address, which is the default because no URL was given; "
                    + "set TICKETING_URL to your server's URL";
        }

        String advice = CertificateAdvice.of(failure, options.tls());
        // The messages of some exceptions are useless without their type.
        return advice != null
                ? advice + " (" + failure.getMessage() + ")"
                : failure + "; check the address, the server and the TLS settings";
    }
}
