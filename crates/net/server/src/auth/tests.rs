//! Tests of authentication against an in-process server on loopback.

use std::{fs, time::Duration};

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use axum::{Router, routing::any};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use parking_lot::Mutex;
use reqwest::RequestBuilder;
use skald_access::{PasswordHash, TokenHash};
use skald_config::Config;

use super::*;
use crate::{
    Bounded, Lifecycle, Metrics, Mount, Queryable, Server, ServerParts, Tenant, telemetry::logging::LogHandle,
};

const PREFIX: &str = "/logs";

struct Fixture {
    server: Server,
    metrics: Metrics,
    client: reqwest::Client,
}

impl Fixture {
    async fn start(change: impl FnOnce(&mut Config)) -> Result<Self, String> {
        let mut config = Config::default();
        (config.server.http_listen_address, config.server.http_path_prefix) = ("127.0.0.1".into(), PREFIX.into());
        (config.server.http_listen_port, config.server.grpc_listen_port) = (0, 0);
        change(&mut config);
        let (lifecycle, metrics, log) = (Lifecycle::new(), Metrics::default(), LogHandle::detached());
        let parts = ServerParts {
            limits: skald_config::LimitsHandle::new(skald_limits::LimitsTable::new(Default::default())),
            memory: skald_memory::Memory::unlimited(),
            config: Arc::new(config),
            lifecycle,
            metrics: metrics.clone(),
            log,
        };
        let mut server = Server::bind(parts).await.map_err(|error| error.to_string())?;
        let tenant = any(async |Tenant(tenant): Tenant| tenant.to_string());
        let http = Router::new()
            .route("/loki/api/v1/query", any(async |Bounded(tenant, bound): Bounded| format!("{tenant}{bound}")))
            .route("/loki/api/v1/tail", any(tail))
            .route("/loki/api/v1/labels", tenant.clone())
            .route("/loki/api/v1/push", tenant.clone())
            .route("/ruler/groups", tenant.clone())
            .route("/loki/api/v1/status/notices", any(async |Queryable(all): Queryable| all.len().to_string()))
            .route("/mcp", tenant.clone())
            .route("/flush", tenant.clone())
            .route("/api/prom/tail", tenant.clone())
            .route("/loki/api/v1/delete", tenant.clone())
            .route("/loki/api/v1/rules/{namespace}", tenant.clone())
            .route("/api/prom/rules/{namespace}", tenant.clone())
            .route("/unlisted", tenant);
        server.mount(Mount { http, ..Mount::default() }).await;
        Ok(Self { server, metrics, client: reqwest::Client::new() })
    }

    fn get(&self, path: &str) -> RequestBuilder {
        self.client.get(format!("http://{}{PREFIX}{path}", self.server.http_addr()))
    }
}

/// Responds at once, with a body that arrives when the access ends.
async fn tail(lease: Lease) -> axum::body::Body {
    let reason = async move { std::io::Result::Ok(format!("{:?}", lease.revoked().await)) };
    axum::body::Body::from_stream(futures::stream::once(reason))
}

/// Sends the request and returns the status and body.
async fn send(request: RequestBuilder) -> String {
    let response = request.send().await.unwrap();
    format!("{} {}", response.status().as_u16(), response.text().await.unwrap())
}

async fn until(mut condition: impl AsyncFnMut() -> bool) {
    let polling = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(50));
        while !condition().await {
            ticks.tick().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), polling).await.unwrap();
}

/// A user whose token is its name.
fn entry(name: &str, rest: &str) -> String {
    format!("- {{name: {name}, tokens: ['{}'], {rest}}}\n", TokenHash::of(name.as_bytes()))
}

