//! From the example to its cause, to a delivered alert with its lines, and back through the alert's link.

use std::{process::Stdio, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_page_tests::{Browser, Key, Skald, client};
use skald_testkit::cluster::own_address;
use tempfile::TempDir;
use tokio::{
    net::TcpListener,
    process::{Child, Command},
    time::timeout,
};

use crate::{
    first_hour::{save_as, write_name},
    rules::next_message,
};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The field and the value of each row of the comparison.
const ROWS: &str = "[...document.querySelectorAll('#contrast tbody tr')].map(({ cells }) => `${cells[0].innerText}=${cells[1].innerText}`)";

/// Starts an Alertmanager that passes each alert on to `webhook`. Returns its URL once it is ready.
pub(crate) async fn alertmanager(webhook: &TcpListener) -> Result<(String, Child, TempDir)> {
    let (folder, address) = (tempfile::tempdir()?, format!("{}:9093", own_address()));
    let receiver = json!({"name": "test", "webhook_configs": [{"url": format!("http://{}", webhook.local_addr()?)}]});
    let route = json!({"receiver": "test", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s"});
    let config = json!({"route": route, "receivers": [receiver]});
    std::fs::write(folder.path().join("alertmanager.json"), config.to_string())?;
    let mut command = Command::new("prometheus-alertmanager");
    command.args(["--config.file=alertmanager.json", "--storage.path=data", "--cluster.listen-address="]);
    command.arg(format!("--web.listen-address={address}")).current_dir(&folder).stderr(Stdio::null());
    let process = command.kill_on_drop(true).spawn().context("prometheus-alertmanager")?;
    let url = format!("http://{address}");
    let polling = async {
        while !client().get(format!("{url}/-/ready")).send().await.is_ok_and(|response| response.status() == 200) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIMEOUT, polling).await.context("Alertmanager is not ready")?;
    Ok((url, process, folder))
}

async fn open_example(server: &Skald, width: u32) -> Result<Browser> {
    let browser = Browser::start(width, 900).await?;
    browser.open(&server.url()).await?;
    browser.click("#start button", "Load an example").await?;
    browser.shows("#summary", "300 lines").await?;
    Ok(browser)
}

async fn next_alert(webhook: &TcpListener) -> Result<Value> {
    Ok(timeout(TIMEOUT, next_message(webhook)).await??["alerts"][0].take())
}

#[tokio::test(flavor = "multi_thread")]
async fn from_the_example_to_its_cause_and_to_an_alert_with_its_lines() -> Result<()> {
    let (direct, relayed) = (TcpListener::bind("127.0.0.1:0").await?, TcpListener::bind("127.0.0.1:0").await?);
    let (url, _process, _folder) = alertmanager(&relayed).await?;
    let receivers =
        [format!("-ruler.webhook_url=http://{}", direct.local_addr()?), format!("-ruler.alertmanager_url={url}")];
    let server = Skald::start(&[&receivers[0], &receivers[1], "-ruler.evaluation_interval=1s"]).await?;
    let browser = open_example(&server, 1440).await?;

    browser.click("#compare", "Contrast").await?;
    browser.shows("#contrast p", "300 lines here, 1\u{202f}987 other lines of checkout").await?;
    let rows = browser.value(ROWS).await?;
    ensure!(
        rows == json!([
            "version=2.4.1",
            "detected_level=error\nThe same lines have:\nmsg payment failed\n300 here, 0 there"
        ]),
        "{rows}"
    );

    // Neither Grafana's variables nor a template may change the text of a search.
    let search = r#"payment failed -"$__range {{ $value }}""#;
    browser.search(search).await?;
    browser.shows("#became", "$__range").await?;
    browser.click("#alert", "").await?;
    browser.until("document.querySelector('dialog textarea')?.value.includes('$__range {{ $value }}')").await?;
    browser.shows("dialog label", "receivers see them").await?;
    save_as(&browser, "Payments fail").await?;

    for alert in [next_alert(&direct).await?, next_alert(&relayed).await?] {
        let annotations = alert["annotations"].as_object().context("annotations")?;
        ensure!(annotations.len() == 2 && alert["labels"] == json!({"alertname": "Payments fail"}), "{alert}");
        let summary = annotations["summary"].as_str().context("a summary")?;
        let count = summary.split([':', ',']).nth(1).context("a count")?.trim();
        let lines: Vec<_> = annotations["lines"].as_str().context("lines")?.lines().collect();
        ensure!(lines.len() == 3 && lines.iter().all(|line| line.contains("payment failed")), "{alert}");

        // A later line is outside of the link's times.
        server.push(&[("app", "later")], &[(0, "payment failed again")]).await?;
        browser.open(alert["generatorURL"].as_str().context("a link")?).await?;
        browser.until(&format!("document.getElementById('summary').innerText.startsWith('{count} lines')")).await?;
        browser.has_query(r#"{service_name=~".+"} | search "payment failed -\"$__range {{ $value }}\"""#).await?;
        for (at, line) in (1..).zip(lines) {
            let order = serde_json::from_str::<Value>(line)?["order"].take();
            browser.shows(&format!("#lines li:nth-child({at})"), &format!("order={order}")).await?;
        }
    }

    browser.click("#alert", "").await?;
    write_name(&browser, "Without lines").await?;
    browser.click("dialog label", "Include the latest").await?;
    browser.click("dialog button", "Save").await?;
    let alert = next_alert(&direct).await?;
    ensure!(alert["labels"]["alertname"] == "Without lines" && alert["annotations"]["lines"].is_null(), "{alert}");
    browser.open(&format!("{}/?view=rules", server.url())).await?;
    browser.click(".alerts a", "Show the lines").await?;
    browser.shows("#lines", "payment failed").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_for_whole_services_is_compared_with_the_time_before() -> Result<()> {
    const BEFORE_MS: i64 = 5_400_000;
    let server = Skald::start(&[]).await?;
    // `cart` rises from 28 to 45 %.
    for (app, before, now) in [("cart", 280, 590), ("mail", 360, 360), ("web", 360, 360)] {
        let ages = (BEFORE_MS..).take(before).chain((1000..).take(now));
        let text = format!("served {app}_queue=1");
        server.push(&[("app", app)], &ages.map(|age| (age, text.as_str())).collect::<Vec<_>>()).await?;
    }
    let browser = Browser::start(1440, 900).await?;
    browser.open(&format!("{}/?query={{service_name=~`.%2B`}}", server.url())).await?;
    browser.click("#compare", "Contrast").await?;
    browser.shows("#contrast [aria-pressed=true]", "The time before").await?;
    browser.shows("#contrast tbody tr:first-child", "45%").await?;
    let rows = browser.value(ROWS).await?;
    ensure!(rows == json!(["app=cart", "cart_queue=1"]), "{rows}");

    browser.open(browser.value("location.href").await?.as_str().context("an address")?).await?;
    browser.shows("#contrast tbody tr:first-child", "28%").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_start_page_shows_errors_and_the_alert_of_a_metric() -> Result<()> {
    let server = Skald::start(&["-ruler.evaluation_interval=1s"]).await?;
    server.push(&[("app", "quiet")], &[(60_000, "level=info a long line that makes this the largest service")]).await?;
    server
        .push(&[("app", "a.b")], &[(5_000_000, "level=error"), (61_000, "level=fatal"), (60_000, "level=crit")])
        .await?;
    server.push(&[("app", "cart")], &[(60_000, "level=error took=7")]).await?;
    let browser = Browser::start(1440, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows("#failing tbody tr:first-child", "a.b\t2\t+100%").await?;
    browser.shows("#failing tbody tr:nth-child(2):last-child", "cart\t1\tnew").await?;
    browser.click("#failing button", "a.b").await?;
    browser.shows("#summary", "2 lines").await?;

    browser.search("max_over_time({app=`cart`} | logfmt | unwrap took [10m]) by (app) # slow").await?;
    browser.shows("#summary", "1 series").await?;
    browser.click("#alert", "").await?;
    browser.shows("#preview", "in the last day").await?;
    browser.run("document.querySelector('[aria-label=Threshold]').value = '6.5'").await?;
    save_as(&browser, "Slow").await?;
    let firing = "fetch('prometheus/api/v1/alerts').then((it) => it.text()).then((text) => text.includes('firing'))";
    browser.until(firing).await?;
    browser.open(&server.url()).await?;
    browser.shows("#firing li", "Slow The value is 7, above 6.5").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_number_beside_a_value_is_that_of_its_lines() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines = [(3000, r#"{"tags":["eu","vip","vip"]}"#), (2000, r#"{"tags":["vip"]}"#), (1000, r#"{"tags":["eu"]}"#)];
    server.push(&[("app", "shop")], &lines).await?;
    let browser = Browser::start(1440, 900).await?;
    for (query, name, value) in [("{app=`shop`}", "tags", "vip"), ("tags:*", "tags", "vip")] {
        browser.open(&format!("{}/?query={query}", server.url())).await?;
        browser.until(&format!("document.querySelector('#fields summary[title={name}]')")).await?;
        browser
            .run(&format!("document.querySelector('#fields summary[title={name}]').parentElement.open = true"))
            .await?;
        let button = format!("#fields button[title^='Filter for {name} {value}']");
        browser.shows(&format!("{button} small"), "2").await?;
        browser.click(&button, "").await?;
        browser.shows("#summary", "2 lines").await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_off_the_screen_of_a_phone() -> Result<()> {
    const OUTSIDE: &str = "[...document.querySelectorAll('button, select, input, th, td, svg text')]
        .filter((e) => e.checkVisibility() && ((box) => box.left < 0 || box.right > 390)(e.getBoundingClientRect()))
        .map((e) => e.textContent)";
    let server = Skald::start(&[]).await?;
    let browser = open_example(&server, 390).await?;
    for (button, element, text) in [
        ("#compare", "#contrast th", "Share of the others"),
        ("#show-menu", "#menu", "Copy link"),
        ("#save", ".panel", "Keep the time range"),
        ("#alert", "#preview", "would have fired"),
    ] {
        browser.click(button, "").await?;
        browser.shows(element, text).await?;
        let outside = browser.value(OUTSIDE).await?;
        ensure!(outside == json!([]), "{button}: {outside}");
        browser.press(Key::Escape).await?;
    }
    Ok(())
}
