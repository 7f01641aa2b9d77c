package ticketing;

import java.net.URI;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses a Ticketing URL and its parts. Errors don't quote the input, because it may contain a misplaced token. */
final class Url {
    private static final Pattern FORM =
            Pattern.compile("(?is)ticketing(?<tls>s?)://(?<authority>[^/?]*)(?<path>[^?]*)\\??(?<query>.*)");
    private static final Pattern UNESCAPED = Pattern.compile("[# \\p{Cc}]");
    private static final Pattern BRACKETED = Pattern.compile("\\[([0-9a-fA-F:.]+)\\](?::(.*))?");
    private static final List<String> PARAMETERS = List.of("fingerprint", "token_file", "ca", "server_name");

    /** Where the input came from, such as {@code TICKETING_URL}. Error messages begin with this. */
    private final String source;

    Url(String source) {
        this.source = source;
    }

    /** Rejects a URL or an environment variable that is too long. */
    void checkSize(String text) {
        if (text.length() > Limits.SETTING_SIZE_BYTES_MAX) {
            throw fault(
                    "it is longer than " + Limits.SETTING_SIZE_BYTES_MAX + " bytes; check where its value comes from");
        }
    }

    Target parse(String text) {
        checkSize(text);
        String cleaned = Texts.cleaned(text);
        try {
            return parseCleaned(cleaned);
        } catch (TicketingException.InvalidInput fault) {
            Matcher pasted = Texts.PASTED.matcher(cleaned);
            if (!pasted.find()) {
                throw fault;
            }
            throw new TicketingException.InvalidInput(fault.getMessage() + "; it has the character "
                    + "U+%04X, which may come from pasting: remove it".formatted(pasted.group().codePointAt(0)));
        }
    }

    private Target parseCleaned(String text) {
        Matcher url = FORM.matcher(text);
        if (!url.matches()) {
            throw fault("it must begin with ticketing:// or, for TLS, with ticketings://");
        }
        if (UNESCAPED.matcher(url.group()).find()) {
            throw fault("it contains a #, a space or a control character; escape # as %23, a space as %20, and so on");
        }
        if (url.group("path").length() > 1) {
            throw fault("it contains a path; remove it, or escape any / in the token as %2F");
        }

        Target target = new Target();
        String authority = url.group("authority");
        int at = authority.lastIndexOf('@');
        if (at == 0) {
            throw fault("the token before the @ is empty; add the token, or remove the @");
        }
        if (at > 0) {
            target.token = token(decoded(authority.substring(0, at), "the token"));
        }

        target.endpoints = endpoints(authority.substring(at + 1));
        take(parameters(url.group("query")), !url.group("tls").isEmpty(), target);
        return target;
    }

    byte[] token(String text) {
        byte[] token = text.getBytes(StandardCharsets.UTF_8);
        try {
            Tokens.checked(token);
        } catch (TicketingException.InvalidInput wrongSize) {
            throw fault(wrongSize.getMessage());
        }
        return token;
    }

    List<Endpoint> endpoints(String list) {
        if (list.contains(";")) {
            throw fault(Endpoint.SEMICOLON_FAULT);
        }

        List<Endpoint> endpoints =
                Arrays.stream(list.split(",", -1)).map(Texts::withoutOuterBlanks).map(this::endpoint).toList();
        if (!List.of(1, 3, 5).contains(endpoints.size())) {
            throw fault("it has " + endpoints.size() + " hosts; "
                    + "expected 1 for a single server, or 3 or 5 for a cluster");
        }
        return endpoints;
    }

    String fingerprint(String text) {
        if (!text.matches("[0-9a-fA-F]{64}")) {
            throw fault("the fingerprint must be 64 hexadecimal digits, as printed by the server");
        }
        return text.toLowerCase(Locale.ROOT);
    }

    TicketingException fault(String fault) {
        return new TicketingException.InvalidInput(source + ": " + fault);
    }

