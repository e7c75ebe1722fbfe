use std::future::Future;
use std::time::Duration;

use crate::channel::Channel;
use futures_util::stream::try_unfold;
use tokio::time::{sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use crate::call::{Caller, unless_cancelled};
use crate::error::Outcome;
use crate::exchange::Endless;
use crate::retry::{Retry, cancelled};
use crate::transport_error::read_failed;
use crate::{BoxStream, trace_context};

/// A server stream that can resume after a message.
pub(crate) struct Followed<I, M> {
    /// The request for the messages after a position; "" leaves the beginning to the service.
    pub(crate) request: Box<dyn Fn(String) -> I + Send>,
    /// The position of a message. None when the stream cannot resume after it.
    pub(crate) position_of: fn(&M) -> Option<&String>,
    /// The position to begin at.
    pub(crate) from: String,
    /// How long an endless stream, which has heartbeats, may be silent. None for any other.
    pub(crate) idle_max: Option<Duration>,
}

impl<I: Clone + Send + 'static, M> Followed<I, M> {
    /// A stream that is repeated only before its first message.
    pub(crate) fn once(request: I) -> Self {
        let request = Box::new(move |_| request.clone());
        Followed { request, position_of: |_| None, from: String::new(), idle_max: None }
    }

    /// A stream that goes on by the same request.
    pub(crate) fn anew(request: I) -> Self {
        static ANYWHERE: String = String::new();
        Followed { position_of: |_| Some(&ANYWHERE), ..Followed::once(request) }
    }
}

struct State<I, M, F> {
    followed: Followed<I, M>,
    start: F,
    channel: Channel,
    retry: Retry,
    cancel: Option<CancellationToken>,
    stream: Option<Streaming<M>>,
    can_resume: bool,
    /// Whether the present stream has sent a message.
    has_begun: bool,
    breaks_left: u32,
}

/// Yields the messages of a stream until it ends. When the service is UNAVAILABLE, for example because its replica
/// drains, the stream resumes after the last message seen, at another address if there are several. An endless stream
/// also resumes when it falls silent, and never gives up once it has begun.
pub(crate) fn follow<I, M, F, R>(
    caller: &Caller,
    cancel: Option<CancellationToken>,
    followed: Followed<I, M>,
    start: F,
) -> BoxStream<M>
where
    I: Send + 'static,
    M: Send + 'static,
    F: Fn(Channel, Request<I>) -> R + Send + 'static,
    R: Future<Output = Result<Response<Streaming<M>>, Status>> + Send,
{
    follow_at_most(caller, cancel, followed, start, u32::MAX)
}

/// Like [`follow`], for a stream that resumes at most `breaks_max` times after a message.
pub(crate) fn follow_at_most<I, M, F, R>(
    caller: &Caller,
    cancel: Option<CancellationToken>,
    followed: Followed<I, M>,
    start: F,
    breaks_max: u32,
) -> BoxStream<M>
where
    I: Send + 'static,
    M: Send + 'static,
    F: Fn(Channel, Request<I>) -> R + Send + 'static,
    R: Future<Output = Result<Response<Streaming<M>>, Status>> + Send,
{
    let state = State {
        followed,
        start,
        channel: caller.channel.clone(),
        retry: caller.retry(),
        cancel,
        stream: None,
        can_resume: true,
        has_begun: false,
        breaks_left: breaks_max,
    };
    Box::pin(try_unfold(state, |mut state| async move {
        loop {
            let cancel = state.cancel.clone();
            match unless_cancelled(cancel.as_ref(), state.next()).await {
                Some(Ok(Some(message))) => {
                    state.has_begun = true;
                    match (state.followed.position_of)(&message).filter(|_| state.breaks_left > 0) {
                        Some(position) => state.followed.from.clone_from(position),
                        None => state.can_resume = false,
                    }
                    state.retry.persist(state.followed.idle_max.is_some());
                    state.retry.reset();
                    return Ok(Some((message, state)));
                }
                Some(Ok(None)) => return Ok(None),
                Some(Err(status)) if !state.can_resume => return Err(read_failed(status)),
                Some(Err(status)) => {
                    state.stream = None;
                    state.breaks_left -= u32::from(std::mem::take(&mut state.has_begun));
                    let resume = state.retry.next(read_failed(status), None)?;
                    // The next turn of the loop notices a cancellation.
                    unless_cancelled(cancel.as_ref(), sleep_until(resume)).await;
                }
                None => return Err(cancelled(None, Outcome::Unknown)),
            }
        }
    }))
}

impl<I, M, F, R> State<I, M, F>
where
    F: Fn(Channel, Request<I>) -> R,
    R: Future<Output = Result<Response<Streaming<M>>, Status>>,
{
    async fn next(&mut self) -> Result<Option<M>, Status> {
        let Some(idle_max) = self.followed.idle_max else { return self.receive().await };
        timeout(idle_max, self.receive()).await.unwrap_or_else(|_| {
            let ms = idle_max.as_millis();
            Err(Status::unavailable(format!("The replica sent nothing for {ms} ms, not even a heartbeat.")))
        })
    }

    async fn receive(&mut self) -> Result<Option<M>, Status> {
        if self.stream.is_none() {
            let mut request = Request::new((self.followed.request)(self.followed.from.clone()));
            trace_context::inject(request.metadata_mut());
            if self.followed.idle_max.is_some() {
                request.extensions_mut().insert(Endless);
            }
            self.stream = Some((self.start)(self.channel.clone(), request).await?.into_inner());
        }
        match &mut self.stream {
            Some(stream) => stream.message().await,
            None => Ok(None),
        }
    }
}
