//! A row has all text of its line and the first match in view, and a line that is being read stays on the screen.

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};
use skald_page_tests::{Browser, Skald, now};

/// Lines of every format. Each `§` becomes a word of its own, and each `¶` a few of them.
const FORMATS: &[&str] = &[
    "level=error msg=§ ¶: ¶",
    r#"level=info msg="¶" §=§ §: ¶"#,
    r#"ts=2025-03-05T00:00:01Z msg=§ tag=§ tag=§ msg="¶" §= § __§=§ §="\q §""#,
    r#"time="§ 10:00:00 §" level=§ lvl=§ message=§ §="¶"§ ¶"#,
    r#"§=§ ¶ §="¶""#,
    r#"{"time":"2025-03-05T00:00:01Z","level":"warn","msg":"¶","§":{"§":"§","§":{"§":null}},"§":[],"§":{}}"#,
    r#"{"msg":"§","msg":"¶","a.b":"§","a_b":"§","§":"","§":[{"§":"§"},["§"]],"":"§","__§":true}"#,
    r#"{"level":"§","severity":"§","ts":"10:00:00 §","message":{"§":"¶\n\t¶"},"stream":"§"}"#,
    r#"{"@t":"2025-03-05T00:00:01Z","@mt":"§ {A} {B:§} {§}","A":"§","B":"§"}"#,
    r#"{"msg":"¶"} ¶ {"§":"§"}"#,
    r#"10.0.0.1 - § [05/Mar/2025:00:00:01 +0000] "GET /§?§=§ HTTP/1.1" 200 5 "§" "¶" 7 0.1 [§] [] § §=§"#,
    r#"§ 10.0.0.1 § § [§] "POST /§ HTTP/2.0" 502 - ¶"#,
    r#"§ 10.0.0.1 - - [¶] "GET /§ HTTP/1.1" 404 0"#,
    "<134>Mar  5 00:00:01 § §[7]: ¶",
    "§ 12 10:00:00 ¶",
    "E0305 00:00:01.000001 7 §.go:12] ¶ §=§",
    "2025-03-05 00:00:01.000 ERROR 7 --- [§] §.§.§ : ¶\n\tat §.§(§.java:1)",
    "[2025-03-05 00:00:01] INFO [§] com.§.§ - trace_id=§ ¶",
    "\u{1b}[32mINFO\u{1b}[0m ¶ \u{1b}[3m§\u{1b}[0m=§",
    "2025-§ stdout F ¶",
    "결제 § 실패 🙂 ¶ שלום ¶",
];

/// Damage that is done to a line, before one of its spaces or quotes.
const DAMAGE: &[&str] = &["\"", "\\", "=", " ", "{", "}", "\n", ",", "] \"", " msg=", " level="];

/// The parameters of the views that show lines.
const VIEWS: &[&str] = &["", "&live=1", "&columns=tag,line"];

