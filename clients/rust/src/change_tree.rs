//! Large transactions, with all their attempts.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use sha2::{Digest, Sha256};
use tokio::time::sleep_until;

use crate::call::unless_cancelled;
use crate::carried::{Carried, Sent};
use crate::change::{check_guards, number};
use crate::error::{Error, Outcome};
use crate::options::ChangeOptions;
use crate::retry::cancelled;
use crate::tree_attempt::TreeAttempt;
use crate::tree_transaction::{Step, TREE_PATHS_MAX};
use crate::upload::CHUNK_BYTES;
use crate::v1::tree_operation::Action;
use crate::{Client, Result, TreeTransaction, v1};

/// Options of [`Client::change_tree`]. Make them by `default`, or from [`ChangeOptions`] without conditions.
#[derive(Clone, Default)]
pub struct TreeOptions {
    change: ChangeOptions,
    pub(crate) on_sent: Option<Arc<dyn Fn(u64, u64) + Send + Sync>>,
    pub(crate) on_stage: Option<Arc<dyn Fn(v1::TreeProgress) + Send + Sync>>,
}

impl TreeOptions {
    /// Called after each chunk with the bytes that were sent, those of earlier attempts included, and the total.
    pub fn on_sent(self, tell: impl Fn(u64, u64) + Send + Sync + 'static) -> Self {
        TreeOptions { on_sent: Some(Arc::new(tell)), ..self }
    }

    /// Called every few seconds while the server is at work.
    pub fn on_stage(self, tell: impl Fn(v1::TreeProgress) + Send + Sync + 'static) -> Self {
        TreeOptions { on_stage: Some(Arc::new(tell)), ..self }
    }
}

impl From<ChangeOptions> for TreeOptions {
    fn from(change: ChangeOptions) -> Self {
        TreeOptions { change, ..Default::default() }
    }
}

impl fmt::Debug for TreeOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TreeOptions").field("change", &self.change).finish_non_exhaustive()
    }
}

impl Client {
    /// A large transaction: changes up to 250,000 paths, with contents of any size. All changes are committed or none
    /// is, even after a crash. The contents are sent before any path is locked, and a broken transfer is resumed. A
    /// later call with the same request id and steps resumes it, too, or returns the result of the first.
    ///
    /// The call has no deadline. It is repeated when the server has been silent for the client's `idle_max`.
    pub async fn change_tree(&self, transaction: TreeTransaction, options: TreeOptions) -> Result<v1::TreeResult> {
        let TreeTransaction { mut steps, mistake } = transaction;
        check_guards(&options.change)?;
        mistake.map_or(Ok(()), Err)?;
        let Carried { volume, options: carried, sent } = Carried::new(self, &options.change, &paths_of(&steps));
        let (Sent { id, obstacle }, cancel) = (sent, options.change.call.cancel.as_ref());
        let header = v1::TreeHeader { volume, options: carried, operation_count: number(steps.len() as u64) };
        if steps.len() > TREE_PATHS_MAX {
            // The server refuses them by their number alone, so their contents need not be read.
            steps.clear();
        }
        let measured = unless_cancelled(cancel, measure(&mut steps)).await;
        measured.ok_or_else(|| cancelled(Some(&id), Outcome::NotCommitted))??;
        let (mut retry, mut held_bytes) = (self.caller.retry(), 0);
        loop {
            let mut attempt = TreeAttempt::new(self, &options, &id);
            let failure = match unless_cancelled(cancel, attempt.run(header.clone(), &mut steps)).await {
                Some(Ok(result)) => return Ok(result),
                Some(Err(failure)) => obstacle.explain(failure),
                None => cancelled(Some(&id), attempt.unanswered),
            };
            // A content could not be read again. The earlier attempt may have committed, so its outcome stays open.
            if matches!(failure, Error::Source(_))
                && let Some(unsettled) = retry.unsettled()
            {
                return Err(unsettled.clone().because(failure).into());
            }
            if attempt.held_bytes > held_bytes {
                held_bytes = attempt.held_bytes;
                retry.reset();
            }
            let resume = retry.next(failure, None)?;
            if unless_cancelled(cancel, sleep_until(resume)).await.is_none() {
                return Err(cancelled(Some(&id), retry.outcome_between()));
            }
        }
    }
}

/// The paths of all steps, with the targets of moves and copies.
fn paths_of(steps: &[Step]) -> Vec<&str> {
    let targets = steps.iter().filter_map(|step| match &step.operation.action {
        Some(Action::Move(it)) => Some(&it.target_path),
        Some(Action::Copy(it)) => Some(&it.target_path),
        _ => None,
    });
    steps.iter().map(|step| &step.operation.path).chain(targets).map(String::as_str).collect()
}

/// Gives each write its size and digest, and the mode of a local file.
async fn measure(steps: &mut [Step]) -> Result<()> {
    for Step { operation, content } in steps {
        let (Some(Action::Write(write)), Some(content)) = (&mut operation.action, content) else { continue };
        if write.mode.is_none() {
            write.mode = content.mode().await;
            write.keep_rights = write.mode.is_some();
        }
        if !write.sha256.is_empty() {
            continue;
        }
        let (mut size_bytes, mut reader) = content.begin(0).await.map_err(Error::Source)?;
        let mut digest = Sha256::new();
        loop {
            let data = reader.chunk(CHUNK_BYTES).await.map_err(Error::Source)?;
            digest.update(&data);
            size_bytes += data.len() as u64;
            if data.is_empty() {
                break;
            }
        }
        write.size_bytes = number(size_bytes);
        write.sha256 = Bytes::copy_from_slice(&digest.finalize());
    }
    Ok(())
}
