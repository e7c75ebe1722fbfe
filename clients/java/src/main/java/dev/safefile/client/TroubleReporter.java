package dev.safefile.client;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Consumer;

/** Tells the handler, or else the log, of the trouble of one loop or watch. */
final class TroubleReporter {
    /** A restart or failover is over sooner, and needs no line in the log. */
    private static final Duration LASTING = Duration.ofSeconds(10);

    private static final Duration REMINDER = Duration.ofMinutes(5);

    private final String subject;
    private final Consumer<Optional<Trouble>> handler;
    private Trouble trouble;
    private Deadline nextLog;
    private boolean isLogged;
    private Throwable workError;

    /** `handler` may be null. */
    TroubleReporter(String subject, Consumer<Optional<Trouble>> handler) {
        this.subject = subject;
        this.handler = handler;
    }

    void failed(SafefileException error, boolean isUrgent) {
        Trouble before = trouble;
        trouble = new Trouble(before == null ? Instant.now() : before.since(), error, Optional.ofNullable(workError));
        workError = null;
        if (before == null) nextLog = Deadline.in(LASTING);
        if (handler != null) {
            boolean isSame = before != null
                    && before.error().code() == error.code()
                    && before.error().reason().equals(error.reason());
            if (!isSame) handler.accept(Optional.of(trouble));
        } else if (isUrgent || nextLog.leftNanos() == 0) {
            nextLog = Deadline.in(REMINDER);
            isLogged = true;
            log("has been failing since " + trouble.since() + ", and keeps trying: " + error.getMessage());
        }
    }

    void recovered() {
        if (trouble == null) return;
        if (isLogged) log("works again.");
        trouble = null;
        isLogged = false;
        if (handler != null) handler.accept(Optional.empty());
    }

    /** Logs the error that a leader's work had after the loss, and adds it to the report of that loss. */
    void workFailed(Throwable failure) {
        workError = failure;
        log("was lost, and then its work failed: " + failure);
    }

    private void log(String text) {
        System.getLogger("dev.safefile").log(System.Logger.Level.WARNING, "safefile: " + subject + " " + text);
    }
}
