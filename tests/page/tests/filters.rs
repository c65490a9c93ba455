//! Added filters: they find a field wherever it is stored, can be negated and switched off, and stay with the search.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use skald_page_tests::{Browser, Skald};

/// 2025-03-05 00:00 UTC.
const START_MS: i64 = 1_741_132_800_000;

/// Returns a stream whose lines follow each other from the second `first` on.
fn stream(labels: &Value, first: i64, lines: &[&str], metadata: &Value) -> Value {
    let entry =
        |(second, line): (i64, &&str)| json!([((START_MS + 1000 * second) * 1_000_000).to_string(), line, metadata]);
    json!({"stream": labels, "values": Vec::from_iter((first..).zip(lines).map(entry))})
}

async fn open(browser: &Browser, server: &Skald, query: &str) -> Result<()> {
    browser.open(&format!("{}/?from={START_MS}&to={}", server.url(), START_MS + 3_600_000)).await?;
    browser.search(query).await
}

/// Clicks a button in the details of the first line that has `text`.
async fn in_details(browser: &Browser, text: &str, button: &str) -> Result<()> {
    browser.click("#lines .line", text).await?;
    browser.click(&format!(".details [aria-label='{button}']"), "").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_finds_its_field_wherever_that_is_stored() -> Result<()> {
    let (server, none) = (Skald::start(&[]).await?, json!({}));
    let app = |name: &str| json!({"app": name});
    let tags = ["svc=x tag=a tag=b n=1", "svc=x tag=b tag=c n=2", "svc=x tag=b n=3", "svc=x tag=a n=4"];
    server
        .push_streams(&[
            stream(&app("tags"), 0, &tags, &none),
            stream(&json!({"app": "env", "env": "prod"}), 0, &["labelled"], &none),
            stream(&app("env"), 1, &["written env=prod", "written env=test"], &none),
            stream(&app("tid"), 0, &["old tid=t1"; 30], &none),
            stream(&app("tid"), 100, &["second"; 300], &json!({"tid": "t2"})),
            stream(&app("tid"), 400, &["first"; 300], &json!({"tid": "t1"})),
            stream(&json!({"app": "zone", "zone": "eu"}), 0, &[r#"{"zone":"z1","user":"ann"}"#; 3], &none),
            stream(&app("empty"), 0, &[r#"{"d":"","n":"one"}"#, r#"{"d":"x"}"#, r#"{"e":""}"#, "d:=\"\""], &none),
            stream(&app("who"), 0, &["login of bob", "login of ann", "logout who=bob"], &none),
        ])
        .await?;
    let browser = Browser::start(1440, 900).await?;
    for (query, line, button, summary) in [
        ("{app=`tags`}", "n=1", "Filter out tag b", "1 line "),
        ("{app=`tags`}", "n=2", "Filter for tag b", "3 lines"),
        ("{app=`env`}", "labelled", "Filter out env prod", "1 line "),
        ("{app=`tid`}", "first", "Filter for tid t1", "330 lines"),
        ("{app=`empty`}", "one", "Filter for d ", "1 line "),
        ("{app=`empty`} | json", "one", "Filter out d ", "3 lines"),
        ("{app=`who`} | regexp `of (?P<who>.+)`", "login of bob", "Filter out who bob", "2 lines"),
        ("{app=`who`} | regexp `of (?P<who>.+)`", "logout", "Filter for who bob", "1 line "),
        ("{app=`who`} | line_format `was={{__line__}}`", "logout", "Filter out was logout", "2 lines"),
    ] {
        open(&browser, &server, query).await?;
        in_details(&browser, line, button).await?;
        browser.shows(".chip.added", "=").await?;
        browser.shows("#summary", summary).await?;
    }

    open(&browser, &server, "{app=`env`}").await?;
    browser.lists("#fields summary[title^=env]", &["env"]).await?;
    open(&browser, &server, "{app=`zone`} | json | keep user | user=`ann`").await?;
    in_details(&browser, "ann", "Top values of zone").await?;
    browser.shows("dialog", "Of 3 lines with a value in the time range. A line can have several.").await?;
    browser.shows("dialog", "z1\t3").await?;
    browser.shows("dialog", "eu\t3").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contrast_counts_a_stored_field_as_its_filter_does() -> Result<()> {
    let (server, none, app) = (Skald::start(&[]).await?, json!({}), json!({"app": "db"}));
    let labelled = json!({"app": "db", "shard": "1"});
    server
        .push_streams(&[
            stream(&app, 0, &["failed shard=7"; 40], &none),
            stream(&app, 100, &[r#"{"msg":"failed","shard":7}"#; 30], &none),
            stream(&app, 200, &["failed shard=2 shard=7"; 20], &none),
            stream(&labelled, 300, &["failed shard=7"; 10], &none),
            stream(&app, 400, &["failed shard=7"; 5], &json!({"shard": "7"})),
            stream(&app, 500, &[r#"{"msg":"done after shard=7 was full","shard":1}"#; 200], &none),
        ])
        .await?;
    let browser = Browser::start(1440, 900).await?;
    for stages in ["", "| logfmt shard", "| logfmt", "| json | keep msg"] {
        open(&browser, &server, &format!("{{app=`db`}} |= `failed` {stages}")).await?;
        browser.shows("#summary", "105 lines").await?;
        browser.click("#compare", "").await?;
        let button = "#contrast [aria-label='Filter for shard 7']";
        browser.shows(button, "").await?;
        let row = browser.value(&format!("document.querySelector({}).closest('tr').innerText", json!(button))).await?;
        ensure!(row.as_str().is_some_and(|row| row.contains("105 lines")), "{stages}: {row}");
        browser.click(button, "").await?;
        browser.shows("#became", r#"| search `shard:="7"`"#).await?;
    }
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_stays_with_corrected_text_and_its_address_has_its_switches() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines = ["zebra pen=a", "zebra pen=b", "zebra pen=b", "lion pen=a", "lion pen=c"];
    server.push_streams(&[stream(&json!({"app": "zoo"}), 0, &lines, &json!({}))]).await?;
    let browser = Browser::start(390, 800).await?;
    open(&browser, &server, "{app=`zoo`}").await?;
    in_details(&browser, "pen=a", "Filter for pen a").await?;
    browser.shows("#summary", "2 lines").await?;
    browser.search("zebar").await?;
    browser.shows("#summary", "No lines").await?;
    browser.search("zebra").await?;
    browser.shows("#summary", "1 line ").await?;
    for (control, chip, title, summary) in [
        ("Negate", ".chip.added:not(.off)", r#"pen!="a""#, "2 lines"),
        ("Apply", ".chip.off", r#"pen!="a""#, "3 lines"),
        ("Negate", ".chip.added:not(.off)", r#"pen="a""#, "1 line "),
    ] {
        browser.click(&format!(".chip [aria-label^={control}]"), "").await?;
        browser.shows("#summary", summary).await?;
        browser.until(&format!("document.activeElement.ariaLabel.startsWith('{control}')")).await?;
        browser.open(browser.value("location.href").await?.as_str().unwrap_or_default()).await?;
        browser.shows(chip, title).await?;
        browser.shows("#summary", summary).await?;
    }
    browser.click("#home", "").await?;
    browser.lists::<&str>(".chip.added", &[]).await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_with_any_control_character_can_be_filtered_out() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let value = String::from_iter(('\0'..' ').chain("\u{7f}\\x1b\\a`".chars()));
    let line = json!({"n": "odd", "v": value}).to_string();
    server.push_streams(&[stream(&json!({"app": "a"}), 0, &[&line, "v=1", "v=2"], &json!({}))]).await?;
    let browser = Browser::start(1440, 900).await?;
    open(&browser, &server, "{app=`a`}").await?;
    browser.click("#lines .line", "n=odd").await?;
    browser.click(".details [aria-label^='Filter out v ']", "").await?;
    browser.shows("#summary", "2 lines").await?;
    browser.click(".chip [aria-label^=Negate]", "").await?;
    browser.shows("#summary", "1 line ").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_hides_no_hint_about_the_typed_text() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines = ["zebra pen=a", "zebra pen=b", "lion pen=a"];
    server.push_streams(&[stream(&json!({"app": "zoo"}), 0, &lines, &json!({}))]).await?;
    let browser = Browser::start(1440, 900).await?;
    open(&browser, &server, "{app=`zoo`}").await?;
    in_details(&browser, "pen=a", "Filter for pen a").await?;
    browser.shows("#summary", "2 lines").await?;
    for (text, css, hint) in [
        ("{app=`zoo`} #590", "body", "`#590` is a comment"),
        ("{app=`zoo`", "#problem.placed", "the query ends too early"),
        ("{app=`zoo`} |= zebra", "#problem.placed", "Try"),
    ] {
        browser.search(text).await?;
        browser.shows(css, hint).await?;
    }
    browser.click("#problem button", "zebra").await?;
    browser.shows("#summary", "1 line ").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_tests_all_values_of_a_field_in_changed_lines() -> Result<()> {
    let (server, none) = (Skald::start(&[]).await?, json!({}));
    let lines =
        ["tag=a tag=b n=1", "tag=b tag=c n=2", "tag=b n=3", "tag=a n=4", "n=5", r#"{"tag":["b","\"}}"],"n":6}"#];
    let packed = lines.map(|line| json!({"_entry": line}).to_string());
    let packed = Vec::from_iter(packed.iter().map(String::as_str));
    let streams = [stream(&json!({"app": "a"}), 0, &lines, &none), stream(&json!({"app": "p"}), 0, &packed, &none)];
    server.push_streams(&streams).await?;
    let browser = Browser::start(1440, 900).await?;
    for query in ["{app=`a`} | decolorize", "{app=`a`} | line_format `{{__line__}}`", "{app=`p`} | unpack"] {
        for (line, button, chip, summary, others) in [
            ("n=2", "Filter for tag c", r#"tag="c""#, "1 line ", "5 lines"),
            ("n=1", "Filter out tag b", r#"tag!="b""#, "2 lines", "4 lines"),
            ("}}", r#"Filter for tag "}}"#, "tag=", "1 line ", "5 lines"),
        ] {
            open(&browser, &server, query).await?;
            in_details(&browser, line, button).await?;
            browser.shows(".chip.added", chip).await?;
            browser.shows("#summary", summary).await?;
            browser.click(".chip [aria-label^=Negate]", "").await?;
            browser.shows("#summary", others).await?;
        }
        open(&browser, &server, query).await?;
        in_details(&browser, "n=1", "Top values of tag").await?;
        browser.shows("dialog", "b\t4").await?;
    }
    browser.has_no_problems().await?;

    let parameters = [("query", "{app=`a`} | decolorize"), ("field", "tag"), ("value", "")];
    let url = reqwest::Url::parse_with_params(&format!("{}/loki/api/v1/search/field", server.url()), parameters)?;
    let refusal = skald_page_tests::client().get(url).send().await?.text().await?;
    ensure!(refusal.contains("no filter finds an empty value"), "{refusal}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_context_line_offers_no_filter() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push_streams(&[stream(&json!({"app": "a"}), 0, &["before n=1", "hit n=2"], &json!({}))]).await?;
    let browser = Browser::start(1440, 900).await?;
    open(&browser, &server, "{app=`a`} |= `hit` | context 1").await?;
    browser.click("#lines .context .line", "before").await?;
    browser.shows(".context .details", "Add column").await?;
    browser.lists::<&str>(".context [aria-label^=Filter]", &[]).await?;
    browser.click("#lines .line", "hit").await?;
    browser.shows("[aria-label='Filter for n 2']", "").await
}
