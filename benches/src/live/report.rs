//! The table of figures, and the checks of the answers.

use std::time::Duration;

use skald_compare::Response;
use skald_testkit::Service;

use super::{
    contender::{Contender, Layout},
    usage::{BUCKET_REQUESTS, BYTES_RECEIVED, BYTES_SENT, CPU_SECONDS},
};
use crate::table::{head, highest, number, row};

const DAY_SECONDS: f64 = 86_400.0;

/// A title and a figure for each row. A figure that a cluster does not have is NaN.
type Column = Vec<(String, f64)>;

/// Formats the figures of all clusters after a load of `seconds`. The first is the baseline.
pub(super) fn table(contenders: &[Contender], seconds: f64) -> String {
    let names: Vec<&str> = contenders.iter().map(|contender| contender.build.name.as_str()).collect();
    let column = |contender: &Contender| {
        [cores(contender, &contenders[0], seconds), memory(contender), bytes(contender), service(contender)].concat()
    };
    let columns: Vec<Column> = contenders.iter().map(column).collect();
    let mut table = head("Live cluster", &names);
    for (index, (title, _)) in columns[0].iter().enumerate() {
        if columns.iter().any(|column| !column[index].1.is_nan()) {
            table += &row(title, columns.iter().map(|column| cell(column[index].1)));
        }
    }
    table
}

