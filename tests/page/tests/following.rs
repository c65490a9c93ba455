//! Live tail.

use anyhow::{Result, ensure};
use skald_page_tests::{Browser, Skald};

const PAUSED: &str = "#paused";

#[tokio::test(flavor = "multi_thread")]
async fn new_lines_appear_and_wait_while_the_tail_pauses() -> Result<()> {
    // The page uses a WebSocket without tenants, and polls with them.
    for tenant in [None, Some("team")] {
        let settings: &[&str] = if tenant.is_some() { &["-auth_enabled=true"] } else { &[] };
        let server = Skald::start(settings).await?;
        let push = async |text: &str| server.push_as(tenant.unwrap_or("ignored"), &[("app", "a")], &[(0, text)]).await;
        push("the first").await?;
        let browser = Browser::start(1280, 900).await?;
        browser.open(&format!("{}/?query={{app%3D\"a\"}}", server.url())).await?;
        if let Some(tenant) = tenant {
            browser.shows("#notice", "Whose logs?").await?;
            browser.write(tenant).await?;
            browser.click("#notice button", "Show them").await?;
        }
        browser.shows("#lines .text", "the first").await?;
        browser.click("#live", "Live").await?;
        browser.shows("#summary", "Live").await?;
        ensure!(browser.value("location.search.includes('live=1')").await? == true, "the address does not say so");
        push("the second").await?;
        browser.shows("#lines li:first-child .text, #lines .text", "the second").await?;

        browser.click("#paused button", "Pause").await?;
        push("the third").await?;
        browser.shows(PAUSED, "1 line waiting").await?;
        let shown = browser.value("document.getElementById('lines').innerText.includes('the third')").await?;
        ensure!(shown == false, "a line came in spite of the pause");
        browser.click("#paused button", "Go on").await?;
        browser.shows("#lines .text", "the third").await?;
        let twice = "[...document.querySelectorAll('#lines .text')].map((e) => e.innerText).sort().join()";
        let lines = browser.value(twice).await?;
        ensure!(lines == "the first,the second,the third", "{lines}");
        // A tailed line must have exactly its stream's labels, or the context query would find nothing.
        browser.click("#lines .line", "the second").await?;
        browser.click("#lines .open .actions button", "What surrounds it").await?;
        browser.shows("dialog li", "the first").await?;
    }
    Ok(())
}
