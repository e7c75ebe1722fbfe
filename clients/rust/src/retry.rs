use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Code;
use uuid::Uuid;

use crate::access::Token;
use crate::error::{Error, Outcome, ServiceError};
use crate::failover::{CALLS_MAX, Failover};
use crate::trouble::TroubleReporter;

/// How often, and for how long, an `UNAVAILABLE` call is repeated with the same request id.
#[derive(Clone, Debug)]
pub struct RetryPolicy {
    /// How many attempts there are, the first one included. 1 means no repeats. Default: no limit.
    pub attempts_max: u32,
    /// No attempt begins later than this after the first failure.
    pub time_max: Duration,
    /// The first pause. Each next one is twice as long, up to `backoff_max`, less a random part of up to a half.
    pub backoff_min: Duration,
    /// The longest pause.
    pub backoff_max: Duration,
}

impl Default for RetryPolicy {
    fn default() -> Self {
        RetryPolicy {
            attempts_max: u32::MAX,
            time_max: Duration::from_secs(30),
            backoff_min: Duration::from_millis(100),
            backoff_max: Duration::from_secs(5),
        }
    }
}

/// With these codes the service may answer before it has looked up the request id.
const BEFORE_REQUEST_ID: [Code; 4] =
    [Code::Unavailable, Code::Unauthenticated, Code::PermissionDenied, Code::ResourceExhausted];

/// The longest time over which the watches and loops of a lost replica spread their return.
const SPREAD_MAX: Duration = Duration::from_secs(1);

/// Counts the attempts of one call, and remembers whether one of them may have committed.
pub(crate) struct Retry {
    policy: RetryPolicy,
    attempts: u32,
    failed_at: Option<Instant>,
    /// The failure of an attempt that may have committed.
    unknown: Option<Box<ServiceError>>,
    /// The token of the client, if another one can be had when the service refuses it.
    token: Option<Token>,
    has_new_token: bool,
    /// With its count at the start of the call, or at the last failure.
    failover: Option<(Arc<Failover>, u64)>,
    /// How many calls were open on the first connection when this one began.
    calls_ahead: usize,
    /// Set once an endless watch has begun.
    reporter: Option<Box<TroubleReporter>>,
}

impl Retry {
    pub(crate) fn new(policy: RetryPolicy) -> Self {
        Retry {
            policy,
            attempts: 1,
            failed_at: None,
            unknown: None,
            token: None,
            has_new_token: false,
            failover: None,
            calls_ahead: 0,
            reporter: None,
        }
    }

    pub(crate) fn renewing(self, token: Option<Token>) -> Self {
        Retry { token, ..self }
    }

    pub(crate) fn failing_over(self, failover: Arc<Failover>) -> Self {
        let count = failover.count();
        Retry { calls_ahead: failover.open_calls(), failover: Some((failover, count)), ..self }
    }

    /// A deadline does not end a stream of content, but it limits the repeats.
    pub(crate) fn within(mut self, deadline: Option<Duration>) -> Self {
        self.policy.time_max = self.policy.time_max.min(deadline.unwrap_or(Duration::MAX));
        self
    }

    /// Returns the time of the next attempt when the call may be repeated, or else the error to report.
    pub(crate) fn next(&mut self, failure: Error, end: Option<Instant>) -> Result<Instant, Error> {
        let is_repeated = self.repeats(&failure);
        let error = match self.settle(self.explained(failure)) {
            Error::Service(error)
                if error.code == Code::Unauthenticated && self.token.is_some() && !self.has_new_token =>
            {
                self.has_new_token = true;
                self.token.iter().for_each(Token::forget);
                return Ok(Instant::now());
            }
            Error::Service(mut error)
                if is_repeated && self.failover.as_ref().is_some_and(|(it, _)| it.closed.is_cancelled()) =>
            {
                (error.code, error.message) = (Code::Cancelled, "The client was closed.".into());
                return Err(Error::Service(error));
            }
            Error::Service(error) if is_repeated => error,
            other => return Err(other),
        };
        let pause = if self.moves_to_untried_replica() {
            Duration::ZERO
        } else {
            self.backoff(random_fraction()).max(error.retry_after.unwrap_or_default())
        };
        let pause = if self.reporter.is_some() { pause.saturating_add(self.spread(&error)) } else { pause };
        let now = Instant::now();
        let failed_at = *self.failed_at.get_or_insert(now);
        let in_time =
            |resume: &Instant| *resume - failed_at <= self.policy.time_max && end.is_none_or(|end| *resume < end);
        match now.checked_add(pause).filter(in_time) {
            Some(resume) if self.attempts < self.policy.attempts_max => {
                self.attempts += 1;
                if let Some(reporter) = &mut self.reporter {
                    self.has_new_token = false;
                    reporter.failed(&error, false);
                }
                Ok(resume)
            }
            _ => Err(Error::Service(error)),
        }
    }

