use std::convert::Infallible;

use proptest::prelude::*;
use skald_logql::{Pipeline, syntax::quote};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};

use super::*;

/// A cancellation check that always passes.
pub(crate) fn never_cancelled() -> Result<(), Infallible> {
    Ok(())
}

/// Numbers that look random, from a seed.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }

    fn pick<'a>(&mut self, list: &[&'a str]) -> &'a str {
        list[self.below(list.len() as u64) as usize]
    }
}

const NAMES: [&str; 8] = ["ada", "bob", "cem", "dora", "eve", "finn", "gül", "hana"];
const THINGS: [&str; 6] = ["disk", "cache", "queue", "socket", "lease", "shard map"];

/// Lines as programs write them, one kind per arm.
fn line(kind: usize, n: &mut Numbers) -> Vec<u8> {
    let (a, b) = (n.below(100_000), n.below(60));
    let (name, thing) = (n.pick(&NAMES), n.pick(&THINGS));
    let text = match kind {
        0 => format!("kernel: [{a:>8}.{b:06}] eth0: link is up, {b} Mbps"),
        1 => format!("<item id=\"{a}\"><owner>{name}</owner></item>"),
        2 => format!("{{\"lvl\":\"info\",\"text\":\"opened \\\"{thing}\\\" in C:\\\\data\\\\{b}\",\"ms\":{a}}}"),
        3 => format!("time=2031-05-{b:02}T01:02:03Z user={name} msg=\"{thing} is {b}% full\" took={a}us"),
        4 => format!("panic: index {a} out of range\n\tat main.rs:{b}\n\tat core.rs:{a}\n"),
        5 => format!("{thing:<12}  {a:>9}  {name:>6} \\ <_> done"),
        6 => format!("用户{name}第{a}次登录"),
        7 => "heartbeat".to_owned(),
        8 => format!("{a}{b}ms"),
        _ => {
            let mut line = format!("frame {b} dropped: ").into_bytes();
            line.extend([0xff, b as u8, 0xfe, b'x']);
            return line;
        }
    };
    text.into_bytes()
}

fn rows(lines: &[Vec<u8>]) -> Rows {
    let mut rows = RowsBuilder::new();
    for line in lines {
        rows.push(&Labels::from_pairs([("a", "b")]), Timestamp(1), 0, line, []);
    }
    rows.finish()
}

/// The lines that a query with the pattern finds.
fn found(pattern: &str, rows: &Rows) -> Vec<u32> {
    let query = format!("{{a=\"b\"}} |> {}", quote(pattern));
    let mut out = Vec::new();
    let query = skald_logql::parse_log_selector(&query).unwrap_or_else(|error| panic!("{query}: {error}"));
    Pipeline::compile(&query, Timestamp(1)).unwrap().select(rows, &mut out).unwrap();
    out
}

fn find_in(lines: &[Vec<u8>]) -> Vec<Pattern> {
    let lines: Vec<Line<'_>> = lines.iter().map(|text| Line::new(text, "")).collect();
    find(&lines, never_cancelled).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn patterns_find_their_lines_and_cover_nearly_all(seed: u64, kinds in 1..10usize, count in 1..400usize) {
        let mut n = Numbers(seed);
        let first = n.below(10) as usize;
        let lines: Vec<_> = (0..count).map(|_| line((first + n.below(kinds as u64) as usize) % 10, &mut n)).collect();
        let (patterns, rows) = (find_in(&lines), rows(&lines));
        let mut covered = vec![false; count];
        for pattern in &patterns {
            prop_assert_eq!(&found(&pattern.text, &rows), &pattern.lines, "{}", pattern.text);
            pattern.lines.iter().for_each(|line| covered[*line as usize] = true);
        }
        let missing = covered.iter().filter(|covered| !**covered).count();
        prop_assert!(missing * 20 <= count, "{missing} of {count} lines have none of {patterns:#?}");
        prop_assert!(patterns.len() <= 8 * kinds, "{kinds} kinds have {patterns:#?}");
    }

    #[test]
    fn any_bytes_have_patterns(lines in prop::collection::vec(prop::collection::vec(
        prop::sample::select(b"ab<>_ \\\"\n7\xff".to_vec()), 0..12), 0..60)) {
        let rows = rows(&lines);
        for pattern in find_in(&lines) {
            prop_assert_eq!(found(&pattern.text, &rows), pattern.lines, "{}", pattern.text);
        }
    }
}

#[test]
fn typical_lines_give_readable_patterns() {
    let numbered = |line: &dyn Fn(u64) -> String| (0..40).map(line).map(String::into_bytes).collect::<Vec<_>>();
    type Case<'a> = (&'a dyn Fn(u64) -> String, &'a [&'a str]);
    let table: [Case<'_>; 5] = [
        (&|i| format!("job {i} of 40 done"), &["job <_> of 40 done"]),
        (
            &|i| format!("level=info msg=\"{}\" n={i}", ["all good", "nothing to do here"][i as usize % 2]),
            &["level=info msg=\"all good\" n=<_>", "level=info msg=\"nothing to do here\" n=<_>"],
        ),
        (
            &|i| format!("state={} of worker {i} at noon", ["up", "down"][i as usize % 2]),
            &["state=<_> of worker <_> at noon"],
        ),
        (
            &|i| format!("10.1.{i}.7 - - \"GET /v1/item/{i} HTTP/1.1\" 200"),
            &["<_> - - \"GET /v1/item/<_> HTTP/1.1\" 200"],
        ),
        (&|_| String::new(), &[""]),
    ];
    for (line, expect) in table {
        let patterns: Vec<String> = find_in(&numbered(line)).into_iter().map(|pattern| pattern.text).collect();
        assert_eq!(patterns, expect);
    }
}

