use std::time::SystemTime;

use bytes::Bytes;

use crate::change::{attributes, check_guard, condition, number, refusal, timestamp};
use crate::options::{Attributes, Condition, TargetOptions};
use crate::v1::tree_operation::Action;
use crate::{Error, Result, Source, v1};

/// The most paths of one large transaction.
pub const TREE_PATHS_MAX: usize = 250_000;

/// Collects the steps of a large transaction, which [`Client::change_tree`](crate::Client::change_tree) sends. Only one
/// step may change a path. All conditions are about the state before.
///
/// Conditions and options of a step come after it:
///
/// ```ignore
/// TreeTransaction::new().write("a", Source::file("a")).mode(0o600).if_revision(0).remove("b", true)
/// ```
#[derive(Debug, Default)]
pub struct TreeTransaction {
    pub(crate) steps: Vec<Step>,
    /// The first mistake in the steps. The call returns it.
    pub(crate) mistake: Option<Error>,
}

/// An operation and, for a write, its content.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) operation: v1::TreeOperation,
    pub(crate) content: Option<Source>,
}

impl TreeTransaction {
    /// Makes a transaction without steps.
    pub fn new() -> Self {
        TreeTransaction::default()
    }

    /// Creates or replaces a file. The content must give the same bytes each time, so it cannot be a
    /// [`Source::reader`]. Without [`measured`](Self::measured) it is read once more before it is sent.
    pub fn write(mut self, path: impl Into<String>, content: impl Into<Source>) -> Self {
        let content = content.into();
        if !content.is_replayable() {
            self.note(Err(refusal("operations", "must have contents that can be read again").into()));
        }
        self.step(path, Some(Action::Write(v1::TreeWrite::default())), Some(content))
    }

    /// Deletes a file, link or directory. Without `recursive`, other steps must remove or move all its entries.
    pub fn remove(self, path: impl Into<String>, recursive: bool) -> Self {
        self.step(path, Some(Action::Delete(v1::TreeDelete { recursive })), None)
    }

    /// Makes a directory unless it exists, and gives it the [`mode`](Self::mode).
    pub fn make_directory(self, path: impl Into<String>) -> Self {
        self.step(path, Some(Action::Directory(v1::TreeDirectory::default())), None)
    }

    /// Makes a symbolic link.
    pub fn link(self, path: impl Into<String>, target: impl Into<Bytes>) -> Self {
        self.step(path, Some(Action::Link(v1::TreeLink { target: target.into(), update_time: None })), None)
    }

    /// Moves a file, a link, or a directory with all that is in it.
    pub fn move_file(mut self, path: impl Into<String>, target: impl Into<String>, options: TargetOptions) -> Self {
        let action = v1::TransactionMove {
            target_path: target.into(),
            overwrite: options.overwrite,
            target_precondition: self.checked(&options.condition),
        };
        self.step(path, Some(Action::Move(action)), None)
    }

    /// Copies a file, a link, or a directory with all that is in it. Only a file can have a `revision` other than 0.
    pub fn copy(
        mut self,
        path: impl Into<String>,
        target: impl Into<String>,
        revision: i64,
        options: TargetOptions,
    ) -> Self {
        let action = v1::TreeCopy {
            target_path: target.into(),
            overwrite: options.overwrite,
            target_precondition: self.checked(&options.condition),
            revision,
            mode: None,
            update_time: None,
        };
        self.step(path, Some(Action::Copy(action)), None)
    }

    /// Changes attributes of a file.
    pub fn attributes(self, path: impl Into<String>, changed: Attributes) -> Self {
        self.step(path, Some(Action::Attributes(attributes(changed))), None)
    }

    /// Changes nothing. The transaction commits only if the condition holds.
    pub fn check(mut self, path: impl Into<String>, holds: Condition) -> Self {
        let precondition = self.checked(&holds);
        self.step(path, None, None).last("condition", |it| {
            it.precondition = precondition;
            true
        })
    }

