//! Costly queries as jobs: they allocate no more than they may reserve, and stop within a row.
//!
//! This is a program of its own because it replaces the allocator.

#![cfg(test)]

use std::{cell::Cell, rc::Rc};

use skald_effort::Random;
use skald_job::{Host, Interrupt};
use skald_logql::{Budget, Expr, QueryError, parse};
use skald_logql_engine::{LogEvaluator, LogParams, MetricEvaluator, MetricParams};
use skald_memory::{Memory, Part};
use skald_model::{Direction, Labels, RowsBuilder, Timestamp};

const MEMORY_LIMIT: u64 = 32 << 20;

/// Cancels its job after some checkpoints.
struct Countdown {
    memory: Memory,
    checkpoints: Cell<i32>,
}

impl Host for Countdown {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    fn proceed(&self) -> bool {
        self.checkpoints.replace(self.checkpoints.get() - 1) > 0
    }
}

fn evaluate(query: &str, line: &str, budget: &Budget) -> Result<(), QueryError> {
    let mut rows = RowsBuilder::new();
    rows.push(&Labels::from_pairs([("app", "x")]), Timestamp(1), 0, line.as_bytes(), []);
    let rows = rows.finish();
    let end = Timestamp(2);
    match parse(query).unwrap() {
        Expr::Log(log) => {
            let params =
                LogParams { start: Timestamp(0), end, direction: Direction::Forward, limit: 1, interval_ns: 0 };
            LogEvaluator::new(&log, params)?.with_budget(budget).push(&rows)
        }
        expr => {
            let params = MetricParams { start: end, end, step_ns: 0, max_series: 10 };
            let mut evaluator = MetricEvaluator::new(&expr, params)?.with_budget(budget);
            evaluator.push(0, &rows)?;
            evaluator.finish().map(drop)
        }
    }
}

/// Runs a query over one line, checks its memory, and tells how it ended.
fn run(query: &str, line: &str, checkpoints: i32) -> &'static str {
    let memory = Memory::new(MEMORY_LIMIT);
    let mut end = "";
    let allocated = allocation_counter::measure(|| {
        let host = Rc::new(Countdown { memory: memory.clone(), checkpoints: Cell::new(checkpoints) });
        let budget = Budget::within(memory.share(Part::Queries), u64::MAX);
        end = match skald_job::run(host, || evaluate(query, line, &budget)) {
            Ok(Ok(())) => "done",
            Ok(Err(_)) => "failed",
            Err(Interrupt::Cancelled) => "cancelled",
            Err(Interrupt::Shortage(_) | Interrupt::TooCostly(_)) => "no memory",
        };
    });
    assert!(allocated.bytes_max <= MEMORY_LIMIT, "{} bytes for {query:.300}", allocated.bytes_max);
    assert_eq!(memory.reserved(Part::Queries), 0, "{query:.300}");
    end
}

fn line_format(template: &str) -> String {
    format!("{{app=`x`}} | line_format `{template}`")
}

/// Joins `count` copies of `form`, in each of which `#` is its number.
fn numbered(count: usize, form: &str) -> String {
    (0..count).map(|i| form.replace('#', &i.to_string())).collect::<Vec<_>>().join(",")
}