#[test]
fn a_new_message_is_not_merged_into_an_older_one() {
    const HEADER: &str = "ERROR [main] com.shop.Payments - the payment service says:";
    // The old message, the new one, and its number of lines.
    let table = [
        ("card declined for order <_>", "database unreachable for order <_>", 90),
        ("card declined for order <_>", "database unreachable for order <_>", 1),
        ("card declined for order <_>", "card expired for order <_>", 90),
        ("card declined for order <_>", "the database is unreachable for order <_>", 90),
        ("card of NAME accepted for order <_>", "card of NAME rejected for order <_>", 90),
        ("주문 <_> 카드 거절", "주문 <_> 데이터베이스 오류", 90),
    ];
    for (old, new, count) in table {
        let line = |message: &str, i: usize| {
            let message = message.replace("<_>", &i.to_string()).replace("NAME", NAMES[i % NAMES.len()]);
            format!("{HEADER} {message}").into_bytes()
        };
        let lines: Vec<_> = (0..600).map(|i| line(old, i)).chain((0..count).map(|i| line(new, i))).collect();
        let patterns = Vec::from_iter(find_in(&lines).into_iter().map(|it| (it.text, it.lines.len())));
        let pattern = |message: &str| format!("{HEADER} {}", message.replace("NAME", "<_>"));
        assert_eq!(patterns, [(pattern(old), 600), (pattern(new), count)]);
    }
}

#[test]
fn messages_that_merge_into_a_broad_pattern_keep_their_own() {
    const HEADER: &str = "I shell main PanelView:";
    let common = (0..600).map(|i| format!("{HEADER} the height of panel {i} has changed by {i} in all"));
    // So many words take one place that they pass for values.
    let events = ["opened", "closed", "moved", "raised", "frozen"];
    let rare = events.iter().flat_map(|event| (0..4).map(move |_| format!("{HEADER} {event}")));
    let lines: Vec<_> = common.chain(rare).map(String::into_bytes).collect();
    let patterns = find_in(&lines);
    for event in events {
        let own = patterns.iter().find(|it| it.text == format!("{HEADER} {event}"));
        assert_eq!(own.map(|it| it.lines.len()), Some(4), "{patterns:?}");
    }
}

#[test]
fn words_that_are_always_different_are_values() {
    let letters = |mut i: u64| {
        std::iter::repeat_with(move || {
            let letter = (b'a' + (i % 26) as u8) as char;
            i /= 26;
            letter
        })
    };
    let lines: Vec<_> =
        (0..3000).map(|i| format!("hello {}", letters(i * 7919).take(5).collect::<String>()).into_bytes()).collect();
    let patterns = find_in(&lines);
    assert_eq!(patterns.len(), 1, "{patterns:?}");
    assert_eq!((patterns[0].text.as_str(), patterns[0].lines.len()), ("hello <_>", 3000));
}

#[test]
fn levels_are_told_apart_where_the_text_does() {
    let texts: Vec<(String, &str)> = (0..20)
        .flat_map(|i| [(format!("INFO run {i} is over"), "info"), (format!("WARN run {i} is over"), "warn")])
        .collect();
    let lines: Vec<Line<'_>> = texts.iter().map(|(text, group)| Line::new(text.as_bytes(), group)).collect();
    let patterns: Vec<String> =
        find(&lines, never_cancelled).unwrap().into_iter().map(|pattern| pattern.text).collect();
    assert_eq!(patterns, ["INFO run <_> is over", "WARN run <_> is over"]);
}

/// Each line is visited for its shape, for its template, and by each tested pattern.
#[test]
fn a_search_checks_for_cancellation_often() {
    let text = |i| if i < 5000 { format!("read took {i} ms") } else { format!("wrote {i} blocks to disk") };
    let texts: Vec<String> = (0..10_000).map(text).collect();
    let lines: Vec<Line<'_>> = texts.iter().map(|text| Line::new(text.as_bytes(), "")).collect();
    let cancel_at = |last: usize| {
        let mut checks = 0;
        let found = find(&lines, || {
            checks += 1;
            if checks == last { Err(last) } else { Ok(()) }
        });
        (found, checks)
    };
    let (found, all) = cancel_at(0);
    assert_eq!(found.unwrap().len(), 2);
    assert!(all >= 4 * lines.len() / LINES_PER_CHECK, "{all} questions for {} lines", lines.len());
    for last in 1..=all {
        assert_eq!(cancel_at(last), (Err(last), last));
    }
}
