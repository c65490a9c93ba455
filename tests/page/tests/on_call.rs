//! The list of alerts and their messages, as somebody on call reads them: conditions, values, history, failures and mutes.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_access::TokenHash;
use skald_page_tests::{Browser, Key, Skald, tools};
use tokio::{net::TcpListener, time::timeout};

use crate::{
    alerts::{QUICK, TIMEOUT, edit, finish_edit, set, store},
    first_hour::{save_as, write_name},
    rules::next_message,
};

/// Has the list update itself, as on a return to its tab, until an element that matches `css` has `text`.
pub(crate) async fn refresh_until(browser: &Browser, css: &str, text: &str) -> Result<()> {
    let has_text =
        format!("[...document.querySelectorAll({})].some((it) => it.innerText.includes({}))", json!(css), json!(text));
    browser.until(&format!("{has_text} || !document.dispatchEvent(new Event('visibilitychange'))")).await.map(drop)
}

async fn with_webhook() -> Result<(Skald, TcpListener)> {
    let webhook = TcpListener::bind("127.0.0.1:0").await?;
    Ok((Skald::start(&[QUICK, &format!("-ruler.webhook_url=http://{}", webhook.local_addr()?)]).await?, webhook))
}

async fn next_alert(webhook: &TcpListener) -> Result<Value> {
    Ok(timeout(TIMEOUT, next_message(webhook)).await??["alerts"][0].take())
}

