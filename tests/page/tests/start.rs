//! The start page's answer to "what changed?", on a clock that only the test moves.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use skald_page_tests::{Browser, Skald};

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;

/// The page's first time, 2025-03-05 12:00:17.500 UTC.
const NOW_MS: i64 = 1_741_176_017_500;

/// `passMinute()` waits until the page sleeps, and wakes it a minute later. `asked` has the requests, of which those that
/// match `window.broken` fail.
const SCRIPT: &str = "let [time, isHidden] = [NOW_MS, false];
    const [header, send, later, sleepers] = [Headers.prototype.get, fetch, setTimeout, []];
    Date.now = () => time;
    Headers.prototype.get = function (name) { return name === 'date' ? null : header.call(this, name); };
    window.setTimeout = (wake, ms) => (ms === 60e3 ? sleepers.push(wake) : later(wake, ms));
    window.passMinute = async () => {
        while (!sleepers.length) await new Promise((done) => later(done, 10));
        time += 60e3;
        sleepers.splice(0).forEach((wake) => wake());
        await new Promise((done) => later(done));
    };
    Object.defineProperty(document, 'hidden', { get: () => isHidden });
    window.hide = (is) => { isHidden = is; document.dispatchEvent(new Event('visibilitychange')); };
    window.asked = [];
    window.comparisons = () => asked.filter((it) => it.includes('baseline_start')).length;
    window.fetch = async (address, options) => {
        asked.push(decodeURIComponent(address));
        return window.broken?.test(asked.at(-1)) ? new Response('too much', { status: 400 }) : send(address, options);
    };";

async fn site() -> Result<(Skald, Browser)> {
    let (server, browser) = (Skald::start(&[]).await?, Browser::start(1440, 900).await?);
    let source = SCRIPT.replace("NOW_MS", &NOW_MS.to_string());
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({"source": source})).await?;
    Ok((server, browser))
}

