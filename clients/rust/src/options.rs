use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use tokio_util::sync::CancellationToken;

use crate::RetryPolicy;

/// How a client connects, and the defaults of its calls.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// One or several `host:port`. The client stays with the first that answers, and moves to the next one when that is
    /// unavailable or silent. One name with an IP address for each replica does the same, with or without `dns:///`.
    pub addresses: Vec<String>,
    /// How long a call may take, repeats included. The time to wait for a lock is added. Default 30 s, with which a
    /// move and a recursive remove get an hour.
    pub deadline: Duration,
    /// How long a stream of content may make no progress, and a watch may be silent. Default 60 s.
    pub idle_max: Duration,
    /// The volume of all calls. Default: the replica's only volume.
    pub volume: Option<String>,
    /// How often an `UNAVAILABLE` call is repeated.
    pub retry: RetryPolicy,
}

impl Default for ClientOptions {
    fn default() -> Self {
        ClientOptions {
            addresses: vec!["127.0.0.1:7420".into()],
            deadline: crate::call::DEADLINE,
            idle_max: Duration::from_secs(60),
            volume: None,
            retry: RetryPolicy::default(),
        }
    }
}

/// Options of every call.
#[derive(Clone, Debug, Default)]
pub struct CallOptions {
    /// The volume. Default: that of the client.
    pub volume: Option<String>,
    /// How long the call may take, repeats included. For an upload or import: how long the answer may take after the
    /// last byte, plus 1 s for each MB.
    pub deadline: Option<Duration>,
    /// Ends the call with the code `CANCELLED` and, for a change, its outcome as far as known. Dropping the future ends
    /// the call, too, but returns no outcome.
    pub cancel: Option<CancellationToken>,
}

/// What must be true of a path. Otherwise the call fails with `PRECONDITION_FAILED`. When both are given, both must
/// hold.
#[derive(Clone, Debug, Default)]
pub struct Condition {
    /// The file has exactly this etag.
    pub etag: Option<String>,
    /// The file is at exactly this revision. 0 means that nothing is there, or else `ALREADY_EXISTS`.
    pub if_revision: Option<i64>,
}

/// Options of every change.
#[derive(Clone, Debug, Default)]
pub struct ChangeOptions {
    /// Options of every call.
    pub call: CallOptions,
    /// Change the file only if it has exactly this etag.
    pub etag: Option<String>,
    /// Change the file only if it is at exactly this revision. 0 means that nothing is there, or else `ALREADY_EXISTS`.
    pub if_revision: Option<i64>,
    /// Makes it safe to repeat the whole call. Default: a new UUID.
    pub request_id: Option<String>,
    /// Check everything and change nothing.
    pub validate_only: bool,
    /// How long to wait while another operation holds the path. Zero does not wait. Default: the server's own.
    pub lock_wait: Option<Duration>,
    /// The order among waiting operations: -100 to 100, higher first.
    pub priority: i32,
    /// The client lock under which the change is made. The change fails with `LOCK_LOST` when the lock has ended.
    /// Default: a lock in [scope](crate::HeldLock::scope). The other locks in scope fence the change, too.
    pub lock_id: Option<String>,
    /// Stored with the revision. No secrets.
    pub labels: HashMap<String, String>,
}

macro_rules! change_options {
    ($($name:ident),*) => {$(
        impl From<ChangeOptions> for $name {
            fn from(change: ChangeOptions) -> Self {
                $name { change, ..Default::default() }
            }
        }
    )*};
}

change_options!(
    WriteOptions,
    UploadOptions,
    AppendOptions,
    PatchOptions,
    MoveOptions,
    CopyOptions,
    MakeDirectoryOptions,
    RemoveOptions
);

/// Options of [`Client::list`](crate::Client::list) and [`Client::revisions`](crate::Client::revisions).
#[derive(Clone, Debug, Default)]
pub struct ListOptions {
    /// Options of every call. The deadline is for one page.
    pub call: CallOptions,
    /// List everything below the path, too. For revisions: the newest one of each path, deleted ones included.
    pub recursive: bool,
    /// Entries per page. Default 1,000.
    pub page_size: Option<i32>,
}

