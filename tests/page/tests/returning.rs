//! Coming back to a search or a line, and choosing its times. All with the default limits.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};

async fn site(width: u32) -> Result<(Skald, Browser)> {
    let server = Skald::start(&["-limits_config.max_query_length=30d1h"]).await?;
    server.push(&[("app", "web"), ("env", "prod")], &[(3000, "n=1 first"), (1000, "n=2 second")]).await?;
    server.push(&[("app", "db"), ("env", "prod")], &[(2000, "between")]).await?;
    let browser = Browser::start(width, 800).await?;
    browser.open(&format!("{}/?query=app:web", server.url())).await?;
    browser.shows("#summary", "2 lines").await?;
    Ok((server, browser))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_comes_back_from_the_history_and_refreshes() -> Result<()> {
    let (server, browser) = site(1280).await?;
    browser.open(&server.url()).await?;
    browser.click("#recent", "History").await?;
    browser.click(".panel button", "app:web").await?;
    browser.shows("#summary", "2 lines").await?;
    browser.run("const select = document.getElementById('refresh'); select.value = '5'; select.dispatchEvent(new Event('change'));").await?;
    server.push(&[("app", "web")], &[(0, "third")]).await?;
    browser.shows("#lines .text", "third").await?;

    // An error takes the old result away, and Escape leaves the editor.
    browser.search("{app=web}").await?;
    browser.shows("#problem", "unexpected").await?;
    ensure!(browser.value("document.getElementById('found').hidden").await? == true);
    browser.press(Key::Escape).await?;
    ensure!(browser.value("document.activeElement.id").await? != "query");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_line_has_a_link_and_the_context_of_other_streams() -> Result<()> {
    let (_server, browser) = site(1280).await?;
    browser.keep_downloads().await?;
    browser.click("#lines .line", "first").await?;
    browser.click(".actions button", "Copy link to line").await?;
    browser.open(browser.until("window.copied ?? null").await?.as_str().context("a link")?).await?;
    browser.shows("#lines .open .text", "first").await?;
    browser.click(".actions button", "Show context").await?;
    browser.shows("dialog li", "second").await?;
    ensure!(browser.value("document.querySelectorAll('dialog li').length").await? == 2);
    browser.click("dialog button", "All streams").await?;
    browser.shows("dialog li", "between").await?;
    browser.shows("dialog .source", "db").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_context_of_a_line_stays_within_its_pod() -> Result<()> {
    let (server, browser) = site(1280).await?;
    for (text, pod) in [("own start", "cart-0"), ("other start", "cart-1"), ("own failure", "cart-0")] {
        server.push_with_metadata("cart", text, &json!({"pod": pod})).await?;
    }
    browser.search("{app=`cart`} |= `failure`").await?;
    browser.click("#lines .line", "own failure").await?;
    browser.click(".actions button", "Show context").await?;
    browser.shows("dialog li", "own start").await?;
    ensure!(browser.value("document.querySelectorAll('dialog li').length").await? == 2);
    browser.click("dialog button", "pod cart-0").await?;
    browser.shows("dialog .source", "cart-1").await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_offered_range_works_and_times_are_read_as_people_write_them() -> Result<()> {
    let (_server, browser) = site(1280).await?;
    browser.click("#range", "Last 1 hour").await?;
    browser.click(".quick button:nth-last-child(2)", "Last 30 days").await?;
    browser.until("document.querySelector('#chart .most')?.textContent.endsWith('per 6h') ?? false").await?;
    ensure!(browser.value("document.getElementById('problem').hidden").await? == true);

    let script = "const at = (name) => document.querySelector('script[type=module]').src.replace('main', name);
        const { parseTime, writeTime, clock } = { ...await import(at('time/time')), ...await import(at('time/parse')) };
        const [line] = (await import(at('api/lines'))).linesOf([{ stream: {}, values: [['1767225600802000000', '']] }]);
        const moment = parseTime('2026-03-02 00:20', 0);
        const texts = ['23:50', '0:10', 'yesterday', 'Yesterday 0:10', 'today 9:00:30'];
        return [...texts.map((text) => writeTime(parseTime(text, moment))), clock(line.ms).slice(-4)];";
    let expect =
        ["2026-03-01 23:50", "2026-03-02 00:10", "2026-03-01 00:00", "2026-03-01 00:10", "2026-03-02 09:00:30", ".802"];
    let times = browser.run(script).await?;
    ensure!(times == json!(expect), "{times}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_come_first_in_a_narrow_window() -> Result<()> {
    let (_server, browser) = site(400).await?;
    browser.shows("#levels button", "unknown").await?;
    let top = browser.value("document.getElementById('lines').getBoundingClientRect().top").await?;
    ensure!(top.as_f64().context("a number")? < 400.0, "lines begin at {top}");
    ensure!(browser.value("document.documentElement.scrollWidth").await? == 400);
    browser.click_in_menu("#show-fields", "Fields").await?;
    browser.shows("#fields summary", "env").await
}
