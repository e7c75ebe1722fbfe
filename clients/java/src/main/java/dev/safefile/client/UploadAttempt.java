package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.ContentChunk;
import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.MutationResult;
import dev.safefile.v1.Revision;
import dev.safefile.v1.UploadFileRequest;
import dev.safefile.v1.UploadFileResponse;
import io.grpc.CallOptions;
import io.grpc.Status;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.Map;

/** One stream of an upload. */
final class UploadAttempt {
    /** How many chunks may wait for the connection. With the flow-control window of HTTP/2 this bounds the memory. */
    private static final int CHUNKS_IN_FLIGHT_MAX = 4;
    /**
     * A replica copies the kept bytes before it reads on, and the whole content before it answers. An attempt allows
     * for copies at this rate.
     */
    static final long COPY_BYTES_PER_MS = 1_000;
    /** A replica that ends an attempt sooner may have refused it. */
    private static final Duration WORKED_AFTER = Duration.ofSeconds(5);

    private final Upload upload;
    private final SentContent content;
    private final Deadline worked = Deadline.in(WORKED_AFTER);
    private MessageCall<UploadFileRequest, UploadFileResponse> call;

    private boolean ended;
    private boolean resultSeen;
    private long sentBytes;
    private long copyMs;

    UploadAttempt(Upload upload, SentContent content) {
        this.upload = upload;
        this.content = content;
    }

    /** Whether the service needs no more content, as when the request id was committed before. */
    boolean hasResult() {
        return call.hasMessage();
    }

    /** How far the source was handed to the connection, or was already held by the service. */
    long sentBytes() {
        return sentBytes;
    }

    /** Whether a replica worked on this until it shut down. Its copy of the kept bytes shows no other progress. */
    boolean wasDrained(SafefileException failure) {
        return failure.is(ErrorReason.ERROR_REASON_REPLICA_DRAINING) && worked.leftNanos() == 0;
    }

    /** Sends the source from `start` on, and returns the answer. */
    MutationResult run(long start) throws IOException {
        sentBytes = start;
        try {
            begin(start);
            return finish(content(start));
        } catch (IOException failure) {
            throw upload.unlessCancelled(failure);
        } finally {
            // When the source failed, the bytes before the failure must not be committed. After an answer this has no
            // effect.
            cancel();
        }
    }

    /** Starts the call and sends the header. The content will follow from `start` on. */
    void begin(long start) {
        if (start < Upload.OFFSET_MAX) copyMs = start / COPY_BYTES_PER_MS;
        if (Failures.isCancelled()) throw Failures.cancelledBefore(upload.requestId());
        CallOptions options = CallOptions.DEFAULT.withOnReadyThreshold(CHUNKS_IN_FLIGHT_MAX * upload.chunkBytes());
        call = upload.connection().messages(FileOpsServiceGrpc.getUploadFileMethod(), options, 2);
        send(UploadFileRequest.newBuilder().setHeader(upload.header()).build());
    }

    /** Sends a chunk for a caller that adds it to the digest itself. An empty one keeps the call alive. */
    void push(ByteString data, long offset) {
        UploadFileRequest.Builder message = chunk(data, offset).toBuilder();
        if (data.isEmpty()) message.getChunkBuilder().setCrc32C(0);
        send(message.build());
        sentBytes = offset + data.size();
        if (!data.isEmpty()) upload.onProgress().accept(sentBytes);
    }

    /** Asks for the commit of the content up to `end`, and returns the answer. */
    MutationResult finish(long end) {
        // An answer before the last byte is final: the server has not been asked to commit.
        ended = send(chunk(ByteString.EMPTY, end));
        call.end();
        return answer();
    }

    void cancel() {
        if (call != null) call.cancel();
    }

    /** Sends the source from `start` on. Returns where it ends. */
    private long content(long start) throws IOException {
        if (start == 0 || start != upload.sizeOrMax()) return chunks(start);
        // The service may hold the whole content, so the source is not read yet.
        content.ask(start);
        return start;
    }

