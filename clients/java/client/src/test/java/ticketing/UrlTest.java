package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.gson.Gson;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Settings from a URL and from the environment. */
class UrlTest {
    private static final String SECRET = "s3cr3t";
    private static final String TOKEN = SECRET + "-0123456789-abcdef";
    private static final long SEED = Long.getLong("seed", 5225);
    private static final int[] ALPHABET = "az09%@:/?#&=+,[]'\" \t\\\u00e4\u20ac\ud83d\udd12".codePoints().toArray();

    @TestFactory
    Stream<DynamicTest> everyCaseOfTheTable() throws IOException {
        JsonObject table = JsonParser.parseString(Files.readString(Path.of("../../../vectors/inputs/urls.json")))
                .getAsJsonObject();
        List<JsonElement> cases = table.getAsJsonArray("cases").asList();
        assertEquals(table.get("case_count").getAsInt(), cases.size());
        assertEquals(SECRET, table.get("secret").getAsString());
        return cases.stream()
                .map(JsonElement::getAsJsonObject)
                .map(one -> DynamicTest.dynamicTest(one.get("id").getAsString(), () -> check(one)));
    }

    @Test
    void aHugeUrlOrVariableIsRefusedByItsLength() {
        String huge = "a".repeat(65_537);
        refuses(() -> parse(huge), "longer than 65536 bytes");
        refuses(() -> BrokerOptions.fromEnv(Map.of("TICKETING_ADDRESSES", huge)), "longer than 65536 bytes");
    }

    @Test
    void settingsSurviveTheirUrlAndNoMutationShowsTheToken() {
        Random random = new Random(SEED);
        int refused = 0;
        for (int round = 0; round < 2000; round++) {
            Map<String, Object> settings = new HashMap<>();
            String url = randomUrl(random, settings);
            assertEquals(settings, settings(parse(url)), "seed " + SEED + ": " + url);
            StringBuilder mutated = new StringBuilder(url);
            for (int count = 1 + random.nextInt(3); count > 0; count--) {
                int at = random.nextInt(mutated.length());
                mutated.replace(at, at + random.nextInt(3), text(random, random.nextInt(2)));
            }
            try {
                parse(mutated.toString());
            } catch (TicketingException.InvalidInput refusal) {
                assertFalse(refusal.getMessage().contains(SECRET), "seed " + SEED + ": " + mutated);
                assertNull(refusal.getCause());
                refused++;
            }
        }
        assertTrue(refused > 500 && refused < 2000, "seed " + SEED + ": " + refused);
    }

    @Test
    void aTokenFileIsReadAsPeopleSaveIt(@TempDir Path folder) throws IOException {
        Path file = folder.resolve("token");
        Supplier<BrokerOptions> read = () -> BrokerOptions.fromEnv(Map.of("TICKETING_TOKEN_FILE", file.toString()));
        for (String text : List.of("%s", "%s\n", "# new\r\n\r\n \t\"%s\" \r\nolder-0123456789abcdef", "\r'%s'\r")) {
            Files.writeString(file, "\uFEFF" + text.formatted(TOKEN));
            assertEquals(TOKEN, new String(read.get().token(), StandardCharsets.UTF_8));
        }
        Files.writeString(file, TOKEN + "\n".repeat(262_144 - TOKEN.length()));
        assertEquals(TOKEN.length(), read.get().token().length);
        Map<String, String> faults = Map.of(
                "# none\n", "no token", SECRET, "6 bytes", TOKEN + "\0", "UTF-16", "\n".repeat(262_145), "256 KiB");
        for (Map.Entry<String, String> fault : faults.entrySet()) {
            Files.writeString(file, fault.getKey(), StandardCharsets.ISO_8859_1);
            refuses(read::get, file.toString(), fault.getValue());
        }
        Files.delete(file);
        refuses(read::get, "TICKETING_TOKEN_FILE");
    }

    @Test
    void aTokenFileGivesATokenOfTheServer(@TempDir Path folder) throws IOException {
        String table = Files.readString(Path.of("../../../vectors/auth/token-files.json"));
        List<JsonObject> cases = JsonParser.parseString(table)
                .getAsJsonObject().getAsJsonArray("cases").asList().stream()
                .map(JsonElement::getAsJsonObject)
                .filter(one -> one.has("client_outcomes"))
                .toList();
        assertFalse(cases.isEmpty());

        Path file = folder.resolve("token");
        for (JsonObject one : cases) {
            Files.write(file, HexFormat.of().parseHex(one.get("hex").getAsString()));
            String outcome;
            try {
                byte[] token = BrokerOptions.fromEnv(Map.of("TICKETING_TOKEN_FILE", file.toString())).token();
                outcome = HexFormat.of().formatHex(token);
            } catch (TicketingException.InvalidInput refused) {
                outcome = "reject";
            }
            assertTrue(one.getAsJsonArray("client_outcomes").contains(new JsonPrimitive(outcome)), one.toString());
        }
    }

