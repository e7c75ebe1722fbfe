use std::fmt;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::acquisition::releasing;
use crate::error::{Error, ServiceError};
use crate::lock_scope::{LockScope, ScopedLock};
use crate::locks::Locks;
use crate::options::CallOptions;
use crate::own_locks::Fencing;
use crate::{Result, v1};

/// The pause after a failed renewal. Renewals are repeated until the lock expires.
const RETRY: Duration = Duration::from_millis(200);
/// How long a renewal may take, unless a sixth of the time to live is longer. A silent replica behind a proxy must not
/// use up the time of the lock.
const ATTEMPT_MAX: Duration = Duration::from_secs(5);
/// Limits the time to live that a server may name, so that no calculation of time overflows.
const TTL_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// A client lock that is renewed until it is released. Dropping it releases it in the background;
/// [`release`](HeldLock::release) waits for that.
#[must_use = "a lock is released when it is dropped"]
pub struct HeldLock {
    locks: Locks,
    scoped: Arc<ScopedLock>,
    state: Arc<State>,
    renewing: JoinHandle<()>,
    is_released: bool,
}

struct State {
    lost: CancellationToken,
    term: Mutex<Term>,
}

struct Term {
    /// When the lock expires unless it is renewed.
    ends_at: Instant,
    /// The error of the last renewal that failed.
    failure: Option<Box<ServiceError>>,
}

impl State {
    fn term(&self) -> MutexGuard<'_, Term> {
        self.term.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the lock is lost. Compares the clock, too, and cancels the token: the lock may expire while no task
    /// runs.
    fn is_lost(&self) -> bool {
        let has_ended = Instant::now() >= self.term().ends_at;
        if has_ended {
            self.lost.cancel();
        }
        self.lost.is_cancelled()
    }
}

impl HeldLock {
    /// `asked_at` is when the last renewal was requested. The lock lasts for at least `ttl` from then on.
    pub(crate) fn new(locks: Locks, scoped: Arc<ScopedLock>, ttl: Duration, asked_at: Instant) -> Self {
        let ttl = ttl.min(TTL_MAX);
        let term = Term { ends_at: asked_at + ttl, failure: None };
        let state =
            Arc::new(State { lost: locks.caller.channel.failover.closed.child_token(), term: Mutex::new(term) });
        scoped.lost.get_or_init(|| state.lost.clone());
        let renewing = tokio::spawn(renew(locks.clone(), scoped.lock.lock_id.clone(), ttl, state.clone()));
        HeldLock { locks, scoped, state, renewing, is_released: false }
    }

    /// The lock as it was when it was acquired.
    pub fn lock(&self) -> &v1::Lock {
        &self.scoped.lock
    }

    /// Runs `work` so that the lock fences each of its changes through this client and its clones, whatever the path.
    /// Once the lock is lost they fail with `LOCK_LOST`; once it is released in order they go on without it.
    ///
    /// A spawned task does not inherit the scope. `tokio::spawn(held.scope(work))` gives it all enclosing locks.
    /// Once the lock is lost, the changes of other tasks through this client fail, too, until `work` ends.
    pub fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        let (outer, scoped) = (LockScope::current(), self.scoped.clone());
        // Each layer would hold a copy of `work`, and nested locks would overflow the stack of a debug build.
        let work = Box::pin(work);
        let own_locks = self.locks.caller.own_locks.clone();
        async move {
            let _block = own_locks.in_block(scoped.clone());
            outer.and_current().with(scoped).run(work).await
        }
    }

    /// Pass this as `lock_id` to changes that are made under the lock, but outside its [`scope`](Self::scope).
    pub fn lock_id(&self) -> &str {
        &self.scoped.lock.lock_id
    }

    /// The fencing token of the exclusive paths, which all have the same. It rises with every exclusive holder.
    pub fn fencing_token(&self) -> i64 {
        self.lock().targets.iter().map(|held| held.fencing_token).max().unwrap_or(0)
    }

    /// A token that is cancelled when the lock is lost, or may be. Pass it as `cancel` to the calls made under the
    /// lock.
    pub fn lost(&self) -> CancellationToken {
        self.state.is_lost();
        self.state.lost.child_token()
    }

    /// Whether the lock is lost, or may be.
    pub fn is_lost(&self) -> bool {
        self.state.is_lost()
    }

    /// Why the lock is lost. None while it is held.
    pub fn error(&self) -> Option<Error> {
        self.is_lost().then(|| Error::LockLost {
            lock_id: self.scoped.lock.lock_id.clone(),
            cause: self.state.term().failure.clone(),
        })
    }

    /// Releases the lock. Returns false when it had ended before.
    pub async fn release(mut self) -> Result<bool> {
        self.stop();
        let released = self.locks.release(&self.scoped.lock.lock_id, &releasing()).await;
        // Set only now: if the caller drops this future earlier, dropping the lock makes the release.
        self.is_released = true;
        released
    }

    /// From now on the lock is also lost when a call fails because it has ended. It fences other tasks until the result
    /// is dropped.
    pub(crate) fn leading(&self) -> Fencing {
        self.scoped.lead_lost.get_or_init(|| self.state.lost.clone());
        self.locks.caller.own_locks.leading(self.scoped.clone())
    }

    fn stop(&self) {
        self.renewing.abort();
        self.scoped.is_dropped.store(true, SeqCst);
        if self.is_lost() {
            // So the lock stays in its scope, whatever the service answers to the release.
            self.locks.caller.own_locks.forget(self.lock_id());
        }
    }
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        self.stop();
        if self.is_released {
            return;
        }
        // Without a runtime the lock expires by itself.
        if let Ok(runtime) = Handle::try_current() {
            let (locks, lock_id) = (self.locks.clone(), self.scoped.lock.lock_id.clone());
            runtime.spawn(async move { locks.release(&lock_id, &releasing()).await.ok() });
        }
    }
}