async fn create(browser: &Browser, url: &str, name: &str, query: &str, fields: &[(&str, &str)]) -> Result<()> {
    browser.open(&format!("{url}/?query={{app=`a`}}")).await?;
    browser.click("#alert", "").await?;
    write_name(browser, name).await?;
    for (label, text) in [("Query", query)].iter().chain(fields) {
        set(browser, label, text).await?;
    }
    browser.shows("#preview", "in the last day").await?;
    save_as(browser, "").await
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_and_the_list_say_what_the_dialog_said() -> Result<()> {
    const SLOWEST: &str = r#"max_over_time({app="a"} | logfmt | unwrap took[1h])"#;
    let (server, webhook) = with_webhook().await?;
    server.push(&[("app", "a")], &[(600_000, "took=n/a"), (600_000, "took=6979000")]).await?;
    let browser = Browser::start(390, 800).await?;
    create(&browser, &server.url(), "Calm", "{app=`a`}", &[("Threshold", "5")]).await?;
    create(&browser, &server.url(), "Slow", SLOWEST, &[("Threshold", "1744750")]).await?;
    browser.shows("#preview", "threshold 1\u{202f}744\u{202f}750").await?;
    let line = browser.value("document.querySelector('#preview line').getAttribute('y1')").await?;
    ensure!(line == "0.75", "a quarter of the highest value is drawn at {line}");
    let alert = next_alert(&webhook).await?;
    ensure!(alert["annotations"]["summary"] == "The value is 6979000, above 1744750", "{alert}");

    create(&browser, &server.url(), "Silent", "{app=`a`} |= `took`", &[("Condition", "no lines")]).await?;
    browser.open(next_alert(&webhook).await?["generatorURL"].as_str().context("a link")?).await?;
    browser.shows("#lines .line", "took=6979000").await?;

    browser.open(&format!("{}/?view=rules", server.url())).await?;
    browser.lists(".rule h3", &["firing Silent", "firing Slow", "inactive Calm"]).await?;
    browser.lists(".rule > a", &[r#"{app="a"} |= "took""#, SLOWEST, r#"{app="a"}"#]).await?;
    browser.shows(".sentence", "Alert if there are no lines within 5m").await?;
    browser.shows(".alerts", "6\u{202f}979\u{202f}000").await?;
    server.push(&[("app", "a")], &[(0, "took=1")]).await?;
    refresh_until(&browser, ".changes", "resolved").await?;
    browser.lists(".inactive .changes b", &["resolved", "firing"]).await?;
    ensure!(browser.value("document.documentElement.scrollWidth").await? == 390, "the list is wider than a phone");
    let check = "return (await axe.run()).violations.map((it) => it.id + it.nodes[0].html)";
    let violations = browser.run(&format!("{};{check}", tools::accessibility_checker()?)).await?;
    ensure!(violations == json!([]), "{violations}");
    browser.click(".rule > a", "max_over_time").await?;
    browser.shows("#summary", "1 series").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_past_failure_stays_in_view_and_a_stale_list_says_so() -> Result<()> {
    let mut server = Skald::start(&[QUICK]).await?;
    let rule = json!({"alert": "Strict", "expr": "count_over_time({app=`a`} | json [5s]) > 9"});
    store(&server, json!({"name": "Strict", "rules": [rule]})).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?view=rules", server.url())).await?;
    refresh_until(&browser, "#rules", "1 inactive").await?;
    browser.click("[title='Delete Strict']", "").await?;
    server.push(&[("app", "a")], &[(0, "no JSON")]).await?;
    refresh_until(&browser, "#rules", "1 inactive, 1 failed in the last day").await?;
    browser.shows(".rule .problem", "JSONParserErr").await?;
    browser.shows(":focus", "Really delete?").await?;
    ensure!(browser.value("document.querySelector('[title^=Mute]')").await?.is_null(), "Mute without a webhook");
    server.kill().await?;
    // Only the list's own timer asks.
    browser.shows("#rules", "This list is out of date").await?;
    browser.shows(".rule", "Strict").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_muted_alert_names_who_muted_it_and_pages_once_it_is_unmuted() -> Result<()> {
    let (webhook, folder) = (TcpListener::bind("127.0.0.1:0").await?, tempfile::tempdir()?);
    let user = |name: &str, rights: &str| {
        format!("{{name: {name}, tokens: ['{}'], tenants: [fake], rights: [{rights}]}}", TokenHash::of(name.as_bytes()))
    };
    let file = folder.path().join("users.yaml");
    std::fs::write(
        &file,
        format!("users: [{}, {}]", user("ann", "query, rules, read_rules"), user("bob", "read_rules")),
    )?;
    let (receiver, users) = (
        format!("-ruler.webhook_url=http://{}", webhook.local_addr()?),
        format!("-auth.users_file={}", file.display()),
    );
    let server = Skald::start(&[QUICK, &receiver, &users]).await?;
    let log_in = async |name: &str| {
        let browser = Browser::start(1280, 900).await?;
        let login = server.url().replace("://", &format!("://{name}:{name}@"));
        browser.open(&format!("{login}/loki/api/v1/whoami")).await?;
        anyhow::Ok(browser)
    };
    let list = format!("{}/?view=rules", server.url());
    let ann = log_in("ann").await?;
    create(&ann, &server.url(), "..", "{app=`a`}", &[]).await?;
    ann.open(&list).await?;
    ann.click("[title='Mute ..']", "").await?;
    ann.click(".panel button", "2 hours").await?;
    ann.shows(".mute", "Muted by ann until").await?;

    edit(&ann, "..").await?;
    write_name(&ann, "Silent").await?;
    finish_edit(&ann).await?;
    edit(&ann, "Silent").await?;
    set(&ann, "Condition", "no lines").await?;
    finish_edit(&ann).await?;
    refresh_until(&ann, "#rules", "1 rule: 1 firing, 1 muted").await?;

    // Messages keep their order, so the muted alert would have come first.
    create(&ann, &server.url(), "Other", "{app=`b`}", &[("Condition", "no lines")]).await?;
    ensure!(next_alert(&webhook).await?["labels"]["alertname"] == "Other", "the muted alert was sent");
    ann.press(Key::Escape).await?;
    ann.click("#home", "").await?;
    ann.shows("#firing li:last-child", "Muted by ann until").await?;

    let bob = log_in("bob").await?;
    bob.open(&list).await?;
    bob.lists(".rule h3", &["firing Other", "firing Silent"]).await?;
    bob.shows(".muted", "Muted by ann until").await?;
    ensure!(bob.value("document.querySelector('.rule button')").await?.is_null(), "bob may change a rule");

    ann.open(&list).await?;
    ann.click("[title='Unmute Silent']", "").await?;
    ensure!(next_alert(&webhook).await?["labels"]["alertname"] == "Silent", "the alert is still muted");
    ann.until("document.querySelector('.mute') === null").await?;
    ann.has_no_problems().await
}
