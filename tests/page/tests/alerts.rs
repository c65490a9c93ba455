//! Alerts that are created and edited in the dialog, and the messages that they cause.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use axum::{Json, Router, http::StatusCode};
use serde_json::{Value, json};
use skald_page_tests::{Browser, Key, Skald, client};
use tokio::{
    net::TcpListener,
    time::{sleep, timeout},
};

use crate::{
    causes::alertmanager,
    first_hour::{save_as, write_name},
};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) const QUICK: &str = "-ruler.evaluation_interval=1s";
const MINUTE_MS: i64 = 60_000;

/// An alert on the app of the same name.
struct Kind {
    name: &'static str,
    query: &'static str,
    condition: &'static str,
    /// The series to choose, or nothing.
    series: &'static str,
    /// The threshold and the window when it is created, and after the edit.
    settings: [(&'static str, &'static str); 2],
    /// Whether it fires when it is created, after the edit, and after one more line of the pod `x`.
    fires: [bool; 3],
}

/// Each app but `total` begins with two lines of the pod `x`, which are ten minutes old.
const KINDS: [Kind; 5] = [
    Kind {
        name: "more",
        query: "{app=`more`} | logfmt | n > 0",
        condition: "more lines than",
        series: "",
        settings: [("500", "15m"), ("2", "1h")],
        fires: [false, false, true],
    },
    Kind {
        name: "none",
        query: "{app=`none`}",
        condition: "no lines",
        series: "",
        settings: [("0", "1h"), ("0", "5m")],
        fires: [false, true, false],
    },
    Kind {
        name: "above",
        query: "sum by (pod) (count_over_time({app=`above`}[$__auto]))",
        condition: "above",
        series: "",
        settings: [("500", "15m"), ("2", "1h")],
        fires: [false, false, true],
    },
    Kind {
        name: "total",
        query: "sum by (pod) (rate({app=`total`}[5m])) * 3600",
        condition: "below",
        series: "the total",
        settings: [("3", "15m"), ("0.5", "1h")],
        fires: [true, true, false],
    },
    Kind {
        name: "series",
        query: "count_over_time({app=`series`}[$__auto])",
        condition: "below",
        series: r#"pod="x""#,
        settings: [("1", "1h"), ("3", "6h")],
        fires: [false, true, false],
    },
];

/// The name and the status of each alert that a webhook has accepted.
type Messages = Arc<Mutex<Vec<(Value, Value)>>>;

fn record(listener: TcpListener) -> Messages {
    let messages = Messages::default();
    let recorded = Arc::clone(&messages);
    let handler = async move |Json(body): Json<Value>| {
        let alerts = body["alerts"].as_array().into_iter().flatten();
        if let Ok(mut recorded) = recorded.lock() {
            recorded.extend(alerts.map(|alert| (alert["labels"]["alertname"].clone(), alert["status"].clone())));
        }
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(handler)).into_future());
    messages
}

/// Sets the field of the dialog with this label. In a list, it chooses the option that is or has `text`.
pub(crate) async fn set(browser: &Browser, label: &str, text: &str) -> Result<()> {
    let script = format!(
        "((field, text) => {{
            const options = [...field?.options ?? []];
            const option = options.find((it) => it.text === text) ?? options.find((it) => it.text.includes(text));
            if (!field || (field.options && !option)) return false;
            field.value = option?.value ?? text;
            return field.dispatchEvent(new Event('input', {{ bubbles: true }}));
        }})(document.querySelector('dialog [aria-label={label}]'), {})",
        json!(text)
    );
    browser.until(&script).await.map(drop)
}

/// Returns the name, condition, threshold and window that the dialog shows, and its query.
pub(crate) async fn shown(browser: &Browser) -> Result<(Value, String)> {
    let script = "[...document.querySelectorAll('dialog :is(.name input, textarea, [type=number], select)')]
        .map((it) => it.selectedOptions?.[0].text ?? it.value)";
    let all = browser.value(script).await?;
    Ok((json!([all[0], all[2], all[3], all[4]]), all[1].as_str().context("a query")?.to_owned()))
}

pub(crate) async fn edit(browser: &Browser, name: &str) -> Result<()> {
    browser.click(&format!("button[title='Edit {name}']"), "").await?;
    browser.shows("dialog", "Edit this alert").await
}

/// Saves and closes the dialog, and waits until the list is drawn anew.
pub(crate) async fn finish_edit(browser: &Browser) -> Result<()> {
    browser.click("dialog .submit button", "Save").await?;
    browser.shows(".naming", "Saved.").await?;
    browser.run("document.getElementById('rules').appendChild(document.createElement('hr')).id = 'old'").await?;
    browser.press(Key::Escape).await?;
    browser.until("document.querySelector('#old') === null").await.map(drop)
}

