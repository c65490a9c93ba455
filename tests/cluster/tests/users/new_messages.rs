//! Patterns with a baseline mark the messages that are planted in generated logs, however those are stored.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Caller, Skald, user};

const SECOND_NS: i64 = 1_000_000_000;
/// The lines of a service in the baseline, and in the range. Each has a second.
const LINES: i64 = 240;

/// Old messages, and the new one that replaces a twentieth of them. `#` is a number, and `@` a name.
const KNOWN_CASES: [(&[&str], &str); 5] = [
    (&["connected to db1"], "ERROR not connected to db1"),
    (&["Upload of file # finished in #ms"], "Upload of file # finished in #ms with error: checksum mismatch"),
    (&["Request failed (Card declined)"], "Request failed (Database unreachable)"),
    (&["job # queued", "job # started", "job # finished", "job # retried"], "job # crashed"),
    (&[r#"{"event":"card_declined","order":#}"#], r#"{"event":"database_unreachable","order":#}"#),
];
const GENERATED_CASES: usize = 15;

/// The forms of lines around a message `%`. `~` is a time.
const FORMS: [&str; 5] = [
    "% for @",
    "2026-03-01 ~,123 INFO [pool-#] shop.Orders - % (user @)",
    r#"ts=2026-03-01T~Z level=info user=@ msg="%" took=#ms"#,
    r#"{"time":"2026-03-01T~Z","user":"@","detail":"%","n":#}"#,
    "10.0.0.# - @ [01/Mar/2026:~ +0000] (%) #",
];
const OLD_WORDS: [&str; 10] =
    ["order", "cache", "sent", "stored", "queue", "opened", "reply", "worker", "from", "session"];
const NEW_WORDS: [&str; 6] = ["not", "failed", "ERROR", "corrupt", "never", "dead"];

/// Numbers that look random, from a seed.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn filled(&mut self, text: &str, second: i64) -> String {
        let name: String = (0..6).map(|_| char::from(b'g' + self.below(20) as u8)).collect();
        let time = format!("10:{:02}:{:02}", second / 60, second % 60);
        text.replace('#', &self.below(250).to_string()).replace('@', &name).replace('~', &time)
    }

    /// Returns old messages, and the first with a word added, replaced or inserted. Some begin beyond 2 kB.
    fn case(&mut self, number: usize) -> (Vec<String>, String) {
        let messages = Vec::from_iter((0..3).map(|_| Vec::from_iter((0..4).map(|_| OLD_WORDS[self.below(10)]))));
        let (mut new, word, at) = (messages[0].clone(), NEW_WORDS[self.below(6)], self.below(4));
        match number % 3 {
            0 => new.push(word),
            1 => new[at] = word,
            _ => new.insert(at, word),
        }
        let start = if number.is_multiple_of(7) { "preamble=longer ".repeat(140) } else { String::new() };
        let written = |words: &[&str]| start.clone() + &FORMS[number % 5].replace('%', &words.join(" "));
        let mut old = Vec::from_iter(messages.iter().map(|words| written(words)));
        // The word is not new to the service.
        old.push(format!("<{word}> #"));
        (old, written(&new))
    }
}

/// The start of the baseline, and of the range, and the end of the range.
type Times = [String; 3];

async fn compared(caller: &Caller, query: &str, [baseline, start, end]: &Times) -> Result<Value> {
    let params = [("query", query), ("baseline_start", baseline), ("start", start), ("end", end)];
    let (status, text) = caller.get("/loki/api/v1/patterns", &params).await?;
    ensure!(status == 200, "{query}: {text}");
    Ok(serde_json::from_str(&text)?)
}

fn rows(answer: &Value) -> impl Iterator<Item = &Value> {
    answer["data"].as_array().into_iter().flatten()
}

fn lines_of(row: &Value) -> u64 {
    row["samples"].as_array().into_iter().flatten().filter_map(|sample| sample[1].as_u64()).sum()
}

