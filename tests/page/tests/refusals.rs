//! Refused lines, on the start page, in the explanation of an empty result and in their own view.

use anyhow::{Result, ensure};
use skald_page_tests::{Browser, Skald};

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_page_leads_to_the_refusals() -> Result<()> {
    let server = Skald::start(&["-limits_config.max_line_size=5"]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows("#start h2", "No lines yet").await?;
    for app in ["mail", "<b>report</b>"] {
        ensure!(server.push(&[("app", app)], &[(0, "too long"), (1, "too long")]).await.is_err());
    }
    browser.shows("#start .problem", "refused 4 lines").await?;

    browser.search("{app=~`.*report.*`}").await?;
    browser.shows(".reasons", "raise limits_config.max_line_size").await?;
    browser.click(".reasons a", "Refused and dropped lines").await?;
    browser.shows("#usage h3", "2 lines: line_too_long").await?;
    browser.shows("#usage p", "The lines are too long").await?;
    browser.shows("#usage td", r#"{app="<b>report</b>", "#).await?;
    ensure!(browser.value("document.querySelectorAll('#usage tbody tr').length").await? == 1);
    browser.shows("#usage p", "refused for their credentials").await?;

    // The start page also shows refusals beside stored lines.
    server.push(&[("app", "mail")], &[(0, "short")]).await?;
    browser.click("#home", "").await?;
    browser.shows("#refused", "4 lines: line_too_long").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_past_their_retention_period_are_shown_apart() -> Result<()> {
    let server = Skald::start(&["-compactor.retention_enabled=true", "-limits_config.retention_period=1d"]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows("#start h2", "No lines yet").await?;
    server.push(&[("app", "report")], &[(2 * 86_400_000, "old")]).await?;
    browser.shows("#start p", "already past their retention period").await?;
    ensure!(browser.value("document.querySelectorAll('#start .problem:not(:empty)').length").await? == 0);

    browser.search("{app=`report`}").await?;
    browser.shows(".reasons", "already past their retention period").await?;
    browser.click(".reasons a", "Refused and dropped lines").await?;
    browser.shows("#usage p", "None in this time range.").await?;
    browser.shows("#usage h3", "1 line: past_retention").await?;
    browser.shows("#usage th", "Stored, but hidden").await?;
    browser.has_no_problems().await
}
