//! Structured lines: the table, the chart by a field, and the contrast of a part of it. All with the default limits.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};

/// Starts a server with 1200 requests in 40 minutes. Those of minutes 18 to 22 come from another version.
async fn requests() -> Result<(Skald, Browser)> {
    let server = Skald::start(&[]).await?;
    let request = |n: i64| {
        let version = if (540..660).contains(&n) { "2.4.1" } else { "2.4.0" };
        let (user, client) = (["ann", "bob", "=1+1"][n as usize % 3], format!("10.0.{}.{}", n / 250, n % 250));
        json!({"msg": format!("request {n}."), "user": user, "client": client, "version": version}).to_string()
    };
    let lines: Vec<_> = (0..1200).map(|n| (2000 * n, request(n))).collect();
    let lines: Vec<_> = lines.iter().map(|(age, text)| (*age, text.as_str())).collect();
    server.push(&[("app", "web")], &lines).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query=request", server.url())).await?;
    browser.shows("#summary", "of 1\u{202f}200 lines").await?;
    Ok((server, browser))
}

#[tokio::test(flavor = "multi_thread")]
async fn chosen_columns_are_in_the_table_the_link_and_the_csv() -> Result<()> {
    let (_server, browser) = requests().await?;
    browser.click("#views button", "Table").await?;
    browser.click("#heads button[aria-label='Remove column client']", "×").await?;
    browser.click("#add-column", "Add column").await?;
    browser.write("version").await?;
    browser.press(Key::Enter).await?;
    let first = "[...document.querySelectorAll('#lines li:first-child .cell')].map((cell) => cell.innerText).join()";
    browser.until(&format!("{first} === 'ann,request 0.,2.4.0'")).await?;
    let lefts = |row| {
        format!("[...document.querySelectorAll('{row} .cell')].map((c) => Math.round(c.getBoundingClientRect().x))")
    };
    ensure!(browser.value(&lefts("#heads")).await? == browser.value(&lefts("#lines li:first-child")).await?);

    browser.keep_downloads().await?;
    browser.click_in_menu("#download", "Download").await?;
    browser.click(".panel button", "the columns as CSV").await?;
    let csv = browser.until("window.downloaded ?? null").await?;
    let rows: Vec<&str> = csv.as_str().context("a file")?.lines().collect();
    ensure!(rows.len() == 1201 && rows[0] == r#""timestamp","detected_level","user","msg","version""#, "{}", rows[0]);
    ensure!(rows[1].ends_with(r#"Z,"unknown","'=1+1","request 1199.","'2.4.0""#), "{}", rows[1]);

    browser.click_in_menu("#link", "Copy link").await?;
    browser.open(browser.until("window.copied ?? null").await?.as_str().context("a link")?).await?;
    browser.until(&format!("{first} === 'ann,request 0.,2.4.0'")).await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn any_field_splits_the_chart_above_the_lines() -> Result<()> {
    let (_server, browser) = requests().await?;
    browser.click("#lines .line", "request 0.").await?;
    browser.click(".details button[aria-label='Count by client']", "Count by").await?;
    // The field has more values than a graph may have series.
    browser.shows("#levels button", "other (1.19k)").await?;
    browser.shows("#lines .text", "request 0.").await?;
    browser.has_query("request").await?;
    browser.click("#split", "By client").await?;
    browser.click(".panel li", "user").await?;
    browser.shows("#levels button", "bob (400)").await?;
    browser.until("location.search.includes('split=user') && document.querySelector('#chart rect.c2')").await?;
    browser.click("#levels button", "bob").await?;
    browser.shows("#summary", "400 lines").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drag_over_the_chart_shows_what_is_different() -> Result<()> {
    let (_server, browser) = requests().await?;
    browser.until("document.querySelector('#chart rect:not(.band)')").await?;
    // The chart is an hour wide.
    let ago = |minutes: i64| (16 + 1248 * (60 - minutes) / 60, 150);
    browser.drag(ago(22), ago(18)).await?;
    browser.shows("#contrast tbody tr", "2.4.1").await?;
    browser.shows("#contrast p", "in the rest of the chart").await?;
    browser.shows("#wider", "Back to Last 1 hour").await?;
    browser.click("#contrast button[aria-label='Filter for version 2.4.1']", "Filter for").await?;
    browser.shows(".chip.added", r#"version="2.4.1""#).await?;
    browser.has_query("request").await?;
    ensure!(browser.value("document.getElementById('contrast').hidden").await? == true);
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn oldest_first_loads_newer_lines_and_a_new_search_begins_at_the_top() -> Result<()> {
    let (_server, browser) = requests().await?;
    browser.click_in_menu("#order", "Oldest first").await?;
    browser.shows("#lines li:first-child", "request 1199.").await?;
    let at_end = "document.getElementById('end').innerText.startsWith('No newer')";
    browser.until(&format!("scrollTo(0, document.body.scrollHeight), {at_end}")).await?;
    browser.shows("#summary", "1\u{202f}200 lines").await?;
    browser.search("request -user:ann").await?;
    browser.shows("#summary", "Oldest 500 of 800 lines").await?;
    ensure!(browser.value("scrollY").await? == 0);
    ensure!(browser.value("document.getElementById('end').innerText").await? == "", "further lines were asked for");
    browser.shows("#lines li:first-child", "request 1199.").await
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_keep_their_names_in_any_script() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let order = |n| {
        if n % 5 == 0 { r#"{"지역":"부산","결과":"실패"}"# } else { r#"{"지역":"서울","결과":"성공"}"# }
    };
    server.push(&[("app", "shop")], &Vec::from_iter((0..50).map(|n| (2000 * n, order(n))))).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query=%7Bapp%3D%22shop%22%7D", server.url())).await?;
    browser.shows("#fields summary", "지역").await?;
    browser.click("#lines .line", "부산").await?;
    browser.click(".details button[aria-label='Count by 지역']", "Count by").await?;
    browser.shows("#levels button", "서울 (40)").await?;
    browser.click("#levels button", "부산 (10)").await?;
    browser.shows("#summary", "10 lines").await?;

    browser.click(".chip.added button", "×").await?;

    // Only the new lines have this value, so the click waits for them.
    browser.search("결과:성공").await?;
    browser.shows("#became", "결과:성공").await?;
    browser.click("#lines .line", "서울").await?;
    browser.click(".details [aria-label='Top values of 지역']", "").await?;
    browser.shows("dialog", "서울\t40\t\n100.0%").await?;
    browser.click("dialog button", "Filter for").await?;
    browser.shows(".chip.added", r#"지역="서울""#).await?;
    browser.has_no_problems().await
}
