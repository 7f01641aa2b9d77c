package ticketing;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.io.Reader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/** The protocol's test vectors that conformance can't replay. See {@code skip_reason} in conformance/src/vectors. */
class VectorsTest {
    private static final Path DIRECTORY = Path.of("..", "..", "..", "vectors");

    @TestFactory
    Stream<DynamicTest> vectors() throws IOException {
        List<DynamicTest> tests = new ArrayList<>();
        try (Stream<Path> files = Files.list(DIRECTORY)) {
            for (Path file : files.filter(f -> f.toString().endsWith(".json")).sorted().toList()) {
                try (Reader reader = Files.newBufferedReader(file)) {
                    JsonObject topic = JsonParser.parseReader(reader).getAsJsonObject();
                    List<JsonElement> cases = topic.getAsJsonArray("cases").asList();
                    assertEquals(topic.get("case_count").getAsInt(), cases.size());
                    for (JsonElement one : cases) {
                        JsonObject vector = one.getAsJsonObject();
                        if (isLeftToClients(text(topic, "topic"), vector)) {
                            tests.add(DynamicTest.dynamicTest(text(vector, "id"), () -> check(vector)));
                        }
                    }
                }
            }
        }
        assertTrue(tests.size() >= 20, "too few cases: " + tests.size());
        return tests.stream();
    }

    /** The scenarios replace the vectors' ids with the client's own, which are small. */
    @Test
    void aRequestIdHas64Bits() throws Exception {
        long id = 0xf1f2f3f4f5f6f7f8L;
        ByteBuffer acquire = ByteBuffer.allocate(Limits.WRITE_BATCH_SIZE_BYTES);
        ByteBuffer release = ByteBuffer.allocate(Limits.WRITE_BATCH_SIZE_BYTES);
        Frames.acquire(acquire, id, 1, 30, List.of(new byte[] {'k'}));
        Frames.release(release, id, 1, List.of(new byte[] {'k'}));
        assertEquals(List.of(id, id), List.of(requestId(acquire.array()), requestId(release.array())));

        ByteBuffer timeout = ByteBuffer.wrap(HexFormat.of().parseHex("540008f1f2f3f4f5f6f7f8"));
        assertEquals(id, Frames.decode(timeout, 0).requestId());
    }

    /** Whether conformance skips this case, although this client can fail it. */
    private static boolean isLeftToClients(String topic, JsonObject vector) {
        return switch (topic) {
            case "hello", "proof", "invalid-value-reply" -> vector.get("voter_count").getAsInt() == 1;
            case "invalid-proof" -> text(vector, "direction").equals("result");
            case "invalid-correlation" -> requests(vector).stream().anyMatch(frame -> requestId(frame) > 1);
            case "invalid-value-request" -> text(vector.getAsJsonObject("fields"), "op").equals("R")
                    && text(vector, "code").equals("1")
                    && !key(vector).contains("\ufffd");
            default -> false;
        };
    }

    private static String key(JsonObject vector) {
        return new String(hex(vector.getAsJsonObject("fields"), "key_hex"), StandardCharsets.UTF_8);
    }

    private static void check(JsonObject vector) throws Exception {
        switch (text(vector, "direction")) {
            case "request" -> assertThrows(TicketingException.InvalidInput.class, () -> Keys.checked(key(vector)));
            case "reply" -> checkInvalidReply(vector);
            case "hello" -> checkHello(vector);
            case "proof" -> checkProof(vector);
            case "result" -> assertThrows(IOException.class, () -> Handshake.checkVerdict(hex(vector, "hex")[0] & 0xff));
            default -> throw new AssertionError("unknown direction");
        }
    }

    private static void checkInvalidReply(JsonObject vector) throws Exception {
        ByteBuffer bytes = ByteBuffer.wrap(hex(vector, "hex"));
        int voters = vector.get("voter_count").getAsInt();
        if (text(vector, "layer").equals("correlation")) {
            long answered = Frames.decode(bytes, voters).requestId();
            assertTrue(requests(vector).stream().noneMatch(frame -> requestId(frame) == answered));
        } else {
            assertThrows(ProtocolFault.class, () -> Frames.decode(bytes, voters));
        }
    }

    private static List<byte[]> requests(JsonObject vector) {
        List<JsonElement> frames =
                vector.has("requests_hex") ? vector.getAsJsonArray("requests_hex").asList() : List.of();
        return frames.stream().map(frame -> HexFormat.of().parseHex(frame.getAsString())).toList();
    }

    private static long requestId(byte[] frame) {
        return ByteBuffer.wrap(frame).getLong(Frames.HEAD_SIZE);
    }

    private static void checkHello(JsonObject vector) throws Exception {
        Handshake.Expected expected = new Handshake.Expected(vector.get("voter_count").getAsInt(), new byte[32]);
        assertEquals(32, Handshake.prove(hex(vector, "hex"), expected, new byte[0]).length);
    }

    private static void checkProof(JsonObject vector) throws Exception {
        JsonObject fields = vector.getAsJsonObject("fields");
        byte mode = (byte) (text(vector, "mode").equals("single") ? 0 : 1);
        int slot = (int) u64(fields, "slot");
        ByteBuffer hello = ByteBuffer.allocate(Handshake.HELLO_SIZE)
                .put("TCKCLI3\0".getBytes(StandardCharsets.US_ASCII))
                .putShort((short) u64(fields, "version"))
                .put(mode)
                .put((byte) slot)
                .put(hex(fields, "nonce_hex"));
        Handshake.Expected expected = new Handshake.Expected(mode == 0 ? 0 : slot + 1, hex(fields, "fingerprint_hex"));
        byte[] proof = Handshake.prove(hello.array(), expected, hex(fields, "token_hex"));
        assertArrayEquals(hex(vector, "hex"), proof);
    }

    private static String text(JsonObject object, String name) {
        return object.get(name).getAsString();
    }

    private static long u64(JsonObject object, String name) {
        return Long.parseUnsignedLong(text(object, name));
    }

    private static byte[] hex(JsonObject object, String name) {
        return HexFormat.of().parseHex(text(object, name));
    }
}