/// Options of a read: which part, and how much.
#[derive(Clone, Debug, Default)]
pub struct ReadOptions {
    /// Options of every call.
    pub call: CallOptions,
    /// The position to begin at.
    pub offset: u64,
    /// How many bytes to read at most. Default: up to the end.
    pub limit: Option<u64>,
    /// How many bytes a read takes into memory. More fails with [`Error::TooLarge`](crate::Error::TooLarge). Default 64
    /// MiB. A download has no limit.
    pub bytes_max: Option<u64>,
}

/// Options of [`Client::write`](crate::Client::write).
#[derive(Clone, Debug, Default)]
pub struct WriteOptions {
    /// Options of every change.
    pub change: ChangeOptions,
    /// The permission bits. Default: those of the file, or else by the umask.
    pub mode: Option<u32>,
}

/// More options of a write, for [`Client::write_with`](crate::Client::write_with),
/// [`Client::upload_with`](crate::Client::upload_with) and [`Transaction::write_with`](crate::Transaction::write_with).
/// Programs may name all fields of the other options, so only this type can grow.
#[derive(Clone, Debug, Default)]
pub struct WriteExtras {
    pub(crate) modified_time: Option<SystemTime>,
}

impl WriteExtras {
    /// The modification time to give the file, as `cp -p` does. Default: the time of the change.
    pub fn modified_time(mut self, time: SystemTime) -> Self {
        self.modified_time = Some(time);
        self
    }
}

/// Options of [`Client::append`](crate::Client::append).
#[derive(Clone, Debug, Default)]
pub struct AppendOptions {
    /// Options of every change.
    pub change: ChangeOptions,
    /// The permission bits of a file that the append creates. Default: as for a write.
    pub mode: Option<u32>,
}

type Told = Arc<dyn Fn(u64) + Send + Sync>;

/// Options of [`Client::upload`](crate::Client::upload).
#[derive(Clone, Default)]
pub struct UploadOptions {
    /// Options of every change.
    pub change: ChangeOptions,
    /// The permission bits. Default: those of the file, or of a local source, or else by the umask.
    pub mode: Option<u32>,
    /// The size of the whole content, when known. A source that ends early is then an error and not a shorter file.
    pub size_bytes: Option<u64>,
    /// SHA-256 of the whole content, when known. The server then refuses any other content.
    pub sha256: Option<Bytes>,
    /// The name under which the service keeps the bytes when the stream breaks. Default: a random one.
    /// Give a name to resume an upload of an earlier process: the client then first
    /// asks how much the service holds. A name stands for one content; uploads that use the same name at once end each
    /// other.
    pub upload_id: Option<String>,
    /// Called after each chunk with the position of the upload. The position falls back when a stream broke and the
    /// service holds less than was sent.
    pub on_progress: Option<Told>,
    /// Called with the offset at which the upload resumes, when the service holds a part of it already.
    pub on_resumed: Option<Told>,
}

impl fmt::Debug for UploadOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UploadOptions")
            .field("change", &self.change)
            .field("mode", &self.mode)
            .field("size_bytes", &self.size_bytes)
            .field("upload_id", &self.upload_id)
            .finish_non_exhaustive()
    }
}

/// Replaces `length` bytes at `offset` by `data`.
#[derive(Clone, Debug, Default)]
pub struct Edit {
    /// Position in bytes, counted in the content before any edit. At most the size of the file.
    pub offset: u64,
    /// How many bytes to remove. 0 only inserts.
    pub length: u64,
    /// The bytes to insert. Empty only removes.
    pub data: Bytes,
}

/// Options of [`Client::patch`](crate::Client::patch).
#[derive(Clone, Debug, Default)]
pub struct PatchOptions {
    /// Options of every change. Name what the offsets refer to by a condition: another change may have moved the bytes.
    pub change: ChangeOptions,
    /// SHA-256 of the whole file after the edits, when known. Any other result is refused with `CHECKSUM_MISMATCH`.
    pub sha256: Option<Bytes>,
}

/// The attributes to change. Give at least one.
#[derive(Clone, Debug, Default)]
pub struct Attributes {
    /// The permission bits, 0 to 0o777.
    pub mode: Option<u32>,
    /// The modification time.
    pub modified_time: Option<SystemTime>,
    /// Extended attributes to set, by name without the prefix "user."; at most 64 KiB together.
    pub set_xattrs: HashMap<String, Bytes>,
    /// Extended attributes to remove, by name without the prefix "user.". A missing one is no error.
    pub remove_xattrs: Vec<String>,
}

