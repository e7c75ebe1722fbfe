//! A watch that yields only changes, and one that follows releases.

use futures_util::{StreamExt, TryStreamExt, stream};
use tonic::Code;

use crate::change::present;
use crate::options::WatchOptions;
use crate::v1::watch_files_response::Event;
use crate::{BoxStream, Client, Error, Result, ServiceError, v1};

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
    /// This is the last change of its operation that this watch reports. Always true from a replica before 0.6.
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
    /// each switch. Fails with `UNIMPLEMENTED` at a replica before version 0.5.
    pub fn watch_across_releases(&self, path: &str, options: WatchOptions) -> BoxStream<v1::WatchFilesResponse> {
        Box::pin(stream::try_unfold(self.watch_files(path, options, true), |mut events| async move {
            let message = "This replica is too old to follow releases. Upgrade it, or watch PATH.releases.";
            match events.try_next().await? {
                Some(event) if !event.follows_releases => Err(ServiceError::new(Code::Unimplemented, message).into()),
                event => Ok(event.map(|event| (event, events))),
            }
        }))
    }
}

async fn next_change(
    mut events: BoxStream<v1::WatchFilesResponse>,
) -> Result<Option<(Changed, BoxStream<v1::WatchFilesResponse>)>> {
    while let Some(v1::WatchFilesResponse { resume_token, event, .. }) = events.try_next().await? {
        match event {
            Some(Event::Change(change)) => {
                let revision = present(change.revision)?;
                let deleted = change.deleted.unwrap_or_else(|| is_deletion(&revision));
                let ends_operation = change.ends_operation.unwrap_or(true);
                return Ok(Some((Changed { revision, resume_token, deleted, ends_operation }, events)));
            }
            Some(Event::Gap(_)) => return Err(Error::Gap { resume_token }),
            Some(Event::Heartbeat(_)) | None => {}
        }
    }
    Ok(None)
}

/// For a replica before 0.6, which does not say it.
fn is_deletion(revision: &v1::Revision) -> bool {
    use v1::RevisionKind::{Delete, ExternalDelete, Move, RemoveDirectory};
    matches!(revision.kind(), Delete | ExternalDelete | RemoveDirectory)
        || (revision.kind() == Move && revision.etag.is_empty())
}
