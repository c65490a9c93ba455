//! Tests of whole tasks, with fake ingesters and gateways and real segments in an in-memory bucket.

mod any_bytes;
mod cancel;
mod combinations;
mod copies;
mod counting;
mod damage;
mod dashboards;
mod delete_search;
mod demoted;
mod detected_fields;
mod expired;
mod fakes;
mod fields;
mod floors;
mod folds;
mod full_text;
mod guards;
mod hidden;
mod imports;
mod laggards;
mod late_materialisation;
mod latest;
mod live;
mod locations;
mod many_streams;
mod memory_sections;
mod metadata_values;
mod missed_columns;
mod outages;
mod paths;
mod picks;
mod placeholders;
mod pruning;
mod refusals;
mod retries;
mod samples;
mod searches;
mod skeletons;
mod sketches;
mod snapshots;
mod stamps;
mod statistics;
mod summaries;
mod surveys;
mod tail_ends;
mod tail_gaps;
mod task_size;
mod unoptimized;
mod window_filters;

use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use fakes::{Location, Row, SECOND, WINDOW, World, row};

/// The program's allocator for small blocks. The C library's would take a tenth of these tests' time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A log task over two windows.
fn log_task(backward: bool, limit: u64) -> pb::LogTask {
    let query = "{app=~\".+\"}".to_owned();
    pb::LogTask { query, from_ns: WINDOW, to_ns: WINDOW + 14_400 * SECOND, limit, backward, ..Default::default() }
}

/// Returns `(stream, time, line)` of all entries, grouped by stream and in result order within each.
async fn lines(world: &World, task: pb::LogTask) -> Vec<(String, i64, String)> {
    match world.run(Task::Log(task)).await {
        Outcome::Log(outcome) => fakes::shown(outcome),
        other => panic!("not a log outcome: {other:?}"),
    }
}

async fn count(world: &World) -> f64 {
    let end_ns = WINDOW + 14_400 * SECOND - 1;
    let query = "sum(count_over_time({app=~\".+\"}[4h]))".to_owned();
    match world.run(Task::Metric(pb::MetricTask { query, start_ns: end_ns, end_ns, ..Default::default() })).await {
        Outcome::Metric(outcome) => outcome.series.first().map_or(0.0, |s| s.values[0]),
        other => panic!("not a metric outcome: {other:?}"),
    }
}

async fn error(world: &World, task: Task) -> (u32, String) {
    match world.run(task).await {
        Outcome::Error(error) => (error.status, error.message),
        other => panic!("not an error: {other:?}"),
    }
}

/// Rows of a few streams over two windows, each stored at the locations that `location` returns.
fn rows(location: impl Fn(usize) -> Vec<Location>) -> Vec<(Row, Vec<Location>)> {
    let spread = |i: usize| {
        // Every fifth timestamp is shared; lines repeat at other times.
        let time = WINDOW + (i as i64 / 5 * 5 % 1_400) * 10 * SECOND;
        row(["a", "b", "c"][i % 3], time, i as u64, &format!("line {}", i % 50 + i / 700 * 1000))
    };
    (0..1_400).map(|i| (spread(i), location(i))).collect()
}

/// The possible locations of a row and its duplicates on its way from memory to a folded segment.
fn mixed_locations(i: usize) -> Vec<Location> {
    use Location::{Flushed, Folded, Memory};
    match i % 7 {
        0 => vec![Memory(0), Memory(1), Memory(2)],
        1 => vec![Flushed(0), Memory(1), Memory(2)],
        2 => vec![Flushed(0), Flushed(1), Flushed(2)],
        3 => vec![Folded, Flushed(1), Flushed(2)],
        4 => vec![Folded, Memory(1), Flushed(2)],
        5 => vec![Folded],
        _ => vec![Memory(0), Flushed(2)],
    }
}

fn expected(rows: &[(Row, Vec<Location>)]) -> Vec<(String, i64, String)> {
    let mut all: Vec<_> =
        rows.iter().map(|(r, _)| (r.app.clone(), r.time, String::from_utf8(r.line.clone()).unwrap())).collect();
    all.sort();
    all
}
