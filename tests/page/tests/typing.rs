//! Typed text: it stays as it is beside added filters, is completed in place, and gets hints for its mistakes.

use anyhow::{Result, ensure};
use serde_json::json;
use skald_page_tests::{Browser, Key, Skald};

use crate::first_hour::save_as;

/// Starts a server with 120 orders, of which 30 have failed, and then 150 lines of a busy service.
async fn shop(width: u32) -> Result<(Skald, Browser)> {
    let server = Skald::start(&[]).await?;
    // The messages of JSON mention a field that the lines of logfmt have.
    let order = |n: i64| match (n % 4 == 0, n % 3 == 0) {
        (true, true) => format!("level=error msg=failed status=502 code=7 n={n}"),
        (false, true) => format!("level=info msg=paid status=200 code=1 n={n}"),
        (true, false) => json!({"level": "error", "msg": "failed", "status": 502, "code": 7, "n": n}).to_string(),
        (false, false) => json!({"level": "info", "msg": "paid after code=7 ok", "status": 200, "n": n}).to_string(),
    };
    let orders: Vec<_> = (0..120).map(order).collect();
    server.push(&[("app", "shop")], &Vec::from_iter((60_000..).zip(orders.iter().map(String::as_str)))).await?;
    server.push(&[("app", "web")], &Vec::from_iter((0..150).map(|n| (n, "level=info user=ann took=2s 결제")))).await?;
    let browser = Browser::start(width, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows(".volumes", "shop").await?;
    Ok((server, browser))
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_text_is_never_lost() -> Result<()> {
    let (mut server, browser) = shop(1280).await?;
    browser.search("status:502").await?;
    browser.shows("#summary", "30 lines").await?;
    browser.write(" slow").await?;
    browser.has_query("status:502 slow").await?;
    ensure!(browser.value("location.search").await? == "?query=status%3A502", "a key was a shortcut");

    // A click refers to the lines in view, also after others have arrived.
    browser.shows("#levels", "error 30").await?;
    server.push(&[("app", "late")], &[(0, "level=error status=502")]).await?;
    browser.click("#levels button", "error 30").await?;
    browser.shows("#levels [aria-pressed=true]", "error 30").await?;
    browser.has_query("status:502 slow").await?;
    browser.search("status:502 app:shop").await?;
    browser.shows("#became", r#"app:shop" | detected_level="error""#).await?;

    browser.click(".chip.added button", "×").await?;
    browser.type_query("paid").await?;
    browser.click("#range", "").await?;
    browser.click(".quick button", "Last 3 hours").await?;
    browser.shows("#summary", "90 lines").await?;
    browser.lists::<&str>(".chip.added", &[]).await?;

    browser.type_query("user:ann").await?;
    browser.click("#save", "").await?;
    save_as(&browser, "Ann").await?;
    let saved = browser.run("return (await (await fetch('loki/api/v1/searches')).json()).data[0].query").await?;
    ensure!(saved == r#"{service_name=~".+"} | search "user:ann""#, "{saved}");
    browser.press(Key::Escape).await?;

    browser.search("{app=`shop`} | json | status>=500 | __error__=``").await?;
    browser.shows("#summary", "20 lines").await?;
    browser.click(".chip [aria-label='Remove app']", "").await?;
    browser.has_query(r#"{service_name=~".+"} | json | status>=500 | __error__=``"#).await?;

    browser.type_query("half a thought").await?;
    browser.click("#home", "").await?;
    browser.click("#recent", "").await?;
    browser.shows(".panel .past", "half a thought").await?;
    browser.press(Key::Escape).await?;

    server.kill().await?;
    browser.search("paid").await?;
    browser.shows("#notice", "does not answer").await?;
    browser.type_query("typed meanwhile").await?;
    server.restart().await?;
    browser.shows("#summary", "90 lines").await?;
    browser.has_query("typed meanwhile").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_says_how_the_text_was_read() -> Result<()> {
    let (_server, browser) = shop(1280).await?;
    // Every line with "error" also has "or".
    browser.search("error or failed").await?;
    browser.shows("#summary", "30 lines").await?;
    let warning = "Warning: `or` was searched as text. Unless you mean that text, write `error OR failed`.";
    browser.lists("#query-warnings div", &[warning]).await?;
    browser.click(".hint button", "error OR failed").await?;
    browser.has_query("error OR failed").await?;
    browser.until("document.getElementById('query-warnings').hidden").await?;

    browser.search("app:'shop' status:!=502").await?;
    browser.shows("#summary", "90 lines").await?;
    browser.search("{app=`shop`} #590").await?;
    browser.shows("#query-warnings", "`#590` is a comment").await?;

    browser.search("{app=`shop`} |=").await?;
    browser.shows("#problem > span", "the query ends too early: write text in double quotes").await?;
    browser.shows("#problem .hint", "unexpected $end").await
}

#[tokio::test(flavor = "multi_thread")]
async fn completions_hints_and_contrasts_lead_on_in_a_narrow_window() -> Result<()> {
    let (_server, browser) = shop(390).await?;
    for (before, typed, after, expect) in [
        ("{app=\"s", "h", "xp\"} | json", "{app=\"shop\"} | json"),
        ("{a", "p", "p=\"web\"}", "{app=\"web\"}"),
        ("user:", "a", "nn x", "user:ann x"),
    ] {
        browser.type_query(&format!("{before}{after}")).await?;
        browser.value(&format!("document.getElementById('query').setSelectionRange({0}, {0})", before.len())).await?;
        browser.write(typed).await?;
        browser.until("document.querySelectorAll('#completion:not([hidden]) li').length === 1").await?;
        browser.press(Key::Tab).await?;
        browser.has_query(expect).await?;
    }

    // The newest hundred lines have neither this level nor this field.
    for (text, reason) in [("level:eror", r#"level include "error""#), ("stauts:502", "Fields include status")] {
        browser.search(text).await?;
        browser.shows(".reasons", reason).await?;
    }
    for (text, meant) in [
        ("{user_id}", r#""{user_id}""#),
        ("{app=web}", r#"{app="web"}"#),
        ("{app=`web`} | logfmt | took > 1sec", "{app=`web`} | logfmt | took > 1s"),
        ("{app=`shop`} | grep -v paid", r#"{app=`shop`} != "paid""#),
        ("{app=“shop”} | json | status => 500", r#"{app="shop"} | json | status >= 500"#),
        ("{app=`shop`} status => 500", "{app=`shop`} status:>=500"),
        ("| grep failed", r#"{service_name=~".+"} |= "failed""#),
    ] {
        browser.search(text).await?;
        browser.click(".hint button", meant).await?;
        browser.has_query(meant).await?;
    }

    // Each filter of a contrast finds the lines of its row, whatever the stages of the query have set or removed.
    let script = "const ask = async (path, all) => (await (await fetch(`loki/api/v1/${path}?${new URLSearchParams(all)}`)).json()).data;
        const wrong = [];
        for (const query of ['', '| logfmt', '| json | keep n', '| fields | drop code'].map((it) => `{app='shop'} ${it}`.replaceAll(`'`, '`'))) {
          const { values } = await ask('contrast', { query, where: '|= `failed`' });
          if (!values.some(({ field }) => field === 'code')) wrong.push(query);
          for (const { filter, selected, baseline } of values) {
            const { result } = await ask('query_range', { query: `${query} ${filter}`, limit: 1000 });
            if (result.flatMap((it) => it.values).length !== selected + baseline) wrong.push(`${query} ${filter}`);
          }
        }
        return wrong;";
    let wrong = browser.run(script).await?;
    ensure!(wrong == json!([]), "{wrong}");

    // An input method keeps its syllable while the page runs another search.
    browser.type_query("결").await?;
    browser.devtools("Input.imeSetComposition", json!({"text": "제", "selectionStart": 1, "selectionEnd": 1})).await?;
    browser.value("document.querySelector('#levels button')?.click()").await?;
    browser.devtools("Input.insertText", json!({"text": "제"})).await?;
    browser.has_query("결제").await?;
    browser.value("document.querySelector('.chip.added [aria-label^=Remove]')?.click()").await?;
    browser.press(Key::Enter).await?;
    browser.shows("#summary", "150 lines").await?;
    browser.has_no_problems().await
}
