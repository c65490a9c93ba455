//! A page of another site tries every route of the API's description, in a browser that has the user's login.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use axum::{
    Router,
    extract::RawQuery,
    response::{Html, Redirect},
    routing::get,
};
use serde_json::{Value, json};
use skald_access::{ACTING_ON_GET, Requirement, Right, TokenHash};
use skald_page_tests::{Browser, Skald, client, now};
use skald_testkit::cluster::own_address;
use tokio::net::TcpListener;

/// Parameters with which queries, tails and delete requests would succeed.
const PARAMETERS: &str = "query=%7Bapp%3D%22shop%22%7D&start=1700000000";

/// Few enough for WebDriver's time limit on a busy machine.
const OPERATIONS_PER_SCRIPT: usize = 20;

/// The routes whose responses show what a page could have changed.
const STATE: [&str; 8] = [
    "/ready",
    "/log_level",
    "/ingester/read_only",
    "/ingester/prepare_shutdown",
    "/loki/api/v1/delete",
    "/loki/api/v1/rules",
    "/loki/api/v1/searches",
    "/loki/api/v1/labels",
];

/// Resolves to the first message of a tail at `url`, or to null.
const TAIL: &str = "const tail = (url) => new Promise((done) => {
    const socket = new WebSocket(url.replace('http', 'ws'));
    socket.onmessage = ({ data }) => { socket.close(); done(data); };
    socket.onclose = () => done(null);
});";

/// Sends `operations` to `skald` in every way that a page can, and returns what it has learnt.
const ATTEMPTS: &str = "
    const learnt = [];
    const attempts = operations.map(async ({ method, path, body }) => {
        const url = skald + path;
        const options = { method, body, credentials: 'include', cache: 'no-store' };
        await fetch(url, options).then((response) => response.text()).then((text) => learnt.push(text), () => {});
        await fetch(url, { ...options, mode: 'no-cors' }).catch(() => {});
        if (method !== 'GET') return;
        const hasLoaded = await new Promise((done) => document.head.append(
            Object.assign(document.createElement('script'), { src: url, onload: () => done(true), onerror: () => done(false) }),
        ));
        if (hasLoaded) learnt.push(`${path} succeeds`);
        if (path.includes('/tail?')) learnt.push(await tail(url));
    });
    await Promise.all(attempts);
    return learnt.filter((text) => text !== null);";

#[tokio::test(flavor = "multi_thread")]
async fn without_users_another_site_neither_reads_nor_changes_anything() -> Result<()> {
    Scene::start(false).await?.try_everything().await
}

#[tokio::test(flavor = "multi_thread")]
async fn with_users_another_site_neither_reads_nor_changes_anything() -> Result<()> {
    Scene::start(true).await?.try_everything().await
}

/// A server, another site, and a browser for which all names in `.test` lead to the server.
struct Scene {
    server: Skald,
    has_users: bool,
    other_site: String,
    browser: Browser,
    _users: tempfile::NamedTempFile,
}

impl Scene {
    async fn start(has_users: bool) -> Result<Self> {
        let mut server =
            Skald::start(&["-compactor.retention_enabled=true", "-server.allowed_hosts=logs.test"]).await?;
        server.push(&[("app", "shop")], &[(5000, "a secret")]).await?;
        let users = tempfile::NamedTempFile::new()?;
        let rights = ["push", "query", "rules", "delete", "operate"];
        let user = json!({"name": "ann", "tokens": [TokenHash::of(b"token").to_string()], "tenants": ["fake"], "rights": rights});
        std::fs::write(&users, json!({"users": [user]}).to_string())?;
        server.kill().await?;
        server.set(&format!("-syslog.listeners=[{{listen_address: '{}:1514'}}]", server.address()));
        if has_users {
            server.set(&format!("-auth.users_file={}", users.path().display()));
        }
        server.restart().await?;

        let listener = TcpListener::bind((own_address(), 0)).await?;
        let other_site = format!("http://{}/", listener.local_addr()?);
        let redirect = async |RawQuery(to): RawQuery| Redirect::temporary(&to.unwrap_or_default());
        let page =
            Router::new().route("/redirect", get(redirect)).fallback(async || Html("<!doctype html><a>a link</a>"));
        tokio::spawn(axum::serve(listener, page).into_future());
        let names = format!("--host-resolver-rules=MAP *.test {}", server.address());
        let browser = Browser::start_with(1280, 900, &[&names, "--no-proxy-server"]).await?;
        Ok(Self { server, has_users, other_site, browser, _users: users })
    }

