//! Lets the updates of one file take turns within a client. That only saves conflicts: the etag keeps them correct.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// When a function has run for this long, the next update goes on, since the function may be waiting for it.
const FUNCTION_MAX: Duration = Duration::from_secs(2);
/// The next update polls. If the function's start woke it, tokio would queue it on the thread that the function blocks.
const POLL: Duration = Duration::from_millis(250);

/// Volume, path, and the id of the lock under which the update runs.
type Key = (String, String, Option<String>);
/// The next update holds this fair mutex while it waits for the running one.
type Queue = Arc<tokio::sync::Mutex<Option<watch::Receiver<Option<Instant>>>>>;

/// Each queue with the number of its updates.
#[derive(Clone, Default)]
pub(crate) struct UpdateQueues(Arc<Mutex<HashMap<Key, (Queue, usize)>>>);

/// An update's place in its queue, until it is dropped.
pub(crate) struct Ticket {
    queues: UpdateQueues,
    key: Key,
    function_start: watch::Sender<Option<Instant>>,
}

impl UpdateQueues {
    pub(crate) async fn enter(&self, key: Key) -> Ticket {
        let queue = {
            let mut queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let (queue, count) = queues.entry(key.clone()).or_default();
            *count += 1;
            queue.clone()
        };
        let ticket = Ticket { queues: self.clone(), key, function_start: Default::default() };
        let mut head = queue.lock().await;
        if let Some(running) = &mut *head {
            while timeout(POLL, running.changed()).await.is_err() {
                if running.borrow().is_some_and(|start| start.elapsed() >= FUNCTION_MAX) {
                    break;
                }
            }
        }
        *head = Some(ticket.function_start.subscribe());
        ticket
    }
}

impl Ticket {
    /// Runs the caller's function.
    pub(crate) fn timed<T>(&self, function: impl FnOnce() -> T) -> T {
        let note = |time| {
            self.function_start.send_if_modified(|start| {
                *start = time;
                false
            })
        };
        note(Some(Instant::now()));
        let result = function();
        note(None);
        result
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut queues = self.queues.0.lock().unwrap_or_else(PoisonError::into_inner);
        match queues.get_mut(&self.key) {
            Some((_, count)) if *count > 1 => *count -= 1,
            _ => drop(queues.remove(&self.key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_slow_function_is_overtaken_and_no_queue_is_left() {
        let queues = UpdateQueues::default();
        let enter = || timeout(FUNCTION_MAX * 2, queues.enter(Key::default()));
        let first = enter().await.unwrap();
        assert!(enter().await.is_err());
        first.function_start.send_if_modified(|start| start.replace(Instant::now()).is_some());
        drop((enter().await.unwrap(), first));
        assert!(queues.0.lock().unwrap().is_empty());
    }
}
