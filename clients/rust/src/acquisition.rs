//! The wait for a lock, over all its attempts.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::{Code, Request};

use crate::call::{CallContext, far};
use crate::change::{duration, present};
use crate::connection::locks;
use crate::{CallOptions, Error, LockOptions, Locks, Result, v1};

/// The short first term of a lock. A caller that never gets the answer blocks others only so long.
const FIRST_TTL: Duration = Duration::from_secs(3);
/// How often a lock that expired before its first renewal is acquired again, even when the wait is over.
const REPEATS_MIN: u32 = 2;
/// How long the release of a held lock or a [`LockGuard`] may take. The lock would also expire.
const RELEASE_MAX: Duration = Duration::from_secs(10);
/// How long a failed call waits for the release of its request, so that a program that exits then has sent it.
const ABANDON_WAIT: Duration = Duration::from_millis(250);

pub(crate) struct Acquisition<'a> {
    locks: &'a Locks,
    options: &'a LockOptions,
    request: v1::AcquireLockRequest,
    end: Instant,
    wait_end: Instant,
    is_repeat: AtomicBool,
}

/// A lock that lasts for at least `ttl` from `asked_at` on, if it was renewed.
pub(crate) struct Acquired {
    pub(crate) lock: v1::Lock,
    pub(crate) ttl: Duration,
    pub(crate) asked_at: Instant,
}

impl<'a> Acquisition<'a> {
    pub(crate) fn new(locks: &'a Locks, request: v1::AcquireLockRequest, options: &'a LockOptions) -> Self {
        let end = far(locks.caller.deadline(&options.call, options.lock_wait));
        Acquisition {
            locks,
            options,
            request,
            end,
            wait_end: options.lock_wait.map_or(end, far),
            is_repeat: false.into(),
        }
    }

    /// Acquires the lock, and renews it if it has a short first term, or if its answer was late.
    pub(crate) async fn confirmed(mut self) -> Result<Acquired> {
        // Another call may hold the lock of a request id that the caller has chosen.
        self.request.releases_unanswered = self.options.request_id.is_none();
        let mut repeats = 0;
        loop {
            self.request.first_ttl = Some(duration(FIRST_TTL * 2_u32.saturating_pow(repeats)));
            let sent_at = Instant::now();
            let request_id = self.request.releases_unanswered.then(|| self.request.request_id.clone());
            let mut guard = RequestGuard { locks: self.locks, request_id };
            let answer = self.send().await;
            if answer.as_ref().is_err_and(is_unanswered)
                && let Some(release) = guard.abandon()
            {
                tokio::time::timeout(ABANDON_WAIT, release).await.ok();
            }
            guard.request_id = None;
            let answer = answer?;
            let (lock, asked_at) = (present(answer.lock)?, Instant::now());
            let ttl: Duration = present(answer.ttl)?.try_into().unwrap_or_default();
            let remaining: Duration = lock.remaining.unwrap_or_default().try_into().unwrap_or_default();
            // The term began at an unknown time after the request was sent.
            if remaining >= ttl && asked_at - sent_at <= ttl / 10 {
                self.locks.caller.own_locks.note(&lock);
                return Ok(Acquired { lock, ttl, asked_at: sent_at });
            }
            match self.renew(lock.lock_id, ttl).await {
                Err(error)
                    if error.is_reason("LOCK_LOST") && (repeats < REPEATS_MIN || Instant::now() < self.wait_end) =>
                {
                    repeats += 1;
                }
                renewed => {
                    let lock = renewed?;
                    self.locks.caller.own_locks.note(&lock);
                    return Ok(Acquired { lock, ttl, asked_at });
                }
            }
        }
    }

    /// Acquires a lock that is never renewed.
    pub(crate) async fn unrenewed(self) -> Result<LockGuard> {
        Ok(LockGuard { locks: self.locks.clone(), lock_id: Some(present(self.send().await?.lock)?.lock_id) })
    }

    async fn send(&self) -> Result<v1::AcquireLockResponse> {
        let caller = &self.locks.caller;
        let paths: Vec<_> = self.request.targets.iter().map(|target| target.path.as_str()).collect();
        let obstacle = caller.own_locks.obstacle(&self.request.volume, &paths, "");
        let stub = |channel, mut request: Request<v1::AcquireLockRequest>| {
            if self.is_repeat.swap(true, Relaxed)
                && let Some(wait) = &mut request.get_mut().lock_wait
            {
                *wait = duration(self.wait_end - Instant::now());
            }
            async move { locks(channel).acquire_lock(request).await }
        };
        caller
            .unary_until(Some(self.wait_end), self.context(), self.request.clone(), stub)
            .await
            .map_err(|error| obstacle.explain(error))
    }

    async fn renew(&self, lock_id: String, ttl: Duration) -> Result<v1::Lock> {
        let mut guard = LockGuard { locks: self.locks.clone(), lock_id: Some(lock_id.clone()) };
        let request = v1::RenewLockRequest { lock_id, ttl: Some(duration(ttl)) };
        let stub = |channel, request| async move { locks(channel).renew_lock(request).await };
        let mut context = self.context();
        // A lock that was granted just before the deadline still gets its renewal.
        context.deadline = context.deadline.max(FIRST_TTL);
        let answer = self.locks.caller.unary_until(Some(self.wait_end), context, request, stub).await;
        let renewed = answer.and_then(|it| present(it.lock));
        match &renewed {
            Err(error) if !error.is_reason("LOCK_LOST") => guard.release().await,
            _ => guard.lock_id = None,
        }
        renewed
    }

    fn context(&self) -> CallContext<'_> {
        CallContext { deadline: self.end - Instant::now(), ..self.locks.caller.reading(&self.options.call) }
    }
}

/// Whether a call that failed so may have got its lock. After `UNAVAILABLE`, an earlier attempt may have.
fn is_unanswered(error: &Error) -> bool {
    error.service().is_none_or(|it| it.reason.is_none() || it.code == Code::Unavailable)
}

/// Releases the lock that a request may have got, also when its future is dropped.
struct RequestGuard<'a> {
    locks: &'a Locks,
    request_id: Option<String>,
}

impl RequestGuard<'_> {
    fn abandon(&mut self) -> Option<JoinHandle<()>> {
        let request = v1::ReleaseLockRequest { acquire_request_id: self.request_id.take()?, ..Default::default() };
        let caller = self.locks.caller.clone();
        Some(self.locks.caller.channel.failover.runtime.spawn(async move {
            let stub = |channel, request| async move { locks(channel).release_lock(request).await };
            caller.unary(caller.reading(&releasing()), request, stub).await.ok();
        }))
    }
}

impl Drop for RequestGuard<'_> {
    fn drop(&mut self) {
        self.abandon();
    }
}

/// Releases a lock whose id no other code knows, also when its future is dropped.
pub(crate) struct LockGuard {
    locks: Locks,
    pub(crate) lock_id: Option<String>,
}

impl LockGuard {
    pub(crate) async fn release(mut self) {
        if let Some(lock_id) = self.lock_id.clone() {
            release(self.locks.clone(), lock_id).await;
        }
        self.lock_id = None;
    }
}

impl Drop for LockGuard {
    fn drop(&mut self) {
        if let Some(lock_id) = self.lock_id.take() {
            self.locks.caller.channel.failover.runtime.spawn(release(self.locks.clone(), lock_id));
        }
    }
}

async fn release(locks: Locks, lock_id: String) {
    locks.release(&lock_id, &releasing()).await.ok();
}

pub(crate) fn releasing() -> CallOptions {
    CallOptions { deadline: Some(RELEASE_MAX), ..Default::default() }
}
