use std::io::Cursor;
use std::time::Duration;

use futures_util::TryStreamExt;
use tokio::time::timeout;
use tonic::Code;

use super::Site;
use crate::Source;

const MIB: usize = 1024 * 1024;

#[tokio::test]
#[ignore = "needs a replica"]
async fn paused_downloads_hold_up_no_other_call() {
    let site = Site::new();
    let (client, path, options) = (&site.client, &site.path("a"), &Default::default());
    // More than the replay window.
    client.upload(path, Source::reader(Cursor::new(vec![7; 20 * MIB])), Default::default()).await.unwrap();
    let reads = async {
        let mut paused = Vec::new();
        for _ in 0..24 {
            paused.push(client.download(path, options).await.unwrap());
        }
        client.read(path, options).await.unwrap().0.len()
    };
    assert_eq!(timeout(Duration::from_secs(30), reads).await.unwrap(), 20 * MIB);
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn close_ends_watches_waits_and_renewals() {
    let site = Site::new();
    let (locks, path, options) = (site.client.locks(), &site.path("a"), &Default::default());
    let held = locks.hold([path], options).await.unwrap();
    let watch = async {
        let mut changes = site.client.changes(path, Default::default()).await.unwrap();
        site.client.close();
        changes.try_next().await
    };
    let (waited, watched) = tokio::join!(locks.acquire([path], options), watch);
    for error in [waited.unwrap_err(), watched.unwrap_err()] {
        assert_eq!(error.service().unwrap().code, Code::Cancelled);
    }
    assert!(held.is_lost());
}
