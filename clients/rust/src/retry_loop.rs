//! Which errors `lead` and `follow` outlast. See "Trouble" in CONTRACT.md.

use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Code;

use crate::call::{Caller, unless_cancelled};
use crate::retry::{Retry, cancelled, may_pass};
use crate::trouble::TroubleReporter;
use crate::{Error, Outcome, Result};

/// A loop that fails again within this time has not recovered, so its pauses keep growing.
const RECOVERY: Duration = Duration::from_secs(1);

pub(crate) struct RetryLoop {
    pub(crate) reporter: TroubleReporter,
    /// The service has accepted a request, so later errors are no mistakes of the caller.
    pub(crate) is_running: bool,
    /// There was a failure since the last `recovered`.
    pub(crate) is_failing: bool,
    recovered_at: Instant,
    pauses: Retry,
    closed: CancellationToken,
    cancel: Option<CancellationToken>,
}

impl RetryLoop {
    pub(crate) fn new(caller: &Caller, reporter: TroubleReporter, cancel: Option<CancellationToken>) -> Self {
        let (pauses, closed) = (caller.retry(), caller.channel.failover.closed.clone());
        RetryLoop {
            reporter,
            is_running: false,
            is_failing: false,
            recovered_at: Instant::now(),
            pauses,
            closed,
            cancel,
        }
    }

    /// Reports an error that may pass, and pauses. Returns the error that ends the loop.
    pub(crate) async fn after(&mut self, error: Error, is_urgent: bool) -> Result<()> {
        self.check_cancelled()?;
        // A deadlock would come again, because the caller keeps its other locks.
        let goes_on = !error.is_reason("LOCK_DEADLOCK") && (self.is_running || may_pass(&error));
        let Some(failure) = error.service().filter(|_| goes_on) else { return Err(error) };
        let is_first = !std::mem::replace(&mut self.is_failing, true);
        // A replica ends each watch in this way when its credentials are due for a check.
        let is_routine = is_first && failure.code == Code::Unavailable && error.is_reason("UNAUTHENTICATED");
        if is_routine || (is_first && self.recovered_at.elapsed() >= RECOVERY) {
            self.pauses.reset();
        }
        if !is_routine {
            self.reporter.failed(failure, is_urgent);
        }
        let delay = failure.retry_after.unwrap_or_default().saturating_add(self.pauses.spread(failure));
        let pause = self.pauses.pause(delay);
        unless_cancelled(self.cancel.as_ref(), self.closed.run_until_cancelled(pause)).await;
        self.check_cancelled()
    }

    pub(crate) fn recovered(&mut self) {
        if std::mem::take(&mut self.is_failing) {
            self.recovered_at = Instant::now();
        }
        self.is_running = true;
        self.reporter.recovered();
    }

    /// Fails once the caller has cancelled the loop or closed the client.
    pub(crate) fn check_cancelled(&self) -> Result<()> {
        if self.closed.is_cancelled() || self.cancel.as_ref().is_some_and(CancellationToken::is_cancelled) {
            return Err(cancelled(None, Outcome::Unknown));
        }
        Ok(())
    }
}
