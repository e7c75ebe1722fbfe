package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import io.grpc.Context;
import io.grpc.Status;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;
import java.util.function.IntSupplier;

/** Counts the attempts of one call, and remembers whether one of them may have committed. */
final class Retry {
    /** With these codes the service may answer before it has looked up the request id. */
    private static final Set<Status.Code> BEFORE_REQUEST_ID = Set.of(
            Status.Code.UNAVAILABLE,
            Status.Code.UNAUTHENTICATED,
            Status.Code.PERMISSION_DENIED,
            Status.Code.RESOURCE_EXHAUSTED);

    /** The longest time over which the watches and loops of a lost replica spread their return. */
    private static final Duration SPREAD_MAX = Duration.ofSeconds(1);

    private RetryPolicy policy;
    private final DoubleSupplier random;
    private final Runnable reconnect;
    private int attempts = 1;
    private Long failedNanos;
    private SafefileException unsettled;
    private boolean renewsToken;
    private Runnable onRefused = () -> {};
    private boolean hasNewToken;
    private boolean persists;
    private boolean endless;
    /** Set once an endless watch has begun. */
    private TroubleReporter reporter;

    private Failover failover;
    /** How many failovers there had been when the last attempt began. */
    private long failovers;

    private IntSupplier openCalls = () -> 0;
    /** How many calls were open on the first connection when the last attempt began. */
    private int callsAhead;

    /** `reconnect` is called before a pause, so that the connection is tried again before the next attempt. */
    Retry(RetryPolicy policy, Runnable reconnect) {
        this(policy, reconnect, () -> ThreadLocalRandom.current().nextDouble());
    }

    Retry(RetryPolicy policy, Runnable reconnect, DoubleSupplier random) {
        this.policy = policy;
        this.reconnect = reconnect;
        this.random = random;
    }

    /** Leaves out the pause after a failover to a replica that the call has not tried. `calls` counts its open ones. */
    Retry following(Failover source, IntSupplier calls) {
        openCalls = calls;
        callsAhead = calls.getAsInt();
        failover = source;
        failovers = source.count();
        return this;
    }

    /** Says whether another token can be had when the service refused one. */
    Retry renewingToken(boolean can) {
        renewsToken = can;
        return this;
    }

    /** `tell` is called before another token is asked for. */
    Retry onRefused(Runnable tell) {
        onRefused = tell;
        return this;
    }

    /** Applies the options of a call. A deadline does not end a stream of content, but it limits the repeats. */
    Retry limitedBy(AbstractCallOptions<?> given) {
        if (given.isOnce) policy = policy.withAttemptsMax(1);
        if (given.deadline != null && given.deadline.compareTo(policy.timeMax()) < 0) {
            policy = new RetryPolicy(policy.attemptsMax(), given.deadline, policy.backoffMin(), policy.backoffMax());
        }
        return this;
    }

    /** Pauses, and doubles the next pause. For a caller that decides by itself what is repeated, and how often. */
    void pauseAfter(SafefileException failure) {
        pauseAfter(failure, Duration.ZERO);
    }

    /** `delay` is added, which keeps the jitter when the server gives all callers the same one. */
    void pauseAfter(SafefileException failure, Duration delay) {
        pause(backoffNanos() + delay.toNanos(), failure);
        attempts++;
    }

    void after(SafefileException failure) {
        after(failure, Deadline.NEVER);
    }

    /** Returns after a pause when the call may be repeated. Otherwise throws the error to report to the caller. */
    void after(SafefileException failure, Deadline deadline) {
        SafefileException error = settle(explained(failure));
        if (error.code() == Status.Code.UNAUTHENTICATED && renewsToken && !hasNewToken) {
            hasNewToken = true;
            onRefused.run();
            return;
        }
        if (!repeats(error)) throw error;
        if (closed().isCancelled()) throw Failures.closed(error);
        // Failed replicas come last, so the first attempts each go to another one.
        boolean isUntried = failover != null && failover.count() > failovers && attempts < failover.replicaCount();
        long pauseNanos = isUntried
                ? 0
                : Math.max(
                        backoffNanos(),
                        error.retryAfter().map(Duration::toNanos).orElse(0L));
        if (endless) pauseNanos += spread(error).toNanos();
        long nowNanos = System.nanoTime();
        if (failedNanos == null) failedNanos = nowNanos;
        boolean tooLong = !endless
                && nowNanos + pauseNanos - failedNanos > policy.timeMax().toNanos();
        boolean tooMany = !persists && attempts >= policy.attemptsMax();
        if (tooMany || tooLong || pauseNanos >= deadline.leftNanos()) throw error;
        attempts++;
        if (reporter != null) {
            hasNewToken = false;
            reporter.failed(error, false);
        }
        reconnect.run();
        pause(pauseNanos, error);
        if (failover != null) failovers = failover.count();
        callsAhead = openCalls.getAsInt();
    }

