package dev.safefile.client;

import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;

/** The time by which locks run out and addresses are given up. A test replaces it by one that it moves. */
class Clock {
    /** A monotonic time. */
    long nanos() {
        return System.nanoTime();
    }

    /** A timer that keeps no process alive. */
    ScheduledExecutorService timer(String threadName) {
        return Executors.newSingleThreadScheduledExecutor(daemons(threadName));
    }

    static ThreadFactory daemons(String threadName) {
        return work -> {
            Thread thread = new Thread(work, threadName);
            thread.setDaemon(true);
            return thread;
        };
    }
}
