use std::future::Future;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::{CancellationHandle, Code, Request};
use uuid::Uuid;

use crate::call::{Caller, unless_cancelled};
use crate::change::number;
use crate::error::{Error, Outcome, ServiceError};
use crate::options::UploadOptions;
use crate::replay_window::{Kept, REPLAY_BYTES, ReplayWindow};
use crate::retry::cancelled;
use crate::sent_content::{SentContent, overlap};
use crate::source::{LINGER_MAX, Source};
use crate::transport_error::failed;
use crate::v1::upload_file_request::Part;
use crate::{Result, connection, trace_context, v1};

pub(crate) const CHUNK_BYTES: usize = 256 * 1024;
/// How many chunks may wait for the connection. With the flow-control window of HTTP/2 this bounds the memory.
pub(crate) const CHUNKS_IN_FLIGHT_MAX: usize = 4;
/// How often the service may name another offset without holding more bytes than before.
const OFFSETS_WITHOUT_PROGRESS_MAX: u32 = 3;
/// An attempt that has read new bytes and lasted this long counts as progress. A slow source gets no confirmations.
const STEADY_AFTER: Duration = Duration::from_secs(10);
/// A replica that ends an attempt sooner may have refused it.
const WORKED_AFTER: Duration = Duration::from_secs(5);
/// A replica copies the kept bytes before it reads on, and the whole content before it answers. An attempt allows for
/// copies at this rate.
pub(crate) const COPY_BYTES_PER_MS: u64 = 1_000;
/// No content is longer. A first chunk at this offset makes the service say how much it holds.
pub(crate) const OFFSET_UNKNOWN: u64 = (1 << 53) - 1;

/// Uploads the source. When the service is UNAVAILABLE or the connection breaks, the upload resumes at the last byte
/// that the service holds. A source that can be read only once resumes at the start of its replay window.
pub(crate) async fn upload(
    caller: &Caller,
    mut source: Source,
    options: &UploadOptions,
    mut header: v1::UploadHeader,
) -> Result<v1::MutationResult> {
    let is_replayable = source.is_replayable();
    header.upload_id = options.upload_id.clone().unwrap_or_else(|| Uuid::new_v4().to_string());
    // With `replay_bytes` the service keeps a broken upload for minutes, and a caller that names one expects a day.
    if !is_replayable && options.upload_id.is_none() {
        header.replay_bytes = number(REPLAY_BYTES);
    }
    let size_bytes = header.size_bytes.and_then(|size| u64::try_from(size).ok());
    let whole = size_bytes.unwrap_or(OFFSET_UNKNOWN);
    // How much an earlier process has uploaded is not known: a first chunk behind it makes the service say so.
    let is_asked = options.upload_id.is_some() && is_replayable;
    let mut offset = if is_asked { whole } else { 0 };
    let cancel = options.change.call.cancel.as_ref();
    let request_id = header.options.as_ref().map(|it| it.request_id.clone()).unwrap_or_default();
    let mut upload = Upload {
        caller,
        options,
        request_id: &request_id,
        can_resume: is_replayable && !header.upload_id.is_empty(),
        content: SentContent::new(!header.sha256.is_empty()),
        header,
        whole,
        answer_max: caller.deadline(&options.change.call, options.change.lock_wait),
        window: ReplayWindow::default(),
        is_ended: false,
        sent_bytes: 0,
        copy_max: Duration::ZERO,
    };
    let mut retry = caller.retry();
    let mut held = Held::default();
    if cancel.is_some_and(|token| token.is_cancelled()) {
        return Err(cancelled(Some(&request_id), Outcome::NotCommitted));
    }
    loop {
        let (begun_at, confirmed, end) = {
            let kept = upload.window.kept();
            (Instant::now(), kept.confirmed, kept.end)
        };
        let failure = match unless_cancelled(cancel, upload.attempt(&mut source, offset)).await {
            Some(Ok(result)) => return Ok(result),
            Some(Err(failure)) => failure,
            None => cancelled(Some(&request_id), upload.unanswered()),
        };
        let kept = upload.window.kept();
        if kept.start > 0 && upload.header.upload_id.is_empty() {
            return Err(retry.settle(failure));
        }
        if let Some(named) = offset_in(&failure).filter(|named| *named < kept.start) {
            return Err(retry.settle(upload.forgotten(named, kept.start)));
        }
        // A replica that shuts down while it copies the kept bytes has shown no other progress.
        let is_draining = failure.service().is_some_and(|error| error.reason.as_deref() == Some("REPLICA_DRAINING"));
        let was_drained = is_draining && begun_at.elapsed() >= WORKED_AFTER;
        if was_drained || kept.confirmed > confirmed || (kept.end > end && begun_at.elapsed() >= STEADY_AFTER) {
            retry.reset();
        }
        // The source could not be read again. The earlier attempt may have committed, so its outcome stays open.
        if matches!(failure, Error::Source(_))
            && let Some(unsettled) = retry.unsettled()
        {
            return Err(unsettled.clone().because(failure).into());
        }
        if upload.can_resume
            && let Some(named) = offset_in(&failure)
            && let Some(is_more) = held.is_more(named)
        {
            if is_more {
                // The service holds more than before, so the attempts are counted from one again.
                retry.reset();
            }
            offset = named;
            if named > 0
                && let Some(told) = &options.on_resumed
            {
                told(named);
            }
            continue;
        }
        let resume = retry.next(failure, None)?;
        if unless_cancelled(cancel, sleep_until(resume)).await.is_none() {
            return Err(cancelled(Some(&request_id), retry.outcome_between()));
        }
        if kept.start > 0
            && let Some(told) = &options.on_resumed
        {
            told(kept.start);
        }
        // This offset is a guess. If the service holds less than was handed to the connection, it names its own.
        offset = if upload.can_resume { offset.max(upload.sent_bytes) } else { 0 };
    }
}

