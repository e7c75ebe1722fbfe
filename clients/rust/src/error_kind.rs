//! The errors in the terms of `std::io`.

use std::io::{self, ErrorKind};

use tonic::Code;

use crate::{Error, Outcome, ServiceError};

impl Error {
    /// The kind that `std::fs` would report. A change that is or may be committed is `Other`.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Error::Service(error) => kind_of(error),
            Error::Source(error) => error.kind(),
            Error::TooLarge { .. } => ErrorKind::FileTooLarge,
            Error::NotText { .. } => ErrorKind::InvalidData,
            Error::Configuration(_) => ErrorKind::InvalidInput,
            Error::LockLost { .. } | Error::Function(_) | Error::Gap { .. } => ErrorKind::Other,
        }
    }
}

/// It has the [`kind`](Error::kind) of the error, and `get_ref` has the error itself.
impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        io::Error::new(error.kind(), error)
    }
}

/// Nothing is `Interrupted`, which readers and writers repeat without end. An unknown volume or a removed revision is
/// not `NotFound`, which programs take for a file that they may create.
fn kind_of(error: &ServiceError) -> ErrorKind {
    if matches!(error.outcome, Some(Outcome::Unknown | Outcome::Committed)) {
        return ErrorKind::Other;
    }
    match (error.reason.as_deref().unwrap_or_default(), error.code) {
        ("PATH_NOT_FOUND", _) => ErrorKind::NotFound,
        ("DIRECTORY_NOT_EMPTY", _) => ErrorKind::DirectoryNotEmpty,
        ("VOLUME_FULL", _) => ErrorKind::StorageFull,
        ("VOLUME_READ_ONLY", _) => ErrorKind::ReadOnlyFilesystem,
        ("LOCK_TIMEOUT", _) => ErrorKind::ResourceBusy,
        ("LOCK_DEADLOCK", _) => ErrorKind::Deadlock,
        ("CONTENT_REJECTED" | "CHECKSUM_MISMATCH", _) | (_, Code::DataLoss) => ErrorKind::InvalidData,
        (_, Code::AlreadyExists) => ErrorKind::AlreadyExists,
        (_, Code::PermissionDenied | Code::Unauthenticated) => ErrorKind::PermissionDenied,
        (_, Code::InvalidArgument) => ErrorKind::InvalidInput,
        (_, Code::DeadlineExceeded) => ErrorKind::TimedOut,
        (_, Code::Unimplemented) => ErrorKind::Unsupported,
        _ => ErrorKind::Other,
    }
}
