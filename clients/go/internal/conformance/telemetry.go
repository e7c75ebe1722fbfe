package main

import (
	"context"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"

	safefile "github.com/safefile/safefile/clients/go"
)

// instrument gives the driver's clients OpenTelemetry's instrumentation of gRPC, with spans exported to the receiver.
func (d *driver) instrument(receiver string) (flush func() error, err error) {
	if receiver == "" {
		return func() error { return nil }, nil
	}
	exporter, err := otlptracehttp.New(context.Background(), otlptracehttp.WithEndpointURL(receiver+"/v1/traces"))
	if err != nil {
		return nil, err
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
	handler := otelgrpc.NewClientHandler(
		otelgrpc.WithTracerProvider(provider), otelgrpc.WithPropagators(propagation.TraceContext{}))
	d.options = append(d.options, safefile.WithDialOptions(grpc.WithStatsHandler(handler)))
	return func() error { return provider.Shutdown(context.Background()) }, nil
}
