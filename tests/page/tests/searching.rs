//! Plain search over whole records, and the reasons for an empty result. All with the default limits.

use anyhow::{Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};

const TRACE: &str = "4bf92f3577b34da6";

/// Starts a server with JSON, a document whose fields are metadata, an access log and coloured lines.
async fn shop() -> Result<(Skald, Browser)> {
    let server = Skald::start(&[]).await?;
    let order = |msg, status| json!({"msg": msg, "status": status, "trace_id": TRACE}).to_string();
    let orders = [order("payment failed", 502), order("mail failed", 451), order("order paid", 200)];
    server.push(&[("app", "shop")], &[(3, &orders[0]), (2, &orders[1]), (1, &orders[2])]).await?;
    let metadata = json!({"err_type": "TimeoutError", "trace_id": TRACE});
    server.push_with_metadata("checkout", "charge refused", &metadata).await?;
    let request =
        |status| format!(r#"10.0.0.1 - - [01/Jan/2026:00:00:00 +0000] "GET /a HTTP/1.1" {status} 502 "-" "curl""#);
    server.push(&[("app", "nginx")], &[(2, &request(502)), (1, &request(200))]).await?;
    let colored = |queue| format!("\u{1b}[32mINFO\u{1b}[0m sent \u{1b}[3mqueue\u{1b}[0m={queue}");
    server.push(&[("app", "worker")], &[(2, &colored("post")), (1, &colored("print"))]).await?;
    server.push(&[("app", "backup")], &[(7_200_000, "done")]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows(".volumes button", "shop").await?;
    Ok((server, browser))
}

#[tokio::test(flavor = "multi_thread")]
async fn words_and_fields_search_whole_records_and_stay_in_the_editor() -> Result<()> {
    let (_server, browser) = shop().await?;
    // Neighbours differ in their counts, so that no earlier result can pass.
    for (text, summary, marked) in [
        ("timeouterror", "1 line ", "TimeoutError"),
        (TRACE, "4 lines", TRACE),
        ("status:502", "2 lines", "502"),
        ("failed -mail", "1 line ", "failed"),
        ("payment OR \"order paid\"", "2 lines", "order paid"),
        ("status:>450 stat*", "2 lines", "stat"),
        ("queue:post", "1 line ", "post"),
        ("{app=`shop`} FAILED", "2 lines", "failed"),
    ] {
        browser.search(text).await?;
        browser.shows("#lines mark", marked).await?;
        browser.shows("#summary", summary).await?;
        browser.shows("#became", "| search ").await?;
        browser.has_query(text).await?;
    }
    // The text is still there for one more word.
    browser.write(" payment").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#summary", "1 line ").await?;
    browser.search("failed OR paid").await?;
    browser.click("#lines .line", "order paid").await?;
    browser.click("button[aria-label='Filter out status 200']", "Filter out").await?;
    browser.shows("#summary", "2 lines").await?;
    browser.has_query("failed OR paid").await?;
    browser.click("#became button", "Edit as LogQL").await?;
    browser.has_query(r#"{service_name=~".+"} | search "failed OR paid" | search `-status:="200"`"#).await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_result_says_why() -> Result<()> {
    let (_server, browser) = shop().await?;
    for (text, reason) in [
        ("stauts:502", "No line has the field stauts. Fields include status"),
        ("status:503", r#"No line has status:503. Values of status include "502""#),
        ("failed nowhere", "none matches nowhere"),
        ("payment paid", "no line meets all of them"),
        ("{app=`backup`}", "has no lines in this time range, but it has earlier ones"),
        ("{app=`shpo`}", r#"Values of app include "shop""#),
        ("{ap=`shop`}", "No stream in this time range has the label ap"),
        ("{app=`shop`} | status=502", "no stage extracts it: add | json"),
        ("sum by (colour) (count_over_time({app=`shop`} | json [1m]))", "No line has the field colour"),
    ] {
        browser.search(text).await?;
        browser.shows(".reasons", reason).await?;
    }
    browser.search("{app=`shop`}").await?;
    browser.click("#split", "By level").await?;
    browser.write("shade").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#levels .reasons", "No line has the field shade").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_click_runs_the_form_that_a_near_miss_needs() -> Result<()> {
    let (_server, browser) = shop().await?;
    browser.search("{app=`shop`} status:5xx").await?;
    browser.shows(".reasons", "This finds lines: status:(>=500 <=599)").await?;
    browser.click(".reasons button", "Run it").await?;
    browser.shows("#lines .text", "502").await?;
    let query = browser.value("document.getElementById('query').value").await?;
    ensure!(query == "{app=`shop`} status:(>=500 <=599)", "{query}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn access_logs_and_coloured_lines_have_fields() -> Result<()> {
    let (_server, browser) = shop().await?;
    for (app, name, value, line) in [("nginx", "status", "502", "502 GET"), ("worker", "queue", "post", "post")] {
        browser.search(&format!("{{app=`{app}`}}")).await?;
        browser.shows("#fields summary", name).await?;
        ensure!(browser.value("document.getElementById('fields').innerText.includes('_0m')").await? == false);
        browser.click("#lines .line", line).await?;
        browser.click(&format!(".details button[aria-label='Filter for {name} {value}']"), "Filter for").await?;
        browser.shows("#summary", "1 line ").await?;
        browser.shows("#lines .text", line).await?;
        browser.click(".chip.added button", "×").await?;
        browser.shows("#summary", "2 lines").await?;
    }
    browser.click("#views button", "Patterns").await?;
    browser.shows("#patterns td", "worker").await?;
    browser.shows("#patterns code", " sent ").await?;
    ensure!(browser.value("document.getElementById('patterns').textContent.includes('\\x1b')").await? == false);
    Ok(())
}
