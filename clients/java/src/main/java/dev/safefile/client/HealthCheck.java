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

    /** Calls `onAnswer` at any answer, even an error or a refused connection, as a draining replica gives. */
    static void probe(Channel channel, Runnable onAnswer) {
        var call = channel.newCall(METHOD, CallOptions.DEFAULT);
        call.start(
                new ClientCall.Listener<>() {
                    @Override
                    public void onClose(Status status, Metadata trailers) {
                        if (!isUnreachable(status.getCause())) onAnswer.run();
                    }
                },
                new Metadata());
        call.request(1);
        call.sendMessage(StringValue.getDefaultInstance());
        call.halfClose();
    }

    /** Java has no exception class for ENETUNREACH. */
    private static boolean isUnreachable(Throwable cause) {
        return cause instanceof NoRouteToHostException
                || cause instanceof ConnectTimeoutException
                || String.valueOf(cause).matches(".*(is unreachable|No route to host).*");
    }
}