/// Returns a line, and the words that its row must have.
fn generate(rng: &mut StdRng, format: &str) -> (String, Vec<String>) {
    let mut words = Vec::new();
    let mut word = |rng: &mut StdRng| {
        // Short words of letters resemble levels. No real level, key or unit begins with these letters.
        let word: String = "zq".chars().chain((0..3).map(|_| rng.random_range('a'..='z'))).collect();
        words.push(word.clone());
        word
    };
    let mut text = String::new();
    for character in format.chars() {
        match character {
            '§' => text += &word(rng),
            '¶' => text += &Vec::from_iter((0..*[1, 3, 25].choose(rng).unwrap()).map(|_| word(rng))).join(" "),
            _ => text.push(character),
        }
    }
    for _ in 0..*[0, 0, 1, 3].choose(rng).unwrap() {
        let places = Vec::from_iter(text.match_indices([' ', '"']).map(|(at, _)| at));
        let at = *places.choose(rng).unwrap_or(&0);
        match rng.random_range(0..4) {
            0 if at > 0 => text.truncate(at),
            _ => text.insert_str(at, DAMAGE.choose(rng).unwrap()),
        }
    }
    words.retain(|word| text.contains(word));
    let text = match rng.random_range(0..5) {
        0 => format!("2025-03-05T00:00:01.000000001Z stderr F {text}"),
        1 => format!(r#"{{"log":{},"stream":"stdout","time":"2025-03-05T00:00:01Z"}}"#, json!(text + "\n")),
        _ => text,
    };
    (text, words)
}

/// Scrolls through the list, and returns for each row its text, and whether its first match is wholly in view.
const READ_ROWS: &str = "
    const rows = [];
    const isInView = (mark) => {
        const { left, right, width } = mark.getBoundingClientRect();
        const box = mark.closest('.text').getBoundingClientRect();
        return width > 0 && left >= box.left - 1 && right <= Math.min(box.right, innerWidth) + 1;
    };
    for (let y = 0; y < document.body.scrollHeight; y += innerHeight) {
        scrollTo(0, y);
        await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
        for (const row of document.querySelectorAll('#lines .row')) {
            const mark = row.querySelector('mark');
            rows[row.ariaPosInSet - 1] = [row.textContent, Boolean(mark) && isInView(mark)];
        }
    }
    return rows;";

async fn open(browser: &Browser, server: &Skald, query: &str, more: &str) -> Result<()> {
    let url = reqwest::Url::parse_with_params(&server.url(), [("query", query)])?;
    browser.open(&format!("{url}{more}")).await?;
    browser.until("document.querySelector('#lines .row')").await.map(drop)
}

/// Pushes lines so that the first is the newest.
async fn push(server: &Skald, app: &str, lines: impl Iterator<Item = (String, Value)>) -> Result<()> {
    let time = now();
    let values =
        lines.zip(1..).map(|((text, metadata), at)| json!([(time - at * 1_000_000).to_string(), text, metadata]));
    server.push_values(app, &Vec::from_iter(values)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_word_of_a_line_is_in_its_row() -> Result<()> {
    let (server, browser) = (Skald::start(&[]).await?, Browser::start(1440, 2000).await?);
    for seed in 0..4 {
        let mut rng = StdRng::seed_from_u64(seed);
        // Live mode begins with 100 lines.
        let lines = Vec::from_iter(FORMATS.iter().cycle().take(100).map(|format| generate(&mut rng, format)));
        push(&server, &format!("s{seed}"), lines.iter().map(|(text, _)| (text.clone(), json!({})))).await?;
        for view in VIEWS {
            open(&browser, &server, &format!("{{app=`s{seed}`}}"), view).await?;
            let rows: Vec<(String, bool)> = serde_json::from_value(browser.run(READ_ROWS).await?)?;
            ensure!(rows.len() == lines.len(), "seed {seed}{view}: {} rows", rows.len());
            for ((text, words), (row, _)) in lines.iter().zip(rows) {
                let lost = Vec::from_iter(words.iter().filter(|word| !row.contains(*word)));
                ensure!(lost.is_empty(), "seed {seed}{view}: {lost:?} of\n{text}\nis not in\n{row}");
            }
        }
    }
    browser.has_no_problems().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_match_is_in_view() -> Result<()> {
    let server = Skald::start(&[]).await?;
    let mut rng = StdRng::seed_from_u64(7);
    let generated = FORMATS.iter().cycle().take(80).filter_map(|format| {
        let (text, words) = generate(&mut rng, format);
        Some((text.replacen(words.choose(&mut rng)?, "needle", 1), json!({})))
    });
    let mut lines = Vec::from_iter(generated);
    let filler = "word ".repeat(1000);
    lines.extend([format!("{filler}needle {filler}"), "결제 ".repeat(90) + "needle"].map(|text| (text, json!({}))));
    let in_text = lines.len();
    lines.push((filler, json!({"trace": "needle"})));
    push(&server, "a", lines.into_iter()).await?;
    let far = "word ".repeat(200);
    let coded = [format!("n=1 {far}code=1"), json!({"msg": far, "code": [7, 1]}).to_string()];
    push(&server, "b", coded.into_iter().map(|text| (text, json!({})))).await?;
    server.push(&[("app", "needle")], &[(0, "only its label matches")]).await?;
    for width in [1440, 390] {
        let browser = Browser::start(width, 2000).await?;
        for (query, view, count) in [
            ("NEEDLE", "", in_text + 2),
            ("needle", "&columns=tag,msg", in_text + 2),
            ("{app=`a`} |~ `ne+dle|pin`", "&live=1", in_text),
            ("{app=`a`} |~ `need(le|y)`", "", in_text),
            ("{app=`a`} |~ `(?i)(pin|N(?:e)+(dl|[(|]))e?`", "", in_text),
            ("{app=`a`} |> `<_>needle<_>`", "", 10),
            (r#"code:="1""#, "", 2),
            // A row leaves out the key of the message.
            ("{app=`a`} |= `msg`", "", 10),
        ] {
            open(&browser, &server, query, view).await?;
            let rows: Vec<(String, bool)> = serde_json::from_value(browser.run(READ_ROWS).await?)?;
            ensure!(rows.len() >= count, "{query}{view}: {} rows", rows.len());
            let hidden = rows.iter().find(|(_, is_in_view)| !is_in_view);
            ensure!(hidden.is_none(), "{query}{view} at {width} pixels: {hidden:?}");
        }
        browser.has_no_problems().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_begins_with_the_message_and_omits_only_what_the_list_shows() -> Result<()> {
    let cases = [
        ("level=error msg=payment failed for order 77: card declined", "payment failed for order 77: card declined"),
        (r#"level=info msg="job done" took=3s warning: disk full"#, "job done  took=3s warning: disk full"),
        (
            r#"10.0.0.1 - - [05/Mar/2025:00:00:01 +0000] "GET /a HTTP/1.1" 200 5 "-" "curl" 80 0.1 [shop-80] ab12"#,
            "200 GET /a  client=10.0.0.1 protocol=HTTP/1.1 size=5 agent=curl 80 0.1 [shop-80] ab12",
        ),
        (
            r#"{"level":30,"time":1741132801000,"ts":"2020-01-01T00:00:00Z","msg":"paid","id":12345678901234567891}"#,
            "paid  ts=2020-01-01T00:00:00Z id=12345678901234567891",
        ),
        (r#"{"log":"level=warn msg=slow a=1 a=2\n","stream":"stderr","time":"2025-03-05T00:00:01Z"}"#, "slow  a=1 a=2"),
        ("2025-03-05 00:00:01 WARN ERROR is a word here", "ERROR is a word here"),
        ("time=00:00:35 msg=waited", "waited  time=00:00:35"),
        ("msg=transfer t=1500000000 amount=5", "transfer  t=1500000000 amount=5"),
        ("t=1500000000 ts=1741132795.5 msg=delayed", "delayed  t=1500000000"),
        ("time=2025-03-05T05:30:01+05:30 msg=zoned", "zoned"),
        ("time=2025-03-05T05:30:01Z msg=later", "later  time=2025-03-05T05:30:01Z"),
        ("2025-03-04 16:00:01 local", "local"),
        ("2025-03-04 16:07:01 earlier", "earlier  2025-03-04 16:07:01"),
        ("Mar  5 00:00:01 today", "today"),
        ("Mar  6 00:00:01 tomorrow", "tomorrow  Mar  6 00:00:01"),
        ("2020-01-01T00:00:00Z stdout F replayed", "replayed  2020-01-01T00:00:00Z"),
    ];
    let (server, browser) = (Skald::start(&[]).await?, Browser::start(1440, 900).await?);
    // The lines are of 2025-03-05 00:00:01 UTC.
    let values =
        cases.iter().zip(1_i64..).map(|((text, _), at)| json!([(1_741_132_801_000_001_000 - at).to_string(), text]));
    server.push_values("a", &Vec::from_iter(values)).await?;
    let range = "&from=1741132800000&to=1741136400000";
    open(&browser, &server, "{app=`a`}", range).await?;
    browser.lists("#lines .text", &cases.map(|(_, row)| row)).await?;

    // The search also reads the address of a terminal's link.
    push(&server, "b", [("\u{1b}]8;;file:///report\u{7}done".to_owned(), json!({}))].into_iter()).await?;
    open(&browser, &server, "{app=`b`} |= `report`", "").await?;
    browser.shows("#lines mark", "report").await?;

    // A table cannot have a column for the text that is in no field.
    open(&browser, &server, "{app=`a`} |~ `^level`", &format!("{range}&columns=msg")).await?;
    browser.shows("#lines .cell", "payment  failed for order 77: card declined").await?;
    browser.shows("#lines .cell", "job done  warning: disk full").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_csv_of_a_table_has_all_that_the_table_shows() -> Result<()> {
    let (server, browser) = (Skald::start(&[]).await?, Browser::start(1440, 900).await?);
    let line = "level=warn timestamp=noon app=own and more";
    server.push_with_metadata("a", line, &json!({"line": "42"})).await?;
    open(&browser, &server, "{app=`a`}", "&columns=timestamp,app,app_extracted,line_extracted").await?;
    browser.lists("#lines .cell", &["noon", "a", "own", "42  and more"]).await?;
    browser.keep_downloads().await?;
    browser.click_in_menu("#download", "Download").await?;
    browser.click(".panel button", "the columns as CSV").await?;
    let csv = browser.until("window.downloaded ?? null").await?;
    let rows = Vec::from_iter(csv.as_str().context("a file")?.lines());
    let head = r#""timestamp","detected_level","timestamp_extracted","app","app_extracted","line_extracted","line""#;
    ensure!(rows[0] == head && rows[1].ends_with(&format!(r#"Z,"warn","noon","a","own",42,"{line}""#)), "{rows:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_line_and_the_close_button_of_its_context_stay_on_a_phone_screen() -> Result<()> {
    let (server, browser) = (Skald::start(&[]).await?, Browser::start(390, 800).await?);
    let many = async |name: &str| push(&server, "a", (0..60).map(|n| (format!("{name} {n}"), json!({})))).await;
    let is_on_screen = async |css: &str| {
        let test = "({ top, bottom }) => top >= 0 && bottom <= innerHeight";
        let value =
            browser.value(&format!("({test})(document.querySelector('{css}').getBoundingClientRect())")).await?;
        ensure!(value == true, "{css} is off the screen");
        Ok(())
    };
    server.push(&[("app", "a")], &[(9000, &format!("{}end", "long ".repeat(1000))), (5000, "chosen")]).await?;
    open(&browser, &server, "{app=`a`}", "&live=1").await?;
    browser.click("#lines .line", "chosen").await?;
    many("first").await?;
    browser.shows("#paused", "60 lines waiting").await?;
    is_on_screen(".open .line").await?;

    browser.click(".open button", "Show context").await?;
    browser
        .until("document.activeElement.matches('.around li') && document.querySelector('dialog').scrollTop > 0")
        .await?;
    is_on_screen("dialog .close").await?;
    // The context has no way to expand a line.
    browser.shows(".around li", "long end").await?;
    browser.click("dialog .close", "×").await?;

    browser.click(".open .line", "chosen").await?;
    browser.shows("#summary", "62 lines").await?;
    browser.click("#lines .line", "first 0").await?;
    browser.click("#paused button", "Resume").await?;
    many("second").await?;
    browser.shows("#summary", "122 lines").await?;
    is_on_screen(".open .line").await?;
    browser.has_no_problems().await
}