    private void take(Map<String, String> parameters, boolean hasTls, Target target) {
        target.tokenFile = parameters.get("token_file");
        target.ca = parameters.get("ca");
        if (parameters.containsKey("server_name")) {
            target.serverName = Texts.cleaned(parameters.get("server_name"));
            if (target.serverName.isEmpty() || Texts.BLANK.matcher(target.serverName).find()) {
                throw fault("server_name is empty or contains whitespace; use a name from the certificate");
            }
        }

        if (!hasTls && (target.ca != null || target.serverName != null)) {
            throw fault("ca and server_name need TLS; start the URL with ticketings://, or remove them");
        }
        if (target.token != null && target.tokenFile != null) {
            throw fault("it contains both a token and token_file; remove one of them");
        }

        target.tls = !hasTls ? Target.Tls.OFF : target.ca == null ? Target.Tls.VERIFIED : Target.Tls.CA;
        if (parameters.containsKey("fingerprint")) {
            target.fingerprint = fingerprint(Texts.cleaned(parameters.get("fingerprint")));
        }
    }

    private Endpoint endpoint(String address) {
        Matcher bracketed = BRACKETED.matcher(address);
        if (bracketed.matches() && isIpv6(bracketed.group(1))) {
            return new Endpoint(bracketed.group(1), port(bracketed.group(2)));
        }

        String[] parts = address.split(":", -1);
        if (parts.length > 2 || address.contains("[") || address.contains("]")) {
            throw fault("a host is invalid; put IPv6 addresses (and only those) in brackets: [::1]:5225");
        }
        if (!parts[0].matches("[A-Za-z0-9._-]+")) {
            throw fault("a host is missing or invalid; "
                    + "expected an IP address, or a name made of letters, digits, '.', '-' and '_'");
        }
        return new Endpoint(parts[0], port(parts.length == 2 ? parts[1] : null));
    }

    private int port(String digits) {
        if (digits == null) {
            return Limits.PORT_DEFAULT;
        }
        int port = digits.matches("[0-9]{1,5}") ? Integer.parseInt(digits) : 0;
        if (port < 1 || port > 65_535) {
            throw fault("a port is invalid; "
                    + "expected a number from 1 to 65535, or omit it to use " + Limits.PORT_DEFAULT);
        }
        return port;
    }

    private Map<String, String> parameters(String query) {
        Map<String, String> parameters = new HashMap<>();
        for (String parameter : query.isEmpty() ? new String[0] : query.split("&", -1)) {
            String[] parts = parameter.split("=", 2);
            String name = parts[0];
            if (!PARAMETERS.contains(name)) {
                throw fault("unknown parameter; expected one of " + String.join(", ", PARAMETERS)
                        + ". A token goes before @, with any ? escaped as %3F");
            }
            if (parameters.containsKey(name)) {
                throw fault("the parameter " + name + " appears twice; remove one");
            }
            if (parts.length == 1 || parts[1].isEmpty()) {
                throw fault("the parameter " + name + " is empty; set a value, or remove it");
            }

            parameters.put(name, decoded(parts[1], "the parameter " + name));
        }

        return parameters;
    }

    private String decoded(String text, String part) {
        try {
            ByteBuffer in = StandardCharsets.UTF_8.newEncoder().encode(CharBuffer.wrap(text));
            ByteBuffer out = ByteBuffer.allocate(in.remaining());
            while (in.hasRemaining()) {
                byte next = in.get();
                out.put(next == '%' ? (byte) (digit(in, part) << 4 | digit(in, part)) : next);
            }

            String result = StandardCharsets.UTF_8.newDecoder().decode(out.flip()).toString();
            if (result.indexOf(0) < 0) {
                return result;
            }
        } catch (CharacterCodingException malformed) {
            // Invalid UTF-8 gets the same error as a NUL character, below.
        }

        throw fault(part + " must be UTF-8 with no NUL bytes; check its percent-encoding");
    }

    private int digit(ByteBuffer in, String part) {
        int digit = in.hasRemaining() ? in.get() : 0;
        if (!HexFormat.isHexDigit(digit)) {
            throw fault(part + " contains an invalid % escape; write a literal % as %25");
        }
        return HexFormat.fromHexDigit(digit);
    }

    private static boolean isIpv6(String host) {
        try {
            return new URI("//[" + host + "]").getHost() != null;
        } catch (URISyntaxException invalid) {
            return false;
        }
    }
}
