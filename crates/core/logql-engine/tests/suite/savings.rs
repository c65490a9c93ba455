//! The work that columns save for each kind of stage: the number of lines that stand for all rows.

use std::cell::Cell;

use skald_bench_corpus::Random;
use skald_logql::{QueryError, parse};
use skald_logql_engine::{FieldQuery, MetricEvaluator, MetricParams};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};
use skald_segment::WriterOptions;

use crate::{
    columns::{Stored, push_stored},
    compare::SECOND,
};

const STREAMS: usize = 4;
const ROWS: usize = 1200;

/// Rows of several streams in one page with columns.
struct Page {
    rows: Rows,
    stored: Stored,
}

impl Page {
    fn new(mut line: impl FnMut(&mut Random) -> String) -> Self {
        Self::with_metadata(|random| (line(random), Vec::new()))
    }

    fn with_metadata(mut row_of: impl FnMut(&mut Random) -> (String, Vec<(&'static str, String)>)) -> Self {
        let mut random = Random::new(7);
        let mut rows = RowsBuilder::new();
        for pod in 0..STREAMS {
            let stream = Labels::from_pairs([("app", "a"), ("pod", &pod.to_string())]);
            for row in 0..(ROWS / STREAMS) as i64 {
                let (line, metadata) = row_of(&mut random);
                let metadata = metadata.iter().map(|(key, value)| (*key, value.as_bytes()));
                rows.push(&stream, Timestamp(SECOND + row), 0, line.as_bytes(), metadata);
            }
        }
        let rows = rows.finish();
        let stored = Stored::new(&rows, WriterOptions { fields: true, ..WriterOptions::default() });
        Self { rows, stored }
    }

    /// Checks that `query` gets the answer of the rows from at most `groups_max` lines.
    #[track_caller]
    fn check(&self, query: &str, groups_max: usize) {
        let stored = &self.stored;
        let expect = answer(query, |evaluator| evaluator.push(0, &self.rows));
        assert!(expect.contains("labels"), "{query} finds nothing: {expect}");
        assert_eq!(answer(query, |evaluator| push_stored(stored, evaluator, &Cell::new(0))), expect, "{query}");

        let need = evaluator(query).needs()[0].clone();
        let mut reader = FieldQuery::new(need.fields.clone().expect(query)).unwrap();
        let page = &stored.pages_of(&need)[0];
        let grouped = stored.groups(page, &need, &mut reader).expect("the page has columns");
        let count = grouped.examples.len();
        assert!(count <= groups_max, "{query}: {count} groups");
    }

    /// Checks that a row is in the same series whether it comes from columns or as a line.
    #[track_caller]
    fn check_identities(&self, query: &str) {
        let twice = answer(query, |evaluator| {
            push_stored(&self.stored, evaluator, &Cell::new(0))?;
            evaluator.push(0, &self.rows)
        });
        assert_eq!(twice, answer(query, |evaluator| evaluator.push(0, &self.rows)), "{query}");
    }
}

fn evaluator(query: &str) -> MetricEvaluator {
    let at = Timestamp(60 * SECOND);
    MetricEvaluator::new(&parse(query).unwrap(), MetricParams { start: at, end: at, step_ns: 0, max_series: ROWS })
        .unwrap()
}

fn answer(query: &str, push: impl FnOnce(&mut MetricEvaluator) -> Result<(), QueryError>) -> String {
    let mut evaluator = evaluator(query);
    push(&mut evaluator).unwrap();
    format!("{:?}", evaluator.finish().unwrap())
}

fn count_by(labels: &str, stages: &str) -> String {
    format!("sum by ({labels}) (count_over_time({{app=`a`}} {stages} [1m]))")
}

fn level(random: &mut Random) -> &'static str {
    random.pick::<&str>(&["INFO", "INFO", "WARN"])
}

#[test]
fn streams_share_a_group_unless_the_query_reads_a_label_in_which_they_differ() {
    let page = Page::new(|random| format!("level={} n={}", level(random), random.below(1000)));
    page.check(&count_by("app, level", "| logfmt"), 2);
    page.check(&count_by("pod, level", "| logfmt"), 2 * STREAMS);
    page.check(&count_by("level", "| logfmt | pod != `1`"), 2 * STREAMS);
    page.check(&count_by("made", "| logfmt | label_format made=`{{.pod}}`"), STREAMS);
}

#[test]
fn text_whose_words_vary_is_read_by_column() {
    let page = Page::new(|random| {
        let database = random.pick(&["cart", "search", "mail", "accounts"]);
        let table = random.pick(&["orders", "items", "users", "fares", "seats"]);
        let (pid, level, took) = (random.below(9000), level(random), random.below(5000));
        format!("[{pid}] {level} app@{database:10} took {took} ms to read {table} in full")
    });
    page.check(&count_by("level", "| pattern `<_> <level> <_>`"), 2);
    page.check(&count_by("", "|= `read users`"), 1);
    page.check(&count_by("table", r"| regexp `to read (?P<table>\S+)`"), 5);
    // The first literal is within a value, so each of the four is tried.
    page.check("max_over_time({app=`a`} | pattern `<_>@<db> <_>took <ms> <_>` | unwrap ms [1m]) by (db)", 4);
}

#[test]
fn a_regexp_over_json_reads_the_values_that_it_can_reach() {
    let page = Page::new(|random| {
        format!(r#"{{"id":{},"user":"u{}","n":{}}}"#, random.below(9999), random.below(3), random.below(9999))
    });
    page.check(&count_by("user", r#"| regexp `"user":"(?P<user>\w+)`"#), 3);
}

#[test]
fn addresses_and_words_in_any_case_are_filtered_in_the_values_that_they_can_reach() {
    let page = Page::new(|random| {
        let word = random.pick(&["Error", "errors", "fatal:", "x1.error", "\u{212a}illed", "fine"]);
        let (near, far) = (random.below(3), random.below(256));
        format!("{word} from 10.{near}.0.{far}. via 1{near}0.1.0.7:80 and fe80::{far:x} id={}", random.below(1 << 40))
    });
    for filter in [
        "|= ip(`10.1.0.0/17`)",
        "!= ip(`10.1.0.0-10.1.0.99`)",
        "|= ip(`96.0.0.0/5`) or `fatal`",
        "|= ip(`fe80::/121`)",
        r"|~ `(?i)\b(error|killed)\b`",
        r"!~ `(?i)^(fatal|error)s?:? ` |= `10.1` or `10.2`",
    ] {
        page.check(&count_by("", filter), 1);
    }
}

#[test]
fn a_column_of_addresses_has_one_group_for_each_outcome_of_ip() {
    let page = Page::new(|random| {
        let (level, network) = (level(random), random.below(4));
        format!(r#"{{"level":"{level}","peer":"10.{network}.{}.{}"}}"#, random.below(256), random.below(256))
    });
    page.check(&count_by("", "| json | peer = ip(`10.1.0.0/17`)"), 2);
    page.check(&count_by("", "| json | level = `WARN` | peer != `` | peer != ip(`10.2.0.0-10.3.9.9`)"), 2);
    page.check(&count_by("", "| json | peer = ip(`10.1.0.0/16`) or peer = ip(`10.3.0.0/16`)"), 3);
    page.check(&count_by("", "| json | level > 1 | peer = ip(`10.1.0.0/16`) | drop __error__"), ROWS);
}

#[test]
fn a_search_reads_labels_and_metadata_and_the_values_that_its_words_can_reach() {
    let text = Page::with_metadata(|random| {
        let word = random.pick(&["Timeout", "time out", "retry-timeout", "\u{212a}illed", "killed", "fine"]);
        let metadata = vec![("zone", (*random.pick(&["east", "west", "timeouts"])).to_owned())];
        (
            format!("{} request {} ended: {word} in 1.{}ms", level(random), random.below(1 << 40), random.below(9)),
            metadata,
        )
    });
    let json = Page::new(|random| {
        let (message, id) = (random.pick(&["Timeout", "a \\\"time out\\\"", "killed"]), random.below(1 << 40));
        format!(r#"{{"level":"{}","id":{id},"message":"{message}"}}"#, level(random))
    });
    for (page, words) in [
        (&text, "timeout"),
        (&text, "-killed east"),
        (&text, "re*out OR \"time out\""),
        (&json, "timeout OR killed"),
        (&json, "-\"time out\" warn"),
    ] {
        // A shape whose own text has a Kelvin sign is read in all its values, which is a sixth of the rows.
        let examples_max = ROWS / 3;
        page.check(&count_by("zone", &format!("| search `{words}`")), examples_max);
        page.check(&count_by("level", &format!("| search `{words}` | json | drop __error__")), examples_max);
    }
    // The first is in a label, and the second begins in the text of a shape.
    text.check(&count_by("pod", "| search `3 \"in 1.3\"`"), ROWS);
}

#[test]
fn a_path_into_an_irregular_object_reads_one_member() {
    let page = Page::new(|random| {
        let mut headers: Vec<String> = (0..7).map(|name| format!(r#""H{name}":["v{}"]"#, random.below(3))).collect();
        headers.truncate(5 + random.below(3) as usize);
        headers.sort_by_cached_key(|_| random.below(100));
        format!(r#"{{"request":{{"headers":{{{}}}}},"n":{}}}"#, headers.join(","), random.below(1 << 50))
    });
    page.check(&count_by("a", "| json a=`request.headers.H1[0]`"), 3);
    page.check(&count_by("a, b", r#"| json a=`request.headers["H6"][0]`, b=`request.headers.H6`"#), 4);
    page.check(&count_by("request_headers_H1", "| json"), 3);
    page.check(&count_by("a", "| json a=`request.headers`, b=`request.headers.H1` | b != ``"), ROWS);
}

#[test]
fn a_label_from_an_irregular_object_reads_the_members_that_can_give_it() {
    let page = Page::new(|random| {
        let agent = random.pick(&[
            r#""User-Agent":"a""#,
            r#""User_Agent":"b""#,
            r#""User":{"Agent":"c"}"#,
            r#""":{"User.Agent":4}"#,
        ]);
        let mut members: Vec<String> = (0..5).map(|name| format!(r#""h{name}":{}"#, random.below(1000))).collect();
        members.push((*agent).to_owned());
        members.push(format!(r#""rare{}":{}"#, random.below(200), random.below(2)));
        members.sort_by_cached_key(|_| random.below(100));
        format!(r#"{{"request":{{"headers":{{{}}}}},"n":{}}}"#, members.join(","), random.below(9))
    });
    let filtered = "| json | request_headers_h1 > 500 | request_headers_User_Agent != `a`";
    for (label, stages, examples_max) in [
        ("request_headers_User_Agent", "| json", 12),
        ("request_headers_rare7", "| json", 12),
        ("a", "| json a=`request.headers.User.Agent`", 12),
        ("n", filtered, ROWS),
    ] {
        page.check(&count_by(label, stages), examples_max);
    }
}

/// Lines in which some sets of labels repeat, also with other escapes.
fn repeating(random: &mut Random) -> [String; 4] {
    let path = random.pick(&["/a", r"\/a", r"\u002fa", "/b", r"\x", ""]);
    [level(random).to_owned(), (*path).to_owned(), random.below(40).to_string(), random.below(9).to_string()]
}

#[test]
fn labels_that_only_tell_series_apart_are_hashed_in_their_columns() {
    let json = Page::new(|random| {
        let [level, path, id, took] = repeating(random);
        format!(r#"{{"level":"{level}","path":"{path}","a":{{"id":{id}}},"id":"x","took":{took},"app":"b"}}"#)
    });
    let logfmt = Page::new(|random| {
        let [level, path, id, took] = repeating(random);
        format!(r#"level={level} path="{path}" id={id} took={took} pod=b"#)
    });
    for (page, parser) in [(json, "json"), (logfmt, "logfmt")] {
        // Only the empty path and the invalid escape need examples of their own.
        page.check(&count_by("path, id", &format!("| {parser}")), 3);

        let values = format!("{{app=`a`}} | {parser} | unwrap took [1m]");
        // Each stream has two levels, and `logfmt` has a second shape for an empty path.
        page.check(&format!("avg by (level) (max_over_time({values}))"), 2 * 2 * STREAMS);
        page.check_identities(&format!("count(max_over_time({values}))"));
        page.check_identities(&format!("count by (id) (max_over_time({values}))"));
    }
}

#[test]
fn a_message_and_an_array_keep_no_row_from_being_hashed() {
    let page = Page::new(|random| {
        let (id, took, level) = (random.below(3000), random.below(9), level(random));
        let tags = vec![r#""t""#; id as usize % 9].join(",");
        format!(
            r#"{{"level":"{level}","msg":"order {id} in C:\\shop was \"paid\" and is on its way","tags":[{tags}],"took":{took}}}"#
        )
    });
    let values = "{app=`a`} | json | unwrap took [1m]";
    page.check(&format!("avg by (level) (max_over_time({values}))"), STREAMS);
    page.check_identities(&format!("count(max_over_time({values}))"));
}

#[test]
fn metadata_is_read_like_a_column() {
    let page = Page::with_metadata(|random| {
        let mut metadata =
            vec![("span", format!("{:016x}", random.below(500))), ("trace", random.below(3).to_string())];
        if random.below(3) > 0 {
            metadata.extend([("took", random.below(900).to_string()), ("user", format!("u{}", random.below(400)))]);
        }
        metadata.sort();
        (format!("level={} trace=line", level(random)), metadata)
    });
    // Rows with and without a key have an example each.
    page.check(&count_by("user", ""), 2);
    page.check(&count_by("trace", "| took > 400 | user =~ `.*7`"), 1);
    page.check("count(sum by (user, span) (count_over_time({app=`a`} | user != `` [1m])))", 2);
    page.check("approx_count_distinct(user, {app=`a`} [1m]) by (trace)", 2);
    for stages in ["", "|= `INFO`", "| logfmt"] {
        let values = format!("{{app=`a`}} {stages} | user != `` | unwrap took [1m]");
        page.check(&format!("quantile_over_time(0.9, {values}) by (user)"), 2);
        page.check(&format!("avg by (trace) (max_over_time({values}))"), 2 * STREAMS);
        page.check_identities(&format!("count by (user) (max_over_time({values}))"));
    }
}
