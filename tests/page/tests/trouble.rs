//! Errors, outages and malicious lines.

use anyhow::{Result, ensure};
use skald_page_tests::{Browser, Key, Skald};

/// Text that changes the page title if it is interpreted as markup.
const MARKUP: &str = "<img src=x onerror=\"document.title='harmed'\"><script>document.title='harmed'</script>";

#[tokio::test(flavor = "multi_thread")]
async fn markup_in_lines_labels_fields_and_errors_is_text() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let json = serde_json::json!({"level": "error", MARKUP: MARKUP}).to_string();
    server.push(&[("app", MARKUP)], &[(2000, MARKUP), (1000, &json)]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.click(".volumes button", "<img src=x").await?;
    browser.shows(".chip", "<img src=x").await?;
    browser.click("#lines .line", "</script>=<img").await?;
    browser.shows(".details td", "<script>").await?;
    browser.click("#range", "Last 1 hour").await?;
    browser.press(Key::Escape).await?;
    // Parse errors quote the offending input.
    for query in ["{app=\"a\"} | <img src=x onerror=alert(1)>", "{app=\"a\"} |~ \"<b>(\""] {
        browser
            .value(&format!("location.search = 'query=' + encodeURIComponent({})", serde_json::json!(query)))
            .await?;
        browser.until("!document.getElementById('problem')?.hidden").await?;
    }
    ensure!(browser.value("document.querySelectorAll('img, b, main script').length").await? == 0, "markup was made");
    let title = browser.value("document.title").await?;
    ensure!(title != "harmed", "a script of a line has run");
    ensure!(browser.problems().await?.is_empty(), "{:?}", browser.problems().await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parse_error_marks_its_token() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push(&[("app", "a")], &[(0, "x")]).await?;
    let browser = Browser::start(1280, 900).await?;
    for (query, token, text) in [
        ("{app=a}", "a", "unexpected IDENTIFIER, expecting STRING"),
        ("{app=\"a\"}\n|= x", "x", "unexpected IDENTIFIER"),
        ("rate({app=\"a\"} [$__auto]) / foo", "foo", "unexpected IDENTIFIER"),
    ] {
        let query = format!("encodeURIComponent({})", serde_json::json!(query));
        browser.open(&server.url()).await?;
        browser.value(&format!("location.search = 'query=' + {query}")).await?;
        browser.shows("#problem", text).await?;
        let wrong = browser.value("document.querySelector('#painted .wrong').innerText").await?;
        ensure!(wrong == token, "{query}: {wrong}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_goes_away_is_waited_for() -> Result<()> {
    let mut server = Skald::start(&[]).await?;
    server.push(&[("app", "a")], &[(1000, "still here")]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query={{app%3D\"a\"}}", server.url())).await?;
    browser.shows("#lines .text", "still here").await?;
    server.kill().await?;
    browser.click("#run", "Run").await?;
    browser.shows("#notice", "Skald does not answer").await?;
    // Earlier results stay visible.
    browser.shows("#lines .text", "still here").await?;
    server.restart().await?;
    browser.until("document.getElementById('notice').hidden").await?;
    browser.shows("#lines .text", "still here").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_clock_and_a_small_limit_hide_no_line() -> Result<()> {
    let server = Skald::start(&["-limits_config.max_entries_limit_per_query=10"]).await?;
    let lines: Vec<_> = (0..25).map(|n| (n, "line")).collect();
    server.push(&[("app", "a")], &lines).await?;
    let browser = Browser::start(1280, 900).await?;
    // Set the browser's clock back by half an hour.
    let late = "const now = Date.now; Date.now = () => now() - 1800e3;";
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", serde_json::json!({"source": late})).await?;
    browser.open(&format!("{}/?query={{app%3D\"a\"}}&from=now-10m", server.url())).await?;
    // The first ten lines load, then the rest because the end of the list is visible.
    browser.shows("#summary", "25 lines").await
}