/// Cores are CPU-seconds for each second of lines, so they also hold for a cluster that has fallen behind.
fn cores(contender: &Contender, baseline: &Contender, seconds: f64) -> Column {
    let cpu_seconds = total(contender, CPU_SECONDS, &[]);
    let mut column = vec![
        (format!("**CPU time, relative to {}**", baseline.build.name), cpu_seconds / total(baseline, CPU_SECONDS, &[])),
        ("**cores of all processes**".to_owned(), cpu_seconds / seconds),
    ];
    for role in Service::ALL.map(Service::name) {
        let cores = total(contender, CPU_SECONDS, &[&format!(r#"role="{role}""#)]) / seconds;
        column.push((format!("… {role}"), in_cluster(contender, cores)));
    }
    let deferred = contender.last_fold.sum(CPU_SECONDS, &[]) / seconds;
    column.push(("cores of the last flush, fold and merge, included above".to_owned(), deferred));
    column
}

fn memory(contender: &Contender) -> Column {
    let largest = contender.peak_mib.values().copied().fold(0.0, f64::max);
    let mut column = vec![("peak resident memory of a process, MiB".to_owned(), largest.round())];
    for role in Service::ALL.map(Service::name) {
        column.push((format!("… {role}"), contender.peak_mib.get(role).map_or(f64::NAN, |mib| mib.round())));
    }
    column
}

fn bytes(contender: &Contender) -> Column {
    let line_bytes = contender.clients.observed.borrow().line_bytes as f64;
    let per_byte = |name: &str| total(contender, name, &[]) / line_bytes;
    let requests = |method: &str| total(contender, BUCKET_REQUESTS, &[&format!(r#"method="{method}""#)]);
    // S3 bills listings as PUTs, although their method is GET.
    let listings = total(contender, "loki_objstore_bucket_operations_total", &[r#"operation="iter""#]);
    titled(&[
        ("**bytes stored per byte of lines**", contender.stored_bytes as f64 / line_bytes),
        ("bytes to ingesters per byte of lines", in_cluster(contender, per_byte(BYTES_RECEIVED))),
        ("bytes from ingesters per byte of lines", in_cluster(contender, per_byte(BYTES_SENT))),
        ("bytes flushed per byte of lines", per_byte("skald_ingester_flushed_bytes_total")),
        ("bytes written by folds and merges per byte of lines", per_byte("skald_compactor_written_bytes_total")),
        ("merges", total(contender, "skald_compactor_merges_total", &[])),
        ("requests to the bucket", total(contender, BUCKET_REQUESTS, &[])),
        ("… PUT and POST", requests("PUT") + requests("POST")),
        ("… listings", listings),
        ("… other GET, and HEAD", requests("GET") + requests("HEAD") - listings),
        ("… DELETE", requests("DELETE")),
    ])
}

/// The figures that the clients see.
fn service(contender: &Contender) -> Column {
    let observed = contender.clients.observed.borrow();
    let gigabytes = observed.line_bytes as f64 / 1e9;
    let refreshes: Vec<Duration> = observed.refresh_times.values().copied().collect();
    titled(&[
        ("GB of lines", gigabytes),
        ("GB a day, at the pace of the acknowledgements", gigabytes * DAY_SECONDS / observed.push_time.as_secs_f64()),
        ("share of unfolded rows read on the fast path", fast_share(contender)),
        ("refresh of the dashboard, median, ms", percentile_ms(&refreshes, 50)),
        ("… the first, with empty caches", percentile_ms(refreshes.get(..1).unwrap_or_default(), 100)),
        ("… slowest of the others", percentile_ms(refreshes.get(1..).unwrap_or_default(), 100)),
        ("delay of a push, 99th percentile, ms", percentile_ms(&observed.push_delays, 99)),
        ("failed pushes", observed.failed_pushes as f64),
        ("rules evaluated", contender.load.sum("loki_prometheus_rule_evaluations_total", &[])),
    ])
}

fn titled(figures: &[(&str, f64)]) -> Column {
    figures.iter().map(|&(title, figure)| (title.to_owned(), figure)).collect()
}

/// Hides a figure that only separate ingesters have.
fn in_cluster(contender: &Contender, figure: f64) -> f64 {
    if matches!(contender.build.layout, Layout::SingleProcess | Layout::Replicated) { f64::NAN } else { figure }
}

/// Names the panels and the refreshes for which each cluster's dashboard waits longest. Times are in UTC, as in its logs.
pub(super) fn longest_waits(contenders: &[Contender]) -> String {
    let mut text = String::new();
    for contender in contenders {
        let observed = contender.clients.observed.borrow();
        let medians = observed.panel_times.iter().map(|(query, times)| (query.as_str(), percentile_ms(times, 50)));
        text += &format!("Slowest panels of {}, median ms: {}\n", contender.build.name, highest(medians.collect()));
        let time_of_day =
            |second: &i64| format!("{:02}:{:02}:{:02}", second / 3600 % 24, second / 60 % 60, second % 60);
        let starts: Vec<String> = observed.refresh_times.keys().map(time_of_day).collect();
        let waits = observed.refresh_times.values().map(|time| time.as_secs_f64() * 1000.0);
        let refreshes = starts.iter().map(String::as_str).zip(waits);
        text += &format!("Slowest refreshes of {}, ms: {}\n", contender.build.name, highest(refreshes.collect()));
    }
    text
}

fn total(contender: &Contender, name: &str, labels: &[&str]) -> f64 {
    contender.load.sum(name, labels) + contender.last_fold.sum(name, labels)
}

/// Returns the share of unfolded rows that queriers counted from an index or read without a merge.
fn fast_share(contender: &Contender) -> f64 {
    const ROWS: &str = "skald_querier_unfolded_rows_total";
    let load = &contender.load;
    (load.sum(ROWS, &[r#"path="counted""#]) + load.sum(ROWS, &[r#"path="unmerged""#])) / load.sum(ROWS, &[])
}

fn percentile_ms(times: &[Duration], percent: usize) -> f64 {
    let mut times = times.to_vec();
    times.sort_unstable();
    times.get(times.len().saturating_sub(1) * percent / 100).map_or(f64::NAN, |time| time.as_secs_f64() * 1000.0)
}

fn cell(figure: f64) -> String {
    if figure.is_nan() {
        String::new()
    } else if figure.fract() == 0.0 {
        figure.to_string()
    } else {
        number(figure)
    }
}

/// Lists failed queries and rules, wrong counts, and answers that differ from the first cluster's.
pub(super) fn faults(contenders: &[Contender]) -> Vec<String> {
    let baseline = contenders[0].clients.observed.borrow();
    let mut faults = Vec::new();
    for contender in contenders {
        let name = &contender.build.name;
        let observed = contender.clients.observed.borrow();
        faults.extend(observed.faults.iter().map(|fault| format!("{name}: {fault}")));
        let failures = contender.load.sum("loki_prometheus_rule_evaluation_failures_total", &[]);
        if failures > 0.0 {
            faults.push(format!("{name}: {failures} evaluations of rules failed"));
        }
        for (answer, expected) in observed.answers.iter().zip(&baseline.answers) {
            if let (Some(body), Some(expected)) = (&answer.body, &expected.body)
                && let Some(difference) = difference(body, expected)
            {
                faults.push(format!("{name}: {} gives {difference}", answer.question));
            }
        }
    }
    faults
}

fn difference(body: &str, expected: &str) -> Option<String> {
    let common = body.bytes().zip(expected.bytes()).position(|(a, b)| a != b)?;
    // Most results are the same text, which saves parsing them. The statistics come after them.
    let is_same_text = body.rfind(r#"],"stats":"#).is_some_and(|end| end < common);
    if is_same_text || Response::read(200, body).agrees(&Response::read(200, expected)) {
        return None;
    }
    Some(format!("`{}` instead of `{}`", excerpt(body, common), excerpt(expected, common)))
}

fn excerpt(text: &str, around: usize) -> &str {
    &text[text.floor_char_boundary(around.saturating_sub(80))..text.floor_char_boundary(around + 40)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(value: &str, stats: u8) -> String {
        format!(
            r#"{{"data":{{"resultType":"vector","result":[{{"metric":{{}},"value":[1,"{value}"]}}],"stats":{stats}}}}}"#
        )
    }

    #[test]
    fn answers_may_differ_only_in_statistics_and_rounding() {
        for (value, agrees) in [("2", true), ("2.0000000000001", true), ("3", false), ("20", false)] {
            assert_eq!(difference(&body(value, 1), &body("2", 2)).is_none(), agrees, "{value}");
        }
    }
}
