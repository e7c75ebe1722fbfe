package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;

/** A directory of one test at a real replica, which the conformance suite starts. */
final class Place implements AutoCloseable {
    final SafefileClient client;
    final String directory = "java-" + UUID.randomUUID();

    Place() {
        String address = System.getenv("SAFEFILE_TEST_ADDRESS");
        assumeTrue(address != null, "needs a replica: run make conformance LANGUAGES=java");
        client =
                SafefileClient.of(options -> options.addresses(List.of(address)).deadline(Duration.ofMinutes(2)));
    }

    String at(String name) {
        return directory + "/" + name;
    }

    void put(String name, String text) {
        client.write(at(name), text.getBytes(StandardCharsets.UTF_8));
    }

    /** Writes as another program does. */
    void putOutside(String name, String text) throws IOException {
        Path volume = Path.of(System.getenv("SAFEFILE_TEST_VOLUME"));
        Path file = volume.resolve(at(name));
        Files.createDirectories(file.getParent());
        Files.writeString(file, text);
        // The replica runs as the owner of the volume, also when this test runs as root.
        for (Path at = file; !at.equals(volume); at = at.getParent()) Files.setOwner(at, Files.getOwner(volume));
    }

    String text(String name) {
        return new String(client.read(at(name)).bytes(), StandardCharsets.UTF_8);
    }

    /** The failure of a future. */
    static SafefileException failureOf(Future<?> future) {
        return (SafefileException)
                assertThrows(ExecutionException.class, future::get).getCause();
    }

    @Override
    public void close() {
        client.close();
    }
}