    /// A condition of the last step: the transaction commits only if its path has exactly this etag.
    pub fn if_etag(mut self, etag: impl Into<String>) -> Self {
        let etag = etag.into();
        self.note(check_guard("etag", Some(&etag)));
        self.last("if_etag", |it| {
            it.precondition.get_or_insert_default().etag = etag;
            true
        })
    }

    /// A condition of the last step: its path is at exactly this revision. 0 means that nothing is there.
    pub fn if_revision(self, revision: i64) -> Self {
        self.last("if_revision", |it| {
            it.precondition.get_or_insert_default().if_revision = Some(revision);
            true
        })
    }

    /// Lets the last write, directory or link replace an entry of another type. Other steps must remove or move all
    /// entries of a directory that is replaced.
    pub fn replace_type(self) -> Self {
        self.last("replace_type", |it| {
            it.replace_type = true;
            matches!(it.action, Some(Action::Write(_) | Action::Directory(_) | Action::Link(_)))
        })
    }

    /// The permission bits for the last write, directory, or copy of a file.
    pub fn mode(self, bits: u32) -> Self {
        self.last("mode", |it| {
            match &mut it.action {
                Some(Action::Write(write)) => write.mode = Some(bits),
                Some(Action::Directory(directory)) => directory.mode = Some(bits),
                Some(Action::Copy(copy)) => copy.mode = Some(bits),
                _ => return false,
            }
            true
        })
    }

    /// The modification time for the last write, link, or copy of a file.
    pub fn modified_time(self, time: SystemTime) -> Self {
        self.last("modified_time", |it| {
            match &mut it.action {
                Some(Action::Write(write)) => write.update_time = Some(timestamp(time)),
                Some(Action::Link(link)) => link.update_time = Some(timestamp(time)),
                Some(Action::Copy(copy)) => copy.update_time = Some(timestamp(time)),
                _ => return false,
            }
            true
        })
    }

    /// Size and SHA-256 of the content of the last write, which is then read only to send it.
    pub fn measured(self, size_bytes: u64, sha256: impl Into<Bytes>) -> Self {
        self.last("measured", |it| {
            let Some(Action::Write(write)) = &mut it.action else { return false };
            (write.size_bytes, write.sha256) = (number(size_bytes), sha256.into());
            true
        })
    }

    /// A file that is similar to the last write, such as this one in the release before. The history stores only what
    /// differs from it.
    pub fn delta_base_path(self, path: impl Into<String>) -> Self {
        self.last("delta_base_path", |it| {
            let Some(Action::Write(write)) = &mut it.action else { return false };
            write.delta_base_path = path.into();
            true
        })
    }

    fn step(mut self, path: impl Into<String>, action: Option<Action>, content: Option<Source>) -> Self {
        let operation = v1::TreeOperation { path: path.into(), precondition: None, replace_type: false, action };
        self.steps.push(Step { operation, content });
        self
    }

    /// Sets an option of the last step. `set` returns whether that step takes it.
    fn last(mut self, name: &str, set: impl FnOnce(&mut v1::TreeOperation) -> bool) -> Self {
        if !self.steps.last_mut().is_some_and(|step| set(&mut step.operation)) {
            self.note(Err(refusal("operations", &format!("must have {name} after a step that takes it")).into()));
        }
        self
    }

    fn checked(&mut self, holds: &Condition) -> Option<v1::Precondition> {
        self.note(check_guard("etag", holds.etag.as_ref()));
        condition(holds)
    }

    fn note(&mut self, checked: Result<()>) {
        self.mistake = self.mistake.take().or(checked.err());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_have_no_effect_is_a_mistake() {
        let steps = TreeTransaction::new;
        assert!(steps().write("a", vec![1]).mode(0o600).if_revision(0).replace_type().mistake.is_none());
        assert!(steps().if_revision(0).remove("a", false).mistake.is_some());
        assert!(steps().link("a", "b").mode(0o600).mistake.is_some());
        assert!(steps().write("a", Source::reader(tokio::io::empty())).mistake.is_some());
    }
}