#[test]
fn growth_is_reserved_or_ends_at_a_limit() {
    const LARGE: &str = r#"(repeat 1000000 "x")"#;
    let nested = format!(r#"{{"{}":{{{}}}}}"#, "k".repeat(100_000), numbered(5000, r##""#":1"##));
    let long_value = format!(r#"{{"a":"{}"}}"#, "v".repeat(200_000));
    let replaced = format!(
        "{}count_over_time({{app=`x`}}[1m]){}",
        "label_replace(".repeat(4),
        format!(", `app`, `{}`, `app`, `(.*)`)", "$1".repeat(500)).repeat(4)
    );
    let cases = [
        (line_format(&format!("{{{{print{}}}}}", format!(" {LARGE}").repeat(1000))), "", "done"),
        (line_format(&format!("{{{{with {LARGE}}}}}{}{{{{end}}}}", numbered(900, "{{$a# := .}}"))), "", "no memory"),
        (line_format(r#"{{printf "%60000v" (fromJson (print "[" (repeat 9000 "1,") "1]"))}}"#), "", "done"),
        (line_format(r#"{{regexReplaceAll ".+" __line__ (repeat 9000 "$0")}}"#), long_value.as_str(), "done"),
        (line_format(r#"{{trimAll (print (repeat 499999 "b") "a") (repeat 500000 "a")}}"#), "", "done"),
        (line_format(&numbered(2000, r##"{{count "#[a-z]{900}" ""}}"##)), "", "no memory"),
        (format!("{{app=`x`}} | json | line_format `{}`", "{{.a}}".repeat(5000)), long_value.as_str(), "done"),
        (
            format!("{{app=`x`}} | label_format {}", numbered(500, "a#=`{{__line__}}`")),
            long_value.as_str(),
            "no memory",
        ),
        (format!("{{app=`x`}} | json {}", numbered(5000, "a#=`a`")), long_value.as_str(), "no memory"),
        (format!("{{app=`x`}}{} | keep {}", "|json".repeat(3000), numbered(3000, "a#")), "", "no memory"),
        ("{app=`x`} | json".to_owned(), nested.as_str(), "no memory"),
        (replaced, "", "no memory"),
    ];
    for (query, line, expect) in cases {
        assert_eq!(run(&query, line, i32::MAX), expect, "{query:.100}");
    }
}

#[test]
fn one_row_can_be_cancelled() {
    let line: String = (0..15_000u32).map(|i| format!("{i:b}")).collect();
    let slow = "[01]*1[01]{1000}[^01]";
    let stages = [
        format!("|~ `{slow}`"),
        format!("| regexp `(?P<a>{slow})`"),
        format!("| pattern `<a>` | a=~`{slow}`"),
        format!("| line_format `{{{{count \"{slow}\" __line__}}}}`"),
        "| line_format `{{range 30000}}{{$a := __line__}}{{end}}`".to_owned(),
        "| decolorize".repeat(500),
    ];
    for stages in stages {
        let query = format!("{{app=`x`}} {stages}");
        assert_eq!(run(&query, "0", 50), "done", "{query:.100}");
        assert_eq!(run(&query, &line, 50), "cancelled", "{query:.100}");
    }
}

/// Returns a template expression whose value is a text.
fn random_text(random: &mut Random, depth: usize) -> String {
    if depth == 0 {
        return random.one_of(&["__line__", ".a0", r#""$0""#, r#"(repeat 50000 "x")"#]).to_owned();
    }
    let form = random.one_of(&[
        "(print X Y X)",
        "(repeat 20 X)",
        r#"(replace "x" X Y)"#,
        r#"(regexReplaceAll "x+" X Y)"#,
        r#"(printf "%9000v" (fromJson X))"#,
        "(b64enc X)",
        "(indent 300000 X)",
    ]);
    form.replace('X', &random_text(random, depth - 1)).replace('Y', &random_text(random, depth - 1))
}

#[test]
fn generated_templates_stay_within_the_memory() {
    let mut random = Random::musl(1);
    let line = format!("[{}]", numbered(100, r#"{"x":#}"#));
    let mut ends = std::collections::BTreeSet::new();
    for case in 0..40 {
        let labels = numbered(1 + case % 4 * 20, &format!("a#=`{{{{{}}}}}`", random_text(&mut random, 1 + case % 3)));
        let log =
            format!("{{app=`x`}} | label_format {labels} | line_format `{{{{{}}}}}`", random_text(&mut random, 2));
        let query = random.one_of(&["LOG", "count_over_time(LOG [1m])"]).replace("LOG", &log);
        ends.insert(run(&query, &line, 100));
    }
    assert!(ends.contains("done") && ends.contains("no memory"), "{ends:?}");
}