/// Returns the lines of `query` that match the pattern of `row`, sorted.
async fn matched(caller: &Caller, query: &str, row: &Value, start: &str, end: &str) -> Result<Vec<String>> {
    let query = format!("{query} |> {}", row["pattern"]);
    let params = [("query", &*query), ("start", start), ("end", end), ("limit", "1000")];
    let (_, text) = caller.get("/loki/api/v1/query_range", &params).await?;
    Ok(super::lines(&serde_json::from_str::<Value>(&text).context(text)?["data"]["result"]))
}

#[tokio::test(flavor = "multi_thread")]
async fn planted_messages_are_new_before_and_after_a_flush() -> Result<()> {
    let users = vec![user("bob", &["shop"], &["query"], &json!({"*": "{env=`same`}"}))];
    let skald = Skald::start(users, &[]).await?;
    let (admin, bob) = (skald.as_user("admin", "shop"), skald.as_user("bob", "shop"));
    let seed = std::env::var("SKALD_TEST_SEED").map_or(Ok(1), |seed| seed.parse())?;
    let (mut numbers, first_ns) = (Numbers(seed), (now() / SECOND_NS - 5 * 3600) * SECOND_NS);
    let times = [0, LINES, 2 * LINES].map(|second| (first_ns + second * SECOND_NS).to_string());
    let known = KNOWN_CASES.map(|(old, new)| (old.iter().map(ToString::to_string).collect(), new.to_owned()));
    let cases = Vec::from_iter(known.into_iter().chain((0..GENERATED_CASES).map(|number| numbers.case(number))));

    // The old lines of a service are in one stream, and its new lines in another.
    let mut planted = Vec::new();
    for (app, (old, new)) in cases.iter().enumerate() {
        let mut values = [Vec::new(), Vec::new()];
        for second in 0..2 * LINES {
            let is_new = second >= LINES && second % 20 == 0;
            let text = if is_new { new } else { &old[numbers.below(old.len())] };
            let value = json!([(first_ns + second * SECOND_NS).to_string(), numbers.filled(text, second)]);
            values[usize::from(is_new)].push(value);
        }
        let stream = |env, values| json!({"stream": {"app": app.to_string(), "env": env}, "values": values});
        let streams = [stream("same", &values[0]), stream("planted", &values[1])];
        admin.push(&streams).await?;
        planted.push(super::lines(&json!([streams[1]])));
    }

    let mut answers = Vec::new();
    for (app, planted) in planted.iter().enumerate() {
        let query = format!("{{app=`{app}`}}");
        let answer = compared(&admin, &query, &times).await?;
        let new = Vec::from_iter(rows(&answer).filter(|row| row["new"] == true));
        ensure!(new.len() == 1 && answer["uncertain"].is_null(), "{:?}: {answer}", cases[app]);
        ensure!(matched(&admin, &query, new[0], &times[1], &times[2]).await? == *planted, "{answer}");
        for row in rows(&answer).filter(|row| row["new"] == false) {
            let lines = matched(&admin, &query, row, &times[1], &times[2]).await?;
            let before = matched(&admin, &query, row, &times[0], &times[1]).await?;
            ensure!(lines.len() as u64 == lines_of(row) && row["baseline"] == before.len(), "{row}");
            ensure!(lines.contains(&planted[0]) == (row["includes"] == json!([new[0]["pattern"]])), "{answer}");
        }
        let unchanged = compared(&bob, &query, &times).await?;
        ensure!(rows(&unchanged).count() > 0 && rows(&unchanged).all(|row| row["new"] == false), "{unchanged}");
        answers.push((query, answer));
    }

    for path in ["/flush/tenant", "/compactor/run"] {
        ensure!(admin.send(Method::POST, path, &[], "").await?.0 < 300, "{path}");
    }
    let of_all_tenants = skald.as_user("admin", "*");
    for (query, answer) in &answers {
        for caller in [&admin, &of_all_tenants] {
            let flushed = compared(caller, query, &times).await?;
            ensure!(flushed == *answer, "{flushed} instead of {answer}");
        }
    }
    let alone = compared(&admin, "{app=`0`, env=`planted`}", &times).await?;
    ensure!(alone["data"][0]["new"] == true && alone["uncertain"].to_string().contains("has no lines"), "{alone}");
    Ok(())
}
