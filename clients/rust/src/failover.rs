//! Keeps a client at one replica while that works, and moves it to the next one when that is unavailable or silent.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::transport;

use crate::connector::{Connection, Connector, Peer};
use crate::health_check;
use crate::silence::{PATIENCE, TICK};

/// On a slow link a health check waits behind other bytes. So the patience doubles after each failover at the only
/// address, and is reset after this time.
const PATIENCE_KEPT: Duration = Duration::from_secs(30);
/// The least time between failovers at the only address, so that refused calls cause no flood of connections.
const LEAVE_PAUSE: Duration = Duration::from_millis(250);
const CLOSED: &str = "the client was closed";

/// The result of one attempt to connect, which all waiting calls share. None while it is under way.
type Connecting = watch::Receiver<Option<Result<Connection, String>>>;

pub(crate) struct Failover {
    pub(crate) connector: Arc<Connector>,
    /// The runtime in which the client was made. That of a call may end before the client does.
    pub(crate) runtime: Handle,
    pub(crate) closed: CancellationToken,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Where new calls go.
    present: Option<Connecting>,
    count: u64,
    has_connected: bool,
    left_at: Option<Instant>,
    /// A raised patience, and when it was raised.
    patience: Option<(Duration, Instant)>,
}

impl State {
    fn retire(&mut self, peer: &Arc<Peer>) {
        self.present.take_if(|present| matches!(&*present.borrow(), Some(Ok(it)) if Arc::ptr_eq(&it.peer, peer)));
    }
}

impl Failover {
    pub(crate) fn new(connector: Connector, runtime: Handle) -> Arc<Self> {
        Arc::new(Failover {
            connector: Arc::new(connector),
            runtime,
            closed: CancellationToken::new(),
            state: Mutex::default(),
        })
    }

    pub(crate) fn close(&self) {
        self.closed.cancel();
        self.state().present = None;
    }

    /// Whether the client has ever reached a replica.
    pub(crate) fn has_connected(&self) -> bool {
        self.state().has_connected
    }

    /// How many failovers there have been.
    pub(crate) fn count(&self) -> u64 {
        self.state().count
    }

    /// The connection for a new call. There is no reconnect backoff: a replica that has come back is found at once.
    pub(crate) async fn connection(self: &Arc<Self>) -> Result<Connection, String> {
        if self.closed.is_cancelled() {
            return Err(CLOSED.into());
        }
        let mut connecting = self.present();
        let done = connecting.wait_for(Option::is_some).await.ok().and_then(|done| done.clone());
        done.unwrap_or_else(|| Err("the tokio runtime in which the client was made has ended".into()))
    }

    /// Gives new calls another connection, which may lead to the same replica.
    pub(crate) fn retire(&self, peer: &Arc<Peer>) {
        self.state().retire(peer);
    }

    /// Sends new calls to the next replica, or to a new connection of the only address. Calls under way go on, and
    /// those that fail together cause one failover.
    pub(crate) fn leave(&self, peer: &Arc<Peer>) {
        let mut state = self.state();
        let is_due = self.connector.replicas.count() > 1 || state.left_at.is_none_or(|it| it.elapsed() >= LEAVE_PAUSE);
        if is_due && !peer.has_failed.swap(true, Relaxed) {
            state.left_at = Some(Instant::now());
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
                && let Some(failover) = failover.upgrade()
            {
                failover.monitor(connection);
            }
            sender.send_replace(Some(done));
        });
        connecting
    }

    /// Runs until the connection closes, also after the client has left it.
    fn monitor(self: &Arc<Self>, connection: &Connection) {
        self.state().has_connected = true;
        let (peer, closed) = (connection.peer.clone(), self.closed.clone());
        let silent = leave_when_silent(
            Arc::downgrade(self),
            self.connector.clone(),
            peer.clone(),
            Arc::downgrade(&connection.transport),
        );
        self.runtime.spawn(async move {
            tokio::select! {
                () = peer.socket.closed.cancelled() => {}
                () = closed.cancelled() => peer.socket.abort(CLOSED.into()),
                Some(()) = silent => peer.socket.abort(format!("the replica at {} was silent", peer.replica)),
            }
        });
    }

    fn patience(&self) -> Duration {
        self.state()
            .patience
            .filter(|(_, since)| since.elapsed() < PATIENCE_KEPT)
            .map_or(PATIENCE, |(raised, _)| raised)
    }

    /// Goes on with the connection that has answered: a balancer may give yet another one to the dead replica.
    fn replace(self: &Arc<Self>, silent: &Arc<Peer>, connection: Connection, patience: Duration) {
        self.monitor(&connection);
        let mut state = self.state();
        state.patience = Some((patience.saturating_mul(2), Instant::now()));
        state.retire(silent);
        state.present.get_or_insert_with(|| watch::channel(Some(Ok(connection))).1);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// None when the connection is no longer in use. The weak references let a dropped client close it.
async fn leave_when_silent(
    failover: Weak<Failover>,
    connector: Arc<Connector>,
    peer: Arc<Peer>,
    transport: Weak<transport::Channel>,
) -> Option<()> {
    loop {
        peer.silence.quiet().await;
        if connector.replicas.count() > 1 {
            if peer.silence.is_silent(connector.probe(&peer.replica)).await {
                break;
            }
            continue;
        }
        let patience = failover.upgrade()?.patience();
        let same = health_check::answered((*transport.upgrade()?).clone());
        peer.socket.has_progress.store(false, Relaxed);
        let is_over = || peer.socket.has_progress.load(Relaxed) || transport.strong_count() == 0;
        let fresh = async {
            // A healthy replica answers `same` first, so an idle watch costs no connections.
            tokio::time::sleep(TICK).await;
            connector.answering().await
        };
        if let Some(connection) = peer.silence.replacement(same, fresh, patience, is_over).await {
            failover.upgrade()?.replace(&peer, connection, patience);
            break;
        }
    }
    failover.upgrade()?.leave(&peer);
    Some(())
}
