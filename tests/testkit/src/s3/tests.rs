//! Tests signatures and faults at the HTTP level. The object store conformance suite, which runs against this server,
//! covers its S3 semantics.

use std::time::{Duration, Instant};

use super::*;

async fn server() -> (S3Server, reqwest::Client) {
    let server = S3Server::start("127.0.0.1:0".parse().unwrap()).await.unwrap();
    (server, reqwest::Client::new())
}

#[tokio::test]
async fn an_unsigned_request_is_denied() {
    let (server, client) = server().await;
    let response = client.put(format!("{}/logs/k", server.endpoint)).body("x").send().await.unwrap();
    assert_eq!(response.status().as_u16(), 403);
    assert_eq!(server.handle.objects("logs"), []);
    assert_eq!(server.handle.counts().of("PUT"), 1);
}

#[tokio::test]
async fn faults_are_injected_as_configured() {
    let (server, client) = server().await;
    let url = format!("{}/logs/k", server.endpoint);
    server.handle.fail_next(2, Verdict::Reject);
    for status in [503, 503, 403] {
        assert_eq!(client.get(&url).send().await.unwrap().status().as_u16(), status);
    }
    server.handle.decide(|method, path| match (method, path) {
        ("PUT", "/logs/k") => Verdict::DropRequest,
        _ => Verdict::FailAfter,
    });
    assert!(client.put(&url).body("x").send().await.is_err());
    assert_eq!(client.get(&url).send().await.unwrap().status().as_u16(), 500);
    assert_eq!(server.handle.counts().faults, 4);
    server.handle.heal();
    assert_eq!(client.get(&url).send().await.unwrap().status().as_u16(), 403);
}

#[tokio::test]
async fn a_slow_server_answers_late_until_it_is_healed() {
    let (server, client) = server().await;
    let url = format!("{}/logs/k", server.endpoint);
    let latency = Duration::from_millis(200);
    server.handle.set_latency(latency);
    let begun = Instant::now();
    assert_eq!(client.get(&url).send().await.unwrap().status().as_u16(), 403);
    assert!(begun.elapsed() >= latency);
    server.handle.set_latency(Duration::from_secs(3600));
    server.handle.heal();
    assert_eq!(client.get(&url).send().await.unwrap().status().as_u16(), 403);
}

#[tokio::test]
async fn a_paused_server_resumes_its_requests() {
    let (server, client) = server().await;
    server.handle.pause();
    let request = tokio::spawn(client.get(format!("{}/logs/k", server.endpoint)).send());
    while server.handle.counts().total() == 0 {
        tokio::task::yield_now().await;
    }
    assert!(!request.is_finished());
    server.handle.resume();
    assert_eq!(request.await.unwrap().unwrap().status().as_u16(), 403);
}