    @Test
    void optionsMayCompleteAUrlButNotContradictIt() {
        BrokerOptions plain = BrokerOptions.fromUrl("ticketing://" + TOKEN + "@localhost").withPendingCountMax(3);
        assertEquals(3, plain.withToken(TOKEN + "\n").pendingCountMax());
        refuses(() -> plain.withToken(TOKEN + "x"), "withToken");
        refuses(() -> plain.withTls(TlsOptions.systemRoots()), "withTls");
        BrokerOptions secure = BrokerOptions.fromUrl("ticketings://localhost?server_name=locks").withToken(TOKEN);
        assertEquals("locks", secure.withTls(TlsOptions.systemRoots()).tls().nameFor(null));
        refuses(() -> secure.withTls(TlsOptions.insecure()), "withTls");
        refuses(() -> secure.withTls(TlsOptions.systemRoots().serverName("other")), "withTls");
        assertFalse(BrokerOptions.fromEnv(Map.of()).withTls(TlsOptions.insecure()).tls().verifiesName());
    }

    @Test
    void noTextShowsTheToken() {
        String url = "ticketing://" + TOKEN + "@127.0.0.1";
        refuses(() -> BrokerOptions.single(url), "fromUrl");
        refuses(() -> BrokerOptions.cluster(List.of(TOKEN + "@a", "b", "c"), "0".repeat(64)), "fromUrl");
        refuses(() -> BrokerOptions.fromEnv(Map.of("TICKETING_ADDRESSES", url)), "TICKETING_ADDRESSES");
        refuses(() -> Broker.fromUrl("ticketing://" + TOKEN), "without a token");
        assertFalse((BrokerOptions.fromUrl(url) + " " + parse(url)).contains(SECRET));
    }

    private static void check(JsonObject one) {
        Map<String, String> variables = new HashMap<>();
        if (one.has("environment")) {
            one.getAsJsonObject("environment").asMap().forEach((name, text) -> variables.put(name, text.getAsString()));
        }
        Supplier<Target> read =
                () -> one.has("url") ? parse(one.get("url").getAsString()) : Environment.read(variables);
        if (one.get("expect").getAsString().equals("ok")) {
            assertEquals(one.get("settings"), new Gson().toJsonTree(settings(read.get())));
        } else {
            refuses(read::get, new Gson().fromJson(one.get("says"), String[].class));
        }
    }

    private static Target parse(String url) {
        return new Url("the URL").parse(url).checked();
    }

    /** In the form of the table. */
    private static Map<String, Object> settings(Target target) {
        Map<String, Object> settings = new HashMap<>();
        settings.put("addresses", target.endpointsOrDefault().stream().map(Endpoint::toString).toList());
        String tls = target.tls == null ? "off" : target.tls.name().toLowerCase(Locale.ROOT);
        settings.put("tls", tls.replace("verified", "system"));
        settings.put("fingerprint", target.fingerprint);
        settings.put("token", target.token == null ? null : new String(target.token, StandardCharsets.UTF_8));
        settings.put("token_file", target.tokenFile);
        settings.put("ca", target.ca);
        settings.put("server_name", target.serverName);
        settings.values().removeIf(value -> value == null);
        return settings;
    }

    private static String randomUrl(Random random, Map<String, Object> settings) {
        List<String> addresses = new ArrayList<>();
        for (int count = 1 + 2 * random.nextInt(3); count > 0; count--) {
            String host = List.of("a-b_c.example", "10.0.0.1", "[fe80::1]").get(random.nextInt(3));
            addresses.add(host + ":" + (random.nextBoolean() ? 5225 : 1 + random.nextInt(65_535)));
        }
        boolean tls = random.nextBoolean();
        List<String> names = new ArrayList<>(tls ? List.of("ca", "server_name") : List.of());
        names.add(random.nextBoolean() ? "token" : "token_file");
        names.removeIf(name -> random.nextInt(4) == 0);
        names.forEach(name -> settings.put(name, (name.equals("token") ? TOKEN : "") + text(random, 8)));
        // Unlike a token or a path, it is cleaned.
        settings.computeIfPresent("server_name", (name, text) -> "a" + text.toString().replaceAll("[^!-~]", "") + "z");
        if (addresses.size() > 1) {
            names.add("fingerprint");
            settings.put("fingerprint", "%016x".formatted(random.nextLong()).repeat(4));
        }
        settings.put("addresses", addresses);
        settings.put("tls", !tls ? "off" : names.contains("ca") ? "ca" : "system");
        String token = names.remove("token") ? escaped(settings.get("token")) + "@" : "";
        Collections.shuffle(names, random);
        names.replaceAll(name -> name + "=" + escaped(settings.get(name)));
        String hosts = String.join(",", addresses.stream().map(address -> address.replaceAll(":5225$", "")).toList());
        return (tls ? "ticketings://" : "ticketing://") + token + hosts + "?" + String.join("&", names);
    }

    private static String text(Random random, int length) {
        return new String(random.ints(length, 0, ALPHABET.length).map(index -> ALPHABET[index]).toArray(), 0, length);
    }

    private static String escaped(Object value) {
        StringBuilder text = new StringBuilder();
        for (byte next : value.toString().getBytes(StandardCharsets.UTF_8)) {
            text.append(next <= ' ' || "%/?#&".indexOf(next) >= 0 ? "%%%02X".formatted(next) : "" + (char) next);
        }
        return text.toString();
    }

    private static void refuses(Executable call, String... parts) {
        TicketingException refusal = assertThrows(TicketingException.InvalidInput.class, call);
        for (String part : parts) {
            assertTrue(refusal.getMessage().contains(part), refusal.getMessage());
        }
        assertFalse(refusal.getMessage().contains(SECRET), refusal.getMessage());
        assertNull(refusal.getCause());
    }
}
