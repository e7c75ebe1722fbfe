//! Receives the states of a tree in a task, so that a slow caller skips to the newest one.

use std::convert::Infallible;

use futures_util::TryStreamExt;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::Code;

use crate::connection::files;
use crate::follow::{Followed, follow};
use crate::retry::cancelled;
use crate::state::StateParts;
use crate::transport_error::read_failed;
use crate::{Client, Outcome, Result, ServiceError, State, StateOptions, v1};

/// A state, and whether it has come after the service has said that it watches the tree.
type Received = (State, bool);

/// Its first failure ends it, and so does dropping it.
pub(crate) struct StateReceiver {
    newest: watch::Receiver<Received>,
    task: JoinHandle<Result<Infallible>>,
}

impl StateReceiver {
    pub(crate) fn begin(client: &Client, options: &StateOptions, base: &State) -> Self {
        let (sender, newest) = watch::channel((base.clone(), false));
        let task = Task { client: client.clone(), options: options.clone(), sender, is_watched: false };
        StateReceiver { newest, task: tokio::spawn(task.run()) }
    }

    /// The newest state, once one has come since this last returned. Do not call it after an error.
    pub(crate) async fn next(&mut self) -> Result<Received> {
        if !self.task.is_finished() && self.newest.changed().await.is_ok() {
            return Ok(self.newest.borrow_and_update().clone());
        }
        match (&mut self.task).await {
            Ok(Err(error)) => Err(error),
            Err(ended) if ended.is_panic() => std::panic::resume_unwind(ended.into_panic()),
            Err(_) => Err(cancelled(None, Outcome::Unknown)),
        }
    }
}

impl Drop for StateReceiver {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Task {
    client: Client,
    options: StateOptions,
    sender: watch::Sender<Received>,
    is_watched: bool,
}

impl Task {
    async fn run(mut self) -> Result<Infallible> {
        let after = v1::ReadFilesRequest { follow: true, ..self.sender.borrow().0.request_after() };
        let request = self.client.state_request(after, &self.options);
        let idle_max = Some(self.client.caller.options.idle_max);
        let followed = Followed { idle_max, ..Followed::once(request.clone()) };
        let stub = |channel, request| async move { files(channel).read_files(request).await };
        let mut messages = follow(&self.client.caller, None, followed, stub);
        let mut parts = StateParts::new(&request);
        while let Some(message) = messages.try_next().await? {
            parts.add(message).map_err(read_failed)?;
            self.is_watched |= !parts.has_begun();
            if parts.is_whole() {
                self.publish(std::mem::replace(&mut parts, StateParts::new(&request)))?;
            }
        }
        if parts.has_begun() {
            self.publish(parts)?;
        }
        Err(ServiceError::new(Code::Unavailable, "The replica has ended the stream of states.").into())
    }

    fn publish(&self, parts: StateParts) -> Result<()> {
        let mut applied = Ok(());
        self.sender.send_if_modified(|(state, is_current)| {
            applied = parts.apply_to(state);
            *is_current = self.is_watched;
            applied.is_ok()
        });
        applied
    }
}
