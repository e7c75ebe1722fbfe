//! The chunks of a source that can be read only once, kept until the service confirms them.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::Request;

use crate::change::number;
use crate::connection::files;
use crate::retry::is_transient;
use crate::transport_error::read_failed;
use crate::upload::OFFSET_UNKNOWN;
use crate::v1::upload_file_request::Part;
use crate::{Channel, trace_context, v1};

pub(crate) const REPLAY_BYTES: u64 = 16 * 1024 * 1024;
/// How long a full window waits for a confirmation. Then the upload goes on, and may be unable to resume.
const CONFIRMATION_MAX: Duration = Duration::from_secs(10);
/// The pause after a probe doubles between these bounds while nothing more is confirmed.
const PROBE_PAUSE_MIN: Duration = Duration::from_millis(5);
const PROBE_PAUSE_MAX: Duration = Duration::from_millis(250);

#[derive(Clone, Default)]
pub(crate) struct ReplayWindow(watch::Sender<Kept>);

#[derive(Clone, Default)]
pub(crate) struct Kept {
    pub(crate) chunks: VecDeque<Bytes>,
    pub(crate) start: u64,
    pub(crate) end: u64,
    pub(crate) confirmed: u64,
    /// The source has ended.
    pub(crate) is_complete: bool,
    /// The service confirms nothing, so a full window forgets its oldest chunks.
    overflows: bool,
}

impl Kept {
    fn forget_before(&mut self, offset: u64) {
        while let Some(end) = self.chunks.front().map(|first| self.start + first.len() as u64)
            && end <= offset
        {
            self.chunks.pop_front();
            self.start = end;
        }
    }
}

impl ReplayWindow {
    pub(crate) fn kept(&self) -> Kept {
        self.0.borrow().clone()
    }

    /// Keeps the next chunk. An empty one is the end of the source.
    pub(crate) fn push(&self, data: Bytes) {
        self.0.send_modify(|kept| {
            kept.is_complete = data.is_empty();
            kept.end += data.len() as u64;
            kept.chunks.extend(Some(data).filter(|it| !it.is_empty()));
            if kept.overflows {
                kept.forget_before(kept.end.saturating_sub(REPLAY_BYTES));
            }
        });
    }

    /// Returns when the next chunk may be read.
    pub(crate) async fn room(&self) {
        let room = self.until(|kept| kept.overflows || kept.end - kept.start < REPLAY_BYTES);
        if timeout(CONFIRMATION_MAX, room).await.is_err() {
            self.0.send_modify(|kept| kept.overflows = true);
        }
    }

    /// Runs beside an attempt. While more than half the window is in use, it asks what the service has flushed.
    pub(crate) async fn confirm(&self, channel: Channel, header: v1::UploadHeader) -> Infallible {
        let mut pause = PROBE_PAUSE_MIN;
        if header.replay_bytes > 0 {
            loop {
                self.until(|kept| kept.end - kept.start > REPLAY_BYTES / 2).await;
                let Some(offset) = timeout(CONFIRMATION_MAX, probe(&channel, &header)).await.unwrap_or(Some(0)) else {
                    break;
                };
                pause = (pause * 2).min(PROBE_PAUSE_MAX);
                self.0.send_modify(|kept| {
                    if offset > kept.confirmed {
                        (kept.confirmed, kept.overflows, pause) = (offset, false, PROBE_PAUSE_MIN);
                        kept.forget_before(offset);
                    }
                });
                sleep(pause).await;
            }
        }
        self.0.send_modify(|kept| kept.overflows = true);
        pending().await
    }

    async fn until(&self, holds: impl FnMut(&Kept) -> bool) {
        self.0.subscribe().wait_for(holds).await.ok();
    }
}

/// The durable offset, or 0 after a transient error. None when the replica refuses probes.
async fn probe(channel: &Channel, header: &v1::UploadHeader) -> Option<u64> {
    let beyond = v1::ContentChunk { offset: number(OFFSET_UNKNOWN), ..Default::default() };
    let parts = [Part::Header(header.clone()), Part::Chunk(beyond)];
    let mut request = Request::new(stream::iter(parts.map(|part| v1::UploadFileRequest { part: Some(part) })));
    trace_context::inject(request.metadata_mut());
    let error = read_failed(files(channel.clone()).upload_file(request).await.err()?);
    let said = error.service()?;
    match said.metadata.get("upload_durable_offset") {
        Some(offset) => offset.parse().ok(),
        None => (is_transient(&error) && said.code != tonic::Code::ResourceExhausted).then_some(0),
    }
}
