//! How a loop or watch makes its failures known.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::time::Instant;

use crate::{Error, ServiceError};

/// A restart or failover is over sooner, and needs no line in the log.
const LASTING: Duration = Duration::from_secs(10);
const REMINDER: Duration = Duration::from_secs(300);

/// Why `follow` may have a stale state, or `lead` cannot stand for election. Both keep trying.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Trouble {
    /// The time of the first failure.
    pub since: SystemTime,
    /// The last failure.
    pub error: ServiceError,
    /// The error of its own with which a leader's work ended after the lead was lost.
    pub work_error: Option<Arc<Error>>,
}

#[derive(Clone)]
pub(crate) struct TroubleHandler(pub(crate) Arc<dyn Fn(Option<Trouble>) + Send + Sync>);

impl fmt::Debug for TroubleHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TroubleHandler")
    }
}

/// Tells the handler, or else the log, of the trouble of one loop or watch.
pub(crate) struct TroubleReporter {
    subject: String,
    handler: Option<TroubleHandler>,
    trouble: Option<Box<Trouble>>,
    logs_at: Instant,
    is_logged: bool,
    work_error: Option<Arc<Error>>,
}

impl TroubleReporter {
    pub(crate) fn new(subject: String, handler: Option<TroubleHandler>) -> Self {
        TroubleReporter { subject, handler, trouble: None, logs_at: Instant::now(), is_logged: false, work_error: None }
    }

    pub(crate) fn failed(&mut self, error: &ServiceError, is_urgent: bool) {
        let (before, now) = (self.trouble.take(), Instant::now());
        let since = before.as_ref().map_or_else(SystemTime::now, |it| it.since);
        let trouble = Trouble { since, error: error.clone(), work_error: self.work_error.take() };
        if before.is_none() {
            self.logs_at = now + LASTING;
        }
        if let Some(TroubleHandler(handle)) = &self.handler {
            if before.is_none_or(|it| it.error.code != error.code || it.error.reason != error.reason) {
                handle(Some(trouble.clone()));
            }
        } else if is_urgent || now >= self.logs_at {
            (self.logs_at, self.is_logged) = (now + REMINDER, true);
            let since = prost_types::Timestamp::from(trouble.since);
            self.log(&format!("has been failing since {since}, and keeps trying: {error}"));
        }
        self.trouble = Some(Box::new(trouble));
    }

    pub(crate) fn recovered(&mut self) {
        if std::mem::take(&mut self.is_logged) {
            self.log("works again.");
        }
        if let (Some(_), Some(TroubleHandler(handle))) = (self.trouble.take(), &self.handler) {
            handle(None);
        }
    }

    /// Logs the error that a leader's work had after the loss, and adds it to the report of that loss.
    pub(crate) fn work_failed(&mut self, error: Error) {
        self.log(&format!("was lost, and then its work failed: {error}"));
        self.work_error = Some(Arc::new(error));
    }

    fn log(&self, text: &str) {
        log::warn!(target: "safefile", "safefile: {} {text}", self.subject);
    }
}
