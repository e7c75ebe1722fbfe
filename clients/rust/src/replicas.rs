//! The replicas of a client, and the order in which it tries them.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, io};

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::net::lookup_host;
use tokio::time::{Instant, sleep_until};

/// How long a lookup may delay a connection when addresses are known already. A failover must work while DNS does not.
const LOOKUP_WAIT_MAX: Duration = Duration::from_millis(250);

/// Finds the IP addresses of a `host:port`.
pub(crate) type Lookup = Arc<dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> + Send + Sync>;

pub(crate) fn system_lookup() -> Lookup {
    Arc::new(|name| Box::pin(async { Ok(lookup_host(name).await?.collect()) }))
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Replica {
    /// The `host:port` that the caller gave.
    pub(crate) name: String,
    pub(crate) address: SocketAddr,
}

impl fmt::Display for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Replica { name, address } = self;
        if name.parse() == Ok(*address) { f.write_str(name) } else { write!(f, "{name} ({address})") }
    }
}

pub(crate) struct Replicas {
    names: Vec<String>,
    lookup: Lookup,
    state: Mutex<State>,
}

struct State {
    /// For each name, the result of its last successful lookup.
    found: Vec<Vec<Replica>>,
    /// The most recent failure is last.
    failed: Vec<Replica>,
}

impl Replicas {
    pub(crate) fn new(names: Vec<String>, lookup: Lookup) -> Arc<Self> {
        let state = Mutex::new(State { found: vec![Vec::new(); names.len()], failed: Vec::new() });
        Arc::new(Replicas { names, lookup, state })
    }

    /// The length of the list, or the number of IP addresses of the only name.
    pub(crate) fn count(&self) -> usize {
        match &self.state().found[..] {
            [only] => only.len(),
            list => list.len(),
        }
    }

    /// Puts a replica last in the order.
    pub(crate) fn demote(&self, replica: &Replica) {
        let State { found, failed } = &mut *self.state();
        failed.retain(|each| each != replica && found.iter().any(|replicas| replicas.contains(each)));
        failed.push(replica.clone());
    }

    pub(crate) fn in_order(&self) -> Vec<Replica> {
        let State { found, failed } = &*self.state();
        let mut replicas = found.concat();
        // In a list, all IP addresses of a name may belong to the one replica that has failed.
        replicas.sort_by_key(|replica| {
            (failed.iter().rposition(|each| each.name == replica.name), failed.iter().position(|each| each == replica))
        });
        replicas
    }

    /// Looks all names up, and returns the failures. A slow lookup goes on, and serves the next connection.
    pub(crate) async fn refresh(self: &Arc<Self>) -> Vec<String> {
        let end = Instant::now() + LOOKUP_WAIT_MAX;
        let mut lookups: FuturesUnordered<_> =
            (0..self.names.len()).map(|index| tokio::spawn(self.clone().look_up(index))).collect();
        let mut failures = Vec::new();
        while !lookups.is_empty() {
            tokio::select! {
                biased;
                Some(done) = lookups.next() => failures.extend(done.ok().and_then(Result::err)),
                () = sleep_until(end), if !self.in_order().is_empty() => break,
            }
        }
        failures
    }

    async fn look_up(self: Arc<Self>, index: usize) -> Result<(), String> {
        let name = &self.names[index];
        let mut addresses = (self.lookup)(name.clone()).await.map_err(|error| format!("{name}: {error}"))?;
        addresses.dedup();
        let replicas = addresses.into_iter().map(|address| Replica { name: name.clone(), address });
        self.state().found[index] = replicas.collect();
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
