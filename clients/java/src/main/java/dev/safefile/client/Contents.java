package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.MutationOptions;
import dev.safefile.v1.MutationResult;
import dev.safefile.v1.ReadFileRequest;
import dev.safefile.v1.ReadRevisionRequest;
import dev.safefile.v1.RecoveryServiceGrpc;
import dev.safefile.v1.UploadHeader;
import io.grpc.CallOptions;
import io.grpc.Context;
import io.grpc.MethodDescriptor;
import java.io.IOException;
import java.io.InputStream;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Supplier;

/** Downloads and uploads of any size. */
final class Contents {
    private final Connection connection;
    private final ClientOptions options;

    Contents(Connection connection, ClientOptions options) {
        this.connection = connection;
        this.options = options;
    }

    /** Repeats the attempt until the header has come: before that the caller has received nothing. */
    Download open(AbstractCallOptions<?> given, Supplier<Download> once) {
        Retry retry = connection.retry().limitedBy(given);
        while (true) {
            try {
                return once.get();
            } catch (SafefileException failure) {
                retry.after(failure);
            }
        }
    }

    /** Lets a download go on after its stream broke. */
    Download resumable(String path, String volume, Download download) {
        Resumption.Opener opener = (revision, range) ->
                open(range, () -> revision == 0 ? file(path, volume, range) : revision(path, revision, volume, range));
        return download.resumingBy(new Resumption(path, connection.retry(), Context.current(), opener));
    }

    /** Reads everything into memory, and begins anew when the stream breaks. */
    Content whole(Supplier<Download> once, ReadOptions given) {
        Retry retry = connection.retry().limitedBy(given);
        while (true) {
            try (Download download = once.get()) {
                return new Content(download.bytes(given.bytesMax), download.file(), download.revision());
            } catch (SafefileException failure) {
                retry.after(failure);
            }
        }
    }

    Download file(String path, String volume, ReadOptions given) {
        ReadFileRequest request = ReadFileRequest.newBuilder()
                .setVolume(volume)
                .setPath(path)
                .setOffset(given.offset)
                .setLimit(given.limit)
                .build();
        return download(path, FileOpsServiceGrpc.getReadFileMethod(), request, ContentPart::of);
    }

    Download revision(String path, long revision, String volume, ReadOptions given) {
        ReadRevisionRequest request = ReadRevisionRequest.newBuilder()
                .setVolume(volume)
                .setPath(path)
                .setRevision(revision)
                .setOffset(given.offset)
                .setLimit(given.limit)
                .build();
        return download(path, RecoveryServiceGrpc.getReadRevisionMethod(), request, ContentPart::of);
    }

    <Q, A> Download download(String path, MethodDescriptor<Q, A> method, Q request, Function<A, ContentPart> partOf) {
        if (Failures.isCancelled()) throw Failures.cancelledBefore(null);
        MessageCall<Q, A> call = connection.messages(method, CallOptions.DEFAULT, Download.PREFETCHED);
        call.send(request);
        call.end();
        return new Download(call, () -> partOf.apply(call.next(options.idle)), options.idle, path);
    }

    MutationResult upload(String path, String volume, UploadSource source, MutationOptions change, UploadOptions given)
            throws IOException {
        Upload upload = uploadOf(path, volume, source, change, given);
        try {
            return upload.run();
        } catch (SafefileException failure) {
            throw connection.locks.explained(failure, upload.header());
        }
    }

    /** The stream keeps the lock under which it was opened. */
    UploadStream stream(String path, String volume, MutationOptions change, UploadOptions given) {
        Upload upload = uploadOf(path, volume, UploadSource.once(InputStream.nullInputStream()), change, given);
        MutationOptions locked = upload.header().getOptions();
        return new UploadStream(upload, content -> uploadOf(path, volume, UploadSource.of(content), locked, given)
                .run());
    }

    private Upload uploadOf(
            String path, String volume, UploadSource source, MutationOptions change, UploadOptions given) {
        String uploadId =
                given.uploadId != null ? given.uploadId : UUID.randomUUID().toString();
        MutationOptions copying = change.toBuilder().setKeepRights(true).build();
        UploadHeader.Builder header = UploadHeader.newBuilder()
                .setVolume(volume)
                .setPath(path)
                .setOptions(change)
                .setUploadId(uploadId)
                .setExplicitEnd(true);
        // With replay_bytes the service keeps a broken upload for minutes, and a caller that names one expects a day.
        if (!source.isReplayable() && given.uploadId == null) header.setReplayBytes(ReplayWindow.BYTES);
        if (given.mode != null) header.setMode(given.mode);
        else source.mode().ifPresent(bits -> header.setMode(bits).setOptions(copying));
        if (given.updateTime != null) header.setUpdateTime(Protos.timestamp(given.updateTime));
        // For bytes in memory, size and digest are always known, so the server can check them.
        byte[] whole = source instanceof UploadSource.Bytes known ? known.bytes : null;
        if (given.sizeBytes != null) header.setSizeBytes(given.sizeBytes);
        else if (whole != null) header.setSizeBytes(whole.length);
        if (given.sha256 != null) header.setSha256(ByteString.copyFrom(given.sha256));
        else if (whole != null) header.setSha256(Protos.sha256(whole));
        return new Upload(
                connection,
                source,
                connection.locks.underHeld(header.build()),
                given.uploadId != null,
                given.crc32c,
                options.chunkBytes,
                options.idle,
                given.deadline,
                given.onProgress,
                given.onResumed);
    }
}
