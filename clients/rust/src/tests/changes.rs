use futures_util::TryStreamExt;
use prost::Message;

use super::Site;
use crate::script::Script;
use crate::v1::watch_files_response::Event;
use crate::{Error, WatchOptions, v1};

#[tokio::test]
#[ignore = "needs a replica"]
async fn only_changes_come_and_they_can_be_resumed() {
    let site = Site::new();
    let mut changes = site.client.changes(&site.directory, Default::default()).await.unwrap();
    for name in ["a", "b"] {
        site.client.write(&site.path(name), "1", Default::default()).await.unwrap();
    }
    let first = changes.try_next().await.unwrap().unwrap();
    let second = changes.try_next().await.unwrap().unwrap();
    let mut paths = [first.revision.path, second.revision.path.clone()];
    paths.sort();
    assert_eq!(paths, [site.path("a"), site.path("b")]);
    let options = WatchOptions { resume_token: first.resume_token, ..Default::default() };
    let mut resumed = site.client.changes(&site.directory, options).await.unwrap();
    assert_eq!(resumed.try_next().await.unwrap().unwrap().revision.path, second.revision.path);
}

#[tokio::test]
async fn a_gap_ends_the_changes() {
    let event = Some(Event::Gap(v1::WatchGap {}));
    let gap = v1::WatchFilesResponse { resume_token: "after".into(), event, ..Default::default() };
    let script = Script::new(move |_| Ok(gap.encode_to_vec())).await;
    let mut changes = script.client.changes("", Default::default()).await.unwrap();
    assert!(matches!(changes.try_next().await, Err(Error::Gap { resume_token }) if resume_token == "after"));
}
