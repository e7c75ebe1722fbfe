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
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** A read-modify-write of one file, with all its rounds. */
record Update(SafefileClient client, String path, UpdateOptions given) {
    /** The pauses between rounds. The first is about as long as the write that it has lost to. */
    private static final RetryPolicy PAUSES =
            new RetryPolicy(1, Duration.ZERO, Duration.ofMillis(10), Duration.ofSeconds(1));
    /** After this many conflicts, each round runs under a turn lock: a lock of the path that is never renewed. */
    private static final int CONFLICTS_BEFORE_TURN = 2;
    /** A turn lock lasts four times as long as the round before it, within these bounds. */
    private static final long TURN_MS_MIN = 2_000;

    private static final long TURN_MS_MAX = 10_000;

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
        WriteOptions write = Calls.filled(new WriteOptions(), given.write);
        Connection connection = client.connection;
        String volume = client.volume(given);
        boolean mayLock = write.lockId.isEmpty() && !connection.locks.encloses(volume, path);
        String scope = write.lockId.isEmpty() ? connection.locks.innermostId() : write.lockId;
        Retry pauses = new Retry(PAUSES, () -> {});
        try (var ticket = connection.updates.enter(volume, path, scope)) {
            String turnId = null;
            for (int round = 1; ; round++) {
                long startNanos = System.nanoTime();
                SafefileException conflict;
                try {
                    Content read = read();
                    // The function gets a copy, because it may change its argument and return that.
                    byte[] changed =
                            ticket.apply(connection, change, read.bytes().clone());
                    try {
                        return write(read, Objects.requireNonNull(changed, "the function returned null"), turnId);
                    } catch (SafefileException failure) {
                        if (!isConflict(failure) || round >= given.attempts) throw failure;
                        conflict = failure;
                    }
                } finally {
                    if (turnId != null) client.locks().abandon(turnId);
                }
                if (mayLock && (round >= CONFLICTS_BEFORE_TURN || round + 1 == given.attempts)) {
                    turnId = turnLock(write, TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos));
                    mayLock = turnId != null;
                }
                if (turnId == null) pauses.pauseAfter(conflict);
            }
        }
    }

    /** Null when it is refused: such a caller can still win a round. The next pause notices a cancellation. */
    private String turnLock(WriteOptions write, long roundMs) {
        Duration ttl = Duration.ofMillis(Math.max(TURN_MS_MIN, Math.min(TURN_MS_MAX, 4 * roundMs)));
        try {
            return client.locks().acquireUnrenewed(path, options -> options.volume(given.volume)
                    .ttl(ttl)
                    .lockWait(write.lockWait)
                    // A policy may permit the write, and with it the turn, only for a label.
                    .labels(write.labels)
                    .priority(write.priority));
        } catch (SafefileException refused) {
            return null;
        }
    }

    private Updated write(Content read, byte[] changed, String turnId) {
        Optional<FileInfo> file = read.file();
        if (file.isPresent() && Arrays.equals(changed, read.bytes())) return new Updated(file.get(), Optional.empty());
        try {
            Consumer<WriteOptions> writing = given.write.andThen(options -> {
                options.volume(given.volume).deadline(given.deadline);
                if (turnId != null) options.lockId(turnId);
                // A file that another program wrote has an etag, but no revision.
                file.ifPresentOrElse(found -> options.etag(found.getEtag()), () -> options.ifRevision(0));
            });
            MutationResult result =
                    OwnLocks.inTurn(turnId == null ? "" : turnId, () -> client.write(path, changed, writing));
            return new Updated(result.getFile(), Optional.of(result));
        } catch (SafefileException failure) {
            boolean isUnchanged = failure.outcome().orElse(null) == Outcome.NOT_COMMITTED;
            if (turnId == null || !isUnchanged || !Failures.isFenced(failure)) throw failure;
            // The write without the turn lock shows whether the file has changed, or an enclosing lock is lost.
            return write(read, changed, null);
        }
    }

    /** The file, or the initial content without a file. */
    private Content read() {
        try {
            return client.read(path, given.read.andThen(options -> options.volume(given.volume)));
        } catch (SafefileException failure) {
            if (given.initial == null || !failure.is(ErrorReason.ERROR_REASON_PATH_NOT_FOUND)) {
                throw failure.with(Outcome.NOT_COMMITTED, Map.of());
            }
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
