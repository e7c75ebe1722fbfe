use std::collections::HashMap;
use std::future::Future;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use crate::acquisition::{Acquired, Acquisition};
use crate::call::Caller;
use crate::change::{check_guard, duration, present, request_id};
use crate::connection::locks;
use crate::held_lock::HeldLock;
use crate::options::CallOptions;
use crate::owner_name::owner_name;
use crate::pages::pages;
use crate::{BoxStream, Result, v1};

const PAGE_SIZE: i32 = 1_000;

/// What to lock: a path, alone or with everything below it, exclusively or shared.
#[derive(Clone, Debug, Default)]
pub struct LockTarget {
    /// The path; "" is the root, which can only be locked with everything below it.
    pub path: String,
    /// Lock everything below the path, too.
    pub subtree: bool,
    /// Share the lock with others who ask for a shared one. Nothing can change the path meanwhile.
    pub shared: bool,
}

impl<P: Into<String>> From<P> for LockTarget {
    fn from(path: P) -> Self {
        LockTarget { path: path.into(), ..Default::default() }
    }
}

/// Options of a lock.
#[derive(Clone, Debug, Default)]
pub struct LockOptions {
    /// Options of every call.
    pub call: CallOptions,
    /// How long the lock lasts unless it is renewed. Default: the server's own.
    pub ttl: Option<Duration>,
    /// How long to wait for the lock. Zero does not wait. Default: the server's own.
    pub lock_wait: Option<Duration>,
    /// The order among waiting operations: -100 to 100, higher first.
    pub priority: i32,
    /// Makes it safe to repeat the whole call. Default: a new UUID.
    pub request_id: Option<String>,
    /// A name of the caller, shown to people who list locks. Default: `PROGRAM@HOST:PID`.
    pub owner: String,
    /// The same for all locks that a program holds together, so that the service finds deadlocks between them.
    /// Default: that of the innermost lock in [scope](HeldLock::scope), or else the request id.
    pub session: String,
    /// Shown to people who list locks. No secrets.
    pub labels: HashMap<String, String>,
}

/// Options of a listing of locks.
#[derive(Clone, Debug, Default)]
pub struct LocksOptions {
    /// Options of every call. The deadline is for one page.
    pub call: CallOptions,
    /// Only locks that cover this path or lie below it.
    pub path: String,
    /// Leave out the leases that changes hold.
    pub client_locks_only: bool,
    /// Locks per page. Default 1,000.
    pub page_size: Option<i32>,
}

/// Client locks, which last over several calls: [`Client::locks`](crate::Client::locks). A single change needs none:
/// the service locks what it changes.
#[derive(Clone)]
pub struct Locks {
    pub(crate) caller: Caller,
}

impl Locks {
    /// Locks all of the targets or none. The lock expires after its time to live unless it is renewed, as `hold` does.
    pub async fn acquire<T: Into<LockTarget>>(
        &self,
        targets: impl IntoIterator<Item = T>,
        options: &LockOptions,
    ) -> Result<v1::Lock> {
        let request = self.request(targets, options)?;
        Ok(Box::pin(Acquisition::new(self, request, options).confirmed()).await?.lock)
    }

    pub(crate) fn request<T: Into<LockTarget>>(
        &self,
        targets: impl IntoIterator<Item = T>,
        options: &LockOptions,
    ) -> Result<v1::AcquireLockRequest> {
        check_guard("request_id", options.request_id.as_ref())?;
        let volume = self.caller.volume(&options.call);
        let request_id = request_id(options.request_id.as_ref());
        let session = match options.session.as_str() {
            "" => self.caller.own_locks.enclosing(&volume).first().map_or(&request_id, |it| &it.session).clone(),
            given => given.into(),
        };
        Ok(v1::AcquireLockRequest {
            volume,
            targets: targets.into_iter().map(|it| target(it.into())).collect(),
            ttl: options.ttl.map(duration),
            lock_wait: options.lock_wait.map(duration),
            priority: options.priority,
            request_id,
            owner_name: options.owner.clone(),
            process_name: owner_name(),
            labels: options.labels.clone(),
            session,
            first_ttl: None,
            releases_unanswered: false,
            releasable: false,
        })
    }

    /// Extends a lock to `ttl` from now. Default: the server's own. Fails with `LOCK_LOST` when the lock has ended.
    pub async fn renew(&self, lock_id: &str, ttl: Option<Duration>, options: &CallOptions) -> Result<v1::Lock> {
        let request = v1::RenewLockRequest { lock_id: lock_id.into(), ttl: ttl.map(duration) };
        let stub = |channel, request| async move { locks(channel).renew_lock(request).await };
        let answer = self.caller.unary(self.caller.reading(options), request, stub).await?;
        present(answer.lock).inspect(|lock| self.caller.own_locks.note(lock))
    }

