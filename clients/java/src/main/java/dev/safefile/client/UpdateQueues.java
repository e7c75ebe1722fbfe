package dev.safefile.client;

import io.grpc.Context;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;

/** Lets the updates of one file take turns within a client. That only saves conflicts: the etag keeps them correct. */
final class UpdateQueues {
    /** When a function has run for this long, the next update goes on, since the function may be waiting for it. */
    private static final Duration FUNCTION_MAX = Duration.ofSeconds(2);

    private static final Context.Key<Ticket> ENCLOSING = Context.key("safefile-update");

    /** An update within a lock or another update must not queue behind those that wait for that one. */
    private record Key(String volume, String path, String lockId, Ticket enclosing) {}

    /** The first ticket of each queue runs. */
    private final Map<Key, Set<Ticket>> queues = new HashMap<>();

    /** Waits until the earlier updates have left. */
    Ticket enter(String volume, String path, String lockId) {
        Ticket ticket = new Ticket(new Key(volume, path, lockId, ENCLOSING.get()));
        synchronized (this) {
            Set<Ticket> queue = queues.computeIfAbsent(ticket.key, absent -> new LinkedHashSet<>());
            queue.add(ticket);
            if (queue.size() == 1) return ticket;
        }
        Context.CancellationListener listener = ended -> ticket.woken.countDown();
        Context.current().addListener(listener, Runnable::run);
        try {
            ticket.woken.await();
        } catch (InterruptedException interrupt) {
            Thread.currentThread().interrupt();
        } finally {
            Context.current().removeListener(listener);
        }
        if (!Failures.isCancelled()) return ticket;
        ticket.close();
        throw Failures.cancelledBefore(null).with(Outcome.NOT_COMMITTED, Map.of());
    }

    /** An update's place in its queue. */
    final class Ticket implements AutoCloseable {
        private final Key key;
        private final CountDownLatch woken = new CountDownLatch(1);

        private Ticket(Key key) {
            this.key = key;
        }

        /** Runs the caller's function. */
        <X extends Exception> byte[] apply(Connection connection, Updater<byte[], X> change, byte[] content) throws X {
            Future<?> overtaking = connection.after(FUNCTION_MAX, this::close);
            Context within = Context.current().withValue(ENCLOSING, this);
            Context before = within.attach();
            try {
                return change.apply(content);
            } finally {
                within.detach(before);
                overtaking.cancel(false);
            }
        }

        @Override
        public void close() {
            synchronized (UpdateQueues.this) {
                Set<Ticket> queue = queues.get(key);
                if (queue == null || !queue.remove(this)) return;
                if (queue.isEmpty()) queues.remove(key);
                else queue.iterator().next().woken.countDown();
            }
        }
    }
}
