package dev.safefile.client;

import io.grpc.Drainable;
import io.grpc.KnownLength;
import io.grpc.MethodDescriptor;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Counts the messages that gRPC is done with. It copies a message at once when the call is ready, but keeps it while
 * the call waits for a connection. Either way it closes the message's stream afterwards.
 */
final class CountingMarshaller<Q> implements MethodDescriptor.Marshaller<Q> {
    private final MethodDescriptor.Marshaller<Q> inner;
    private final AtomicLong done = new AtomicLong();

    CountingMarshaller(MethodDescriptor.Marshaller<Q> inner) {
        this.inner = inner;
    }

    long done() {
        return done.get();
    }

    @Override
    public InputStream stream(Q message) {
        return new Counted(inner.stream(message));
    }

    @Override
    public Q parse(InputStream stream) {
        return inner.parse(stream);
    }

    /** Has the two interfaces of protobuf's own stream, without which gRPC would copy the message once more. */
    private final class Counted extends FilterInputStream implements KnownLength, Drainable {
        private boolean closed;

        Counted(InputStream stream) {
            super(stream);
        }

        @Override
        public int drainTo(OutputStream target) throws IOException {
            return ((Drainable) in).drainTo(target);
        }

        @Override
        public void close() throws IOException {
            super.close();
            if (!closed) done.incrementAndGet();
            closed = true;
        }
    }
}
