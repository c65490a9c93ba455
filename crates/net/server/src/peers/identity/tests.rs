//! Addressed calls over loopback.

use std::net::SocketAddr;

use axum::{Router, routing::get};
use skald_ring::{Callee, ClusterTag, Incarnation, Instance};
use skald_wire::api::PeerChannel;
use tokio::{net::TcpListener, sync::watch};
use tonic::{Code, service::Routes};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use crate::{Dialer, GrpcPool, tests::Fixture};

const DEAD: Option<Incarnation> = Some(Incarnation { started_ms: 1, random: 1 });

async fn server(cluster: u128) -> Fixture {
    let fixture = Fixture::mounted(|_| {}, Router::new().route("/ring", get(|| async {}))).await;
    fixture.server.identity().follow_cluster(watch::channel(Some(ClusterTag(cluster))).1);
    fixture
}

async fn call(addr: SocketAddr, cluster: u128, incarnation: Option<Incarnation>) -> Code {
    let callee = Callee { cluster: Some(ClusterTag(cluster)), incarnation };
    let channel = PeerChannel::new(GrpcPool::new().get(&addr.to_string()).unwrap(), callee);
    HealthClient::new(channel)
        .check(HealthCheckRequest::default())
        .await
        .map_or_else(|error| error.code(), |_| Code::Ok)
}

#[tokio::test]
async fn grpc_calls_for_others_are_refused() {
    let fixture = server(1).await;
    let own = Some(fixture.server.identity().incarnation());
    assert_eq!(call(fixture.server.grpc_addr(), 1, own).await, Code::Ok);
    for (cluster, incarnation) in [(2, own), (1, DEAD), (1, None)] {
        assert_eq!(call(fixture.server.grpc_addr(), cluster, incarnation).await, Code::Unavailable);
    }
    let metrics = fixture.metrics.encode();
    assert!(metrics.contains("skald_misdirected_calls_total 3"), "{metrics}");
    assert!(metrics.contains("route=\"/grpc.health.v1.Health/Check\""), "{metrics}");
}

#[tokio::test]
async fn an_older_version_serves_only_calls_for_an_older_version() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let (_reporter, health) = tonic_health::server::health_reporter();
    tokio::spawn(axum::serve(listener, Routes::new(health).into_axum_router()).into_future());
    assert_eq!(call(addr, 1, None).await, Code::Ok);
    assert_eq!(call(addr, 1, DEAD).await, Code::Unavailable);
}

#[tokio::test]
async fn http_calls_for_others_are_refused() {
    let fixture = server(1).await;
    let dialer = fixture.server.dialer();
    let own = Instance { incarnation: Some(fixture.server.identity().incarnation()), ..Instance::new("r", "a", "") };
    let dead = Instance { incarnation: DEAD, ..own.clone() };
    let client = dialer.http_client().no_proxy().build().unwrap();
    for (headers, status) in [
        (dialer.cluster_headers(), 200),
        (dialer.member_headers(&own), 200),
        (dialer.member_headers(&dead), 503),
        (server(2).await.server.dialer().cluster_headers(), 503),
    ] {
        let url = format!("http://{}/ring", fixture.server.http_addr());
        let response = client.get(url).headers(headers).send().await.unwrap();
        assert_eq!(response.status(), status);
        assert!(Dialer::is_answer_of(&own, response.headers()) && !Dialer::is_answer_of(&dead, response.headers()));
    }
}
