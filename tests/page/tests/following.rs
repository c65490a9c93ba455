//! Live tail.

use std::{net::SocketAddr, process::Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Skald, now};
use skald_testkit::{Binaries, Cluster, Line, Topology, cluster::own_address, until};
use tempfile::TempDir;
use tokio::{
    net::TcpStream,
    process::{Child, Command},
};

const PAUSED: &str = "#paused";

#[tokio::test(flavor = "multi_thread")]
async fn new_lines_appear_and_wait_while_the_tail_pauses() -> Result<()> {
    // The page uses a WebSocket without tenants, and server-sent events with them.
    for tenant in [None, Some("team")] {
        let settings: &[&str] = if tenant.is_some() { &["-auth_enabled=true"] } else { &[] };
        let server = Skald::start(settings).await?;
        let push = async |text: &str| server.push_as(tenant.unwrap_or("ignored"), &[("app", "a")], &[(0, text)]).await;
        push("the first").await?;
        let browser = Browser::start(1280, 900).await?;
        browser.open(&format!("{}/?query={{app%3D\"a\"}}", server.url())).await?;
        if let Some(tenant) = tenant {
            browser.shows("#notice", "Enter a tenant").await?;
            browser.write(tenant).await?;
            browser.click("#notice button", "Apply").await?;
        }
        browser.shows("#lines .text", "the first").await?;
        browser.click("#live", "Live").await?;
        browser.shows("#summary", "Live").await?;
        ensure!(browser.value("location.search.includes('live=1')").await? == true, "the address does not say so");
        push("the second").await?;
        browser.shows("#lines li:first-child .text, #lines .text", "the second").await?;

        browser.click("#paused button", "Pause").await?;
        push("the third").await?;
        browser.shows(PAUSED, "1 line waiting").await?;
        let shown = browser.value("document.getElementById('lines').innerText.includes('the third')").await?;
        ensure!(shown == false, "a line came in spite of the pause");
        browser.click("#paused button", "Resume").await?;
        browser.shows("#lines .text", "the third").await?;
        let twice = "[...document.querySelectorAll('#lines .text')].map((e) => e.innerText).sort().join()";
        let lines = browser.value(twice).await?;
        ensure!(lines == "the first,the second,the third", "{lines}");
        // A tailed line must have exactly its stream's labels, or the context query would find nothing.
        browser.click("#lines .line", "the second").await?;
        browser.click("#lines .open .actions button", "Show context").await?;
        browser.shows("dialog li", "the first").await?;
    }
    Ok(())
}

/// Makes tails fail while `window.isCut` is set, and lets a test end the open ones with `cut()`.
const CUTTER: &str = "
    const [Socket, send, ends] = [WebSocket, fetch, []];
    window.isCut = location.search.includes('polled');
    window.cut = () => { isCut = true; ends.forEach((end) => end()); };
    window.WebSocket = class extends Socket {
        constructor(address) { super(address); if (isCut) this.close(); ends.push(() => this.close()); }
    };
    window.fetch = (address, options) => {
        if (!String(address).includes('/tail')) return send(address, options);
        const request = new AbortController();
        if (isCut) request.abort();
        ends.push(() => request.abort());
        return send(address, { ...options, signal: request.signal });
    };";

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_while_the_connection_is_lost_appears_once() -> Result<()> {
    let browser = Browser::start(1280, 900).await?;
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": CUTTER })).await?;
    for (app, has_tenant, age_ms) in [("socket", false, 600_000), ("events", true, 600_000), ("polled", false, 0)] {
        let auth = format!("-auth_enabled={has_tenant}");
        let server = Skald::start(&[&auth, "-limits_config.max_entries_limit_per_query=500"]).await?;
        let push = async |lines: &[(i64, &str)]| server.push_as("team", &[("app", app)], lines).await;
        push(&[(5_000, "stored")]).await?;
        browser.open(&format!("{}/?query={{app%3D\"{app}\"}}&live=1", server.url())).await?;
        if has_tenant {
            browser.shows("#notice", "Enter a tenant").await?;
            browser.write("team").await?;
            browser.click("#notice button", "Apply").await?;
        }
        browser.shows("#summary", "Live · 1 line").await?;
        push(&[(0, "live")]).await?;
        browser.shows("#summary", "Live · 2 lines").await?;

        browser.value("cut()").await?;
        let burst: Vec<_> = (0..1_500).map(|i| (age_ms + i, "burst")).collect();
        push(&burst).await?;
        browser.value("isCut = false").await?;
        browser.shows("#lines .text", "burst").await?;
        push(&[(0, "last")]).await?;
        browser.shows("#lines .text", "last").await?;
        let count = browser.value(r"document.getElementById('summary').innerText.replace(/\D/g, '')").await?;
        ensure!(count == "1503", "{app}: {count} lines");
        let polls = browser.value("document.getElementById('paused').innerText.includes('polling')").await?;
        ensure!(polls == (app == "polled"), "{app}: polls: {polls}");
    }
    Ok(())
}

