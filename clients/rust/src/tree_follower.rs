//! One whole state of a tree after another. The service alone decides when there is one, and what it has.

use std::sync::Arc;

use futures_util::stream;
use tonic::Code;

use crate::call::unless_cancelled;
use crate::retry::cancelled;
use crate::retry_loop::RetryLoop;
use crate::state::no_content;
use crate::state_receiver::StateReceiver;
use crate::trouble::TroubleReporter;
use crate::{BoxStream, Client, Outcome, Result, State, StateOptions, v1};

impl Client {
    /// Yields the state of a tree, and then each newer one that differs. A slow consumer skips states. It waits for the
    /// service, and after the first state outlasts all [trouble](StateOptions::on_trouble).
    /// It has the limits of [`read_tree`](Self::read_tree).
    pub fn follow(&self, tree: &str, options: StateOptions) -> BoxStream<Arc<State>> {
        let reporter = TroubleReporter::new(format!("follow of {tree:?}"), options.on_trouble.clone());
        let retries = RetryLoop::new(&self.caller, reporter, options.call.cancel.clone());
        let client = Client { caller: self.caller.once(), ..self.clone() };
        let follower =
            TreeFollower { client, retries, tree: tree.into(), options, last: None, receiver: None, is_current: false };
        Box::pin(stream::try_unfold(follower, |mut follower| async move {
            let cancel = follower.options.call.cancel.clone();
            let next = unless_cancelled(cancel.as_ref(), follower.next()).await;
            let state = Arc::new(next.ok_or_else(|| cancelled(None, Outcome::Unknown))??);
            follower.last = Some(state.clone());
            Ok(Some((state, follower)))
        }))
    }
}

struct TreeFollower {
    client: Client,
    retries: RetryLoop,
    tree: String,
    options: StateOptions,
    last: Option<Arc<State>>,
    receiver: Option<StateReceiver>,
    is_current: bool,
}

impl TreeFollower {
    async fn next(&mut self) -> Result<State> {
        let is_first = self.last.is_none();
        let mut last = self.last.take().unwrap_or_else(|| Arc::new(State::of_tree(&self.tree)));
        let mut is_refused = false;
        loop {
            if std::mem::take(&mut self.is_current) {
                self.retries.recovered();
            }
            let next = if is_first || is_refused {
                self.client.read_tree_after(State::clone(&last), &self.options).await
            } else {
                self.receive(&last).await
            };
            match next.and_then(|state| refuse_link(&self.tree, &state).map(|()| state)) {
                Ok(state) if is_first || state.files != last.files => {
                    self.retries.is_running = true;
                    return Ok(state);
                }
                Ok(state) => (last, is_refused) = (Arc::new(state), false),
                Err(error) => {
                    (self.receiver, self.is_current) = (None, false);
                    // A follower that gets no stream to keep open still reads after each pause.
                    is_refused = error.service().is_some_and(|it| it.code == Code::ResourceExhausted);
                    self.retries.after(error, false).await?;
                }
            }
        }
    }

    async fn receive(&mut self, last: &State) -> Result<State> {
        let begin = || StateReceiver::begin(&self.client, &self.options, last);
        let (state, is_current) = self.receiver.get_or_insert_with(begin).next().await?;
        self.is_current = is_current;
        Ok(state)
    }
}

/// The service may spell the tree differently, so its own entry is found by its depth.
fn refuse_link(tree: &str, state: &State) -> Result<()> {
    let is_root = |path: &str| !tree.is_empty() && path.matches('/').count() == tree.matches('/').count();
    match state.files.first_key_value() {
        Some((path, root)) if is_root(path) && root.info.r#type() == v1::FileType::Symlink => {
            Err(no_content(tree, &root.info))
        }
        _ => Ok(()),
    }
}
