use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout};
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tokio_util::io::InspectReader;
use tonic::ConnectError;
use tonic::codegen::Service;
use tonic::codegen::http::Uri;
use tonic::transport::Endpoint;

use crate::access::Access;
use crate::channel::Channel;
use crate::v1::capture_service_client::CaptureServiceClient;
use crate::v1::file_ops_service_client::FileOpsServiceClient;
use crate::v1::history_service_client::HistoryServiceClient;
use crate::v1::lock_service_client::LockServiceClient;
use crate::v1::recovery_service_client::RecoveryServiceClient;
use crate::v1::snapshot_service_client::SnapshotServiceClient;
use crate::v1::tree_service_client::TreeServiceClient;
use crate::{Error, tls};

/// A page of 1,000 long paths fits. A larger message does not come from this service.
const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// A dead connection is noticed after the sum of both times, even by a stream on which the client only listens.
const KEEPALIVE: Duration = Duration::from_secs(30);
const KEEPALIVE_ANSWER_MAX: Duration = Duration::from_secs(15);
/// How long one address may take to answer before the client tries the next one.
const CONNECT_MAX: Duration = Duration::from_secs(5);
/// How many bytes the server may send ahead of the reader, on one stream and on all together. The sum is larger, so
/// that a download without a reader does not block other calls.
const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
const CONNECTION_WINDOW_BYTES: u32 = 16 * 1024 * 1024;
/// What a name has in front that has an address for each replica.
const DNS: &str = "dns:///";
const USER_AGENT: &str = concat!("safefile-rust/", env!("CARGO_PKG_VERSION"));

/// Connects to the first address that answers, at the first call and again when the connection is lost.
pub(crate) fn connect(mut addresses: Vec<String>, access: Access) -> Result<Channel, Error> {
    if let [name] = &mut addresses[..]
        && let Some(host_and_port) = name.strip_prefix(DNS)
    {
        *name = host_and_port.into();
    }
    if let Some(malformed) = addresses.iter().find(|address| !is_host_and_port(address)) {
        let form = "it must have the form host:port, as 127.0.0.1:7420 or [::1]:7420";
        return Err(Error::Configuration(format!("{malformed:?} is no address of a replica: {form}")));
    }
    let Some(first) = addresses.first() else {
        return Err(Error::Configuration("a client needs an address".into()));
    };
    check(&addresses, &access)?;
    let invalid = |error| Error::Configuration(format!("{first:?} is no address: {error}"));
    let endpoint = Endpoint::from_shared(format!("http://{first}")).map_err(invalid)?;
    let endpoint = (endpoint.user_agent(USER_AGENT).map_err(invalid)?)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .http2_keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(KEEPALIVE_ANSWER_MAX);
    let endpoint = if access.is_encrypted() {
        let authority = access.server_name.as_ref().unwrap_or(first);
        let origin = format!("https://{authority}").parse();
        endpoint.origin(origin.map_err(|error| Error::Configuration(format!("{authority:?} is no name: {error}")))?)
    } else {
        endpoint
    };
    let token = access.token.clone();
    let connector = Connector::new(addresses, access);
    Ok(Channel { transport: endpoint.connect_with_connector_lazy(connector), token })
}

/// Refuses credentials that cannot be used, before anything is sent.
fn check(addresses: &[String], access: &Access) -> Result<(), Error> {
    let refuse = |problem: String| Err(Error::Configuration(problem));
    if access.is_encrypted()
        && let Err(error) = tls::config(access)
    {
        return refuse(error.to_string());
    }
    let Some(token) = &access.token else { return Ok(()) };
    if !access.is_encrypted() && !addresses.iter().all(|address| is_loopback(host(address))) {
        let addresses = addresses.join(", ");
        return refuse(format!(
            "a token would travel to {addresses} as plain text, so nothing was sent: give ca or server_name"
        ));
    }
    token.check().or_else(|problem| refuse(problem.into()))
}

/// The host in `host:port`, without brackets.
fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Checks the form of an address. Otherwise the first call would fail as if no server answered.
fn is_host_and_port(address: &str) -> bool {
    let is_foreign = |letter: char| letter.is_whitespace() || "/?#@\\".contains(letter);
    address.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && !host.contains(is_foreign) && port.parse::<u16>().is_ok_and(|port| port > 0)
    })
}

