//! The dialog of an alert keeps the user's condition and a colleague's change, and saves rules that survive bad lines.

use anyhow::{Result, ensure};
use rand::{SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};
use skald_page_tests::{Browser, Key, Skald, client};

use crate::{
    alerts::{QUICK, edit, finish_edit, get, set, shown, store},
    first_hour::{save_as, write_name},
};

const LINES: &str = r#"{app="a"} | logfmt"#;
const COUNT: &str = r#"sum by ()(count_over_time({app="a"} | logfmt | drop __error__,__error_details__[1h]))"#;
const SLOWEST: &str = r#"max_over_time({app="a"} | logfmt | unwrap took[1h])"#;

/// Returns an alert as 1.4.0 saved it.
fn of_1_4(name: &str, threshold: u32) -> Value {
    let value = r#"The value is {{ $value | printf "%.6g" }}"#;
    let (expr, summary) = match name {
        "more" => {
            (format!("({COUNT} > {threshold})"), format!("Lines within 1h: {{{{ $value }}}}, more than {threshold}"))
        }
        "none" => (format!("(({COUNT} or vector(0.000000)) == 0)"), "No lines within 1h".to_owned()),
        "below" => (format!("({SLOWEST} < {threshold})"), format!("{value}, below {threshold}")),
        _ => (format!("({SLOWEST} > {threshold})"), format!("{value}, above {threshold}")),
    };
    json!({"name": name, "rules": [{"alert": name, "expr": expr, "annotations": {"summary": summary}}]})
}

async fn rename(browser: &Browser, name: &str) -> Result<()> {
    browser.run("document.querySelector('.name input').focus(); document.activeElement.select()").await?;
    write_name(browser, name).await?;
    browser.press(Key::Enter).await
}