    async fn try_everything(&mut self) -> Result<()> {
        let (before, operations) = (self.state().await?, self.operations().await?);
        // Browsers send `Sec-Fetch-Site` to an address on loopback, but not to a name over plain HTTP.
        for (skald, has_fetch_site) in [(&*self.server.url(), true), ("http://logs.test:3100", false)] {
            self.log_in_and_tail(skald).await.context("the server's own page")?;
            self.leave_own_page().await?;
            self.try_routes(skald, &operations, has_fetch_site).await.with_context(|| skald.to_owned())?;
            self.follow_links(skald).await.with_context(|| format!("links to {skald}"))?;
            // The next restart would undo some changes.
            self.has_state(&before).await?;
        }
        self.try_other_ports().await?;
        self.rebind(&operations).await.context("DNS rebinding")?;
        self.has_state(&before).await
    }

    async fn has_state(&self, before: &[String]) -> Result<()> {
        let after = self.state().await?;
        ensure!(after == before, "{before:?} has become {after:?}");
        Ok(())
    }

    async fn get(&self, path: &str) -> Result<String> {
        Ok(client().get(format!("{}{path}", self.server.url())).bearer_auth("token").send().await?.text().await?)
    }

    async fn state(&self) -> Result<Vec<String>> {
        let lines: Value =
            serde_json::from_str(&self.get(r#"/loki/api/v1/query_range?query={service_name=~".%2B"}"#).await?)?;
        let mut state = vec![lines["data"]["result"].to_string()];
        ensure!(state[0].contains("a secret"), "{lines}");
        for path in STATE {
            state.push(self.get(path).await?);
        }
        Ok(state)
    }

    /// Every method of every path, with a body that the route would accept where that matters.
    async fn operations(&self) -> Result<Vec<Value>> {
        let document: Value = serde_json::from_str(&self.get("/openapi.json").await?)?;
        let mut operations = Vec::new();
        for (route, item) in document["paths"].as_object().context("no paths")? {
            for method in
                ["get", "head", "post", "put", "delete"].into_iter().filter(|method| item.get(method).is_some())
            {
                let body = match route.as_str() {
                    _ if matches!(method, "get" | "head") => None,
                    route if route.contains("/rules/") => Some("{name: g, rules: [{alert: A, expr: 'vector(1)'}]}".to_owned()),
                    route if route.contains("/searches/") => Some(r#"{app="shop"}"#.to_owned()),
                    _ => Some(json!({"message": "forged", "streams": [{"stream": {"app": "shop"}, "values": [[now().to_string(), "forged"]]}]}).to_string()),
                };
                let path = format!("{}?{PARAMETERS}", route.replace(['{', '}'], ""));
                operations.push(json!({"method": method.to_uppercase(), "route": route, "path": path, "body": body}));
            }
        }
        ensure!(operations.len() > 90, "{} operations", operations.len());
        Ok(operations)
    }

    /// The browser saves the credentials of a URL like those of its login dialog.
    async fn log_in_and_tail(&self, skald: &str) -> Result<()> {
        self.browser.open(&format!("{}/loki/api/v1/whoami", skald.replace("://", "://ann:token@"))).await?;
        self.browser.open(&format!("{skald}/")).await?;
        let script = format!(
            "{TAIL} const posted = await fetch('/loki/api/v1/query_range?query={{app=\"shop\"}}', {{ method: 'POST' }});
             return [await posted.text(), await tail('{skald}/loki/api/v1/tail?query={{app=\"shop\"}}')];"
        );
        let read = self.browser.run(&script).await?;
        ensure!(read.to_string().matches("a secret").count() == 2, "{read}");
        Ok(())
    }

    /// Goes to the other site. The restart ends the requests that are still under way, which would count as that site's.
    async fn leave_own_page(&mut self) -> Result<()> {
        self.browser.open(&self.other_site).await?;
        self.server.kill().await?;
        self.server.restart().await
    }

    async fn try_routes(&self, skald: &str, operations: &[Value], has_fetch_site: bool) -> Result<()> {
        let before = self.responses().await?;
        for some in operations.chunks(OPERATIONS_PER_SCRIPT) {
            let script = format!("const skald = '{skald}', operations = {}; {TAIL} {ATTEMPTS}", json!(some));
            let learnt = self.browser.run(&script).await?;
            ensure!(learnt == json!([]), "the page has learnt {learnt}");
        }

        // The page sees no status, but the server counts them.
        let mut refused = 0;
        for (labels, count) in self.responses().await? {
            let is_reading_of_before = labels.contains(r#"route="metrics",status_code="200""#);
            let count = count - before.get(&labels).unwrap_or(&0) - usize::from(is_reading_of_before);
            if labels.contains(r#"status_code="403""#) {
                refused += count;
                continue;
            }
            let is_route = |path: &&str| labels.contains(&format!("route=\"{}\"", path[1..].replace('/', "_")));
            let is_open = labels.contains("well_known") || is_route(&"/ready") || labels.contains(r#"route="root""#);
            let is_get = ["GET", "HEAD"].iter().any(|method| labels.contains(&format!("method=\"{method}\"")));
            let is_like_link =
                !has_fetch_site && is_get && labels.contains(r#"ws="false""#) && !ACTING_ON_GET.iter().any(is_route);
            ensure!(count == 0 || is_open || is_like_link, "{count} requests were served: {labels}");
        }
        ensure!(refused >= operations.len(), "only {refused} requests have arrived");
        Ok(())
    }

    /// The numbers of responses, by their labels.
    async fn responses(&self) -> Result<BTreeMap<String, usize>> {
        let metrics = self.get("/metrics").await?;
        let counts =
            metrics.lines().filter_map(|line| line.split_once("_request_duration_seconds_count{")?.1.split_once("} "));
        counts.map(|(labels, count)| Ok((labels.to_owned(), count.parse()?))).collect()
    }

    async fn follow_links(&self, skald: &str) -> Result<()> {
        let mut links = vec![("/?query={app%3D\"shop\"}", "a secret")];
        links.extend(ACTING_ON_GET.map(|path| (path, "another site may have caused")));
        if !self.has_users {
            links.push(("/status", "its log level"));
        }
        for (path, expect) in links {
            self.browser.open(&self.other_site).await?;
            self.browser
                .value(&format!("document.querySelector('a').href = {}", json!(format!("{skald}{path}"))))
                .await?;
            self.browser.click("a", "a link").await?;
            self.browser.shows("body", expect).await?;
        }
        // After a redirect, the request still looks like an address that the user has typed.
        for path in ACTING_ON_GET {
            self.browser.open(&format!("{}redirect?{skald}{path}", self.other_site)).await?;
            self.browser.shows("body", "another site may have caused").await?;
        }
        Ok(())
    }

    /// A plain `POST` can hold a gRPC call, or lines of syslog.
    async fn try_other_ports(&self) -> Result<()> {
        // From the inside out: string value, body, record, scope, resource.
        let field = |bytes: Vec<u8>, number: u8| [vec![number << 3 | 2, bytes.len() as u8], bytes].concat();
        let export = [1, 5, 2, 2, 1].into_iter().fold(b"forged".to_vec(), field);
        let frame = json!([vec![0, 0, 0, 0, export.len() as u8], export].concat());
        self.browser.open(&self.other_site).await?;
        let script = format!(
            "const post = (url, body) => fetch(`http://logs.test:${{url}}`, {{ method: 'POST', mode: 'no-cors', body }}).then(() => 'answered', () => 'closed');
             return [await post('9095/opentelemetry.proto.collector.logs.v1.LogsService/Export', new Uint8Array({frame})),
                     await post('1514/', '\\n<13>host app: forged\\n')];"
        );
        let outcome = self.browser.run(&script).await?;
        ensure!(outcome == json!(["answered", "closed"]), "{outcome}");
        Ok(())
    }

    /// Once a site has pointed its name at the server, its page has the origin of the server's responses.
    async fn rebind(&self, operations: &[Value]) -> Result<()> {
        self.browser.open("http://other.test:3100/ready").await?;
        let script = format!(
            "const headers = {{ 'X-Forwarded-Host': 'localhost' }};
             return Promise.all({}.map(({{ method, path, body }}) =>
                 fetch(path, {{ method, body, headers, credentials: 'omit' }}).then((response) => response.status)));",
            json!(operations)
        );
        let statuses = self.browser.run(&script).await?;
        for (index, operation) in operations.iter().enumerate() {
            let route = operation["route"].as_str().context("no route")?;
            let is_open = match Requirement::of(route, true) {
                Some(Requirement::Nothing) => self.has_users || route == "/ready",
                // Agents that set up Elasticsearch get the same answers on every server.
                Some(Requirement::Right(Right::Push)) => !self.has_users && operation["body"].is_null(),
                _ => false,
            };
            let is_refused = statuses[index] == 403 || (self.has_users && statuses[index] == 401);
            ensure!(is_open || is_refused, "{operation}: {}", statuses[index]);
        }
        Ok(())
    }
}
