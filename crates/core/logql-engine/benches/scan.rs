//! Throughput of queries over lines in memory, measured in CPU time on one core with mixed logs. Each result is printed
//! next to its required minimum. Run with `cargo bench -p skald-logql-engine --bench scan`. Words after `--` select the
//! benchmarks whose names contain one of them.
//!
//! Every query runs end to end, from rows to result. Filters get all kinds of lines. Queries with a parser get only
//! lines in that parser's format, because other lines would fail at their first byte and inflate the rate.
//!
//! All minimums were met when last measured, on a quiet machine. The closest were `logfmt` with an equality (1503 MB/s
//! against 1200), `json` with an expression (1258 against 1000) and `unwrap` (1015 against 800).
#![allow(clippy::unwrap_used, reason = "test support: `clippy.toml` covers only `#[test]` and `#[cfg(test)]`")]

use std::sync::LazyLock;

use skald_bench_corpus::{Kind, Random, line};
use skald_logql::{parse, parse_log_selector};
use skald_logql_engine::{LogEvaluator, LogParams, MetricEvaluator, MetricParams};
use skald_model::{Direction, Labels, Rows, RowsBuilder, Timestamp};

/// Total size of the lines in each data set.
const LINE_BYTES: usize = 48 << 20;
const STREAMS: u64 = 64;
/// Rows per batch, about as many as a page of a section has.
const BATCH_ROWS: usize = 8192;
const START: i64 = 1_767_225_600;
/// Seconds that the rows span.
const SPAN: i64 = 3600;

