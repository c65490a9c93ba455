//! Human-readable explanation of a query's plan and cost. Pure.
//!
//! The plan comes from `skald_logql`. Each step is annotated with the rows that the queriers counted.

use std::{fmt::Display, time::Duration};

use skald_logql::{Expr, Optimizations, Step, StepKind};
use skald_logql_engine::distribute::{ExplainedLeaf, Explanation, LineUse, Merge};
use skald_model::LineCondition;
use skald_wire::pb;

use crate::{error::QueryError, merge::Stats};

/// Longer lines of an explanation are cut.
const LINE_BYTES_MAX: usize = 2000;

/// Explains a query that cost `stats`, for a user with `bounds`.
///
/// # Errors
/// If the query is invalid, in which case it would not have run.
pub(crate) fn explain(
    expr: &Expr,
    optimizations: Optimizations,
    stats: &Stats,
    bounds: &[String],
) -> Result<String, QueryError> {
    let plan = Explanation::of(expr, optimizations)?;
    let mut out: Vec<_> = bounds.iter().map(|bound| format!("The user sees the streams {bound}")).collect();
    if !plan.above.is_empty() {
        out.push(format!("The frontend evaluates {}", plan.above));
    }
    for (i, part) in plan.parts.iter().enumerate() {
        let name = if plan.above.is_empty() { "Queriers evaluate".to_owned() } else { format!("#{} is", i + 1) };
        out.push(format!("{name} {}", part.query));
        explain_part(&mut out, part);
        match bounds {
            [] => explain_rows(&mut out, part, stats),
            _ => out.extend(part.steps.iter().map(|step| format!("  stage    {}", describe(step)))),
        }
    }
    // The number of pieces depends on the streams that share their sections, which a user with bounds must not see.
    if bounds.is_empty() && !stats.tasks.plan.is_empty() {
        out.push("Plan of the stored rows".to_owned());
        out.extend(pieces(&stats.tasks.plan));
    }
    out.push("Cost".to_owned());
    let lines = match bounds {
        [] => cost(stats),
        // The other figures depend on hidden streams, see `Stats::shown_to`.
        _ => vec![("time", time(stats.elapsed.as_nanos() as u64).to_string()), result(stats)],
    };
    out.extend(lines.into_iter().map(|(name, text)| format!("  {name:<9}{text}")));
    // The values of an inner query can fill many screens.
    for line in out.iter_mut().filter(|line| line.len() > LINE_BYTES_MAX) {
        line.truncate(line.floor_char_boundary(LINE_BYTES_MAX));
        line.push_str(" …");
    }
    out.push(String::new());
    Ok(out.join("\n"))
}

fn explain_part(out: &mut Vec<String>, part: &ExplainedLeaf) {
    out.push(format!("  merge    {}", merging(part.merge)));
    let columns = match (part.lines, part.metadata) {
        (true, true) => "timestamps, lines, structured metadata",
        (true, false) => "timestamps, lines",
        (false, true) => "timestamps, structured metadata",
        (false, false) => "timestamps",
    };
    out.push(format!("  read     {columns}"));
    out.extend(line_use(&part.line_use).map(|text| format!("  lines    {text}")));
    if part.condition != LineCondition::Always {
        out.push(format!("  skip     pages whose text filters exclude {}", part.condition));
    }
}

fn line_use(line_use: &LineUse) -> Option<String> {
    Some(match line_use {
        LineUse::None => return None,
        LineUse::Fields(stages) => format!("whole only where columns are missing or do not decide {stages}"),
        LineUse::WholeForStage(stage) => format!("whole, forced by {stage}"),
        LineUse::WholeOnRequest => "whole, since optimisations are off".to_owned(),
        LineUse::WholeForAggregation => {
            "whole, forced by the labels or lengths that the range aggregation uses".to_owned()
        }
    })
}

/// Lists the steps with the rows that each has left.
fn explain_rows(out: &mut Vec<String>, part: &ExplainedLeaf, stats: &Stats) {
    let rows = stats.tasks.pipelines.iter().find(|rows| rows.selector == part.selector);
    let left = |step: usize| rows.and_then(|rows| rows.rows.get(step)).map_or_else(String::new, u64::to_string);
    out.push(format!("  {:>12} rows offered", left(0)));
    for (i, step) in part.steps.iter().enumerate() {
        out.push(format!("  {:>12} left by {}", left(i + 1), describe(step)));
    }
}

fn merging(merge: Option<Merge>) -> &'static str {
    match merge {
        None => "parts of the time range, one after the other until there are enough lines",
        Some(Merge::Sum) => "values of one series from several shards of the streams add up",
        Some(Merge::Min) => "of one series from several shards of the streams the smallest value counts",
        Some(Merge::Max) => "of one series from several shards of the streams the largest value counts",
        Some(Merge::Everywhere) => "a value is there where all shards of the streams have it",
        Some(Merge::Disjoint) => "every series comes from one shard of the streams; evaluated whole if one does not",
        Some(Merge::Unsharded) => "evaluated whole: one value needs the lines of many streams",
    }
}

