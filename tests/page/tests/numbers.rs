//! Metric queries.

use anyhow::{Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};

use crate::times::{HOUR_MS, MINUTE_MS, NOW_MS, Site};

/// Moves the pointer over the chart, and returns each tooltip's times in milliseconds and its first value.
const TOOLTIPS: &str = "const figure = document.querySelector('#metric .figure');
    return Array.from({ length: 40 }, (_, at) => {
        figure.dispatchEvent(new PointerEvent('pointermove', { clientX: 37 * at }));
        const [when, value] = texts('#metric .tip > *');
        const [from, to] = when.split(' – ');
        const ends = [from, to.includes(' ') ? to : from.slice(0, 11) + to].map((text) => Date.parse(text + 'Z'));
        return [...ends, parseInt(value)];
    });";

#[tokio::test(flavor = "multi_thread")]
async fn lines_are_counted_by_a_field_and_shown_as_curves_bars_and_a_table() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines: Vec<_> = (0..30).map(|n| (n * 60_000, if n % 3 == 0 { "status=500" } else { "status=200" })).collect();
    server.push(&[("app", "a")], &lines).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query={{app%3D\"a\"}}", server.url())).await?;
    browser.shows("#lines .line", "status=200").await?;
    browser.search("sum by (status) (count_over_time({app=`a`} | logfmt [$__auto]))").await?;
    browser.shows(".legend button", "status=\"500\"").await?;
    browser.shows("#summary", "2 series").await?;
    browser.until("document.querySelectorAll('#metric .curve').length === 2").await?;
    // A step without lines counts 0, so each curve is in one piece.
    browser
        .until(
            "[...document.querySelectorAll('#metric .curve')].every((c) => c.getAttribute('d').lastIndexOf('M') === 0)",
        )
        .await?;
    browser.keep_downloads().await?;
    browser.click_in_menu("#download", "Download").await?;
    browser.click(".panel button", "series as CSV").await?;
    browser
        .until(r#"window.downloaded?.startsWith('timestamp,"status=""200""","status=""500"""\r\n') ?? false"#)
        .await?;
    browser.click("#metric .choice button", "Bars").await?;
    browser.until("document.querySelectorAll('#metric rect').length >= 30").await?;
    browser.click("#metric .choice button", "Table").await?;
    browser.shows("#metric tbody tr", "status=\"200\"").await?;
    ensure!(browser.value("location.search.includes('view=table')").await? == true, "the address does not say so");
    browser.click_in_menu("#cost", "Cost").await?;
    browser.shows(".explanation", "rows offered").await?;
    browser.press(Key::Escape).await?;

    browser.click("#metric .choice button", "Lines").await?;
    browser.shows(".legend button", "status").await?;
    browser.drag((500, 250), (900, 250)).await?;
    browser.shows("#wider", "Back to Last 1 hour").await?;
    browser.shows("#summary", "series").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tooltip_names_the_times_whose_lines_it_counts() -> Result<()> {
    let site = Site::start().await?;
    let mut random = StdRng::seed_from_u64(1);
    // Whole seconds before the page's time are on no end of a window.
    let ages: Vec<_> = (0..2000).map(|_| random.random_range(0..20 * 3600) * 1000).collect();
    site.push("a", ages.clone(), "line #", json!({})).await?;
    let mut cases = vec![(("17h", 600), ("1m", 60), ("", 0)), (("1h", 30), ("5m", 300), ("", 0))];
    let ranges = [("1h", 30), ("6h", 300), ("17h", 600)];
    let windows = [("20s", 20), ("1m30s", 90), ("10m", 600), ("1h", 3600)];
    for offset in [("offset 1h", 3600), ("OFFSET 1.5m", 90), ("offset -2m", -120), ("# offset 1h\n", 0)] {
        cases.push((ranges[random.random_range(0..3)], windows[random.random_range(0..4)], offset));
    }
    for ((range, step), (window, length), (offset, shift)) in cases {
        let query = format!("sum(count_over_time({{app=`a`}} != `[9m]` [{window}] {offset}))");
        site.open(&query, &format!("from=now-{range}")).await?;
        site.has("#metric .unit", &[&format!("Lines per {window}")]).await?;
        let tooltips: Vec<(i64, i64, usize)> = serde_json::from_value(site.browser.run(TOOLTIPS).await?)?;
        for (from, to, value) in tooltips {
            let lines = ages.iter().filter(|age| (from..to).contains(&(NOW_MS - *age))).count();
            let is_window = to - from == 1000 * length && (to / 1000 + shift) % step == 0;
            ensure!(is_window && value == lines, "{query}: {value} from {from} to {to}, which has {lines} lines");
        }
        site.holds(&format!("texts('.note').length === {}", usize::from(length < step))).await?;
    }
    site.open("sum(rate({app=`a`}[1m])) / sum(rate({app=`a`}[1h]))", "from=now-17h").await?;
    site.browser.shows(".note", "The window of 1m is shorter than the step of 10m, so it skips 90%").await?;
    site.browser.click(".note button", "Use the step as the window").await?;
    site.browser.has_query("sum(rate({app=`a`}[$__auto])) / sum(rate({app=`a`}[1h]))").await?;
    site.has(".note", &[]).await?;
    site.browser.run(TOOLTIPS).await?;
    site.has(".tip b", &["2025-03-05 11:50 – 12:00 and 2025-03-05 11:00 – 12:00"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ranking_for_each_step_says_so_and_has_no_old_last_value() -> Result<()> {
    let site = Site::start().await?;
    for (app, interval) in [("a", 3000), ("b", 10_000)] {
        site.push(app, (0..HOUR_MS).step_by(interval), "tick #", json!({})).await?;
    }
    site.push("burst", (0..200).map(|n| 25 * MINUTE_MS + n), "burst #", json!({})).await?;
    let counts = "sum by (app) (count_over_time({app=~`.+`}[$__auto]))";
    let rows = ["app=\"a\"\t10\t10\t10\t10", "app=\"b\"\t3\t3*\t3*\t3*", "app=\"burst\"\t–\t200*\t200*\t200*"];
    for (name, view) in [("approx_topk", "lines"), ("topk", "table")] {
        site.open(&format!("{name}(2, {counts})"), &format!("view={view}")).await?;
        site.has("#metric tbody tr", &rows).await?;
        site.browser.shows(".note", &format!("{name} chooses its 2 series for each step, so 3 appear")).await?;
    }
    site.browser.click(".note button", "Rank over the whole range").await?;
    site.has("#metric td", &["app=\"a\"", "1\u{202f}199", "app=\"b\"", "359"]).await?;
    site.has(".note", &[]).await?;
    site.open(&format!("topk(1, {counts})"), "").await?;
    site.browser.click(".note button", "Show all series").await?;
    site.browser.has_query(counts).await?;
    site.open(&format!("sum(bottomk by (app) (1, {counts}))"), "").await?;
    site.browser.shows(".note", "bottomk chooses its series for each step.").await?;

    // Without a ranking too, a series that has ended has no last value.
    site.open("max(count_over_time({app=`burst`}[$__auto]))", "view=table").await?;
    site.has("#metric td", &["value", "–", "200*", "200*", "200*"]).await?;
    site.open(&format!("topk(3, {counts})"), "").await?;
    site.has(".legend tr:last-child td:nth-child(-n + 2)", &["app=\"burst\"", "0"]).await?;
    site.has(".note", &[]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_summary_that_lacks_the_steps_without_lines_is_marked() -> Result<()> {
    let site = Site::start().await?;
    site.push("a", (0..HOUR_MS).step_by(30_000), "took=4", json!({})).await?;
    site.push("burst", (0..9).map(|n| 25 * MINUTE_MS + n), "took=9", json!({})).await?;
    for function in ["count_over_time", "rate", "bytes_over_time", "bytes_rate"] {
        let lines = format!("{function}({{app=~`.+`}}[$__auto])");
        let by_app = format!("sum by (app) ({lines})");
        for query in [
            format!("{by_app} / on () group_left sum({lines})"),
            format!("{by_app} > 0"),
            format!("sort_desc(topk(2, {by_app}))"),
        ] {
            site.open(&query, "view=table").await?;
            site.has("#metric td:first-child", &["app=\"a\"", "app=\"burst\""]).await?;
            site.holds("texts('#metric td:nth-child(3)').map((mean) => mean.endsWith('*')).join() === 'false,true'")
                .await?;
        }
    }
    // A step without lines has no duration that could change the mean.
    site.open("avg_over_time({app=~`.+`} | logfmt | unwrap took [$__auto]) by (app)", "view=table").await?;
    site.has("#metric td:nth-child(3)", &["9", "4"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_division_by_zero_is_marked() -> Result<()> {
    let site = Site::start().await?;
    // Each step has one line. That of the 20th minute has no requests, and that of the 40th neither errors.
    let ages = || (0..HOUR_MS).step_by(30_000);
    let (outage, idle) = (20 * MINUTE_MS, 40 * MINUTE_MS);
    site.push("a", ages().filter(|age| ![outage, idle].contains(age)), "errors=1 requests=4", json!({})).await?;
    site.push("a", [outage], "errors=10 requests=0", json!({})).await?;
    site.push("a", [idle], "errors=0 requests=0", json!({})).await?;
    let sum = |filter: &str, name: &str| {
        format!("sum by (app) (sum_over_time({{app=`a`}} {filter} | logfmt | unwrap {name} [$__auto]))")
    };
    let (errors, zero, absent) = (sum("", "errors"), sum("", "requests"), sum("!= `requests=0`", "requests"));
    for (query, values, marks) in [
        (format!("{errors} / {zero}"), ["0.25*", "∞"], 2),
        (format!("{errors} / on (app) group_left {absent} * 100"), ["25*", "∞"], 1),
        (format!("1 - ({errors} # why\n / {absent})"), ["-∞", "0.75*"], 1),
        (format!("max({errors} / {zero})"), ["0.25*", "0.25*"], 2),
        (format!("{errors} ^ 400"), ["0*", "∞"], 1),
        (format!("{errors} / {absent}"), ["0.25*", "∞"], 1),
    ] {
        site.open(&query, "").await?;
        site.has(".legend td:nth-child(n + 4)", &values).await?;
        site.holds(&format!("texts('.off-scale').length === {marks} && texts('.note').length === 1")).await?;
    }
    site.has(".legend td:nth-child(3)", &["0.25*"]).await?;
    site.browser.shows(".note", "1 value is infinite (∞): the divisor is 0 or has no lines.").await?;
    site.browser.click(".note button", "Show both sides").await?;
    site.has(".legend td:last-child", &["4", "10"]).await?;
    site.open(&format!("{errors} / {}", sum("|= `nothing`", "requests")).replace("auto", "range"), "").await?;
    site.has("#metric td", &["app=\"a\"", "∞"]).await?;
    site.browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn estimates_are_marked() -> Result<()> {
    let site = Site::start().await?;
    site.push("many", MINUTE_MS..MINUTE_MS + 5000, "n=# kind=one", json!({})).await?;
    site.push("few", MINUTE_MS..MINUTE_MS + 30, "n=#", json!({})).await?;
    site.push("few", [MINUTE_MS], "other=1", json!({})).await?;
    site.open("{app=`many`}", "").await?;
    site.browser.shows("#fields summary[title=n]", "≈").await?;
    site.open("{app=`few`}", "").await?;
    site.has("#fields summary[title=n] small", &["30 values"]).await?;

    let marks = |marks: &str| format!("texts('.totals .share').map((text) => text[0] === '≈').join() === '{marks}'");
    site.open("count_over_time({app=~`.+`} | logfmt | __distinct__=`n by (app)` [$__range]) / 1000", "").await?;
    site.holds(&marks("true,true")).await?;
    for rest in ["| logfmt [$__range]) by (app)", "[$__range] | logfmt) without (kind)", "| logfmt n [$__range])"] {
        site.open(&format!("approx_count_distinct(n, {{app=~`.+`}} {rest}"), "").await?;
        site.holds(&marks("true,false")).await?;
        site.holds("live.disabled").await?;
        site.browser.click(".note button", "Count exactly").await?;
        site.has(".totals .share", &["5\u{202f}000", "30"]).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn units_come_from_functions_and_the_chart_fills_the_window() -> Result<()> {
    let site = Site::start().await?;
    site.push("a", (0..HOUR_MS).step_by(30_000), "took=250ms", json!({})).await?;
    site.open("max(max_over_time({app=`a`} | logfmt | unwrap duration(took) [$__auto]))", "").await?;
    site.has(".legend td", &["value", "250 ms", "250 ms", "250 ms", "250 ms"]).await?;
    site.browser.shows("#metric .unit", "Seconds").await?;
    site.holds("texts('#metric .value').includes('200 ms')").await?;
    for (width, height) in [(1440, 1100), (390, 700)] {
        let window = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        site.browser.devtools("Emulation.setDeviceMetricsOverride", window).await?;
        let (page, chart) = ("document.documentElement", "document.querySelector('.figure').offsetHeight");
        site.holds(&format!("{page}.scrollWidth === {width} && {page}.scrollHeight === {height}")).await?;
        site.holds(&format!("{chart} > {height} - 420 && {chart} < {height} - 200")).await?;
    }

    let ranges = [
        ("count_over_time({a=`b`} |= `| unwrap bytes(x)` [5m])", "Lines per 5m"),
        ("rate({a=`b`}[5m])", "Lines per second"),
        ("bytes_over_time({a=`b`}[1h])", "Bytes per 1h"),
        ("bytes_rate({a=`b`}[5m])", "Bytes per second"),
        ("rate({a=`b`} | unwrap bytes(size) [5m])", "Bytes per second"),
        ("rate({a=`b`} | unwrap bytes [5m])", "Per second"),
        ("quantile_over_time(0.9, {a=`b`}[5m] | unwrap duration_seconds(x)) by (a)", "Seconds"),
        ("avg_over_time({a=`b`} | unwrap duration [5m])", ""),
        ("max_over_time({a=`b`} | unwrap took_seconds [5m])", ""),
        ("stdvar_over_time({a=`b`} | unwrap duration(x) [5m])", ""),
        ("absent_over_time({a=`b`}[5m])", ""),
        ("approx_count_distinct(x, {a=`b`}[5m]) by ()", "Distinct values per 5m"),
    ];
    let keeping = [
        "sum by (a, b) (X)",
        "topk(3, X)",
        "label_replace(X, `a`, `b`, ``, ``)",
        "(X) > 5",
        "X or vector(0)",
        "X - on (a) X",
        "X unless count(X)",
    ];
    let losing = ["X * 1000", "X / X", "X > bool 5", "stdvar(X)", "X + count(X)"];
    let mut cases = Vec::new();
    for (range, unit) in ranges {
        cases.extend(keeping.map(|outer| (outer.replace('X', range), unit)));
        cases.extend(losing.map(|outer| (outer.replace('X', range), "")));
    }
    let script = format!(
        "return import('/assets/base/units.js').then(({{ titleOf, unitOf }}) =>
            {}.filter(([query, unit]) => titleOf(unitOf(query)) !== unit));",
        json!(cases)
    );
    let wrong = site.browser.run(&script).await?;
    ensure!(wrong == json!([]), "{wrong:#}");
    Ok(())
}
