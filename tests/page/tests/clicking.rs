//! Clicks at random. Each number that is clicked must equal the lines that are found, and the test's own count.

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Map, Value, json};
use skald_page_tests::{Browser, Skald};

/// 2025-03-05 00:00 UTC.
const START_MS: i64 = 1_741_132_800_000;
const END_MS: i64 = START_MS + 3_600_000;

/// More than the page loads, and few enough for numbers that are not shortened.
const LINES: usize = 990;
const CLICKS: usize = 7;

const AWKWARD: [&str; 6] = ["a\"b", r"c\d", "$__range", "x OR y", "#1", "서울"];

/// The fields that are clicked: keywords of LogQL, a name beyond ASCII, labels, metadata, and one that has moved from the
/// text to the metadata. Of the [`SEVERAL`], a line may have more than one value.
const NAMES: [&str; 12] =
    ["offset", "By", "지역", "user_id", "level", "on", "pod", "tid", "app", "zone", "tags", "hop"];
/// A label that is also in the text, a name that is label, metadata and field, an array, and a repeated key.
const SEVERAL: [&str; 4] = ["app", "zone", "tags", "hop"];

/// Each typed text, and the text that its lines have.
const SEARCHES: [(&str, &str); 5] = [
    ("#1002", "#1002"),
    ("[job] failed", "[job] failed"),
    ("failed OR nothing", "failed"),
    ("{app=~\".+\"} # all", ""),
    ("{app=~\".+\"} |= `failed` | json", "failed"),
];

struct Line {
    ms: i64,
    text: String,
    labels: Map<String, Value>,
    metadata: Map<String, Value>,
    /// Each value of its labels, metadata and fields.
    values: Vec<(&'static str, String)>,
}

impl Line {
    /// The empty value stands for the lines without the field.
    fn has(&self, name: &str, value: &str) -> bool {
        let name = name.trim_end_matches("_extracted");
        let mut own = self.values.iter().filter(|(other, _)| *other == name);
        if value.is_empty() { own.next().is_none() } else { own.any(|(_, other)| other == value) }
    }
}

/// Returns JSON, logfmt or plain text. Many lines share a timestamp, and some of those are on the boundaries of bars.
fn generate(rng: &mut StdRng, number: usize) -> Line {
    let has_failed = rng.random_bool(0.5);
    let ms = START_MS + 45_000 * rng.random_range(0..80);
    let mut pick = |all: &[&str]| all[rng.random_range(0..all.len())].to_owned();
    let message = format!("[job] {} {}", if has_failed { "failed" } else { "done" }, pick(&["#1001", "#1002"]));
    let level = if has_failed { pick(&["error", "error", "warn"]) } else { pick(&["info", "info", "error"]) };
    let (offset, by) = (if has_failed { pick(&["7", "7", "8"]) } else { pick(&["8", "9"]) }, pick(&AWKWARD));
    let app = pick(&["shop", "mail"]);
    let mut labels = vec![("app", app.clone()), ("on", pick(&["a", "b"]))];
    let mut metadata = vec![("pod", pick(&AWKWARD[..3]))];
    let mut own = vec![("level", level.clone()), ("msg", message.clone()), ("offset", offset), ("By", by)];
    own.extend([("hop", pick(&["h1", "h2"])), ("hop", pick(&["h1", "h2", "h3"]))]);
    // The oldest lines are never among those that the page loads first.
    if ms < START_MS + 900_000 { &mut own } else { &mut metadata }.push(("tid", pick(&["t1", "t2"])));
    for place in [&mut labels, &mut metadata, &mut own] {
        let zone = pick(if has_failed { &["", "z1", "z1", "z2"] } else { &["", "", "z2", "z3"] });
        place.extend((!zone.is_empty()).then_some(("zone", zone)));
    }
    let mut values = vec![("service_name", app), ("detected_level", level.clone())];
    let text = match &*pick(&["json", "json", "logfmt", "text"]) {
        "json" => {
            own.extend([("지역", pick(&AWKWARD[3..])), ("app", pick(&["shop", "cart"]))]);
            let (user, tags) = (pick(&["ann", "bob"]), [pick(&["eu", "us"]), pick(&["vip", "new"])]);
            let members: String =
                own.iter().map(|(name, value)| format!("{}:{},", json!(name), json!(value))).collect();
            let line = format!(r#"{{{members}"user":{{"id":"{user}"}},"tags":{},"n":{number}}}"#, json!(tags));
            values.extend(own.into_iter().chain(tags.map(|tag| ("tags", tag))).chain([("user_id", user)]));
            line
        }
        "logfmt" => {
            let pairs: String = own.iter().map(|(name, value)| format!("{name}={} ", json!(value))).collect();
            values.extend(own);
            format!("{pairs}n={number}")
        }
        _ => format!("{} {message} as number {number}", level.to_uppercase()),
    };
    values.extend(labels.iter().chain(&metadata).cloned());
    let [labels, metadata] =
        [labels, metadata].map(|pairs| pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect());
    Line { ms, text, labels, metadata, values }
}

async fn push(server: &Skald, lines: &[Line]) -> Result<()> {
    let stream = |Line { ms, text, labels, metadata, .. }: &Line| json!({"stream": labels, "values": [[(ms * 1_000_000).to_string(), text, metadata]]});
    server.push_streams(&lines.iter().map(stream).collect::<Vec<_>>()).await
}

/// Helpers in the page. `offers` lists the buttons that stand for a number, in a fixed order.
const HELPERS: &str = r"
    const all = (css) => [...document.querySelectorAll(css)];
    const number = (text) => Number(/\d+(?=\D*$)/.exec(text)[0]);
    window.offers = (css, read) => {
      window.offered = all(css).map((button) => ({ button, ...read(button, number) }));
      offered.sort((a, b) => JSON.stringify(a) < JSON.stringify(b) ? -1 : 1);
      return offered.map(({ button, ...offer }) => offer);
    };
    window.forget = () => all('#summary, #fields, #levels').forEach((part) => part.replaceChildren());
    window.entry = (name) => all('#fields summary').find(({ title }) => title === name)?.parentElement;";

/// The number of lines, once all parts of the result are there.
const FOUND: &str = r"((text) => text.startsWith('No lines ·') ? 0 : document.querySelector('#fields h2') &&
    document.querySelector('#levels button') && /(^|of )\d+ line/.test(text) ? Number(/(\d+) line/.exec(text)[1]) : null)
    (document.getElementById('summary').textContent)";

const CHIPS: &str = "document.querySelectorAll('.chip.added').length";

struct Walk<'a> {
    browser: &'a Browser,
    rng: StdRng,
    /// The lines that the page must show.
    lines: Vec<&'a Line>,
    /// What was clicked, for the message of a failure.
    path: Vec<String>,
}

