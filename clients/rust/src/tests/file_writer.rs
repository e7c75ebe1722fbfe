use std::fs;
use std::io::ErrorKind;

use tokio::io::{AsyncWriteExt, copy};
use tokio::sync::mpsc;

use super::Site;
use crate::{ChangeOptions, UploadOptions};

const MIB: usize = 1024 * 1024;

fn content(size_bytes: usize) -> Vec<u8> {
    (0..size_bytes).map(|at| (at % 251) as u8).collect()
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn a_writer_commits_what_it_was_given() {
    let site = Site::new();
    for size_bytes in [0, 5, MIB, MIB + 1, 3 * MIB] {
        let mut writer = site.client.writer(&site.path("a"), Default::default());
        writer.write_all(&content(size_bytes)).await.unwrap();
        writer.shutdown().await.unwrap();
        assert!(fs::read(site.on_disk("a")).unwrap() == content(size_bytes), "{size_bytes}");
        assert_eq!(writer.write(b"more").await.unwrap_err().kind(), ErrorKind::BrokenPipe);
        assert_eq!(writer.commit().await.unwrap().file.unwrap().size_bytes, size_bytes as i64);
    }
    let mut reader = site.client.download(&site.path("a"), &Default::default()).await.unwrap();
    let mut writer = site.client.writer(&site.path("b"), Default::default());
    copy(&mut reader, &mut writer).await.unwrap();
    assert!(!site.on_disk("b").exists());
    writer.commit().await.unwrap();
    assert!(fs::read(site.on_disk("b")).unwrap() == content(3 * MIB));
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn a_writer_that_is_dropped_changes_nothing() {
    let site = Site::new();
    for size_bytes in [5, 4 * MIB] {
        // The channel closes when the upload is gone, since its options have the only sender.
        let (progress, mut told) = mpsc::unbounded_channel();
        let on_progress = std::sync::Arc::new(move |at: u64| progress.send(at).unwrap());
        let options = UploadOptions { on_progress: Some(on_progress), ..Default::default() };
        let mut writer = site.client.writer(&site.path("a"), options);
        writer.write_all(&content(size_bytes)).await.unwrap();
        writer.flush().await.unwrap();
        drop(writer);
        let mut sent_bytes = 0;
        while let Some(at) = told.recv().await {
            sent_bytes = at;
        }
        assert_eq!(sent_bytes > 0, size_bytes > MIB);
    }
    let written = site.client.write(&site.path("a"), "first", Default::default()).await.unwrap();
    assert_eq!(written.revision.unwrap().revision, 1);
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn a_refused_writer_stays_refused() {
    let site = Site::new();
    site.client.write(&site.path("a"), "first", Default::default()).await.unwrap();
    for size_bytes in [5, 4 * MIB] {
        let only_new = ChangeOptions { if_revision: Some(0), ..Default::default() };
        let mut writer = site.client.writer(&site.path("a"), only_new.into());
        writer.write_all(&content(size_bytes)).await.ok();
        assert_eq!(writer.shutdown().await.unwrap_err().kind(), ErrorKind::AlreadyExists);
        assert!(writer.commit().await.unwrap_err().is_reason("ALREADY_EXISTS"));
    }
    assert_eq!(site.text("a"), "first");
}
