//! The calls that wait for the end of a restore, undo or import.

use futures_util::TryStreamExt;

use crate::change::present;
use crate::error::{Error, Outcome, ServiceError};
use crate::history::undo_request;
use crate::options::{CallOptions, RestoreOptions, WatchRestoreOptions};
use crate::own_locks::lock_ids;
use crate::v1::watch_restore_response::Event;
use crate::{Client, Point, Result, v1};

/// What [`Client::wait_for_restore`] reports.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum RestoreEvent<'a> {
    /// Each progress, also the last. For a bar, use `files_processed` or `bytes_processed`.
    Progress(&'a v1::RestoreProgress),
    /// A path that has an error or a note, as all have that failed or were left alone.
    Item(&'a v1::RestoreItem),
}

impl Client {
    /// Restores a file or a tree, and waits for the end. Fails with `JOB_INCOMPLETE` unless all is restored.
    /// [`run_job`](Self::run_job) has more options.
    pub async fn run_restore(
        &self,
        path: &str,
        point: Point,
        options: RestoreOptions,
        on_event: impl FnMut(RestoreEvent<'_>),
    ) -> Result<v1::Restore> {
        let call = options.call.clone();
        self.run_job(self.restore_request(path, point, options)?, &call, on_event).await
    }

    /// Like [`undo`](Self::undo), but waits for the end. Fails with `JOB_INCOMPLETE` unless all changes are taken back.
    pub async fn run_undo(
        &self,
        path: &str,
        changes: v1::UndoSelector,
        options: &CallOptions,
        on_event: impl FnMut(RestoreEvent<'_>),
    ) -> Result<v1::Restore> {
        self.run_job(undo_request(path, changes), options, on_event).await
    }

    /// [`start_job`](Self::start_job), then [`wait_for_restore`](Self::wait_for_restore). It passes a lock in scope.
    pub async fn run_job(
        &self,
        mut request: v1::StartRestoreRequest,
        options: &CallOptions,
        on_event: impl FnMut(RestoreEvent<'_>),
    ) -> Result<v1::Restore> {
        self.fill_volume(&mut request.volume, options);
        let path = if request.target_path.is_empty() { &request.path } else { &request.target_path };
        self.caller.own_locks.claim(lock_ids!(request), &request.volume, &[path]);
        let started = self.start_job(request, options).await?;
        self.wait_for_restore(&started.restore_id, options, on_event).await
    }

    /// Waits for the end of a restore, undo or import. Fails with `JOB_INCOMPLETE` unless it has done all. Any other
    /// error has `job_id` in its metadata, and the job goes on, as it does when the future is dropped. The deadline
    /// does not limit the wait.
    pub async fn wait_for_restore(
        &self,
        restore_id: &str,
        options: &CallOptions,
        mut on_event: impl FnMut(RestoreEvent<'_>),
    ) -> Result<v1::Restore> {
        let failed = |failure| failed_wait(restore_id, failure);
        let watch = WatchRestoreOptions { cancel: options.cancel.clone(), ..Default::default() };
        let mut events = self.restore_events(restore_id, watch, true);
        while let Some(response) = events.try_next().await.map_err(failed)? {
            match response.event {
                Some(Event::Progress(progress)) => on_event(RestoreEvent::Progress(&progress)),
                Some(Event::Item(item)) if item.error.is_some() || !item.note.is_empty() => {
                    on_event(RestoreEvent::Item(&item))
                }
                _ => {}
            }
        }
        let restore = self.get_restore(restore_id, options).await.map_err(failed)?;
        let last = present(restore.progress.as_ref()).map_err(failed)?;
        if last.complete {
            return Ok(restore);
        }
        Err(ServiceError::from_message(present(last.incomplete_error.as_ref()).map_err(failed)?).into())
    }
}

/// The outcome of the failed read would say that the job has changed nothing.
fn failed_wait(restore_id: &str, mut failure: Error) -> Error {
    if let Error::Service(error) = &mut failure {
        error.outcome = Some(Outcome::Unknown);
        error.metadata.insert("job_id".into(), restore_id.into());
    }
    failure
}
