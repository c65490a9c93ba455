//! Metric queries.

use anyhow::{Result, ensure};
use skald_page_tests::{Browser, Key, Skald};

#[tokio::test(flavor = "multi_thread")]
async fn lines_are_counted_by_a_field_and_shown_as_curves_bars_and_a_table() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines: Vec<_> = (0..30).map(|n| (n * 60_000, if n % 3 == 0 { "status=500" } else { "status=200" })).collect();
    server.push(&[("app", "a")], &lines).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query={{app%3D\"a\"}}", server.url())).await?;
    browser.shows("#lines .line", "status=200").await?;
    browser.search("sum by (status) (count_over_time({app=`a`} | logfmt [$__auto]))").await?;
    browser.shows(".legend button", "status=\"500\"").await?;
    browser.shows("#summary", "2 series").await?;
    browser.until("document.querySelectorAll('#metric .curve').length === 2").await?;
    // A step without lines counts 0, so each curve is in one piece.
    browser
        .until(
            "[...document.querySelectorAll('#metric .curve')].every((c) => c.getAttribute('d').lastIndexOf('M') === 0)",
        )
        .await?;
    browser.keep_downloads().await?;
    browser.click_in_menu("#download", "Download").await?;
    browser.click(".panel button", "series as CSV").await?;
    browser
        .until(r#"window.downloaded?.startsWith('timestamp,"status=""200""","status=""500"""\r\n') ?? false"#)
        .await?;
    browser.click("#metric .choice button", "Bars").await?;
    browser.until("document.querySelectorAll('#metric rect').length >= 30").await?;
    browser.click("#metric .choice button", "Table").await?;
    browser.shows("#metric tbody tr", "status=\"200\"").await?;
    ensure!(browser.value("location.search.includes('view=table')").await? == true, "the address does not say so");
    browser.click_in_menu("#cost", "Cost").await?;
    browser.shows(".explanation", "rows offered").await?;
    browser.press(Key::Escape).await?;

    browser.click("#metric .choice button", "Lines").await?;
    browser.shows(".legend button", "status").await?;
    browser.drag((500, 250), (900, 250)).await?;
    browser.shows("#wider", "Back to Last 1 hour").await?;
    browser.shows("#summary", "series").await
}
