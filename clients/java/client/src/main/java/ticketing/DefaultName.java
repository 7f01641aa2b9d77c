package ticketing;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Supplier;

/** Builds the default client name, {@code host/pid/program}. */
final class DefaultName {
    /**
     * The package of the JDK's launcher for {@code java Job.java}. The launcher's first argument is the source file.
     */
    private static final String SOURCE_LAUNCHER = "jdk.compiler/com.sun.tools.javac.launcher.";

    static final String OF_PROCESS = of(
            DefaultName::host,
            () -> Long.toString(ProcessHandle.current().pid()),
            () -> program(System.getProperty("sun.java.command", ""), System.getProperty("java.class.path", "")));

    private DefaultName() {}

    static String of(Supplier<String> host, Supplier<String> pid, Supplier<String> program) {
        String name = cut(part(host), Limits.CLIENT_HOST_SIZE_BYTES_MAX) + "/" + part(pid) + "/" + part(program);
        return cut(name, Limits.CLIENT_NAME_SIZE_BYTES_MAX);
    }

    /** The JAR, main class or source file of a command, without the arguments, which may contain secrets. */
    static String program(String command, String classPath) {
        String[] words = command.split(" ", 3);
        String path = words[0];
        if ((command + " ").startsWith(classPath + " ")) {
            // With -jar, the class path is the JAR's path. That shows where the path ends, even if it has spaces.
            path = classPath;
        } else if (command.startsWith(SOURCE_LAUNCHER) && words.length > 1) {
            path = words[1];
        }
        return new File(path).getName();
    }

    /** Returns the host name, or {@code null}. Avoids {@code InetAddress.getLocalHost}, which can hang on DNS. */
    private static String host() {
        try {
            return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
        } catch (IOException notLinux) {
            String onWindows = System.getenv("COMPUTERNAME");
            return onWindows != null ? onWindows : System.getenv("HOSTNAME");
        }
    }

    private static String part(Supplier<String> source) {
        try {
            String part = source.get();
            return part == null || part.isEmpty() ? "-" : part;
        } catch (UnsupportedOperationException unavailable) {
            return "-";
        }
    }

    private static String cut(String text, int sizeBytesMax) {
        ByteBuffer bytes = ByteBuffer.allocate(sizeBytesMax);
        // The encoder stops before the first character that does not fit.
        StandardCharsets.UTF_8.newEncoder()
                .onMalformedInput(CodingErrorAction.REPLACE)
                .encode(CharBuffer.wrap(text), bytes, true);
        return StandardCharsets.UTF_8.decode(bytes.flip()).toString();
    }
}
