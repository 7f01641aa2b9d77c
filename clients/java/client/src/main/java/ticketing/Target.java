package ticketing;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.function.BiPredicate;

/**
 * The connection settings from one source, such as a URL. Settings that the source omits are {@code null}, and the
 * fields don't change once they are filled in. This isn't a record, whose {@code toString} would print every field.
 */
final class Target {
    /** How connections use TLS. */
    enum Tls {
        OFF,
        SYSTEM,
        CA,
        INSECURE,
        /** TLS with certificate checks. Acts as {@code SYSTEM}, unless another source of settings names a CA file. */
        VERIFIED
    }

    /** The individual settings. Each is named after its environment variable. */
    enum Part {
        ADDRESSES,
        FINGERPRINT,
        TOKEN,
        TOKEN_FILE,
        TLS,
        TLS_CA,
        TLS_SERVER_NAME;

        String variable() {
            return "TICKETING_" + name();
        }
    }

    /** Creates the error for a setting on which two sources disagree. */
    interface Conflict {
        TicketingException of(Part part);
    }

    List<Endpoint> endpoints;
    /** The cluster's fingerprint, in lower-case hexadecimal. */
    String fingerprint;
    /** The client token as the user supplied it, which may include a trailing line break. */
    byte[] token;

    String tokenFile;
    Tls tls;
    String ca;
    String serverName;

    /** Merges the settings of two sources into a new target. Throws if they contradict each other. */
    Target and(Target other, Conflict conflict) {
        if (other.token != null && tokenFile != null) {
            throw conflict.of(Part.TOKEN);
        }
        if (other.tokenFile != null && token != null) {
            throw conflict.of(Part.TOKEN_FILE);
        }
        if (other.serverName != null && tls == Tls.OFF) {
            throw conflict.of(Part.TLS_SERVER_NAME);
        }

        Target both = new Target();
        both.endpoints = agreed(endpoints, other.endpoints, Target::areSame, Part.ADDRESSES, conflict);
        both.fingerprint = agreed(fingerprint, other.fingerprint, Objects::equals, Part.FINGERPRINT, conflict);
        both.token = agreed(token, other.token, Target::isSameToken, Part.TOKEN, conflict);
        both.tokenFile = agreed(tokenFile, other.tokenFile, Objects::equals, Part.TOKEN_FILE, conflict);
        both.tls = tls == Tls.VERIFIED && (other.tls == Tls.SYSTEM || other.tls == Tls.CA)
                ? other.tls
                : agreed(tls, other.tls, Objects::equals, other.tls == Tls.CA ? Part.TLS_CA : Part.TLS, conflict);
        both.ca = agreed(ca, other.ca, Objects::equals, Part.TLS_CA, conflict);
        both.serverName = agreed(serverName, other.serverName, Objects::equals, Part.TLS_SERVER_NAME, conflict);
        return both;
    }

    /** Checks that a cluster has a fingerprint and a single server has none. Call this after merging all sources. */
    Target checked() {
        boolean isCluster = endpointsOrDefault().size() > 1;
        if (isCluster && fingerprint == null) {
            throw new TicketingException.InvalidInput("a cluster needs a fingerprint; add ?fingerprint= to the URL "
                    + "or set TICKETING_FINGERPRINT, with the 64 digits that the servers print");
        }
        if (!isCluster && fingerprint != null) {
            throw new TicketingException.InvalidInput(
                    "a single server has no fingerprint; remove it, or list all 3 or 5 nodes");
        }
        return this;
    }

    List<Endpoint> endpointsOrDefault() {
        return endpoints != null ? endpoints : List.of(new Endpoint("127.0.0.1", Limits.PORT_DEFAULT));
    }

    private static <T> T agreed(T own, T other, BiPredicate<T, T> isSame, Part part, Conflict conflict) {
        if (own != null && other != null && !isSame.test(own, other)) {
            throw conflict.of(part);
        }
        return own != null ? own : other;
    }

    private static boolean areSame(List<Endpoint> these, List<Endpoint> those) {
        Comparator<Endpoint> order = Comparator.comparing(Endpoint::toString);
        return these.stream().sorted(order).toList().equals(those.stream().sorted(order).toList());
    }

    private static boolean isSameToken(byte[] one, byte[] other) {
        return Arrays.equals(Tokens.checked(one), Tokens.checked(other));
    }
}
