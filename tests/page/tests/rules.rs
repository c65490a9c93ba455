//! The list of rules and alerts, and the link of an alert.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_access::TokenHash;
use skald_page_tests::{Browser, Skald};
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};

const RULES: &str = r#"
groups:
  - name: disks
    interval: 1s
    rules:
      - {record: "lines:rate", expr: 'sum(rate({app="mail"}[1m]))'}
      - {alert: Quiet, expr: 'sum(count_over_time({app="mail"}[1m])) > 9'}
      - alert: DiskErrors
        expr: sum by (app) (count_over_time({app="kernel"} |= "I/O error" [10m])) > 0
        annotations: {latest: '{{ range lines 1 }}{{ .Line }}{{ end }}'}
  - name: mail
    rules: [{alert: MailOnly, expr: 'sum(count_over_time({app="mail"}[1m])) > 9'}]
"#;

/// Starts a server on which a rule of the tenant `shop` is about to fire.
async fn server(setting: &str) -> Result<(Skald, TempDir)> {
    let folder = tempfile::tempdir()?;
    std::fs::create_dir(folder.path().join("shop"))?;
    std::fs::write(folder.path().join("shop/disks.yaml"), RULES)?;
    let directory = format!("-ruler.rules_directory={}", folder.path().display());
    let server = Skald::start(&["-auth_enabled=true", &directory, setting]).await?;
    server.push_as("shop", &[("app", "kernel")], &[(60_000, "<b>sda</b>: I/O error")]).await?;
    Ok((server, folder))
}

/// Accepts the next request to `webhook`, and returns its body.
pub(crate) async fn next_message(webhook: &TcpListener) -> Result<Value> {
    let (mut connection, _) = webhook.accept().await?;
    let mut request = Vec::new();
    loop {
        ensure!(connection.read_buf(&mut request).await? > 0, "the request ends early");
        let text = String::from_utf8_lossy(&request);
        if let Some(body) = text.split_once("\r\n\r\n").and_then(|(_, body)| serde_json::from_str(body).ok()) {
            connection.write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n").await?;
            return Ok(body);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_leads_to_its_query_and_to_the_list() -> Result<()> {
    let webhook = TcpListener::bind("127.0.0.1:0").await?;
    let (server, _folder) = server(&format!("-ruler.webhook_url=http://{}", webhook.local_addr()?)).await?;
    let message = tokio::time::timeout(std::time::Duration::from_secs(60), next_message(&webhook)).await??;
    let browser = Browser::start(1280, 900).await?;
    browser.open(message["alerts"][0]["generatorURL"].as_str().context("a link")?).await?;
    browser.shows("#metric", "kernel").await?;

    browser.click("#more", "").await?;
    browser.click("a", "Rules and alerts").await?;
    browser.shows(".rule:first-of-type h3", "firing DiskErrors").await?;
    browser.shows(".alerts", "<b>sda</b>: I/O error").await?;
    browser.shows("#rules", "4 rules: 1 firing").await?;
    browser.click(".rule a", "I/O error").await?;
    browser.shows("#metric", "kernel").await?;

    browser.open(&format!("{}/?view=rules&tenant=bank", server.url())).await?;
    browser.shows("#rules", "No rules yet").await?;
    browser.open(&format!("{}/?view=rules&tenant=bank|shop", server.url())).await?;
    browser.shows("#rules", "belong to one tenant").await?;
    ensure!(browser.problems().await?.is_empty(), "{:?}", browser.problems().await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_list_follows_rights_and_selectors() -> Result<()> {
    let (mut server, folder) = server("-ruler.enable_api=true").await?;
    let user = |name: &str, rest: &str| {
        format!("{{name: {name}, tokens: ['{}'], tenants: [shop], {rest}}}", TokenHash::of(name.as_bytes()))
    };
    let users =
        [user("ann", "rights: [query]"), user("bob", r#"rights: [read_rules], selectors: {shop: '{app="mail"}'}"#)];
    let file = folder.path().join(".users.yaml");
    std::fs::write(&file, format!("users: [{}]", users.join(", ")))?;
    server.kill().await?;
    server.set(&format!("-auth.users_file={}", file.display()));
    server.restart().await?;

    for (name, expect) in [("ann", "needs the permission read_rules"), ("bob", "MailOnly")] {
        let browser = Browser::start(1280, 900).await?;
        let login = server.url().replace("://", &format!("://{name}:{name}@"));
        browser.open(&format!("{login}/loki/api/v1/whoami")).await?;
        browser.open(&format!("{}/?view=rules", server.url())).await?;
        browser.shows("#rules", expect).await?;
        ensure!(browser.value("document.body.innerText.includes('DiskErrors')").await? == false, "{name} sees more");
    }
    Ok(())
}