pub(crate) fn files(channel: Channel) -> FileOpsServiceClient<Channel> {
    FileOpsServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn recovery(channel: Channel) -> RecoveryServiceClient<Channel> {
    RecoveryServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn captures(channel: Channel) -> CaptureServiceClient<Channel> {
    CaptureServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn snapshots(channel: Channel) -> SnapshotServiceClient<Channel> {
    SnapshotServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn history(channel: Channel) -> HistoryServiceClient<Channel> {
    HistoryServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn trees(channel: Channel) -> TreeServiceClient<Channel> {
    TreeServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn locks(channel: Channel) -> LockServiceClient<Channel> {
    LockServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

/// Tries the addresses in turn. tonic calls it again with each call while there is no connection. A dead server, or a
/// proxy in front of it, may still accept connections. So the address used last is tried last if no byte ever came from
/// it, or if its connection was lost soon.
#[derive(Clone)]
struct Connector {
    addresses: Arc<[String]>,
    access: Arc<Access>,
    given: Arc<Mutex<Option<Given>>>,
}

/// The address that was used last.
struct Given {
    index: usize,
    at: Instant,
    /// Whether any byte came from it.
    is_heard: Arc<AtomicBool>,
}

impl Connector {
    fn new(addresses: Vec<String>, access: Access) -> Self {
        Connector { addresses: addresses.into(), access: access.into(), given: Arc::default() }
    }

    /// Connects to one address. A name may have several, for as many replicas.
    async fn open(&self, address: &str) -> io::Result<Stream> {
        let mut failure = io::ErrorKind::NotFound.into();
        for found in lookup_host(address).await? {
            let tried = timeout(CONNECT_MAX, self.open_one(host(address), found)).await;
            match tried.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
                Ok(stream) => return Ok(stream),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    async fn open_one(&self, host: &str, address: SocketAddr) -> io::Result<Stream> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true).ok();
        if !self.access.is_encrypted() {
            return Ok(Either::Left(stream));
        }
        Ok(Either::Right(Box::new(tls::encrypt(&self.access, host, stream).await?)))
    }

    /// The addresses in the order in which to try them.
    fn order(&self) -> Vec<usize> {
        let doubtful = (lock(&self.given).as_ref())
            .filter(|given| !given.is_heard.load(Relaxed) || given.at.elapsed() < KEEPALIVE + KEEPALIVE_ANSWER_MAX)
            .map(|given| given.index);
        let others = (0..self.addresses.len()).filter(|index| Some(*index) != doubtful);
        others.chain(doubtful).collect()
    }

    fn give(&self, index: usize, stream: Stream) -> Connection {
        let is_heard = Arc::new(AtomicBool::new(false));
        *lock(&self.given) = Some(Given { index, at: Instant::now(), is_heard: is_heard.clone() });
        let hear: Hear = Box::new(move |bytes| {
            if !bytes.is_empty() {
                is_heard.store(true, Relaxed);
            }
        });
        TokioIo::new(InspectReader::new(stream, hear))
    }
}

fn lock(given: &Mutex<Option<Given>>) -> MutexGuard<'_, Option<Given>> {
    given.lock().unwrap_or_else(PoisonError::into_inner)
}

type Hear = Box<dyn FnMut(&[u8]) + Send>;
type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;
type Connection = TokioIo<InspectReader<Stream, Hear>>;

impl Service<Uri> for Connector {
    type Response = Connection;
    type Error = ConnectError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, ConnectError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move {
            let mut failures = Vec::new();
            for index in connector.order() {
                let address = &connector.addresses[index];
                match connector.open(address).await {
                    Ok(stream) => return Ok(connector.give(index, stream)),
                    Err(error) => failures.push(format!("{address}: {error}")),
                }
            }
            Err(ConnectError(failures.join(", ").into()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpSocket};

    async fn listener() -> TcpListener {
        TcpListener::bind("127.0.0.1:0").await.unwrap()
    }

    fn connector<const N: usize>(addresses: [SocketAddr; N]) -> Connector {
        Connector::new(addresses.map(|it| it.to_string()).to_vec(), Access::default())
    }

    async fn peer(connector: &mut Connector) -> SocketAddr {
        peer_of(connector.call(Uri::default()).await.unwrap().inner())
    }

    fn peer_of(connection: &InspectReader<Stream, Hear>) -> SocketAddr {
        let Either::Left(stream) = connection.get_ref() else { panic!("the connection is encrypted") };
        stream.peer_addr().unwrap()
    }

    #[tokio::test]
    async fn a_malformed_address_is_named_at_once() {
        let malformed = ["", "localhost", "localhost:", ":7420", "http://localhost:7420", "localhost:7420/path"];
        for address in malformed.into_iter().chain(["a@localhost:7420", "localhost:x", "localhost:0", "a b:7420"]) {
            for addresses in [vec![address], vec!["127.0.0.1:7420", address]] {
                let refusal = connect(addresses.into_iter().map(String::from).collect(), Access::default())
                    .err()
                    .unwrap()
                    .to_string();
                assert!(refusal.starts_with(&format!("{address:?} is no address of a replica")), "{refusal}");
            }
        }
        for address in ["localhost:7420", "127.0.0.1:7420", "[::1]:7420"] {
            connect(vec![address.into()], Access::default()).unwrap();
        }
    }

    #[tokio::test]
    async fn a_token_leaves_this_machine_only_encrypted() {
        let access = || Access { token: Some("secret".into()), ..Default::default() };
        for address in ["localhost:7420", "127.0.0.1:7420", "[::1]:7420", "dns:///localhost:7420"] {
            connect(vec![address.into()], access()).unwrap();
        }
        let addresses = vec!["127.0.0.1:7420".into(), "0.0.0.0:7420".into()];
        let refusal = connect(addresses.clone(), access()).unwrap_err().to_string();
        assert!(refusal.contains("as plain text, so nothing was sent"), "{refusal}");
        connect(addresses, Access { server_name: Some("safefile.test".into()), ..access() }).unwrap();
    }

    #[tokio::test]
    async fn the_first_address_that_answers_is_used() {
        // This port is bound but does not listen, so connections are refused and no other process can take it.
        let gone = TcpSocket::new_v4().unwrap();
        gone.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let (first, second) = (listener().await, listener().await);
        let (at_first, at_second) = (first.local_addr().unwrap(), second.local_addr().unwrap());
        let mut connector = connector([gone.local_addr().unwrap(), at_first, at_second]);
        assert_eq!(peer(&mut connector).await, at_first);
        // The accepted connection keeps the port from other processes when nothing listens there any more.
        let _accepted = first.accept().await.unwrap();
        drop(first);
        assert_eq!(peer(&mut connector).await, at_second);
        assert_eq!(peer(&mut connector).await, at_second);
    }

    #[tokio::test]
    async fn an_address_that_never_answers_is_tried_last() {
        let (silent, second) = (listener().await, listener().await);
        let (at_silent, at_second) = (silent.local_addr().unwrap(), second.local_addr().unwrap());
        let mut connector = connector([at_silent, at_second]);
        let given_long_ago =
            |connector: &Connector| lock(&connector.given).as_mut().unwrap().at -= KEEPALIVE + KEEPALIVE_ANSWER_MAX;
        assert_eq!(peer(&mut connector).await, at_silent);
        // This holds even if the client notices late.
        given_long_ago(&connector);
        let mut connection = connector.call(Uri::default()).await.unwrap().into_inner();
        assert_eq!(peer_of(&connection), at_second);
        // An address that has answered is tried last only while its connection is new.
        let (mut accepted, _) = second.accept().await.unwrap();
        accepted.write_all(b"SETTINGS").await.unwrap();
        connection.read_exact(&mut [0; 8]).await.unwrap();
        lock(&connector.given).as_mut().unwrap().index = 0;
        assert_eq!(connector.order(), [1, 0]);
        given_long_ago(&connector);
        assert_eq!(connector.order(), [0, 1]);
    }
}
