//! The work that columns save for each kind of stage: the number of lines that stand for all rows.

use std::cell::Cell;

use skald_bench_corpus::Random;
use skald_logql::{FieldQuery, MetricEvaluator, MetricParams, QueryError, parse};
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
        let mut random = Random::new(7);
        let mut rows = RowsBuilder::new();
        for pod in 0..STREAMS {
            let stream = Labels::from_pairs([("app", "a"), ("pod", &pod.to_string())]);
            for row in 0..(ROWS / STREAMS) as i64 {
                rows.push(&stream, Timestamp(SECOND + row), 0, line(&mut random).as_bytes(), []);
            }
        }
        let rows = rows.finish();
        let stored = Stored::new(&rows, WriterOptions { fields: true, ..WriterOptions::default() });
        Self { rows, stored }
    }

    /// Checks that `query` gets the answer of the rows from at most `groups_max` lines.
    #[track_caller]
    fn check(&self, query: &str, groups_max: usize) {
        let expect = answer(query, |evaluator| evaluator.push(0, &self.rows));
        assert!(expect.contains("labels"), "{query} finds nothing: {expect}");
        assert_eq!(answer(query, |evaluator| push_stored(&self.stored, evaluator, &Cell::new(0))), expect, "{query}");

        let need = evaluator(query).needs()[0].clone();
        let mut reader = FieldQuery::new(need.fields.expect(query)).unwrap();
        let page = self.stored.pages(need.from, need.to).remove(0);
        let fetched = self.stored.fetch(&page);
        let mut columns = page.open(&fetched).unwrap().expect("the page has columns");
        let grouped = columns.groups(&self.stored.condition(&need.selector), &mut reader).unwrap();
        assert!(grouped.examples.len() <= groups_max, "{query}: {} groups", grouped.examples.len());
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
fn a_path_into_an_irregular_object_reads_one_member() {
    let page = Page::new(|random| {
        let mut headers: Vec<String> = (0..7).map(|name| format!(r#""H{name}":["v{}"]"#, random.below(3))).collect();
        headers.truncate(5 + random.below(3) as usize);
        headers.sort_by_cached_key(|_| random.below(100));
        format!(r#"{{"request":{{"headers":{{{}}}}},"n":{}}}"#, headers.join(","), random.below(1 << 50))
    });
    page.check(&count_by("a", "| json a=`request.headers.H1[0]`"), 3);
    page.check(&count_by("a, b", r#"| json a=`request.headers["H6"][0]`, b=`request.headers.H6`"#), 4);
    page.check(&count_by("a", "| json a=`request.headers`, b=`request.headers.H1` | b != ``"), ROWS);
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
        let values = format!("{{app=`a`}} | {parser} | unwrap took [1m]");
        // Each stream has two levels, and `logfmt` has a second shape for an empty path.
        page.check(&format!("avg by (level) (max_over_time({values}))"), 2 * 2 * STREAMS);

        // A row is in the same series whether it comes from columns or as a line.
        let series = format!("count(max_over_time({values}))");
        let twice = answer(&series, |evaluator| {
            push_stored(&page.stored, evaluator, &Cell::new(0))?;
            evaluator.push(0, &page.rows)
        });
        assert_eq!(twice, answer(&series, |evaluator| evaluator.push(0, &page.rows)), "{parser}");
    }
}
