//! Exploring without LogQL: plain words, patterns, fields, downloads and usage.

use anyhow::{Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Skald};

const TRACE: &str = "4bf92f3577b34da6";

/// Starts a server in whose last hour requests have tripled and logins have begun to fail, and opens its page.
async fn site() -> Result<(Skald, Browser)> {
    let server = Skald::start(&[]).await?;
    for (age_ms, count) in [(5_400_000, 200), (0, 600)] {
        let lines: Vec<_> =
            (0..count).map(|n| format!("msg=served zone=z{} took={}ms", (n % 6).min(1), n * 7 % 600)).collect();
        let lines: Vec<_> = (age_ms..).zip(lines.iter().map(String::as_str)).collect();
        server.push(&[("app", "web")], &lines).await?;
    }
    let sshd = [(3, "Authentication failure (pam) from 10.0.0.1"), (2, "Authentication failure (pam) from 10.0.0.2")];
    server.push(&[("app", "sshd")], &sshd).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows(".volumes button", "sshd").await?;
    Ok((server, browser))
}

#[tokio::test(flavor = "multi_thread")]
async fn words_and_identifiers_become_logql() -> Result<()> {
    let (server, browser) = site().await?;
    server.push_with_metadata("pay", "paid", &json!({"trace_id": TRACE})).await?;
    for (words, stages, element, text) in [
        ("authentication (pam", r#"| search "authentication (pam""#, "#lines mark", "Authentication"),
        ("10.0.0.2", r#"| search "10.0.0.2""#, "#summary", "1 line "),
        ("\"served zone=z0\"", r#"| search `"served zone=z0"`"#, "#summary", "100 lines"),
        (TRACE, r#"| search "4bf92f3577b34da6""#, "#lines .text", "paid"),
    ] {
        browser.search(words).await?;
        browser.shows("#became", &format!(r#"{{service_name=~".+"}} {stages}"#)).await?;
        browser.shows(element, text).await?;
    }
    browser.click("#lines .line", "paid").await?;
    browser.shows(".details th", "Structured metadata").await?;
    server.push(&[("app", "mail")], &[(0, &format!("sent for {TRACE}"))]).await?;
    browser.search(TRACE).await?;
    browser.shows("#summary", "2 lines").await?;

    browser.search("{app=`web`} | logfmt | top 3 by took").await?;
    browser.shows("#summary", "Top 3 of 600 lines").await?;
    browser.shows("#lines li:first-child", "took=599ms").await?;
    browser.search("{app=`web`} | logfmt | __top__=`2 by took`").await?;
    browser.shows("#summary", "Top 2 of 600 lines").await?;
    browser.search("{app=`sshd`} |= `0.2` | context 1").await?;
    browser.shows("#lines .context", "10.0.0.1").await?;
    browser.shows("#summary", "1 line ").await
}

#[tokio::test(flavor = "multi_thread")]
async fn patterns_fields_downloads_and_usage_cover_all_lines() -> Result<()> {
    let (server, browser) = site().await?;
    browser.click("#start button", "newest lines of all").await?;
    browser.shows("#summary", "Newest 500 of 602").await?;
    let is_above = "[...document.querySelectorAll('#chart rect:not(.band)')].every((bar) => \
                    bar.getBoundingClientRect().top > document.querySelector('.most').getBoundingClientRect().bottom)";
    ensure!(browser.value(is_above).await? == true, "the label of the scale lies on a bar");

    browser.keep_downloads().await?;
    browser.click_in_menu("#download", "Download").await?;
    browser.click(".panel button", "Download all as text").await?;
    browser.until("window.downloaded?.trim().split('\\n').length === 602").await?;

    browser.click("#views button", "Patterns").await?;
    browser.shows("#patterns tr:last-child mark", "+200%").await?;
    browser.shows("#patterns tr:first-child mark", "new").await?;
    browser.click("#patterns tr:first-child button", "Exclude").await?;
    browser.shows("#summary", "600 lines").await?;
    browser.click("#patterns tr:first-child button", "Include").await?;
    browser.shows("#lines .text", "served").await?;

    // A field unfolds by itself only after a fast query, so a click might fold it.
    browser.shows("#fields summary", "zone").await?;
    browser.value("document.querySelector('#fields summary[title=zone]').parentElement.open = true").await?;
    browser.shows("#fields button[title='Filter for zone z1']", "500").await?;
    browser.click("#fields button[title='Filter out zone z1']", "−").await?;
    browser.shows("#summary", "100 lines").await?;

    // Counts reach the report a moment after their push.
    browser.until("fetch('loki/api/v1/usage').then((r) => r.json()).then((r) => { window.rows = r.data.rows; }) && window.rows?.length").await?;
    browser.open(&format!("{}/?view=usage", server.url())).await?;
    browser.shows("#usage tbody tr:first-child", "web").await?;
    browser.until("document.querySelector('#usage rect.c0')").await?;
    browser.click("#usage summary", "msg=served").await?;
    browser.shows("#usage pre", r#"action: drop, selector: '{service_name="web"} |> "msg=served"#).await?;
    browser.problems().await.map(|problems| assert!(problems.is_empty(), "{problems:?}"))
}
