package dev.safefile.client;

import dev.safefile.v1.TreeHeader;
import dev.safefile.v1.TreeOperation;
import dev.safefile.v1.TreeResult;
import java.io.IOException;
import java.io.InputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;

/** A large transaction with all its attempts. Its writes have their sizes and digests. */
record TreeChange(Calls client, TreeHeader header, List<TreeTransaction.Step> steps, TreeOptions given) {
    static TreeChange of(Calls client, TreeTransaction transaction, TreeOptions given) throws IOException {
        TreeHeader header = TreeHeader.newBuilder()
                .setVolume(client.volume(given))
                .setOptions(given.message())
                .setOperationCount(transaction.steps.size())
                .build();
        List<TreeTransaction.Step> steps = new ArrayList<>();
        byte[] buffer = new byte[client.options.chunkBytes];
        // The server refuses too many by their number alone, so their contents need not be read.
        if (transaction.steps.size() <= TreeTransaction.PATHS_MAX) {
            for (TreeTransaction.Step step : transaction.steps) steps.add(measured(step, buffer, given.requestId));
        }
        return new TreeChange(client, client.connection.locks.underHeld(header, operationsOf(steps)), steps, given);
    }

    private static List<TreeOperation> operationsOf(List<TreeTransaction.Step> steps) {
        return steps.stream().map(TreeTransaction.Step::operation).toList();
    }

    private static TreeTransaction.Step measured(TreeTransaction.Step step, byte[] buffer, String requestId)
            throws IOException {
        if (step.content() == null || !step.operation().getWrite().getSha256().isEmpty()) return step;
        MessageDigest digest = Protos.sha256();
        long sizeBytes = 0;
        try (InputStream in = step.content().open()) {
            for (int length; (length = in.read(buffer)) >= 0; sizeBytes += length) {
                if (Failures.isCancelled()) throw Failures.cancelledBefore(requestId);
                digest.update(buffer, 0, length);
            }
        } catch (IOException failure) {
            // When a thread is interrupted while it reads a file, Java reports an error of the file.
            if (Failures.isCancelled()) throw Failures.cancelledBefore(requestId);
            throw failure;
        }
        TreeOperation.Builder operation = step.operation().toBuilder();
        operation.getWriteBuilder().setSizeBytes(sizeBytes).setSha256(Protos.view(digest.digest()));
        return new TreeTransaction.Step(operation.build(), step.content());
    }

    TreeResult run() throws IOException {
        Retry retry = client.connection.retry();
        long heldBytes = 0;
        while (true) {
            TreeAttempt attempt = new TreeAttempt(this);
            try {
                return attempt.run();
            } catch (SafefileException failure) {
                if (attempt.heldBytes() > heldBytes) retry.reset();
                heldBytes = Math.max(heldBytes, attempt.heldBytes());
                retry.after(client.connection.locks.explained(failure, header, operationsOf(steps)));
            } catch (IOException | RuntimeException failure) {
                // A content could not be read again. The earlier attempt may have committed, so its outcome stays open.
                if (retry.unsettled() == null) throw failure;
                throw retry.unsettled().causedBy(failure);
            }
        }
    }
}
