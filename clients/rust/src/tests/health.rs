use tonic::Code;

use super::Site;
use crate::script::Script;

#[tokio::test]
#[ignore = "needs a replica"]
async fn a_replica_is_healthy() {
    let asked = tokio::spawn(async { Site::new().client.health(&Default::default()).await });
    let health = asked.await.unwrap().unwrap();
    assert_eq!((health.serving, health.published), (Some(true), Some(true)));
}

#[tokio::test]
async fn an_unknown_name_is_unset_and_not_false() {
    let not_serving = vec![0x08, 2];
    for (answer, expected) in [(Err(Code::NotFound), None), (Ok(not_serving), Some(false))] {
        let script = Script::new(move |_| answer.clone()).await;
        assert_eq!(script.client.health(&Default::default()).await.unwrap().takes_changes, expected);
    }
}
