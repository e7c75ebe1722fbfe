package dev.safefile.example;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.safefile.client.SafefileClient;
import dev.safefile.client.SafefileException;
import dev.safefile.client.UploadSource;
import dev.safefile.client.Watch;
import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.ExecuteTransactionResponse;
import dev.safefile.v1.FileInfo;
import dev.safefile.v1.MutationResult;
import dev.safefile.v1.RestoreProgress;
import dev.safefile.v1.WatchFilesResponse;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;

/** What the service does, in six parts. */
public final class Example {
    private Example() {}

    public static void main(String[] args) throws Exception {
        String directory =
                Optional.ofNullable(System.getenv("SAFEFILE_DIRECTORY")).orElse("example");
        String address = Optional.ofNullable(System.getenv("SAFEFILE_ADDRESS")).orElse("127.0.0.1:7420");
        try (SafefileClient client = SafefileClient.of(address)) {
            // [write]
            // Succeeds only if there is no such file: revision 0 stands for that.
            byte[] hello = "hello\n".getBytes(UTF_8);
            MutationResult written = client.write(directory + "/notes.txt", hello, options -> options.ifRevision(0));
            System.out.printf(
                    "write: revision %d, %d bytes%n",
                    written.getRevision().getRevision(), written.getFile().getSizeBytes());

            // [conflict]
            String notes = directory + "/notes.txt";
            FileInfo read = client.read(notes).file().orElseThrow();
            client.write(notes, "hello again\n".getBytes(UTF_8), options -> options.etag(read.getEtag()));
            try {
                // This etag is out of date, so the write is refused and the change before it is kept.
                client.write(notes, "too late\n".getBytes(UTF_8), options -> options.etag(read.getEtag()));
            } catch (SafefileException failure) {
                if (!failure.is(ErrorReason.ERROR_REASON_PRECONDITION_FAILED)) throw failure;
                System.out.printf(
                        "conflict: %s, %s, the file is at revision %s%n",
                        failure.reason().orElseThrow(),
                        failure.outcome().orElseThrow(),
                        failure.metadata().get("revision"));
            }

            // [transaction]
            // All three files are written or none, even after a crash.
            ExecuteTransactionResponse done =
                    client.transaction(tx -> tx.write(directory + "/tree/a", "a".getBytes(UTF_8))
                            .write(directory + "/tree/b", "b".getBytes(UTF_8))
                            .write(directory + "/tree/c", "c".getBytes(UTF_8)));
            System.out.printf("transaction: %d changes, all or none%n", done.getItemsCount());

            // [watch]
            try (Watch<WatchFilesResponse> watch = client.watch(directory, options -> options.recursive(true))) {
                boolean started = false;
                for (WatchFilesResponse event : watch) {
                    // The first message comes at once. Every change committed after it is reported.
                    if (!started) client.write(directory + "/watched.txt", "look\n".getBytes(UTF_8));
                    started = true;
                    if (!event.hasChange()) continue;
                    var revision = event.getChange().getRevision();
                    System.out.printf(
                            "watch: %s of %s, revision %d%n",
                            revision.getKind().name().replace("REVISION_KIND_", ""),
                            revision.getPath().substring(directory.length() + 1),
                            revision.getRevision());
                    break;
                }
            }

            // [upload]
            byte[] content = new byte[4 * 1024 * 1024];
            new Random(7).nextBytes(content);
            String large = directory + "/large.bin";
            // When the upload fails, the service keeps the received bytes under this name, even for another process.
            String uploadId = UUID.randomUUID().toString();
            boolean brokeOff = false;
            try {
                client.upload(
                        large, UploadSource.of(() -> failsHalfway(content)), options -> options.uploadId(uploadId));
            } catch (IOException failure) {
                brokeOff = true;
            }
            AtomicLong resumedAt = new AtomicLong();
            MutationResult result = client.upload(large, UploadSource.of(content), options -> options.uploadId(uploadId)
                    .onResumed(resumedAt::set));
            byte[] digest = MessageDigest.getInstance("SHA-256").digest(content);
            boolean equal =
                    Arrays.equals(digest, result.getRevision().getSha256().toByteArray());
            System.out.printf(
                    "upload: %s, %s, %d bytes, digest %s%n",
                    brokeOff ? "broke off" : "did not break off",
                    resumedAt.get() > 0 ? "went on" : "began anew",
                    result.getFile().getSizeBytes(),
                    equal ? "equal" : "not equal");

            // [restore]
            String tree = directory + "/tree";
            client.remove(tree, options -> options.recursive(true));
            // Back to the state right after the transaction. This throws JOB_INCOMPLETE unless every file is back.
            var job = client.runRestore(
                    tree,
                    options -> options.tree(true).asOfOperation(done.getResult().getOperationId()),
                    now -> System.err.printf("%d of %d files%n", now.getFilesProcessed(), now.getFilesTotal()));
            RestoreProgress last = job.getProgress();
            System.out.printf("restore: %d of %d files, SUCCEEDED%n", last.getFilesRestored(), last.getFilesTotal());
            // [end]
        }
    }

    /** Yields all but the end of the content, then fails like a broken disk. */
    private static InputStream failsHalfway(byte[] content) {
        InputStream broken = new InputStream() {
            @Override
            public int read() throws IOException {
                throw new IOException("the disk cannot be read");
            }
        };
        return new SequenceInputStream(new ByteArrayInputStream(content, 0, content.length - 1024), broken);
    }
}
