//! The held locks that enclose a future.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};

use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::v1;

tokio::task_local! {
    static SCOPE: LockScope;
}

/// A held lock as its scope sees it.
#[derive(Default)]
pub(crate) struct ScopedLock {
    pub(crate) client_id: Uuid,
    pub(crate) lock: v1::Lock,
    pub(crate) session: String,
    /// The ids of the enclosing locks whose guards were gone when this one was taken. They no longer fence within this
    /// one, so a task that has outlived a lost lock can become the leader again.
    pub(crate) superseded: Vec<String>,
    /// The service has confirmed the release. A lost lock is never released: changes must fail, not go on without it.
    pub(crate) is_released: AtomicBool,
    /// The `HeldLock` is gone.
    pub(crate) is_dropped: AtomicBool,
    /// Is cancelled once the lock is known to be lost.
    pub(crate) lost: OnceLock<CancellationToken>,
    /// Set for the lock of a leader. Cancelling it marks the lock as lost.
    pub(crate) lead_lost: OnceLock<CancellationToken>,
}

/// The locks of all clients, the innermost first.
#[derive(Clone, Default)]
pub(crate) struct LockScope(Vec<Arc<ScopedLock>>);

impl LockScope {
    /// The scope of the future that is being polled.
    pub(crate) fn current() -> Self {
        SCOPE.try_with(Clone::clone).unwrap_or_default()
    }

    /// Adds the current locks to a scope that was captured earlier, or in another task.
    pub(crate) fn and_current(mut self) -> Self {
        let LockScope(current) = LockScope::current();
        self.0.retain(|each| !current.iter().any(|it| Arc::ptr_eq(it, each)));
        self.0.extend(current);
        self
    }

    pub(crate) fn with(mut self, inner: Arc<ScopedLock>) -> Self {
        self.0.retain(|each| {
            !Arc::ptr_eq(each, &inner)
                && !each.is_released.load(SeqCst)
                && !inner.superseded.contains(&each.lock.lock_id)
        });
        self.0.insert(0, inner);
        self
    }

    pub(crate) fn run<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        SCOPE.scope(self, work)
    }

    /// The locks that fence the changes of one client.
    pub(crate) fn of(mut self, client_id: Uuid) -> Vec<Arc<ScopedLock>> {
        self.0.retain(|each| each.client_id == client_id && !each.is_released.load(SeqCst));
        self.0
    }
}
