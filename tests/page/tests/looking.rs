//! Viewing results: long lists, line details and context, small windows, keyboard use.

use anyhow::{Context, Result, ensure};
use skald_page_tests::{Browser, Key, Skald, tools};

#[tokio::test(flavor = "multi_thread")]
async fn of_thousands_of_lines_only_those_in_sight_are_drawn() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines: Vec<_> = (0..4000).map(|n| (n, format!("line {n}"))).collect();
    let lines: Vec<_> = lines.iter().map(|(age, text)| (*age, text.as_str())).collect();
    server.push(&[("app", "many")], &lines).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query={{app%3D\"many\"}}", server.url())).await?;
    browser.shows("#summary", "Newest 500 of 4\u{202f}000 lines").await?;
    // More lines load when the end of the list is visible.
    for _ in 0..5 {
        browser.value("scrollTo(0, document.body.scrollHeight)").await?;
        browser.until("!document.getElementById('end').innerText.includes('Looking')").await?;
    }
    browser
        .until("scrollTo(0, document.body.scrollHeight), document.getElementById('summary').innerText.startsWith('4')")
        .await?;
    browser.shows("#lines .text", "line 3999").await?;
    let drawn = browser.value("document.querySelectorAll('#lines li').length").await?;
    ensure!(drawn.as_u64().context("a number")? < 100, "{drawn} rows");

    // Any scroll position renders within a frame. Use the median, because the machine is sometimes busy.
    let jumps = "Array.from({ length: 60 }, (_, i) => { const begun = performance.now(); \
                 scrollTo(0, (i * 7919 % 4000) * 20); dispatchEvent(new Event('scroll')); \
                 document.body.getBoundingClientRect(); return performance.now() - begun; }) \
                 .sort((a, b) => a - b)[30]";
    let usual = browser.value(jumps).await?;
    ensure!(usual.as_f64().context("a number")? < 100.0, "{usual} ms");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn colours_of_terminals_fields_and_neighbours_are_shown() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let lines = [
        (5000, "before"),
        (4000, "\u{1b}[31mred\u{1b}[0m and \u{1b}[1mbold\u{1b}[0m"),
        (3000, r#"{"a":{"b":1},"text":"x y"}"#),
        (2000, "took=3ms msg=\"so it is\""),
        (1000, "after"),
    ];
    server.push(&[("app", "a")], &lines).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query={{app%3D\"a\"}}+!%3D+\"before\"", server.url())).await?;
    browser.shows("#lines .ansi1", "red").await?;
    browser.shows("#lines .bold", "bold").await?;
    browser.click("#lines .line", "took=3ms").await?;
    browser.shows(".details tr", "so it is").await?;
    browser.click("#lines .line", "a_b=1").await?;
    browser.shows(".details tr", "a_b").await?;
    // The context shows the whole stream, including lines that the query filters out.
    browser.click("#lines .open:has(.text) .actions button", "Show context").await?;
    browser.shows("dialog li", "before").await?;
    browser.shows("dialog li", "after").await?;
    let order = browser.value("[...document.querySelectorAll('dialog li span')].filter((e) => /^(after|before)$/.test(e.innerText)).map((e) => e.innerText).join()").await?;
    ensure!(order == "after,before", "{order}");
    browser.press(Key::Escape).await?;
    browser.until("!document.querySelector('dialog')").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_window_and_a_keyboard_are_enough() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let long = format!("level=warn msg={}", "x".repeat(2000));
    server.push(&[("app", "a")], &[(2000, "level=info msg=first"), (1000, &long)]).await?;
    let browser = Browser::start(360, 700).await?;
    browser.open(&server.url()).await?;
    browser.shows(".volumes button", "a").await?;
    let fits = "document.documentElement.scrollWidth <= 360";
    ensure!(browser.value(fits).await? == true, "the first view is too wide");
    browser.value("document.activeElement.blur()").await?;
    browser.write("/").await?;
    browser.write("{app=\"a\"}").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#summary", "2 lines").await?;
    browser.press(Key::Escape).await?;
    browser.until("document.activeElement.classList.contains('line')").await?;
    browser.write("j").await?;
    browser.press(Key::Enter).await?;
    browser.shows(".details td", "first").await?;
    ensure!(
        browser.value("document.activeElement.getAttribute('aria-expanded')").await? == "true",
        "the focus is lost"
    );
    ensure!(browser.value(fits).await? == true, "an unfolded line is too wide");
    // Every control has an accessible name.
    let nameless = "[...document.querySelectorAll('button, input, textarea')].filter((e) => e.checkVisibility() && \
                    !(e.innerText || e.ariaLabel || e.labels?.length)).length";
    ensure!(browser.value(nameless).await? == 0, "something has no name for screen readers");
    Ok(())
}

/// Checks names, roles, contrast and order, as far as that can be automated.
#[tokio::test(flavor = "multi_thread")]
async fn pages_pass_the_accessibility_checks() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push(&[("app", "a")], &[(2000, "level=info msg=first"), (1000, "level=error msg=second")]).await?;
    let checker = tools::accessibility_checker()?;
    let browser = Browser::start(1280, 900).await?;
    let (lines, numbers) = ("{app%3D\"a\"}", "sum+by+(app)+(count_over_time({app%3D\"a\"}[1m]))");
    for theme in ["light", "dark"] {
        let media = serde_json::json!({"features": [{"name": "prefers-color-scheme", "value": theme}]});
        browser.devtools("Emulation.setEmulatedMedia", media).await?;
        for (address, element, text) in [
            (server.url(), ".volumes button", "a"),
            (format!("{}/?query={lines}", server.url()), "#levels button", "error"),
            (format!("{}/?query=first&columns=msg,line&split=msg", server.url()), "#levels button", "first"),
            (format!("{}/?query=second&baseline=services", server.url()), "#contrast p", "1 other line"),
            (format!("{}/?query={numbers}", server.url()), ".legend button", "app"),
            (format!("{}/?query={numbers}&view=table", server.url()), "#metric td", "app"),
            (format!("{}/?query={lines}&view=patterns", server.url()), "#patterns td", "second"),
            (format!("{}/?view=usage", server.url()), "#usage summary", "second"),
            (format!("{}/status", server.url()), "td a", "/ring"),
            (format!("{}/ring", server.url()), "td", "ACTIVE"),
        ] {
            browser.open(&address).await?;
            browser.shows(element, text).await?;
            if address.ends_with(lines) {
                browser.click("#lines .line", "second").await?;
                browser.shows(".details td", "second").await?;
            }
            let found = browser
                .run(&format!(
                    "{checker}; return axe.run().then((found) => found.violations.map((v) => \
                     [v.help, ...v.nodes.map((n) => n.html + n.failureSummary)]));"
                ))
                .await?;
            ensure!(found == serde_json::json!([]), "{theme} {address}: {found:#}");
        }
    }
    Ok(())
}