/// The offset up to which the service holds the upload, when the error names one.
fn offset_in(failure: &Error) -> Option<u64> {
    let error = failure.service().filter(|error| error.code == Code::InvalidArgument)?;
    error.metadata.get("upload_offset")?.parse().ok()
}

/// How much the service held, over all attempts.
#[derive(Default)]
struct Held {
    bytes_max: u64,
    fruitless: u32,
}

impl Held {
    /// Whether the service holds more than ever before. None after too many answers without progress: the service may
    /// lose and regain bytes for ever.
    fn is_more(&mut self, bytes: u64) -> Option<bool> {
        if bytes > self.bytes_max {
            (self.bytes_max, self.fruitless) = (bytes, 0);
            return Some(true);
        }
        self.fruitless += 1;
        (self.fruitless <= OFFSETS_WITHOUT_PROGRESS_MAX).then_some(false)
    }
}

/// One upload with all its attempts.
struct Upload<'a> {
    caller: &'a Caller,
    options: &'a UploadOptions,
    request_id: &'a str,
    can_resume: bool,
    header: v1::UploadHeader,
    content: SentContent,
    /// The offset of a first chunk that only asks how much the service holds.
    whole: u64,
    /// How long the answer may take after the last byte.
    answer_max: Duration,
    /// Empty for a source that can be read again.
    window: ReplayWindow,
    /// In this attempt: the empty last chunk was sent, which asks the server to commit.
    is_ended: bool,
    /// In this attempt: how far the source was handed to the connection.
    sent_bytes: u64,
    /// In this attempt: how much longer each wait for the service may take.
    copy_max: Duration,
}

