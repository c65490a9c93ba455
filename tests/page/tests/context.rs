//! The order and the identity of lines: in the list, in their context, and in links.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_page_tests::{Browser, Skald};

/// 2025-03-05 00:00 UTC.
const START_S: i64 = 1_741_132_800;
const DAY_S: i64 = 86_400;

const AROUND: &str = "dialog[open] li > span";

fn at(second: i64, text: &str, metadata: &Value) -> Value {
    json!([format!("{}000000000", START_S + second), text, metadata])
}

async fn open(browser: &Browser, server: &Skald, query: &str) -> Result<()> {
    browser.open(&format!("{}/?from={START_S}000&to={}000", server.url(), START_S + 3600)).await?;
    browser.search(query).await
}

async fn show_context(browser: &Browser, line: &str) -> Result<()> {
    browser.click("#lines .line", line).await?;
    browser.click(".actions button", "Show context").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_context_has_every_line_in_the_order_of_the_list() -> Result<()> {
    let (server, browser, none) = (Skald::start(&[]).await?, Browser::start(1280, 900).await?, json!({}));
    browser.devtools("Emulation.setTimezoneOverride", json!({"timezoneId": "UTC"})).await?;

    // A stack trace, beside the lines of another pod and of a stream with one more label.
    let pod = |name| json!({"pod": name});
    let mut trace: Vec<_> =
        (0..).zip([1, 2, 2, 2, 2, 2, 3]).map(|(n, s)| at(s, &format!("n=C{n}"), &pod("a"))).collect();
    trace.push(at(2, "other pod", &pod("b")));
    server.push_values("trace", &trace).await?;
    server
        .push_streams(&[json!({"stream": {"app": "trace", "by": "x"}, "values": [at(2, "other", &pod("a"))]})])
        .await?;
    let expect: Vec<_> = (0..7).rev().map(|n| format!("n=C{n}")).collect();
    for query in ["{app=`trace`}", "{app=`trace`} | logfmt | line_format `is {{.n}}` | drop pod"] {
        open(&browser, &server, query).await?;
        show_context(&browser, "C3").await?;
        browser.lists(AROUND, &expect).await?;
        browser.lists("dialog [aria-current] > span", &["n=C3"]).await?;
    }
    browser.value("history.back()").await?;
    browser.until("!document.querySelector('dialog')").await?;

    // Timestamps of whole seconds, with more lines than a click adds or a request fetches.
    let texts: Vec<_> = (0..380).map(|n| format!("line {n}.")).collect();
    let second = |n: i64| if n < 260 { 0 } else { 1 + (n - 260) / 40 };
    server.push_values("busy", &Vec::from_iter((0..).zip(&texts).map(|(n, text)| at(second(n), text, &none)))).await?;
    open(&browser, &server, "{app=`busy`} |= `line 310.`").await?;
    show_context(&browser, "line 310.").await?;
    for (side, end) in [("older", "No older lines back to"), ("newer", "No newer lines up to")] {
        let step = format!(
            "((side) => side?.innerText.includes('{end}') || (side?.querySelector('button').click() ?? false))\
             (document.querySelector('.further.{side}'))"
        );
        browser.until(&step).await?;
    }
    browser.lists(AROUND, &Vec::from_iter(texts.iter().rev())).await?;

    let days = [-40, -2, 0].map(|day| at(day * DAY_S + 60, &format!("day {day}"), &none));
    server.push_values("daily", &days).await?;
    open(&browser, &server, "{app=`daily`}").await?;
    show_context(&browser, "day 0").await?;
    for until in ["2025-03-04 00:01", "2025-02-25 00:01"] {
        browser.shows(".further.older", &format!("No older lines back to {until}")).await?;
        browser.click(".further.older button", "Look further back").await?;
    }
    browser.lists(AROUND, &["day 0", "day -2", "day -40"]).await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_and_their_links_stay_apart() -> Result<()> {
    let (server, browser, none) = (Skald::start(&[]).await?, Browser::start(1280, 900).await?, json!({}));
    let alike: Vec<_> = (0..1800).map(|n| at(5, "same", &json!({"request": format!("r{n}.")}))).collect();
    server.push_values("alike", &alike).await?;
    open(&browser, &server, "{app=`alike`}").await?;
    browser.shows("#summary", "1\u{202f}800 lines").await?;
    browser.shows("#lines li:first-child", "r1799.").await?;
    browser.until("scrollTo(0, document.body.scrollHeight), document.body.innerText.includes('=r0.')").await?;
    browser.keep_downloads().await?;
    browser.click("#lines .line", "=r1.").await?;
    browser.click(".actions button", "Copy link to line").await?;
    browser.open(browser.until("window.copied ?? null").await?.as_str().context("a link")?).await?;
    browser.shows("#lines .open td", "r1.").await?;

    let paid = r#"{"time":"35ms","ts":"2025-03-05T00:00:01Z","l":"5","level":"info","msg":"paid","user":"ann"}"#;
    server.push_values("fields", &[at(1, paid, &none)]).await?;
    open(&browser, &server, "{app=`fields`}").await?;
    browser.lists("#lines .text", &["paid  time=35ms l=5 user=ann"]).await?;
    browser.search("{app=`fields`} | json | line_format `user={{.user}} took={{.time}}`").await?;
    browser.lists("#lines .text", &["user=ann took=35ms"]).await?;

    // Counts that are slow, and then fail, leave no bars of the search before.
    browser.until("document.querySelector('#chart rect.info')").await?;
    let script = "const real = fetch; const { promise, resolve } = Promise.withResolvers(); window.refuse = resolve;
        window.fetch = (url, options) => !url.search.includes('count_over_time') ? real(url, options)
          : promise.then(() => new Response('too busy', { status: 429 }));";
    browser.run(script).await?;
    browser.search("{app=`alike`}").await?;
    browser.shows("#lines", "same").await?;
    ensure!(browser.value("document.querySelector('#chart rect, #levels button')").await?.is_null(), "old counts");
    browser.value("refuse()").await?;
    browser.shows("#found .problem", "The lines could not be counted: too busy").await?;
    let script = "const send = fetch; window.fetch = async (url, options) =>
        String(url).includes('/reasons?') ? new Response('too busy', { status: 429 }) : send(url, options);";
    browser.run(script).await?;
    browser.search("{app=`absent`}").await?;
    browser.shows("#end", "The reasons could not be found: too busy").await?;

    links_of_release_1_3(&browser, &server).await?;
    browser.has_no_problems().await
}

async fn links_of_release_1_3(browser: &Browser, server: &Skald) -> Result<()> {
    let order = |n: i64| at(n, &format!("order {n} paid region={}", if n % 2 == 0 { "us" } else { "eu" }), &json!({}));
    server.push_values("shop", &Vec::from_iter((1..=8).map(order))).await?;
    for (link, summary, element, text) in [
        (
            "query=order+-eu&stages=%7C%3E+%22order+%3C_%3E+paid+%3C_%3E%22+%21%3E+%22order+4+%3C_%3E%22\
             &from=1741132800000&to=1741136400000",
            "3 lines",
            ".chip.added",
            r#"!> "order 4 <_>""#,
        ),
        (
            "query=%7Bapp%3D%22shop%22%7D+paid+region%3A%3Dus&from=1741132800000&to=1741132806001\
             &line=1741132806000000000-3q0c5r",
            "3 lines",
            "#lines .open .text",
            "order 6 paid",
        ),
        (
            "query=%7Bapp%3D%22shop%22%7D+%7C+logfmt+%7C+region%3D%22us%22&from=1741132800000&to=1741136400000\
             &columns=region%2Cline&order=oldest",
            "4 lines",
            "#lines li:first-child",
            "order 2 paid",
        ),
    ] {
        browser.open(&format!("{}/?{link}", server.url())).await?;
        browser.shows("#summary", summary).await?;
        browser.shows(element, text).await?;
    }
    Ok(())
}