#[tokio::test]
async fn requests_need_a_user_with_the_right_and_the_tenant() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let password = PasswordHash::new("a:b", [1; 16]).unwrap();
    let alice = format!("password: '{}', tenants: [a], rights: [query, push]", password.as_str());
    let alice = entry("alice", &format!("{alice}, selectors: {{a: '{{x=\"y\"}}'}}"));
    fs::write(&file, format!("users:\n{alice}{}", entry("(ruler)", "tenants: [a, b], rights: [query, operate]")))
        .unwrap();
    let fixture = Fixture::start(|config| config.auth.users_file = file.path().into()).await.unwrap();
    let ruler = RulerToken::random();
    fixture.server.logins().unwrap().admit_rulers(crate::Rulers::new(move |hash| *hash == ruler.hash));

    let (get, query) = (|path| fixture.get(path), || fixture.get("/loki/api/v1/query"));
    let as_ruler = |path, token: &http::HeaderValue| get(path).header(RULER_TOKEN, token).header(crate::ORG_ID, "z");
    let cases = [
        (get("/ready"), "200 ready"),
        (query(), "401 this server has users"),
        (get(""), "401 "),
        (get("/metrics"), "401 "),
        (get("/nothing"), "401 "),
        (get("/nothing").bearer_auth("alice"), "404 "),
        (get("/loki/api/v1/status/notices").bearer_auth("alice"), "200 1"),
        (get("/loki/api/v1/status/notices").bearer_auth("alice").header(crate::ORG_ID, "b"), "200 0"),
        (get("/unlisted").bearer_auth("(ruler)"), "403 no right is stated"),
        (query().header("authorization", "Digest x"), "401 the header Authorization holds neither"),
        (query().basic_auth("alice", Some("a:b")), "200 a{x=\"y\"}"),
        (query().basic_auth("alice", Some("alice")), "200 a{x=\"y\"}"),
        (query().basic_auth("alice", Some("(ruler)")), "401 wrong name or password\n"),
        (query().basic_auth("nobody", Some("a:b")), "401 wrong name or password\n"),
        (query().bearer_auth("a:b"), "401 the token is not valid"),
        (query().bearer_auth("alice").header(crate::ORG_ID, "b"), "403 the user \"alice\" has no access to the tenant"),
        (query().bearer_auth("alice").header("sec-fetch-site", "cross-site"), "403 a browser's request"),
        (query().bearer_auth("alice").header("origin", "http://other"), "403 a browser's request"),
        (query().bearer_auth("alice").header("origin", format!("http://{}", fixture.server.http_addr())), "200 "),
        (get("/loki/api/v1/labels").bearer_auth("alice"), "403 this route is not for users with a selector"),
        (get("/loki/api/v1/push").bearer_auth("alice"), "200 a"),
        (get("/config").bearer_auth("alice"), "403 the user \"alice\" lacks the right \"operate\""),
        (get("/loki/api/v1/whoami").bearer_auth("alice"), "200 {"),
        (get("/config").bearer_auth("(ruler)"), "200 "),
        (query().bearer_auth("(ruler)"), "401 no org id"),
        (query().bearer_auth("(ruler)").header(crate::ORG_ID, "b"), "200 b{}"),
        (get("/ruler/groups").bearer_auth("(ruler)").header(crate::ORG_ID, "b"), "403 only the rulers"),
        (as_ruler("/ruler/groups", &ruler.header), "200 z"),
        (as_ruler("/loki/api/v1/query", &ruler.header), "200 z{}"),
        (as_ruler("/loki/api/v1/push", &ruler.header), "403 "),
        (as_ruler("/loki/api/v1/query", &RulerToken::random().header), "401 "),
    ];
    for (request, expect) in cases {
        let description = format!("{request:?}");
        let got = send(request).await;
        assert!(got.starts_with(expect), "{description}: {got}");
    }
    for (request, code) in [
        (query(), "login_required"),
        (query().bearer_auth("a:b"), "other"),
        (query().bearer_auth("(ruler)"), "tenant_required"),
        (query().bearer_auth("alice").header(crate::ORG_ID, "b"), "tenant_denied"),
    ] {
        assert_eq!(request.send().await.unwrap().headers()[ErrorCode::HEADER], code);
    }
    assert!(query().send().await.unwrap().headers()["www-authenticate"].to_str().unwrap().starts_with("Basic "));
    assert!(fixture.metrics.encode().contains("skald_auth_failures_total{reason=\"password\"} 2"));
}

