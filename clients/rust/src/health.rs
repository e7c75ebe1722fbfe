//! What a replica can do at present.

use tonic::{Request, Response};

use crate::health_check::check;
use crate::{CallOptions, Channel, Client, Result};

/// The result of [`Client::health`]. A field is None when the health service does not know its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// The replica answers calls.
    pub serving: Option<bool>,
    /// It can take changes: `safefile.changes`.
    pub takes_changes: Option<bool>,
    /// It can read its store: `safefile.store`.
    pub store_reads: Option<bool>,
    /// Committed changes are published as live files: `safefile.publication`.
    pub published: Option<bool>,
}

impl Client {
    /// Asks the present replica for its health, by `grpc.health.v1`.
    pub async fn health(&self, options: &CallOptions) -> Result<Health> {
        // The checks are repeated together, so that a repeat does not mix the answers of two replicas.
        let stub = |channel: Channel, request: Request<()>| async move {
            let ask = |name| check(channel.clone(), name, request.metadata().clone());
            let (serving, takes_changes, store_reads, published) =
                tokio::try_join!(ask(""), ask("safefile.changes"), ask("safefile.store"), ask("safefile.publication"))?;
            Ok(Response::new(Health { serving, takes_changes, store_reads, published }))
        };
        self.call((), options, stub).await
    }
}
