use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use crate::channel::Channel;
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status};

use crate::Error;
use crate::access::Token;
use crate::error::{Outcome, ServiceError};
use crate::options::{CallOptions, ClientOptions};
use crate::own_locks::OwnLocks;
use crate::retry::{Retry, cancelled};
use crate::trace_context;
use crate::transport_error::failed;

/// What all calls of a client share.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) channel: Channel,
    pub(crate) options: Arc<ClientOptions>,
    pub(crate) own_locks: OwnLocks,
}

pub(crate) const DEADLINE: Duration = Duration::from_secs(30);
const TREE_DEADLINE: Duration = Duration::from_secs(60 * 60);

/// What belongs to one call.
pub(crate) struct CallContext<'a> {
    pub(crate) deadline: Duration,
    pub(crate) cancel: Option<&'a CancellationToken>,
    /// The request id of a change; its errors then have an outcome. None for a call that changes nothing.
    pub(crate) request_id: Option<&'a str>,
}

impl Caller {
    pub(crate) fn retry(&self) -> Retry {
        Retry::new(self.options.retry.clone())
            .renewing(self.channel.token().filter(Token::is_renewed))
            .failing_over(self.channel.failover.clone())
    }

    /// For the requests of a loop, which repeats them by itself so that it sees each failure.
    pub(crate) fn once(&self) -> Caller {
        let mut options = ClientOptions::clone(&self.options);
        options.retry.attempts_max = 1;
        Caller { options: Arc::new(options), ..self.clone() }
    }

    pub(crate) fn volume(&self, options: &CallOptions) -> String {
        let volume = options.volume.as_ref().or(self.options.volume.as_ref());
        volume.cloned().unwrap_or_default()
    }

    pub(crate) fn deadline(&self, options: &CallOptions, lock_wait: Option<Duration>) -> Duration {
        let with_wait = self.options.deadline.saturating_add(lock_wait.unwrap_or_default());
        options.deadline.unwrap_or(with_wait)
    }

    /// Gives a call the time to move or delete a directory with 250,000 entries, unless its caller has chosen one.
    pub(crate) fn allow_for_tree(&self, options: &mut CallOptions) {
        if self.options.deadline == DEADLINE {
            options.deadline.get_or_insert(TREE_DEADLINE);
        }
    }

    /// The context of a call that changes nothing.
    pub(crate) fn reading<'a>(&self, options: &'a CallOptions) -> CallContext<'a> {
        CallContext { deadline: self.deadline(options, None), cancel: options.cancel.as_ref(), request_id: None }
    }

    /// Makes a unary call, and repeats it while the service is UNAVAILABLE.
    pub(crate) async fn unary<I, O, F, R>(&self, context: CallContext<'_>, message: I, stub: F) -> Result<O, Error>
    where
        I: Clone,
        F: Fn(Channel, Request<I>) -> R,
        R: Future<Output = Result<Response<O>, Status>>,
    {
        self.unary_until(None, context, message, stub).await
    }

    /// Like `unary`. Once a replica has been reached, attempts are not limited before `wait_end`.
    pub(crate) async fn unary_until<I, O, F, R>(
        &self,
        wait_end: Option<Instant>,
        context: CallContext<'_>,
        message: I,
        stub: F,
    ) -> Result<O, Error>
    where
        I: Clone,
        F: Fn(Channel, Request<I>) -> R,
        R: Future<Output = Result<Response<O>, Status>>,
    {
        let CallContext { deadline, cancel, request_id } = context;
        let end = far(deadline);
        let mut retry = self.retry();
        if cancel.is_some_and(CancellationToken::is_cancelled) {
            return Err(cancelled(request_id, Outcome::NotCommitted));
        }
        loop {
            let mut request = Request::new(message.clone());
            request.set_timeout(end.saturating_duration_since(Instant::now()));
            trace_context::inject(request.metadata_mut());
            let answer = timeout_at(end, stub(self.channel.clone(), request));
            let failure = match unless_cancelled(cancel, answer).await {
                Some(Ok(Ok(response))) => return Ok(response.into_inner()),
                Some(Ok(Err(status))) => failed(status, request_id, Outcome::Unknown),
                Some(Err(_)) => overdue(deadline, request_id),
                None => cancelled(request_id, Outcome::Unknown),
            };
            if wait_end.is_some_and(|it| Instant::now() < it) && self.channel.failover.has_connected() {
                retry.extend();
            }
            let resume = retry.next(self.own_locks.noticed(failure), Some(end))?;
            if unless_cancelled(cancel, sleep_until(resume)).await.is_none() {
                return Err(cancelled(request_id, retry.outcome_between()));
            }
        }
    }
}

fn overdue(deadline: Duration, request_id: Option<&str>) -> Error {
    let message = format!("The call took longer than its deadline of {} ms.", deadline.as_millis());
    let error = ServiceError::new(Code::DeadlineExceeded, message);
    match request_id {
        Some(id) => error.with_outcome(Outcome::Unknown).with_request_id(id).into(),
        None => error.into(),
    }
}

/// The time after `duration`, but at most a day from now, so that it cannot overflow.
pub(crate) fn far(duration: Duration) -> Instant {
    Instant::now() + duration.min(Duration::from_secs(24 * 60 * 60))
}

/// Waits for `future`. None when the caller cancels first; dropping the future then cancels its call.
pub(crate) async fn unless_cancelled<T>(
    cancel: Option<&CancellationToken>,
    future: impl Future<Output = T>,
) -> Option<T> {
    match cancel {
        None => Some(future.await),
        Some(token) => tokio::select! {
            biased;
            () = token.cancelled() => None,
            value = future => Some(value),
        },
    }
}
