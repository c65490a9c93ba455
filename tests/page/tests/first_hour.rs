//! From an empty server and a folder to a cause, a saved search and an alert; and a search over a long range.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};
use tokio::{net::TcpListener, process::Command, time::timeout};

use crate::rules::next_message;

const TIMEOUT: Duration = Duration::from_secs(60);
const NAME: &str = "Payments/{{ fail";

#[tokio::test(flavor = "multi_thread")]
async fn from_a_folder_to_a_delivered_alert() -> Result<()> {
    let webhook = TcpListener::bind("127.0.0.1:0").await?;
    let receiver = format!("-ruler.webhook_url=http://{}", webhook.local_addr()?);
    let server = Skald::start(&[&receiver, "-ruler.evaluation_interval=1s"]).await?;
    let browser = Browser::start(1440, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows("#start", "push /var/log").await?;
    browser.open(&server.push_example().await?).await?;
    for start in ["order placed  order=", "200 POST /pay  client=", "charge of order", "Invalid user"] {
        browser
            .until(&format!("[...document.querySelectorAll('.text')].some((e) => e.textContent.startsWith('{start}'))"))
            .await?;
    }

    browser.search("payment failed").await?;
    browser.shows("#summary", "300 lines").await?;
    browser.click(".line", "payment failed").await?;
    browser.shows(".open .text", r#""msg":"payment failed""#).await?;
    browser.click(".details [aria-label='Top values of version']", "").await?;
    browser.shows("dialog", "2.4.1\t300\t\n100.0%").await?;
    browser.click("dialog button", "Filter for").await?;
    browser.shows(".chip.added", r#"version="2.4.1""#).await?;

    browser.click("#save", "").await?;
    save_as(&browser, NAME).await?;
    browser.press(Key::Escape).await?;
    browser.click("#home", "").await?;
    browser.shows("#saved", "300").await?;
    browser.click("#saved button", NAME).await?;
    browser.has_query(r#"{service_name=~".+"} | search "payment failed" | search `version:="2.4.1"`"#).await?;

    browser.click("#alert", "").await?;
    browser.shows("#preview", "would have fired 1 time").await?;
    save_as(&browser, NAME).await?;
    ensure!(timeout(TIMEOUT, next_message(&webhook)).await??["commonLabels"] == json!({"alertname": NAME}));
    browser.click("dialog button", "test message").await?;
    ensure!(timeout(TIMEOUT, next_message(&webhook)).await??["commonLabels"]["alertname"] == "SkaldTestMessage");
    browser.shows(".tester", "Delivered as the alert SkaldTestMessage. webhook: accepted.").await?;

    totals(&browser, &server).await?;
    browser.has_no_problems().await?;
    a_long_search(&browser, &server).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_click_pushes_the_example_as_the_tenant_and_within_its_limits() -> Result<()> {
    let mut server = Skald::start(&["-auth_enabled=true", "-limits_config.max_line_size=10"]).await?;
    let browser = Browser::start(1440, 900).await?;
    let open_as = async |tenant: &str, url: String| {
        browser.value(&format!("localStorage.setItem('skald.tenant', '{tenant}')")).await?;
        browser.open(&url).await?;
        browser.shows("#start", &format!("--org-id={tenant} push /var/log")).await
    };
    browser.open(&server.url()).await?;
    open_as("shop", server.url()).await?;
    browser.click("#start button", "Load an example").await?;
    browser.shows("#start .problem", "limits_config.max_line_size").await?;

    server.kill().await?;
    server.set("-limits_config.max_line_size=1000");
    server.restart().await?;
    browser.click("#start button", "Load an example").await?;
    browser.has_query("payment failed").await?;
    browser.shows("#summary", "300 lines").await?;

    // The suggested first line leaves the offer in place, and the example ends it.
    open_as("other", server.url()).await?;
    let curl = browser.value("document.querySelector('#start pre').textContent").await?;
    let pushed = Command::new("sh").args(["-c", curl.as_str().unwrap_or_default()]).output().await?;
    ensure!(pushed.status.success(), "{pushed:?}");
    browser.shows("#start .volumes", "hello").await?;
    browser.click("#start button", "Load an example").await?;
    browser.shows("#summary", "300 lines").await?;
    browser.open(&server.url()).await?;
    browser.shows("#start .volumes", "checkout").await?;
    let is_offered = browser.value("document.body.innerText.includes('Load an example')").await?;
    ensure!(is_offered == false, "the example is offered again");
    Ok(())
}

/// The dialog of an alert is fetched on its first use, and keys would go to the page until it has opened.
pub(crate) async fn write_name(browser: &Browser, name: &str) -> Result<()> {
    browser.until("document.activeElement.matches('.naming .name input')").await?;
    browser.write(name).await
}

pub(crate) async fn save_as(browser: &Browser, name: &str) -> Result<()> {
    write_name(browser, name).await?;
    browser.press(Key::Enter).await?;
    browser.shows(".naming", "Saved.").await
}

async fn totals(browser: &Browser, server: &Skald) -> Result<()> {
    browser.open(&format!("{}/?query=invalid+user&view=patterns", server.url())).await?;
    browser.click("#patterns .gap:nth-last-of-type(2)", "").await?;
    browser.shows("dialog tbody tr:first-child", "203.0.113.7\t127").await?;
    browser.click("dialog button", "Filter for").await?;
    browser.shows("#summary", "127 lines").await?;
    browser.has_query("invalid user").await?;

    browser
        .search("topk(1, sum by (version) (count_over_time({service_name=`checkout`} |= `failed` | json [$__range])))")
        .await?;
    browser.shows("#metric .totals", "300").await?;

    browser.click("#home", "").await?;
    browser.click("#query", "").await?;
    browser.write("failed vers").await?;
    browser.click("#completion li", "version:").await?;
    browser.click("#completion li", "2.4.1").await?;
    browser.has_query("failed version:2.4.1").await
}

/// Requests for more than two days time out, and those for the oldest days hang while `window.hangs`.
const SLOW_SERVER: &str = "const real = fetch; window.hangs = true;
    window.fetch = (url, options) => {
      const [start, end] = ['start', 'end'].map((name) => url.searchParams.get(name) / 1e6);
      if (!url.pathname.endsWith('query_range')) return real(url, options);
      if (end - start > 2 * 864e5) return Promise.resolve(new Response('timeout', { status: 504 }));
      if (!hangs || start > Date.now() - 5 * 864e5) return real(url, options);
      return new Promise((_, reject) => options.signal.aborted ? reject() : options.signal.addEventListener('abort', reject));
    };";

async fn a_long_search(browser: &Browser, server: &Skald) -> Result<()> {
    const HOUR_MS: i64 = 3_600_000;
    let lines: Vec<_> = (0..160).map(|hours| (hours * HOUR_MS + 1000, "needle")).collect();
    server.push(&[("app", "week")], &lines).await?;
    server.push(&[("app", "spring")], &[(250 * 24 * HOUR_MS, "long ago")]).await?;
    browser.open(&format!("{}/?from=now-7d", server.url())).await?;
    browser.run(SLOW_SERVER).await?;
    browser.search("{app=`week`}").await?;
    browser.shows("#lines", "needle").await?;
    browser.until("document.querySelector('#chart .uncounted') !== null").await?;
    browser.shows("#slices", "Not searched yet").await?;
    browser.run("document.querySelector('#slices button').click(); window.hangs = false;").await?;
    browser.click("#slices button", "Continue").await?;
    browser.shows("#summary", "160 lines").await?;
    browser.shows("#levels", "unknown 160").await?;

    browser.open(&format!("{}/?query={{app=`spring`}}", server.url())).await?;
    browser.click("#end button", "Go there").await?;
    browser.shows("#lines", "long ago").await?;
    browser.open(&format!("{}/?query=ago&from=now-900d", server.url())).await?;
    browser.until("((count) => count > 2 && count < 30)(document.querySelectorAll('#chart text').length)").await?;
    browser.open(&format!("{}/status", server.url())).await?;
    browser.shows("main", "are free for").await
}
