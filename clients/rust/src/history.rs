//! Revisions, retention, verification, and restore jobs.

use std::time::Duration;

use crate::call::CallContext;
use crate::carried::Carried;
use crate::change::{check_guard, present, request_id, result, timestamp};
use crate::connection::recovery;
use crate::follow::{Followed, follow};
use crate::options::{AsOf, CallOptions, ChangeOptions, Overwrite, RestoreOptions, WatchRestoreOptions};
use crate::own_locks::lock_ids;
use crate::pages::pages;
use crate::v1::start_restore_request::Point;
use crate::{BoxStream, Client, Result, v1};

/// Retention packs and rewrites the history before it answers.
pub(crate) const RETENTION_DEADLINE: Duration = Duration::from_secs(60 * 60);

impl Client {
    /// Starts a restore of a file or a tree, and returns its id at once. [`start_job`](Self::start_job) has more
    /// options.
    pub async fn start_restore(
        &self,
        path: &str,
        as_of: AsOf,
        options: RestoreOptions,
    ) -> Result<v1::StartRestoreResponse> {
        self.start_restore_at(path, as_of.into(), options).await
    }

    /// Like [`start_restore`](Self::start_restore), for a point that may be a snapshot.
    pub async fn start_restore_at(
        &self,
        path: &str,
        point: crate::Point,
        options: RestoreOptions,
    ) -> Result<v1::StartRestoreResponse> {
        let call = options.call.clone();
        self.start_job(self.restore_request(path, point, options)?, &call).await
    }

    pub(crate) fn restore_request(
        &self,
        path: &str,
        point: crate::Point,
        options: RestoreOptions,
    ) -> Result<v1::StartRestoreRequest> {
        check_guard("request_id", options.request_id.as_ref())?;
        let id = request_id(options.request_id.as_ref());
        let overwrite_policy = match options.overwrite {
            Overwrite::Always => v1::OverwritePolicy::Always,
            Overwrite::Never => v1::OverwritePolicy::Never,
        };
        Ok(v1::StartRestoreRequest {
            volume: self.caller.volume(&options.call),
            path: path.into(),
            tree: options.tree,
            overwrite_policy: overwrite_policy.into(),
            include: options.include,
            exclude: options.exclude,
            delete_extra: options.delete_extra,
            target_path: options.target_path.unwrap_or_default(),
            dry_run: options.dry_run,
            request_id: id,
            priority: options.priority,
            labels: options.labels,
            point: Some(match point {
                crate::Point::Time(time) => Point::AsOfTime(timestamp(time)),
                crate::Point::Operation(operation) => Point::AsOfOperation(operation),
                crate::Point::Snapshot(name) => Point::AsOfSnapshot(name),
            }),
            ..Default::default()
        })
    }

    /// Yields the events of a restore until it ends. After a broken connection it resumes, at any replica.
    pub fn watch_restore(&self, restore_id: &str, options: WatchRestoreOptions) -> BoxStream<v1::WatchRestoreResponse> {
        self.restore_events(restore_id, options, false)
    }

    pub(crate) fn restore_events(
        &self,
        restore_id: &str,
        options: WatchRestoreOptions,
        notable_only: bool,
    ) -> BoxStream<v1::WatchRestoreResponse> {
        let WatchRestoreOptions { cancel, cursor } = options;
        let restore_id = restore_id.to_string();
        let request = move |cursor| v1::WatchRestoreRequest { restore_id: restore_id.clone(), cursor, notable_only };
        let followed = Followed {
            request: Box::new(request),
            position_of: |it: &v1::WatchRestoreResponse| Some(&it.cursor),
            from: cursor,
            idle_max: None,
        };
        let stub = |channel, request| async move { recovery(channel).watch_restore(request).await };
        follow(&self.caller, cancel, followed, stub)
    }

    /// Describes one revision. Revision 0 is the newest.
    pub async fn get_revision(&self, path: &str, revision: i64, options: &CallOptions) -> Result<v1::Revision> {
        let request = v1::GetRevisionRequest { volume: self.caller.volume(options), path: path.into(), revision };
        let stub = |channel, request| async move { recovery(channel).get_revision(request).await };
        present(self.call(request, options, stub).await?.revision)
    }