pub(crate) async fn get(server: &Skald, path: &str) -> Result<Value> {
    Ok(client().get(format!("{}/{path}", server.url())).send().await?.json().await?)
}

/// Waits until each stored rule has been evaluated, and the states and messages are those of `step`.
async fn reach(step: usize, server: &Skald, messages: &Messages) -> Result<()> {
    let expect = json!(KINDS.map(|Kind { name, fires, .. }| {
        let changes = (0..=step).filter(|&at| fires[at] != (at > 0 && fires[at - 1]));
        json!([name, fires[step], Vec::from_iter(changes.map(|at| if fires[at] { "firing" } else { "resolved" }))])
    }));
    let stored = get(server, "loki/api/v1/rules/searches?format=json").await?;
    let mut found = Value::Null;
    let waiting = async {
        while found != expect {
            sleep(Duration::from_millis(100)).await;
            let running = get(server, "prometheus/api/v1/rules").await?;
            let messages = messages.lock().ok().context("the messages")?;
            found = json!(KINDS.map(|Kind { name, .. }| {
                let [rule, stored] = [&running["data"]["groups"], &stored["searches"]].map(|groups| {
                    let group = groups.as_array().into_iter().flatten().find(|group| group["name"] == name);
                    group.map_or(&Value::Null, |group| &group["rules"][0])
                });
                let is_evaluated = rule["health"] == "ok" && rule["query"] == stored["expr"];
                let own = messages.iter().filter(|(alert, _)| alert == name).map(|(_, status)| status);
                json!([name, is_evaluated.then(|| rule["state"] == "firing"), Vec::from_iter(own)])
            }));
        }
        anyhow::Ok(())
    };
    timeout(TIMEOUT, waiting).await.with_context(|| format!("step {step}: {found}\nis not  {expect}"))?
}

