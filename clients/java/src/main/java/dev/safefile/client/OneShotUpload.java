package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.MutationResult;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.function.BooleanSupplier;

/** An upload whose bytes come only once, with all its attempts. Each attempt begins with the replay window. */
final class OneShotUpload {
    /** An attempt that has taken new bytes and lasted this long is progress. A slow source gets no confirmations. */
    private static final Duration STEADY_AFTER = Duration.ofSeconds(10);

    private final Upload upload;
    private final SentContent content;
    private final ReplayWindow window;
    private final Retry retry;
    /** Null between attempts. */
    private UploadAttempt attempt;

    private BooleanSupplier hasProgressed;
    /** The service has answered early, so the rest of the content is dropped and no other attempt may follow. */
    private boolean isAnswered;

    private MutationResult result;

    OneShotUpload(Upload upload) {
        this.upload = upload;
        content = new SentContent(!upload.header().getSha256().isEmpty());
        window = new ReplayWindow(upload);
        retry = upload.connection().retry();
    }

    /** Sends the upload's source. */
    MutationResult run() throws IOException {
        try {
            // Without a connection the source stays unread.
            repeating(() -> {});
            ChunkReader reader = new ChunkReader(upload.source().open());
            byte[] data = new byte[upload.chunkBytes()];
            for (int length; !isAnswered && (length = reader.read(data, data.length)) > 0; ) push(data, length);
            return finish();
        } catch (IOException failure) {
            throw upload.unlessCancelled(failure);
        } finally {
            cancel();
        }
    }

    /** Sends a copy of the next bytes. */
    void push(byte[] data, int length) {
        isAnswered = attempt != null && attempt.hasResult();
        if (isAnswered || length == 0) return;
        ByteString chunk = ByteString.copyFrom(data, 0, length);
        content.add(data, length, window.end);
        window.add(chunk);
        repeating(() -> {
            if (attempt.sentBytes() < window.end) attempt.push(chunk, window.end - length);
            window.awaitRoom(() -> attempt.push(ByteString.EMPTY, window.end));
        });
    }

    /** Asks for the commit. */
    MutationResult finish() {
        repeating(() -> result = attempt.finish(window.end));
        return result;
    }

    /** Ends the calls. After the answer this has no effect. */
    void cancel() {
        if (attempt != null) attempt.cancel();
        attempt = null;
        window.resetProbes();
    }

    private void repeating(Runnable step) {
        while (true) {
            try {
                if (attempt == null) begin();
                step.run();
                return;
            } catch (SafefileException failure) {
                if (attempt != null && attempt.wasDrained(failure)) retry.reset();
                cancel();
                pauseAfter(failure);
            }
        }
    }

    private void begin() {
        long confirmed = window.confirmed;
        long end = window.end;
        Deadline steady = Deadline.in(STEADY_AFTER);
        hasProgressed = () -> window.confirmed > confirmed || (window.end > end && steady.leftNanos() == 0);
        attempt = new UploadAttempt(upload, content);
        attempt.begin(window.start);
        long offset = window.start;
        if (offset > 0) upload.onResumed().accept(offset);
        for (ByteString chunk : window.chunks) {
            attempt.push(chunk, offset);
            offset += chunk.size();
        }
    }

    /** Throws when the failure allows no other attempt. */
    private void pauseAfter(SafefileException failure) {
        if (isAnswered || (window.start > 0 && upload.header().getUploadId().isEmpty())) throw retry.settle(failure);
        long held = Upload.offsetIn(failure, "upload_offset").orElse(window.start);
        if (held < window.start) {
            String problem = "The upload broke and cannot resume: the service holds " + held
                    + " bytes, and the source cannot be read again before byte " + window.start + ". Upload it again.";
            var metadata = Map.of("request_id", upload.requestId());
            throw retry.settle(Failures.own(Status.Code.UNAVAILABLE, problem, metadata, Outcome.NOT_COMMITTED));
        }
        if (hasProgressed.getAsBoolean()) retry.reset();
        retry.after(failure);
    }
}