    /** Sends the chunks behind `start`. Returns where the last one ended, or `start` when there was none. */
    private long chunks(long start) throws IOException {
        try (InputStream in = upload.source().open()) {
            long offset = content.opened(start);
            if (!skip(in, offset)) return start;
            ChunkReader reader = new ChunkReader(in);
            for (byte[] data = new byte[upload.chunkBytes()]; !call.isAnswered(); data = call.reusable(data)) {
                // Bytes before `start` are read only for the digest.
                int wanted = (int) Math.min(upload.chunkBytes(), offset < start ? start - offset : Integer.MAX_VALUE);
                int length = reader.read(data, wanted);
                if (length == 0) break;
                content.add(data, length, offset);
                if (offset >= start && !send(chunk(Protos.view(data).substring(0, length), offset))) break;
                offset += length;
                sentBytes = Math.max(sentBytes, offset);
                if (offset > start) upload.onProgress().accept(offset);
            }
            return Math.max(start, offset);
        }
    }

    /** Skips bytes of the source. Returns false when the source is shorter. */
    private static boolean skip(InputStream in, long bytes) throws IOException {
        try {
            in.skipNBytes(bytes);
            return true;
        } catch (EOFException shorter) {
            return false;
        }
    }

    private UploadFileRequest chunk(ByteString bytes, long offset) {
        ContentChunk.Builder chunk = ContentChunk.newBuilder().setData(bytes).setOffset(offset);
        if (upload.withCrc32c() && !bytes.isEmpty()) chunk.setCrc32C(Download.crc32c(bytes));
        return UploadFileRequest.newBuilder().setChunk(chunk).build();
    }

    /** Sends a message once there is room. Returns false when the server has answered. */
    private boolean send(UploadFileRequest message) {
        call.awaitReady(upload.idleMax().plusMillis(copyMs));
        if (call.stalled() || !call.status().isOk()) throw failure();
        if (call.isAnswered()) return false;
        call.send(message);
        return true;
    }

    private MutationResult answer() {
        Duration answerMax = upload.answerMax().plusMillis(copyMs + sentBytes / COPY_BYTES_PER_MS);
        UploadFileResponse answer = call.next(answerMax);
        if (answer == null) throw failure();
        if (!answer.hasResult()) {
            throw error(Status.Code.INTERNAL, "The server's answer holds no result.", Outcome.UNKNOWN);
        }
        resultSeen = true;
        // Waits for the status, too: to cancel the call instead would reset its stream.
        call.next(answerMax);
        if (!call.status().isOk()) throw failure();
        if (ended) compare(answer.getResult());
        return answer.getResult();
    }

    private void compare(MutationResult result) {
        Revision revision = result.getRevision();
        if (revision.getSha256().isEmpty() || content.is(revision.getSha256().toByteArray())) return;
        String problem = "Revision " + revision.getRevision() + " of " + revision.getPath()
                + " does not hold the bytes that were sent. Upload it again.";
        throw error(Status.Code.DATA_LOSS, problem, Outcome.COMMITTED);
    }

    private SafefileException failure() {
        // The empty chunk at the end asks the server to commit. Until then a broken stream changes nothing. But if a
        // result has come, an earlier attempt has committed.
        boolean open = ended || resultSeen || call.hasMessage();
        Outcome unanswered = open ? Outcome.UNKNOWN : Outcome.NOT_COMMITTED;
        if (call.stalled()) {
            return error(Status.Code.DEADLINE_EXCEEDED, "The server took too long for the upload.", unanswered);
        }
        Status status = call.status();
        if (status.isOk()) status = Status.INTERNAL.withDescription("The server ended the call without an answer.");
        return Failures.of(status, call.trailers(), upload.requestId(), call.wasSent(), unanswered);
    }

    private SafefileException error(Status.Code code, String message, Outcome outcome) {
        return Failures.own(code, message, Map.of("request_id", upload.requestId()), outcome);
    }
}
