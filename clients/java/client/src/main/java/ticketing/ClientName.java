package ticketing;

import java.nio.charset.StandardCharsets;
import java.util.Map;

/** The name by which a broker identifies itself to its servers. See "Client name" in BEHAVIOUR.md. */
final class ClientName {
    private static final String VARIABLE = "TICKETING_CLIENT_NAME";

    /** The option or environment variable that supplied the name, for error messages. */
    private final String source;
    /** The name that the user configured, or {@code null} to use the default name. */
    private final String given;

    private ClientName(String source, String given) {
        this.source = source;
        this.given = given;
    }

    static ClientName ofOption(String name) {
        return new ClientName("withClientName", name);
    }

    /** Reads {@code TICKETING_CLIENT_NAME} without validating it, because an option may still override it. */
    static ClientName ofVariables(Map<String, String> variables) {
        return new ClientName(VARIABLE, variables.getOrDefault(VARIABLE, System.getenv(VARIABLE)));
    }

    /** Checks the setting, and returns the name to send, or {@code null} for none. */
    String checked() {
        if (given == null) {
            return DefaultName.OF_PROCESS;
        }

        // Don't spend time cleaning a huge value, which will be rejected below anyway.
        String name = given.length() > Limits.SETTING_SIZE_BYTES_MAX ? given : Texts.cleaned(given);
        require(!name.isEmpty(), "it is empty");
        require(!name.contains("://"), "it looks like a URL, which may contain a token, and names are logged");
        require(StandardCharsets.UTF_8.newEncoder().canEncode(name), "it is not valid Unicode");
        require(name.getBytes(StandardCharsets.UTF_8).length <= Limits.CLIENT_NAME_SIZE_BYTES_MAX, "it is too long");

        return name.equalsIgnoreCase("off") ? null : name;
    }

    private void require(boolean condition, String problem) {
        if (!condition) {
            throw new TicketingException.InvalidInput(source + ": " + problem + "; use a client name of 1 to "
                    + Limits.CLIENT_NAME_SIZE_BYTES_MAX + " bytes of UTF-8, or off to send no name");
        }
    }
}
