//! The RPC `grpc.health.v1.Health/Check`.

use tonic::body::Body;
use tonic::client::{Grpc, GrpcService};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::metadata::MetadataMap;
use tonic::{Code, GrpcMethod, Request, Status, transport};
use tonic_prost::ProstCodec;

const SERVING: i32 = 1;

#[derive(prost::Message)]
struct HealthCheckRequest {
    #[prost(string, tag = "1")]
    service: String,
}

#[derive(prost::Message)]
struct HealthCheckResponse {
    #[prost(int32, tag = "1")]
    status: i32,
}

/// Whether the service of this name is serving. None when the replica does not know the name.
pub(crate) async fn check<C>(channel: C, name: &str, metadata: MetadataMap) -> Result<Option<bool>, Status>
where
    C: GrpcService<Body, ResponseBody = Body, Error = transport::Error>,
{
    let mut grpc = Grpc::new(channel);
    grpc.ready().await.map_err(|error| Status::from_error(error.into()))?;
    let mut request = Request::from_parts(metadata, Default::default(), HealthCheckRequest { service: name.into() });
    request.extensions_mut().insert(GrpcMethod::new("grpc.health.v1.Health", "Check"));
    let path = PathAndQuery::from_static("/grpc.health.v1.Health/Check");
    match grpc.unary(request, path, ProstCodec::<HealthCheckRequest, HealthCheckResponse>::default()).await {
        Ok(response) => Ok(Some(response.get_ref().status == SERVING)),
        Err(status) if status.code() == Code::NotFound => Ok(None),
        Err(status) => Err(status),
    }
}

/// Whether a replica answers a health check, if only with an error. A closed connection or a proxy alone does not.
pub(crate) async fn reaches_replica(channel: transport::Channel) -> bool {
    let answer = check(channel, "", Default::default()).await.map_err(|status| status.code());
    matches!(answer, Ok(_) | Err(Code::Unimplemented | Code::Unauthenticated | Code::PermissionDenied))
}

/// Returns at any answer to a health check, even an error.
pub(crate) async fn answered(channel: transport::Channel) {
    // tonic reports the timeout of an endpoint as CANCELLED.
    if check(channel, "", Default::default()).await.is_err_and(|status| status.code() == Code::Cancelled) {
        std::future::pending().await
    }
}
