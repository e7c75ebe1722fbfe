package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.ContentChunk;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.UploadFileRequest;
import dev.safefile.v1.UploadFileResponse;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The chunks of a source that can be read only once, kept until the service confirms them. While more than half the
 * window is in use, a probe runs beside the upload and asks what the service has flushed.
 */
final class ReplayWindow {
    static final int BYTES = 16 * 1024 * 1024;
    /** How long a full window waits for a confirmation. Then the upload goes on, and may be unable to resume. */
    private static final Duration CONFIRMATION_MAX = Duration.ofSeconds(10);
    /** The pause after a probe doubles between these bounds while nothing more is confirmed. */
    private static final int PAUSE_MS_MIN = 5;

    private static final int PAUSE_MS_MAX = 250;

    final Deque<ByteString> chunks = new ArrayDeque<>();
    long start;
    long end;
    long confirmed;

    private final Upload upload;
    private boolean mayProbe;
    private boolean hasWaitedInVain;
    private MessageCall<UploadFileRequest, UploadFileResponse> probe;
    private int pauseMs = PAUSE_MS_MIN;
    private Deadline pauseEnd = Deadline.in(Duration.ZERO);

    ReplayWindow(Upload upload) {
        this.upload = upload;
        resetProbes();
    }

    void add(ByteString chunk) {
        chunks.add(chunk);
        end += chunk.size();
        if (overflows()) forgetBefore(end - BYTES);
    }

    /** Returns when another chunk may be added. Until then it calls `keepAlive` from time to time, which may throw. */
    void awaitRoom(Runnable keepAlive) {
        Deadline patience = Deadline.in(CONFIRMATION_MAX);
        for (poll(); end - start >= BYTES && !overflows(); poll()) {
            keepAlive.run();
            if (probe == null) LockSupport.parkNanos(pauseEnd.leftNanos());
            else probe.isAnsweredWithin(ChunkReader.LINGER.toNanos());
            hasWaitedInVain = patience.leftNanos() == 0;
        }
    }

    /** For the end of an attempt. The next replica may answer probes that this one has refused. */
    void resetProbes() {
        if (probe != null) probe.cancel();
        probe = null;
        mayProbe = upload.header().getReplayBytes() > 0;
    }

    private boolean overflows() {
        return !mayProbe || hasWaitedInVain;
    }

    private void poll() {
        if (probe != null && probe.isAnswered()) takeAnswer();
        if (probe != null || !mayProbe || end - start <= BYTES / 2 || pauseEnd.leftNanos() > 0) return;
        var options = io.grpc.CallOptions.DEFAULT.withDeadlineAfter(CONFIRMATION_MAX.toMillis(), TimeUnit.MILLISECONDS);
        probe = upload.connection().messages(FileOpsServiceGrpc.getUploadFileMethod(), options, 2);
        probe.send(UploadFileRequest.newBuilder().setHeader(upload.header()).build());
        probe.send(UploadFileRequest.newBuilder()
                .setChunk(ContentChunk.newBuilder().setOffset(Upload.OFFSET_MAX))
                .build());
        probe.end();
    }

    private void takeAnswer() {
        SafefileException answer = Failures.of(probe.status(), probe.trailers());
        probe = null;
        OptionalLong durable = Upload.offsetIn(answer, "upload_durable_offset");
        mayProbe = durable.isPresent()
                || (Failures.isTransient(answer) && answer.code() != Status.Code.RESOURCE_EXHAUSTED);
        pauseMs = Math.min(PAUSE_MS_MAX, 2 * pauseMs);
        if (durable.orElse(0) > confirmed) {
            confirmed = durable.getAsLong();
            hasWaitedInVain = false;
            pauseMs = PAUSE_MS_MIN;
            forgetBefore(confirmed);
        }
        pauseEnd = Deadline.in(Duration.ofMillis(pauseMs));
    }

    private void forgetBefore(long offset) {
        while (!chunks.isEmpty() && start + chunks.peek().size() <= offset) {
            start += chunks.remove().size();
        }
    }
}
