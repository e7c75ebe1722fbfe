//! The replicas of a client, and the order in which it tries them.

use std::hash::{BuildHasher, RandomState};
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
    /// Gives the addresses of one name their order.
    seed: RandomState,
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
        Arc::new(Replicas { names, lookup, seed: RandomState::new(), state })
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
        if let ([_], Some(first)) = (&self.names[..], addresses.first().copied()) {
            // The clients of one name spread over its addresses, and each has the same order after each lookup. The
            // family of the first address stays in front, because the system may know that the other has no route.
            addresses.sort_by_key(|address| (address.is_ipv6() != first.is_ipv6(), self.seed.hash_one(address.ip())));
        }
        addresses.dedup();
        let replicas = addresses.into_iter().map(|address| Replica { name: name.clone(), address });
        self.state().found[index] = replicas.collect();
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    async fn first_of_each_client(names: &[&str]) -> HashSet<SocketAddr> {
        let found = ["127.0.0.2:1", "127.0.0.3:1", "[::1]:1"].map(|it| it.parse().unwrap());
        let lookup: Lookup = Arc::new(move |_| Box::pin(async move { Ok(found.to_vec()) }));
        let mut firsts = HashSet::new();
        for _ in 0..100 {
            let replicas = Replicas::new(names.iter().map(|it| it.to_string()).collect(), lookup.clone());
            for index in 0..names.len() {
                replicas.clone().look_up(index).await.unwrap();
            }
            firsts.insert(replicas.in_order()[0].address);
        }
        firsts
    }

    #[tokio::test]
    async fn only_the_clients_of_one_name_spread_over_the_addresses_of_its_first_family() {
        assert_eq!(first_of_each_client(&["a:1"]).await.len(), 2);
        assert_eq!(first_of_each_client(&["a:1", "b:1"]).await.len(), 1);
    }
}
