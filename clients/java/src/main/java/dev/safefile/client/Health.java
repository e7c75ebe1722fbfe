package dev.safefile.client;

import com.google.protobuf.StringValue;
import io.grpc.Status;
import java.util.Optional;

/**
 * What a replica says about itself. A value is empty when the health service does not know its name.
 *
 * @param serving it answers calls and does not drain
 * @param takesChanges it can change files
 * @param storeReads its store of revisions is readable
 * @param published its committed changes have reached the live files
 */
public record Health(
        boolean serving, Optional<Boolean> takesChanges, Optional<Boolean> storeReads, Optional<Boolean> published) {
    /** Begins again after a failover, so that all values are from one replica. */
    static Health of(Connection connection, Deadline end) {
        Retry attempts = connection.retry();
        while (true) {
            long failovers = connection.failover.count();
            try {
                Health health = new Health(
                        check(connection, "", end).orElse(false),
                        check(connection, "safefile.changes", end),
                        check(connection, "safefile.store", end),
                        check(connection, "safefile.publication", end));
                if (connection.failover.count() == failovers) return health;
            } catch (SafefileException failure) {
                attempts.after(failure, end);
            }
        }
    }

    private static Optional<Boolean> check(Connection connection, String name, Deadline end) {
        try {
            var status = connection.once(HealthCheck.METHOD, StringValue.of(name), end, null);
            return Optional.of(status.getValue() == HealthCheck.SERVING);
        } catch (SafefileException failure) {
            if (failure.code() == Status.Code.NOT_FOUND) return Optional.empty();
            throw failure;
        }
    }
}
