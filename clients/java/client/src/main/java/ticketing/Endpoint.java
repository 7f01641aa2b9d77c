package ticketing;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A server address.
 *
 * @param host a host name or an IP address without brackets
 * @param port 1 to 65535
 */
record Endpoint(String host, int port) {
    static final String SEMICOLON_FAULT = "separate addresses with commas, not with semicolons";

    private static final Pattern FORM =
            Pattern.compile("(?:\\[([0-9a-fA-F:.%]+)\\]|([^:\\s\\[\\]]+))(?::(\\d{1,5}))?");

    static Endpoint parse(String address) {
        if (address.contains("://") || address.contains("@")) {
            // It is not quoted, because it may have a token.
            throw new TicketingException.InvalidInput(
                    "an address must be host:port, not a URL or part of one; "
                            + "pass a URL to Broker.fromUrl or BrokerOptions.fromUrl");
        }
        if (address.contains(";")) {
            throw new TicketingException.InvalidInput("address \"" + Keys.escaped(address) + "\": " + SEMICOLON_FAULT
                    + ", and pass each one to BrokerOptions.cluster separately");
        }
        Matcher match = FORM.matcher(address.strip());
        if (match.matches()) {
            int port = match.group(3) == null ? Limits.PORT_DEFAULT : Integer.parseInt(match.group(3));
            if (port >= 1 && port <= 65_535) {
                return new Endpoint(match.group(1) != null ? match.group(1) : match.group(2), port);
            }
        }
        throw new TicketingException.InvalidInput("address \"" + Keys.escaped(address) + "\" is invalid; expected "
                + "host or host:port, with an IPv6 address in brackets, such as [::1] or [::1]:" + Limits.PORT_DEFAULT);
    }

    /** Whether the host is an IP address. */
    boolean isNumeric() {
        return host.contains(":") || host.matches("[0-9.]+");
    }

    boolean isLoopback() {
        return host.equals("localhost") || host.equals("::1") || host.matches("127(\\.\\d{1,3}){3}");
    }

    /** Returns the address in the form that {@link #parse} accepts. */
    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