/// Pushes a line for each age in milliseconds. `#` stands for the number of the line.
async fn push(server: &Skald, app: &str, ages: impl IntoIterator<Item = i64>, text: &str) -> Result<()> {
    let line = |(number, age_ms): (usize, i64)| {
        json!([((NOW_MS - age_ms) * 1_000_000).to_string(), text.replace('#', &number.to_string())])
    };
    server.push_values(app, &Vec::from_iter(ages.into_iter().enumerate().map(line))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn new_error_messages_open_their_lines_and_follow_the_present() -> Result<()> {
    let (server, browser) = site().await?;
    let steady = || (1..2 * HOUR_MS).step_by(30_000);
    push(&server, "pay", steady(), "ERROR request # failed (Card declined)").await?;
    push(&server, "pay", 1000..1020, "ERROR request # failed (Database unreachable)").await?;
    push(&server, "pay", 2000..2030, "INFO a new message that is no error").await?;
    push(&server, "mail", steady(), "ERROR mailbox # is full").await?;
    push(&server, "quiet", steady(), "INFO all is well").await?;
    browser.open(&server.url()).await?;
    browser.shows("#failing tbody tr:last-child", "None").await?;
    browser.lists("#failing td:nth-child(-n + 3)", &["pay", "140", "+17%", "mail", "120", "0%"]).await?;
    browser.lists("#failing li mark", &["20"]).await?;
    browser.click("#failing li button", "Database unreachable").await?;
    browser.shows("#summary", "20 lines").await?;
    browser.click("#home", "").await?;
    browser.shows("#failing tbody tr:last-child", "None").await?;
    ensure!(browser.value("comparisons()").await? == 2, "messages are loaded twice in a minute");

    // An update keeps the focus, and a refusal stays in its row.
    let long = format!("ERROR {}certificate # has expired", "mailbox is full, ".repeat(5));
    push(&server, "mail", -1040..-1000, &long).await?;
    browser.run("document.querySelector('.volumes button[title=quiet]').focus();").await?;
    browser.run("window.broken = /patterns.*\"pay\"/; await passMinute();").await?;
    browser
        .shows("#failing tbody tr:first-child li", "… is full, mailbox is full, mailbox is full, certificate")
        .await?;
    browser.shows("#failing tbody tr:last-child .problem", "too much").await?;
    browser.lists("#failing td:nth-child(-n + 2)", &["mail", "158", "pay", "138"]).await?;
    ensure!(browser.value("document.activeElement.title").await? == "quiet", "the focus is lost");
    ensure!(browser.value("comparisons()").await? == 4, "not one request for each service");

    push(&server, "late", [-MINUTE_MS], "ERROR at last").await?;
    let script = "const updates = () => asked.filter((it) => it.includes('/labels')).length;
        const before = updates(); hide(true); await passMinute(); return updates() - before;";
    ensure!(browser.run(script).await? == 0, "a hidden tab is updated");
    browser.run("window.broken = null; hide(false);").await?;
    browser.shows(".volumes", "late").await?;
    browser.shows("#failing li", "Database unreachable").await?;
    browser.click("#failing button", "late").await?;
    browser.shows("#summary", "1 line").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn services_and_messages_that_are_left_out_are_counted() -> Result<()> {
    let (server, browser) = site().await?;
    for lines in 1..=8 {
        push(&server, &format!("s{lines}"), 1..=lines, "ERROR it broke").await?;
    }
    browser.open(&server.url()).await?;
    browser.shows("#failing tbody tr:nth-child(8)", "s1").await?;
    ensure!(browser.value("failing.innerText.includes('Show more')").await? == false, "eight are all");

    for text in ["disk # is full", "no route to host", "bad token for user # today", "timeout", "a b c d e f g"] {
        push(&server, "many", 1..=12, &format!("ERROR {text}")).await?;
    }
    push(&server, "s9", 1..=9, "ERROR it broke").await?;
    push(&server, "s10", 1..=10, "ERROR it broke").await?;
    browser.open(&server.url()).await?;
    browser.shows("#failing", "11 services have errors. These 8 have the most.").await?;
    browser.shows("#failing tbody tr:nth-child(8) li", "it broke").await?;
    ensure!(browser.value("comparisons()").await? == 8, "messages are loaded for services that are not listed");
    browser.click("#failing button", "Show more").await?;
    browser.shows("#failing tbody tr:nth-child(11) li", "it broke").await?;
    ensure!(browser.value("comparisons()").await? == 11, "messages are loaded again");
    ensure!(browser.value("failing.innerText.includes('Show more')").await? == false, "eleven are all");
    browser.click("#failing button", "and 2 more").await?;
    browser.shows("#patterns", "5 patterns").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_on_the_ends_of_the_range_count_as_in_a_search() -> Result<()> {
    let (server, browser) = site().await?;
    // The ranges begin within a minute or with one, and each has a service for every set of these times.
    for (hour, past_ms) in [(1, 0), (3, 17_500)] {
        let to = NOW_MS - hour * HOUR_MS - past_ms;
        let from = to - HOUR_MS;
        let times_ns = [from * 1_000_000 - 1, from * 1_000_000, to * 1_000_000 - 1, to * 1_000_000];
        let mut expect = serde_json::Map::new();
        for set in 1..16_usize {
            let own = (0..4).filter(|at| set >> at & 1 == 1);
            let values: Vec<Value> = own.map(|at| json!([times_ns[at].to_string(), "ERROR 1234"])).collect();
            server.push_values(&format!("s{hour}-{set}"), &values).await?;
            let sides: Vec<_> =
                [(2, "left"), (4, "right")].iter().filter(|it| set & it.0 != 0).map(|it| it.1).collect();
            if !sides.is_empty() {
                let lines = sides.len();
                expect.insert(format!("s{hour}-{set}"), json!([lines.to_string(), sides, format!("{lines}0 B")]));
            }
        }
        browser.open(&format!("{}/?from={from}&to={to}", server.url())).await?;
        browser.click("#failing button", "Show more").await?;
        browser.until("document.querySelectorAll('#failing svg').length === 12").await?;
        let script = "return Object.fromEntries([...document.querySelectorAll('.volumes button')].map((value) => {
            const row = [...failing.querySelectorAll('tr')].find((it) => it.cells[0].innerText === value.title);
            const sides = [...row.querySelectorAll('rect')].map((bar) => (bar.x.baseVal.value < 75 ? 'left' : 'right'));
            return [value.title, [row.cells[1].innerText, sides, value.lastChild.innerText]];
        }));";
        let shown = browser.run(script).await?;
        ensure!(shown == Value::Object(expect), "{shown}");
    }
    browser.has_no_problems().await
}