impl Upload<'_> {
    /// Sends the source from `start` on. When the future is dropped or the source fails, the call is reset.
    async fn attempt(&mut self, source: &mut Source, start: u64) -> Result<v1::MutationResult> {
        (self.is_ended, self.sent_bytes) = (false, 0);
        let kept_bytes = if start < OFFSET_UNKNOWN { start.max(self.window.kept().start) } else { 0 };
        self.copy_max = Duration::from_millis(kept_bytes / COPY_BYTES_PER_MS);
        let (sender, frames) = mpsc::channel(CHUNKS_IN_FLIGHT_MAX);
        let mut request = Request::new(Frames(frames));
        trace_context::inject(request.metadata_mut());
        let _reset = ResetOnDrop(Some(request.cancellation_handle()));
        let mut stub = connection::files(self.caller.channel.clone());
        let mut answer = pin!(stub.upload_file(request));
        let window = self.window.clone();
        let confirming = Box::pin(window.confirm(self.caller.channel.clone(), self.header.clone()));
        let early = tokio::select! {
            biased;
            answer = &mut answer => Some(answer),
            never = confirming => match never {},
            fed = self.feed(source, start, &sender) => {
                fed?;
                None
            }
        };
        self.copy_max += Duration::from_millis(self.sent_bytes / COPY_BYTES_PER_MS);
        let answer = match early {
            Some(answer) => answer,
            None => timeout(self.answer_max.saturating_add(self.copy_max), answer).await.map_err(|_| self.overdue())?,
        };
        let response = answer.map_err(|status| failed(status, Some(self.request_id), self.unanswered()))?;
        let result = crate::change::result(response.into_inner().result, self.request_id)?;
        // An answer before the last byte is final: the server has not been asked to commit.
        if self.is_ended {
            self.compare(&result)?;
        }
        Ok(result)
    }

    async fn feed(&mut self, source: &mut Source, start: u64, frames: &Sender<Frame>) -> Result<()> {
        self.send(frames, Part::Header(self.header.clone())).await?;
        // Once the header is taken, there is a connection. Before that, a source that can be read only once is not
        // opened.
        drop(self.room(frames.reserve_many(CHUNKS_IN_FLIGHT_MAX)).await?);
        let mut end = start;
        if !source.is_replayable() {
            end = self.replay_and_read(source, frames).await?;
        } else if start > 0 && start == self.whole {
            // The service may hold the whole content, so the source is not read yet.
            self.content.is_unread |= self.content.hashed_bytes < start;
        } else {
            end = self.chunks(source, start, frames).await?;
        }
        let last = v1::ContentChunk { offset: number(end), ..Default::default() };
        self.send(frames, Part::Chunk(last)).await?;
        self.is_ended = true;
        self.room(frames.send(None)).await
    }

    /// Sends the chunks behind `start`. Returns where the last one ended, or `start` when there was none.
    async fn chunks(&mut self, source: &mut Source, start: u64, frames: &Sender<Frame>) -> Result<u64> {
        let mut end = start;
        let (mut offset, mut reader) = source.begin(self.content.needed_from(start)).await.map_err(Error::Source)?;
        loop {
            let data = reader.chunk(CHUNK_BYTES).await.map_err(Error::Source)?;
            if data.is_empty() {
                return Ok(end);
            }
            self.content.add(&data, offset);
            let next = offset + data.len() as u64;
            let rest = data.slice(overlap(&data, offset, start)..);
            if !rest.is_empty() {
                end = self.send_chunk(frames, next - rest.len() as u64, rest).await?;
            }
            offset = next;
        }
    }

    /// Sends the replay window, and then the rest of a source that can be read only once. Returns where it ends.
    async fn replay_and_read(&mut self, source: &mut Source, frames: &Sender<Frame>) -> Result<u64> {
        let Kept { chunks, start: mut offset, is_complete, .. } = self.window.kept();
        for data in chunks {
            offset = self.send_chunk(frames, offset, data).await?;
        }
        if is_complete {
            return Ok(offset);
        }
        let (_, mut reader) = source.begin(0).await.map_err(Error::Source)?;
        let window = self.window.clone();
        loop {
            let mut room = pin!(window.room());
            while timeout(LINGER_MAX, &mut room).await.is_err() {
                // An empty chunk with a checksum keeps the call alive.
                self.send_chunk(frames, offset, Bytes::new()).await?;
            }
            let data = reader.chunk(CHUNK_BYTES).await.map_err(Error::Source)?;
            window.push(data.clone());
            if data.is_empty() {
                return Ok(offset);
            }
            self.content.add(&data, offset);
            offset = self.send_chunk(frames, offset, data).await?;
        }
    }

    /// Returns the offset behind the chunk.
    async fn send_chunk(&mut self, frames: &Sender<Frame>, offset: u64, data: Bytes) -> Result<u64> {
        let end = offset + data.len() as u64;
        let chunk = v1::ContentChunk { offset: number(offset), crc32c: Some(crc32c::crc32c(&data)), data };
        self.send(frames, Part::Chunk(chunk)).await?;
        self.sent_bytes = end;
        if let Some(told) = &self.options.on_progress {
            told(end);
        }
        Ok(end)
    }

    async fn send(&self, frames: &Sender<Frame>, part: Part) -> Result<()> {
        let message = v1::UploadFileRequest { part: Some(part) };
        self.room(frames.send(Some(message))).await
    }

    /// Waits until the connection has room.
    async fn room<T, E>(&self, taken: impl Future<Output = Result<T, E>>) -> Result<T> {
        let idle_max = self.caller.options.idle_max;
        match timeout(idle_max.saturating_add(self.copy_max), taken).await {
            Ok(Ok(room)) => return Ok(room),
            // The stream has ended. Its answer will come soon and end this wait.
            Ok(Err(_)) => sleep(idle_max).await,
            Err(_) => {}
        }
        Err(self.overdue())
    }

    /// The outcome without an answer. The empty last chunk asks the server to commit; until then a broken or
    /// cancelled stream changes nothing.
    fn unanswered(&self) -> Outcome {
        if self.is_ended { Outcome::Unknown } else { Outcome::NotCommitted }
    }

    fn forgotten(&self, held: u64, start: u64) -> Error {
        let message = format!(
            "The upload broke and cannot resume: the service holds {held} bytes, and the source cannot be read again \
             before byte {start}. Upload it again."
        );
        ServiceError::new(Code::Unavailable, message)
            .with_outcome(Outcome::NotCommitted)
            .with_request_id(self.request_id)
            .into()
    }

    fn overdue(&self) -> Error {
        let error = ServiceError::new(Code::DeadlineExceeded, "The server took too long for the upload.");
        error.with_outcome(self.unanswered()).with_request_id(self.request_id).into()
    }

    /// Compares the revision with what was sent. This is the only check when the digest was not known before.
    fn compare(&self, result: &v1::MutationResult) -> Result<()> {
        let Some(revision) = &result.revision else { return Ok(()) };
        if revision.sha256.is_empty() || self.content.is(&revision.sha256) {
            return Ok(());
        }
        let message = format!(
            "Revision {} of {} does not hold the bytes that were sent. Upload it again.",
            revision.revision, revision.path
        );
        let error = ServiceError::new(Code::DataLoss, message);
        Err(error.with_outcome(Outcome::Committed).with_request_id(self.request_id).into())
    }
}

/// A request, or None to end the requests.
type Frame = Option<v1::UploadFileRequest>;

/// The requests of the call. They end in order only after a None: a sender that was dropped has failed.
struct Frames(Receiver<Frame>);

impl Stream for Frames {
    type Item = v1::UploadFileRequest;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        match ready!(self.0.poll_recv(cx)) {
            Some(frame) => Poll::Ready(frame),
            // The sender has failed, and the call will be reset.
            None => Poll::Pending,
        }
    }
}

/// Resets the call when it is dropped, unless the requests have ended.
pub(crate) struct ResetOnDrop(pub(crate) Option<CancellationHandle>);

impl Drop for ResetOnDrop {
    fn drop(&mut self) {
        if let Some(handle) = self.0.take() {
            handle.cancel();
        }
    }
}

#[cfg(test)]
mod tests;
