//! The address holds the whole state, so reloads, tabs and *Back* lose nothing.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};

async fn address(browser: &Browser) -> Result<String> {
    Ok(browser.value("location.href").await?.as_str().context("an address")?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_tab_keeps_and_shows_its_tenant() -> Result<()> {
    let server = Skald::start(&["-auth_enabled=true"]).await?;
    for tenant in ["shop", "mail"] {
        server.push_as(tenant, &[("app", tenant), ("env", "prod")], &[(1000, &format!("of {tenant}"))]).await?;
    }
    let browser = Browser::start(390, 800).await?;
    browser.open(&format!("{}/?query=env:prod", server.url())).await?;
    browser.shows("#notice", "Enter a tenant").await?;
    browser.write("shop").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#lines", "of shop").await?;
    let search = address(&browser).await?;
    browser.click("#home", "").await?;
    browser.shows(".volumes", "shop").await?;
    let links = browser.value("[...document.querySelectorAll('#start a')].map((link) => link.href)").await?;
    let links: Vec<String> = serde_json::from_value(links)?;
    ensure!(links.len() >= 3, "{links:?}");

    for own in links.iter().chain([&search]) {
        // Another tab makes its tenant the default.
        browser.open(&format!("{}/?query=env:prod&tenant=mail", server.url())).await?;
        browser.until("localStorage['skald.tenant'] === 'mail'").await?;
        browser.open(own).await?;
        browser.shows("#tenant", "shop").await?;
    }
    browser.shows("#lines", "of shop").await?;
    ensure!(browser.value("document.documentElement.scrollWidth").await? == 390);
    let tops = "[...document.querySelectorAll('.tools button:not(#tenant)')].map((it) => it.offsetTop)";
    ensure!(browser.value(&format!("new Set({tops}).size")).await? == 1, "the buttons of the header wrap");
    let is_beside = "const box = (css) => document.querySelector(css).getBoundingClientRect();
        return box('#tenant').top === box('.editor').top && box('#tenant').left >= box('.editor').right;";
    ensure!(browser.run(is_beside).await? == true, "the tenant is not beside the editor");

    browser.click("#tenant", "shop").await?;
    browser.run("document.querySelector(':popover-open #org').value = 'mail'").await?;
    browser.click(".ends button", "Apply").await?;
    browser.shows("#lines", "of mail").await?;
    browser.run("history.back()").await?;
    browser.shows("#lines", "of shop").await?;
    browser.shows("#tenant", "shop").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_start_page_returns_to_the_present_and_keeps_its_label() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push(&[("app", "cart"), ("env", "prod")], &[(5000, "level=error first"), (4000, "level=info fine")]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?from=now-5m", server.url())).await?;
    browser.click("#failing button", "cart").await?;
    browser.shows("#summary", "1 line").await?;
    browser.has_query(r#"{service_name="cart"}"#).await?;
    let fixed = address(&browser).await?;
    server.push(&[("app", "mail")], &[(1, "level=error later")]).await?;
    browser.click("#home", "").await?;
    browser.shows("#range", "Last 5 minutes").await?;
    browser.shows("#failing", "mail").await?;

    browser.click(".tabs button", "env").await?;
    browser.open(&address(&browser).await?).await?;
    browser.shows(".volumes", "prod").await?;

    // A link does not say which range came before its own.
    browser.open(&fixed).await?;
    browser.click("#home", "").await?;
    browser.shows("#range", "Last 1 hour").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saved_search_keeps_its_range_and_layout_through_a_reload() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push(&[("app", "web")], &[(2000, "path=/a status=200"), (1000, "path=/b status=500")]).await?;
    let browser = Browser::start(1280, 900).await?;
    let state = "query={app=`web`}&from=now-24h&columns=path,status&order=oldest&split=status";
    browser.open(&format!("{}/?{state}", server.url())).await?;
    browser.shows("#summary", "2 lines").await?;
    browser.click("#save", "").await?;
    browser.shows(".naming", "Name").await?;
    browser.write("Web").await?;
    browser.click(".naming label", "Keep the time range").await?;
    browser.click(".submit button", "Save").await?;
    browser.shows(".submit", "Saved.").await?;

    browser.open(&server.url()).await?;
    browser.click("#saved button", "Web").await?;
    browser.open(&address(&browser).await?).await?;
    browser.shows("#lines > :first-child .cell", "/a").await?;
    browser.search("{app=`web`} |= `/b`").await?;
    browser.shows("#summary", "1 line").await?;
    browser.click("#save", "").await?;
    browser.click(".submit button", "Save").await?;
    browser.click(".submit button", "Replace").await?;
    browser.shows(".submit", "Saved.").await?;
    let saved = browser.run("return (await (await fetch('loki/api/v1/searches')).json()).data").await?;
    let expect = json!([{
        "name": "Web",
        "query": "{app=`web`} |= `/b`",
        "range": {"from": "now-24h", "to": "now"},
        "layout": {"columns": "path,status", "order": "oldest", "split": "status"},
    }]);
    ensure!(saved == expect, "{saved}");
    browser.has_no_problems().await
}
