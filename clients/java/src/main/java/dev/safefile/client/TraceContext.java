package dev.safefile.client;

import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientStreamTracer;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.TextMapSetter;

/**
 * Hands the active trace to the server as W3C `traceparent`. Does nothing in a program without an OpenTelemetry SDK. It
 * does not use the propagators of GlobalOpenTelemetry, because reading them would prevent a later registration of an
 * SDK.
 */
final class TraceContext implements ClientInterceptor {
    private static final Metadata.Key<String> TRACEPARENT =
            Metadata.Key.of("traceparent", Metadata.ASCII_STRING_MARSHALLER);
    private static final TextMapSetter<Metadata> SETTER = (metadata, key, value) -> {
        Metadata.Key<String> name = Metadata.Key.of(key, Metadata.ASCII_STRING_MARSHALLER);
        metadata.discardAll(name);
        metadata.put(name, value);
    };

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
        Context context = Context.current();
        // A tracer runs after all interceptors, so it can leave the header of an instrumentation as the only one.
        ClientStreamTracer injector = new ClientStreamTracer() {
            @Override
            public void streamCreated(Attributes transport, Metadata headers) {
                if (headers.containsKey(TRACEPARENT)) return;
                W3CTraceContextPropagator.getInstance().inject(context, headers, SETTER);
            }
        };
        return next.newCall(method, options.withStreamTracerFactory(new ClientStreamTracer.Factory() {
            @Override
            public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
                return injector;
            }
        }));
    }
}