    /// Compares two revisions, or one with the live file. With only a path it shows the last change.
    pub async fn diff(
        &self,
        mut request: v1::DiffRevisionsRequest,
        options: &CallOptions,
    ) -> Result<v1::DiffRevisionsResponse> {
        self.fill_volume(&mut request.volume, options);
        let stub = |channel, request| async move { recovery(channel).diff_revisions(request).await };
        self.call(request, options, stub).await
    }

    /// Brings a deleted file back, as a new revision. Revision 0 is the newest with content. Fails with
    /// `ALREADY_EXISTS` when something is at the path.
    pub async fn undelete(&self, path: &str, revision: i64, change: ChangeOptions) -> Result<v1::MutationResult> {
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        let request = v1::UndeleteFileRequest { volume, path: path.into(), options, revision };
        let stub = |channel, request| async move { recovery(channel).undelete_file(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }

    /// Protects a revision from retention.
    pub async fn pin(&self, path: &str, revision: i64, options: &CallOptions) -> Result<v1::Revision> {
        self.set_pinned(path, revision, true, options).await
    }

    /// Leaves a pinned revision to retention again.
    pub async fn unpin(&self, path: &str, revision: i64, options: &CallOptions) -> Result<v1::Revision> {
        self.set_pinned(path, revision, false, options).await
    }

    async fn set_pinned(&self, path: &str, revision: i64, pinned: bool, call: &CallOptions) -> Result<v1::Revision> {
        let change = ChangeOptions { call: call.clone(), ..Default::default() };
        // A pin changes no path, and the service takes no lock for it.
        let Carried { volume, options, sent } = Carried::new(self, &change, &[]);
        let request = v1::PinRevisionRequest { volume, path: path.into(), options, revision, pinned };
        let stub = |channel, request| async move { recovery(channel).pin_revision(request).await };
        present(self.change(&change, &sent, request, stub).await?.revision)
    }

    /// The retention policies of the volume, sorted by path.
    pub async fn get_retention(&self, options: &CallOptions) -> Result<Vec<v1::RetentionPolicy>> {
        let request = v1::GetRetentionRequest { volume: self.caller.volume(options) };
        let stub = |channel, request| async move { recovery(channel).get_retention(request).await };
        Ok(self.call(request, options, stub).await?.policies)
    }

    /// Sets and removes the retention policies of some paths, and returns all policies.
    pub async fn set_retention(
        &self,
        mut request: v1::SetRetentionRequest,
        options: &CallOptions,
    ) -> Result<Vec<v1::RetentionPolicy>> {
        self.fill_volume(&mut request.volume, options);
        let stub = |channel, request| async move { recovery(channel).set_retention(request).await };
        Ok(self.call(request, options, stub).await?.policies)
    }

    /// Removes the revisions that the policies do not keep, for good. The default deadline is an hour.
    pub async fn apply_retention(
        &self,
        mut request: v1::ApplyRetentionRequest,
        options: &CallOptions,
    ) -> Result<v1::ApplyRetentionResponse> {
        self.fill_volume(&mut request.volume, options);
        let options = CallOptions { deadline: options.deadline.or(Some(RETENTION_DEADLINE)), ..options.clone() };
        let stub = |channel, request| async move { recovery(channel).apply_retention(request).await };
        self.call(request, &options, stub).await
    }

    /// Removes the revisions of a path from every file of the store, for good. Check `complete` in the answer: pins,
    /// copies and the newest revision of a live file remain, and so does what snapshots keep, unless
    /// `rewrite_snapshots` takes the path out of them. The default deadline is an hour.
    pub async fn purge(
        &self,
        mut request: v1::PurgeRevisionsRequest,
        options: &CallOptions,
    ) -> Result<v1::PurgeRevisionsResponse> {
        self.fill_volume(&mut request.volume, options);
        let options = CallOptions { deadline: options.deadline.or(Some(RETENTION_DEADLINE)), ..options.clone() };
        let stub = |channel, request| async move { recovery(channel).purge_revisions(request).await };
        self.call(request, &options, stub).await
    }

    /// Compares the store with its digests, and yields progress, findings and at last the summary. It has no deadline.
    /// After a broken connection it fails; call again with `resume`.
    pub fn verify_store(
        &self,
        mut request: v1::VerifyStoreRequest,
        options: &CallOptions,
    ) -> BoxStream<v1::VerifyStoreResponse> {
        self.fill_volume(&mut request.volume, options);
        let followed = Followed::once(request);
        let stub = |channel, request| async move { recovery(channel).verify_store(request).await };
        follow(&self.caller, options.cancel.clone(), followed, stub)
    }

    /// Starts a restore, an undo or a plan with any field of the request, such as `allow_writers`, `keep_times`,
    /// `make_room`, `unsaved_paths`, `lock_id`, or `dry_run` for an undo. An empty request id becomes a random one.
    pub async fn start_job(
        &self,
        mut request: v1::StartRestoreRequest,
        options: &CallOptions,
    ) -> Result<v1::StartRestoreResponse> {
        self.fill_volume(&mut request.volume, options);
        self.caller.own_locks.claim(lock_ids!(request), &request.volume, &[]);
        let obstacle = self.caller.own_locks.obstacle(&request.volume, &[], "");
        let id = fill_request_id(&mut request.request_id);
        let context = CallContext { request_id: Some(&id), ..self.caller.reading(options) };
        let stub = |channel, request| async move { recovery(channel).start_restore(request).await };
        self.caller.unary(context, request, stub).await.map_err(|error| obstacle.explain(error))
    }

    /// Starts a job that takes back a restore, an import, an operation, or the changes of one caller or with some
    /// labels, at and below the path; "" is the whole volume. Files that were changed afterwards are left alone and
    /// reported.
    pub async fn undo(
        &self,
        path: &str,
        changes: v1::UndoSelector,
        options: &CallOptions,
    ) -> Result<v1::StartRestoreResponse> {
        self.start_job(undo_request(path, changes), options).await
    }

    /// Starts a job that does exactly what the dry run with this id has listed.
    pub async fn start_plan(&self, plan_id: &str, options: &CallOptions) -> Result<v1::StartRestoreResponse> {
        let request = v1::StartRestoreRequest { point: Some(Point::PlanId(plan_id.into())), ..Default::default() };
        self.start_job(request, options).await
    }

    /// The present state of a restore, undo or import.
    pub async fn get_restore(&self, restore_id: &str, options: &CallOptions) -> Result<v1::Restore> {
        let request = v1::GetRestoreRequest { restore_id: restore_id.into() };
        let stub = |channel, request| async move { recovery(channel).get_restore(request).await };
        present(self.call(request, options, stub).await?.restore)
    }

    /// Yields the caller's restores, newest first, over all pages.
    pub fn restores(&self, mut request: v1::ListRestoresRequest, options: &CallOptions) -> BoxStream<v1::Restore> {
        self.fill_volume(&mut request.volume, options);
        let (client, options) = (self.clone(), options.clone());
        pages(move |page_token| {
            let (client, options) = (client.clone(), options.clone());
            let request = v1::ListRestoresRequest { page_token, ..request.clone() };
            async move {
                let stub = |channel, request| async move { recovery(channel).list_restores(request).await };
                let page = client.call(request, &options, stub).await?;
                Ok((page.restores, page.next_page_token))
            }
        })
    }

    /// Stops a restore once the files under way are done. Restored files stay restored.
    pub async fn cancel_restore(&self, restore_id: &str, options: &CallOptions) -> Result<v1::Restore> {
        let request = v1::CancelRestoreRequest { restore_id: restore_id.into() };
        let stub = |channel, request| async move { recovery(channel).cancel_restore(request).await };
        present(self.call(request, options, stub).await?.restore)
    }

    /// Gives a request the volume of the call or of the client, unless it names one.
    pub(crate) fn fill_volume(&self, volume: &mut String, options: &CallOptions) {
        if volume.is_empty() {
            *volume = self.caller.volume(options);
        }
    }
}

/// Gives a request a random id unless it has one, and returns the id.
pub(crate) fn fill_request_id(id: &mut String) -> String {
    if id.is_empty() {
        *id = request_id(None);
    }
    id.clone()
}

pub(crate) fn undo_request(path: &str, changes: v1::UndoSelector) -> v1::StartRestoreRequest {
    v1::StartRestoreRequest { path: path.into(), tree: true, point: Some(Point::Undo(changes)), ..Default::default() }
}
