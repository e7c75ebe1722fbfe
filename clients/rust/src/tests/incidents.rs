use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use futures_util::TryStreamExt;
use prost::Message;

use crate::script::Script;
use crate::v1;

#[tokio::test]
async fn incidents_are_listed_over_all_pages_and_closed() {
    let is_last_page = AtomicBool::new(false);
    let script = Script::new(move |name| {
        let incident = v1::Incident { incident_id: name.into(), ..Default::default() };
        // Both answers have the incident as field 1.
        let mut answer = Vec::new();
        prost::encoding::message::encode(1, &incident, &mut answer);
        if !is_last_page.swap(true, SeqCst) {
            answer.extend(
                v1::ListIncidentsResponse { next_page_token: "2".into(), ..Default::default() }.encode_to_vec(),
            );
        }
        Ok(answer)
    })
    .await;
    let ids: Vec<_> =
        script.client.incidents(Default::default()).map_ok(|it| it.incident_id).try_collect().await.unwrap();
    assert_eq!(ids, ["ListIncidents"; 2]);
    assert_eq!(script.client.close_incident("i", &Default::default()).await.unwrap().incident_id, "CloseIncident");
}
