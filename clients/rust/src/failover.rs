//! Keeps a client at one replica while that works, and moves it to the next one when that is unavailable or silent.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::connector::{Connection, Connector, Peer};
use crate::silence::SILENT_AFTER;

/// The result of one attempt to connect, which all waiting calls share. None while it is under way.
type Connecting = watch::Receiver<Option<Result<Connection, String>>>;

pub(crate) struct Failover {
    pub(crate) connector: Arc<Connector>,
    /// The runtime in which the client was made. That of a call may end before the client does.
    pub(crate) runtime: Handle,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Where new calls go.
    present: Option<Connecting>,
    count: u64,
}

impl State {
    fn retire(&mut self, peer: &Arc<Peer>) {
        self.present.take_if(|present| matches!(&*present.borrow(), Some(Ok(it)) if Arc::ptr_eq(&it.peer, peer)));
    }
}

impl Failover {
    pub(crate) fn new(connector: Connector, runtime: Handle) -> Arc<Self> {
        Arc::new(Failover { connector: Arc::new(connector), runtime, state: Mutex::default() })
    }

    /// How many failovers there have been.
    pub(crate) fn count(&self) -> u64 {
        self.state().count
    }

    /// The connection for a new call. There is no reconnect backoff: a replica that has come back is found at once.
    pub(crate) async fn connection(self: &Arc<Self>) -> Result<Connection, String> {
        let mut connecting = self.present();
        let done = connecting.wait_for(Option::is_some).await.ok().and_then(|done| done.clone());
        done.unwrap_or_else(|| Err("the tokio runtime in which the client was made has ended".into()))
    }

    /// Gives new calls another connection, which may lead to the same replica.
    pub(crate) fn retire(&self, peer: &Arc<Peer>) {
        self.state().retire(peer);
    }

    /// Sends new calls to the next replica. Calls under way go on, and those that fail together cause one failover.
    pub(crate) fn leave(&self, peer: &Arc<Peer>) {
        let mut state = self.state();
        if self.connector.replicas.count() > 1 && !peer.has_failed.swap(true, Relaxed) {
            self.connector.replicas.demote(&peer.replica);
            state.count += 1;
            state.retire(peer);
        }
    }

    fn present(self: &Arc<Self>) -> Connecting {
        let mut state = self.state();
        state.present.take_if(|present| match &*present.borrow() {
            Some(Ok(connection)) => connection.peer.socket.closed.is_cancelled(),
            Some(Err(_)) => true,
            None => false,
        });
        state.present.get_or_insert_with(|| self.connect()).clone()
    }

    /// Connects in a task, which goes on when a call's short deadline ends.
    fn connect(self: &Arc<Self>) -> Connecting {
        let (sender, connecting) = watch::channel(None);
        let (failover, connector) = (Arc::downgrade(self), self.connector.clone());
        self.runtime.spawn(async move {
            let done = connector.pick_first().await;
            if let Ok(connection) = &done
                && connector.replicas.count() > 1
            {
                tokio::spawn(abort_when_silent(failover, connector, connection.peer.clone()));
            }
            sender.send_replace(Some(done));
        });
        connecting
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs until the connection closes, also after the client has left the replica.
async fn abort_when_silent(failover: Weak<Failover>, connector: Arc<Connector>, peer: Arc<Peer>) {
    let silent = peer.silence.silent(|| connector.probe(&peer.replica));
    if peer.socket.closed.run_until_cancelled(silent).await.is_none() {
        return;
    }
    if let Some(failover) = failover.upgrade() {
        failover.leave(&peer);
    }
    peer.socket.abort(format!("the replica at {} was silent for {} ms", peer.replica, SILENT_AFTER.as_millis()));
}