    /// For a watch that has begun, which must outlive a restart: attempts are no longer counted, and for an endless one
    /// their time is not either. A policy of one attempt still means no repeats.
    pub(crate) fn persist(&mut self, is_endless: bool) {
        if self.policy.attempts_max > 1 {
            self.policy.attempts_max = u32::MAX;
        }
        if is_endless {
            self.policy.time_max = Duration::MAX;
            self.reporter.get_or_insert_with(|| Box::new(TroubleReporter::new("a watch".into(), None)));
        }
    }

    /// Allows one more attempt, however many have failed. A policy of one attempt still means no repeats.
    pub(crate) fn extend(&mut self) {
        self.attempts = self.attempts.min(self.policy.attempts_max.saturating_sub(1)).max(1);
        self.failed_at = None;
    }

    /// Pauses, and doubles the next pause. For a caller that decides by itself what is repeated. `delay` is added,
    /// which keeps the jitter when the server gives all callers the same one.
    pub(crate) async fn pause(&mut self, delay: Duration) {
        tokio::time::sleep(self.backoff(random_fraction()).saturating_add(delay)).await;
        self.attempts = self.attempts.saturating_add(1);
    }

    /// Counts from the first attempt again, because the call made progress.
    pub(crate) fn reset(&mut self) {
        self.attempts = 1;
        self.failed_at = None;
        self.has_new_token = false;
        if let Some(reporter) = &mut self.reporter {
            reporter.recovered();
        }
    }

    /// Returns the error to report. When one attempt may have committed, a later one does not change that if it never
    /// reached the service or was refused before its request id was looked up. Only an answer to the same request id
    /// settles the outcome.
    pub(crate) fn settle(&mut self, failure: Error) -> Error {
        let Error::Service(mut error) = failure else {
            return failure;
        };
        let is_answer = error.reason.is_some() && !BEFORE_REQUEST_ID.contains(&error.code);
        if error.outcome == Some(Outcome::Unknown) {
            self.unknown = Some(error.clone());
        } else if self.unknown.is_some() && !is_answer {
            error.outcome = Some(Outcome::Unknown);
        }
        Error::Service(error)
    }

    /// The failure of an attempt that may have committed.
    pub(crate) fn unsettled(&self) -> Option<&ServiceError> {
        self.unknown.as_deref()
    }

    /// The outcome when the caller cancels the call between two attempts.
    pub(crate) fn outcome_between(&self) -> Outcome {
        if self.unknown.is_some() { Outcome::Unknown } else { Outcome::NotCommitted }
    }

    /// The random time that a watch or loop adds to its pause. All those of a replica fail at the same moment, and
    /// would arrive together at the next one. The reason UNAUTHENTICATED marks the routine end of a single watch.
    pub(crate) fn spread(&self, error: &ServiceError) -> Duration {
        if self.attempts > 1 || error.code != Code::Unavailable || error.reason.as_deref() == Some("UNAUTHENTICATED") {
            return Duration::ZERO;
        }
        SPREAD_MAX.min(self.policy.backoff_min.saturating_mul(10)).mul_f64(random_fraction())
    }

    /// hyper does not tell whether a call has waited for a stream, so the error names that as a possible cause.
    fn explained(&self, mut failure: Error) -> Error {
        if let Error::Service(error) = &mut failure
            && error.code == Code::DeadlineExceeded
            && error.reason.is_none()
            && self.calls_ahead >= CALLS_MAX
        {
            error.message += &format!(
                " The call may never have started: the client had {} others open on one connection, and a proxy may \
                 allow no more. Make fewer calls at once, or raise the proxy's limit on streams.",
                self.calls_ahead
            );
        }
        failure
    }

    fn repeats(&self, error: &Error) -> bool {
        let Some(said) = error.service() else { return false };
        let is_token_late = self.has_new_token && said.metadata.get("problem").is_some_and(|it| it == "expired");
        said.code == Code::Unavailable || (self.reporter.is_some() && (may_pass(error) || is_token_late))
    }

    /// Failed replicas come last, so the first attempts each go to another one.
    fn moves_to_untried_replica(&mut self) -> bool {
        let Some((failover, count)) = &mut self.failover else { return false };
        let before = std::mem::replace(count, failover.count());
        *count > before && (self.attempts as usize) < failover.connector.replicas.count()
    }

