package dev.safefile.client;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Finds replicas that owe an answer and send nothing, not even to a health check. Time is counted in ticks of a timer,
 * so a pause of this process never looks like a replica's silence.
 *
 * <p>At the only address, a connection is silent only if a new one has answered well before it. So a single replica
 * that is slow or frozen costs no call.
 *
 * @param <R> a connection to a replica
 */
final class SilenceDetector<R> {
    /** How long a health check may stay unanswered. */
    private static final int PATIENCE_MS = 3_000;
    /** For slow links, the patience doubles after each failover at the only address, and is reset after this time. */
    private static final Duration PATIENCE_KEPT = Duration.ofSeconds(30);
    /** How often a new connection is tried. A balancer may pick the dead replica. */
    private static final int ANEW_MS = 2_000;
    /** A replica that was frozen answers on both connections at about the same time. */
    private static final int LAG_MS_MIN = 1_000;
    /** After this time, the checks go on only while a call is open. */
    private static final int UNUSED_MS_MAX = 60_000;

    /** With several addresses: how long the check on the connection itself may take before another one gets a check. */
    private static final int APART_MS = 500;

    private static final int CHECK_AFTER_MS = 2_000;
    private static final int TICK_MS = 250;

    interface Replicas<R> {
        /** Includes calls that have no connection yet. */
        boolean hasOpenCalls();

        /** The replicas at which calls are open. */
        List<R> awaited();

        /** Whether the client has no other address. */
        boolean isOnly(R replica);

        /** Starts a health check on a new connection to the only address. Returns the function that ends it. */
        Runnable checkAnew(Runnable onAnswer);

        /** Starts a health check on the same connection. Returns the function that ends it. */
        Runnable check(R replica, Runnable onAnswer);

        /** Starts a health check on another connection to one of several replicas. Returns the function that ends it. */
        Runnable checkApart(R replica, Runnable onAnswer);

        void onSilent(R replica);
    }

    /** A period in which one replica has sent nothing. */
    private static final class Quiet {
        final CompletableFuture<Void> ended = new CompletableFuture<>();
        int lengthMs;
        int patienceMs = PATIENCE_MS;
        boolean isOnly;
        volatile Runnable endCheckAnew = () -> {};
        volatile boolean isAnsweredAnew;
        /** The time since that answer. */
        int lagMs;
    }

    private final Replicas<R> replicas;
    private final ScheduledExecutorService timer;
    private final Map<R, Quiet> quiet = new ConcurrentHashMap<>();
    private final AtomicBoolean isTicking = new AtomicBoolean();
    private int raisedPatienceMs;
    private Deadline raisedUntil = Deadline.in(Duration.ZERO);

    SilenceDetector(Replicas<R> replicas, ScheduledExecutorService timer) {
        this.replicas = replicas;
        this.timer = timer;
    }

    /** Called when a call begins. The timer stops by itself when no answer is owed. */
    void start() {
        if (!isTicking.compareAndSet(false, true)) return;
        try {
            timer.schedule(this::tick, TICK_MS, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException closed) {
            stop();
        }
    }

    /** The replica owes an answer. That outlasts the call, so callers with short deadlines fail over, too. */
    void expect(R replica) {
        quiet.computeIfAbsent(replica, absent -> new Quiet());
        start();
    }

    void heard(R replica) {
        Quiet period = replica == null ? null : quiet.get(replica);
        if (period != null) end(replica, period);
    }

    /** Ends the health checks, after the timer was shut down. */
    void stop() {
        quiet.forEach(this::end);
    }

    /** Returns false when the period had ended before. */
    private boolean end(R replica, Quiet period) {
        return quiet.remove(replica, period) && period.ended.complete(null);
    }

    private void advance(R replica, Quiet period) {
        period.lengthMs += TICK_MS;
        int checkedMs = period.lengthMs - CHECK_AFTER_MS;
        if (checkedMs == 0) {
            period.isOnly = replicas.isOnly(replica);
            if (period.isOnly && raisedUntil.leftNanos() > 0) period.patienceMs = raisedPatienceMs;
            period.ended.thenRun(replicas.check(replica, () -> end(replica, period)));
            period.ended.thenRun(() -> period.endCheckAnew.run());
        }
        if (checkedMs == APART_MS && !period.isOnly) {
            period.ended.thenRun(replicas.checkApart(replica, () -> end(replica, period)));
        }
        if (period.isAnsweredAnew) period.lagMs += TICK_MS;
        else if (checkedMs > UNUSED_MS_MAX && !replicas.hasOpenCalls()) end(replica, period);
        // A healthy replica answers within a tick, so an idle watch costs no connections.
        else if (period.isOnly && checkedMs % ANEW_MS == TICK_MS) checkAnew(period);
        boolean isSilent = checkedMs >= period.patienceMs && (!period.isOnly || period.lagMs > LAG_MS_MIN);
        if (!isSilent || !end(replica, period)) return;
        if (period.isOnly) {
            raisedPatienceMs = 2 * period.patienceMs;
            raisedUntil = Deadline.in(PATIENCE_KEPT);
        }
        replicas.onSilent(replica);
    }

    private void checkAnew(Quiet period) {
        period.endCheckAnew.run();
        period.endCheckAnew = replicas.checkAnew(() -> period.isAnsweredAnew = true);
        if (period.ended.isDone()) period.endCheckAnew.run();
    }

    private void tick() {
        try {
            replicas.awaited().forEach(this::expect);
            quiet.forEach(this::advance);
        } finally {
            isTicking.set(false);
            if (replicas.hasOpenCalls() || !quiet.isEmpty()) start();
        }
    }
}
