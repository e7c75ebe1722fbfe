//! One whole state of a tree after another. The watch only says when to read, so each state is the service's own.

use std::sync::Arc;

use futures_util::{FutureExt, StreamExt, stream};
use tonic::Code;

use crate::call::unless_cancelled;
use crate::retry::cancelled;
use crate::retry_loop::RetryLoop;
use crate::state::no_content;
use crate::trouble::TroubleReporter;
use crate::v1::watch_files_response::Event;
use crate::{BoxStream, Client, Outcome, Result, ServiceError, State, StateOptions, WatchOptions, v1};

/// How many waiting events one read covers at most, so that steady changes cannot put it off.
const COALESCED_MAX: usize = 100_000;

impl Client {
    /// Yields the state of a tree, and then each newer one that differs. A slow consumer skips states. It waits for the
    /// service, and after the first state outlasts all [trouble](StateOptions::on_trouble).
    /// It has the limits of [`read_tree`](Self::read_tree).
    pub fn follow(&self, tree: &str, options: StateOptions) -> BoxStream<Arc<State>> {
        let reporter = TroubleReporter::new(format!("follow of {tree:?}"), options.on_trouble.clone());
        let retries = RetryLoop::new(&self.caller, reporter, options.call.cancel.clone());
        let client = Client { caller: self.caller.once(), ..self.clone() };
        let follower = TreeFollower { client, retries, tree: tree.into(), options, last: None, events: None };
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
    events: Option<BoxStream<v1::WatchFilesResponse>>,
}

impl TreeFollower {
    async fn next(&mut self) -> Result<State> {
        let is_first = self.last.is_none();
        let (mut last, mut is_due) = (self.last.take().unwrap_or_default(), is_first);
        loop {
            if self.events.is_some() {
                self.retries.recovered();
            }
            let read = async {
                if !is_due {
                    self.trigger(&last).await?;
                }
                is_due = true;
                let state = self.client.read_tree_since(&self.tree, &last, &self.options).await?;
                refuse_link(&self.tree, &state)?;
                self.retries.is_running = true;
                Result::<State>::Ok(state)
            };
            match read.await {
                Ok(state) if is_first || state.files != last.files => return Ok(state),
                Ok(state) => (last, is_due) = (Arc::new(state), false),
                Err(error) => {
                    self.events = None;
                    // A follower that gets no stream for its watch still reads after each pause.
                    is_due |= error.service().is_some_and(|it| it.code == Code::ResourceExhausted);
                    self.retries.after(error, false).await?;
                }
            }
        }
    }

    /// Waits for the end of an operation or a gap. After an error, it waits for the first message of a new watch.
    async fn trigger(&mut self, last: &State) -> Result<()> {
        let mut events = self.events.take().unwrap_or_else(|| {
            let options = WatchOptions {
                volume: self.options.call.volume.clone(),
                cancel: None,
                recursive: true,
                resume_token: last.resume_token.clone(),
            };
            self.client.watch_across_releases(&self.tree, options)
        });
        loop {
            match events.next().await.ok_or_else(|| ServiceError::new(Code::Unavailable, "The watch ended."))??.event {
                Some(Event::Change(change)) if change.ends_operation != Some(false) => break,
                Some(Event::Gap(_)) => break,
                _ if self.retries.is_failing => break,
                _ => {}
            }
        }
        for _ in 0..COALESCED_MAX {
            match events.next().now_or_never() {
                None => break,
                Some(Some(Ok(_))) => {}
                Some(Some(Err(error))) => return Err(error),
                Some(None) => return Ok(()),
            }
        }
        self.events = Some(events);
        Ok(())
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
