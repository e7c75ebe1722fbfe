package dev.safefile.client;

import dev.safefile.v1.ContentChunk;
import dev.safefile.v1.ContentTrailer;
import dev.safefile.v1.ImportHeader;
import dev.safefile.v1.ImportTreeRequest;
import dev.safefile.v1.ImportTreeResponse;
import dev.safefile.v1.RecoveryServiceGrpc;
import io.grpc.CallOptions;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Map;

/** The stream of one import. */
final class ImportCall {
    private final ClientOptions options;
    private final ImportHeader header;
    private final MessageCall<ImportTreeRequest, ImportTreeResponse> call;
    /** The outcome without an answer. Only the trailer can start the job. */
    private Outcome unanswered = Outcome.NOT_COMMITTED;

    ImportCall(Connection connection, ClientOptions options, ImportHeader header) {
        if (Failures.isCancelled()) throw Failures.cancelledBefore(header.getRequestId());
        this.options = options;
        this.header = header;
        this.call = connection.messages(RecoveryServiceGrpc.getImportTreeMethod(), CallOptions.DEFAULT, 2);
    }

    ImportTreeResponse run(InputStream archive, Duration deadline) throws IOException {
        try {
            send(ImportTreeRequest.newBuilder().setHeader(header));
            MessageDigest digest = Protos.sha256();
            long offset = 0;
            byte[] data = new byte[options.chunkBytes];
            ChunkReader reader = new ChunkReader(archive);
            for (int length; (length = reader.read(data, data.length)) > 0; offset += length) {
                digest.update(data, 0, length);
                var chunk = ContentChunk.newBuilder()
                        .setData(Protos.view(data).substring(0, length))
                        .setOffset(offset);
                send(ImportTreeRequest.newBuilder().setChunk(chunk));
                data = call.reusable(data);
            }
            var trailer = ContentTrailer.newBuilder()
                    .setSha256(Protos.view(digest.digest()))
                    .setSizeBytes(offset);
            send(ImportTreeRequest.newBuilder().setTrailer(trailer));
            unanswered = Outcome.UNKNOWN;
            call.end();
            // A replica flushes the whole archive before it answers.
            Duration answerMax = deadline.plusMillis(offset / UploadAttempt.COPY_BYTES_PER_MS);
            ImportTreeResponse answer = call.next(answerMax);
            // Waits for the status, too: to cancel the call instead would reset its stream.
            call.next(answerMax);
            if (answer == null || !call.status().isOk()) throw failure();
            return answer;
        } finally {
            call.cancel();
        }
    }

    private void send(ImportTreeRequest.Builder request) {
        call.awaitReady(options.idle);
        if (call.stalled() || !call.status().isOk()) throw failure();
        call.send(request.build());
    }

    private SafefileException failure() {
        String id = header.getRequestId();
        if (call.stalled()) {
            String message = "The server took too long for the import.";
            return Failures.own(Status.Code.DEADLINE_EXCEEDED, message, Map.of("request_id", id), unanswered);
        }
        Status status = call.status();
        if (status.isOk()) status = Status.INTERNAL.withDescription("The server ended the call without an answer.");
        return Failures.of(status, call.trailers(), id, call.wasSent(), unanswered);
    }
}
