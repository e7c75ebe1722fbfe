package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Int32Value;
import dev.safefile.v1.CloseIncidentRequest;
import dev.safefile.v1.CloseIncidentResponse;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.Incident;
import dev.safefile.v1.ListIncidentsRequest;
import dev.safefile.v1.ListIncidentsResponse;
import dev.safefile.v1.RecoveryServiceGrpc;
import dev.safefile.v1.TreeServiceGrpc;
import io.grpc.Metadata;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.instrumentation.grpc.v1_6.GrpcTelemetry;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Health, incidents and traces. */
class MonitoringTest {
    private static final Metadata.Key<String> TRACEPARENT =
            Metadata.Key.of("traceparent", Metadata.ASCII_STRING_MARSHALLER);

    @Test
    void aReplicaIsHealthy() {
        try (Place p = new Place()) {
            Health health = p.client.health();
            assertTrue(health.serving());
            assertEquals(Optional.of(true), health.published());
        }
    }

    @Test
    void anUnknownHealthNameIsEmpty() throws IOException {
        Map<String, Integer> statuses = Map.of("", 1, "safefile.changes", 2, "safefile.publication", 1);
        var service = ServerServiceDefinition.builder("grpc.health.v1.Health")
                .addMethod(HealthCheck.METHOD, ServerCalls.asyncUnaryCall((name, answer) -> {
                    if (!statuses.containsKey(name.getValue())) {
                        answer.onError(Status.NOT_FOUND.asRuntimeException());
                        return;
                    }
                    answer.onNext(Int32Value.of(statuses.get(name.getValue())));
                    answer.onCompleted();
                }));
        try (FakeServer fake = new FakeServer(service::build)) {
            assertEquals(
                    new Health(true, Optional.of(false), Optional.empty(), Optional.of(true)), fake.client.health());
        }
    }

    @Test
    void incidentsOfAllPagesAreListedAndClosed() throws IOException {
        var service = new RecoveryServiceGrpc.RecoveryServiceImplBase() {
            @Override
            public void listIncidents(ListIncidentsRequest request, StreamObserver<ListIncidentsResponse> answer) {
                boolean isFirst = request.getPageToken().isEmpty();
                var page = ListIncidentsResponse.newBuilder().setNextPageToken(isFirst ? "next" : "");
                page.addIncidentsBuilder().setIncidentId(isFirst ? "new" : "old");
                if (!request.getUnresolvedOnly()) page.addIncidentsBuilder().setIncidentId("resolved");
                answer.onNext(page.build());
                answer.onCompleted();
            }

            @Override
            public void closeIncident(CloseIncidentRequest request, StreamObserver<CloseIncidentResponse> answer) {
                var incident = Incident.newBuilder().setIncidentId(request.getIncidentId());
                answer.onNext(
                        CloseIncidentResponse.newBuilder().setIncident(incident).build());
                answer.onCompleted();
            }
        };
        try (FakeServer fake = new FakeServer(service)) {
            List<String> closed = new ArrayList<>();
            for (Incident open : fake.client.incidents(options -> options.unresolvedOnly(true))) {
                closed.add(fake.client.closeIncident(open.getIncidentId()).getIncidentId());
            }
            assertEquals(List.of("new", "old"), closed);
        }
    }

    @Test
    void eachKindOfCallCarriesOnlyTheClientSpanOfTheInstrumentation() throws IOException {
        var propagators = ContextPropagators.create(W3CTraceContextPropagator.getInstance());
        // Without a processor the SDK makes no spans.
        var tracers = SdkTracerProvider.builder()
                .addSpanProcessor(SimpleSpanProcessor.create(SpanExporter.composite()))
                .build();
        try (var sdk = OpenTelemetrySdk.builder()
                        .setTracerProvider(tracers)
                        .setPropagators(propagators)
                        .build();
                FakeServer fake = new FakeServer(
                        new FileOpsServiceGrpc.FileOpsServiceImplBase() {},
                        new TreeServiceGrpc.TreeServiceImplBase() {});
                SafefileClient client = SafefileClient.of(options -> options.addresses(List.of(fake.address()))
                        .interceptors(GrpcTelemetry.create(sdk).createClientInterceptor()))) {
            Span caller = sdk.getTracer("test").spanBuilder("caller").startSpan();
            UploadSource source = UploadSource.of(new byte[1]);
            List<AsyncClient.Work<?>> calls = List.of(
                    each -> each.stat("a"),
                    each -> each.read("a"),
                    each -> each.upload("a", source),
                    each -> each.changeTree(tx -> tx.write("a", source)));
            for (var call : calls) {
                Runnable traced = () -> assertEquals(
                        Status.Code.UNIMPLEMENTED,
                        Place.failureOf(client.async().call(call)).code());
                io.opentelemetry.context.Context.root()
                        .with(caller)
                        .wrap(traced)
                        .run();
                List<String> sent = new ArrayList<>();
                fake.headers.remove(0).getAll(TRACEPARENT).forEach(sent::add);
                assertEquals(1, sent.size());
                assertTrue(sent.get(0).contains(caller.getSpanContext().getTraceId()));
                assertFalse(sent.get(0).contains(caller.getSpanContext().getSpanId()));
            }
        }
    }
}
