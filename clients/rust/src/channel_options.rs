//! The caller's tower layers and options of tonic.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::transport::{self, Endpoint};
use tower::{Layer, Service, ServiceExt};

use crate::connector::Connector;
use crate::failover::Failover;
use crate::{BoxError, Channel, Client};

impl Client {
    /// Returns the client with a tower layer around each attempt of each call, at whichever replica. The layer that is
    /// added last sees a request first. `tonic::service::InterceptorLayer` makes a layer of an interceptor.
    pub fn with_layer<L, S, B>(mut self, layer: L) -> Self
    where
        L: Layer<Channel, Service = S> + Send + Sync + 'static,
        S: Service<Request<Body>, Response = Response<B>> + Clone + Send + Sync + 'static,
        S::Future: Send,
        S::Error: Into<BoxError>,
        B: http_body::Body<Data = Bytes> + Send + 'static,
        B::Error: Into<BoxError>,
    {
        let wrap = Arc::new(move |inner: Channel| {
            let service = layer.layer(inner.clone());
            let send = move |request| {
                let answer = service.clone().oneshot(request);
                answer.map(|it| it.map(|response| response.map(Body::new)).or_else(|it| failed(it.into()))).boxed()
            };
            Channel { send: Arc::new(send), ..inner }
        });
        self.caller.channel = wrap(self.caller.channel);
        self.layers.push(wrap);
        self
    }

    /// Returns the client with other options for all its connections, such as keepalive, window sizes or the user
    /// agent. The client opens the sockets itself, so the endpoint's address, TCP options and connect timeout have no
    /// effect, and TLS is set by [`Access`](crate::Access). Earlier clones keep their connection.
    pub fn with_endpoint(mut self, configure: impl FnOnce(Endpoint) -> Endpoint) -> Self {
        let Failover { connector, runtime, .. } = &*self.caller.channel.failover;
        let connector = Connector { endpoint: configure(connector.endpoint.clone()), ..Connector::clone(connector) };
        let channel = Channel::new(Failover::new(connector, runtime.clone()));
        self.caller.channel = self.layers.iter().fold(channel, |inner, wrap| wrap(inner));
        self
    }
}

/// A layer's own error becomes a status, so that it is not taken for a broken connection.
fn failed(error: BoxError) -> Result<Response<Body>, transport::Error> {
    match error.downcast::<transport::Error>() {
        Ok(error) => Err(*error),
        Err(error) => Ok(Status::from_error(error).into_http()),
    }
}