/// Sends each case: a method, a path and headers as `name=value`, and the start of the expected response.
async fn check(fixture: &Fixture, cases: &[(&str, &str)]) {
    for (case, expect) in cases {
        let words: Vec<_> = case.split(' ').collect();
        let url = format!("http://{}{PREFIX}{}", fixture.server.http_addr(), words[1]);
        let request = fixture.client.request(words[0].parse().unwrap(), url);
        let headers = words[2..].iter().map(|header| header.split_once('=').unwrap());
        let got = send(headers.fold(request, |request, (name, value)| request.header(name, value))).await;
        assert!(got.starts_with(expect), "{case}: {got}");
    }
}

#[tokio::test]
async fn without_users_other_sites_may_only_link() {
    let fixture = Fixture::start(|config| config.auth_enabled = false).await.unwrap();
    let refused = "403 a browser's request";
    let cases = [
        ("GET /status sec-fetch-site=cross-site sec-fetch-dest=document", "200 "),
        ("GET /loki/api/v1/query sec-fetch-site=cross-site sec-fetch-dest=document", "200 "),
        ("GET /loki/api/v1/query sec-fetch-site=cross-site sec-fetch-dest=script", refused),
        ("GET /loki/api/v1/query origin=http://other", refused),
        ("GET /flush sec-fetch-site=cross-site sec-fetch-dest=document", refused),
        ("HEAD /flush user-agent=Mozilla/5.0", "403 "),
        ("GET /flush", "200 "),
        ("POST /loki/api/v1/push origin=null", refused),
        ("POST /loki/api/v1/delete sec-fetch-site=same-site", refused),
        // Grafana's proxy removes the origin, and passes on the rest.
        ("POST /loki/api/v1/delete sec-fetch-site=same-origin sec-fetch-dest=empty", "200 "),
        ("GET /api/prom/tail sec-websocket-key=k sec-fetch-site=same-origin", "200 "),
        ("GET /api/prom/tail sec-websocket-key=k", "200 "),
        ("GET /api/prom/tail sec-websocket-key=k sec-fetch-site=cross-site", refused),
    ];
    check(&fixture, &cases).await;
}

#[tokio::test]
async fn on_loopback_only_agents_and_probes_may_use_any_host() {
    let change = |config: &mut Config| {
        config.auth_enabled = false;
        config.server.allowed_hosts = vec!["logs.test".to_owned()];
    };
    let refused = "403 this server answers only to local and listed names; if \"other.test\" is its name";
    let cases = [
        ("GET /loki/api/v1/query host=localhost:3100", "200 "),
        ("GET /loki/api/v1/query host=logs.test:3100", "200 "),
        ("GET /loki/api/v1/query host=other.test:3100", refused),
        ("GET /config host=other.test x-forwarded-host=localhost user-agent=curl", refused),
        ("GET /ready host=other.test", "200 "),
        ("POST /loki/api/v1/push host=other.test user-agent=Mozilla/5.0", "200 "),
        ("POST /loki/api/v1/push host=other.test origin=http://other.test", refused),
        // While the process starts, this is the path of a push.
        ("POST /unmatched host=other.test", "404 "),
    ];
    check(&Fixture::start(change).await.unwrap(), &cases).await;
}

#[tokio::test]
async fn only_a_process_with_peers_answers_rulers() {
    for (member, expect) in [("", "403 only the rulers"), ("peer", "200 a")] {
        let fixture = Fixture::start(|config| config.memberlist.join_members = vec![member.to_owned()]).await.unwrap();
        check(&fixture, &[("GET /ruler/groups x-scope-orgid=a", expect)]).await;
    }
}

