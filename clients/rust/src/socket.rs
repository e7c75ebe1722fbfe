//! The byte stream below an HTTP/2 connection. tonic neither reports the state of a connection nor lets anyone end it.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use futures_util::task::AtomicWaker;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::CancellationToken;

#[derive(Default)]
pub(crate) struct SocketState {
    /// Cancelled by the first byte from the server.
    pub(crate) established: CancellationToken,
    pub(crate) closed: CancellationToken,
    /// Why a read failed, for example the TLS alert that refuses the client's certificate.
    pub(crate) read_failure: OnceLock<String>,
    /// Bytes have come, or a write that had to wait was accepted, since this was last cleared.
    pub(crate) has_progress: AtomicBool,
    is_write_blocked: AtomicBool,
    abort_reason: OnceLock<String>,
    waker: AtomicWaker,
}

impl SocketState {
    /// Fails all reads and writes, and so all calls on the connection.
    pub(crate) fn abort(&self, reason: String) {
        self.abort_reason.get_or_init(|| reason);
        self.waker.wake();
    }

    fn note_write(&self, write: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if self.is_write_blocked.swap(write.is_pending(), Relaxed) && write.is_ready() {
            self.has_progress.store(true, Relaxed);
        }
        write
    }
}

pub(crate) struct Socket<S> {
    pub(crate) stream: S,
    pub(crate) state: Arc<SocketState>,
}

impl<S: Unpin> Socket<S> {
    fn unless_aborted(&mut self, cx: &Context<'_>) -> io::Result<Pin<&mut S>> {
        self.state.waker.register(cx.waker());
        match self.state.abort_reason.get() {
            Some(reason) => Err(io::Error::new(io::ErrorKind::TimedOut, reason.clone())),
            None => Ok(Pin::new(&mut self.stream)),
        }
    }
}

impl<S> Drop for Socket<S> {
    fn drop(&mut self) {
        self.state.closed.cancel();
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Socket<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before_bytes = buffer.filled().len();
        let read = ready!(self.unless_aborted(cx)?.poll_read(cx, buffer));
        if let Err(error) = &read {
            self.state.read_failure.get_or_init(|| error.to_string());
        } else if buffer.filled().len() > before_bytes {
            self.state.established.cancel();
            self.state.has_progress.store(true, Relaxed);
        }
        Poll::Ready(read)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Socket<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        let write = self.unless_aborted(cx)?.poll_write(cx, data);
        self.state.note_write(write)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let write = self.unless_aborted(cx)?.poll_write_vectored(cx, data);
        self.state.note_write(write)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.unless_aborted(cx)?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.unless_aborted(cx)?.poll_shutdown(cx)
    }
}
