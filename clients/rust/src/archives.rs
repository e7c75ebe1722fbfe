//! Export and import of tar archives.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::poll_fn;
use sha2::{Digest, Sha256};
use tokio::sync::mpsc::{self, Sender};
use tokio::time::timeout;
use tonic::{Code, Request};

use crate::call::unless_cancelled;
use crate::change::number;
use crate::connection::recovery;
use crate::error::{Error, Outcome, ServiceError};
use crate::history::fill_request_id;
use crate::options::{CallOptions, ReadOptions};
use crate::own_locks::lock_ids;
use crate::part::parts;
use crate::retry::cancelled;
use crate::transport_error::failed;
use crate::upload::{CHUNK_BYTES, CHUNKS_IN_FLIGHT_MAX, COPY_BYTES_PER_MS, ResetOnDrop};
use crate::v1::import_tree_request::Part;
use crate::{Client, Download, Result, Source, trace_context, v1};

impl Client {
    /// Opens a file or a tree as a tar archive. It is complete only once it has ended without an error.
    pub async fn export_tree(&self, mut request: v1::ExportTreeRequest, options: &CallOptions) -> Result<Download> {
        self.fill_volume(&mut request.volume, options);
        let (path, options) = (request.path.clone(), ReadOptions { call: options.clone(), ..Default::default() });
        self.open(&path, &options, request, |channel, request| async move {
            Ok(parts(recovery(channel).export_tree(request).await?.into_inner()))
        })
        .await
    }

    /// Sends a tar archive. Returns once the service has checked all of it and has started the job that writes the
    /// files; [`watch_restore`](Self::watch_restore) follows that job. The archive is sent once: after a failure, call
    /// again with the same request id.
    pub async fn import_tree(
        &self,
        mut header: v1::ImportHeader,
        archive: impl Into<Source>,
        options: &CallOptions,
    ) -> Result<v1::ImportTreeResponse> {
        self.fill_volume(&mut header.volume, options);
        self.caller.own_locks.claim(lock_ids!(header), &header.volume, &[]);
        let obstacle = self.caller.own_locks.obstacle(&header.volume, &[], "");
        let mut import = Import {
            request_id: fill_request_id(&mut header.request_id),
            idle_max: self.caller.options.idle_max,
            answer_max: self.caller.deadline(options, None),
            unanswered: Outcome::NotCommitted,
        };
        let answer = unless_cancelled(options.cancel.as_ref(), import.run(self, header, archive.into())).await;
        let answer = answer.unwrap_or_else(|| Err(cancelled(Some(&import.request_id), import.unanswered)));
        answer.map_err(|error| obstacle.explain(error))
    }
}

struct Import {
    request_id: String,
    idle_max: Duration,
    answer_max: Duration,
    /// The outcome without an answer. Only the trailer can start the job.
    unanswered: Outcome,
}

impl Import {
    async fn run(
        &mut self,
        client: &Client,
        header: v1::ImportHeader,
        archive: Source,
    ) -> Result<v1::ImportTreeResponse> {
        let (sender, mut requests) = mpsc::channel(CHUNKS_IN_FLIGHT_MAX);
        let mut request = Request::new(poll_fn(move |cx| requests.poll_recv(cx)));
        trace_context::inject(request.metadata_mut());
        let _reset = ResetOnDrop(Some(request.cancellation_handle()));
        let mut stub = recovery(client.channel());
        let mut answer = pin!(stub.import_tree(request));
        let answer = tokio::select! {
            biased;
            answer = &mut answer => answer,
            fed = self.feed(header, archive, sender) => {
                // A replica flushes the whole archive before it answers.
                let flush_max = Duration::from_millis(fed? / COPY_BYTES_PER_MS);
                timeout(self.answer_max.saturating_add(flush_max), answer).await.map_err(|_| self.overdue())?
            }
        };
        Ok(answer.map_err(|status| failed(status, Some(&self.request_id), self.unanswered))?.into_inner())
    }

    /// Returns how many bytes of the archive were sent.
    async fn feed(
        &mut self,
        header: v1::ImportHeader,
        mut archive: Source,
        requests: Sender<v1::ImportTreeRequest>,
    ) -> Result<u64> {
        let mut is_open = self.send(&requests, Part::Header(header)).await?;
        let (mut size_bytes, mut reader) = archive.begin(0).await.map_err(Error::Source)?;
        let mut digest = Sha256::new();
        while is_open {
            let (offset, data) = (number(size_bytes), reader.chunk(CHUNK_BYTES).await.map_err(Error::Source)?);
            if data.is_empty() {
                self.unanswered = Outcome::Unknown;
                let sha256 = Bytes::copy_from_slice(&digest.finalize());
                let trailer = v1::ContentTrailer { sha256, size_bytes: offset, ..Default::default() };
                self.send(&requests, Part::Trailer(trailer)).await?;
                break;
            }
            digest.update(&data);
            size_bytes += data.len() as u64;
            is_open = self.send(&requests, Part::Chunk(v1::ContentChunk { data, offset, crc32c: None })).await?;
        }
        Ok(size_bytes)
    }

    /// Waits until the connection has room. False when the stream has ended; its answer says why.
    async fn send(&self, requests: &Sender<v1::ImportTreeRequest>, part: Part) -> Result<bool> {
        let sent = timeout(self.idle_max, requests.send(v1::ImportTreeRequest { part: Some(part) })).await;
        Ok(sent.map_err(|_| self.overdue())?.is_ok())
    }

    fn overdue(&self) -> Error {
        let error = ServiceError::new(Code::DeadlineExceeded, "The server took too long for the import.");
        error.with_outcome(self.unanswered).with_request_id(&self.request_id).into()
    }
}
