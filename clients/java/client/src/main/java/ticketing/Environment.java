package ticketing;

import java.util.Locale;
import java.util.Map;
import java.util.function.BiFunction;
import ticketing.Target.Part;

/** Reads {@code TICKETING_URL} and the other environment variables that configure a connection. */
final class Environment {
    private static final String URL = "TICKETING_URL";

    private final Map<String, String> variables;

    private Environment(Map<String, String> variables) {
        this.variables = variables;
    }

    static Target read(Map<String, String> variables) {
        Environment environment = new Environment(variables);
        Target url = environment.value(URL, Url::parse);
        Target target = (url == null ? new Target() : url)
                .and(environment.others(), part -> both(URL, part.variable(), "contradict each other"));

        if (target.serverName != null && (target.tls == null || target.tls == Target.Tls.OFF)) {
            throw new Url(Part.TLS_SERVER_NAME.variable())
                    .fault("it needs TLS; set TICKETING_TLS or TICKETING_TLS_CA, or remove it");
        }
        return target.checked();
    }

    private Target others() {
        Target target = new Target();
        target.endpoints = setting(Part.ADDRESSES, Url::endpoints);
        target.fingerprint = setting(Part.FINGERPRINT, Url::fingerprint);
        target.token = value(Part.TOKEN.variable(), Url::token);
        target.tokenFile = value(Part.TOKEN_FILE.variable(), (parser, path) -> path);
        target.tls = setting(Part.TLS, Environment::tls);
        target.ca = value(Part.TLS_CA.variable(), (parser, path) -> path);
        target.serverName = setting(Part.TLS_SERVER_NAME, (parser, name) -> name);

        if (target.token != null && target.tokenFile != null) {
            throw both(Part.TOKEN.variable(), Part.TOKEN_FILE.variable(), "are both set");
        }
        if (target.ca != null) {
            if (target.tls != null) {
                throw both(Part.TLS.variable(), Part.TLS_CA.variable(), "are both set");
            }
            target.tls = Target.Tls.CA;
        }

        return target;
    }

    /** Parses a variable after removing the blanks and quotes around it. Not for tokens or paths, which keep them. */
    private <T> T setting(Part part, BiFunction<Url, String, T> parse) {
        return value(part.variable(), (parser, text) -> parse.apply(parser, filled(parser, Texts.cleaned(text))));
    }

    /** Parses an environment variable, or returns {@code null} if it isn't set. */
    private <T> T value(String name, BiFunction<Url, String, T> parse) {
        Url parser = new Url(name);
        String text = variables.get(name);
        if (text == null) {
            return null;
        }

        parser.checkSize(text);
        if (!name.equals(URL) && !name.equals(Part.TOKEN.variable()) && text.contains("://")) {
            throw parser.fault("it is a URL; set " + URL + " instead");
        }

        return parse.apply(parser, filled(parser, text));
    }

    private static String filled(Url parser, String text) {
        if (text.isEmpty()) {
            throw parser.fault("it is empty; set a value, or remove it");
        }
        return text;
    }

    private static Target.Tls tls(Url parser, String mode) {
        return switch (mode.toLowerCase(Locale.ROOT)) {
            case "off" -> Target.Tls.OFF;
            case "system" -> Target.Tls.SYSTEM;
            case "insecure" -> Target.Tls.INSECURE;
            default -> throw parser.fault("it must be off, system or insecure");
        };
    }

    private static TicketingException both(String one, String other, String fault) {
        return new TicketingException.InvalidInput(one + " and " + other + " " + fault + "; remove one");
    }
}
