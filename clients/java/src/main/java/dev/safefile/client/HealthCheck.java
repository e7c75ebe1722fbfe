package dev.safefile.client;

import com.google.protobuf.Int32Value;
import com.google.protobuf.StringValue;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.channel.ConnectTimeoutException;
import io.grpc.protobuf.ProtoUtils;
import java.net.NoRouteToHostException;
import java.util.function.Predicate;

/** The call grpc.health.v1.Health/Check. */
final class HealthCheck {
    /**
     * The service name and the status are each field 1 of their message, so protobuf's wrappers encode them. That
     * spares programs a dependency on grpc-services.
     */
    static final MethodDescriptor<StringValue, Int32Value> METHOD = MethodDescriptor.newBuilder(
                    ProtoUtils.marshaller(StringValue.getDefaultInstance()),
                    ProtoUtils.marshaller(Int32Value.getDefaultInstance()))
            .setType(MethodDescriptor.MethodType.UNARY)
            .setFullMethodName("grpc.health.v1.Health/Check")
            .build();

    static final int SERVING = 1;

    private HealthCheck() {}

    /** Calls `onAnswer` if the check ends with a status that counts. Returns the function that cancels it. */
    static Runnable probe(Channel channel, Predicate<Status> counts, Runnable onAnswer) {
        var call = channel.newCall(METHOD, CallOptions.DEFAULT);
        call.start(
                new ClientCall.Listener<>() {
                    @Override
                    public void onClose(Status status, Metadata trailers) {
                        if (counts.test(status)) onAnswer.run();
                    }
                },
                new Metadata());
        call.request(1);
        call.sendMessage(StringValue.getDefaultInstance());
        call.halfClose();
        return () -> call.cancel("The check is over.", null);
    }

    /** Any answer does, even an error or a refused connection, as a draining replica gives. */
    static boolean showsLife(Status status) {
        return !isUnreachable(status.getCause());
    }

    /** A balancer without a replica refuses or closes the connection. */
    static boolean isFromReplica(Status status) {
        return switch (status.getCode()) {
            case OK, UNIMPLEMENTED, UNAUTHENTICATED, PERMISSION_DENIED -> true;
            default -> false;
        };
    }

    /** Java has no exception class for ENETUNREACH. */
    private static boolean isUnreachable(Throwable cause) {
        return cause instanceof NoRouteToHostException
                || cause instanceof ConnectTimeoutException
                || String.valueOf(cause).matches(".*(is unreachable|No route to host).*");
    }
}
