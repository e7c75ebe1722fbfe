package dev.safefile.client;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads a local file as the command does: in UTF-8 or UTF-16, with or without a byte-order mark. */
final class TextFile {
    /** Neither profiles nor a token are that large. */
    static final int BYTES_MAX = 1024 * 1024;

    private TextFile() {}

    /** Throws an UncheckedIOException that names the file. */
    static String read(Path file) {
        try (InputStream in = Files.newInputStream(file)) {
            byte[] bytes = in.readNBytes(BYTES_MAX + 1);
            if (bytes.length > BYTES_MAX) throw new IOException("it has more than " + BYTES_MAX + " bytes");
            String text =
                    charsetOf(bytes).newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            if (text.indexOf(0) >= 0) throw new CharacterCodingException();
            return text.startsWith("\uFEFF") ? text.substring(1) : text;
        } catch (CharacterCodingException cause) {
            throw new UncheckedIOException(file + " is no text in UTF-8 or UTF-16: save it as UTF-8", cause);
        } catch (IOException cause) {
            throw new UncheckedIOException(file + " cannot be read: " + cause, cause);
        }
    }

    /** Without a mark, a zero byte beside the first character means UTF-16, because that character is ASCII. */
    private static Charset charsetOf(byte[] bytes) {
        if (bytes.length < 2) return StandardCharsets.UTF_8;
        char mark = ByteBuffer.wrap(bytes).getChar();
        if (mark == 0xfffe || bytes[1] == 0) return StandardCharsets.UTF_16LE;
        return mark == 0xfeff || bytes[0] == 0 ? StandardCharsets.UTF_16BE : StandardCharsets.UTF_8;
    }
}
