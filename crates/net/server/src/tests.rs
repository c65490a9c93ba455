//! Tests against an in-process server on loopback.

mod limits;
mod results;
mod tls;

use std::{sync::Arc, time::Duration};

use axum::{Router, routing::get, routing::post};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use skald_config::Config;
use skald_memory::Memory;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::Notify,
    time::Instant,
};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

use crate::{GrpcPool, Lifecycle, Metrics, Mount, Server, ServerParts, ServiceState, Tenant, logging::LogHandle};

pub(crate) struct Fixture {
    pub(crate) server: Server,
    lifecycle: Lifecycle,
    pub(crate) metrics: Metrics,
    log: LogHandle,
    client: Client<HttpConnector, Full<Bytes>>,
}

/// A response with its body as text.
struct TextResponse {
    status: u16,
    headers: http::HeaderMap,
    body: String,
}

impl Fixture {
    async fn new(change: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config::default();
        config.server.http_listen_address = "127.0.0.1".to_owned();
        (config.server.http_listen_port, config.server.grpc_listen_port) = (0, 0);
        change(&mut config);
        let (lifecycle, metrics, log) = (Lifecycle::new(), Metrics::default(), LogHandle::detached());
        let parts = ServerParts {
            limits: skald_config::LimitsHandle::new(skald_limits::LimitsTable::new(Default::default())),
            config: Arc::new(config),
            lifecycle: lifecycle.clone(),
            metrics: metrics.clone(),
            log: log.clone(),
            memory: Memory::new(128 << 20),
        };
        let client = Client::builder(TokioExecutor::new()).build_http();
        Self { server: Server::bind(parts).await.unwrap(), lifecycle, metrics, log, client }
    }

    pub(crate) async fn mounted(change: impl FnOnce(&mut Config), http: Router) -> Self {
        let mut fixture = Self::new(change).await;
        fixture.server.mount(Mount { http, links: vec![("/ring", "the ring")], ..Mount::default() }).await;
        fixture
    }