async fn create_edit_and_cross_every_kind(server: &Skald, messages: &Messages) -> Result<()> {
    let old = [(10 * MINUTE_MS, "n=1"), (10 * MINUTE_MS, "n=2")];
    for name in ["more", "none", "above", "series"] {
        server.push(&[("app", name), ("pod", "x")], &old).await?;
    }
    server.push(&[("app", "series"), ("pod", "y")], &old).await?;
    let browser = Browser::start(1280, 900).await?;
    for Kind { name, query, condition, series, settings: [(threshold, window), _], fires } in KINDS {
        browser.open(&format!("{}/?query={query}", server.url())).await?;
        browser.click("#alert", "").await?;
        write_name(&browser, name).await?;
        for (label, text) in [("Condition", condition), ("Threshold", threshold), ("Window", window)] {
            set(&browser, label, text).await?;
        }
        if !series.is_empty() {
            browser.press(Key::Enter).await?;
            browser.shows(".submit", "Choose the total or one series").await?;
            set(&browser, "Series", series).await?;
        }
        browser.shows("#preview", "in the last day").await?;
        let would_fire = browser.value("document.getElementById('preview').innerText.includes('fire now')").await?;
        ensure!(would_fire == fires[0], "the preview of {name}");
        save_as(&browser, "").await?;
    }
    reach(0, server, messages).await?;

    browser.open(&format!("{}/?view=rules", server.url())).await?;
    for Kind { name, condition, settings: [before, (threshold, window)], .. } in KINDS {
        edit(&browser, name).await?;
        let (fields, query) = shown(&browser).await?;
        ensure!(fields == json!([name, condition, before.0, before.1]), "{fields}");
        ensure!(query.contains(name) && !query.contains("500") && !query.contains("drop"), "{query}");
        set(&browser, "Threshold", threshold).await?;
        set(&browser, "Window", window).await?;
        finish_edit(&browser).await?;
    }
    reach(1, server, messages).await?;

    for Kind { name, .. } in KINDS {
        server.push(&[("app", name), ("pod", "x")], &[(0, "n=3")]).await?;
    }
    reach(2, server, messages).await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_alert_follows_its_edited_condition() -> Result<()> {
    let webhook = TcpListener::bind("127.0.0.1:0").await?;
    let server = Skald::start(&[QUICK, &format!("-ruler.webhook_url=http://{}", webhook.local_addr()?)]).await?;
    create_edit_and_cross_every_kind(&server, &record(webhook)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn so_it_does_with_two_rulers_and_an_alertmanager() -> Result<()> {
    let (webhook, bucket) = (TcpListener::bind("127.0.0.1:0").await?, tempfile::tempdir()?);
    let (url, _process, _folder) = alertmanager(&webhook).await?;
    let receiver = format!("-ruler.alertmanager_url={url}");
    let store = format!("-storage_config.filesystem.directory={}", bucket.path().display());
    // A ruler learns within the heartbeat timeout of what another has stored.
    let common = [QUICK, &receiver, &store, "-common.ring.heartbeat_timeout=6s"];
    let mut server = Skald::start(&common).await?;
    let joining = format!("-memberlist.join_members={}:7946", server.address());
    server.kill().await?;
    server.set(&joining);
    server.restart().await?;
    let frontend = format!("-ruler.evaluation.query_frontend.address={}", server.url());
    let own = ["-target=ruler", "-common.ring.instance_id=second", &joining, &frontend];
    let second = Skald::start(&[&common[..], &own].concat()).await?;
    create_edit_and_cross_every_kind(&server, &record(webhook)).await?;
    let groups = get(&second, "ruler/groups").await?.as_array().context("groups")?.len();
    ensure!((1..KINDS.len()).contains(&groups), "the second ruler has {groups} groups");
    Ok(())
}

pub(crate) async fn store(server: &Skald, group: Value) -> Result<()> {
    let request = client().post(format!("{}/loki/api/v1/rules/searches", server.url()));
    request.body(group.to_string()).send().await?.error_for_status()?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_of_earlier_releases_are_edited_and_those_written_by_hand_are_not() -> Result<()> {
    let server = Skald::start(&["-ruler.evaluation_interval=1h"]).await?;
    let summary = |condition| format!(r#"The value is {{{{ $value | printf "%.6g" }}}}, {condition}"#);
    let rule = json!({
        "alert": "Nested",
        "expr": r#"((sum(count_over_time({app="a", team="b"}[30s])) > 500) > 200)"#,
        "for": "2m",
        "labels": {"severity": "page"},
        "annotations": {"summary": summary("above 200"), "__link__": "lines"},
    });
    store(&server, json!({"name": "Nested", "query_offset": "10s", "rules": [rule]})).await?;
    for name in ["By hand", ".."] {
        store(&server, json!({"name": name, "rules": [{"alert": name, "expr": "sum(rate({a=`b`}[1m])) > 1"}]})).await?;
    }
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?view=rules", server.url())).await?;
    browser.shows("#rules", "3 rules").await?;
    ensure!(browser.value("document.querySelectorAll('[title^=Edit]').length").await? == 1, "Edit is offered for more");

    browser.double_click("[title='Delete ..']", "").await?;
    browser.click("[title='Delete ..']", "Really delete?").await?;
    browser.shows("#rules", "2 rules").await?;

    edit(&browser, "Nested").await?;
    browser.shows("dialog", "also had to be above 500").await?;
    let (fields, query) = shown(&browser).await?;
    ensure!(fields == json!(["Nested", "above", "200", "30s"]), "{fields}");
    set(&browser, "Query", &format!("{query} >= 5")).await?;
    browser.shows("#preview", "Remove the comparison").await?;
    set(&browser, "Query", &query).await?;
    write_name(&browser, "By hand").await?;
    browser.double_click("dialog .submit button", "Save").await?;
    browser.shows(".submit", "This name is taken").await?;
    browser.click("dialog .submit button", "Replace").await?;
    browser.shows(".submit", "written by hand").await?;
    browser.run("document.querySelector('.name input').focus(); document.activeElement.select()").await?;
    write_name(&browser, "Renamed").await?;
    set(&browser, "Condition", "below").await?;
    finish_edit(&browser).await?;

    let stored = get(&server, "loki/api/v1/rules/searches?format=json").await?["searches"].take();
    let mut rule = rule;
    rule["alert"] = json!("Renamed");
    rule["expr"] = json!(r#"((sum(count_over_time({app="a", team="b"}[30s])) or vector(0.000000)) < 200)"#);
    rule["annotations"]["summary"] = json!(concat!(
        r#"The value is {{ if or (ge $value 100000.0) (le $value -100000.0) }}{{ $value | printf "%.0f" }}"#,
        r#"{{ else }}{{ $value | printf "%.6g" }}{{ end }}, below 200"#
    ));
    let expect = json!({"name": "Renamed", "interval": "15s", "query_offset": "10s", "rules": [rule]});
    ensure!(stored[0]["name"] == "By hand" && stored[1] == expect && stored[2].is_null(), "{stored}");
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_count_of_a_sum_is_zero_without_lines_and_the_interval_follows_the_window() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push(&[("app", "a")], &[(0, "x")]).await?;
    let query = r#"sum(count_over_time({app="a"}[1m])) + (sum(count_over_time({app="silent"}[1m])) * 2)"#;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.search(query).await?;
    browser.double_click("#alert", "").await?;
    browser.shows("#preview", "It would have fired 1 time").await?;
    ensure!(browser.value("document.querySelectorAll('dialog').length").await? == 1, "a double click opens two");
    save_as(&browser, "Sum").await?;
    let interval = async || {
        anyhow::Ok(get(&server, "loki/api/v1/rules/searches?format=json").await?["searches"][0]["interval"].take())
    };
    ensure!(interval().await? == "30s", "the interval of a short window");

    browser.open(&format!("{}/?view=rules", server.url())).await?;
    edit(&browser, "Sum").await?;
    let (_, edited) = shown(&browser).await?;
    ensure!(edited == query, "{edited}");
    set(&browser, "Window", "1d").await?;
    finish_edit(&browser).await?;
    ensure!(interval().await? == "1m", "the interval of a long window");

    edit(&browser, "Sum").await?;
    set(&browser, "Query", &query.replace("sum(", "sum by (app) (")).await?;
    set(&browser, "Condition", "below").await?;
    set(&browser, "Series", "the total").await?;
    let (_, total) = shown(&browser).await?;
    ensure!(total == query, "{total}");
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_start_page_says_what_keeps_alerts_from_arriving() -> Result<()> {
    let mut server = Skald::start(&[QUICK]).await?;
    server.push(&[("app", "a")], &[(0, "no JSON")]).await?;
    for (name, stage) in [("Broken", "| json"), ("Works", "")] {
        let rule = json!({"alert": name, "expr": format!("count_over_time({{app=`a`}} {stage} [1h]) > 0")});
        store(&server, json!({"name": name, "rules": [rule]})).await?;
    }
    let browser = Browser::start(1280, 900).await?;
    let start_page_shows = async |url: String, in_listing: &str, text: &str| {
        browser.open(&url).await?;
        let listing = "fetch('prometheus/api/v1/rules').then((it) => it.text())";
        browser.until(&format!("{listing}.then((text) => text.includes({}))", json!(in_listing))).await?;
        browser.click("#home", "").await?;
        browser.shows("#firing", text).await
    };
    start_page_shows(server.url(), "JSONParserErr", "Broken fails: pipeline error").await?;
    browser.shows("#firing", "Alerts reach nobody").await?;

    for (status, in_listing, text) in [
        (StatusCode::SERVICE_UNAVAILABLE, r#""waiting":1"#, "1 message will be sent once it is back"),
        (StatusCode::NOT_FOUND, "given_up", "Given up for the webhook: 1 message of Works"),
    ] {
        let webhook = TcpListener::bind("127.0.0.1:0").await?;
        server.kill().await?;
        server.set(&format!("-ruler.webhook_url=http://{}", webhook.local_addr()?));
        tokio::spawn(axum::serve(webhook, Router::new().fallback(async move || status)).into_future());
        server.restart().await?;
        start_page_shows(server.url(), in_listing, text).await?;
        browser.shows("#firing", &format!("refused with {status}")).await?;
    }

    let failing = "const real = fetch; window.fetch = (url, options) =>
        String(url).includes('prometheus') ? Promise.reject(new Error()) : real(url, options);";
    browser.run(failing).await?;
    browser.click("#home", "").await?;
    browser.shows("#firing", "Alerts could not be loaded").await
}

#[tokio::test(flavor = "multi_thread")]
async fn fresh_lines_count_in_the_preview_and_a_saved_search_keeps_its_name_and_range() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let saving = client().post(format!("{}/loki/api/v1/searches/Day?from=now-24h&to=now", server.url()));
    saving.body("{app=`a`}").send().await?.error_for_status()?;
    server.push(&[("app", "a")], &[(0, "fresh")]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.click("#saved button", "Day").await?;
    browser.click("#alert", "").await?;
    browser.shows("#preview", "It would fire now. It would have fired 1 time").await?;
    save_as(&browser, "Fresh").await?;
    set(&browser, "Threshold", "-1").await?;
    browser.shows("#preview", "cannot be negative").await?;
    set(&browser, "Threshold", "1").await?;
    browser.shows("#preview", "It would not have fired").await?;
    ensure!(browser.value("document.querySelector('.submit p').innerText").await? == "", "it still says Saved");
    browser.press(Key::Escape).await?;

    browser.search("{app=`a`} |= `fresh`").await?;
    browser.shows("#lines mark", "fresh").await?;
    browser.click("#save", "").await?;
    browser.double_click(".submit button", "Save").await?;
    browser.shows(".submit", "This name is taken").await?;
    browser.click(".submit button", "Replace").await?;
    browser.shows(".submit", "Saved.").await?;
    let saved = get(&server, "loki/api/v1/searches").await?["data"].take();
    let expect = json!([{"name": "Day", "query": "{app=`a`} |= `fresh`", "range": {"from": "now-24h", "to": "now"}}]);
    ensure!(saved == expect, "{saved}");
    browser.has_no_problems().await
}
