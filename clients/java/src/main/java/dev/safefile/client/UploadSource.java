package dev.safefile.client;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.util.OptionalInt;

/** The source of an upload. */
public abstract sealed class UploadSource {
    /** Opens the source. The client closes the stream. */
    @FunctionalInterface
    public interface Opener {
        InputStream open() throws IOException;
    }

    private UploadSource() {}

    /** Bytes in memory. They must not change until the upload has ended. */
    public static UploadSource of(byte[] bytes) {
        return new Bytes(bytes);
    }

    /** A local file. A new file that is written from it without a mode gets its mode. */
    public static UploadSource of(Path file) {
        return new LocalFile(file);
    }

    /** A source that is opened again for each attempt. It must have the same bytes each time. */
    public static UploadSource of(Opener opener) {
        return new Opened(opener);
    }

    /**
     * A stream that cannot be read again. The upload keeps up to 16 MiB that the service has not confirmed, so that it
     * can resume. The caller closes the stream.
     */
    public static UploadSource once(InputStream stream) {
        return new Once(stream);
    }

    abstract InputStream open() throws IOException;

    /** Whether the source can be read again. */
    boolean isReplayable() {
        return true;
    }

    /** The permission bits of a local file. Empty for any other source. */
    OptionalInt mode() {
        return OptionalInt.empty();
    }

    private static final class LocalFile extends UploadSource {
        private final Path file;

        LocalFile(Path file) {
            this.file = file;
        }

        @Override
        InputStream open() throws IOException {
            return Files.newInputStream(file);
        }

        @Override
        OptionalInt mode() {
            try {
                PosixFileAttributes found = Files.readAttributes(file, PosixFileAttributes.class);
                if (!found.isRegularFile()) return OptionalInt.empty();
                int bits = 0;
                // The constants are declared in the order of the bits.
                for (PosixFilePermission granted : found.permissions()) bits |= 0400 >> granted.ordinal();
                return OptionalInt.of(bits);
            } catch (UnsupportedOperationException withoutModes) {
                return OptionalInt.empty();
            } catch (IOException reportedByOpen) {
                return OptionalInt.of(0600);
            }
        }
    }

    static final class Bytes extends UploadSource {
        final byte[] bytes;

        Bytes(byte[] bytes) {
            this.bytes = bytes;
        }

        @Override
        InputStream open() {
            return new ByteArrayInputStream(bytes);
        }
    }

    private static final class Opened extends UploadSource {
        private final Opener opener;

        Opened(Opener opener) {
            this.opener = opener;
        }

        @Override
        InputStream open() throws IOException {
            return opener.open();
        }
    }

    private static final class Once extends UploadSource {
        private final InputStream stream;

        Once(InputStream stream) {
            this.stream = stream;
        }

        @Override
        InputStream open() {
            return new KeptOpen(stream);
        }

        @Override
        boolean isReplayable() {
            return false;
        }
    }

    /** Hides `close`, because the caller closes the stream. */
    private static final class KeptOpen extends java.io.FilterInputStream {
        KeptOpen(InputStream stream) {
            super(stream);
        }

        @Override
        public int read(byte[] target, int offset, int length) throws IOException {
            return in.read(target, offset, length);
        }

        @Override
        public void close() {}
    }
}
