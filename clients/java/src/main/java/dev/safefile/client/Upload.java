package dev.safefile.client;

import dev.safefile.v1.MutationResult;
import dev.safefile.v1.UploadHeader;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.function.LongConsumer;

/**
 * An upload with all its attempts. When the service is UNAVAILABLE or the connection breaks, it resumes at the last
 * byte that the service holds. {@link OneShotUpload} sends a source that cannot be read again.
 */
record Upload(
        Connection connection,
        UploadSource source,
        UploadHeader header,
        /* Whether the caller named the upload, so that the service may hold bytes from an earlier process. */
        boolean named,
        boolean withCrc32c,
        int chunkBytes,
        Duration idleMax,
        Duration answerMax,
        LongConsumer onProgress,
        LongConsumer onResumed) {

    /** No content is longer. A first chunk at this offset makes the service say how much it holds. */
    static final long OFFSET_MAX = (1L << 53) - 1;
    /** How often the service may name another offset without holding more bytes than before. */
    private static final int OFFSETS_WITHOUT_PROGRESS_MAX = 3;

    MutationResult run() throws IOException {
        if (!source.isReplayable()) return new OneShotUpload(this).run();
        boolean resumable = !header.getUploadId().isEmpty();
        SentContent content = new SentContent(!header.getSha256().isEmpty());
        Retry retry = connection.retry();
        long offset = named && resumable ? sizeOrMax() : 0;
        long heldBytes = 0;
        int fruitless = 0;
        while (true) {
            UploadAttempt attempt = new UploadAttempt(this, content);
            try {
                return attempt.run(offset);
            } catch (SafefileException failure) {
                OptionalLong held = resumable ? offsetIn(failure, "upload_offset") : OptionalLong.empty();
                if (held.isPresent() && fruitless < OFFSETS_WITHOUT_PROGRESS_MAX) {
                    offset = held.getAsLong();
                    fruitless = offset > heldBytes ? 0 : fruitless + 1;
                    // The service holds more than before, so the attempts are counted from one again.
                    if (offset > heldBytes) retry.reset();
                    // The most bytes that the service ever held: if it loses bytes and receives them again, that is no
                    // progress.
                    heldBytes = Math.max(heldBytes, offset);
                    if (offset > 0) onResumed.accept(offset);
                    continue;
                }
                if (attempt.wasDrained(failure)) retry.reset();
                retry.after(failure);
                // This offset is a guess. If the service holds less than was handed to the connection, it names its
                // own.
                offset = resumable ? attempt.sentBytes() : 0;
            } catch (IOException | RuntimeException failure) {
                // The source could not be read again. The earlier attempt may have committed, so its outcome stays
                // open.
                if (retry.unsettled() == null) throw failure;
                throw retry.unsettled().causedBy(failure);
            }
        }
    }

    /** The size of the content, or OFFSET_MAX where it is not known. */
    long sizeOrMax() {
        return header.hasSizeBytes() ? header.getSizeBytes() : OFFSET_MAX;
    }

    /** When a thread is interrupted while it reads a file, Java reports an error of the file. */
    IOException unlessCancelled(IOException failure) {
        if (!Failures.isCancelled()) return failure;
        SafefileException cancelled = Failures.cancelledBefore(requestId());
        cancelled.addSuppressed(failure);
        throw cancelled;
    }

    String requestId() {
        return header.getOptions().getRequestId();
    }

    /** The offset up to which the service holds the upload, when the error names one. */
    static OptionalLong offsetIn(SafefileException failure, String key) {
        String text = failure.metadata().get(key);
        boolean said = failure.code() == Status.Code.INVALID_ARGUMENT && text != null && text.matches("\\d{1,16}");
        return said ? OptionalLong.of(Long.parseLong(text)) : OptionalLong.empty();
    }
}
