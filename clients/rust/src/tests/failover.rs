//! These tests start their own servers.

use std::future::{pending, ready};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use h2::server::SendResponse;
use h2::{Ping, Reason};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tonic::Code;
use tonic::codegen::http::Response;

use crate::connection::{connect_by, files, locks};
use crate::replica_version::{VERSION, VERSION_HEADER};
use crate::replicas::Lookup;
use crate::script::Script;
use crate::{Client, v1};

/// The addresses of the client's name. While there is none, a lookup never answers. Addresses that differ
/// only in their port keep their order.
type Dns = Arc<Mutex<Vec<SocketAddr>>>;

pub(super) fn client_of(addresses: &[SocketAddr]) -> (Client, Dns) {
    let dns = Arc::new(Mutex::new(addresses.to_vec()));
    let records = dns.clone();
    let lookup: Lookup = Arc::new(move |_| match &records.lock().unwrap()[..] {
        [] => pending().boxed(),
        found => ready(Ok(found.to_vec())).boxed(),
    });
    let name = "dns:///safefile.test:7420";
    let mut client = Client::new(name).unwrap();
    client.caller.channel = connect_by(lookup, vec![name.into()], Default::default()).unwrap();
    (client, dns)
}

pub(super) async fn healthy() -> Script {
    Script::new(|_| Ok(Vec::new())).await
}

pub(super) async fn unavailable() -> Script {
    Script::new(|_| Err(Code::Unavailable)).await
}

/// A call by a generated stub, which is not repeated.
pub(super) async fn call_once(client: &Client) -> Code {
    let answer = locks(client.channel()).release_lock(v1::ReleaseLockRequest::default()).await;
    answer.map_or_else(|status| status.code(), |_| Code::Ok)
}

#[tokio::test]
async fn calls_that_fail_together_move_to_the_next_address_of_a_name() {
    let servers = [unavailable().await, healthy().await, healthy().await];
    let (client, _) = client_of(&servers.each_ref().map(|it| it.address));
    let (locks, options) = (client.locks(), Default::default());
    try_join_all((0..10).map(|_| locks.release("l", &options))).await.unwrap();
    assert_eq!(call_once(&client).await, Code::Ok);
    assert_eq!(servers.map(|it| it.calls()), [10, 11, 0]);
    assert_eq!(client.caller.channel.failover.count(), 1);
}

#[tokio::test]
async fn a_failover_looks_the_name_up_and_works_without_dns() {
    let servers = [unavailable().await, unavailable().await, healthy().await];
    let (client, dns) = client_of(&[servers[0].address, servers[1].address]);
    assert_eq!(call_once(&client).await, Code::Unavailable);
    dns.lock().unwrap().clear();
    assert_eq!(call_once(&client).await, Code::Unavailable);
    dns.lock().unwrap().extend(servers.iter().map(|it| it.address));
    assert_eq!(call_once(&client).await, Code::Ok);
    assert_eq!(servers.map(|it| it.calls()), [1, 1, 1]);
}

#[tokio::test]
async fn an_address_that_accepts_and_says_nothing_gets_no_call() {
    let frozen = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (client, _) = client_of(&[frozen.local_addr().unwrap(), healthy().await.address]);
    assert_eq!(call_once(&client).await, Code::Ok);
}

#[tokio::test]
async fn a_call_after_goaway_goes_to_the_next_replica_and_an_open_stream_goes_on() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (client, _) = client_of(&[listener.local_addr().unwrap(), healthy().await.address]);
    let (sender, drained) = oneshot::channel();
    tokio::spawn(async move {
        let mut connection = h2::server::handshake(listener.accept().await.unwrap().0).await.unwrap();
        drop(listener);
        let (_request, mut response) = connection.accept().await.unwrap().unwrap();
        let head = Response::builder().header(VERSION_HEADER, VERSION).body(()).unwrap();
        let stream = response.send_response(head, false).unwrap();
        let mut pings = connection.ping_pong().unwrap();
        connection.graceful_shutdown();
        tokio::join!(connection.accept(), async {
            // The answer to the ping shows that the client has read the GOAWAY.
            pings.ping(Ping::opaque()).await.unwrap();
            sender.send(stream).unwrap();
        })
    });
    let mut watch = files(client.channel()).watch_files(v1::WatchFilesRequest::default()).await.unwrap().into_inner();
    let mut stream = drained.await.unwrap();
    assert_eq!(call_once(&client).await, Code::Ok);
    stream.send_data(Bytes::from_static(&[0; 5]), false).unwrap();
    assert!(watch.message().await.unwrap().is_some());
}

#[tokio::test]
async fn each_kind_of_broken_call_is_unavailable_and_fails_over() {
    fn proxy_error(response: &mut SendResponse<Bytes>) {
        let head = Response::builder().status(502).body(()).unwrap();
        response.send_response(head, false).unwrap().send_data("<html></html>".into(), true).unwrap();
    }
    for fault in ["refused", "goaway", "killed", "no status", "proxy"] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (client, _) = client_of(&[listener.local_addr().unwrap(), healthy().await.address]);
        tokio::spawn(async move {
            let mut connection = h2::server::handshake(listener.accept().await.unwrap().0).await.unwrap();
            let (_request, mut response) = connection.accept().await.unwrap().unwrap();
            match fault {
                "refused" => response.send_reset(Reason::REFUSED_STREAM),
                "goaway" => connection.abrupt_shutdown(Reason::NO_ERROR),
                "no status" => drop(response.send_response(Response::new(()), true)),
                "proxy" => proxy_error(&mut response),
                _ => return,
            }
            connection.accept().await;
        });
        assert_eq!(call_once(&client).await, Code::Unavailable, "{fault}");
        assert_eq!(client.caller.channel.failover.count(), 1, "{fault}");
        assert_eq!(call_once(&client).await, Code::Ok, "{fault}");
    }
}
