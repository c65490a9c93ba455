//! Static checks and the size budget of the page's files.

use anyhow::{Context, Result, ensure};
use skald_page_tests::{Browser, Skald, tools};

/// Transfer budget of the first view, small enough to load without a noticeable delay.
const FIRST_VIEW_BYTES_MAX: f64 = 100_000.0;

#[test]
fn types_are_right() -> Result<()> {
    tools::run("tsc", &["--project", "."])
}

#[test]
fn the_linter_and_the_formatter_pass() -> Result<()> {
    tools::run("biome", &["ci", "--error-on-warnings", "."])
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_view_is_light_and_loads_nothing_from_elsewhere() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let browser = Browser::start(1280, 800).await?;
    browser.open(&server.url()).await?;
    browser.shows("h2", "No lines yet").await?;
    let loaded = "performance.getEntries().filter((e) => 'encodedBodySize' in e)";
    let size = browser.value(&format!("{loaded}.reduce((sum, e) => sum + e.encodedBodySize, 0)")).await?;
    let size = size.as_f64().context("a number")?;
    ensure!(size > 1000.0 && size < FIRST_VIEW_BYTES_MAX, "{size} bytes");
    let elsewhere =
        browser.value(&format!("{loaded}.filter((e) => !e.name.startsWith(location.origin)).length")).await?;
    ensure!(elsewhere == 0, "{elsewhere} files from elsewhere");

    // Modules stay cached until the version changes.
    browser.open(&format!("{}/?from=now-3h", server.url())).await?;
    browser.shows("h2", "No lines yet").await?;
    let again = "performance.getEntries().filter((e) => e.name.endsWith('.js') && e.transferSize > 0).length";
    ensure!(browser.value(again).await? == 0, "modules are loaded again");
    ensure!(browser.problems().await?.is_empty(), "{:?}", browser.problems().await?);
    Ok(())
}
