package dev.safefile.client;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;

/** The default name of a lock's holder: PROGRAM@HOST:PID. */
final class OwnerName {
    /** Twice this and a pid fit into the 128 characters that the service takes. */
    private static final int PART_LENGTH_MAX = 56;

    static final String DEFAULT = program(System.getProperty("sun.java.command", "")) + "@" + shortened(host()) + ":"
            + ProcessHandle.current().pid();

    private OwnerName() {}

    /** The base name of the jar or source file, or the simple name of the main class. Arguments may be secret. */
    static String program(String command) {
        String name = command.replaceFirst("^jdk\\.compiler/\\S+ ", "")
                .split(" ", 2)[0]
                .replaceFirst(".*[/\\\\]", "");
        if (!name.matches(".*\\.(jar|war|java)")) name = name.substring(name.lastIndexOf('.') + 1);
        return name.isEmpty() ? "java" : shortened(name);
    }

    /** Asks Linux first, because `getLocalHost` waits for DNS. */
    private static String host() {
        try {
            Path file = Path.of("/proc/sys/kernel/hostname");
            return Files.isReadable(file)
                    ? String.join("", Files.readAllLines(file))
                    : InetAddress.getLocalHost().getHostName();
        } catch (IOException unknown) {
            return "unknown";
        }
    }

    private static String shortened(String text) {
        return text.substring(0, Math.min(text.length(), PART_LENGTH_MAX)).replaceAll("[\\p{Cc}\\p{Cs}]", "?");
    }
}