impl Walk<'_> {
    /// Runs a script that starts a search, and returns the number of its lines.
    async fn found_after(&self, script: &str) -> Result<u64> {
        self.browser.value(&format!("(forget(), {script}, null)")).await?;
        self.browser.until(FOUND).await?.as_u64().context("a number")
    }

    /// Clicks one of some buttons. `read` returns the `name`, the `value` and the `lines` of each, and whether it `isOut`.
    async fn click_one(&mut self, css: &str, read: &str) -> Result<()> {
        let offers = self.browser.value(&format!("offers({}, (b, number) => ({read}))", json!(css))).await?;
        let offers = offers.as_array().context("a list")?;
        ensure!(!offers.is_empty(), "{css} offers nothing after {:?}", self.path);
        let at = self.rng.random_range(0..offers.len());
        let offer = &offers[at];
        self.path.push(format!("{css}: {offer}"));
        let [name, value] = ["name", "value"].map(|key| offer[key].as_str().unwrap_or_default());
        let (number, is_out) = (offer["lines"].as_u64().context("a number")?, offer["isOut"] == true);
        let expect = if is_out { self.lines.len() as u64 - number } else { number };
        let chips = self.browser.value(CHIPS).await?;
        let found = self.found_after(&format!("offered[{at}].button.click()")).await?;
        ensure!(found == expect, "{found} lines after {:#?}", self.path);
        // The test has no count of its own for a template, a range or a pattern.
        if value.contains("<_>") || value.contains("under ") || value.ends_with(" or more") {
            return self.check_after("history.back()").await;
        }
        let before = self.lines.len() as u64;
        self.lines.retain(|line| line.has(name, value) != is_out);
        self.check(found)?;
        // The negation of a filter that leaves nothing may be there already.
        if found == 0 || self.browser.value(CHIPS).await? == chips || self.rng.random_bool(0.6) {
            return Ok(());
        }
        for (control, expect) in [("Apply", before), ("Negate", before - found), ("Negate", found)] {
            let click = format!("[...document.querySelectorAll('.chip [aria-label^={control}]')].at(-1).click()");
            let found = self.found_after(&click).await?;
            ensure!(found == expect, "{found} lines, not {expect}, after {control} of the last of {:#?}", self.path);
        }
        Ok(())
    }

    fn check(&self, found: u64) -> Result<()> {
        ensure!(found == self.lines.len() as u64, "{found} lines, not {}, after {:#?}", self.lines.len(), self.path);
        Ok(())
    }

    async fn check_after(&self, script: &str) -> Result<()> {
        self.check(self.found_after(script).await?)
    }

    /// Returns a field that some of the lines have.
    fn name(&mut self, names: &[&'static str]) -> Result<&'static str> {
        let present: Vec<_> = names.iter().filter(|name| self.lines.iter().any(|line| !line.has(name, ""))).collect();
        Ok(**present.choose(&mut self.rng).context("a field")?)
    }

    async fn in_sidebar(&mut self) -> Result<()> {
        let script = "[...document.querySelectorAll('#fields summary')].map(({ title }) => title)\
                      .filter((name, at, all) => name.endsWith('_extracted') || all.indexOf(name) < at)";
        let twice = self.browser.value(script).await?;
        ensure!(twice == json!([]), "{twice} are listed twice after {:#?}", self.path);
        let name = self.name(&NAMES)?;
        self.browser.value(&format!("(entry('{name}').open = true, entry('{name}').id = 'chosen')")).await?;
        self.browser.until("document.querySelector('#chosen .top')").await?;
        let read = format!(
            "{{ name: '{name}', value: b.parentElement.querySelector('span').textContent, \
             lines: number(b.parentElement.querySelector('small').textContent), isOut: b.textContent === '−' }}"
        );
        self.click_one("#chosen .top button", &read).await
    }

    async fn in_top_values(&mut self) -> Result<()> {
        let name = self.name(&NAMES)?;
        self.browser.value(&format!("entry('{name}').querySelector('.do button').click()")).await?;
        self.browser.until("document.querySelector('dialog[open] tbody tr')").await?;
        let read = format!(
            "{{ name: '{name}', value: b.closest('tr').cells[0].textContent, \
             lines: number(b.closest('tr').cells[1].textContent), isOut: b.textContent === 'Filter out' }}"
        );
        self.click_one("dialog[open] tbody button", &read).await
    }

    async fn in_legend(&mut self) -> Result<()> {
        let name = self.name(&NAMES)?;
        self.browser
            .value(&format!("void (window.countBy = entry('{name}').querySelectorAll('.do button')[1])"))
            .await?;
        self.check_after("countBy.click()").await?;
        let read = format!("{{ name: '{name}', value: b.title, lines: number(b.textContent) }}");
        self.click_one("#levels button:enabled", &read).await?;
        if !SEVERAL.contains(&name) {
            return Ok(());
        }
        // The parts of a bar would add up to more than its lines.
        let unsplit = "location.search.replace(/&split=[^&]*/, '')";
        self.check_after(&format!("history.pushState(null, '', {unsplit}), dispatchEvent(new Event('popstate'))")).await
    }

    async fn in_levels(&mut self) -> Result<()> {
        let read = "{ name: 'detected_level', value: b.className, lines: number(b.textContent) }";
        if self.browser.value("document.querySelector('#levels [aria-pressed=false]:enabled')").await?.is_null() {
            return self.in_sidebar().await;
        }
        self.click_one("#levels [aria-pressed=false]:enabled", read).await
    }

    async fn in_contrast(&mut self) -> Result<()> {
        self.browser
            .value("document.getElementById('contrast').hidden && document.getElementById('compare').click()")
            .await?;
        self.browser.shows("#contrast p", " here, ").await?;
        let css = "#contrast .do [aria-label^='Filter for']";
        if self.browser.value(&format!("document.querySelector({})", json!(css))).await?.is_null() {
            return self.in_details().await;
        }
        let read = "((cells) => ({ name: cells[0].textContent, value: cells[1].querySelector('code')?.textContent ?? '', \
                    lines: number(cells[2].textContent) }))(b.closest('tr').cells)";
        self.click_one(css, read).await
    }

    async fn in_details(&mut self) -> Result<()> {
        self.browser.value("document.querySelector('#lines .line').click()").await?;
        let read = "{ name: b.closest('tr').cells[0].textContent, value: b.closest('tr').cells[1].textContent }";
        let offers =
            self.browser.value(&format!("offers(`.details [aria-label^='Filter for']`, (b) => ({read}))")).await?;
        let is_known = |(_, offer): &(usize, &Value)| {
            offer["name"].as_str().is_some_and(|name| NAMES.contains(&name.trim_end_matches("_extracted")))
        };
        let known: Vec<_> = offers.as_array().context("a list")?.iter().enumerate().filter(is_known).collect();
        let (at, offer) = *known.choose(&mut self.rng).context("a field")?;
        self.path.push(format!("details: {offer}"));
        let [name, value] = ["name", "value"].map(|key| offer[key].as_str().unwrap_or_default());
        self.lines.retain(|line| line.has(name, value));
        self.check_after(&format!("offered[{at}].button.click()")).await
    }

    /// Narrows the range to the bar of one of the lines.
    async fn in_chart(&mut self) -> Result<()> {
        let script = format!(
            "const chart = document.getElementById('chart');
            window.press = (key) => chart.dispatchEvent(new KeyboardEvent('keydown', {{ key }}));
            const lines = () => [...chart.querySelectorAll('.tip span')]
              .reduce((sum, part) => sum + Number(/(\\d+) lines?$/.exec(part.textContent)?.[1] ?? 0), 0);
            press('Home');
            for (let at = 0, rest = {}; at < 200 && (rest -= lines()) >= 0; at += 1) press('ArrowRight');
            return lines();",
            self.rng.random_range(0..self.lines.len())
        );
        let number = self.browser.run(&script).await?;
        self.path.push(format!("a bar of {number}"));
        let found = self.found_after("press('Enter')").await?;
        let range =
            self.browser.value("['from', 'to'].map((end) => +new URLSearchParams(location.search).get(end))").await?;
        let [from, to] = [0, 1].map(|at| range[at].as_i64().unwrap_or_default());
        self.lines.retain(|line| (from..to).contains(&line.ms));
        ensure!(number == found, "{found} lines after {:#?}", self.path);
        self.check(found)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_clicked_number_is_that_of_its_lines() -> Result<()> {
    let browser = Browser::start(1440, 900).await?;
    for seed in skald_effort::seeds(1) {
        let mut rng = StdRng::seed_from_u64(seed);
        let all: Vec<_> = (0..LINES).map(|number| generate(&mut rng, number)).collect();
        let server = Skald::start(&[]).await?;
        push(&server, &all).await?;
        for (typed, text) in SEARCHES {
            browser.open(&format!("{}/?from={START_MS}&to={END_MS}", server.url())).await?;
            browser.run(HELPERS).await?;
            browser.search(typed).await?;
            let lines = all.iter().filter(|line| line.text.contains(text)).collect();
            let path = vec![format!("seed {seed}: {typed}")];
            let mut walk = Walk { browser: &browser, rng: StdRng::from_rng(&mut rng), lines, path };
            walk.check(browser.until(FOUND).await?.as_u64().context("a number")?)?;
            // Every search gets every kind of click, in another order.
            let first = walk.rng.random_range(0..CLICKS);
            for click in first..first + CLICKS {
                let (before, address) = (walk.lines.clone(), browser.value("location.href").await?);
                match click % CLICKS {
                    0 => walk.in_levels().await?,
                    1 => walk.in_sidebar().await?,
                    2 => walk.in_contrast().await?,
                    3 => walk.in_top_values().await?,
                    4 => walk.in_chart().await?,
                    5 => walk.in_details().await?,
                    _ => walk.in_legend().await?,
                }
                browser.has_query(typed).await?;
                if walk.lines.len() < 20 {
                    walk.lines = before;
                    walk.path.push("back".to_owned());
                    walk.check_after(&format!(
                        "history.pushState(null, '', {address}), dispatchEvent(new Event('popstate'))"
                    ))
                    .await?;
                }
            }
        }
    }
    browser.has_no_problems().await
}
