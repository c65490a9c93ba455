//! The table of figures, and the checks of the answers.

use std::time::Duration;

use skald_compare::Response;
use skald_testkit::Service;

use super::{
    contender::Contender,
    usage::{BUCKET_REQUESTS, BYTES_RECEIVED, BYTES_SENT, CPU_SECONDS},
};
use crate::table::{head, number, row};

/// Formats the figures of all clusters. The first is the baseline.
pub(super) fn table(contenders: &[Contender]) -> String {
    let names: Vec<&str> = contenders.iter().map(|contender| contender.build.name.as_str()).collect();
    let columns: Vec<_> = contenders.iter().map(|contender| column(contender, &contenders[0])).collect();
    let mut table = head("Live cluster", &names);
    for (index, (title, _)) in columns[0].iter().enumerate() {
        table += &row(title, columns.iter().map(|column| cell(column[index].1)));
    }
    table
}

fn column(contender: &Contender, baseline: &Contender) -> Vec<(String, f64)> {
    let cpu_seconds = total(contender, CPU_SECONDS, &[]);
    let mut column = vec![
        (format!("**CPU time, relative to {}**", baseline.build.name), cpu_seconds / total(baseline, CPU_SECONDS, &[])),
        ("CPU-seconds of all processes".to_owned(), cpu_seconds),
    ];
    for role in Service::ALL.map(Service::name) {
        column.push((format!("… {role}"), total(contender, CPU_SECONDS, &[&format!(r#"role="{role}""#)])));
    }
    let observed = contender.clients.observed.borrow();
    let line_bytes = observed.line_bytes as f64;
    let flushed_bytes = total(contender, "skald_ingester_flushed_bytes_total", &[]);
    let figures = [
        ("CPU-seconds of the last flush and fold, included above", contender.last_fold.sum(CPU_SECONDS, &[])),
        ("bytes to ingesters per byte of lines", total(contender, BYTES_RECEIVED, &[]) / line_bytes),
        ("bytes from ingesters per byte of lines", total(contender, BYTES_SENT, &[]) / line_bytes),
        ("bytes flushed per byte of lines", flushed_bytes / line_bytes),
        ("requests to the bucket", total(contender, BUCKET_REQUESTS, &[])),
        ("peak resident memory of an ingester, MiB", contender.peak_mib),
        ("share of unfolded rows read on the fast path", fast_share(contender)),
        ("refresh of the dashboard, median, ms", percentile_ms(&observed.refresh_times, 50)),
        ("… slowest", percentile_ms(&observed.refresh_times, 100)),
        ("delay of a push, 99th percentile, ms", percentile_ms(&observed.push_delays, 99)),
        ("failed pushes", observed.failed_pushes as f64),
        ("rules evaluated", contender.load.sum("loki_prometheus_rule_evaluations_total", &[])),
    ];
    column.extend(figures.map(|(title, figure)| (title.to_owned(), figure)));
    column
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

/// A figure that a build does not report is NaN.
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