/// Checks the name of each stored alert, and the end of its expression.
async fn has_alerts(server: &Skald, expect: &[(&str, &str)]) -> Result<()> {
    let stored = get(server, "loki/api/v1/rules/searches?format=json").await?["searches"].take();
    let is_same = |(at, (name, end)): (usize, &(&str, &str))| {
        let expr = stored[at]["rules"][0]["expr"].as_str().unwrap_or_default();
        stored[at]["name"] == *name && expr.split_whitespace().collect::<String>().trim_end_matches(')').ends_with(end)
    };
    ensure!(expect.iter().enumerate().all(is_same) && stored[expect.len()].is_null(), "{stored}\nis not {expect:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_text_that_passes_through_the_query_changes_the_condition_of_an_alert_of_1_4() -> Result<()> {
    const TYPED: [&str; 7] = ["", " ", "s", "{", LINES, "rate({a=`b`}[1m])", "rate({a=`b`}[$__auto])"];
    let server = Skald::start(&[QUICK]).await?;
    server.push(&[("app", "a")], &[(0, "took=n/a"), (0, "took=900")]).await?;
    let alerts = [
        ("more", "more lines than", "7", LINES, "Alert if there are more lines than 7 within 1h"),
        ("none", "no lines", "0", LINES, "Alert if there are no lines within 1h"),
        ("above", "above", "7", SLOWEST, "Alert for each series whose value is above 7 within 1h"),
        ("below", "below", "7", SLOWEST, "Alert for each series whose value is below 7 within 1h"),
    ];
    for (name, ..) in alerts {
        store(&server, of_1_4(name, 7)).await?;
    }
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?view=rules", server.url())).await?;
    browser.shows("#rules", "4 rules").await?;
    crate::on_call::refresh_until(&browser, "#rules", "2 failing").await?;
    browser.shows(".failing", "Edit and save this alert").await?;
    let mut rng = StdRng::seed_from_u64(156);
    for (name, condition, threshold, query, sentence) in alerts {
        browser.shows(".sentence", sentence).await?;
        edit(&browser, name).await?;
        let expect = (json!([name, condition, threshold, "1h"]), query.to_owned());
        for round in 0..5 {
            let typed = Vec::from_iter(TYPED.sample(&mut rng, round).copied());
            for text in typed.iter().chain([&query]) {
                set(&browser, "Query", text).await?;
            }
            let found = shown(&browser).await?;
            ensure!(found == expect, "{found:?} after {typed:?}");
        }
        if matches!(name, "none" | "below") {
            set(&browser, "Query", if query == LINES { SLOWEST } else { LINES }).await?;
            browser.click("dialog .submit button", "Save").await?;
            browser.shows(".submit", "Choose a condition").await?;
            set(&browser, "Query", query).await?;
        }
        finish_edit(&browser).await?;
        browser.shows(".sentence", sentence).await?;
    }
    crate::on_call::refresh_until(&browser, "#rules", "4 rules: 1 firing, 3 inactive").await?;
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_colleagues_change_is_never_overwritten() -> Result<()> {
    let server = Skald::start(&["-ruler.evaluation_interval=1h"]).await?;
    store(&server, of_1_4("more", 1)).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?view=rules", server.url())).await?;
    browser.shows(".sentence", "more lines than 1").await?;

    // The list is older than the change.
    store(&server, of_1_4("more", 2)).await?;
    edit(&browser, "more").await?;
    set(&browser, "Window", "5m").await?;
    browser.click("dialog .submit button", "Save").await?;
    browser.shows(".submit", "Saved.").await?;
    has_alerts(&server, &[("more", "[5m]))>2")]).await?;

    // The change comes between the dialog's last look and its request.
    for (threshold, name) in [(3, "more"), (4, "renamed")] {
        let interfere = format!(
            "const real = fetch; window.fetch = async (url, options) => {{
                if (options?.method === 'POST') {{
                    window.fetch = real;
                    await real('loki/api/v1/rules/searches', {{ method: 'POST', body: JSON.stringify({}) }});
                }}
                return real(url, options);
            }};",
            of_1_4("more", threshold)
        );
        browser.run(&interfere).await?;
        set(&browser, "Threshold", "99").await?;
        rename(&browser, name).await?;
        browser.shows(".submit", "Somebody has changed this alert meanwhile. Refresh").await?;
        has_alerts(&server, &[("more", &format!(">{threshold}"))]).await?;

        // The dialog is older than the change.
        rename(&browser, name).await?;
        browser.shows(".submit", &format!("It now is: Alert if there are more lines than {threshold}")).await?;
        has_alerts(&server, &[("more", &format!(">{threshold}"))]).await?;
        browser.open(&format!("{}/?view=rules", server.url())).await?;
        edit(&browser, "more").await?;
    }

    client().delete(format!("{}/loki/api/v1/rules/searches/more", server.url())).send().await?.error_for_status()?;
    browser.click("dialog .submit button", "Save").await?;
    browser.shows(".submit", "Somebody has deleted or renamed this alert").await?;

    store(&server, of_1_4("more", 5)).await?;
    browser.open(&format!("{}/?view=rules", server.url())).await?;
    // A hidden list does not update itself.
    browser.run("Object.defineProperty(document, 'hidden', { value: true })").await?;
    browser.click("[title='Delete more']", "").await?;
    store(&server, of_1_4("more", 6)).await?;
    browser.click("[title='Delete more']", "Really delete?").await?;
    browser.shows(".rule", "Somebody has changed this alert").await?;
    has_alerts(&server, &[("more", ">6")]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_name_leaves_one_alert_and_one_saved_search() -> Result<()> {
    let server = Skald::start(&[]).await?;
    server.push(&[("app", "a")], &[(0, "x")]).await?;
    let browser = Browser::start(1280, 900).await?;
    browser.open(&format!("{}/?query={{app=`a`}}", server.url())).await?;
    for button in ["#alert", "#save"] {
        browser.click(button, "").await?;
        save_as(&browser, "Erors").await?;
        for name in ["Errrors", "Errors", "Errors"] {
            rename(&browser, name).await?;
            browser.shows(".submit", "Saved.").await?;
        }
        browser.press(Key::Escape).await?;
    }
    has_alerts(&server, &[("Errors", ">0")]).await?;
    let searches = get(&server, "loki/api/v1/searches").await?["data"].take();
    ensure!(searches[0]["name"] == "Errors" && searches[1].is_null(), "{searches}");
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_lines_change_no_value_and_no_count_loses_them() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let bad = ["n/a", "NaN", "-nan", "-inf", "+Infinity"].map(|text| format!(r#"{{"n":"{text}","d":"{text}"}}"#));
    let lines =
        [r#"{"n":900,"d":"900s"}"#, r#"{"n":100,"d":"100s"}"#, "no JSON", &bad[0], &bad[1], &bad[2], &bad[3], &bad[4]];
    server.push(&[("app", "a")], &lines.map(|line| (1000, line))).await?;
    let mut ranges =
        vec![("count_over_time(", "| json | n!=`x`".to_owned(), 8), ("count_over_time(", String::new(), 8)];
    ranges.push(("count_over_time(", "| json | __error__!=``".to_owned(), 1));
    for (call, value) in
        [("max_over_time(", 900), ("sum_over_time(", 1000), ("avg_over_time(", 500), ("quantile_over_time(0.5, ", 500)]
    {
        let unwraps =
            ["n", "duration(d)", "n | __error__=``", "n | app=`a`", r#"n | __error__="" | n!~"(?i)[+-]?nan""#];
        ranges.extend(unwraps.map(|unwrap| (call, format!("| json | unwrap {unwrap}"), value)));
    }
    let mut cases = Vec::new();
    let mut rng = StdRng::seed_from_u64(156);
    for (call, stages, value) in ranges {
        for form in ["S P [5m]", "(S P)[5m]", "S[5m] P", "S P # ] | unwrap\n [$__auto] offset 1ms"] {
            let by = if call.starts_with("count") || call.starts_with("sum") { "" } else { " by (app)" };
            let range = format!("sum({call}{}){by})", form.replace('S', "{app=`a`}").replace('P', &stages));
            let shapes = [(range.clone(), 1), (format!("{range} + {range}"), 2), (format!("3 * ({range})"), 3)];
            cases.extend(shapes.choose(&mut rng).map(|(query, times)| (query.clone(), value * times)));
        }
    }
    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    for (query, value) in cases {
        // The second save is that of an edit which changes nothing.
        let script = format!(
            "const at = (name) => import(document.querySelector('script[type=module]').src.replace('main', name));
            const [{{ groupOf, valuesOf }}, {{ ask }}] = [await at('alerts/condition'), await at('api/api')];
            const first = await groupOf('A', {{ query: {}, kind: 'above', threshold: 0, window: 300e3 }});
            const second = await groupOf('A', valuesOf(first), first);
            const {{ result }} = (await ask('loki/api/v1/query', {{ query: first.rules[0].expr }})).data;
            const isStable = first.rules[0].expr === second.rules[0].expr;
            return [result.map((it) => Number(it.value[1])), isStable, valuesOf(first).query.includes('nan')];",
            json!(query)
        );
        let found = browser.run(&script).await?;
        ensure!(found == json!([[value], true, false]), "{query}: {found}, not {value}");
    }
    Ok(())
}
