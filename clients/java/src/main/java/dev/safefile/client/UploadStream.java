package dev.safefile.client;

import dev.safefile.v1.MutationResult;
import io.grpc.Context;
import java.io.IOException;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.Objects;

/**
 * The new content of a file as a stream. The file changes by {@link #commit} alone, because try-with-resources closes a
 * stream after an exception, too. One thread at a time may use it.
 *
 * <p>A write waits for a slow server. Content of up to one chunk is sent by the commit. More is sent while it is
 * written, as from {@link UploadSource#once}. A pause for longer than the server lets an upload be idle then fails the
 * stream. Failures are those of {@link SafefileException#toIOException}.
 *
 * <p>The stream is open until `commit`, `abort` or `close` ends it, or until a write fails. Then it stays ended.
 */
public final class UploadStream extends OutputStream {
    /** Writes the content of a file. */
    @FunctionalInterface
    public interface Producer {
        void writeTo(OutputStream out) throws IOException;
    }

    private final Upload upload;
    private final Whole whole;
    private final Context context = Context.current();
    private byte[] buffer;
    private int filled;
    /** Null until the first chunk is sent. */
    private OneShotUpload sender;
    /** From then on, a write sends the buffer although it is not full. */
    private Deadline due = Deadline.NEVER;

    private boolean ended;
    private SafefileException failure;
    private MutationResult result;

    /** Uploads a content that is in memory as a whole. */
    interface Whole {
        MutationResult upload(byte[] content) throws IOException;
    }

    UploadStream(Upload upload, Whole whole) {
        this.upload = upload;
        this.whole = whole;
        buffer = new byte[upload.chunkBytes()];
    }

    @Override
    public void write(int value) throws IOException {
        makeRoom();
        buffer[filled++] = (byte) value;
    }

    @Override
    public void write(byte[] source, int offset, int length) throws IOException {
        Objects.checkFromIndexSize(offset, length, source.length);
        for (int copied = 0; copied < length; ) {
            makeRoom();
            int count = Math.min(length - copied, buffer.length - filled);
            System.arraycopy(source, offset + copied, buffer, filled, count);
            filled += count;
            copied += count;
        }
    }

    /**
     * Makes all that was written the content of the file, in one step. Flush or finish other streams around it first.
     */
    public MutationResult commit() throws IOException {
        if (result != null) return result;
        checkOpen();
        try {
            sending(() -> result = sender == null ? whole.upload(Arrays.copyOf(buffer, filled)) : finish());
            return result;
        } finally {
            abort();
        }
    }

    /** Ends the stream. Unless it was committed, the file is unchanged. */
    public void abort() {
        ended = true;
        buffer = null;
        if (sender != null) sender.cancel();
        sender = null;
    }

    /**
     * Ends the stream. If it was still open, the file is unchanged and this throws, so that a forgotten commit is
     * noticed. After an exception in try-with-resources, that exception is the one which the caller gets.
     */
    @Override
    public void close() throws IOException {
        if (ended) return;
        abort();
        throw new IOException(path() + " is unchanged, because its stream was closed without commit().");
    }

    /** Runs the producer, and commits if it returns. The producer may close the stream that it gets. */
    MutationResult produce(Producer producer) throws IOException {
        try {
            producer.writeTo(new Uncommitting());
            return commit();
        } finally {
            abort();
        }
    }

    private void makeRoom() throws IOException {
        checkOpen();
        if (filled < buffer.length && due.leftNanos() > 0) return;
        sending(() -> {
            if (sender == null) sender = new OneShotUpload(upload);
            sender.push(buffer, filled);
            filled = 0;
            due = Deadline.in(ChunkReader.LINGER);
        });
    }

    private MutationResult finish() {
        sender.push(buffer, filled);
        return sender.finish();
    }

    private interface Step {
        void run() throws IOException;
    }

    /** Runs a step in the context in which the stream was opened. Any failure ends the stream. */
    private void sending(Step step) throws IOException {
        Context before = context.attach();
        boolean done = false;
        try {
            step.run();
            done = true;
        } catch (SafefileException found) {
            failure = upload.connection().locks.explained(found, upload.header());
            throw failure.toIOException();
        } finally {
            context.detach(before);
            if (!done) abort();
        }
    }

    private void checkOpen() throws IOException {
        // Each call throws a new exception, because try-with-resources cannot add one to itself.
        if (failure != null) throw failure.toIOException();
        if (!ended) return;
        String state = result == null ? "has ended without a commit" : "is committed without these bytes";
        throw new IOException("The stream of " + path() + " " + state + ".");
    }

    private String path() {
        return upload.header().getPath();
    }

    /** The stream of a producer. To close it only says that no more bytes come. */
    private final class Uncommitting extends OutputStream {
        private boolean closed;

        @Override
        public void write(int value) throws IOException {
            open().write(value);
        }

        @Override
        public void write(byte[] source, int offset, int length) throws IOException {
            open().write(source, offset, length);
        }

        @Override
        public void close() {
            closed = true;
        }

        private UploadStream open() throws IOException {
            if (closed) throw new IOException("The stream of " + path() + " is closed.");
            return UploadStream.this;
        }
    }
}
