package dev.safefile.conformance;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import dev.safefile.client.Download;
import dev.safefile.client.SafefileClient;
import dev.safefile.client.UploadSource;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.StreamSupport;

/** The verb `time`. */
final class Timing {
    private Timing() {}

    static JsonObject run(SafefileClient client, Args args) throws IOException {
        String call = args.text("call");
        String path = args.text("path");
        List<String> files = args.texts("files");
        JsonArray ms = new JsonArray();
        long received = 0;
        for (int at = 0; at < args.number("times"); at++) {
            byte[] data = call.equals("write") ? Files.readAllBytes(Path.of(files.get(at))) : null;
            long startNanos = System.nanoTime();
            switch (call) {
                case "write" -> client.write(path, data);
                case "upload" -> client.upload(path, UploadSource.of(Path.of(files.get(at))));
                case "read" -> received += client.read(path).bytes().length;
                case "download" -> {
                    try (Download download = client.download(path)) {
                        received += download.transferTo(OutputStream.nullOutputStream());
                    }
                }
                case "list" -> received += count(client.list(path));
                default -> throw new IllegalArgumentException(call + " cannot be timed");
            }
            ms.add((System.nanoTime() - startNanos) / 1e6);
        }
        JsonObject value = new JsonObject();
        value.add("ms", ms);
        value.addProperty("received", received);
        return value;
    }

    private static long count(Iterable<?> entries) {
        return StreamSupport.stream(entries.spliterator(), false).count();
    }
}
