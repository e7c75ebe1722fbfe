//! Opens connections. tonic has no `pick_first`: its balancer spreads the calls over all addresses.

use std::future::{pending, ready};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_util::either::Either;
use tonic::transport::{self, Endpoint};
use tower::service_fn;

use crate::access::Access;
use crate::connection::host;
use crate::replicas::{Replica, Replicas};
use crate::silence::SilenceDetector;
use crate::socket::{Socket, SocketState};
use crate::{health_check, tls};

/// How long a replica may take to complete a connection.
const CONNECT_MAX: Duration = Duration::from_secs(5);
/// After this time without a connection, the next replica is tried, too.
const CONNECT_STAGGER: Duration = Duration::from_millis(500);
/// How often a new connection to the only address is tried during silence. A balancer may pick the dead replica.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const CLOSED: &str = "the server closed the connection";

/// One HTTP/2 connection, which tonic cannot open again. It closes after its last clone and its last call.
#[derive(Clone)]
pub(crate) struct Connection {
    pub(crate) transport: Arc<transport::Channel>,
    pub(crate) peer: Arc<Peer>,
}

/// What the client knows about the other end of a connection.
pub(crate) struct Peer {
    pub(crate) replica: Replica,
    pub(crate) socket: Arc<SocketState>,
    pub(crate) silence: SilenceDetector,
    /// The connection has caused a failover.
    pub(crate) has_failed: AtomicBool,
}

#[derive(Clone)]
pub(crate) struct Connector {
    pub(crate) replicas: Arc<Replicas>,
    pub(crate) endpoint: Endpoint,
    pub(crate) access: Access,
}

impl Connector {
    /// Connects to the first replica that answers. The error names the failure of each one.
    pub(crate) async fn pick_first(&self) -> Result<Connection, String> {
        let mut failures = self.replicas.refresh().await;
        let mut untried = self.replicas.in_order().into_iter();
        let mut attempts = FuturesUnordered::new();
        loop {
            attempts.extend(untried.next().map(|replica| self.attempt(replica)));
            tokio::select! {
                biased;
                done = attempts.next() => match done {
                    Some(Ok(connection)) => return Ok(connection),
                    Some(Err(failure)) => failures.push(failure),
                    None => return Err(failures.join(", ")),
                },
                () = sleep(CONNECT_STAGGER) => {}
            }
        }
    }

    /// Returns when a health check shows that the replica lives, even by an error or a refused connection. It has its
    /// own connection, so that it does not queue behind an upload on a slow link, and returns that.
    pub(crate) async fn probe(&self, replica: &Replica) -> Option<Connection> {
        match self.open(replica).await.map_err(|error| error.kind()) {
            Ok(connection) => {
                health_check::answered((*connection.transport).clone()).await;
                Some(connection)
            }
            Err(ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable | ErrorKind::TimedOut) => pending().await,
            Err(_) => None,
        }
    }

    /// Returns a new connection on which a replica has answered a health check.
    pub(crate) async fn answering(&self) -> Connection {
        loop {
            let probe = async {
                if let Ok(connection) = self.pick_first().await
                    && health_check::reaches_replica((*connection.transport).clone()).await
                {
                    return connection;
                }
                pending().await
            };
            if let Ok(connection) = timeout(PROBE_INTERVAL, probe).await {
                return connection;
            }
        }
    }

    async fn attempt(&self, replica: Replica) -> Result<Connection, String> {
        let established = timeout(CONNECT_MAX, self.establish(&replica)).await;
        established.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())).map_err(|error| format!("{replica}: {error}"))
    }

    async fn establish(&self, replica: &Replica) -> io::Result<Connection> {
        let connection = self.open(replica).await?;
        let socket = &connection.peer.socket;
        // The kernel of a frozen replica, and a TCP proxy in front of a dead one, still accept connections.
        if self.replicas.count() > 1
            && socket.closed.run_until_cancelled(socket.established.cancelled()).await.is_none()
        {
            return Err(io::Error::other(socket.read_failure.get().map_or(CLOSED, String::as_str)));
        }
        Ok(connection)
    }

    async fn open(&self, replica: &Replica) -> io::Result<Connection> {
        let stream = TcpStream::connect(replica.address).await?;
        stream.set_nodelay(true).ok();
        let stream = if self.access.is_encrypted() {
            Either::Right(Box::new(tls::encrypt(&self.access, host(&replica.name), stream).await?))
        } else {
            Either::Left(stream)
        };
        let socket = Arc::<SocketState>::default();
        let mut unused = Some(TokioIo::new(Socket { stream, state: socket.clone() }));
        let once = service_fn(move |_| ready(unused.take().ok_or_else(|| io::Error::other(CLOSED))));
        let transport = self.endpoint.connect_with_connector(once).await;
        let transport =
            transport.map_err(|_| io::Error::other(socket.read_failure.get().map_or(CLOSED, String::as_str)))?;
        let peer = Peer { replica: replica.clone(), socket, silence: Default::default(), has_failed: false.into() };
        Ok(Connection { transport: Arc::new(transport), peer: Arc::new(peer) })
    }

    /// The error of a call that was not sent. `transport::Error` has no public constructor, so a connector fails.
    pub(crate) async fn error(&self, problem: String) -> transport::Error {
        let failing = service_fn(move |_| ready(Err::<TokioIo<TcpStream>, _>(io::Error::other(problem.clone()))));
        self.endpoint.connect_with_connector(failing).await.expect_err("the connector always fails")
    }
}
