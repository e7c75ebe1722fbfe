//! One call of ChangeTree.

use std::pin::Pin;

use bytes::{Bytes, BytesMut};
use futures_util::stream::{once, poll_fn};
use futures_util::{Stream, StreamExt, TryStreamExt};
use prost::Message;
use tokio::sync::mpsc::{self, Sender};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Request, Status};

use crate::change::number;
use crate::connection::trees;
use crate::error::{Error, Outcome, ServiceError};
use crate::source::LINGER_MAX;
use crate::transport_error::failed;
use crate::tree_transaction::Step;
use crate::upload::{CHUNK_BYTES, CHUNKS_IN_FLIGHT_MAX, ResetOnDrop};
use crate::v1::change_tree_request::Part;
use crate::v1::change_tree_response::Event;
use crate::v1::tree_operation::Action;
use crate::{Client, Result, TreeOptions, trace_context, v1};

/// A message of operations is sent once it has this size, so it stays below 1 MiB.
const OPERATIONS_BYTES: usize = 256 * 1024;
const SILENT: &str = "The server was silent for too long during the transaction.";

type Answer = Result<v1::ChangeTreeResponse, Status>;

/// The end of the call. `?` passes it on from wherever it comes.
type Ended = Box<Result<v1::TreeResult>>;

pub(crate) struct TreeAttempt<'a> {
    client: &'a Client,
    options: &'a TreeOptions,
    request_id: &'a str,
    is_ready: bool,
    /// How many bytes the server had when this call began.
    pub(crate) held_bytes: u64,
    /// The outcome without an answer. Only the last message asks for the commit.
    pub(crate) unanswered: Outcome,
}

/// Both directions of the call.
struct Duplex {
    requests: Sender<v1::ChangeTreeRequest>,
    answers: Pin<Box<dyn Stream<Item = Answer> + Send>>,
}

impl<'a> TreeAttempt<'a> {
    pub(crate) fn new(client: &'a Client, options: &'a TreeOptions, request_id: &'a str) -> Self {
        TreeAttempt { client, options, request_id, is_ready: false, held_bytes: 0, unanswered: Outcome::NotCommitted }
    }

    pub(crate) async fn run(&mut self, header: v1::TreeHeader, steps: &mut [Step]) -> Result<v1::TreeResult> {
        let (requests, mut waiting) = mpsc::channel(CHUNKS_IN_FLIGHT_MAX);
        let mut request = Request::new(poll_fn(move |cx| waiting.poll_recv(cx)));
        trace_context::inject(request.metadata_mut());
        let _reset = ResetOnDrop(Some(request.cancellation_handle()));
        let mut stub = trees(self.client.channel());
        let opened = once(async move { stub.change_tree(request).await.map(tonic::Response::into_inner) });
        let mut call = Duplex { requests, answers: Box::pin(opened.try_flatten()) };
        let mut going = self.send_all(&mut call, header, steps).await;
        let ended = loop {
            match going {
                Ok(()) => going = self.receive(&mut call).await,
                Err(ended) => break *ended,
            }
        };
        if ended.is_ok() {
            // Waits for the status, too: to cancel the call instead would reset its stream.
            drop(call.requests);
            let _ = timeout(self.client.caller.options.idle_max, call.answers.next()).await;
        }
        ended
    }

    async fn send_all(&mut self, call: &mut Duplex, header: v1::TreeHeader, steps: &mut [Step]) -> Result<(), Ended> {
        self.send(call, Part::Header(header)).await?;
        let (mut operations, mut size_bytes, count) = (Vec::new(), 0, steps.len());
        for (at, step) in steps.iter_mut().enumerate() {
            size_bytes += step.operation.encoded_len();
            operations.push(step.operation.clone());
            if size_bytes >= OPERATIONS_BYTES || at + 1 == count {
                self.send(call, Part::Operations(v1::TreeOperations { operations })).await?;
                (operations, size_bytes) = (Vec::new(), 0);
            }
        }
        while !self.is_ready {
            self.receive(call).await?;
        }
        self.send_contents(call, steps).await?;
        self.unanswered = Outcome::Unknown;
        self.send(call, Part::Commit(v1::TreeCommit {})).await
    }

