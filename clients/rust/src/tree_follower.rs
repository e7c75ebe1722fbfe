//! One whole state of a tree after another. The watch only says when to read, so each state is the service's own.

use std::sync::Arc;

use futures_util::{FutureExt, StreamExt, stream};
use tonic::Code;

use crate::call::unless_cancelled;
use crate::retry::{cancelled, is_transient};
use crate::v1::watch_files_response::Event;
use crate::{BoxStream, Client, Outcome, Result, ServiceError, State, StateOptions, WatchOptions, v1};

/// How many waiting events one read covers at most, so that steady changes cannot put it off.
const COALESCED_MAX: usize = 100_000;

impl Client {
    /// Yields the state of a tree, and then each newer one that differs. A slow consumer skips states. After the first
    /// state it outlasts gaps, failovers and outages. It has the limits of [`read_tree`](Self::read_tree).
    pub fn follow(&self, tree: &str, options: StateOptions) -> BoxStream<Arc<State>> {
        let follower = TreeFollower { client: self.clone(), tree: tree.into(), options, last: None, events: None };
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
    tree: String,
    options: StateOptions,
    last: Option<Arc<State>>,
    events: Option<BoxStream<v1::WatchFilesResponse>>,
}

impl TreeFollower {
    async fn next(&mut self) -> Result<State> {
        let Some(mut last) = self.last.take() else { return self.client.read_tree(&self.tree, &self.options).await };
        let (mut pauses, mut is_stale) = (self.client.caller.retry(), false);
        loop {
            let read = async {
                if !is_stale {
                    self.trigger(&last).await?;
                }
                is_stale = true;
                self.client.read_tree_since(&self.tree, &last, &self.options).await
            };
            match read.await {
                Ok(state) if state.files != last.files => return Ok(state),
                Ok(state) => {
                    (last, is_stale) = (Arc::new(state), false);
                    pauses.reset();
                }
                Err(error) if is_transient(&error) => pauses.pause().await,
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits for the end of an operation or a gap. After an error, the next watch begins at the last read.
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
                _ => {}
            }
        }
        for _ in 0..COALESCED_MAX {
            match events.next().now_or_never() {
                None => break,
                Some(Some(Ok(_))) => {}
                Some(_) => return Ok(()),
            }
        }
        self.events = Some(events);
        Ok(())
    }
}
