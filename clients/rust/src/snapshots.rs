//! Named states of trees.

use futures_util::TryStreamExt;

use crate::change::present;
use crate::connection::snapshots;
use crate::follow::{Followed, follow_at_most};
use crate::history::fill_request_id;
use crate::options::CallOptions;
use crate::pages::pages;
use crate::{BoxStream, Client, Result, v1};

/// How often a call that has begun goes on after a failure. Progress alone does not show that it can succeed.
const BREAKS_MAX: u32 = 8;
/// The most snapshots that the service puts into a page.
const PAGE_SIZE: i32 = 1000;

/// Named states of trees; [`Client::snapshots`]. The path "" is the whole volume.
#[derive(Clone)]
pub struct Snapshots {
    client: Client,
}

impl Client {
    /// Named states of trees.
    pub fn snapshots(&self) -> Snapshots {
        Snapshots { client: self.clone() }
    }
}

impl Snapshots {
    /// Captures a tree and gives its state a name. It has no deadline, and goes on after a broken connection, at any
    /// replica. An empty request id becomes a new UUID.
    ///
    /// Check `left_out_count` of the snapshot in the answer: it is made also if the capture has to leave entries out.
    pub async fn create(
        &self,
        request: v1::CreateSnapshotRequest,
        options: &CallOptions,
    ) -> Result<v1::CreateSnapshotResponse> {
        self.create_with_progress(request, options, |_| ()).await
    }

    /// Like [`create`](Self::create). `on_progress` is called every second while the call lasts.
    pub async fn create_with_progress(
        &self,
        mut request: v1::CreateSnapshotRequest,
        options: &CallOptions,
        mut on_progress: impl FnMut(v1::SnapshotProgress),
    ) -> Result<v1::CreateSnapshotResponse> {
        self.client.fill_volume(&mut request.volume, options);
        fill_request_id(&mut request.request_id);
        self.client.caller.own_locks.fill(&mut request.lock_id, &request.volume, &[request.path.as_str()]);
        let stub = |channel, request| async move { snapshots(channel).create_snapshot(request).await };
        let cancel = options.cancel.clone();
        let mut events = follow_at_most(&self.client.caller, cancel, Followed::anew(request), stub, BREAKS_MAX);
        let mut made = None;
        while let Some(event) = events.try_next().await.map_err(|it| self.client.caller.own_locks.noticed(it))? {
            if event.snapshot.is_some() {
                made = Some(event);
            } else if let Some(progress) = event.progress {
                on_progress(progress);
            }
        }
        present(made)
    }

    /// Describes a snapshot. Fails with `BACKUP_VERSION` when there is none of that name.
    pub async fn get(&self, name: &str, options: &CallOptions) -> Result<v1::Snapshot> {
        let request = v1::GetSnapshotRequest { volume: self.client.caller.volume(options), name: name.into() };
        let stub = |channel, request| async move { snapshots(channel).get_snapshot(request).await };
        present(self.client.call(request, options, stub).await?.snapshot)
    }

    /// All snapshots whose trees have the path or lie below it, oldest first.
    pub async fn list(&self, path: &str, options: &CallOptions) -> Result<Vec<v1::Snapshot>> {
        self.find(v1::ListSnapshotsRequest { path: path.into(), ..Default::default() }, options).try_collect().await
    }

    /// Yields the snapshots that the request selects, as by its labels. It fetches each page when the one before is
    /// used up, so you can stop early.
    pub fn find(&self, mut request: v1::ListSnapshotsRequest, options: &CallOptions) -> BoxStream<v1::Snapshot> {
        self.client.fill_volume(&mut request.volume, options);
        if request.page_size == 0 {
            request.page_size = PAGE_SIZE;
        }
        let (client, options) = (self.client.clone(), options.clone());
        pages(move |page_token| {
            let (client, options) = (client.clone(), options.clone());
            let request = v1::ListSnapshotsRequest { page_token, ..request.clone() };
            async move {
                let stub = |channel, request| async move { snapshots(channel).list_snapshots(request).await };
                let page = client.call(request, &options, stub).await?;
                Ok((page.snapshots, page.next_page_token))
            }
        })
    }

    /// Deletes a snapshot and returns it. Fails with `BACKUP_VERSION` when there is none of that name.
    pub async fn delete(&self, name: &str, options: &CallOptions) -> Result<v1::Snapshot> {
        let snapshot = self.get(name, options).await?;
        // With the id, a repeated call cannot delete a later snapshot of that name.
        let (volume, snapshot_id) = (self.client.caller.volume(options), snapshot.snapshot_id.clone());
        let request = v1::DeleteSnapshotRequest { volume, name: name.into(), snapshot_id };
        let stub = |channel, request| async move { snapshots(channel).delete_snapshot(request).await };
        self.client.call(request, options, stub).await?;
        Ok(snapshot)
    }
}
