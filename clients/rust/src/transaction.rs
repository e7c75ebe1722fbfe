use bytes::Bytes;

use crate::change::{attributes, check_guard, condition, edits, refusal, timestamp};
use crate::digest::sha256;
use crate::options::{Attributes, Condition, Edit, TargetOptions, WriteExtras};
use crate::v1::transaction_operation::Action;
use crate::{Result, v1};

/// Collects the steps of a transaction: 1 to 1,000, with at most 1 MiB of data together. Only one step may change a
/// path. [`Client::transaction`](crate::Client::transaction) sends them. All conditions are about the state before.
///
/// The condition of a step comes after it:
///
/// ```ignore
/// Transaction::new().write("a", "one", None).if_revision(3).remove("b").check("c", condition)
/// ```
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    pub(crate) operations: Vec<v1::TransactionOperation>,
    /// Every etag that was given. In a message, an empty one looks like none.
    etags: Vec<String>,
    /// A condition came before any step.
    has_stray_condition: bool,
}

impl Transaction {
    /// Makes a transaction without steps.
    pub fn new() -> Self {
        Transaction::default()
    }

    /// Creates or replaces a file. `mode` are its permission bits.
    pub fn write(self, path: impl Into<String>, data: impl Into<Bytes>, mode: Option<u32>) -> Self {
        self.write_with(path, data, mode, WriteExtras::default())
    }

    /// Like [`write`](Self::write), with more options.
    pub fn write_with(
        self,
        path: impl Into<String>,
        data: impl Into<Bytes>,
        mode: Option<u32>,
        extras: WriteExtras,
    ) -> Self {
        let update_time = extras.modified_time.map(timestamp);
        let data = data.into();
        let sha256 = sha256(&data);
        self.step(path, Action::Write(v1::TransactionWrite { data, mode, sha256, update_time, ..Default::default() }))
    }

    /// Adds bytes at the end of a file, and creates the file when it is missing.
    pub fn append(self, path: impl Into<String>, data: impl Into<Bytes>) -> Self {
        self.step(path, Action::Append(v1::TransactionAppend { data: data.into(), ..Default::default() }))
    }

    /// Replaces parts of a file, as [`Client::patch`](crate::Client::patch) does.
    pub fn patch(self, path: impl Into<String>, parts: &[Edit]) -> Self {
        self.patch_with_digest(path, parts, Bytes::new())
    }

    /// Like [`patch`](Self::patch). The transaction commits only if the whole file then has this SHA-256.
    pub fn patch_with_digest(self, path: impl Into<String>, parts: &[Edit], sha256: impl Into<Bytes>) -> Self {
        self.step(path, Action::Patch(v1::TransactionPatch { edits: edits(parts), sha256: sha256.into() }))
    }

    /// Deletes a file.
    pub fn remove(self, path: impl Into<String>) -> Self {
        self.step(path, Action::Delete(v1::TransactionDelete {}))
    }

    /// Moves a file. The target counts as a path of the transaction.
    pub fn move_file(mut self, path: impl Into<String>, target: impl Into<String>, options: TargetOptions) -> Self {
        let action = v1::TransactionMove {
            target_path: target.into(),
            overwrite: options.overwrite,
            target_precondition: condition(&options.condition),
        };
        self.etags.extend(options.condition.etag);
        self.step(path, Action::Move(action))
    }

    /// Copies a file, or one of its revisions; 0 is the live file. The target counts as a path of the transaction.
    pub fn copy(
        mut self,
        path: impl Into<String>,
        target: impl Into<String>,
        revision: i64,
        options: TargetOptions,
    ) -> Self {
        let action = v1::TransactionCopy {
            target_path: target.into(),
            overwrite: options.overwrite,
            target_precondition: condition(&options.condition),
            revision,
        };
        self.etags.extend(options.condition.etag);
        self.step(path, Action::Copy(action))
    }

    /// Sets a file back to an earlier revision.
    pub fn rollback(self, path: impl Into<String>, revision: i64) -> Self {
        self.step(path, Action::Rollback(v1::TransactionRollback { revision }))
    }

    /// Changes attributes of a file.
    pub fn attributes(self, path: impl Into<String>, changed: Attributes) -> Self {
        self.step(path, Action::Attributes(attributes(changed)))
    }

    /// Changes nothing. The transaction commits only if the condition holds.
    pub fn check(mut self, path: impl Into<String>, holds: Condition) -> Self {
        let precondition = condition(&holds);
        self.etags.extend(holds.etag);
        let path = path.into();
        self.operations.push(v1::TransactionOperation { path, precondition, action: None });
        self
    }

    /// A condition of the last step: the transaction commits only if its file has exactly this etag.
    pub fn if_etag(mut self, etag: impl Into<String>) -> Self {
        let etag = etag.into();
        self.etags.push(etag.clone());
        self.last(|precondition| precondition.etag = etag);
        self
    }

    /// A condition of the last step: the transaction commits only if its file is at exactly this revision. 0 means that
    /// nothing is there.
    pub fn if_revision(mut self, revision: i64) -> Self {
        self.last(|precondition| precondition.if_revision = Some(revision));
        self
    }

    /// Refuses conditions that would guard nothing.
    pub(crate) fn check_guards(&self) -> Result<()> {
        if self.has_stray_condition {
            return Err(refusal("operations", "must have a step before each condition").into());
        }
        self.etags.iter().try_for_each(|etag| check_guard("etag", Some(etag)))
    }

    /// The paths of all steps, with the targets of moves and copies.
    pub(crate) fn paths(&self) -> Vec<&str> {
        let targets = self.operations.iter().filter_map(|step| match &step.action {
            Some(Action::Move(it)) => Some(&it.target_path),
            Some(Action::Copy(it)) => Some(&it.target_path),
            _ => None,
        });
        self.operations.iter().map(|step| &step.path).chain(targets).map(String::as_str).collect()
    }

    /// How many bytes of data all steps hold together.
    pub(crate) fn data_bytes(&self) -> usize {
        let bytes = |operation: &v1::TransactionOperation| match &operation.action {
            Some(Action::Write(write)) => write.data.len(),
            Some(Action::Append(append)) => append.data.len(),
            Some(Action::Patch(patch)) => patch.edits.iter().map(|edit| edit.data.len()).sum(),
            _ => 0,
        };
        self.operations.iter().map(bytes).sum()
    }

    fn step(mut self, path: impl Into<String>, action: Action) -> Self {
        let path = path.into();
        self.operations.push(v1::TransactionOperation { path, precondition: None, action: Some(action) });
        self
    }

    fn last(&mut self, set: impl FnOnce(&mut v1::Precondition)) {
        match self.operations.last_mut() {
            Some(operation) => set(operation.precondition.get_or_insert_default()),
            None => self.has_stray_condition = true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_belong_to_the_step_before() {
        let transaction =
            Transaction::new().write("a", "one", None).if_revision(3).if_etag("\"e\"").append("b", "four");
        let [a, b] = &transaction.operations[..] else { panic!("two steps") };
        let expected = v1::Precondition { etag: "\"e\"".into(), if_revision: Some(3) };
        assert_eq!(a.precondition, Some(expected));
        assert_eq!(b.precondition, None);
        assert_eq!(transaction.data_bytes(), 7);
        assert!(transaction.check_guards().is_ok());
    }

    #[test]
    fn a_condition_before_any_step_is_refused() {
        assert!(Transaction::new().if_revision(3).write("a", "one", None).check_guards().is_err());
    }
}
