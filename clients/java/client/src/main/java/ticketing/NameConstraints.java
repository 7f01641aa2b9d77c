package ticketing;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Predicate;

/**
 * The host names and IP addresses that a CA may certify (RFC 5280, section 4.2.1.10). Java's own check would reject
 * valid certificates: it treats any common name as a host name, and older versions misread a constraint with a leading
 * dot, such as {@code .example}.
 */
final class NameConstraints {
    private static final String EXTENSION = "2.5.29.30";
    /** The DER tag number of the permittedSubtrees field. */
    private static final int PERMITTED = 0;
    /** The GeneralName type of a DNS name. Java's subjectAltName list and the DER tags use the same numbers. */
    private static final int DNS_NAME = 2;

    private static final int IP_ADDRESS = 7;

    private final List<Element> permitted = new ArrayList<>();
    private final List<Element> excluded = new ArrayList<>();

    private NameConstraints() {}

    static NameConstraints of(X509Certificate authority) throws CertificateException {
        NameConstraints constraints = new NameConstraints();
        byte[] extension = authority.getExtensionValue(EXTENSION);
        if (extension == null) {
            return constraints;
        }

        try {
            // Java returns the extension's SEQUENCE wrapped in an OCTET STRING.
            for (Element subtrees : Element.read(ByteBuffer.wrap(extension)).first().parts()) {
                List<Element> bases = subtrees.tagNumber() == PERMITTED ? constraints.permitted : constraints.excluded;
                subtrees.parts().forEach(subtree -> bases.add(subtree.first()));
            }
        } catch (BufferUnderflowException damaged) {
            throw new CertificateException("its nameConstraints are damaged", damaged);
        }

        return constraints;
    }

    /**
     * Checks the certificate's DNS names and IP addresses against the constraints. The server's host name is checked
     * too, because it may have matched a wildcard or the common name.
     */
    void check(X509Certificate certificate, ServerIdentity server) throws CertificateException {
        if (!server.isAddress()) {
            checkHost(server.name());
        }

        Collection<List<?>> names = Objects.requireNonNullElse(certificate.getSubjectAlternativeNames(), List.of());
        for (List<?> name : names) {
            if (name.get(0).equals(DNS_NAME)) {
                checkHost(((String) name.get(1)).toLowerCase(Locale.ROOT));
            } else if (name.get(0).equals(IP_ADDRESS)) {
                checkAddress((String) name.get(1));
            }
        }
    }

    private void checkHost(String host) throws CertificateException {
        check(DNS_NAME, host, bytes -> {
            String base = new String(bytes, StandardCharsets.US_ASCII).toLowerCase(Locale.ROOT);
            return base.isEmpty() || host.equals(base) || host.endsWith(base.startsWith(".") ? base : "." + base);
        });
    }

    private void checkAddress(String literal) throws CertificateException {
        try {
            byte[] address = InetAddress.getByName(literal).getAddress();
            check(IP_ADDRESS, literal, network -> isInNetwork(address, network));
        } catch (UnknownHostException damaged) {
            throw new CertificateException(literal + " is not an IP address", damaged);
        }
    }

    /** {@code network} contains the bytes of an IP address, followed by those of its mask. */
    private static boolean isInNetwork(byte[] address, byte[] network) {
        boolean matches = network.length == 2 * address.length;
        for (int at = 0; matches && at < address.length; at++) {
            matches = ((address[at] ^ network[at]) & network[address.length + at]) == 0;
        }
        return matches;
    }

    /** Throws if the name is excluded, or if there are permitted subtrees of its type and none contains it. */
    private void check(int type, String name, Predicate<byte[]> isWithin) throws CertificateException {
        List<byte[]> allowed = bases(permitted, type);
        if (!allowed.isEmpty() && allowed.stream().noneMatch(isWithin)
                || bases(excluded, type).stream().anyMatch(isWithin)) {
            throw new CertificateException("its nameConstraints do not allow " + Keys.escaped(name));
        }
    }

    private static List<byte[]> bases(List<Element> subtrees, int type) {
        return subtrees.stream().filter(base -> base.tagNumber() == type).map(Element::content).toList();
    }

    /** One tag-length-value element of DER-encoded data. */
    private record Element(int tagNumber, byte[] content) {
        private static final int TAG_NUMBER_BITS = 0x1f;
        /** If this bit is set in the first length byte, the other bits say how many length bytes follow. */
        private static final int LONG_FORM = 0x80;

        static Element read(ByteBuffer input) {
            int tagNumber = input.get() & TAG_NUMBER_BITS;

            int first = Byte.toUnsignedInt(input.get());
            long length = first < LONG_FORM ? first : 0;
            for (int left = first - LONG_FORM; left > 0 && length <= input.remaining(); left--) {
                length = length << Byte.SIZE | Byte.toUnsignedInt(input.get());
            }
            if (length > input.remaining()) {
                throw new BufferUnderflowException();
            }

            byte[] content = new byte[(int) length];
            input.get(content);
            return new Element(tagNumber, content);
        }

        Element first() {
            return read(ByteBuffer.wrap(content));
        }

        List<Element> parts() {
            List<Element> parts = new ArrayList<>();
            for (ByteBuffer rest = ByteBuffer.wrap(content); rest.hasRemaining();) {
                parts.add(read(rest));
            }
            return parts;
        }
    }
}