    /// Releases a lock. Returns false when it had ended before.
    pub async fn release(&self, lock_id: &str, options: &CallOptions) -> Result<bool> {
        let scoped = self.caller.own_locks.forget(lock_id);
        let request = v1::ReleaseLockRequest { lock_id: lock_id.into(), ..Default::default() };
        let stub = |channel, request| async move { locks(channel).release_lock(request).await };
        let released = self.caller.unary(self.caller.reading(options), request, stub).await?.released;
        if let Some(scoped) = scoped {
            scoped.is_released.store(released, SeqCst);
        }
        Ok(released)
    }

    /// Acquires a lock and renews it until the guard is released or dropped.
    pub async fn hold<T: Into<LockTarget>>(
        &self,
        targets: impl IntoIterator<Item = T>,
        options: &LockOptions,
    ) -> Result<HeldLock> {
        let request = v1::AcquireLockRequest { releasable: true, ..self.request(targets, options)? };
        self.hold_by(self, request, options).await
    }

    /// Acquires with the retry policy of `acquirer`. Renewals and the release keep that of the client.
    pub(crate) async fn hold_by(
        &self,
        acquirer: &Locks,
        request: v1::AcquireLockRequest,
        options: &LockOptions,
    ) -> Result<HeldLock> {
        let session = request.session.clone();
        let Acquired { lock, ttl, asked_at } =
            Box::pin(Acquisition::new(acquirer, request, options).confirmed()).await?;
        let scoped = self.caller.own_locks.scoped(lock, session);
        Ok(HeldLock::new(self.clone(), scoped, ttl, asked_at))
    }

    /// Runs `work` in the [`scope`](HeldLock::scope) of the lock, and releases the lock afterwards. When the lock is
    /// lost meanwhile, `with_lock` fails even if `work` succeeds, since another holder may have made changes at the
    /// same time.
    pub async fn with_lock<T: Into<LockTarget>, R, W>(
        &self,
        targets: impl IntoIterator<Item = T>,
        options: &LockOptions,
        work: W,
    ) -> Result<R>
    where
        W: AsyncFnOnce(&HeldLock) -> Result<R>,
    {
        let held = self.hold(targets, options).await?;
        let done = held.scope(work(&held)).await;
        let lost = held.error();
        // A failed release does not turn successful work into an error: the lock expires by itself.
        held.release().await.ok();
        match (done, lost) {
            (Ok(_), Some(lost)) => Err(lost),
            (done, _) => done,
        }
    }

    /// Yields locks with their holders, and the requests that wait for one, over all pages.
    pub fn list(&self, options: &LocksOptions) -> BoxStream<v1::LockEntry> {
        let (caller, options) = (self.caller.clone(), options.clone());
        pages(move |page_token| {
            let (caller, options) = (caller.clone(), options.clone());
            async move {
                let request = v1::ListLocksRequest {
                    volume: caller.volume(&options.call),
                    path: options.path,
                    client_locks_only: options.client_locks_only,
                    page_size: options.page_size.unwrap_or(PAGE_SIZE),
                    page_token,
                };
                let stub = |channel, request| async move { locks(channel).list_locks(request).await };
                let page = caller.unary(caller.reading(&options.call), request, stub).await?;
                Ok((page.locks, page.next_page_token))
            }
        })
    }

    /// Ends the lock of another holder, and stops the change that uses it. `reason` is recorded.
    pub fn break_lock(
        &self,
        lock_id: &str,
        reason: &str,
        options: &CallOptions,
    ) -> impl Future<Output = Result<v1::BreakLockResponse>> + Send {
        let request =
            v1::BreakLockRequest { lock_id: lock_id.into(), reason: reason.into(), request_id: request_id(None) };
        let stub = |channel, request| async move { locks(channel).break_lock(request).await };
        self.caller.unary(self.caller.reading(options), request, stub)
    }
}

fn target(target: LockTarget) -> v1::LockTarget {
    let scope = if target.subtree { v1::LockScope::Subtree } else { v1::LockScope::Path };
    let mode = if target.shared { v1::LockMode::Shared } else { v1::LockMode::Exclusive };
    v1::LockTarget { path: target.path, scope: scope.into(), mode: mode.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::Script;
    use prost::Message;
    use tonic::Code;

    #[tokio::test]
    async fn a_lock_that_cannot_be_held_is_released() {
        let mut script = Script::new(|name| match name {
            "AcquireLock" => {
                let ttl = Some(duration(Duration::from_secs(60)));
                let lock = v1::Lock { lock_id: "l".into(), ..Default::default() };
                Ok(v1::AcquireLockResponse { lock: Some(lock), ttl, ..Default::default() }.encode_to_vec())
            }
            "ReleaseLock" => Ok(v1::ReleaseLockResponse { released: true }.encode_to_vec()),
            _ => Err(Code::Internal),
        })
        .await;
        let error = script.client.locks().hold(["a"], &LockOptions::default()).await.unwrap_err();
        assert_eq!(error.service().unwrap().code, Code::Internal);
        script.called("ReleaseLock").await;
    }
}