/// The fixture cannot list tenants, like a querier, compactor or ruler in a process of its own.
#[tokio::test]
async fn tails_deletes_and_new_rules_refuse_the_wildcard() {
    for is_enabled in [true, false] {
        let fixture = Fixture::start(|config| config.querier.multi_tenant_wildcard_enabled = is_enabled).await.unwrap();
        let refused = if is_enabled { "400 X-Scope-OrgID: * stands for all tenants, but" } else { "200 *" };
        for tenant in ["*", "*:x", "*|*"] {
            for (request, expect) in [
                ("GET /api/prom/tail", refused),
                ("POST /loki/api/v1/delete", refused),
                ("PUT /loki/api/v1/delete", refused),
                ("GET /loki/api/v1/delete", refused),
                ("POST /loki/api/v1/rules/n", refused),
                ("POST /api/prom/rules/n", refused),
                ("GET /loki/api/v1/rules/n", "200 *"),
                ("DELETE /loki/api/v1/rules/n", "200 *"),
                ("POST /loki/api/v1/push", "200 *"),
            ] {
                check(&fixture, &[(&format!("{request} x-scope-orgid={tenant}"), expect)]).await;
            }
        }
        check(&fixture, &[("POST /loki/api/v1/delete x-scope-orgid=a", "200 a")]).await;
    }
}

#[tokio::test]
async fn the_file_is_read_again_and_a_broken_one_changes_nothing() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let start = || Fixture::start(|config| config.auth.users_file = file.path().into());
    let write = |name| fs::write(&file, format!("users:\n{}", entry(name, "tenants: [a], rights: [query]"))).unwrap();
    assert!(start().await.err().unwrap().starts_with("auth.users_file: "));
    write("old");
    let fixture = start().await.unwrap();
    let passes = async |name| send(fixture.get("/loki/api/v1/query").bearer_auth(name)).await.starts_with("200");
    let has_status =
        |value| fixture.metrics.encode().contains(&format!("successful{{setting=\"auth.users_file\"}} {value}"));

    fs::write(&file, "users: [").unwrap();
    until(async || has_status(0)).await;
    assert!(passes("old").await);
    write("new");
    until(async || passes("new").await).await;
    assert!(has_status(1) && !passes("old").await);
}

#[tokio::test]
async fn a_lease_ends_with_the_access() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let reader = "tenants: [a], rights: [query]";
    let names = ["removed", "moved", "narrowed", "kept"];
    fs::write(&file, format!("users:\n{}", names.map(|name| entry(name, reader)).concat())).unwrap();
    let fixture = Fixture::start(|config| config.auth.users_file = file.path().into()).await.unwrap();
    let opening = names.map(|name| fixture.get("/loki/api/v1/tail").bearer_auth(name).send());
    let mut tails = futures::future::try_join_all(opening).await.unwrap();
    let mut kept = Box::pin(tails.pop().unwrap().text());

    let entries = [
        entry("moved", "tenants: [b], rights: [query]"),
        entry("narrowed", "tenants: [a], rights: [query], selectors: {a: '{x=`y`}'}"),
        entry("kept", "tenants: [a, b], rights: [query, push]"),
    ];
    fs::write(&file, format!("users:\n{}", entries.concat())).unwrap();
    for (tail, expect) in tails.into_iter().zip(["Ended", "Ended", "Changed"]) {
        assert_eq!(tail.text().await.unwrap(), expect);
    }
    assert!(futures::poll!(&mut kept).is_pending());
    fs::write(&file, "# nobody\n").unwrap();
    assert_eq!(kept.await.unwrap(), "Ended");
}