    /**
     * The random time that a watch or loop adds to its pause. All those of a replica fail at the same moment, and would
     * arrive together at the next one. The reason UNAUTHENTICATED marks the routine end of a single watch.
     */
    Duration spread(SafefileException error) {
        boolean isLost = error.code() == Status.Code.UNAVAILABLE && !error.is(ErrorReason.ERROR_REASON_UNAUTHENTICATED);
        if (attempts > 1 || !isLost) return Duration.ZERO;
        double nanosMax =
                Math.min(SPREAD_MAX.toNanos(), 10.0 * policy.backoffMin().toNanos());
        return Duration.ofNanos((long) (nanosMax * random.getAsDouble()));
    }

    /** gRPC does not tell whether a call has waited for a stream, so the error names that as a possible cause. */
    private SafefileException explained(SafefileException failure) {
        boolean isUnanswered = failure.code() == Status.Code.DEADLINE_EXCEEDED && !Failures.isAnswer(failure);
        if (!isUnanswered || callsAhead < ConnectionPool.CALLS_MAX) return failure;
        String cause = "The call may never have started: the client had " + callsAhead + " others open on one"
                + " connection, and a proxy may allow no more. Make fewer calls at once, or raise the proxy's limit on"
                + " streams.";
        return failure.adding(cause, Map.of());
    }

    /**
     * For a watch that has begun, which must outlive a restart: attempts are no longer counted, and for an endless one
     * their time is not either. A policy of one attempt still means no repeats.
     */
    void persist(boolean isEndless) {
        persists = policy.attemptsMax() > 1;
        endless = isEndless;
        if (endless && reporter == null) reporter = new TroubleReporter("a watch", null);
    }

    /** Allows one more attempt, however many have failed. A policy of one attempt still means no repeats. */
    void extend() {
        attempts = Math.max(1, Math.min(attempts, policy.attemptsMax() - 1));
        failedNanos = null;
    }

    /** Counts from the first attempt again, because the call made progress. */
    void reset() {
        attempts = 1;
        failedNanos = null;
        hasNewToken = false;
        if (reporter != null) reporter.recovered();
    }

    /**
     * Returns the error to report. When one attempt may have committed, a later one does not change that if it never
     * reached the service or was refused before its request id was looked up. Only an answer to the same request id
     * settles the outcome.
     */
    SafefileException settle(SafefileException failure) {
        boolean answered = Failures.isAnswer(failure) && !BEFORE_REQUEST_ID.contains(failure.code());
        if (failure.outcome().orElse(null) == Outcome.UNKNOWN) unsettled = failure;
        else if (unsettled != null && !answered) return failure.with(Outcome.UNKNOWN, Map.of());
        return failure;
    }

    /** The last failure of an attempt that may have committed; null when there was none. */
    SafefileException unsettled() {
        return unsettled;
    }

    private boolean repeats(SafefileException error) {
        if (error.code() == Status.Code.UNAVAILABLE) return true;
        boolean isTokenLate = hasNewToken && "expired".equals(error.metadata().get("problem"));
        return endless && (Failures.mayPass(error) || isTokenLate);
    }

    private long backoffNanos() {
        double doubled = policy.backoffMin().toNanos() * Math.pow(2, attempts - 1);
        return (long) (Math.min(policy.backoffMax().toNanos(), doubled) * (1 - random.getAsDouble() / 2));
    }

    private Context closed() {
        return failover == null ? Context.ROOT : failover.closed;
    }

    /** Waits. An interrupt, a cancelled context or a closed client ends that with CANCELLED. */
    private void pause(long nanos, SafefileException error) {
        CountDownLatch cancelled = new CountDownLatch(1);
        Context context = Context.current();
        Context.CancellationListener listener = ended -> cancelled.countDown();
        context.addListener(listener, Runnable::run);
        closed().addListener(listener, Runnable::run);
        try {
            if (cancelled.await(nanos, TimeUnit.NANOSECONDS)) {
                if (closed().isCancelled()) throw Failures.closed(error);
                throw Failures.cancelled(error, context.cancellationCause());
            }
        } catch (InterruptedException interrupt) {
            Thread.currentThread().interrupt();
            throw Failures.cancelled(error, interrupt);
        } finally {
            context.removeListener(listener);
            closed().removeListener(listener);
        }
    }
}