fn describe(Step { text, kind }: &Step) -> String {
    match kind {
        StepKind::Column => format!("{text}  (searched in all lines at once, before the rest)"),
        StepKind::Hint { absent } => {
            format!("a search for {text}  (where {} can only come from the line)", absent.join(", "))
        }
        StepKind::Row { labels: None } => text.clone(),
        StepKind::Row { labels: Some(labels) } => format!("{text}  (only {})", labels.join(", ")),
    }
}

/// Lists the pieces of the queriers' plans, from the cheapest action to the dearest.
fn pieces(plan: &[pb::PlannedPieces]) -> impl Iterator<Item = String> {
    const ACTIONS: [&str; 5] = ["skip", "count", "columns", "rows", "merge"];
    let mut plan = plan.to_vec();
    plan.sort_by_key(|pieces| (ACTIONS.iter().position(|action| *action == pieces.action), pieces.reason.clone()));
    plan.into_iter().map(|pb::PlannedPieces { action, reason, pieces, streams }| {
        format!(
            "  {action:<9}{} with {}: {reason}",
            count(pieces, "piece", "pieces"),
            count(streams, "stream", "streams")
        )
    })
}

/// Returns the lines of the cost section as (name, text).
fn cost(stats: &Stats) -> Vec<(&'static str, String)> {
    let tasks = &stats.tasks;
    let mut lines = vec![(
        "time",
        format!(
            "{} for {} in {}, which waited {} and worked {}",
            time(stats.elapsed.as_nanos() as u64),
            count(stats.splits, "part of the time range", "parts of the time range"),
            count(stats.subqueries, "task", "tasks"),
            time(tasks.queue_ns),
            time(tasks.exec_ns),
        ),
    )];
    if stats.shards > 0 {
        lines.push(("shards", format!("{} of the streams, since the query is large", stats.shards)));
    }
    if stats.cache_requested > 0 {
        let text = format!("{} of {} parts known, at least partly", stats.cache_found, stats.cache_requested);
        lines.push(("cached", text));
    }
    let pb::TaskTimes { ingesters, view, indexes, filters, fetch, decode, merge, evaluate } =
        tasks.times.unwrap_or_default();
    let work = [
        ("asking ingesters", ingesters),
        ("catalog", view),
        ("indexes", indexes),
        ("text filters", filters),
        ("fetching pages", fetch),
        ("decoding", decode),
        ("merging", merge),
        ("stages and aggregation", evaluate),
    ];
    lines.push(("work", list(work.iter().filter(|(_, ns)| *ns > 0).map(|(name, ns)| format!("{name} {}", time(*ns))))));
    let from_memory =
        format!("{} of them from {}", tasks.ingester_rows, count(tasks.ingesters, "ingester", "ingesters"));
    lines.push((
        "rows",
        format!("{} with {}, {from_memory}; {} copies dropped", tasks.rows, bytes(tasks.bytes), tasks.duplicates),
    ));
    lines.extend(shares(tasks).map(|text| ("answered", text)));
    if tasks.rows_counted > 0 {
        lines.push(("counted", format!("{} rows in indexes, which were not read", tasks.rows_counted)));
    }
    lines.push((
        "pages",
        format!(
            "{} read, {} skipped ({} of them by text filters) in {}",
            tasks.pages_read,
            tasks.pages_skipped,
            tasks.pages_skipped_by_text,
            count(tasks.sections, "section", "sections"),
        ),
    ));
    if tasks.pages_selected_by_index + tasks.pages_skipped_by_index > 0 {
        let selected = count(tasks.pages_selected_by_index, "page", "pages");
        let skipped = tasks.pages_skipped_by_index;
        lines.push((
            "words",
            format!("the full-text index selected the rows of {selected}, and excluded {skipped} of those skipped"),
        ));
    }
    if tasks.pages_read_by_paths > 0 {
        let pages = count(tasks.pages_read_by_paths, "page", "pages");
        lines.push(("paths", format!("directories of paths located the fields of {pages}")));
    }
    let tiers = [
        ("memory", tasks.fetched_memory_bytes),
        ("disk", tasks.fetched_disk_bytes),
        ("Redis", tasks.fetched_redis_bytes),
        ("Memcached", tasks.fetched_memcached_bytes),
        ("the bucket", tasks.fetched_bucket_bytes),
    ];
    let tiers = tiers.iter().filter(|(name, n)| *name != "Memcached" || *n > 0);
    let from = list(tiers.map(|(name, n)| format!("{} from {name}", bytes(*n))));
    lines.push(("fetched", format!("{from} in {}", count(tasks.bucket_requests, "request", "requests"))));
    lines.push(result(stats));
    lines
}

