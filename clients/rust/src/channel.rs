use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use http_body_util::BodyExt;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::transport;

use crate::access::Token;
use crate::exchange;
use crate::failover::Failover;

const DETAILS_KEY: &str = "grpc-status-details-bin";
/// The forms of base64 in which tonic accepts the details of an error. It panics at any other.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

type Answer = Pin<Box<dyn Future<Output = Result<Response<Body>, transport::Error>> + Send>>;

/// The connection of a client, for the generated stubs of [`v1`](crate::v1). Unlike the one of tonic, it removes error
/// details that cannot be decoded and keeps the code and message of the error.
/// It also sends the token of the client, and fails over with the client.
#[derive(Clone)]
pub struct Channel {
    pub(crate) failover: Arc<Failover>,
    pub(crate) send: Arc<dyn Fn(Request<Body>) -> Answer + Send + Sync>,
}

impl Channel {
    pub(crate) fn new(failover: Arc<Failover>) -> Self {
        Channel { failover: failover.clone(), send: Arc::new(move |request| Box::pin(send(failover.clone(), request))) }
    }

    pub(crate) fn token(&self) -> Option<Token> {
        self.failover.connector.access.token.clone()
    }
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Channel").finish_non_exhaustive()
    }
}

impl Service<Request<Body>> for Channel {
    type Response = Response<Body>;
    type Error = transport::Error;
    type Future = Answer;

    /// Each call waits for its connection itself, because a failover may come between this method and `call`.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), transport::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Answer {
        (self.send)(request)
    }
}

async fn send(failover: Arc<Failover>, mut request: Request<Body>) -> Result<Response<Body>, transport::Error> {
    if let Some(token) = &failover.connector.access.token {
        match token.header().await {
            Ok(value) => request.headers_mut().insert(AUTHORIZATION, value),
            Err(status) => return Ok(status.into_http()),
        };
    }
    exchange::send(failover, request).await.map(decodable)
}

fn decodable(answer: Response<Body>) -> Response<Body> {
    let (mut parts, body) = answer.into_parts();
    without_broken_details(&mut parts.headers);
    let body = body.map_frame(|mut frame| {
        if let Some(trailers) = frame.trailers_mut() {
            without_broken_details(trailers);
        }
        frame
    });
    Response::from_parts(parts, Body::new(body))
}

fn without_broken_details(headers: &mut HeaderMap) {
    if headers.get(DETAILS_KEY).is_some_and(|details| BASE64.decode(details).is_err()) {
        headers.remove(DETAILS_KEY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(details: &str) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert("grpc-status", "10".parse().unwrap());
        headers.insert(DETAILS_KEY, details.parse().unwrap());
        headers
    }

    async fn trailers(details: &str) -> HeaderMap {
        let trailers = headers(details);
        let body = Body::empty().with_trailers(async { Some(Ok(trailers)) });
        let answer = decodable(Response::new(Body::new(body)));
        answer.into_body().collect().await.unwrap().trailers().unwrap().clone()
    }

    #[tokio::test]
    async fn details_that_cannot_be_decoded_are_left_out() {
        for details in ["YWJj", "YWI=", "YWI"] {
            assert!(tonic::Status::from_header_map(&trailers(details).await).is_some());
            assert!(trailers(details).await.contains_key(DETAILS_KEY));
        }
        for details in ["%%%", "YWJjZ", "YW=I"] {
            let trailers = trailers(details).await;
            assert!(!trailers.contains_key(DETAILS_KEY));
            assert_eq!(trailers["grpc-status"], "10");
            let mut found = headers(details);
            without_broken_details(&mut found);
            assert_eq!(tonic::Status::from_header_map(&found).unwrap().code(), tonic::Code::Aborted);
        }
    }
}
