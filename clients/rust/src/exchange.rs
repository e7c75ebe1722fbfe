//! One HTTP/2 request and its response. Every call passes here, so generated stubs fail over, too.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Frame;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request, Response, StatusCode};
use tonic::{Code, Status, transport};
use tower::ServiceExt;

use crate::connector::{Connection, Peer};
use crate::failover::{Failover, Permit};
use crate::replica_version::{is_outdated, outdated};
use crate::transport_error::{broke, classify, deepest};

/// The HTTP statuses of a proxy that gRPC maps to UNAVAILABLE.
const PROXY_UNAVAILABLE: [u16; 4] = [429, 502, 503, 504];

/// Marks the request of a stream that stays open until one side ends it.
#[derive(Clone)]
pub(crate) struct Endless;

type Polled = Poll<Option<Result<Frame<Bytes>, Status>>>;

/// Sends a request to the present replica. hyper notices a GOAWAY only by failing the next request. So a request whose
/// body is still unread goes to a new connection, once.
pub(crate) async fn send(failover: Arc<Failover>, request: Request<Body>) -> Result<Response<Body>, transport::Error> {
    let (head, mut body) = request.into_parts();
    // The calls that may stay open for long, and those that must never wait behind them, may take further connections.
    let method = head.uri.path();
    let is_movable =
        head.extensions.get::<Endless>().is_some() || method.contains("/Watch") || method.contains(".LockService/");
    let mut may_resend = true;
    let problem = loop {
        let (Connection { transport, peer }, permit) = match failover.connection(is_movable).await {
            Ok(connection) => connection,
            Err(problem) => break problem,
        };
        let exchange = Exchange::begin(failover.clone(), peer.clone(), transport.clone(), permit);
        let unread = UnreadBody(Arc::new(Mutex::new(Some(body))));
        let request = Request::from_parts(head.clone(), Body::new(RequestBody { unread: unread.clone(), body: None }));
        let error = match (*transport).clone().oneshot(request).await {
            Ok(response) => return Ok(exchange.answered(method, response)),
            Err(error) => error,
        };
        let broken = classify(&error);
        if broken.code != Code::Unavailable {
            return Err(error);
        }
        match unread.take() {
            Some(unsent) if may_resend => {
                failover.retire(&peer);
                body = unsent;
                may_resend = false;
            }
            unsent => {
                exchange.fail_over();
                if unsent.is_some() || broken.never_sent {
                    break peer.socket.read_failure.get().cloned().unwrap_or_else(|| deepest(&error));
                }
                // tonic would report UNKNOWN or CANCELLED.
                return Ok(Status::unavailable(broke(&error)).into_http());
            }
        }
    };
    Err(failover.connector.error(problem).await)
}

/// A call that is open at a replica.
struct Exchange {
    failover: Arc<Failover>,
    peer: Arc<Peer>,
    /// Lets a health check use the connection after the client has left it.
    _transport: Arc<transport::Channel>,
    _permit: Permit,
}

impl Exchange {
    fn begin(failover: Arc<Failover>, peer: Arc<Peer>, transport: Arc<transport::Channel>, permit: Permit) -> Self {
        peer.silence.call_began();
        Exchange { failover, peer, _transport: transport, _permit: permit }
    }

    fn answered(self, method: &str, response: Response<Body>) -> Response<Body> {
        self.peer.silence.heard();
        let code = code_in(response.headers());
        if code.is_none() && response.status() == StatusCode::OK {
            let is_outdated = is_outdated(method, response.headers());
            return response.map(|body| Body::new(ResponseBody { body, is_outdated, exchange: Some(self) }));
        }
        if code.map_or(PROXY_UNAVAILABLE.contains(&response.status().as_u16()), |code| code == Code::Unavailable) {
            self.fail_over();
            if code.is_none() {
                // tonic would decode the proxy's error page as a message, and report INTERNAL.
                return response.map(|_| Body::empty());
            }
        }
        response
    }

    fn fail_over(&self) {
        self.failover.leave(&self.peer);
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.peer.silence.call_ended();
    }
}

fn code_in(headers: &HeaderMap) -> Option<Code> {
    headers.get("grpc-status").map(|code| Code::from_bytes(code.as_bytes()))
}

/// Either the connection takes the body, by its first read, or `send` takes it back.
#[derive(Clone)]
struct UnreadBody(Arc<Mutex<Option<Body>>>);

impl UnreadBody {
    fn take(&self) -> Option<Body> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

struct RequestBody {
    unread: UnreadBody,
    body: Option<Body>,
}

impl http_body::Body for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled {
        if self.body.is_none() {
            self.body = self.unread.take();
        }
        match &mut self.body {
            Some(body) => Pin::new(body).poll_frame(cx),
            None => Poll::Ready(Some(Err(Status::cancelled("The request has moved to another connection.")))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_some_and(Body::is_end_stream)
    }
}

struct ResponseBody {
    body: Body,
    is_outdated: bool,
    /// None once the call has ended.
    exchange: Option<Exchange>,
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled {
        let next = ready!(Pin::new(&mut self.body).poll_frame(cx));
        let Some(exchange) = self.exchange.take() else { return Poll::Ready(next) };
        let message = match next {
            Some(Ok(frame)) => {
                exchange.peer.silence.heard();
                match frame.trailers_ref().map(code_in) {
                    None if self.is_outdated => return Poll::Ready(Some(Err(outdated()))),
                    None => self.exchange = Some(exchange),
                    Some(Some(Code::Unavailable)) => exchange.fail_over(),
                    Some(_) => {}
                }
                return Poll::Ready(Some(Ok(frame)));
            }
            Some(Err(status)) if classify(&status).code == Code::Unavailable => broke(&status),
            Some(Err(status)) => return Poll::Ready(Some(Err(status))),
            // hyper turns a reset or a GOAWAY with NO_ERROR into the end of the body.
            None => "The connection to the service broke: the answer ended without a status.".into(),
        };
        exchange.fail_over();
        Poll::Ready(Some(Err(Status::unavailable(message))))
    }
}
