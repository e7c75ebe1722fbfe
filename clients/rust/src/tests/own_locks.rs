use std::time::Duration;

use tokio::io::AsyncWriteExt;

use super::{Site, address};
use crate::{
    ChangeOptions, Client, Error, HeldLock, LockTarget, MoveOptions, Result, Source, Transaction, TreeTransaction, v1,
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
    held.scope(own()).await.unwrap();
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn a_task_that_outlives_a_lost_lock_is_fenced_until_it_takes_a_new_one() {
    let site = Site::new();
    let (client, path) = (site.client.clone(), site.path("a"));
    let held = client.locks().hold([site.path("leader")], &Default::default()).await.unwrap();
    let writer = held.scope(async { client.writer(&path, Default::default()) }).await;
    let task = held.scope(async move {
        let (client, path, call) = (&site.client, site.path("a"), Default::default());
        let action = v1::TreeJobAction::Delete.into();
        let job = v1::StartTreeJobRequest { path: path.clone(), action, ..Default::default() };
        let import = v1::ImportHeader { path: site.path("imported"), ..Default::default() };
        let export = v1::ExportTreeRequest { path: site.directory.clone(), ..Default::default() };
        let archive = client.export_tree(export, &call).await.unwrap();
        let errors = [
            client.write(&path, "stale", Default::default()).await.unwrap_err(),
            client.pin(&path, 1, &call).await.unwrap_err(),
            client.tree_jobs().start(job, &call).await.unwrap_err(),
            client.import_tree(import, Source::reader(archive), &call).await.unwrap_err(),
        ];
        assert!(errors.iter().all(|it| it.is_reason("LOCK_LOST")), "{errors:?}");
        assert_eq!(site.text("a"), "other work");
        let again = client.locks().hold([site.path("leader")], &Default::default()).await.unwrap();
        again.scope(client.write(&path, "new", Default::default())).await.unwrap();
    });
    client.locks().break_lock(held.lock_id(), "a test", &Default::default()).await.unwrap();
    client.write(&path, "other work", Default::default()).await.unwrap();
    assert!(!held.release().await.unwrap());
    assert!(writer.commit().await.unwrap_err().is_reason("LOCK_LOST"));
    tokio::spawn(task).await.unwrap();
}
