package dev.safefile.conformance;

import io.grpc.ClientInterceptor;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.exporter.otlp.http.trace.OtlpHttpSpanExporter;
import io.opentelemetry.instrumentation.grpc.v1_6.GrpcTelemetry;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.BatchSpanProcessor;

/** OpenTelemetry's SDK and its instrumentation of gRPC, with export by OTLP/HTTP. Closing flushes the spans. */
final class Tracing implements AutoCloseable {
    private final OpenTelemetrySdk sdk;

    Tracing(String address) {
        var exporter = OtlpHttpSpanExporter.builder()
                .setEndpoint(address + "/v1/traces")
                .build();
        var tracers = SdkTracerProvider.builder()
                .addSpanProcessor(BatchSpanProcessor.builder(exporter).build())
                .build();
        sdk = OpenTelemetrySdk.builder()
                .setTracerProvider(tracers)
                .setPropagators(ContextPropagators.create(W3CTraceContextPropagator.getInstance()))
                .build();
    }

    ClientInterceptor interceptor() {
        return GrpcTelemetry.create(sdk).createClientInterceptor();
    }

    @Override
    public void close() {
        sdk.close();
    }
}
