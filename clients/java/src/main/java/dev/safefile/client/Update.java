package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import dev.safefile.v1.FileInfo;
import dev.safefile.v1.MutationResult;
import io.grpc.Context;
import io.grpc.Status;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/** A read-modify-write of one file, with all its rounds. */
record Update(Changes client, String path, UpdateOptions given) {
    /** The pauses between rounds. The first is about as long as the write that it has lost to. */
    private static final RetryPolicy PAUSES =
            new RetryPolicy(1, Duration.ZERO, Duration.ofMillis(10), Duration.ofSeconds(1));

    <X extends Exception> Updated ofText(Updater<String, X> change) throws X {
        return this.<X>ofBytes(content -> bytesOf(change.apply(textOf(content)), "The new text for " + path));
    }

    <X extends Exception> Updated ofBytes(Updater<byte[], X> change) throws X {
        if (given.deadline == null) return rounds(change);
        // A read has no deadline of its own, and a context also ends the pauses.
        Context.CancellableContext limited = client.connection.limitedTo(given.deadline);
        Context before = limited.attach();
        try {
            return rounds(change);
        } catch (SafefileException failure) {
            if (failure.code() != Status.Code.CANCELLED
                    || !limited.getDeadline().isExpired()) throw failure;
            String message = "The update of " + path + " took longer than its deadline.";
            Outcome outcome = failure.outcome().orElse(Outcome.NOT_COMMITTED);
            throw Failures.own(Status.Code.DEADLINE_EXCEEDED, message, failure.metadata(), outcome)
                    .causedBy(failure);
        } finally {
            limited.detachAndCancel(before, null);
        }
    }

    private <X extends Exception> Updated rounds(Updater<byte[], X> change) throws X {
        Retry pauses = new Retry(PAUSES, () -> {});
        for (int round = 1; ; round++) {
            Content read = read();
            // The function gets a copy, because it may change its argument and return that.
            byte[] changed = Objects.requireNonNull(change.apply(read.bytes().clone()), "the function returned null");
            Optional<FileInfo> file = read.file();
            if (file.isPresent() && Arrays.equals(changed, read.bytes())) {
                return new Updated(file.get(), Optional.empty());
            }
            try {
                MutationResult result = client.write(path, changed, given.write.andThen(options -> {
                    options.volume(given.volume).deadline(given.deadline);
                    // A file that another program wrote has an etag, but no revision.
                    file.ifPresentOrElse(found -> options.etag(found.getEtag()), () -> options.ifRevision(0));
                }));
                return new Updated(result.getFile(), Optional.of(result));
            } catch (SafefileException failure) {
                if (!isConflict(failure) || round >= given.attempts) throw failure;
                pauses.pauseAfter(failure);
            }
        }
    }

    /** The file, or the initial content without a file. */
    private Content read() {
        try {
            return client.read(path, given.read.andThen(options -> options.volume(given.volume)));
        } catch (SafefileException failure) {
            if (given.initial == null || !failure.is(ErrorReason.ERROR_REASON_PATH_NOT_FOUND)) throw failure;
            return new Content(given.initial, Optional.empty(), Optional.empty());
        }
    }

    /** Whether a write has certainly changed nothing, because somebody else was faster. */
    private static boolean isConflict(SafefileException failure) {
        return failure.outcome().orElse(null) == Outcome.NOT_COMMITTED
                && (failure.is(ErrorReason.ERROR_REASON_PRECONDITION_FAILED)
                        || failure.is(ErrorReason.ERROR_REASON_ALREADY_EXISTS));
    }

    private String textOf(byte[] content) {
        try {
            return StandardCharsets.UTF_8
                    .newDecoder()
                    .decode(ByteBuffer.wrap(content))
                    .toString();
        } catch (CharacterCodingException cause) {
            throw notText("The content of " + path + " is not UTF-8", cause);
        }
    }

    /** Unlike String.getBytes, this does not turn half a surrogate pair into a question mark. */
    static byte[] bytesOf(String text, String what) {
        try {
            ByteBuffer encoded = StandardCharsets.UTF_8.newEncoder().encode(CharBuffer.wrap(text));
            return Arrays.copyOf(encoded.array(), encoded.limit());
        } catch (CharacterCodingException cause) {
            throw notText(what + " has half a surrogate pair, which UTF-8 cannot hold", cause);
        }
    }

    private static SafefileException notText(String problem, CharacterCodingException cause) {
        String message = problem + ". Nothing was changed; use update() for other bytes.";
        return Failures.own(Status.Code.INVALID_ARGUMENT, message, Map.of(), Outcome.NOT_COMMITTED)
                .causedBy(cause);
    }
}
