//! Finds a replica that owes an answer and sends nothing, not even to a health check.

use std::pin::pin;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

/// Time is counted in ticks of a timer, so a pause of this process never looks like a replica's silence.
pub(crate) const TICK: Duration = Duration::from_millis(250);
const PROBE_AFTER: Duration = Duration::from_secs(2);
/// How long a health check may stay unanswered.
pub(crate) const PATIENCE: Duration = Duration::from_secs(3);
/// A replica that was frozen answers on both connections at about the same time.
const LAG_MIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct SilenceDetector {
    open_calls: AtomicUsize,
    /// Nothing has come since a call began. That outlasts the call, so callers with short deadlines fail over, too.
    owes_answer: AtomicBool,
    /// Something has come since the last tick.
    is_heard: AtomicBool,
    begun: Notify,
}

impl SilenceDetector {
    pub(crate) fn call_began(&self) {
        self.open_calls.fetch_add(1, SeqCst);
        self.owes_answer.store(true, SeqCst);
        self.begun.notify_one();
    }

    pub(crate) fn call_ended(&self) {
        self.open_calls.fetch_sub(1, SeqCst);
    }

    pub(crate) fn heard(&self) {
        self.owes_answer.store(false, SeqCst);
        self.is_heard.store(true, SeqCst);
    }

    /// Returns when the replica owes an answer, and has sent nothing for so long that it should be checked.
    pub(crate) async fn quiet(&self) {
        loop {
            while self.open_calls.load(SeqCst) == 0 && !self.owes_answer.load(SeqCst) {
                self.begun.notified().await;
            }
            if self.stays_quiet(PROBE_AFTER).await {
                return;
            }
        }
    }

    /// The verdict on one of several replicas. `probe` ends when it answers a health check.
    pub(crate) async fn is_silent(&self, probe: impl Future) -> bool {
        tokio::select! {
            biased;
            _ = probe => self.owes_answer.store(false, SeqCst),
            is_quiet = self.stays_quiet(PATIENCE) => return is_quiet,
        }
        false
    }

    /// The verdict on a connection to the only address. It is dead if `same`, a health check on it, stays unanswered
    /// while `fresh` gets an answer on a new connection, which is then returned. `is_over` ends the check.
    pub(crate) async fn replacement<C>(
        &self,
        same: impl Future,
        fresh: impl Future<Output = C>,
        patience: Duration,
        is_over: impl Fn() -> bool,
    ) -> Option<C> {
        let (mut same, mut fresh) = (pin!(same), pin!(fresh));
        let (mut found, mut left) = (None, patience);
        while found.is_none() || !left.is_zero() {
            tokio::select! {
                biased;
                _ = &mut same => {
                    self.owes_answer.store(false, SeqCst);
                    return None;
                }
                connection = &mut fresh, if found.is_none() => (found, left) = (Some(connection), left.max(LAG_MIN)),
                is_quiet = self.stays_quiet(TICK) => {
                    if !is_quiet || is_over() {
                        return None;
                    }
                    left = left.saturating_sub(TICK);
                }
            }
        }
        found
    }

    async fn stays_quiet(&self, time: Duration) -> bool {
        for _ in 0..time.as_millis() / TICK.as_millis() {
            sleep(TICK).await;
            if self.is_heard.swap(false, SeqCst) {
                return false;
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use std::future::{pending, ready};
    use tokio::time::{Instant, advance, timeout};

    const MINUTE: Duration = Duration::from_secs(60);

    impl SilenceDetector {
        async fn silent<F: Future>(&self, probe: impl Fn() -> F) {
            self.quiet().await;
            while !self.is_silent(probe()).await {
                self.quiet().await;
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_only_address_is_left_only_for_a_connection_that_answers_earlier() {
        let detector = SilenceDetector::default();
        let verdict = |same, fresh| detector.replacement(sleep(same), sleep(fresh), PATIENCE, || false);
        assert!(verdict(MINUTE + TICK, MINUTE).await.is_none());
        assert!(verdict(PATIENCE - TICK, TICK).await.is_none());
        assert!(verdict(MINUTE, TICK).await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_unanswered_call_and_probe_are_silence() {
        let detector = SilenceDetector::default();
        assert!(timeout(MINUTE, detector.silent(pending::<()>)).await.is_err());
        detector.call_began();
        assert!(timeout(MINUTE, detector.silent(|| ready(()))).await.is_err());
        let start = Instant::now();
        detector.silent(pending::<()>).await;
        assert_eq!(start.elapsed(), PROBE_AFTER + PATIENCE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_this_process_is_not_silence() {
        let detector = SilenceDetector::default();
        detector.call_began();
        let mut silent = pin!(detector.silent(pending::<()>));
        for _ in 0..3 {
            assert!(silent.as_mut().now_or_never().is_none());
            advance(MINUTE).await;
        }
    }
}
