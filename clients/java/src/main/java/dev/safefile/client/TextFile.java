package dev.safefile.client;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads a local file as the command does: in UTF-8, with or without a byte-order mark. */
final class TextFile {
    /** Neither profiles nor a token are that large. */
    static final int BYTES_MAX = 1024 * 1024;

    private TextFile() {}

    /** Throws an UncheckedIOException that names the file. */
    static String read(Path file) {
        try (InputStream in = Files.newInputStream(file)) {
            byte[] bytes = in.readNBytes(BYTES_MAX + 1);
            if (bytes.length > BYTES_MAX) throw new IOException("it has more than " + BYTES_MAX + " bytes");
            String text = StandardCharsets.UTF_8
                    .newDecoder()
                    .decode(ByteBuffer.wrap(bytes))
                    .toString();
            // Zero bytes are valid UTF-8, but mean another encoding, such as UTF-16 without a byte-order mark.
            if (text.indexOf(0) >= 0) throw new CharacterCodingException();
            return text.startsWith("\uFEFF") ? text.substring(1) : text;
        } catch (CharacterCodingException cause) {
            throw new UncheckedIOException(file + " is not text in UTF-8: save it as UTF-8", cause);
        } catch (IOException cause) {
            throw new UncheckedIOException(file + " cannot be read: " + cause, cause);
        }
    }
}
