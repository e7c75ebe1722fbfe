package safefile

import (
	"context"

	"go.opentelemetry.io/otel/propagation"
	"google.golang.org/grpc/metadata"
)

// traceContext hands the active trace to the server as W3C traceparent. Without a span, as in a program without the
// OpenTelemetry SDK, nothing is sent. Baggage may hold secrets, so it is never sent.
var traceContext propagation.TraceContext

// traced replaces a traceparent that the call has already, because a server ignores two of them.
func traced(ctx context.Context) context.Context {
	carrier := propagation.MapCarrier{}
	if traceContext.Inject(ctx, carrier); len(carrier) == 0 {
		return ctx
	}
	given, _ := metadata.FromOutgoingContext(ctx)
	for _, key := range traceContext.Fields() {
		given.Delete(key)
	}
	return metadata.NewOutgoingContext(ctx, metadata.Join(given, metadata.New(carrier)))
}