/// Starts nginx before `frontend`. The first address passes WebSockets on like the chart's gateway, and the second has
/// the defaults of nginx.
async fn nginx(frontend: &str) -> Result<([SocketAddr; 2], Child, TempDir)> {
    let (folder, address) = (tempfile::tempdir()?, own_address());
    let [gateway, plain] = [8080, 8081].map(|port| SocketAddr::from((address, port)));
    let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|name| format!("{name}_temp_path {name};"));
    let config = format!(
        "daemon off; master_process off; pid nginx.pid; events {{}}
         http {{ access_log off; {}
           map $http_upgrade $connection_upgrade {{ default upgrade; '' ''; }}
           server {{ listen {gateway}; location / {{
             proxy_pass {frontend}; proxy_http_version 1.1; proxy_buffering off; proxy_set_header Host $host;
             proxy_set_header X-Forwarded-Host $http_host;
             proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_upgrade; }} }}
           server {{ listen {plain}; location / {{ proxy_pass {frontend}; }} }} }}",
        folders.concat()
    );
    std::fs::write(folder.path().join("nginx.conf"), config)?;
    let mut command = Command::new("nginx");
    command.arg("-p").arg(folder.path()).args(["-e", "stderr", "-c", "nginx.conf"]).stderr(Stdio::null());
    let process = command.kill_on_drop(true).spawn().context("nginx")?;
    until("nginx listens", async || Ok(TcpStream::connect(plain).await.is_ok())).await?;
    Ok(([gateway, plain], process, folder))
}

/// Notes in `window.opened` that a WebSocket has opened.
const SOCKETS: &str = "window.opened = false; window.WebSocket = class extends WebSocket {
    constructor(address) { super(address); this.addEventListener('open', () => { opened = true; }); } };";

#[tokio::test(flavor = "multi_thread")]
async fn the_list_its_download_and_its_link_agree_behind_nginx_and_a_frontend() -> Result<()> {
    let single = Topology { distributors: 1, ingesters: 1, queriers: 1, replication_factor: 1, ..Topology::laptop() };
    let topology = Topology { rulers: 0, redis: false, ..single }
        .with("auth_enabled", "false")
        .with("ingester.wal.disk_full_threshold", "1");
    let mut cluster = Cluster::start_with(topology, Binaries::locate()?.single_program()).await?;
    let (addresses, _process, _folder) = nginx(&cluster.process("query-frontend-0")?.http_url()).await?;
    let client = cluster.client("ignored")?;
    let browser = Browser::start(1280, 900).await?;
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({"source": SOCKETS})).await?;
    for (address, app) in addresses.into_iter().zip(["socket", "events"]) {
        // The lines of a push have one timestamp, like those of a stack trace.
        let push = async |numbers: std::ops::Range<u32>| {
            let timestamp = now();
            let lines: Vec<_> = numbers.map(|n| Line { timestamp, text: format!("line {n}") }).collect();
            ensure!(client.push(&[("app", app)], &lines, 50).await?, "the push was refused");
            Ok(())
        };
        push(0..10).await?;
        browser.open(&format!("http://{address}/")).await?;
        browser.type_query(&format!("{{app=`{app}`}}")).await?;
        browser.click("#live", "Live").await?;
        browser.shows("#summary", "Live · 10 lines").await?;
        push(10..457).await?;
        browser.shows("#summary", "Live · 457 lines").await?;
        browser.lists("#lines li:nth-child(-n+3) .text", &["line 456", "line 455", "line 454"]).await?;
        let ways = browser.value("[opened, document.getElementById('paused').innerText.includes('polling')]").await?;
        ensure!(ways == json!([app == "socket", false]), "{app}: {ways}");

        browser.keep_downloads().await?;
        let expect: String = (0..457).map(|n| format!("line {n}\n")).collect();
        for choice in ["Download all as text", "As text"] {
            browser.value("window.downloaded = null").await?;
            browser.click_in_menu("#download", "Download").await?;
            browser.click(".panel button", choice).await?;
            let text = browser.until("window.downloaded").await?;
            ensure!(text == expect, "{app}: {choice}: {text}");
        }
        browser.click_in_menu("#link", "Copy link").await?;
        let link = browser.until("window.copied ?? null").await?;
        if app == "socket" {
            push(457..5100).await?;
            browser.shows("#summary", "5\u{202f}000 lines · 100 not shown").await?;
        }
        // The link ends when it was copied.
        browser.open(link.as_str().context("a link")?).await?;
        browser.shows("#summary", "457 lines").await?;
    }
    Ok(())
}
