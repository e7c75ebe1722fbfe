//! The read-modify-write loop.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;
use tonic::Code;

use crate::acquisition::{Acquisition, LockGuard};
use crate::call::{far, unless_cancelled};
use crate::change::refusal;
use crate::options::{ChangeOptions, ReadOptions, WriteOptions};
use crate::own_locks::TURN_ID;
use crate::retry::{cancelled, random_fraction};
use crate::{BoxError, Client, Error, LockOptions, Outcome, Result, v1};

const ATTEMPTS: u32 = 20;
/// The pause after a conflict is a random part of a time that doubles from the first of these to the second.
const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// After this many conflicts, each round runs under a turn lock: an exclusive lock of the path that is never renewed.
const CONFLICTS_BEFORE_TURN: u32 = 2;
/// A turn lock lasts four times as long as the round before it, within these bounds.
const TURN_TTL_MIN: Duration = Duration::from_secs(2);
const TURN_TTL_MAX: Duration = Duration::from_secs(10);
const CONFLICTS: [&str; 3] = ["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND"];

/// Options of [`Client::update`]. Make them by `default`, or from [`ChangeOptions`] without `etag`, `if_revision` and
/// `request_id`. A deadline in those is for all attempts together.
#[derive(Clone, Debug, Default)]
pub struct UpdateOptions {
    change: ChangeOptions,
    initial: Option<Bytes>,
    attempts: Option<u32>,
    mode: Option<u32>,
    bytes_max: Option<u64>,
}

impl UpdateOptions {
    /// What the function gets when the file is missing. The file is then created. Default: `PATH_NOT_FOUND`.
    pub fn initial(self, content: impl Into<Bytes>) -> Self {
        UpdateOptions { initial: Some(content.into()), ..self }
    }

    /// How often the update begins, at least once. After that it returns the last conflict. Default 20.
    pub fn attempts(self, attempts: u32) -> Self {
        UpdateOptions { attempts: Some(attempts), ..self }
    }

    /// The permission bits of a file that the update creates. Default: as for a write.
    pub fn mode(self, bits: u32) -> Self {
        UpdateOptions { mode: Some(bits), ..self }
    }

    /// A larger file fails with [`Error::TooLarge`]. Default 64 MiB.
    pub fn bytes_max(self, bytes_max: u64) -> Self {
        UpdateOptions { bytes_max: Some(bytes_max), ..self }
    }
}

impl From<ChangeOptions> for UpdateOptions {
    fn from(change: ChangeOptions) -> Self {
        UpdateOptions { change, ..Default::default() }
    }
}

/// What an update did.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Updated {
    /// What the function returned last.
    pub content: Bytes,
    /// The result of the write. None when the function left the content as it was, so that nothing was written.
    pub written: Option<v1::MutationResult>,
}

impl Client {
    /// Reads a file, and writes what `function` makes of it unless the file has changed meanwhile. Otherwise it begins
    /// again, so `function` should only compute. Nothing but such a conflict begins a new attempt: after an error with
    /// an unknown outcome, read the file to see whether it has the change.
    ///
    /// Updates of one file queue within a client. After two conflicts an update locks the path for each attempt.
    ///
    /// An error of `function` comes back as [`Error::Function`], and nothing is written.
    pub async fn update<C: Into<Bytes>>(
        &self,
        path: &str,
        mut function: impl FnMut(Bytes) -> Result<C, BoxError>,
        options: UpdateOptions,
    ) -> Result<Updated> {
        let apply = move |content: Bytes| function(content).map(Into::into).map_err(Error::Function);
        self.update_in_time(path, apply, options).await
    }

    /// Like [`update`](Self::update), for text. A file that is not UTF-8 fails with [`Error::NotText`].
    pub async fn update_text(
        &self,
        path: &str,
        mut function: impl FnMut(String) -> Result<String, BoxError>,
        options: UpdateOptions,
    ) -> Result<Updated> {
        let apply = move |content: Bytes| {
            let text = String::from_utf8(content.into())
                .map_err(|error| Error::NotText { path: path.into(), offset: error.utf8_error().valid_up_to() })?;
            function(text).map(Bytes::from).map_err(Error::Function)
        };
        self.update_in_time(path, apply, options).await
    }

    /// The deadline cancels the call under way instead of dropping it, so that the error has the outcome.
    async fn update_in_time(
        &self,
        path: &str,
        mut apply: impl FnMut(Bytes) -> Result<Bytes>,
        mut options: UpdateOptions,
    ) -> Result<Updated> {
        check(&options)?;
        let Some(deadline) = options.change.call.deadline else {
            return Box::pin(self.attempts(path, apply, &options)).await;
        };
        let end = far(deadline);
        let stop = options.change.call.cancel.as_ref().map(CancellationToken::child_token).unwrap_or_default();
        options.change.call.cancel = Some(stop.clone());
        let late = stop.clone();
        let apply = move |content: Bytes| {
            let applied = apply(content);
            // No timer can fire while the function runs.
            if Instant::now() >= end {
                late.cancel();
            }
            applied
        };
        let mut attempts = Box::pin(self.attempts(path, apply, &options));
        let done = match timeout_at(end, &mut attempts).await {
            Ok(done) => done,
            Err(_) => {
                stop.cancel();
                attempts.await
            }
        };
        done.map_err(|mut failure| {
            if let Error::Service(error) = &mut failure
                && error.code == Code::Cancelled
                && Instant::now() >= end
            {
                error.code = Code::DeadlineExceeded;
                error.message = format!("The update took longer than its deadline of {} ms.", deadline.as_millis());
            }
            failure
        })
    }