    /// Sends the joined contents that the server lacks.
    async fn send_contents(&mut self, call: &mut Duplex, steps: &mut [Step]) -> Result<(), Ended> {
        let total_bytes = steps.iter().map(size_of).sum();
        let (mut chunk, mut sent_bytes, mut skip) = (BytesMut::new(), self.held_bytes, self.held_bytes);
        let mut sent_at = Instant::now();
        let unread = |error| Box::new(Err(Error::Source(error)));
        for step in steps {
            let size_bytes = size_of(step);
            let Some(content) = step.content.as_mut().filter(|_| skip < size_bytes) else {
                skip -= size_bytes;
                continue;
            };
            let (mut at, mut reader) = content.begin(skip).await.map_err(unread)?;
            loop {
                let data = reader.chunk(CHUNK_BYTES - chunk.len()).await.map_err(unread)?;
                let held = usize::try_from(skip.saturating_sub(at)).unwrap_or(usize::MAX).min(data.len());
                at += data.len() as u64;
                if data.is_empty() || at > size_bytes {
                    break;
                }
                chunk.extend_from_slice(&data[held..]);
                if chunk.len() == CHUNK_BYTES || (!chunk.is_empty() && sent_at.elapsed() >= LINGER_MAX) {
                    sent_bytes = self.send_chunk(call, chunk.split().freeze(), sent_bytes, total_bytes).await?;
                    sent_at = Instant::now();
                }
            }
            if at != size_bytes {
                let path = &step.operation.path;
                let message = format!("The content of {path:?} no longer has {size_bytes} bytes. Nothing was changed.");
                let mut error = ServiceError::new(Code::InvalidArgument, message);
                error.metadata.insert("path".into(), path.clone());
                return Err(self.ended_by(error));
            }
            skip = 0;
        }
        if !chunk.is_empty() {
            self.send_chunk(call, chunk.freeze(), sent_bytes, total_bytes).await?;
        }
        Ok(())
    }

    /// Returns the offset behind the chunk.
    async fn send_chunk(&mut self, call: &mut Duplex, data: Bytes, offset: u64, total: u64) -> Result<u64, Ended> {
        let end = offset + data.len() as u64;
        self.send(call, Part::Chunk(v1::ContentChunk { data, offset: number(offset), crc32c: None })).await?;
        if let Some(tell) = &self.options.on_sent {
            tell(end, total);
        }
        Ok(end)
    }

    /// Waits until the connection has room, and takes the answers that come meanwhile.
    async fn send(&mut self, call: &mut Duplex, part: Part) -> Result<(), Ended> {
        loop {
            tokio::select! {
                biased;
                answer = call.answers.next() => self.hear(answer)?,
                Ok(room) = call.requests.reserve() => {
                    room.send(v1::ChangeTreeRequest { part: Some(part) });
                    return Ok(());
                }
                () = sleep(self.client.caller.options.idle_max) => return Err(self.broken(SILENT)),
            }
        }
    }

    async fn receive(&mut self, call: &mut Duplex) -> Result<(), Ended> {
        let answer = timeout(self.client.caller.options.idle_max, call.answers.next()).await;
        self.hear(answer.map_err(|_| self.broken(SILENT))?)
    }

    fn hear(&mut self, answer: Option<Answer>) -> Result<(), Ended> {
        let answer = answer.ok_or_else(|| self.broken("The server ended the transaction without a result."))?;
        let answer = answer.map_err(|status| Box::new(Err(failed(status, Some(self.request_id), self.unanswered))))?;
        match (answer.event, &self.options.on_stage) {
            (Some(Event::Result(result)), _) => return Err(Box::new(Ok(result))),
            (Some(Event::Ready(ready)), _) => {
                (self.is_ready, self.held_bytes) = (true, u64::try_from(ready.offset).unwrap_or_default());
            }
            (Some(Event::Progress(progress)), Some(tell)) => tell(progress),
            _ => {}
        }
        Ok(())
    }

    fn broken(&self, message: &str) -> Ended {
        self.ended_by(ServiceError::new(Code::Unavailable, message))
    }

    fn ended_by(&self, error: ServiceError) -> Ended {
        Box::new(Err(error.with_outcome(self.unanswered).with_request_id(self.request_id).into()))
    }
}

fn size_of(step: &Step) -> u64 {
    match &step.operation.action {
        Some(Action::Write(write)) => u64::try_from(write.size_bytes).unwrap_or_default(),
        _ => 0,
    }
}
