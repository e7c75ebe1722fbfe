use std::error::Error as StdError;

use h2::Reason;
use tonic::{Code, ConnectError, Status, TimeoutExpired};

use crate::error::{Error, Outcome, ServiceError};

/// How tonic reports the answer of a proxy that limits the size of requests, with a body and without.
const TOO_LARGE: [&str; 2] = ["with status: 413", "HTTP status code 413"];

/// What went wrong with a call that got no answer. tonic's own code says little (a broken connection is UNKNOWN or
/// CANCELLED), so this one is derived from the cause.
pub(crate) struct Broken {
    pub(crate) code: Code,
    /// The call certainly had no effect.
    pub(crate) never_sent: bool,
}

/// The error of a call. Where the service gave no outcome, a change that was never sent, that the server does not know,
/// or whose caller it does not know, is NOT_COMMITTED; any other gets the outcome `unanswered`. A call without a request id changes nothing, so its
/// errors get no outcome here.
pub(crate) fn failed(status: Status, request_id: Option<&str>, unanswered: Outcome) -> Error {
    let (error, never_sent) = read(status);
    let Some(request_id) = request_id else {
        return error.into();
    };
    let is_refused = match error.reason.as_deref() {
        Some("OUTCOME_UNKNOWN" | "INTERNAL") => false,
        Some(_) => true,
        None => never_sent || matches!(error.code, Code::Unimplemented | Code::Unauthenticated),
    };
    // The refused answer of an older replica may have been the result, even before the last message of an upload.
    let open = if error.code == Code::FailedPrecondition { Outcome::Unknown } else { unanswered };
    let outcome = error.outcome.unwrap_or(if is_refused { Outcome::NotCommitted } else { open });
    error.with_outcome(outcome).with_request_id(request_id).into()
}

/// The error of a stream that only reads.
pub(crate) fn read_failed(status: Status) -> Error {
    read(status).0.into()
}

fn read(status: Status) -> (ServiceError, bool) {
    if status.details().is_empty() && TOO_LARGE.iter().any(|words| status.message().contains(words)) {
        let message = "A proxy refused the request as too large (HTTP 413). Nothing was changed. \
                       Raise the proxy's limit; in nginx it is client_max_body_size.";
        return (ServiceError::new(Code::ResourceExhausted, message), true);
    }
    let Some(cause) = status.source() else {
        return (ServiceError::from_status(status), false);
    };
    let Broken { code, never_sent } = classify(cause);
    let message = match code {
        Code::DeadlineExceeded => "The call took longer than its deadline.".into(),
        _ if never_sent => format!("No connection to the service: {}.", deepest(cause)),
        _ => broke(cause),
    };
    let mut error = ServiceError::from_status(status);
    (error.code, error.message) = (code, message);
    (error, never_sent)
}

pub(crate) fn classify(cause: &(dyn StdError + 'static)) -> Broken {
    let mut next = Some(cause);
    while let Some(error) = next {
        if error.is::<TimeoutExpired>() {
            return Broken { code: Code::DeadlineExceeded, never_sent: false };
        }
        if error.is::<ConnectError>() {
            return Broken { code: Code::Unavailable, never_sent: true };
        }
        if let Some(error) = error.downcast_ref::<h2::Error>()
            && error.is_reset()
            && !error.is_library()
        {
            // A reset that the caller has asked for is no failure of the replica.
            return reset(if error.is_remote() { error.reason() } else { Some(Reason::CANCEL) });
        }
        next = error.source();
    }
    Broken { code: Code::Unavailable, never_sent: false }
}

/// Maps the reason of an HTTP/2 reset to a code.
fn reset(reason: Option<Reason>) -> Broken {
    let code = match reason {
        Some(Reason::REFUSED_STREAM) => Code::Unavailable,
        // A proxy resets the stream when it has lost its replica.
        Some(Reason::NO_ERROR | Reason::PROTOCOL_ERROR | Reason::INTERNAL_ERROR) => Code::Unavailable,
        Some(Reason::CANCEL) => Code::Cancelled,
        Some(Reason::ENHANCE_YOUR_CALM) => Code::ResourceExhausted,
        Some(Reason::INADEQUATE_SECURITY) => Code::PermissionDenied,
        _ => Code::Internal,
    };
    Broken { code, never_sent: reason == Some(Reason::REFUSED_STREAM) }
}

/// The message for a call that was sent and got no answer.
pub(crate) fn broke(cause: &(dyn StdError + 'static)) -> String {
    format!("The connection to the service broke: {}.", deepest(cause))
}

pub(crate) fn deepest(cause: &(dyn StdError + 'static)) -> String {
    let mut deepest = cause;
    while let Some(next) = deepest.source() {
        deepest = next;
    }
    deepest.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;
    use std::sync::Arc;

    fn service(status: Status, unanswered: Outcome) -> ServiceError {
        match failed(status, Some("r-1"), unanswered) {
            Error::Service(error) => *error,
            other => panic!("{other}"),
        }
    }

    fn caused_by(error: impl StdError + Send + Sync + 'static) -> Status {
        let mut status = Status::unknown("transport error");
        status.set_source(Arc::new(error));
        status
    }

    #[test]
    fn a_broken_connection_is_unavailable_and_leaves_the_outcome_open() {
        let broken = || caused_by(io::Error::from(io::ErrorKind::ConnectionReset));
        let error = service(broken(), Outcome::Unknown);
        assert_eq!((error.code, error.outcome), (Code::Unavailable, Some(Outcome::Unknown)));
        assert_eq!(error.request_id(), Some("r-1"));
        assert_eq!(service(broken(), Outcome::NotCommitted).outcome, Some(Outcome::NotCommitted));
    }

    #[test]
    fn what_was_never_sent_changed_nothing() {
        let refused = io::Error::from(io::ErrorKind::ConnectionRefused);
        let error = service(caused_by(ConnectError(Box::new(refused))), Outcome::Unknown);
        assert_eq!((error.code, error.outcome), (Code::Unavailable, Some(Outcome::NotCommitted)));
        assert!(error.message.starts_with("No connection"), "{}", error.message);
    }

    #[test]
    fn a_local_deadline_is_no_cancellation() {
        let error = service(caused_by(TimeoutExpired(())), Outcome::Unknown);
        assert_eq!((error.code, error.outcome), (Code::DeadlineExceeded, Some(Outcome::Unknown)));
    }

    #[test]
    fn a_server_that_does_not_know_the_call_changed_nothing() {
        assert_eq!(service(Status::unimplemented("no"), Outcome::Unknown).outcome, Some(Outcome::NotCommitted));
        assert_eq!(service(Status::internal("no"), Outcome::Unknown).outcome, Some(Outcome::Unknown));
    }
}
