use std::time::Duration;

use tokio::io::AsyncWriteExt;

use super::{Site, address};
use crate::{
    ChangeOptions, Client, Error, HeldLock, LockTarget, MoveOptions, Result, Transaction, TreeTransaction, v1,
};

fn at_once() -> ChangeOptions {
    ChangeOptions { lock_wait: Some(Duration::ZERO), ..Default::default() }
}

fn own_lock_in(error: &Error) -> Option<&str> {
    assert!(error.is_reason("LOCK_TIMEOUT"), "{error}");
    error.service()?.metadata.get("own_lock_id").map(String::as_str)
}

async fn change_in_every_way(site: &Site) -> Result<()> {
    let (client, path) = (&site.client, |name| site.path(name));
    client.write(&path("free"), "1", at_once().into()).await?;
    client.move_file(&path("free"), &path("t/a"), MoveOptions::from(at_once())).await?;
    client.update_text(&path("t/a"), |text| Ok(text + "2"), at_once().into()).await?;
    let steps = Transaction::new().write(path("free"), "", None).append(path("t/a"), "3");
    client.transaction(steps, at_once()).await?;
    client.change_tree(TreeTransaction::new().write(path("t/b"), b"b".to_vec()), at_once().into()).await?;
    client.link(&path("t/link"), "a", at_once().into()).await?;
    let revision = client.stat(&path("t/a"), &Default::default()).await?.revision;
    client.pin(&path("t/a"), revision, &Default::default()).await?;
    let action = v1::TreeJobAction::Copy.into();
    let job = v1::StartTreeJobRequest { path: path("t/a"), target_path: path("t/d"), action, ..Default::default() };
    client.tree_jobs().run(job, &Default::default()).await?;
    let mut writer = client.writer(&path("t/c"), at_once().into());
    writer.write_all(b"c").await.unwrap();
    writer.commit().await.map(drop)
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn changes_inside_a_lock_use_it() {
    let site = Site::new();
    let locked = async move {
        let tree = LockTarget { path: site.path("t"), subtree: true, shared: false };
        let work = async |_: &HeldLock| {
            let inner = site.client.locks().hold([site.path("other")], &Default::default()).await?;
            inner.scope(change_in_every_way(&site)).await
        };
        site.client.locks().with_lock([tree], &Default::default(), work).await.unwrap();
        assert_eq!(["t/a", "t/b", "t/c", "t/d"].map(|name| site.text(name)), ["123", "b", "c", "123"]);
    };
    tokio::spawn(locked).await.unwrap();
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn others_do_not_get_the_lock_and_learn_whose_it_is() {
    let site = Site::new();
    let write = |client: Client, path: String| async move { client.write(&path, "x", at_once().into()).await };
    let own = || write(site.client.clone(), site.path("a"));
    let held = site.client.locks().hold([site.path("a")], &Default::default()).await.unwrap();
    let spawned = held.scope(async { tokio::spawn(own()).await.unwrap() }).await.unwrap_err();
    assert_eq!(own_lock_in(&spawned), Some(held.lock_id()));
    assert!(spawned.to_string().contains("HeldLock::scope"), "{spawned}");
    let (_, beside) = tokio::join!(held.scope(tokio::task::yield_now()), own());
    assert_eq!(own_lock_in(&beside.unwrap_err()), Some(held.lock_id()));
    let foreign = held.scope(write(Client::new(address()).unwrap(), site.path("a"))).await.unwrap_err();
    assert_eq!(own_lock_in(&foreign), None);

    site.client.locks().release(held.lock_id(), &Default::default()).await.unwrap();
    assert!(held.scope(own()).await.unwrap_err().is_reason("LOCK_LOST"));
    held.scope(write(site.client.clone(), site.path("ab"))).await.unwrap();
}
