//! Takes the pictures of the manual anew, with generated logs: `cargo xtask pictures`.

use anyhow::{Context, Result};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/pictures");

#[tokio::main]
async fn main() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push_example().await?;
    let browser = Browser::start(1280, 620).await?;
    browser.open(&format!("{}/?query=order", server.url())).await?;
    browser.shows("#fields", "version").await?;
    save(&browser, "search").await?;

    browser.search("payment failed").await?;
    browser.shows("#became", "payment failed").await?;
    browser.shows("#fields", "region").await?;
    browser.click("#compare", "").await?;
    browser.shows("#contrast tbody tr:first-child", "2.4.1").await?;
    save(&browser, "compare").await?;
    browser.click("#contrast .close", "").await?;
    browser.click("#alert", "").await?;
    browser.shows("dialog", "Name").await?;
    browser.write("Payments fail").await?;
    browser.shows("#preview", "would have fired").await?;
    save(&browser, "alert").await?;
    browser.press(Key::Escape).await?;

    browser.open(&format!("{}/?query=invalid+user&view=patterns", server.url())).await?;
    browser.click("#patterns .gap:nth-last-of-type(2)", "").await?;
    browser.shows("dialog", "203.0.113.7").await?;
    save(&browser, "top-values").await?;

    server.push_with_metadata("shop", "status=500 path=/pay", &json!({"trace_id": "b2"})).await?;
    browser.open(&format!("{}/?query={{app=`shop`}}", server.url())).await?;
    browser.shows("#fields", "trace_id").await?;
    browser.click(".line", "/pay").await?;
    save(&browser, "line").await
}

async fn save(browser: &Browser, name: &str) -> Result<()> {
    browser.until("!document.body.innerText.includes('Counting')").await?;
    let picture = browser.devtools("Page.captureScreenshot", json!({})).await?;
    let bytes = BASE64_STANDARD.decode(picture["data"].as_str().context("a picture")?)?;
    Ok(tokio::fs::write(format!("{FOLDER}/{name}.png"), bytes).await?)
}
