package dev.safefile.client;

import dev.safefile.v1.ErrorReason;
import io.grpc.Status;
import java.time.Duration;

/** Decides which errors `lead` and `follow` outlast, reports them, and pauses. See "Trouble" in CONTRACT.md. */
final class Loop {
    /** A loop that fails again within this time has not recovered, so its pauses keep growing. */
    private static final Duration RECOVERY = Duration.ofSeconds(1);

    final TroubleReporter reporter;
    /** The service has accepted a request, so later errors are no mistakes of the caller. */
    boolean isRunning;
    /** There was a failure since the last `recovered`. */
    boolean isFailing;

    private final Connection connection;
    private final Retry pauses;
    private Deadline recovery = Deadline.in(Duration.ZERO);

    Loop(Connection connection, TroubleReporter reporter) {
        this.connection = connection;
        this.reporter = reporter;
        pauses = connection.retry();
    }

    /** Pauses after an error that may pass. Throws the error that ends the loop. */
    void after(SafefileException failure, boolean isUrgent) {
        if (Failures.isCancelled()) throw Failures.cancelledBefore(null);
        if (connection.isClosing) throw Failures.closed(failure);
        // A deadlock would come again, because the caller keeps its other locks.
        if (failure.is(ErrorReason.ERROR_REASON_LOCK_DEADLOCK) || !(isRunning || Failures.mayPass(failure)))
            throw failure;
        // A replica ends each watch in this way when its credentials are due for a check.
        boolean isRoutine = !isFailing
                && failure.code() == Status.Code.UNAVAILABLE
                && failure.is(ErrorReason.ERROR_REASON_UNAUTHENTICATED);
        if (isRoutine || (!isFailing && recovery.leftNanos() == 0)) pauses.reset();
        isFailing = true;
        if (!isRoutine) reporter.failed(failure, isUrgent);
        pauses.pauseAfter(failure, failure.retryAfter().orElse(Duration.ZERO).plus(pauses.spread(failure)));
    }

    void recovered() {
        if (isFailing) recovery = Deadline.in(RECOVERY);
        isRunning = true;
        isFailing = false;
        reporter.recovered();
    }
}
