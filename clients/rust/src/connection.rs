use std::net::IpAddr;
use std::time::Duration;

use tokio::runtime::Handle;
use tonic::transport::Endpoint;

use crate::access::Access;
use crate::channel::Channel;
use crate::connector::Connector;
use crate::failover::Failover;
use crate::replicas::{Lookup, Replicas, system_lookup};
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
/// How many bytes the server may send ahead of the reader, on one stream and on all together. The sum is the largest
/// that HTTP/2 allows, so that paused downloads and watches do not block other calls.
const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;
/// What a name has in front that has an address for each replica.
const DNS: &str = "dns:///";
const USER_AGENT: &str = concat!("safefile-rust/", env!("CARGO_PKG_VERSION"));

/// Connects to the first address that answers, at the first call and again when the connection is lost.
pub(crate) fn connect(addresses: Vec<String>, access: Access) -> Result<Channel, Error> {
    connect_by(system_lookup(), addresses, access)
}

pub(crate) fn connect_by(lookup: Lookup, mut addresses: Vec<String>, access: Access) -> Result<Channel, Error> {
    // The whole list comes first, since a comma may have split a password.
    if addresses.iter().any(|address| address.contains(['@', '='])) {
        let form = "an address of a replica has the form host:port, without a user, a password or a query";
        return Err(Error::Configuration(format!("{form}; the given one is not shown, because it may hold a secret")));
    }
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
    let connector = Connector { replicas: Replicas::new(addresses, lookup), endpoint, access };
    Ok(Channel::new(Failover::new(connector, Handle::current())))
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
pub(crate) fn host(address: &str) -> &str {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_that_may_hold_a_secret_is_not_shown() {
        for text in ["https://me:hunter2@localhost:1", "dns:///me:hunter2,x@localhost:1", "localhost:1?token=hunter2"] {
            let refusal = connect(text.split(',').map(String::from).collect(), Access::default()).unwrap_err();
            assert!(!refusal.to_string().contains("hunter2"), "{refusal}");
        }
    }

    #[tokio::test]
    async fn a_malformed_address_is_named_at_once() {
        let malformed = ["", "localhost", "localhost:", ":7420", "http://localhost:7420", "localhost:7420/path"];
        for address in malformed.into_iter().chain(["localhost:x", "localhost:0", "a b:7420"]) {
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
}