fn main() {
    let chosen: Vec<String> = std::env::args().skip(1).filter(|a| !a.starts_with('-')).collect();
    let report = |name: &str, unit: &str, limit: f64, rate: &dyn Fn() -> f64| {
        if chosen.is_empty() || chosen.iter().any(|word| name.contains(word.as_str())) {
            let rate = rate();
            println!("{name:<46} {rate:>9.0} {unit:<6} {limit:>7.0} {:>6.2}", rate / limit);
        }
    };
    println!("{:<46} {:>9} {:<6} {:>7} {:>6}", "best of 5", "", "per s", "limit", "ratio");
    let filter = |text: &str| format!("sum(count_over_time({{app=~\".+\"}} {text} [1h]))");
    for (name, limit, text) in [
        ("absent substring", 5000.0, "|= \"no such text\""),
        ("present in few: a path", 5000.0, "|= \"/api/v2/cart\""),
        ("present in most: a digit", 300.0, "|= \"7\""),
        ("negative, absent", 5000.0, "!= \"no such text\""),
        ("either of three words", 2000.0, "|= \"exhausted\" or \"authorised\" or \"okhttp\""),
        ("three filters in a row", 2000.0, "|= \"request\" != \"cache\" |= \"exhausted\""),
        ("three negative filters", 2000.0, "!= \"no such text\" != \"okhttp\" != \"exhausted\""),
        ("case-insensitive literal, absent", 2000.0, "|~ \"(?i)no such text\""),
        ("case-insensitive literal, few", 2000.0, "|~ \"(?i)POOL EXHAUSTED\""),
        ("case-insensitive literal, common", 500.0, "|~ \"(?i)ERROR\""),
        ("regex with a literal", 2000.0, "|~ \"latency=9[0-9]{2}ms\""),
        ("regex with a literal inside", 2000.0, "|~ \"\\\\d+ bytes from 10\\\\.[0-9]\""),
        ("regex of alternatives", 2000.0, "|~ \"(exhausted|authorised).*free\""),
        ("regex of words", 2000.0, "|~ \"exhausted|authorised|okhttp\""),
        ("regex without a literal", 300.0, "|~ \"[0-9]+\\\\.[0-9]+\\\\.[0-9]+\\\\.[0-9]+\""),
        ("pattern filter", 2000.0, "|> \"<_> com.example.<_>.Service - slow <_>\""),
    ] {
        report(name, "MB", limit, &|| metric(&MIXED, &filter(text)));
    }
    for (name, limit, rows, query) in [
        ("json, one field filter", 1000.0, &JSON, "sum(count_over_time(X | json | status >= 500 [1h]))"),
        ("json, one field equal", 1000.0, &JSON, "sum(count_over_time(X | json | status=\"500\" [1h]))"),
        ("json, last field regex", 1000.0, &JSON, "sum(count_over_time(X | json | agent=~\"curl.*\" [1h]))"),
        ("json, expression", 1000.0, &JSON, "sum(count_over_time(X | json s=\"status\" | s >= 500 [1h]))"),
        ("json, group by field", 1000.0, &JSON, "sum by (status) (count_over_time(X | json [1m]))"),
        ("logfmt, one field filter", 1200.0, &LOGFMT, "sum(count_over_time(X | logfmt | user_id < 100 [1h]))"),
        ("logfmt, one field equal", 1200.0, &LOGFMT, "sum(count_over_time(X | logfmt | level=\"error\" [1h]))"),
        ("logfmt, group by field", 1200.0, &LOGFMT, "sum by (level) (count_over_time(X | logfmt [1m]))"),
        (
            "pattern, group by field",
            1000.0,
            &JSON,
            "sum by (m) (count_over_time(X | pattern `<_>method\":\"<m>\"<_>` [1m]))",
        ),
        (
            "regexp, group by field",
            300.0,
            &JSON,
            "sum by (m) (count_over_time(X | regexp `method\":\"(?P<m>[A-Z]+)\"` [1m]))",
        ),
        (
            "unwrap and quantile_over_time by",
            800.0,
            &JSON,
            "quantile_over_time(0.99, X | json | unwrap request_time [1m]) by (status)",
        ),
        (
            "logfmt: unwrap duration, sum_over_time by",
            800.0,
            &LOGFMT,
            "sum by (level) (sum_over_time(X | logfmt | unwrap duration(latency) [1m]))",
        ),
        (
            "logfmt, topk of many series",
            100.0,
            &LOGFMT,
            "topk(10, sum by (user_id) (count_over_time(X | logfmt [1m])))",
        ),
        (
            "json, all fields to labels",
            250.0,
            &JSON,
            "sum without (pod, time, trace_id, bytes, request_time, remote_addr, path) (count_over_time(X | json [1m]))",
        ),
    ] {
        report(name, "MB", limit, &|| metric(rows, &query.replace('X', "{app=~\".+\"}")));
    }
    report("json, every line an entry", "MB", 250.0, &|| log(&JSON, "{app=~\".+\"} | json"));
    report("logfmt, every line an entry", "MB", 250.0, &|| log(&LOGFMT, "{app=~\".+\"} | logfmt"));
    for (name, limit, query) in [
        ("count by stream label", 100.0, "sum by (app) (count_over_time(X[1m]))"),
        ("count by metadata", 100.0, "sum by (detected_level) (count_over_time(X[1m]))"),
        ("count of everything", 100.0, "sum(count_over_time(X[1m]))"),
        ("rate by stream", 50.0, "rate(X[5m])"),
        ("bytes by stream label", 100.0, "sum by (app) (bytes_over_time(X[1m]))"),
    ] {
        let per_row = rows_of(&MIXED) as f64 / bytes_of(&MIXED) as f64;
        report(name, "M rows", limit, &|| metric(&MIXED, &query.replace('X', "{app=~\".+\"}")) * per_row);
    }
}

/// Returns the best of five measurements in MB of lines per CPU second.
fn best_of(batches: &[Rows], mut run: impl FnMut(&[Rows])) -> f64 {
    /// Minimum length of a measurement. CPU time advances in ticks of a few milliseconds, so the error is about 2%.
    const LEAST_NANOS: u64 = 240_000_000;
    let mut best = 0f64;
    for _ in 0..5 {
        let (start, mut runs) = (cpu_nanos(), 0);
        let mut spent = 0;
        while spent < LEAST_NANOS {
            run(batches);
            runs += 1;
            spent = cpu_nanos() - start;
        }
        best = best.max((bytes_of(batches) * runs) as f64 * 1e3 / spent as f64);
    }
    best
}