impl fmt::Debug for HeldLock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HeldLock").field("lock", &self.scoped.lock).field("is_lost", &self.is_lost()).finish()
    }
}

/// Renews the lock after each third of its time to live, until it is lost.
async fn renew(locks: Locks, lock_id: String, ttl: Duration, state: Arc<State>) {
    let mut ends_at = state.term().ends_at;
    let mut next_at = Instant::now() + ttl / 3;
    loop {
        state.lost.run_until_cancelled(sleep_until(next_at.min(ends_at))).await;
        let asked_at = Instant::now();
        if state.is_lost() {
            return;
        }
        let deadline = (ends_at - asked_at).min(ATTEMPT_MAX.max(ttl / 6));
        let options = CallOptions { deadline: Some(deadline), ..Default::default() };
        let failure = match locks.renew(&lock_id, Some(ttl), &options).await {
            Ok(_) => {
                ends_at = asked_at + ttl;
                next_at = asked_at + ttl / 3;
                None
            }
            Err(error) => {
                next_at = Instant::now() + RETRY;
                Some(error)
            }
        };
        let is_lost = failure.as_ref().is_some_and(|error| error.is_reason("LOCK_LOST"));
        let failure = failure.and_then(|error| match error {
            Error::Service(error) => Some(error),
            _ => None,
        });
        *state.term() = Term { ends_at, failure };
        if is_lost {
            return state.lost.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::Script;
    use futures_util::FutureExt;
    use prost::Message;

    fn lock() -> Arc<ScopedLock> {
        let lock = v1::Lock { lock_id: "l".into(), ..Default::default() };
        Arc::new(ScopedLock { lock, ..Default::default() })
    }

    #[tokio::test]
    async fn a_lock_that_ran_out_is_lost_before_anything_runs() {
        let script = Script::new(|_| Err(tonic::Code::Unavailable)).await;
        let asked_at = Instant::now() - Duration::from_millis(20);
        let held = HeldLock::new(script.client.locks(), lock(), Duration::from_millis(10), asked_at);
        // This test awaits nothing, so the task that renews the lock could not run.
        let told = held.lost();
        assert!(held.is_lost() && told.is_cancelled());
        assert!(matches!(held.error(), Some(Error::LockLost { cause: None, .. })));
        assert!(held.error().unwrap().is_reason("LOCK_LOST"));
        let lasting = HeldLock::new(script.client.locks(), lock(), Duration::from_secs(60), Instant::now());
        assert!(!lasting.is_lost() && lasting.error().is_none());
    }

    #[tokio::test]
    async fn no_moment_overflows() {
        let script = Script::new(|_| Err(tonic::Code::Unavailable)).await;
        let held = HeldLock::new(script.client.locks(), lock(), Duration::MAX, Instant::now());
        tokio::task::yield_now().await;
        assert!(!held.is_lost() && !held.renewing.is_finished());
    }

    #[tokio::test]
    async fn a_release_that_nobody_waits_for_is_made() {
        let mut script = Script::new(|_| Ok(v1::ReleaseLockResponse { released: true }.encode_to_vec())).await;
        let held = HeldLock::new(script.client.locks(), lock(), Duration::from_secs(60), Instant::now());
        // The future is dropped before the call was sent.
        assert!(held.release().now_or_never().is_none());
        script.called("ReleaseLock").await;
    }
}