    async fn attempts(
        &self,
        path: &str,
        mut apply: impl FnMut(Bytes) -> Result<Bytes>,
        options: &UpdateOptions,
    ) -> Result<Updated> {
        let (change, own_locks) = (&options.change, &self.caller.own_locks);
        let (cancel, volume) = (change.call.cancel.as_ref(), self.caller.volume(&change.call));
        let was_cancelled = || unwritten(cancelled(None, Outcome::NotCommitted));
        let mut may_lock = change.lock_id.is_none() && !change.validate_only && !own_locks.encloses(&volume, path);
        let scope =
            change.lock_id.clone().or_else(|| own_locks.enclosing(&volume).first().map(|it| it.lock.lock_id.clone()));
        let ticket = unless_cancelled(cancel, self.updates.enter((volume, path.into(), scope)))
            .await
            .ok_or_else(was_cancelled)?;
        let attempts = options.attempts.unwrap_or(ATTEMPTS);
        let (mut conflicts, mut backoff, mut turn) = (0, BACKOFF_MIN, None::<LockGuard>);
        loop {
            let start = Instant::now();
            let turn_id = turn.as_ref().and_then(|it| it.lock_id.clone());
            let done = self.round(path, |content| ticket.timed(|| apply(content)), options, turn_id).await;
            let ttl = (start.elapsed() * 4).clamp(TURN_TTL_MIN, TURN_TTL_MAX);
            if let Some(turn) = turn.take() {
                turn.release().await;
            }
            match done? {
                Err(error) if conflicts + 1 < attempts && is_refusal(&error, &CONFLICTS) => conflicts += 1,
                written => return written,
            }
            if may_lock && (conflicts >= CONFLICTS_BEFORE_TURN || conflicts + 1 == attempts) {
                // A caller that may not lock can still win a round. The pause below notices a cancellation.
                turn = self.turn_lock(path, ttl, change).await.ok();
                may_lock = turn.is_some();
            }
            if turn.is_none() {
                unless_cancelled(cancel, sleep(backoff.mul_f64(random_fraction()))).await.ok_or_else(was_cancelled)?;
                backoff = (backoff * 2).min(BACKOFF_MAX);
            }
        }
    }

    async fn turn_lock(&self, path: &str, ttl: Duration, change: &ChangeOptions) -> Result<LockGuard> {
        let options = LockOptions {
            call: change.call.clone(),
            ttl: Some(ttl),
            lock_wait: change.lock_wait,
            priority: change.priority,
            // A policy may permit the write, and with it the turn, only for a label.
            labels: change.labels.clone(),
            ..Default::default()
        };
        let locks = self.locks();
        Acquisition::new(&locks, locks.request([path], &options)?, &options).unrenewed().await
    }

    /// The inner error is that of the write, and only that can be a conflict.
    async fn round(
        &self,
        path: &str,
        apply: impl FnOnce(Bytes) -> Result<Bytes>,
        options: &UpdateOptions,
        turn_id: Option<String>,
    ) -> Result<Result<Updated>> {
        let reading =
            ReadOptions { call: options.change.call.clone(), bytes_max: options.bytes_max, ..Default::default() };
        let mut write = WriteOptions::from(options.change.clone());
        // The etag also fits a file that has no revision, or that another program has changed.
        let before = match (self.read(path, &reading).await, &options.initial) {
            (Ok((content, file)), _) => {
                write.change.etag = Some(file.etag);
                content
            }
            (Err(error), Some(initial)) if error.is_reason("PATH_NOT_FOUND") => {
                (write.change.if_revision, write.mode) = (Some(0), options.mode);
                initial.clone()
            }
            (Err(error), _) => return Err(unwritten(error)),
        };
        let content = apply(before.clone())?;
        if content == before && write.change.etag.is_some() {
            return Ok(Ok(Updated { content, written: None }));
        }
        let updated = |result| Updated { content: content.clone(), written: Some(result) };
        if let Some(turn_id) = turn_id {
            let mut in_turn = write.clone();
            in_turn.change.lock_id = Some(turn_id.clone());
            match TURN_ID.scope(turn_id, self.write(path, content.clone(), in_turn)).await {
                // The write without the turn lock shows whether the file has changed, or an enclosing lock is lost.
                Err(error) if is_refusal(&error, &["LOCK_LOST", "LOCK_FENCED"]) => {}
                written => return Ok(written.map(updated)),
            }
        }
        Ok(self.write(path, content.clone(), write).await.map(updated))
    }
}

fn check(UpdateOptions { change, attempts, .. }: &UpdateOptions) -> Result<()> {
    let given = [
        ("etag", change.etag.is_some()),
        ("if_revision", change.if_revision.is_some()),
        ("request_id", change.request_id.is_some()),
    ];
    if let Some((field, _)) = given.iter().find(|(_, is_given)| *is_given) {
        return Err(refusal(field, "must be left out: each attempt of an update has its own").into());
    }
    if *attempts == Some(0) {
        return Err(refusal("attempts", "must be at least 1").into());
    }
    Ok(())
}

fn is_refusal(error: &Error, reasons: &[&str]) -> bool {
    error.service().is_some_and(|it| it.outcome == Some(Outcome::NotCommitted))
        && reasons.iter().any(|reason| error.is_reason(reason))
}

/// Gives an error from between the writes the outcome that every failed change has.
fn unwritten(error: Error) -> Error {
    match error {
        Error::Service(error) => error.with_outcome(Outcome::NotCommitted).into(),
        other => other,
    }
}
