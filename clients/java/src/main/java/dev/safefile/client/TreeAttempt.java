package dev.safefile.client;

import dev.safefile.v1.ChangeTreeRequest;
import dev.safefile.v1.ChangeTreeResponse;
import dev.safefile.v1.ContentChunk;
import dev.safefile.v1.TreeCommit;
import dev.safefile.v1.TreeOperation;
import dev.safefile.v1.TreeOperations;
import dev.safefile.v1.TreeReady;
import dev.safefile.v1.TreeResult;
import dev.safefile.v1.TreeServiceGrpc;
import io.grpc.Status;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.util.Map;

/** One call of ChangeTree. */
final class TreeAttempt {
    /** A message of operations is sent once it has this size, so it stays below 1 MiB. */
    private static final int OPERATIONS_BYTES = 256 * 1024;

    private final TreeChange change;
    private final ClientOptions options;
    private final String requestId;
    private MessageCall<ChangeTreeRequest, ChangeTreeResponse> call;
    private TreeReady ready;
    private TreeResult result;
    private long sentBytes;
    private long totalBytes;
    /** The outcome without an answer. Only the last message asks for the commit. */
    private Outcome unanswered = Outcome.NOT_COMMITTED;

    TreeAttempt(TreeChange change) {
        this.change = change;
        this.options = change.client().options;
        this.requestId = change.given().requestId;
    }

    /** How many bytes the server had when this call began. */
    long heldBytes() {
        return ready == null ? 0 : ready.getOffset();
    }

    TreeResult run() throws IOException {
        if (Failures.isCancelled()) throw Failures.cancelledBefore(requestId);
        call = change.client()
                .connection
                .messages(
                        TreeServiceGrpc.getChangeTreeMethod(),
                        io.grpc.CallOptions.DEFAULT.withOnReadyThreshold(4 * options.chunkBytes),
                        Watch.PREFETCHED);
        try {
            sendOperations();
            while (ready == null && result == null) receive();
            if (result == null) sendContents();
            call.end();
            while (result == null) receive();
            // Waits for the status, too: to cancel the call instead would reset its stream.
            call.next(options.idle);
            return result;
        } catch (IOException failure) {
            // When a thread is interrupted while it reads a file, Java reports an error of the file.
            if (Failures.isCancelled()) throw Failures.cancelledBefore(requestId);
            throw failure;
        } finally {
            call.cancel();
        }
    }

    private void sendOperations() {
        send(ChangeTreeRequest.newBuilder().setHeader(change.header()));
        for (var steps = change.steps().iterator(); steps.hasNext(); ) {
            TreeOperations.Builder message = TreeOperations.newBuilder();
            for (int sizeBytes = 0; sizeBytes < OPERATIONS_BYTES && steps.hasNext(); ) {
                TreeOperation operation = steps.next().operation();
                message.addOperations(operation);
                sizeBytes += operation.getSerializedSize();
                totalBytes += operation.getWrite().getSizeBytes();
            }
            send(ChangeTreeRequest.newBuilder().setOperations(message));
        }
    }

    /** Sends the joined contents that the server lacks, and asks for the commit. */
    private void sendContents() throws IOException {
        sentBytes = heldBytes();
        long skip = sentBytes;
        byte[] buffer = new byte[options.chunkBytes];
        int filled = 0;
        Deadline due = Deadline.in(ChunkReader.LINGER);
        for (TreeTransaction.Step step : change.steps()) {
            long left = step.operation().getWrite().getSizeBytes() - skip;
            if (left > 0) {
                try (InputStream in = step.content().open()) {
                    skip(in, skip, step);
                    while (left > 0) {
                        int length = in.read(buffer, filled, (int) Math.min(left, buffer.length - filled));
                        if (length < 0) throw resized(step);
                        left -= length;
                        filled += length;
                        if (filled < buffer.length && due.leftNanos() > 0) continue;
                        sendChunk(buffer, filled);
                        buffer = call.reusable(buffer);
                        due = Deadline.in(ChunkReader.LINGER);
                        filled = 0;
                    }
                    if (in.read() >= 0) throw resized(step);
                }
            }
            skip = -left;
        }
        if (filled > 0) sendChunk(buffer, filled);
        send(ChangeTreeRequest.newBuilder().setCommit(TreeCommit.getDefaultInstance()));
        unanswered = Outcome.UNKNOWN;
    }

    private void skip(InputStream in, long bytes, TreeTransaction.Step step) throws IOException {
        try {
            in.skipNBytes(bytes);
        } catch (EOFException shorter) {
            throw resized(step);
        }
    }

    private void sendChunk(byte[] buffer, int length) {
        var chunk = ContentChunk.newBuilder()
                .setData(Protos.view(buffer).substring(0, length))
                .setOffset(sentBytes);
        send(ChangeTreeRequest.newBuilder().setChunk(chunk));
        sentBytes += length;
        change.given().onSent.accept(sentBytes, totalBytes);
    }

    /** Sends a message once there is room, and takes the answers that have come meanwhile. */
    private void send(ChangeTreeRequest.Builder request) {
        if (result == null) call.awaitReady(options.idle);
        while (result == null
                && (call.isAnswered() || call.stalled() || !call.status().isOk())) receive();
        if (result == null) call.send(request.build());
    }

    private void receive() {
        ChangeTreeResponse answer = call.next(options.idle);
        if (answer == null) throw failure();
        if (answer.hasResult()) result = answer.getResult();
        else if (answer.hasReady()) ready = answer.getReady();
        else if (answer.hasProgress()) change.given().onStage.accept(answer.getProgress());
    }

    private SafefileException failure() {
        if (!call.stalled() && !call.status().isOk()) {
            return Failures.of(call.status(), call.trailers(), requestId, call.wasSent(), unanswered);
        }
        String problem = call.stalled()
                ? "The server was silent for too long during the transaction."
                : "The server ended the transaction without a result.";
        call.failOver();
        return Failures.own(Status.Code.UNAVAILABLE, problem, Map.of("request_id", requestId), unanswered);
    }

    private SafefileException resized(TreeTransaction.Step step) {
        String path = step.operation().getPath();
        String problem = "The content of " + path + " no longer has "
                + step.operation().getWrite().getSizeBytes() + " bytes. Nothing was changed.";
        return Failures.own(
                Status.Code.INVALID_ARGUMENT, problem, Map.of("path", path, "request_id", requestId), unanswered);
    }
}
