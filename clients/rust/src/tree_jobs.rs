//! Jobs that move, delete and copy trees in batches.

use futures_util::{StreamExt, TryStreamExt};

use crate::call::CallContext;
use crate::change::present;
use crate::connection::trees;
use crate::follow::{Followed, follow};
use crate::history::fill_request_id;
use crate::options::CallOptions;
use crate::own_locks::lock_ids;
use crate::pages::pages;
use crate::{BoxStream, Client, Result, v1};

/// Moves, deletes and copies trees of any size, in batches; [`Client::tree_jobs`]. A request that names no volume gets
/// that of the call or of the client.
#[derive(Clone)]
pub struct TreeJobs {
    client: Client,
}

impl Client {
    /// Moves, deletions and copies of any size, in batches.
    pub fn tree_jobs(&self) -> TreeJobs {
        TreeJobs { client: self.clone() }
    }
}

impl TreeJobs {
    /// Starts a job. Each of its batches is atomic; the whole is not. An empty request id becomes a new UUID.
    pub async fn start(&self, mut request: v1::StartTreeJobRequest, options: &CallOptions) -> Result<v1::TreeJob> {
        self.client.fill_volume(&mut request.volume, options);
        self.client.caller.own_locks.claim(lock_ids!(request), &request.volume, &[]);
        let obstacle = self.client.caller.own_locks.obstacle(&request.volume, &[], "");
        let id = fill_request_id(&mut request.request_id);
        let context = CallContext { request_id: Some(&id), ..self.client.caller.reading(options) };
        let stub = |channel, request| async move { trees(channel).start_tree_job(request).await };
        present(self.client.caller.unary(context, request, stub).await.map_err(|error| obstacle.explain(error))?.job)
    }

    /// Starts a job and waits for its end. Only the state `Succeeded` means that all of it is done. To see
    /// its progress, use [`start`](Self::start) and [`watch`](Self::watch). Unlike `start`, it passes a lock in scope.
    pub async fn run(&self, mut request: v1::StartTreeJobRequest, options: &CallOptions) -> Result<v1::TreeJob> {
        self.client.fill_volume(&mut request.volume, options);
        let paths = [request.path.as_str(), request.target_path.as_str()];
        let paths = if request.target_path.is_empty() { &paths[..1] } else { &paths[..] };
        self.client.caller.own_locks.claim(lock_ids!(request), &request.volume, paths);
        let started = self.start(request, options).await?;
        self.watch(&started.job_id, options).try_fold(started, |_, job| async { Ok(job) }).await
    }

    /// The present state of a job.
    pub async fn get(&self, job_id: &str, options: &CallOptions) -> Result<v1::TreeJob> {
        let request = v1::GetTreeJobRequest { job_id: job_id.into() };
        let stub = |channel, request| async move { trees(channel).get_tree_job(request).await };
        present(self.client.call(request, options, stub).await?.job)
    }

    /// Yields the jobs, newest first, over all pages.
    pub fn list(&self, mut request: v1::ListTreeJobsRequest, options: &CallOptions) -> BoxStream<v1::TreeJob> {
        self.client.fill_volume(&mut request.volume, options);
        let (client, options) = (self.client.clone(), options.clone());
        pages(move |page_token| {
            let (client, options) = (client.clone(), options.clone());
            let request = v1::ListTreeJobsRequest { page_token, ..request.clone() };
            async move {
                let stub = |channel, request| async move { trees(channel).list_tree_jobs(request).await };
                let page = client.call(request, &options, stub).await?;
                Ok((page.jobs, page.next_page_token))
            }
        })
    }

    /// Yields each state of a job until it ends. It has no deadline, and goes on after a broken connection.
    pub fn watch(&self, job_id: &str, options: &CallOptions) -> BoxStream<v1::TreeJob> {
        let followed = Followed::anew(v1::WatchTreeJobRequest { job_id: job_id.into() });
        let stub = |channel, request| async move { trees(channel).watch_tree_job(request).await };
        let events = follow(&self.client.caller, options.cancel.clone(), followed, stub);
        Box::pin(events.map(|event| present(event?.job)))
    }

    /// Asks a job to stop. The batches that are done stay.
    pub async fn cancel(&self, job_id: &str, options: &CallOptions) -> Result<v1::TreeJob> {
        let request = v1::CancelTreeJobRequest { job_id: job_id.into() };
        let stub = |channel, request| async move { trees(channel).cancel_tree_job(request).await };
        present(self.client.call(request, options, stub).await?.job)
    }
}
