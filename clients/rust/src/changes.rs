//! A watch that yields only changes, and one that follows releases.

use futures_util::{StreamExt, TryStreamExt, stream};

use crate::change::present;
use crate::options::WatchOptions;
use crate::v1::watch_files_response::Event;
use crate::{BoxStream, Client, Error, Result, v1};

/// A committed change of one path.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Changed {
    /// The revision that the change made, with its path and kind. A delete has one, too.
    pub revision: v1::Revision,
    /// Give this as [`WatchOptions::resume_token`] to go on after this change.
    pub resume_token: String,
    /// The path holds nothing after this change: it was deleted or moved away.
    pub deleted: bool,
    /// This is the last change of its operation that this watch reports.
    pub ends_operation: bool,
}

impl Client {
    /// Yields every change of a file or tree that is committed after this call has returned, at least once and in order
    /// for each path. It resumes after a broken connection. If changes may be missing, it ends with [`Error::Gap`].
    pub async fn changes(&self, path: &str, options: WatchOptions) -> Result<BoxStream<Changed>> {
        let mut events = self.watch(path, options);
        let first = events.try_next().await?;
        let events: BoxStream<v1::WatchFilesResponse> = Box::pin(stream::iter(first.map(Ok)).chain(events));
        Ok(Box::pin(stream::try_unfold(events, next_change)))
    }

    /// Like [`watch`](Self::watch). At a deployed path, it also yields the changes of the served release, and a gap at
    /// each switch.
    pub fn watch_across_releases(&self, path: &str, options: WatchOptions) -> BoxStream<v1::WatchFilesResponse> {
        self.watch_files(path, options, true)
    }
}

async fn next_change(
    mut events: BoxStream<v1::WatchFilesResponse>,
) -> Result<Option<(Changed, BoxStream<v1::WatchFilesResponse>)>> {
    while let Some(v1::WatchFilesResponse { resume_token, event, .. }) = events.try_next().await? {
        match event {
            Some(Event::Change(change)) => {
                let (deleted, ends_operation) = (change.deleted(), change.ends_operation());
                let revision = present(change.revision)?;
                return Ok(Some((Changed { revision, resume_token, deleted, ends_operation }, events)));
            }
            Some(Event::Gap(_)) => return Err(Error::Gap { resume_token }),
            Some(Event::Heartbeat(_)) | None => {}
        }
    }
    Ok(None)
}
