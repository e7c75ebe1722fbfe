use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::{fmt, io, mem};

use bytes::Bytes;
use futures_util::stream;
use opentelemetry::context::FutureExt;
use tokio::io::AsyncWrite;
use tokio::sync::mpsc::{self, Receiver};
use tokio::task::JoinHandle;
use tokio_util::io::StreamReader;
use tokio_util::sync::PollSender;
use tonic::Code;

use crate::change::DATA_BYTES_MAX;
use crate::lock_scope::LockScope;
use crate::options::UploadOptions;
use crate::{Client, Error, Outcome, Result, ServiceError, Source, v1};

/// The new content of a file, as an `AsyncWrite`. Only [`commit`](Self::commit) or `shutdown` changes the file, and
/// then all at once. `flush` does not, and neither does dropping the writer.
///
/// Up to 1 MiB waits in memory, and is sent and repeated like any upload. More is sent while it is written, as from
/// a [`Source::reader`]. From then on, the writer fails when it gets nothing for the replica's `uploadIdleMs`.
#[must_use = "a writer that is dropped changes nothing"]
pub struct FileWriter {
    path: String,
    buffer: Vec<u8>,
    pieces: PollSender<Piece>,
    state: State,
    /// The commit was asked for, so no more bytes are taken.
    is_closed: bool,
    /// The upload has all bytes, and knows that it has.
    is_handed_over: bool,
}

enum State {
    /// Nothing was sent. A full buffer or the commit leads on.
    Waiting(Box<Start>),
    Sending(JoinHandle<Result<v1::MutationResult>>),
    /// Every later call gets the same answer, so that no commit follows a failed write.
    Answered(Result<Box<v1::MutationResult>, Box<ServiceError>>),
}

struct Start {
    client: Client,
    options: UploadOptions,
    pieces: Receiver<Piece>,
    trace: opentelemetry::Context,
    scope: LockScope,
}

struct Piece {
    data: Bytes,
    is_last: bool,
}

impl Client {
    /// Opens a writer that creates or replaces a file when it is committed. The locks in scope now fence it. A
    /// refusal of the service, such as a failed condition, may show only at the commit.
    pub fn writer(&self, path: &str, options: UploadOptions) -> FileWriter {
        let (sender, pieces) = mpsc::channel(1);
        let start = Start {
            client: self.clone(),
            options,
            pieces,
            trace: opentelemetry::Context::current(),
            scope: LockScope::current(),
        };
        FileWriter {
            path: path.into(),
            buffer: Vec::new(),
            pieces: PollSender::new(sender),
            state: State::Waiting(Box::new(start)),
            is_closed: false,
            is_handed_over: false,
        }
    }
}

impl FileWriter {
    /// Makes all that was written the content of the file. After `shutdown` it returns the result of that commit.
    pub async fn commit(mut self) -> Result<v1::MutationResult> {
        poll_fn(|cx| self.poll_commit(cx)).await
    }

    fn poll_commit(&mut self, cx: &mut Context<'_>) -> Poll<Result<v1::MutationResult>> {
        self.is_closed = true;
        if !self.is_handed_over {
            ready!(self.poll_hand_over(cx))?;
            self.is_handed_over = true;
        }
        self.poll_answer(cx)
    }

    /// Gives the buffer to the upload.
    fn poll_hand_over(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        if matches!(self.state, State::Waiting(_)) {
            let whole = self.is_closed.then(|| mem::take(&mut self.buffer));
            self.begin(whole);
            if self.is_closed {
                return Poll::Ready(Ok(()));
            }
        }
        if ready!(self.pieces.poll_reserve(cx)).is_ok() {
            let piece = Piece { data: mem::take(&mut self.buffer).into(), is_last: self.is_closed };
            if self.pieces.send_item(piece).is_ok() {
                return Poll::Ready(Ok(()));
            }
        }
        // The upload has ended early. It has failed, or needs no content, as when its request id was committed before.
        ready!(self.poll_answer(cx))?;
        self.buffer.clear();
        Poll::Ready(Ok(()))
    }

    /// Begins the upload, of the `whole` content or of the pieces to come.
    fn begin(&mut self, whole: Option<Vec<u8>>) {
        let State::Waiting(start) = mem::replace(&mut self.state, State::Answered(Err(stopped()))) else { return };
        let Start { client, options, pieces, trace, scope } = *start;
        let (path, source) = (self.path.clone(), whole.map_or_else(|| source_of(pieces), Source::from));
        let upload = scope.and_current().run(async move { client.upload(&path, source, options).await });
        self.state = State::Sending(tokio::spawn(upload.with_context(trace)));
    }

    fn poll_answer(&mut self, cx: &mut Context<'_>) -> Poll<Result<v1::MutationResult>> {
        if let State::Sending(upload) = &mut self.state {
            self.state = State::Answered(match ready!(Pin::new(upload).poll(cx)) {
                Ok(Ok(result)) => Ok(Box::new(result)),
                Ok(Err(Error::Service(error))) => Err(error),
                Ok(Err(other)) => Err(Box::new(stopped().because(other))),
                Err(_) => Err(stopped()),
            });
        }
        match &self.state {
            State::Answered(answer) => Poll::Ready(answer.clone().map(|result| *result).map_err(Error::Service)),
            _ => unreachable!("the upload has begun"),
        }
    }

    fn check(&self) -> Result<()> {
        match &self.state {
            State::Answered(Err(error)) => Err(Error::Service(error.clone())),
            _ => Ok(()),
        }
    }
}

impl AsyncWrite for FileWriter {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        self.check()?;
        if self.is_closed {
            let message = format!("The writer of {} is shut down, and takes no more bytes.", self.path);
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::BrokenPipe, message)));
        }
        if self.buffer.len() == DATA_BYTES_MAX {
            ready!(self.poll_hand_over(cx))?;
        }
        let taken = data.len().min(DATA_BYTES_MAX - self.buffer.len());
        self.buffer.extend_from_slice(&data[..taken]);
        // An upload that has room gets the bytes at once, so that a slow writer is not idle.
        if matches!(self.state, State::Sending(_))
            && let Poll::Ready(handed) = self.poll_hand_over(cx)
        {
            handed?;
        }
        Poll::Ready(Ok(taken))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.check().map_err(Into::into))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_commit(cx).map_ok(drop).map_err(Into::into)
    }
}

impl Drop for FileWriter {
    fn drop(&mut self) {
        if let State::Sending(upload) = &self.state {
            upload.abort();
        }
    }
}

impl fmt::Debug for FileWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileWriter").field("path", &self.path).finish_non_exhaustive()
    }
}

/// The content ends only with the last piece. A writer that is gone before that is an error, which resets the upload.
fn source_of(mut pieces: Receiver<Piece>) -> Source {
    let mut has_ended = false;
    Source::reader(StreamReader::new(stream::poll_fn(move |cx| {
        if has_ended {
            return Poll::Ready(None);
        }
        let piece = ready!(pieces.poll_recv(cx));
        has_ended = piece.as_ref().is_some_and(|piece| piece.is_last);
        Poll::Ready(Some(piece.map(|piece| piece.data).ok_or_else(|| io::Error::other("the writer was dropped"))))
    })))
}

/// The error of an upload whose task has ended without an answer of the service.
fn stopped() -> Box<ServiceError> {
    let message = "The upload was stopped in this program. Read the file to see whether it has the new content.";
    Box::new(ServiceError::new(Code::Unknown, message).with_outcome(Outcome::Unknown))
}
