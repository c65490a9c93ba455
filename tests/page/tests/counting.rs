//! The times that numbers cover: the days of the chart, the list of fields, and saved searches.

use anyhow::{Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald, now};

use crate::first_hour::save_as;

const HOUR_MS: i64 = 3_600_000;

/// 2025-10-29 00:00 UTC. Four days later, New York has a day of 25 hours.
const AUTUMN_MS: i64 = 1_761_696_000_000;

/// 2025-03-05 00:00 UTC. Four days later, New York has a day of 23 hours.
const SPRING_MS: i64 = 1_741_132_800_000;

#[tokio::test(flavor = "multi_thread")]
async fn days_begin_at_local_midnight_and_add_up() -> Result<()> {
    let server = Skald::start(&[]).await?;
    // A line in the middle of each quarter of an hour.
    for start_ms in [SPRING_MS, AUTUMN_MS] {
        let age_ms = now() / 1_000_000 - start_ms - HOUR_MS / 8;
        let lines: Vec<_> = (0..8 * 96).map(|quarter| (age_ms - quarter * HOUR_MS / 4, "tick")).collect();
        server.push(&[("app", "clock")], &lines).await?;
    }
    let browser = Browser::start(1440, 900).await?;
    for (zone, start_ms, expect) in [
        ("Asia/Seoul", AUTUMN_MS, [60, 96, 96, 96, 96, 96, 96, 96, 36]),
        ("Asia/Kathmandu", AUTUMN_MS, [73, 96, 96, 96, 96, 96, 96, 96, 23]),
        ("America/New_York", AUTUMN_MS, [16, 96, 96, 96, 96, 100, 96, 96, 76]),
        ("America/New_York", SPRING_MS, [20, 96, 96, 96, 96, 92, 96, 96, 80]),
    ] {
        browser.devtools("Emulation.setTimezoneOverride", json!({"timezoneId": zone})).await?;
        let end_ms = start_ms + 8 * 24 * HOUR_MS;
        browser.open(&format!("{}/?query=tick&from={start_ms}&to={end_ms}", server.url())).await?;
        browser.shows("#levels", "unknown 768").await?;
        browser.shows("#lines time", "2025-").await?;
        let script = format!(
            "const counts = await import(document.querySelector('script[type=module]').src.replace('main', 'api/counts'));
            const span = {{ from: {start_ms}, to: {end_ms} }};
            const bars = await counts.countTrend('{{app=`clock`}}', span, 10, new AbortController().signal);
            return bars.map(({{ from, total }}) => [new Date(from).toTimeString().slice(0, 5), total]);"
        );
        let bars = browser.run(&script).await?;
        ensure!(bars == json!(expect.map(|lines| ("00:00", lines))), "{zone}: {bars}");
    }
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bar_counts_the_lines_that_it_opens() -> Result<()> {
    let server = Skald::start(&[]).await?;
    // Lines exactly on the boundaries of bars, and one before the search but within its first bar.
    let minutes = [1, 10, 10, 10, 10, 60, 60, 600];
    let line = |(n, minute): (usize, &i64)| {
        json!([((SPRING_MS + minute * 60_000) * 1_000_000).to_string(), format!("tick {n}")])
    };
    let values: Vec<_> = minutes.iter().enumerate().map(line).collect();
    server.push_values("clock", &values).await?;
    let browser = Browser::start(1440, 900).await?;
    browser.devtools("Emulation.setTimezoneOverride", json!({"timezoneId": "UTC"})).await?;
    // The bars are hours.
    let (from, to) = (SPRING_MS + 10 * 60_000, SPRING_MS + 96 * HOUR_MS);
    for (query, bar, expect) in [("tick", 0, "4 lines"), ("{app=`clock`}", 1, "2 lines"), ("tick", 10, "1 line")] {
        browser.open(&format!("{}/?query={query}&from={from}&to={to}", server.url())).await?;
        browser.shows("#levels", "unknown 7").await?;
        let keys = format!(
            "const chart = document.getElementById('chart');
            window.pressInChart = (key) => chart.dispatchEvent(new KeyboardEvent('keydown', {{ key }}));
            ['Home', ...Array({bar}).fill('ArrowRight')].forEach(pressInChart);"
        );
        browser.run(&keys).await?;
        browser.shows("#chart .tip", &format!("unknown: {expect}")).await?;
        browser.run("pressInChart('Enter');").await?;
        browser.shows("#summary", &format!("{expect} ")).await?;
    }
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fields_of_a_slow_search_say_which_part_they_cover() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines: Vec<_> = (0..40).map(|n| format!("failed client=c{n}")).collect();
    let earlier = lines.iter().map(|line| (5 * HOUR_MS, line.as_str()));
    server.push(&[("app", "shop")], &earlier.chain([(0, "failed client=c0")]).collect::<Vec<_>>()).await?;
    let browser = Browser::start(1440, 900).await?;
    browser.open(&format!("{}/?from=now-24h", server.url())).await?;
    // With this clock, every search is slow.
    browser.run("const real = performance.now.bind(performance); let ahead = 0; performance.now = () => real() + (ahead += 2000);").await?;
    browser.search("failed").await?;
    browser.shows("#fields .scope", "In a part of the time range").await?;
    browser.shows("#fields summary[title=client]", "1 value").await?;
    browser.click("#fields button", "Use the whole range").await?;
    browser.shows("#fields summary[title=client]", "40 values").await?;
    browser.shows("#fields .scope", "In the whole time range").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saved_search_keeps_its_time_range_on_request() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push(&[("app", "old")], &[(now() / 1_000_000 - SPRING_MS - HOUR_MS, "결제 실패")]).await?;
    let browser = Browser::start(1440, 900).await?;
    browser.open(&format!("{}/?from={SPRING_MS}&to={}", server.url(), SPRING_MS + 2 * HOUR_MS)).await?;
    browser.shows(".volumes", "old").await?;

    // The Enter that ends a syllable runs nothing.
    browser.devtools("Input.imeSetComposition", json!({"text": "실", "selectionStart": 1, "selectionEnd": 1})).await?;
    browser.press(Key::Enter).await?;
    ensure!(browser.value("location.search.includes('query')").await? == false, "the search has run");
    browser.devtools("Input.insertText", json!({"text": "실패"})).await?;
    browser.press(Key::Enter).await?;
    browser.shows("#summary", "1 line ").await?;

    browser.click("#save", "").await?;
    save_as(&browser, "With its range").await?;
    browser.press(Key::Escape).await?;
    browser.open(&format!("{}/?query=실패&from=now-900d", server.url())).await?;
    browser.click("#save", "").await?;
    save_as(&browser, "Without").await?;

    browser.open(&server.url()).await?;
    browser.shows("#saved tbody tr:last-child", "Last 1 hour").await?;
    browser.shows("#saved tbody tr:last-child td:nth-child(2)", "0").await?;
    browser.shows("#saved tbody tr:first-child td:nth-child(2)", "1").await?;
    browser.click("#saved button", "With its range").await?;
    browser.shows("#lines", "결제 실패").await?;
    browser.has_no_problems().await
}
