package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.lang.reflect.Constructor;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The answers that the clients of all languages share. */
class RetryableTest {
    @Test
    void eachErrorIsRetryableAsTheTableSays() throws Exception {
        Map<String, Boolean> expected = new TreeMap<>();
        String table = Files.readString(Path.of("../../../vectors/inputs/errors.json"));
        for (JsonElement element : JsonParser.parseString(table).getAsJsonArray()) {
            JsonObject row = element.getAsJsonObject();
            expected.put(row.get("error").getAsString(), row.get("retryable").getAsBoolean());
        }
        Map<String, Boolean> answers = new TreeMap<>();
        for (Class<?> kind : TicketingException.class.getPermittedSubclasses()) {
            Constructor<?> constructor = kind.getConstructors()[0];
            Object[] arguments = Stream.of(constructor.getParameterTypes())
                    .map(type -> type == int.class ? (Object) 1 : "a message")
                    .toArray();
            TicketingException error = (TicketingException) constructor.newInstance(arguments);
            answers.put(error.code().toString(), error.isRetryable());
        }
        assertEquals(expected, answers);
    }
}
