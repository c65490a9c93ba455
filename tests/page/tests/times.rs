//! Numbers and the times that they cover, on a page whose clock stands still in the middle of a step.

use anyhow::Result;
use serde_json::{Value, json};
use skald_page_tests::{Browser, Key, Skald};

pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;

/// The page's time, 2025-03-05 12:00:17.500 UTC. No line is later.
pub(crate) const NOW_MS: i64 = 1_741_176_017_500;

/// Stops the clock. Requests that match `window.broken` fail, and those that match `window.slow` are never answered.
const SCRIPT: &str = "Date.now = () => NOW_MS;
    const [header, send] = [Headers.prototype.get, fetch];
    Headers.prototype.get = function (name) { return name === 'date' ? null : header.call(this, name); };
    window.fetch = async (address, options) => {
        if (window.slow?.test(address)) await new Promise(() => {});
        return window.broken?.test(address) ? new Response('out of order', { status: 500 }) : send(address, options);
    };
    window.texts = (css) => [...document.querySelectorAll(css)].map((e) => e.innerText ?? e.textContent);";

pub(crate) struct Site {
    server: Skald,
    pub(crate) browser: Browser,
}

impl Site {
    pub(crate) async fn start() -> Result<Self> {
        let (server, browser) = (Skald::start(&[]).await?, Browser::start(1440, 900).await?);
        let source = SCRIPT.replace("NOW_MS", &NOW_MS.to_string());
        browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({"source": source})).await?;
        browser.devtools("Emulation.setTimezoneOverride", json!({"timezoneId": "UTC"})).await?;
        Ok(Self { server, browser })
    }

    /// Pushes a line for each age in milliseconds. `#` stands for the number of the line.
    pub(crate) async fn push(
        &self,
        app: &str,
        ages: impl IntoIterator<Item = i64>,
        text: &str,
        metadata: Value,
    ) -> Result<()> {
        let line = |(number, age_ms): (usize, i64)| {
            json!([((NOW_MS - age_ms) * 1_000_000).to_string(), text.replace('#', &number.to_string()), metadata])
        };
        self.server.push_values(app, &Vec::from_iter(ages.into_iter().enumerate().map(line))).await
    }

    pub(crate) async fn open(&self, query: &str, parameters: &str) -> Result<()> {
        let query: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
        self.browser.open(&format!("{}/?query={query}&{parameters}", self.server.url())).await
    }

    /// Waits until the elements have exactly these texts.
    pub(crate) async fn has(&self, css: &str, texts: &[&str]) -> Result<()> {
        let expression = format!("JSON.stringify(texts({})) === JSON.stringify({})", json!(css), json!(texts));
        self.browser.until(&expression).await.map(drop)
    }

    pub(crate) async fn holds(&self, expression: &str) -> Result<()> {
        self.browser.until(expression).await.map(drop)
    }

    async fn enter_range(&self, from: &str, to: &str) -> Result<()> {
        self.browser.click("#range", "").await?;
        self.browser.shows(".ends", "From").await?;
        let fill = format!("[from.value, to.value] = {}; to.focus();", json!([from, to]));
        self.browser.run(&fill).await?;
        self.browser.press(Key::Enter).await
    }

    async fn touch(&self, kind: &str, points: Value) -> Result<()> {
        self.browser.devtools("Input.dispatchTouchEvent", json!({"type": kind, "touchPoints": points})).await.map(drop)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_steady_rate_is_flat_up_to_now_and_tables_have_the_points_of_charts() -> Result<()> {
    let site = Site::start().await?;
    let browser = &site.browser;
    site.push("steady", (0..15 * MINUTE_MS).step_by(100), "tick #", json!({})).await?;
    site.push("busy", (0..HOUR_MS).step_by(1000), "up=99.95 low=-2 high=5", json!({})).await?;
    site.push("burst", (30 * MINUTE_MS..31 * MINUTE_MS).step_by(100), "up=99.99", json!({})).await?;
    site.push("fresh", [1000], "just begun", json!({})).await?;

    // The second range ends in the future.
    for (range, last) in [("from=now-5m", "16"), ("from=now-15m&to=now%2B1h", "10")] {
        site.open("sum(rate({app=`steady`}[$__auto]))", &format!("view=table&{range}")).await?;
        site.has("#metric td", &["value", "10", "10", "10", "10"]).await?;
        browser.keep_downloads().await?;
        browser.click_in_menu("#download", "Download").await?;
        browser.click(".panel button", "series as CSV").await?;
        site.holds(&format!("window.downloaded?.endsWith('2025-03-05T12:00:{last}.000Z,10\\r\\n')")).await?;
    }
    site.open("{app=`steady`}", "from=now-15m").await?;
    site.holds("document.querySelectorAll('#chart .partial').length === 2").await?;
    browser.run("chart.dispatchEvent(new KeyboardEvent('keydown', { key: 'End' }));").await?;
    site.has("#chart .tip > *", &["2025-03-05 12:00:10 – 12:00:17.500, part of a step", "unknown: 75 lines"]).await?;
    site.open("sum(count_over_time({app=`steady`}[$__range]))", "from=now-5m&to=now-1m").await?;
    site.has("#metric td", &["value", "2\u{202f}400"]).await?;
    site.open("sum(count_over_time({app=`fresh`}[$__auto]))", "view=table").await?;
    site.has("#metric td:nth-child(2)", &["1"]).await?;

    site.open("sum(rate({app=`steady`}[$__auto]))", "from=now-24h&to=now-2m").await?;
    browser.click("#metric button", "Show the time after that").await?;
    site.has("#range", &["2025-03-05 11:50 – 11:58:17"]).await?;

    let rates = "sum by (app) (rate({app=~`bu.*`}[$__auto]))";
    // Steps without lines also count 0 in a ranking that has room for all series, and under a factor.
    for query in [format!("topk(3, {rates})"), format!("{rates} * 1"), rates.replace("])", "] offset 30s)")] {
        site.open(&query, "view=table").await?;
        site.has("#metric tr:last-child td:nth-child(-n + 3)", &["app=\"burst\"", "0", "0.168"]).await?;
    }
    site.open(rates, "view=table").await?;
    site.has("#metric tbody tr", &["app=\"busy\"\t1\t1\t1\t1", "app=\"burst\"\t0\t0.168\t0\t10"]).await?;
    browser.click("#metric .choice button", "Lines").await?;
    site.enter_range("11:29", "11:31").await?;
    site.has(".legend tr:first-child .c1", &["app=\"burst\""]).await?;

    let unwrapped = |name: &str| format!("max_over_time({{app=~`bu.*`}} | logfmt | unwrap {name} [$__auto]) by ()");
    let up = unwrapped("up");
    site.open(&up, "view=table").await?;
    site.has("#metric td:nth-child(n + 4)", &["99.95", "99.99"]).await?;
    browser.click("#metric .choice button", "Lines").await?;
    site.has("#metric .value", &["99.95", "99.96", "99.97", "99.98", "99.99"]).await?;
    // The ratio is 0/0 during the burst.
    site.open(&format!("({up} - 99.99) / ({up} - 99.99)"), "").await?;
    site.holds(r"/^(M[\d. L]+){2}$/.test(document.querySelector('.curve')?.getAttribute('d'))").await?;
    site.open(&format!("{up} * 0"), "").await?;
    site.has("#metric .value", &["0", "0.2", "0.4", "0.6", "0.8", "1"]).await?;
    let named = |name: &str, query: &str| format!("label_replace({query}, `of`, `{name}`, ``, ``)");
    let (low, high) = (unwrapped("low"), unwrapped("high"));
    let three = [named("low", &low), named("high", &high), named("near", &format!("{high} - 1"))].join(" or ");
    site.open(&three, "view=bars").await?;
    site.has("#metric .value", &["-2", "0", "2", "4", "6"]).await?;
    site.holds("document.querySelectorAll('#metric rect:not(.band)').length === 3 * 119").await?;

    let phone = json!({"width": 390, "height": 800, "deviceScaleFactor": 1, "mobile": true});
    browser.devtools("Emulation.setDeviceMetricsOverride", phone).await?;
    site.open(rates, "").await?;
    browser.shows(".legend", "burst").await?;
    let y = browser.value("document.querySelector('.figure').getBoundingClientRect().top + 150").await?;
    site.touch("touchStart", json!([{"x": 100, "y": y}])).await?;
    site.touch("touchEnd", json!([])).await?;
    browser.shows("#metric .tip", "1 app=\"busy\"").await?;
    for (kind, x) in [("touchStart", 150), ("touchMove", 200), ("touchMove", 300)] {
        site.touch(kind, json!([{"x": x, "y": y}])).await?;
    }
    site.touch("touchEnd", json!([])).await?;
    browser.shows("#wider", "Back to Last 1 hour").await?;
    site.holds("range.scrollWidth <= range.clientWidth && document.documentElement.scrollWidth === 390").await?;

    let line = "level=critical path=/api/v1/orders/#/items/with/a/long/route agent=some-client/1.# 이름=\"결제 실패\"";
    site.push("table", 1..20, line, json!({})).await?;
    site.open("{app=`table`}", "columns=path,agent,line").await?;
    browser.shows("#lines .cell", "some-client").await?;
    site.holds(
        "[...lines.children].map((row) => row.getBoundingClientRect()).every((row, at, all) => !at || row.top > all[at - 1].bottom - 1)",
    )
    .await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn numbers_open_their_lines_and_failures_are_said_in_their_place() -> Result<()> {
    let site = Site::start().await?;
    let browser = &site.browser;
    // These lie on both ends of the range, and on every whole minute.
    site.push("steady", (0..11 * MINUTE_MS).step_by(500), "level=error n=#", json!({})).await?;
    site.push("earlier", 5 * MINUTE_MS + 1..5 * MINUTE_MS + 900, "level=error n=#", json!({})).await?;
    for (age_ms, level) in [(1000, "ERROR"), (2 * MINUTE_MS, "err"), (5 * MINUTE_MS, "Severe")] {
        site.push("loud", [age_ms], "it broke", json!({"detected_level": level})).await?;
    }
    for (service, lines) in [("steady", "600"), ("loud", "3")] {
        site.open("", "from=now-5m").await?;
        site.has("#failing td:nth-child(-n + 3)", &["steady", "600", "0%", "loud", "3", "new"]).await?;
        browser.click("#failing button", service).await?;
        site.has("#levels button", &[&format!("error {lines}")]).await?;
        browser.shows("#summary", &format!("{lines} lines")).await?;
        browser.shows("#range", "11:55:17 – 12:00:17").await?;
    }

    for (from, to, shown) in [
        ("2000-01-01", "2000-01-03 12:00", "2000-01-01 00:00 – 2000-01-03 12:00"),
        ("1970-01-01", "1970-01-02", "1970-01-01 00:00 – 1970-01-03 00:00"),
        ("2025-03-04", "2025-03-04", "2025-03-04 00:00 – 2025-03-05 00:00"),
    ] {
        site.enter_range(from, to).await?;
        site.has("#range", &[shown]).await?;
    }
    site.enter_range("2027-02-31", "now").await?;
    browser.shows(".ends .problem", "“2027-02-31” is not a time").await?;
    site.open("{app=`loud`}", "from=soon").await?;
    browser.shows("#query-warnings", "“soon” is not a time, so this is the last hour").await?;

    site.has("#levels button", &["error 3"]).await?;
    browser.run("window.slow = /count_over_time/;").await?;
    browser.search("{app=`earlier`}").await?;
    browser.shows("#lines", "n=").await?;
    site.has("#chart, #levels button", &["Counting …"]).await?;
    browser.run("[window.slow, window.broken] = [null, /count_over_time/];").await?;
    browser.search("{app=`steady`}").await?;
    browser.shows("#chart .problem", "out of order").await?;
    browser.click("#home", "").await?;
    browser.shows("#failing .problem", "out of order").await?;
    browser.run("window.broken = /volume/;").await?;
    browser.click(".tabs button", "app").await?;
    site.has(".volumes", &["Values of app: out of order"]).await?;

    let text = |message: &str| format!("WARN [main] com.shop.PaymentService - {message} for order #");
    site.push("pay", (1..2 * HOUR_MS).step_by(10_000), &text("card declined"), json!({})).await?;
    site.push("pay", (1..=90).map(|n| n * 1000), &text("database unreachable"), json!({})).await?;
    site.open("{app=`pay`}", "view=patterns").await?;
    site.has("#patterns td:nth-child(-n + 2)", &["90", "new", "360", "0%"]).await?;
    browser.shows("#patterns tr:first-child", "database unreachable for order").await?;
    site.push("link", (1..2 * HOUR_MS).step_by(60_000), "request failed (card declined) for #", json!({})).await?;
    site.push("link", (1..=12).map(|n| n * 1000), "request failed (database unreachable) for #", json!({})).await?;
    site.open("{app=`link`}", "view=patterns").await?;
    site.has("#patterns td:nth-child(-n + 2)", &["12", "new", "72", "+20%"]).await?;
    browser.shows("#patterns tr:first-child", "(database unreachable)").await?;
    browser.shows("#patterns tr:last-child", "Includes the lines of 1 new pattern").await?;
    // The gap has only spaces, and the range before has no lines.
    site.push("padded", 1..20, "queue  idle", json!({})).await?;
    site.push("padded", 20..30, "queue idle", json!({})).await?;
    site.open("{app=`padded`}", "view=patterns").await?;
    site.has("#patterns td:nth-child(-n + 2)", &["29", "new"]).await?;
    browser.shows("#patterns p", "The baseline has no lines").await?;
    browser.click("#patterns .gap", "").await?;
    site.has("dialog td:nth-child(-n + 2)", &["\"  \"", "19", "\" \"", "10"]).await?;
    browser.has_no_problems().await
}
