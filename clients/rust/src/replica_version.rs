//! Replicas are upgraded first. An older one may ignore a field of a request, so the client takes no answer from it.

use tonic::Status;
use tonic::codegen::http::HeaderMap;

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The header in which a replica names its version, before the first message of an answer.
pub(crate) const VERSION_HEADER: &str = "safefile-version";

pub(crate) fn is_outdated(method: &str, headers: &HeaderMap) -> bool {
    let release = headers.get(VERSION_HEADER).and_then(|version| release_of(version.to_str().ok()?));
    // Any replica may tell its health and its version.
    method.starts_with("/safefile.") && !method.ends_with("/GetVersion") && release < release_of(VERSION)
}

/// Takes the place of a message from an older replica.
pub(crate) fn outdated() -> Status {
    Status::failed_precondition(format!(
        "The replica is older than this client ({VERSION}), or a proxy drops its header {VERSION_HEADER}. \
         Upgrade the replicas first. The replica may have carried out the call."
    ))
}

fn release_of(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}
