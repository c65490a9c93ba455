//! Live tail.

use anyhow::{Result, ensure};
use skald_page_tests::{Browser, Skald};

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
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", serde_json::json!({ "source": CUTTER })).await?;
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
