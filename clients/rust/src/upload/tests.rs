use super::*;
use crate::options::ClientOptions;
use crate::script::Script;
use futures_util::{FutureExt, StreamExt};

#[test]
fn bytes_that_are_read_again_are_hashed_once() {
    let mut content = SentContent::new(false);
    content.add(&Bytes::from_static(b"abc"), 0);
    assert_eq!((content.needed_from(2), content.needed_from(3), content.needed_from(4)), (2, 3, 0));
    content.add(&Bytes::from_static(b"bc"), 1);
    content.add(&Bytes::from_static(b"cdef"), 2);
    assert!(content.is(&crate::digest::sha256(b"abcdef")));
    assert!(!content.is(&crate::digest::sha256(b"abcde")));
    assert_eq!(SentContent::new(true).needed_from(9), 9);
}

#[tokio::test]
async fn requests_end_only_where_that_was_said() {
    let (sender, frames) = mpsc::channel(4);
    let mut frames = Frames(frames);
    sender.send(Some(v1::UploadFileRequest::default())).await.unwrap();
    assert!(frames.next().await.is_some());
    drop(sender);
    assert!(frames.next().now_or_never().is_none());

    let (sender, frames) = mpsc::channel(4);
    sender.send(None).await.unwrap();
    assert!(Frames(frames).next().await.is_none());
}

#[tokio::test]
async fn a_source_that_fails_later_settles_nothing() {
    let script = Script::new(|_| Err(Code::Unavailable)).await;
    let mut opened = 0;
    let source = Source::open(move || {
        opened += 1;
        let is_first = opened == 1;
        async move { if is_first { Ok(&b"abc"[..]) } else { Err(std::io::Error::other("the disk is gone")) } }
    });
    let error = script.client.upload("a", source, UploadOptions::default()).await.unwrap_err();
    let Error::Service(error) = error else { panic!("{error}") };
    assert_eq!((error.code, error.outcome), (Code::Unavailable, Some(Outcome::Unknown)));
    assert!(error.request_id().is_some());
    let cause = std::error::Error::source(&*error).unwrap();
    assert!(cause.to_string().ends_with("the disk is gone"), "{cause}");
}

#[tokio::test]
async fn a_stream_that_is_over_took_no_header() {
    let channel = connection::connect(vec!["127.0.0.1:1".into()], Default::default()).unwrap();
    let caller = Caller { channel, options: ClientOptions::default().into(), own_locks: Default::default() };
    let mut upload = Upload {
        caller: &caller,
        options: &UploadOptions::default(),
        request_id: "r-1",
        can_resume: false,
        header: v1::UploadHeader::default(),
        content: SentContent::new(false),
        whole: OFFSET_UNKNOWN,
        answer_max: Duration::from_secs(30),
        window: Default::default(),
        is_ended: false,
        sent_bytes: 0,
        copy_max: Duration::ZERO,
    };
    let (sender, frames) = mpsc::channel(CHUNKS_IN_FLIGHT_MAX);
    let mut source = Source::reader(&b"abc"[..]);
    let mut fed = Box::pin(upload.feed(&mut source, 0, &sender));
    assert!((&mut fed).now_or_never().is_none());
    drop(frames);
    assert!((&mut fed).now_or_never().is_none());
    drop(fed);
    assert_eq!(upload.window.kept().end, 0);
}

#[test]
fn offsets_that_lead_nowhere_come_to_an_end() {
    let mut held = Held::default();
    assert_eq!([0, 3, 0, 3].map(|bytes| held.is_more(bytes)), [false, true, false, false].map(Some));
    assert_eq!(held.is_more(4), Some(true));
    assert_eq!([3, 0, 4, 3].map(|bytes| held.is_more(bytes)), [Some(false), Some(false), Some(false), None]);
}

#[test]
fn the_offset_that_the_service_holds() {
    let mut error = ServiceError::new(Code::InvalidArgument, "beyond");
    assert_eq!(offset_in(&error.clone().into()), None);
    error.metadata.insert("upload_offset".into(), "262144".into());
    assert_eq!(offset_in(&error.clone().into()), Some(262_144));
    error.code = Code::Aborted;
    assert_eq!(offset_in(&error.into()), None);
}
