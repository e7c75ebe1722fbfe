//! Leader election by an exclusive lock.

use std::pin::pin;
use std::time::Duration;

use futures_util::TryStreamExt;
use tokio_util::sync::CancellationToken;

use crate::call::unless_cancelled;
use crate::retry::{cancelled, is_transient};
use crate::{CallOptions, Client, HeldLock, LockOptions, LocksOptions, Outcome, Result, v1};

/// One term of a leader.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Leadership {
    /// The lock as it was when it was acquired. A spawned task passes its id as `lock_id`.
    pub lock: v1::Lock,
    /// It rises with every term. Give it to other systems that the leader changes.
    pub fencing_token: i64,
    /// Cancelled when the lead is lost or [`Client::lead`] is cancelled. The work should then return.
    pub ended: CancellationToken,
}

/// Options of [`Client::lead`].
#[derive(Clone, Debug, Default)]
pub struct LeadOptions(LockOptions);

impl LeadOptions {
    /// How long a dead leader keeps the lead. Default: the server's own.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.0.ttl = Some(ttl);
        self
    }

    /// The name that [`Client::leader`] shows. Default: `PROGRAM@HOST:PID`.
    pub fn owner(mut self, name: impl Into<String>) -> Self {
        self.0.owner = name.into();
        self
    }

    /// A label that [`Client::leader`] shows, such as the leader's address. No secrets.
    pub fn label(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.0.labels.insert(key.into(), value.into());
        self
    }

    /// The volume. Default: that of the client.
    pub fn volume(mut self, name: impl Into<String>) -> Self {
        self.0.call.volume = Some(name.into());
        self
    }

    /// Ends the call with `CANCELLED`, after the work has returned and the lock is released.
    pub fn cancel(mut self, token: CancellationToken) -> Self {
        self.0.call.cancel = Some(token);
        self
    }
}

impl Client {
    /// Waits for the exclusive lock of the path `name` as long as it takes, and runs `work` in its
    /// [scope](HeldLock::scope). When the lead is lost, it waits for the work to end and stands again. When the work
    /// ends while it leads, it releases the lock and returns that result.
    pub async fn lead<R, F: Future<Output = Result<R>>>(
        &self,
        name: &str,
        mut work: impl FnMut(Leadership) -> F,
        options: LeadOptions,
    ) -> Result<R> {
        let cancel = options.0.call.cancel.as_ref();
        loop {
            let held = self.campaign(name, &options.0).await?;
            let (ended, lock_id) = (held.lost(), held.lock_id().to_string());
            let term =
                Leadership { lock: held.lock().clone(), fencing_token: held.fencing_token(), ended: ended.clone() };
            let ending = ended.drop_guard();
            let mut working = pin!(held.scope(async { work(term).await }));
            let done = unless_cancelled(cancel, &mut working).await;
            drop(ending);
            let Some(done) = done else {
                working.await.ok();
                held.release().await.ok();
                return Err(cancelled(None, Outcome::Unknown));
            };
            let is_lost = held.is_lost();
            let was_held = held.release().await.unwrap_or(false);
            let is_deposed = done.as_ref().is_err_and(|error| {
                let named = error.service().and_then(|it| it.metadata.get("lock_id"));
                (error.is_reason("LOCK_LOST") || error.is_reason("LOCK_FENCED"))
                    && (!was_held || named == Some(&lock_id))
            });
            if !is_lost && !is_deposed {
                return done;
            }
        }
    }

    /// The lock of the program that leads under this name, with its owner and labels. None when nobody does.
    pub async fn leader(&self, name: &str, options: &CallOptions) -> Result<Option<v1::Lock>> {
        let mut entries = self.locks().list(&LocksOptions {
            call: options.clone(),
            path: name.into(),
            client_locks_only: true,
            page_size: None,
        });
        // The service may spell a name differently, but only one that is not ASCII.
        let is_name =
            |path: &str| path == name || (!name.is_ascii() && path.split('/').count() == name.split('/').count());
        let leads = |held: &v1::HeldTarget| {
            held.target.as_ref().is_some_and(|it| it.mode() != v1::LockMode::Shared && is_name(&it.path))
        };
        while let Some(entry) = entries.try_next().await? {
            if let Some(lock) = entry.lock.filter(|lock| lock.targets.iter().any(leads)) {
                return Ok(Some(lock));
            }
        }
        Ok(None)
    }

    async fn campaign(&self, name: &str, options: &LockOptions) -> Result<HeldLock> {
        let mut pauses = self.caller.retry();
        loop {
            match self.locks().hold([name], options).await {
                Err(error) if error.is_reason("LOCK_TIMEOUT") => pauses.reset(),
                Err(error) if is_transient(&error) => {}
                held => return held,
            }
            // The next attempt notices a cancellation.
            unless_cancelled(options.call.cancel.as_ref(), pauses.pause()).await;
        }
    }
}
