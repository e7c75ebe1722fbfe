//! A spawned task inherits no lock, so a lead fences all changes of its client while its work runs.

use std::fmt::Debug;
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::{Site, address};
use crate::{ChangeOptions, Client, Leadership, Result, UpdateOptions, v1};

/// Runs `work` as a spawned task of the first term. It gets the id of the leader's lock.
async fn in_task_of_leader<F: Future<Output = ()> + Send + 'static>(site: &Site, work: impl FnOnce(String) -> F) {
    let mut work = Some(work);
    let term = |term: Leadership| {
        let task = work.take().map(|work| tokio::spawn(work(term.lock.lock_id)));
        async {
            if let Some(task) = task {
                task.await.unwrap();
            }
            Ok(())
        }
    };
    site.client.lead(&site.path("leader"), term, Default::default()).await.unwrap();
}

fn assert_fenced(result: Result<impl Debug>) {
    let error = result.unwrap_err();
    assert!(
        error.is_reason("LOCK_LOST") && error.to_string().contains("unrelated work a client of its own"),
        "{error}"
    );
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn the_tasks_of_a_deposed_leader_change_nothing() {
    let site = Arc::new(Site::new());
    let shared = site.clone();
    let work = |lock_id: String| async move {
        let (client, path, call) = (&shared.client, &shared.path("a"), &Default::default());
        let job = || v1::StartTreeJobRequest {
            path: path.clone(),
            action: v1::TreeJobAction::Delete.into(),
            ..Default::default()
        };
        client.write(path, "in time", Default::default()).await.unwrap();
        client.locks().break_lock(&lock_id, "a test", call).await.unwrap();
        assert_fenced(client.write(path, "stale", Default::default()).await);
        assert_fenced(client.upload(path, b"stale".to_vec(), Default::default()).await);
        assert_fenced(client.tree_jobs().start(job(), call).await);
        let own = client.locks().hold([path.clone()], &Default::default()).await.unwrap();
        assert_fenced(own.scope(client.write(path, "stale", Default::default())).await);
        assert_fenced(own.scope(client.tree_jobs().run(job(), call)).await);
        let named = ChangeOptions { lock_id: Some(own.lock_id().into()), ..Default::default() };
        client.append(path, ", named", named.into()).await.unwrap();
        own.release().await.unwrap();
        Client::new(address()).unwrap().append(path, ", unrelated", Default::default()).await.unwrap();
        let second = |_| client.append(path, ", second", Default::default());
        client.lead(&shared.path("second"), second, Default::default()).await.unwrap();
    };
    in_task_of_leader(&site, work).await;
    site.client.append(&site.path("a"), ", afterwards", Default::default()).await.unwrap();
    assert_eq!(site.text("a"), "in time, named, unrelated, second, afterwards");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a replica"]
async fn a_turn_lock_does_not_free_an_update_from_the_lead() {
    let site = Site::new();
    let (client, path) = (site.client.clone(), site.path("a"));
    client.write(&path, "first", Default::default()).await.unwrap();
    let work = |lock_id: String| async move {
        let change = |text: String| {
            let meanwhile = async {
                match text.as_str() {
                    "first" => client.write(&path, "rival", Default::default()).await.map(drop),
                    _ => client.locks().break_lock(&lock_id, "a test", &Default::default()).await.map(drop),
                }
            };
            block_in_place(|| Handle::current().block_on(meanwhile)).unwrap();
            Ok("stale".into())
        };
        assert_fenced(client.update_text(&path, change, UpdateOptions::default().attempts(2)).await);
    };
    in_task_of_leader(&site, work).await;
    assert_eq!(site.text("a"), "rival");
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn a_lost_lock_fences_spawned_tasks_until_its_scope_ends() {
    let site = Site::new();
    let write = |text: &'static str| {
        let (client, path) = (site.client.clone(), site.path("a"));
        tokio::spawn(async move { client.write(&path, text, Default::default()).await })
    };
    let held = site.client.locks().hold([site.path("lock")], &Default::default()).await.unwrap();
    held.scope(async {
        write("in time").await.unwrap().unwrap();
        let other = Client::new(address()).unwrap();
        other.locks().break_lock(held.lock_id(), "a test", &Default::default()).await.unwrap();
        assert_fenced(write("stale").await.unwrap());
    })
    .await;
    site.client.append(&site.path("a"), ", afterwards", Default::default()).await.unwrap();
    assert_eq!(site.text("a"), "in time, afterwards");
}