    fn backoff(&self, random: f64) -> Duration {
        let doubled = self.policy.backoff_min.saturating_mul(2_u32.saturating_pow(self.attempts - 1).min(1 << 20));
        doubled.min(self.policy.backoff_max).mul_f64(1.0 - random / 2.0)
    }
}

/// Whether an error may pass by itself. `Unauthenticated` has no reason when the token function has failed.
pub(crate) fn may_pass(error: &Error) -> bool {
    is_transient(error) || error.service().is_some_and(|it| it.code == Code::Unauthenticated && it.reason.is_none())
}

/// Whether the service is away or busy.
pub(crate) fn is_transient(error: &Error) -> bool {
    let codes = [Code::Unavailable, Code::DeadlineExceeded, Code::ResourceExhausted, Code::Aborted];
    error.service().is_some_and(|it| codes.contains(&it.code)) && !error.is_reason("LOCK_DEADLOCK")
}

/// The error of a call that its caller cancelled.
pub(crate) fn cancelled(request_id: Option<&str>, outcome: Outcome) -> Error {
    let error = ServiceError::new(Code::Cancelled, "The call was cancelled.");
    match request_id {
        Some(id) => error.with_outcome(outcome).with_request_id(id).into(),
        None => error.into(),
    }
}

/// A number from 0 to 1, which spreads the repeats of many clients. It need not be hard to guess.
pub(crate) fn random_fraction() -> f64 {
    f64::from(Uuid::new_v4().as_fields().0) / f64::from(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unavailable() -> ServiceError {
        ServiceError::new(Code::Unavailable, "away")
    }

    fn service(error: Error) -> ServiceError {
        match error {
            Error::Service(error) => *error,
            other => panic!("{other}"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_are_counted_until_progress() {
        let mut retry = Retry::new(RetryPolicy { attempts_max: 2, ..Default::default() });
        assert!(retry.next(unavailable().into(), None).is_ok());
        assert!(retry.next(unavailable().into(), None).is_err());
        retry.reset();
        assert!(retry.next(unavailable().into(), None).is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_double_within_their_bounds() {
        let mut retry = Retry::new(RetryPolicy { attempts_max: 99, ..Default::default() });
        for (attempts, ms) in [(1, 100), (2, 200), (6, 3200), (7, 5000), (60, 5000)] {
            retry.attempts = attempts;
            assert_eq!(retry.backoff(0.0), Duration::from_millis(ms));
            assert_eq!(retry.backoff(1.0), Duration::from_millis(ms) / 2);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_service_says_how_long_to_wait() {
        let mut retry = Retry::new(RetryPolicy::default());
        let mut error = unavailable();
        error.retry_after = Some(Duration::from_secs(7));
        assert_eq!(retry.next(error.clone().into(), None).unwrap() - Instant::now(), Duration::from_secs(7));
        error.retry_after = Some(Duration::from_secs(31));
        assert!(retry.next(error.clone().into(), None).is_err());
        error.retry_after = Some(Duration::MAX);
        assert!(retry.next(error.into(), None).is_err());
        let end = Instant::now() + Duration::from_millis(1);
        assert!(retry.next(unavailable().into(), Some(end)).is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn the_watches_of_a_lost_replica_return_over_a_second() {
        let longest = |is_endless| {
            let pauses = (0..100).map(|_| {
                let mut retry = Retry::new(RetryPolicy::default());
                retry.persist(is_endless);
                retry.next(unavailable().into(), None).unwrap() - Instant::now()
            });
            pauses.max().unwrap().as_millis()
        };
        assert!((500..=1_100).contains(&longest(true)));
        assert!(longest(false) <= 100);
    }

    #[test]
    fn only_an_answer_settles_what_may_have_committed() {
        let mut retry = Retry::new(RetryPolicy::default());
        retry.settle(unavailable().with_outcome(Outcome::Unknown).into());
        let later = unavailable().with_outcome(Outcome::NotCommitted);
        assert_eq!(service(retry.settle(later.into())).outcome, Some(Outcome::Unknown));
        assert_eq!(retry.unsettled().unwrap().outcome, Some(Outcome::Unknown));
        let mut answer = ServiceError::new(Code::Aborted, "no").with_outcome(Outcome::NotCommitted);
        answer.reason = Some("PRECONDITION_FAILED".into());
        assert_eq!(service(retry.settle(answer.into())).outcome, Some(Outcome::NotCommitted));
    }

    #[test]
    fn nothing_else_is_repeated() {
        for code in [Code::Aborted, Code::DeadlineExceeded, Code::Unknown, Code::ResourceExhausted] {
            let mut retry = Retry::new(RetryPolicy::default());
            assert!(retry.next(ServiceError::new(code, "no").into(), None).is_err());
        }
    }
}
