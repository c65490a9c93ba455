//! Searching: from pushing the first line to finding a specific one.

use anyhow::{Context, Result, ensure};
use skald_page_tests::{Browser, Key, Skald};
use tokio::process::Command;

const MINUTE_MS: i64 = 60_000;

/// Starts a server with an hour of a shop's lines, pushed newest first, and a browser.
async fn shop() -> Result<(Skald, Browser)> {
    let server = Skald::start(&[]).await?;
    let lines: Vec<_> =
        (0..50).map(|n| (n * MINUTE_MS, format!("level=info msg=served path=/item/{n} took={n}ms"))).collect();
    let lines: Vec<_> = lines.iter().map(|(age, text)| (*age, text.as_str())).collect();
    server.push(&[("app", "shop")], &lines).await?;
    let failed = [
        (20 * MINUTE_MS, r#"{"level":"error","msg":"card refused","user":{"id":7}}"#),
        (21 * MINUTE_MS, r#"{"level":"error","msg":"card refused","user":{"id":8}}"#),
    ];
    server.push(&[("app", "payments")], &failed).await?;
    Ok((server, Browser::start(1280, 900).await?))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_that_an_empty_server_shows_pushes_the_first_line() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows("h2", "No lines yet").await?;
    let command = browser.value("document.querySelector('.command pre').innerText").await?;
    let done = Command::new("sh").args(["-c", command.as_str().context("a command")?]).output().await?;
    ensure!(done.status.success(), "{command}: {done:?}");
    // The page refreshes without a reload.
    browser.click(".volumes button", "hello").await?;
    browser.shows("#lines .text", "hello, skald").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_line_can_be_found_without_logql() -> Result<()> {
    let (server, browser) = shop().await?;
    browser.open(&server.url()).await?;
    browser.click(".volumes button", "payments").await?;
    browser.shows("#summary", "2 lines").await?;
    browser.shows("#lines li:first-child .text", "user_id=7").await?;
    // Select another value of the same label with the keyboard.
    browser.click(".chip button", "payments").await?;
    browser.shows(".panel li", "shop").await?;
    browser.write("sho").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#summary", "50 lines").await?;
    browser.click("#filters label", "Line contains").await?;
    browser.write("/item/4").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#summary", "11 lines").await?;
    browser.shows("#lines mark", "/item/4").await?;
    let query = browser.value("document.getElementById('query').value").await?;
    ensure!(query == r#"{service_name="shop"} |= "/item/4""#, "{query}");
    browser.problems().await.map(|problems| assert!(problems.is_empty(), "{problems:?}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_field_and_the_chart_narrow_what_is_shown_and_a_link_shows_others_the_same() -> Result<()> {
    let (server, browser) = shop().await?;
    browser.open(&format!("{}/?query={{app%3D~\".%2B\"}}", server.url())).await?;
    browser.shows("#summary", "52 lines").await?;

    // Filter to one user by a field that the query does not parse yet.
    browser.click("#lines .line", "card refused").await?;
    browser.click("button[aria-label='Filter for user_id 7']", "Filter for").await?;
    browser.shows("#summary", "1 line ").await?;
    browser.shows("#lines .text", "user_id=7").await?;
    browser.value("history.back()").await?;
    browser.shows("#summary", "52 lines").await?;

    // Zoom in by dragging across a bar of the chart.
    browser.until("document.querySelector('#chart rect.error')").await?;
    let middle = "(() => { const r = document.querySelector('#chart rect.error').getBoundingClientRect(); \
                  return [Math.round(r.x + r.width / 2), Math.round(r.y + 1)]; })()";
    let middle = browser.value(middle).await?;
    let at = (middle[0].as_i64().context("x")?, middle[1].as_i64().context("y")?);
    browser.drag((at.0 - 60, at.1), (at.0 + 60, at.1)).await?;
    browser.shows("#wider", "Back to Last 1 hour").await?;
    browser.shows("#lines .text", "card refused").await?;
    browser.until("!document.getElementById('summary').innerText.startsWith('52')").await?;

    let link = browser.value("location.href").await?;
    let summary = "document.getElementById('summary').innerText.split(' ·')[0]";
    let (lines, other) = (browser.value(summary).await?, Browser::start(1280, 900).await?);
    other.open(link.as_str().context("an address")?).await?;
    other.shows("#summary", lines.as_str().context("a text")?).await?;
    other.shows("#lines .text", "card refused").await?;

    browser.click("#wider", "Back").await?;
    browser.shows("#summary", "52 lines").await
}

#[tokio::test(flavor = "multi_thread")]
async fn labels_values_and_fields_complete() -> Result<()> {
    let (server, browser) = shop().await?;
    browser.open(&server.url()).await?;
    browser.shows(".volumes button", "shop").await?;
    browser.value("document.getElementById('query').focus()").await?;
    browser.write("{ap").await?;
    browser.shows("#completion li", "app").await?;
    browser.press(Key::Tab).await?;
    browser.shows("#completion li", "payments").await?;
    browser.write("pay").await?;
    browser.until("document.querySelectorAll('#completion li').length === 1").await?;
    browser.press(Key::Tab).await?;
    browser.write(" | json | ").await?;
    browser.shows("#completion li", "user_id").await?;
    // The open menu narrows at once, without waiting for the next answer.
    browser.write(&format!("user{}{}", Key::Down.code(), Key::Enter.code())).await?;
    browser.write("8\"").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#summary", "1 line ").await?;
    let query = browser.value("document.getElementById('query').value").await?;
    ensure!(query == r#"{app="payments"} | json | user_id="8""#, "{query}");
    Ok(())
}