fn metric(batches: &[Rows], query: &str) -> f64 {
    let expr = parse(query).unwrap();
    let minute = 60_000_000_000;
    let params = MetricParams {
        start: Timestamp(START * 1_000_000_000 + minute),
        end: Timestamp((START + SPAN) * 1_000_000_000),
        step_ns: minute,
        max_series: 10_000,
    };
    best_of(batches, |batches| {
        let mut evaluator = MetricEvaluator::new(&expr, params).unwrap();
        batches.iter().for_each(|rows| evaluator.push(0, rows).unwrap());
        std::hint::black_box(evaluator.finish().unwrap());
    })
}

/// Measures a log query that turns every line into an entry with its labels.
fn log(batches: &[Rows], query: &str) -> f64 {
    let expr = parse_log_selector(query).unwrap();
    let params = LogParams {
        start: Timestamp(0),
        end: Timestamp(i64::MAX),
        direction: Direction::Backward,
        limit: BATCH_ROWS,
        interval_ns: 0,
    };
    best_of(batches, |batches| {
        for rows in batches {
            let mut evaluator = LogEvaluator::new(&expr, params).unwrap();
            evaluator.push(rows).unwrap();
            std::hint::black_box(evaluator.finish());
        }
    })
}

/// Returns this thread's CPU time so far, the first field of its scheduler statistics.
fn cpu_nanos() -> u64 {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").expect("the bench runs on Linux");
    text.split_whitespace().next().unwrap().parse().unwrap()
}

fn bytes_of(batches: &[Rows]) -> usize {
    batches.iter().map(|rows| rows.lines.buffer().len()).sum()
}

fn rows_of(batches: &[Rows]) -> usize {
    batches.iter().map(Rows::len).sum()
}

static MIXED: LazyLock<Vec<Rows>> = LazyLock::new(|| batches(&Kind::of_stream));
static JSON: LazyLock<Vec<Rows>> = LazyLock::new(|| batches(&|_| Kind::Json));
static LOGFMT: LazyLock<Vec<Rows>> = LazyLock::new(|| batches(&|_| Kind::Logfmt));

/// Generates rows in the order of a merge of sections: by stream, then by time.
fn batches(kind_of: &dyn Fn(u64) -> Kind) -> Vec<Rows> {
    let mut random = Random::new(7);
    let (mut batches, mut text) = (Vec::new(), String::new());
    let mut builder = RowsBuilder::new();
    for stream in 0..STREAMS {
        let labels = Labels::from_pairs([
            ("app", format!("app-{}", stream % 8)),
            ("cluster", "eu-1".to_owned()),
            ("pod", format!("app-{}-{stream:08x}", stream % 8)),
            ("service_name", format!("app-{}", stream % 8)),
        ]);
        let (mut bytes, mut row) = (0, 0u64);
        while bytes < LINE_BYTES / STREAMS as usize {
            // Assumes lines of 200 bytes to spread the rows over the span. Timestamps beyond it are clamped.
            let seconds = START + (row as i64 * SPAN * STREAMS as i64 * 200 / LINE_BYTES as i64).min(SPAN - 1);
            line(&mut text, kind_of(stream), seconds, &mut random);
            let level = *random.pick(&["info", "info", "info", "warn", "error"]);
            let timestamp = Timestamp(seconds * 1_000_000_000 + random.below(1000) as i64);
            builder.push(&labels, timestamp, row, text.as_bytes(), [("detected_level", level.as_bytes())]);
            bytes += text.len();
            row += 1;
            if builder.len() == BATCH_ROWS {
                batches.push(std::mem::take(&mut builder).finish());
            }
        }
    }
    batches.push(builder.finish());
    batches
}
