use std::fs;
use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::Bytes;
use tonic::Code;

use super::Site;
use crate::{CallOptions, CancellationToken, ChangeOptions, Client, Error, Outcome, UpdateOptions};

fn from_zero() -> UpdateOptions {
    UpdateOptions::default().initial("0")
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn no_update_is_lost() {
    let site = Site::new();
    let count = |client: Client, path: String| async move {
        for _ in 0..3 {
            let next = |text: String| Ok((text.parse::<u32>()? + 1).to_string());
            client.update_text(&path, next, from_zero().attempts(2)).await.unwrap();
        }
    };
    // The second attempt has the turn lock, so it cannot lose.
    let clients = [site.client.clone(), Client::new(super::address()).unwrap()];
    let tasks: Vec<_> = (0..10).map(|at| tokio::spawn(count(clients[at % 2].clone(), site.path("n")))).collect();
    for task in tasks {
        task.await.unwrap();
    }
    assert_eq!(site.text("n"), "30");
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn what_other_programs_do_meanwhile_is_a_conflict() {
    let site = Site::new();
    let mut seen = Vec::new();
    let function = |text: String| {
        seen.push(text.clone());
        match seen.len() {
            1 => fs::write(site.on_disk("a"), "made")?,
            2 => fs::write(site.on_disk("a"), "changed")?,
            3 => fs::remove_file(site.on_disk("a"))?,
            _ => {}
        }
        Ok(text + "!")
    };
    site.client.update_text(&site.path("a"), function, from_zero()).await.unwrap();
    assert_eq!(seen, ["0", "made", "changed", "0"]);
    assert_eq!(site.text("a"), "0!");

    let mut calls = 0;
    let spoiled = |text: String| {
        calls += 1;
        fs::write(site.on_disk("a"), format!("{text}?"))?;
        Ok("lost".into())
    };
    let error = site.client.update_text(&site.path("a"), spoiled, from_zero().attempts(2)).await.unwrap_err();
    assert!(error.is_reason("PRECONDITION_FAILED"), "{error}");
    assert_eq!((calls, site.text("a").as_str()), (2, "0!??"));
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn an_update_that_ends_early_writes_nothing() {
    let site = Site::new();
    let (client, path) = (&site.client, &site.path("a"));
    let missing = client.update(path, Ok, Default::default()).await.unwrap_err();
    assert_eq!(io::Error::from(missing).kind(), ErrorKind::NotFound);
    let elsewhere = CallOptions { volume: Some("other".into()), ..Default::default() };
    assert_eq!(client.stat(path, &elsewhere).await.unwrap_err().kind(), ErrorKind::Other);

    let initial = UpdateOptions::default().initial(&b"a\xff"[..]);
    assert!(client.update(path, Ok, initial.clone()).await.unwrap().written.is_some());
    assert!(client.update(path, Ok, initial).await.unwrap().written.is_none());
    let error = client.update_text(path, Ok, Default::default()).await.unwrap_err();
    assert!(matches!(error, Error::NotText { offset: 1, .. }), "{error}");
    let error = client.update::<Bytes>(path, |_| Err("no".into()), Default::default()).await.unwrap_err();
    assert!(matches!(error, Error::Function(_)), "{error}");
    let error = client.update(path, |_| Ok("b"), from_zero().attempts(0)).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidInput);

    let within = |call| UpdateOptions::from(ChangeOptions { call, ..Default::default() });
    let ended = |error: Error| error.service().map(|it| (it.code, it.outcome)).unwrap();
    let cancel = CancellationToken::new();
    let cancelling = |_| {
        cancel.cancel();
        Ok("b")
    };
    let options = within(CallOptions { cancel: Some(cancel.clone()), ..Default::default() });
    let error = client.update(path, cancelling, options).await.unwrap_err();
    assert_eq!(ended(error), (Code::Cancelled, Some(Outcome::NotCommitted)));
    let options = within(CallOptions { deadline: Some(Duration::ZERO), ..Default::default() });
    let error = client.update(path, |_| Ok("b"), options).await.unwrap_err();
    assert_eq!(ended(error), (Code::DeadlineExceeded, Some(Outcome::NotCommitted)));
    assert_eq!(client.stat(path, &Default::default()).await.unwrap().revision, 1);
}

#[tokio::test]
#[ignore = "needs a replica"]
async fn an_unknown_outcome_does_not_apply_the_function_again() {
    let site = Site::new();
    let (client, path) = (&site.client, &site.path("a"));
    // The write waits for this lock, and is cancelled meanwhile.
    let held = client.locks().hold([path], &Default::default()).await.unwrap();
    let (cancel, applied, mut calls) = (CancellationToken::new(), CancellationToken::new(), 0);
    let call = CallOptions { cancel: Some(cancel.clone()), ..Default::default() };
    let function = |_| {
        calls += 1;
        applied.cancel();
        Ok("b")
    };
    let options = UpdateOptions::from(ChangeOptions { call, ..Default::default() }).initial("");
    let cancelling = async {
        applied.cancelled().await;
        cancel.cancel();
    };
    let (updated, ()) = tokio::join!(client.update(path, function, options), cancelling);
    let error = updated.unwrap_err();
    assert_eq!((calls, error.service().unwrap().outcome), (1, Some(Outcome::Unknown)));
    held.release().await.unwrap();
}