/// Generates an Ed25519 key. Returns its key set and a function that signs tokens with it.
fn key(id: &'static str) -> (String, impl Fn(&str, i64) -> String) {
    let private = Ed25519KeyPair::generate_pkcs8(&aws_lc_rs::rand::SystemRandom::new()).unwrap();
    let x = URL_SAFE_NO_PAD.encode(Ed25519KeyPair::from_pkcs8(private.as_ref()).unwrap().public_key());
    let sign = move |tenant: &str, valid_secs: i64| {
        let exp = skald_runtime::Clock::system().now_ns() / 1_000_000_000 + valid_secs;
        let claims = json!({"iss": "i", "aud": "a", "sub": "s", "exp": exp, "tenants": [tenant], "rights": ["query"]});
        let header = Header { kid: Some(id.to_owned()), ..Header::new(Algorithm::EdDSA) };
        jsonwebtoken::encode(&header, &claims, &EncodingKey::from_ed_der(private.as_ref())).unwrap()
    };
    (json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": id, "x": x}]}).to_string(), sign)
}

#[tokio::test]
async fn tokens_of_a_provider_follow_its_keys() {
    let ((first, sign), (second, sign_second)) = (key("1"), key("2"));
    // The provider's response and its request count.
    let provider = Arc::new(Mutex::new(("away".to_owned(), 0)));
    let state = Arc::clone(&provider);
    let keys = Router::new().fallback(async move |headers: HeaderMap| {
        assert_eq!(headers["authorization"], "Bearer own");
        let (response, requests) = &mut *state.lock();
        *requests += 1;
        response.clone()
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/keys", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, keys).await });
    let token_file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&token_file, "own\n").unwrap();
    let jwt = skald_config::JwtConfig {
        issuer: "i".into(),
        audience: "a".into(),
        jwks_url: url,
        jwks_bearer_token_file: token_file.path().into(),
        ..Default::default()
    };
    let start = async || Fixture::start(|config| config.auth.jwt = jwt.clone()).await.unwrap();
    let query = async |fixture: &Fixture, token: String| {
        send(fixture.get("/loki/api/v1/query").header(crate::ORG_ID, "t").bearer_auth(token)).await
    };

    // Agents keep their lines after a 503.
    assert!(query(&start().await, sign("t", 600)).await.starts_with("503 the keys of auth.jwt.jwks_url"));
    provider.lock().0 = first;
    let fixture = start().await;
    until(async || fixture.metrics.encode().contains("successful{setting=\"auth.jwt.jwks_url\"} 1")).await;
    let first_token = sign("t", 600);
    assert_eq!(query(&fixture, first_token.clone()).await, "200 t{}");
    assert_eq!(query(&fixture, sign("t", -600)).await, "401 the token has expired\n");
    assert_eq!(query(&fixture, sign("u", 600)).await, "403 the user \"s\" has no access to the tenant \"t\"\n");

    *provider.lock() = (second, 0);
    assert_eq!(query(&fixture, sign_second("t", 600)).await, "200 t{}");
    for rejected in futures::future::join_all((0..20).map(|_| query(&fixture, first_token.clone()))).await {
        assert!(rejected.starts_with("401 the token is signed with a key that is not"), "{rejected}");
    }
    assert!((1..5).contains(&provider.lock().1), "tokens with unknown keys cause few fetches");
}

#[tokio::test]
async fn keys_may_be_in_a_file() {
    let (file, (set, sign)) = (tempfile::NamedTempFile::new().unwrap(), key("1"));
    let (issuer, audience, jwks_file) = ("i".to_owned(), "a".into(), file.path().to_owned());
    let auth = skald_config::AuthConfig {
        jwt: skald_config::JwtConfig { issuer, audience, jwks_file, ..Default::default() },
        ..Default::default()
    };
    assert!(verify_auth(&auth).unwrap_err().starts_with("auth.jwt.jwks_file: it is not valid JSON"));
    fs::write(&file, set).unwrap();
    assert_eq!(verify_auth(&auth).err(), None);
    let fixture = Fixture::start(|config| config.auth = auth).await.unwrap();
    assert_eq!(send(fixture.get("/loki/api/v1/query").bearer_auth(sign("t", 600))).await, "200 t{}");

    let tail = fixture.get("/loki/api/v1/tail").bearer_auth(sign("t", 600)).send().await.unwrap();
    fs::write(&file, r#"{"keys": []}"#).unwrap();
    assert_eq!(tail.text().await.unwrap(), "Ended");
    assert!(send(fixture.get("/loki/api/v1/query").bearer_auth(sign("t", 600))).await.starts_with("401 "));
}

/// Starts a server that trusts the key `set`.
async fn with_provider(set: &str, token_header: &str) -> (Fixture, tempfile::NamedTempFile) {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, set).unwrap();
    let jwt = skald_config::JwtConfig {
        issuer: "i".into(),
        audience: "a".into(),
        jwks_file: file.path().into(),
        token_header: token_header.into(),
        ..Default::default()
    };
    (Fixture::start(|config| config.auth.jwt = jwt).await.unwrap(), file)
}

#[tokio::test]
async fn a_token_may_come_in_a_header_of_its_own() {
    let (set, sign) = key("1");
    let ((named, _file), (unnamed, _other_file)) =
        (with_provider(&set, "X-ID-Token").await, with_provider(&set, "").await);
    let query = |fixture: &Fixture, token: String| fixture.get("/loki/api/v1/query").header("x-id-token", token);
    for (request, expect) in [
        (query(&named, sign("t", 600)).bearer_auth("opaque"), "200 t{}"),
        (query(&named, format!("Bearer {}", sign("t", 600))), "200 t{}"),
        (query(&named, sign("t", -600)).bearer_auth(sign("u", 600)), "401 the token has expired"),
        (query(&named, String::new()).bearer_auth(sign("u", 600)), "200 u{}"),
        (query(&named, sign("t", 600)).header("sec-fetch-site", "cross-site"), "403 a browser's request"),
        (named.get("/loki/api/v1/query").bearer_auth(sign("u", 600)), "200 u{}"),
        (query(&unnamed, sign("t", 600)), "401 this server has users"),
    ] {
        let got = send(request).await;
        assert!(got.starts_with(expect), "{got}, expected {expect}");
    }
}

#[tokio::test]
async fn assistants_learn_where_to_sign_in() {
    const METADATA: &str = "/.well-known/oauth-protected-resource";
    let (set, sign) = key("1");
    let (fixture, _file) = with_provider(&set, "").await;
    let (own, public) = (format!("http://{}{PREFIX}", fixture.server.http_addr()), format!("https://x:8443{PREFIX}"));
    let proxied =
        |path: &str| fixture.get(path).header("x-forwarded-host", "x:8443, y").header("x-forwarded-proto", "https");
    let bearer = |error: &str, url: &str| {
        format!("Bearer realm=\"Skald\"{error}, resource_metadata=\"{url}{METADATA}/mcp\", scope=\"openid\"")
    };
    for (request, expect) in [
        (fixture.get("/mcp"), bearer("", &own)),
        (proxied("/mcp").bearer_auth(sign("t", -600)), bearer(", error=\"invalid_token\"", &public)),
        (fixture.get("/loki/api/v1/query"), "Basic realm=\"Skald\", charset=\"UTF-8\"".to_owned()),
    ] {
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), StatusCode::UNAUTHORIZED);
        assert_eq!(response.headers()["www-authenticate"], expect.as_str());
    }
    for (request, resource) in
        [(fixture.get(METADATA), own.clone()), (proxied(&format!("{METADATA}/mcp")), format!("{public}/mcp"))]
    {
        let document: Value = request.send().await.unwrap().json().await.unwrap();
        assert_eq!((&document["resource"], &document["authorization_servers"]), (&json!(resource), &json!(["i"])));
        assert_eq!(document["scopes_supported"], json!(["openid"]));
    }
    assert!(send(fixture.get(METADATA).header("x-forwarded-host", "a\"b")).await.starts_with("400 "));
    let open = Fixture::start(|_| {}).await.unwrap();
    assert!(send(open.get(METADATA)).await.starts_with("404 this server has no identity provider"));
}
