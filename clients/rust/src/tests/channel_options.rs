use tonic::service::InterceptorLayer;
use tonic::{Code, Request, Status};

use super::failover::{call_once, client_of, healthy, unavailable};

#[tokio::test]
async fn layers_and_endpoint_options_survive_a_failover() {
    let servers = [unavailable().await, healthy().await];
    let tag = |mut request: Request<()>| {
        request.metadata_mut().append("tenant", "blue".parse().unwrap());
        Ok(request)
    };
    let (client, _) = client_of(&servers.each_ref().map(|it| it.address));
    let client = client.with_layer(InterceptorLayer::new(tag)).with_endpoint(|it| it.user_agent("shop").unwrap());
    client.locks().release("l", &Default::default()).await.unwrap();
    for server in servers {
        let headers = server.called.borrow()[0].headers.clone();
        assert_eq!(Vec::from_iter(headers.get_all("tenant")), ["blue"]);
        assert!(headers["user-agent"].as_bytes().starts_with(b"shop"));
    }
}

#[tokio::test]
async fn an_interceptor_can_refuse_a_call() {
    let server = healthy().await;
    let refuse = |_: Request<()>| Err(Status::permission_denied("no"));
    let client = server.client.clone().with_layer(InterceptorLayer::new(refuse));
    assert_eq!(call_once(&client).await, Code::PermissionDenied);
    assert_eq!(server.calls(), 0);
}