/// Returns the shares of the rows that were answered in each way, or `None` if there were no rows.
fn shares(tasks: &pb::TaskStats) -> Option<String> {
    let all = tasks.rows_counted + tasks.rows;
    let ways = [
        ("indexes", tasks.rows_counted),
        ("columns", tasks.rows_from_columns),
        ("whole lines", tasks.rows.saturating_sub(tasks.rows_from_columns)),
    ];
    let shares = ways.into_iter().map(|(way, rows)| format!("{:.1} % from {way}", 100.0 * rows as f64 / all as f64));
    (all > 0).then(|| list(shares))
}

fn result(stats: &Stats) -> (&'static str, String) {
    ("result", count(stats.entries, "line or series", "lines or series"))
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}

fn count(n: u64, one: &str, many: &str) -> String {
    format!("{n} {}", if n == 1 { one } else { many })
}

/// Formats a value with about three digits and a unit.
fn scaled(value: f64, units: &[(&str, f64)]) -> String {
    let (unit, size) = units.iter().rev().find(|(_, size)| value >= *size).unwrap_or(&units[0]);
    let value = value / size;
    let digits = if value >= 99.95 || *size == 1.0 { 0 } else { 1 };
    format!("{value:.digits$} {unit}")
}

fn time(nanos: u64) -> impl Display {
    let short = Duration::from_nanos(nanos) < Duration::from_secs(1);
    scaled(nanos as f64, if short { &[("µs", 1e3), ("ms", 1e6)] } else { &[("s", 1e9)] })
}

fn bytes(n: u64) -> impl Display {
    scaled(n as f64, &[("B", 1.0), ("kB", 1e3), ("MB", 1e6), ("GB", 1e9), ("TB", 1e12)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_have_units() {
        for (n, expect) in [(0, "0 B"), (999, "999 B"), (1_500, "1.5 kB"), (250_000_000, "250 MB")] {
            assert_eq!(bytes(n).to_string(), expect);
        }
        for (n, expect) in [(0, "0.0 µs"), (1_500, "1.5 µs"), (2_340_000, "2.3 ms"), (90_000_000_000, "90.0 s")] {
            assert_eq!(time(n).to_string(), expect);
        }
    }

    #[test]
    fn an_account_has_the_plan_with_its_rows_and_the_cost() {
        let query = "topk(2, sum by (app) (count_over_time({app=~\".+\"} |= \"err\" | json | code=\"500\" [1m])))";
        let mut stats = Stats { splits: 2, entries: 2, elapsed: Duration::from_millis(12), ..Stats::default() };
        let selector = "{app=~\".+\"} |= \"err\" | json | code=\"500\"".to_owned();
        for (offered, skipped) in [(100, 3), (20, 4)] {
            stats.add(&pb::TaskStats {
                rows: offered,
                rows_counted: 40,
                rows_from_columns: 15,
                bytes: offered * 100,
                pages_skipped: skipped,
                pages_skipped_by_index: 1,
                pages_selected_by_index: 5,
                pages_read_by_paths: 3,
                times: Some(pb::TaskTimes { evaluate: 1_000_000, ..Default::default() }),
                pipelines: vec![pb::PipelineRows { selector: selector.clone(), rows: vec![offered, 10, 9, 9, 7] }],
                plan: vec![pb::PlannedPieces {
                    action: "rows".into(),
                    reason: "a delete request tests them".into(),
                    pieces: 1,
                    streams: 3,
                }],
                ..Default::default()
            });
        }
        let text = explain(&skald_logql::parse(query).unwrap(), Optimizations::On, &stats, &[]).unwrap();
        for line in [
            "The frontend evaluates topk(2,#1)",
            "#1 is sum by (app)(count_over_time({app=~\".+\"} |= \"err\" | json | code=\"500\"[1m]))",
            "  merge    values of one series from several shards of the streams add up",
            "  read     timestamps, lines, structured metadata",
            "           120 rows offered",
            "            20 left by |= \"err\"  (searched in all lines at once, before the rest)",
            "            14 left by | code=\"500\"",
            "  time     12.0 ms for 2 parts of the time range in 2 tasks, which waited 0.0 µs and worked 0.0 µs",
            "  rows     2 pieces with 6 streams: a delete request tests them",
            "  work     stages and aggregation 2.0 ms",
            "  answered 40.0 % from indexes, 15.0 % from columns, 45.0 % from whole lines",
            "  lines    whole only where columns are missing or do not decide |= \"err\" | json",
            "  pages    0 read, 7 skipped (0 of them by text filters) in 0 sections",
            "  words    the full-text index selected the rows of 10 pages, and excluded 2 of those skipped",
            "  paths    directories of paths located the fields of 6 pages",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n\n{text}");
        }
        let bounded =
            explain(&skald_logql::parse(query).unwrap(), Optimizations::On, &stats, &["{app=\"a\"}".to_owned()])
                .unwrap();
        assert!(!bounded.contains("piece"), "{bounded}");
    }
}
