//! Leader election by an exclusive lock.

use std::io;
use std::iter::successors;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryStreamExt;
use tokio_util::sync::CancellationToken;
use tonic::Code;

use crate::acquisition::releasing;
use crate::call::unless_cancelled;
use crate::retry_loop::RetryLoop;
use crate::trouble::{Trouble, TroubleHandler, TroubleReporter};
use crate::{CallOptions, Client, Error, HeldLock, LockOptions, Locks, LocksOptions, Result, ServiceError, v1};

/// One term of a leader.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Leadership {
    /// The lock as it was when it was acquired. A change of another client passes its id as `lock_id`.
    pub lock: v1::Lock,
    /// It rises with every term. Give it to other systems that the leader changes.
    pub fencing_token: i64,
    /// Cancelled when the lead is lost or [`Client::lead`] is cancelled. The work should then return.
    pub ended: CancellationToken,
}

/// Options of [`Client::lead`].
#[derive(Clone, Debug, Default)]
pub struct LeadOptions {
    lock: LockOptions,
    on_trouble: Option<TroubleHandler>,
}

impl LeadOptions {
    /// How long a dead leader keeps the lead. Default: the server's own.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.lock.ttl = Some(ttl);
        self
    }

    /// The name that [`Client::leader`] shows. Default: `PROGRAM@HOST:PID`.
    pub fn owner(mut self, name: impl Into<String>) -> Self {
        self.lock.owner = name.into();
        self
    }

    /// A label that [`Client::leader`] shows, such as the leader's address. No secrets.
    pub fn label(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.lock.labels.insert(key.into(), value.into());
        self
    }

    /// The volume. Default: that of the client.
    pub fn volume(mut self, name: impl Into<String>) -> Self {
        self.lock.call.volume = Some(name.into());
        self
    }

    /// Called when trouble begins or its reason changes, and with `None` when it is over.
    /// Default: trouble that lasts for 10 s goes to the crate `log`.
    pub fn on_trouble(self, handler: impl Fn(Option<Trouble>) + Send + Sync + 'static) -> Self {
        Self { on_trouble: Some(TroubleHandler(Arc::new(handler))), ..self }
    }

    /// Ends the call with `CANCELLED` or the error of the work, after the work has returned and the lock is released.
    pub fn cancel(mut self, token: CancellationToken) -> Self {
        self.lock.call.cancel = Some(token);
        self
    }
}

impl Client {
    /// Waits for the exclusive lock of the path `name` as long as it takes, and runs `work` in its
    /// [scope](HeldLock::scope). When the lead is lost, it waits for the work to end and stands again. When the work
    /// ends while it leads, it releases the lock and returns that result. But it stands again if the work has failed
    /// because the service is away.
    ///
    /// While the work runs, the lock also fences all other changes of this client and its clones that name no lock. So
    /// the work must wait for its spawned tasks before it ends, and unrelated work needs a client of its own.
    pub async fn lead<R, F: Future<Output = Result<R>>>(
        &self,
        name: &str,
        mut work: impl FnMut(Leadership) -> F,
        options: LeadOptions,
    ) -> Result<R> {
        let cancel = options.lock.call.cancel.as_ref();
        let reporter = TroubleReporter::new(format!("lead of {name:?}"), options.on_trouble);
        let mut retries = RetryLoop::new(&self.caller, reporter, cancel.cloned());
        loop {
            let held = self.campaign(name, &options.lock, &mut retries).await?;
            let leading = held.leading();
            retries.recovered();
            let (ended, lock_id) = (held.lost(), held.lock_id().to_string());
            let term =
                Leadership { lock: held.lock().clone(), fencing_token: held.fencing_token(), ended: ended.clone() };
            let ending = ended.drop_guard();
            let mut working = pin!(held.scope(async { work(term).await }));
            let done = unless_cancelled(cancel, &mut working).await;
            drop(ending);
            let done = match done {
                Some(done) => done,
                None => working.await,
            };
            drop(leading);
            let loss = held.error();
            let was_held = self.resign(held).await;
            if let Err(cancelled) = retries.check_cancelled() {
                return done.and(Err(cancelled));
            }
            let is_deposed = |error: &Error| {
                let named = error.service().and_then(|it| it.metadata.get("lock_id"));
                (error.is_reason("LOCK_LOST") || error.is_reason("LOCK_FENCED"))
                    && (!was_held || named == Some(&lock_id))
            };
            let said = done.as_ref().err().and_then(service_error_in).map(Error::from);
            let is_told = said.as_ref().and_then(Error::service).is_some_and(|it| it.code == Code::Cancelled);
            let trouble = match (done, said, loss) {
                (_, Some(said), _) if is_deposed(&said) || is_outage(&said) => said,
                (Err(error), _, Some(loss)) if !is_told => {
                    retries.reporter.work_failed(error);
                    loss
                }
                (_, _, Some(loss)) => loss,
                (done, _, None) => return done,
            };
            retries.after(trouble, true).await?;
        }
    }