    fn request(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> http::Request<Full<Bytes>> {
        let uri = format!("http://{}{path}", self.server.http_addr());
        let builder = http::Request::builder().method(method).uri(uri);
        let builder = headers.iter().fold(builder, |builder, (name, value)| builder.header(*name, *value));
        builder.body(Full::new(Bytes::from(body.to_owned()))).unwrap()
    }

    async fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> TextResponse {
        let response = self.client.request(self.request(method, path, headers, body)).await.unwrap();
        let (parts, body) = response.into_parts();
        let bytes = body.collect().await.unwrap().to_bytes();
        let body = String::from_utf8_lossy(&bytes).into_owned();
        TextResponse { status: parts.status.as_u16(), headers: parts.headers, body }
    }

    async fn get(&self, path: &str) -> TextResponse {
        self.send("GET", path, &[], "").await
    }

    /// Sends `request` verbatim and returns all output until the connection closes.
    async fn raw(&self, request: &str) -> String {
        let mut connection = TcpStream::connect(self.server.http_addr()).await.unwrap();
        connection.write_all(request.as_bytes()).await.unwrap();
        let mut response = Vec::new();
        connection.read_to_end(&mut response).await.unwrap();
        String::from_utf8(response).unwrap()
    }
}

fn routes() -> Router {
    Router::new()
        .route("/whoami", get(|Tenant(tenant): Tenant| async move { tenant.to_string() }))
        .route("/push", post(|body: String| async move { body.len().to_string() }))
        .route(
            "/panic",
            get(|| async {
                if true {
                    panic!("a bug")
                }
            }),
        )
        .route("/large", get(|| async { "x".repeat(10_000) }).layer(crate::gzip()))
}

#[tokio::test]
async fn pages_of_every_process() {
    let fixture = Fixture::mounted(|_| {}, routes()).await;
    // (method, path, body, status, part of the response)
    let cases = [
        ("GET", "/ready", "", 200, "ready\n"),
        ("GET", "/services", "", 200, ""),
        ("GET", "/config", "", 200, "http_listen_address: 127.0.0.1"),
        ("GET", "/config?mode=diff", "", 200, "server:\n  http_listen_address: 127.0.0.1\n"),
        ("GET", "/config?mode=defaults", "", 200, "http_listen_port: 3100"),
        ("GET", "/config?mode=x", "", 400, "unknown mode 'x'\n"),
        ("GET", "/metrics", "", 200, "process_resident_memory_bytes"),
        ("GET", "/log_level", "", 200, "{\"message\":\"Current log level is info\"}"),
        ("POST", "/log_level", "log_level=loud", 400, "\"status\":\"failed\""),
        (
            "POST",
            "/log_level",
            "log_level=debug",
            200,
            "{\"status\":\"success\",\"message\":\"Log level set to debug\"}",
        ),
        ("GET", "/loki/api/v1/status/buildinfo", "", 200, "\"goVersion\":"),
        ("GET", "/", "", 200, "<a href=\"./ring\">"),
        ("GET", "/status", "", 200, "<a href=\"./ring\">"),
        ("GET", "/nowhere", "", 404, "404 page not found\n"),
        ("DELETE", "/ready", "", 405, "see the header Allow"),
        ("GET", "/push", "", 405, ""),
    ];
    for (method, path, body, status, expect) in cases {
        let form = [("content-type", "application/x-www-form-urlencoded")];
        let response = fixture.send(method, path, &form, body).await;
        assert_eq!(response.status, status, "{method} {path}: {}", response.body);
        assert!(response.body.contains(expect), "{method} {path}: {}", response.body);
    }
    assert_eq!(fixture.log.level().name(), "debug");
}

#[tokio::test]
async fn browsers_get_html_and_other_clients_text() {
    let mut fixture = Fixture::new(|config| config.server.http_path_prefix = "/logs".to_owned()).await;
    let home = Some(get(|| async { "home" }));
    fixture.server.mount(Mount { home, ..Mount::default() }).await;
    for (path, accept, expect) in [
        ("/logs", "text/html", "home"),
        ("/logs/", "text/html", "home"),
        ("/logs/status", "*/*", "<a href=\"./config\">"),
        ("/logs/services", "*/*", "server => Running\n"),
        ("/logs/services", "text/html", "<pre>server =&gt; Running\n</pre>"),
        ("/logs/config?mode=diff", "text/html,*/*", "<pre>server:\n"),
        ("/logs/config?mode=x", "text/html", "unknown mode"),
    ] {
        let response = fixture.send("GET", path, &[("accept", accept)], "").await;
        assert!(response.body.contains(expect), "{path} {accept}: {}", response.body);
    }
}

#[tokio::test]
async fn readiness_follows_the_services() {
    let mut fixture = Fixture::new(|_| {}).await;
    let service = fixture.lifecycle.register("ingester");
    service.set(ServiceState::Starting);
    let response = fixture.get("/ready").await;
    assert_eq!((response.status, response.body.as_str()), (503, "Some services are not Running:\nStarting: 2\n"));
    assert_eq!(fixture.get("/services").await.body, "server => Starting\ningester => Starting\n");
    // Routes that are not mounted yet respond with a retryable 503, not 404.
    let response = fixture.get("/whoami").await;
    assert_eq!((response.status, &response.headers["retry-after"]), (503, &http::HeaderValue::from(1)));
    // All services are running, but their routes are not mounted yet.
    service.set(ServiceState::Running);
    assert_eq!(fixture.get("/ready").await.status, 503);
    fixture.server.mount(Mount { http: routes(), ..Mount::default() }).await;
    assert_eq!((fixture.get("/ready").await.status, fixture.get("/whoami").await.status), (200, 401));
    // External dependencies are listed, but do not affect readiness.
    fixture.lifecycle.add_dependency("cache.redis", || Err("it refuses the login".to_owned()));
    fixture.lifecycle.add_dependency("other", || Ok(()));
    let services = fixture.get("/services").await.body;
    assert!(services.ends_with("cache.redis => Failed: it refuses the login\nother => Running\n"), "{services}");
    assert_eq!(fixture.get("/ready").await.status, 200);
    fixture.lifecycle.request_stop();
    assert_eq!(fixture.get("/ready").await.body, "Application is stopping\n");
}

#[tokio::test]
async fn tenants_over_http() {
    let strict = Fixture::mounted(|_| {}, routes()).await;
    let open = Fixture::mounted(|config| config.auth_enabled = false, routes()).await;
    for (fixture, header, status, body) in [
        (&strict, None, 401, "no org id: "),
        (&strict, Some("team-a"), 200, "team-a"),
        (&strict, Some("a|b"), 400, "multiple org IDs present\n"),
        (&open, None, 200, "fake"),
        (&open, Some("team-a"), 200, "fake"),
    ] {
        let headers: Vec<(&str, &str)> = header.map(|value| ("X-Scope-OrgID", value)).into_iter().collect();
        let response = fixture.send("GET", "/whoami", &headers, "").await;
        assert!(
            response.status == status && response.body.starts_with(body),
            "{header:?}: {} {}",
            response.status,
            response.body
        );
    }
}

#[tokio::test]
async fn middleware_wraps_every_request() {
    let fixture = Fixture::mounted(|_| {}, routes()).await;
    let response = fixture.send("GET", "/ready", &[("x-request-id", "r-1")], "").await;
    assert_eq!(response.headers["x-request-id"], "r-1");
    assert_eq!(fixture.get("/ready").await.headers["x-request-id"].len(), 16);

    skald_runtime::count_panics();
    let panics = || {
        let text = fixture.metrics.encode();
        text.lines().find_map(|line| line.strip_prefix("loki_panic_total ")).unwrap().parse::<u64>().unwrap()
    };
    // The count is that of the process, in which other tests panic too.
    let before = panics();
    let response = fixture.get("/panic").await;
    assert!(panics() > before);
    assert_eq!((response.status, response.body.as_str()), (500, "internal error"));
    assert_eq!(fixture.send("POST", "/push", &[], &"x".repeat((10 << 20) + 1)).await.status, 413);
    let response = fixture.send("GET", "/large", &[("accept-encoding", "gzip")], "").await;
    assert_eq!(response.headers["content-encoding"], "gzip");
    assert!(fixture.get("/large").await.headers.get("content-encoding").is_none());

    let text = fixture.metrics.encode();
    for expect in [
        "loki_request_duration_seconds_count{method=\"GET\",route=\"panic\",status_code=\"500\",ws=\"false\"} 1",
        "loki_inflight_requests{method=\"GET\",route=\"ready\"} 0",
    ] {
        assert!(text.contains(expect), "{expect} in\n{text}");
    }
}

#[tokio::test]
async fn a_path_prefix_moves_everything() {
    let fixture = Fixture::mounted(|config| config.server.http_path_prefix = "/logs".to_owned(), routes()).await;
    for (path, status) in
        [("/logs/ready", 200), ("/logs", 200), ("/logs/", 308), ("/ready", 404), ("/logs/nowhere", 404)]
    {
        assert_eq!(fixture.get(path).await.status, status, "{path}");
    }
    assert!(fixture.metrics.encode().contains("route=\"ready\""));
}

#[tokio::test]
async fn grpc_health_before_and_after_mounting() {
    let mut fixture = Fixture::new(|_| {}).await;
    let pool = GrpcPool::new();
    let mut client = HealthClient::new(pool.get(&fixture.server.grpc_addr().to_string()).unwrap());
    let request = || HealthCheckRequest { service: String::new() };
    assert_eq!(client.check(request()).await.unwrap_err().code(), tonic::Code::Unavailable);
    fixture.server.mount(Mount::default()).await;
    assert_eq!(client.check(request()).await.unwrap().into_inner().status, 1);
    fixture.server.set_not_serving().await;
    assert_eq!(client.check(request()).await.unwrap().into_inner().status, 2);
    let text = fixture.metrics.encode();
    assert!(text.contains("route=\"/grpc.health.v1.Health/Check\",status_code=\"success\""), "{text}");
}

#[tokio::test]
async fn a_call_to_another_process_belongs_to_the_same_request() {
    let mut fixture = Fixture::new(|_| {}).await;
    fixture.server.mount(Mount::default()).await;
    let channel = GrpcPool::new().get(&fixture.server.grpc_addr().to_string()).unwrap();
    let mut client = HealthClient::with_interceptor(channel, crate::propagate_request);
    let call = client.check(HealthCheckRequest { service: String::new() });
    let response = crate::with_request("r-17".into(), "", call).await.unwrap();
    assert_eq!(response.metadata().get(crate::REQUEST_ID).unwrap(), "r-17");
}

#[tokio::test]
async fn closing_waits_for_requests_in_flight() {
    let (entered, finish) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
    let (inner_entered, inner_finish) = (Arc::clone(&entered), Arc::clone(&finish));
    let slow = get(move || async move {
        inner_entered.notify_one();
        inner_finish.notified().await;
        "done"
    });
    let fixture = Arc::new(Fixture::mounted(|_| {}, Router::new().route("/slow", slow)).await);
    let client = Arc::clone(&fixture);
    let request = tokio::spawn(async move { client.get("/slow").await });
    entered.notified().await;
    let closing = Arc::clone(&fixture);
    let closed = tokio::spawn(async move { closing.server.close().await });
    // The port rejects new connections while the request is still in flight.
    while tokio::net::TcpStream::connect(fixture.server.http_addr()).await.is_ok() {
        tokio::task::yield_now().await;
    }
    assert!(!closed.is_finished());
    finish.notify_one();
    let response = request.await.unwrap();
    assert_eq!((response.status, response.body.as_str()), (200, "done"));
    closed.await.unwrap();
}

#[tokio::test]
async fn closing_does_not_wait_forever() {
    let entered = Arc::new(Notify::new());
    let inner = Arc::clone(&entered);
    let stuck = get(move || async move {
        inner.notify_one();
        std::future::pending::<()>().await;
    });
    let config = |config: &mut Config| config.server.graceful_shutdown_timeout = skald_limits::Period::millis(50);
    let fixture = Arc::new(Fixture::mounted(config, Router::new().route("/stuck", stuck)).await);
    let client = Arc::clone(&fixture);
    let request = tokio::spawn(async move { client.client.request(client.request("GET", "/stuck", &[], "")).await });
    entered.notified().await;
    tokio::time::timeout(Duration::from_secs(60), fixture.server.close()).await.expect("closing is bounded");
    assert!(request.await.unwrap().is_err());
}

/// A handler that returns the length and the last bytes of its query.
async fn echo_query(uri: http::Uri, form: String) -> String {
    let query = form + uri.query().unwrap_or("");
    format!("{} {}", query.len(), &query[query.len().saturating_sub(20)..])
}

#[tokio::test]
async fn urls_as_browsers_and_people_write_them() {
    let fixture = Fixture::mounted(
        |_| {},
        Router::new().route("/query", get(echo_query)).route("/api/prom/query", get(echo_query)),
    )
    .await;
    let long = "x".repeat(1 << 20);
    for (request, status, text) in [
        ("GET //query?{a=\"ä\"}", 200, "20 %7Ba=%22%C3%A4%22%7D"),
        (&format!("GET /api/prom/query?{long}{{\"end\"}}"), 200, "1048591 xxxxx%7B%22end%22%7D"),
        (&format!("HEAD /query?{long}"), 414, ""),
        (&format!("POST /query?{long}\""), 414, "the request's URL has 1048584 bytes"),
        (&format!("GET /{long}"), 414, "at most 65534 are read: send the query as the form of a POST"),
        ("GET /query?{a=\"b c\"}", 400, "write a space in a URL as %20"),
        ("GET /query/", 404, "404 page not found"),
    ] {
        let response = fixture.raw(&format!("{request} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")).await;
        let begin = &request[..request.len().min(30)];
        assert!(response.starts_with(&format!("HTTP/1.1 {status} ")) && response.contains(text), "{begin}: {response}");
        // Like all responses, rejections have an ID and are counted.
        assert!(response.contains("x-request-id: "), "{begin}: {response}");
    }
    let metrics = fixture.metrics.encode();
    assert!(metrics.contains("route=\"other\",status_code=\"414\""), "{metrics}");
}

#[tokio::test(start_paused = true)]
async fn a_stalled_request_times_out() {
    const REJECTED: &str = "HTTP/1.1 503 ";
    // (input, then the response and its delay in seconds if shutdown starts after five seconds)
    for (half, expect, seconds) in [
        ("POST /push HTTP/1.1\r\nhost: x\r\ncontent-length: 10\r\n\r\nhalf", REJECTED, 7),
        ("POST /push HTTP/1.1\r\nho", "", 5),
    ] {
        let fixture = Fixture::mounted(|_| {}, routes()).await;
        let begin = Instant::now();
        let response = fixture.raw(half).await;
        assert!(response.starts_with(REJECTED) && response.contains("stopped arriving half way"), "{response}");
        assert_eq!(begin.elapsed().as_secs(), 30, "{half}");

        let begin = Instant::now();
        let stop = async {
            tokio::time::sleep(Duration::from_secs(5)).await;
            fixture.lifecycle.request_stop();
            fixture.server.close().await;
        };
        let (response, ()) = tokio::join!(fixture.raw(half), stop);
        assert!(response.starts_with(expect) && response.is_empty() == expect.is_empty(), "{response}");
        assert_eq!(begin.elapsed().as_secs(), seconds, "{half}");
    }
}