/// Options for the target of a move or copy.
#[derive(Clone, Debug, Default)]
pub struct TargetOptions {
    /// Replace a file at the target; its content stays as a revision. Without it the call fails with `ALREADY_EXISTS`.
    pub overwrite: bool,
    /// What must be true of the target. The conditions of the change are about the source.
    pub condition: Condition,
}

/// Options of [`Client::move_file`](crate::Client::move_file).
#[derive(Clone, Debug, Default)]
pub struct MoveOptions {
    /// Options of every change. Their conditions are about the source.
    pub change: ChangeOptions,
    /// Options for the target.
    pub target: TargetOptions,
}

/// Options of [`Client::copy`](crate::Client::copy).
#[derive(Clone, Debug, Default)]
pub struct CopyOptions {
    /// Options of every change. Their conditions are about the source.
    pub change: ChangeOptions,
    /// Options for the target.
    pub target: TargetOptions,
    /// The revision of the source to copy. 0 is the live file.
    pub revision: i64,
}

/// Options of [`Client::make_directory`](crate::Client::make_directory).
#[derive(Clone, Debug, Default)]
pub struct MakeDirectoryOptions {
    /// Options of every change.
    pub change: ChangeOptions,
    /// The permission bits. Default: by the umask.
    pub mode: Option<u32>,
    /// Succeed without a change when the directory exists already. Without it the call fails with `ALREADY_EXISTS`.
    pub allow_existing: bool,
}

/// Options of [`Client::remove`](crate::Client::remove).
#[derive(Clone, Debug, Default)]
pub struct RemoveOptions {
    /// Options of every change.
    pub change: ChangeOptions,
    /// Delete a directory with everything below it.
    pub recursive: bool,
}

/// Options of [`Client::watch`](crate::Client::watch).
#[derive(Clone, Debug, Default)]
pub struct WatchOptions {
    /// The volume. Default: that of the client.
    pub volume: Option<String>,
    /// Ends the watch with an error of the code `CANCELLED`. Dropping the stream ends it without an error.
    pub cancel: Option<CancellationToken>,
    /// Report changes at any depth below the path. Default: only the path itself and its direct entries.
    pub recursive: bool,
    /// The `resume_token` of the last event seen. Default: from now on.
    pub resume_token: String,
}

/// Options of [`Client::watch_restore`](crate::Client::watch_restore).
#[derive(Clone, Debug, Default)]
pub struct WatchRestoreOptions {
    /// Ends the watch with an error of the code `CANCELLED`. Dropping the stream ends it without an error.
    pub cancel: Option<CancellationToken>,
    /// The `cursor` of the last event seen. Default: from the beginning.
    pub cursor: String,
}

/// The state to which a restore goes back.
#[derive(Clone, Debug)]
pub enum AsOf {
    /// The state at this time, by the clocks of the replicas.
    Time(SystemTime),
    /// The state right after this operation.
    Operation(String),
}

/// What a restore does with files that exist.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Overwrite {
    /// Replaces them. Their content stays as a revision.
    #[default]
    Always,
    /// Leaves them as they are.
    Never,
}

/// Options of [`Client::start_restore`](crate::Client::start_restore).
#[derive(Clone, Debug, Default)]
pub struct RestoreOptions {
    /// Options of every call.
    pub call: CallOptions,
    /// Restore everything at and below the path.
    pub tree: bool,
    /// What to do with files that exist.
    pub overwrite: Overwrite,
    /// Restore only files that match one of these globs.
    pub include: Vec<String>,
    /// Leave out files that match one of these globs.
    pub exclude: Vec<String>,
    /// Delete files that did not exist then.
    pub delete_extra: bool,
    /// Restore to this path and leave the original one alone.
    pub target_path: Option<String>,
    /// Only report what would be done.
    pub dry_run: bool,
    /// Makes it safe to repeat the whole call. Default: a new UUID.
    pub request_id: Option<String>,
    /// The order among waiting operations: -100 to 100, higher first.
    pub priority: i32,
    /// Stored with each revision. No secrets.
    pub labels: HashMap<String, String>,
}