    /// Releases the lock of a leader, also after `close`. Returns whether it was held until then.
    async fn resign(&self, held: HeldLock) -> bool {
        let lock_id = held.lock_id().to_string();
        let released = held.release().await;
        if released.is_err() && self.caller.channel.failover.closed.is_cancelled() {
            // This clone has a connection of its own.
            let caller = self.clone().with_endpoint(|it| it).caller.once();
            Locks { caller }.release(&lock_id, &releasing()).await.ok();
        }
        released.unwrap_or(false)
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

    async fn campaign(&self, name: &str, options: &LockOptions, retries: &mut RetryLoop) -> Result<HeldLock> {
        let (locks, once) = (self.locks(), Locks { caller: self.caller.once() });
        loop {
            // A request that does not wait shows at once whether the service accepts it.
            let waits = retries.is_running && !retries.is_failing;
            let lock_wait = (!waits).then_some(Duration::ZERO);
            // With a request id of its own, a standby sends no release after each failed attempt.
            let request_id = Some(crate::change::request_id(options.request_id.as_ref()));
            let options = LockOptions { lock_wait, request_id, ..options.clone() };
            match locks.hold_by(&once, locks.request([name], &options)?, &options).await {
                Err(error) if error.is_reason("LOCK_TIMEOUT") => {
                    retries.recovered();
                    if waits {
                        // The next attempt notices a cancellation.
                        unless_cancelled(options.call.cancel.as_ref(), self.caller.retry().pause(Duration::ZERO)).await;
                    }
                }
                Err(error) => retries.after(error, false).await?,
                held => return held,
            }
        }
    }
}

/// The outermost error of the service among an error and its sources.
fn service_error_in(error: &Error) -> Option<ServiceError> {
    let first: &(dyn std::error::Error + 'static) = error;
    let mut causes = successors(Some(first), |&it| match it.downcast_ref::<io::Error>() {
        // Its `source` skips the error that it wraps.
        Some(wrapper) => wrapper.get_ref().map(|inner| inner as _),
        None => it.source(),
    });
    causes.find_map(|it| it.downcast_ref().and_then(Error::service).or_else(|| it.downcast_ref())).cloned()
}

/// Whether a call has failed because the service, or the issuer of its token, is away.
fn is_outage(error: &Error) -> bool {
    let codes = [Code::Unavailable, Code::DeadlineExceeded, Code::Unauthenticated];
    error.service().is_some_and(|it| codes.contains(&it.code)) && !error.is_reason("LOCK_TIMEOUT")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_counts_behind_any_wrapper() {
        let outage = || ServiceError::new(Code::Unavailable, "away");
        let wrapped = [
            Error::from(outage()),
            Error::Function(Box::new(outage())),
            Error::Function(Box::new(Error::from(outage()))),
            Error::Source(io::Error::other(Error::from(outage()))),
        ];
        for error in &wrapped {
            assert_eq!(service_error_in(error).map(|it| it.code), Some(Code::Unavailable), "{error}");
        }
        assert!(service_error_in(&Error::Function("the program's own".into())).is_none());
    }
}
