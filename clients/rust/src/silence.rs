//! Finds a replica that owes an answer and sends nothing, not even to a health check.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

/// Time is counted in ticks of a timer, so a pause of this process never looks like a replica's silence.
const TICK: Duration = Duration::from_millis(250);
const PROBE_AFTER: Duration = Duration::from_secs(2);
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(5);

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

    /// Returns when the replica is silent. The future of `probe` ends when the replica answers a health check.
    pub(crate) async fn silent<F: Future>(&self, probe: impl Fn() -> F) {
        loop {
            while self.open_calls.load(SeqCst) == 0 && !self.owes_answer.load(SeqCst) {
                self.begun.notified().await;
            }
            if self.stays_quiet(PROBE_AFTER).await {
                tokio::select! {
                    biased;
                    _ = probe() => self.owes_answer.store(false, SeqCst),
                    is_quiet = self.stays_quiet(SILENT_AFTER - PROBE_AFTER) => if is_quiet { return },
                }
            }
        }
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
    use std::pin::pin;
    use tokio::time::{Instant, advance, timeout};

    const MINUTE: Duration = Duration::from_secs(60);

    #[tokio::test(start_paused = true)]
    async fn only_an_unanswered_call_and_probe_are_silence() {
        let detector = SilenceDetector::default();
        assert!(timeout(MINUTE, detector.silent(pending::<()>)).await.is_err());
        detector.call_began();
        assert!(timeout(MINUTE, detector.silent(|| ready(()))).await.is_err());
        let start = Instant::now();
        detector.silent(pending::<()>).await;
        assert_eq!(start.elapsed(), SILENT_AFTER);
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
