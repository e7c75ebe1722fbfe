//! The client of the Safefile service, which makes changes to files on a shared volume safe.
//!
//! [`Client`] has a method for each common call. All other calls go through the generated messages and stubs in [`v1`],
//! by [`Client::call`] and [`Client::channel`]. A failed call says in [`ServiceError::outcome`] what became of the file.
//!
//! Dropping a future or stream cancels its call. To learn the outcome of a cancelled change, cancel it by
//! [`CallOptions::cancel`] instead: the call then ends with an error that has it.

mod access;
mod acquisition;
mod archives;
mod awaited_restores;
mod call;
mod captures;
mod carried;
mod change;
mod change_tree;
mod changes;
mod channel;
mod channel_options;
mod client;
mod connection;
mod connector;
mod digest;
mod download;
mod environment;
mod error;
mod error_kind;
mod exchange;
mod failover;
mod file_writer;
mod follow;
mod health;
mod health_check;
mod held_lock;
mod history;
mod incidents;
mod leadership;
mod links;
mod lock_scope;
mod locks;
mod mirror;
mod options;
mod own_locks;
mod owner_name;
mod pages;
mod part;
mod past;
mod point;
mod profiles;
mod reads;
mod replay_window;
mod replica_version;
mod replicas;
mod resumption;
mod retry;
mod retry_loop;
mod revisions;
#[cfg(test)]
mod script;
mod sent_content;
mod silence;
mod snapshots;
mod socket;
mod source;
mod state;
mod state_receiver;
pub mod testing;
#[cfg(test)]
mod tests;
mod text_file;
mod tls;
mod token_command;
mod trace_context;
mod transaction;
mod transport_error;
mod tree_attempt;
mod tree_follower;
mod tree_jobs;
mod tree_transaction;
mod trouble;
mod update;
mod update_queue;
mod upload;

pub use access::{Access, Token};
pub use awaited_restores::RestoreEvent;
pub use captures::Captures;
pub use change_tree::TreeOptions;
pub use changes::Changed;
pub use channel::Channel;
pub use client::{Appended, Client, Listed, Moved, Transacted};
pub use download::Download;
pub use error::{ConditionViolation, Error, FieldViolation, Outcome, QuotaViolation, Resource, ServiceError};
pub use file_writer::FileWriter;
pub use health::Health;
pub use held_lock::HeldLock;
pub use incidents::IncidentsOptions;
pub use leadership::{LeadOptions, Leadership};
pub use links::LinkOptions;
pub use locks::{LockOptions, LockTarget, Locks, LocksOptions};
pub use options::{
    AppendOptions, AsOf, Attributes, CallOptions, ChangeOptions, ClientOptions, Condition, CopyOptions, Edit,
    ListOptions, MakeDirectoryOptions, MoveOptions, Overwrite, PatchOptions, ReadOptions, RemoveOptions,
    RestoreOptions, TargetOptions, UploadOptions, WatchOptions, WatchRestoreOptions, WriteExtras, WriteOptions,
};
pub use past::{History, ListedPast, Logged};
pub use point::Point;
pub use retry::RetryPolicy;
pub use revisions::Traced;
pub use snapshots::Snapshots;
pub use source::Source;
pub use state::{State, StateFile, StateOptions};
pub use transaction::Transaction;
pub use tree_jobs::TreeJobs;
pub use tree_transaction::{TREE_PATHS_MAX, TreeTransaction};
pub use trouble::Trouble;
pub use update::{UpdateOptions, Updated};

pub use bytes::Bytes;
pub use prost_types;
pub use tokio_util::sync::CancellationToken;
pub use tonic;

/// The result of a call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Any error of a function that the client calls.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// A stream that can be kept in a variable and sent to another task.
pub type BoxStream<T> = std::pin::Pin<Box<dyn futures_util::Stream<Item = Result<T>> + Send>>;

/// The generated messages and stubs.
#[allow(missing_docs, clippy::all, rustdoc::all)]
pub mod v1 {
    include!("gen/safefile.v1.rs");
    include!("gen/safefile.v1.tonic.rs");
}
