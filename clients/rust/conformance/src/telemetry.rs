use std::{env, io};

use opentelemetry::global;
use opentelemetry::trace::TracerProvider;
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::SdkTracerProvider;
use opentelemetry_sdk::trace::span_processor_with_async_runtime::BatchSpanProcessor;
use opentelemetry_sdk::{Resource, runtime};
use safefile::Client;
use tonic_tracing_opentelemetry::middleware::client::OtelGrpcLayer;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

const ADDRESS_VARIABLE: &str = "SAFEFILE_DRIVER_OTLP";
const NAME: &str = env!("CARGO_PKG_NAME");

/// The OpenTelemetry SDK, which runs when the environment names an OTLP receiver.
pub struct Telemetry(Option<SdkTracerProvider>);

impl Telemetry {
    pub fn start() -> io::Result<Self> {
        let Ok(address) = env::var(ADDRESS_VARIABLE) else { return Ok(Telemetry(None)) };
        let exporter = SpanExporter::builder().with_http().with_protocol(Protocol::HttpJson);
        let exporter = exporter.with_endpoint(format!("{address}/v1/traces")).build().map_err(io::Error::other)?;
        let provider = SdkTracerProvider::builder()
            .with_span_processor(BatchSpanProcessor::builder(exporter, runtime::Tokio).build())
            .with_resource(Resource::builder().with_service_name(NAME).build())
            .build();
        global::set_text_map_propagator(TraceContextPropagator::new());
        tracing_subscriber::registry()
            // Only the spans of the instrumentation, not those of h2.
            .with(Targets::new().with_target("otel::tracing", LevelFilter::TRACE))
            .with(tracing_opentelemetry::layer().with_tracer(provider.tracer(NAME)))
            .init();
        Ok(Telemetry(Some(provider)))
    }

    pub fn flush(self) -> io::Result<()> {
        self.0.map_or(Ok(()), |provider| provider.shutdown().map_err(io::Error::other))
    }
}

pub fn instrumented(client: Client) -> Client {
    if env::var(ADDRESS_VARIABLE).is_ok() { client.with_layer(OtelGrpcLayer) } else { client }
}
