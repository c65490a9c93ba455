//! Rankings and tables, whose labels and fields are those of the rows.

use std::collections::BTreeSet;

use skald_bench_corpus::Random;
use skald_logql::{LogExpr, Optimizations, field_names, line_fields};
use skald_logql_engine::LogEntries;
use skald_logql_oracle::{
    raw_bytes::to_bytes,
    reference::{self, LogRequest, Row},
};
use skald_model::{Direction, coverage::Mark};
use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::query::Query;
use crate::tests::fakes::{TENANT, World};

const PIPELINES: [&str; 8] = [
    "",
    "| json",
    "| json",
    "| logfmt",
    "| logfmt",
    "| fields",
    "!= `7` | json",
    "| drop app, detected_level | fields",
];

/// Returns the labels, metadata and fields of a row, with their values.
fn fields_of(row: &Row) -> Vec<(String, String)> {
    let mut all = Vec::from_iter(row.stream.clone().into_iter().chain(row.metadata.clone()));
    line_fields(&to_bytes(&row.line), &mut |field| {
        all.push((field_names::label(field.name).into_owned(), String::from_utf8_lossy(field.value).into_owned()));
    });
    all
}

fn request(rows: &[Row], random: &mut Random) -> LogRequest {
    let (start, end) = (rows[random.below(rows.len() as u64 / 4 + 1) as usize].time, rows[rows.len() - 1].time + 1);
    let direction = *random.pick(&[Direction::Forward, Direction::Backward]);
    LogRequest { start, end, direction, limit: *random.pick(&[1, 4, 30, 5000, 5000]), interval: 0 }
}

/// Returns rankings of `rows`, most of them by a label that has digits.
pub(super) fn rankings(rows: &[Row], random: &mut Random) -> Vec<Query> {
    let mut queries = Vec::new();
    for order in ["top", "bottom", "first", "last", "top"].into_iter().filter(|_| !rows.is_empty()) {
        let mut fields = fields_of(random.pick(rows));
        let per = (0..random.below(3)).map(|_| random.pick(&fields).0.clone()).collect::<BTreeSet<_>>();
        let per = if per.is_empty() { String::new() } else { format!("per {}", Vec::from_iter(per).join(", ")) };
        fields.sort_by_key(|(_, value)| !value.starts_with(|it: char| it.is_ascii_digit()) || value.contains(':'));
        let label = &random.pick(&fields[..fields.len().min(3)]).0;
        let by = if ["top", "bottom"].contains(&order) { format!("by {label}") } else { String::new() };
        let (stages, count) = (random.pick(&PIPELINES), random.pick(&[1, 2, 10]));
        // Some names are keywords.
        if let Ok(log) =
            skald_logql::parse_log_selector(&format!("{{app=~`.+`}} {stages} | {order} {count} {by} {per}"))
        {
            queries.push(Query::Log(request(rows, random), log));
        }
    }
    queries
}

/// Returns a query for a table that has no stages, and one with a parser.
pub(super) fn plain_logs(rows: &[Row], random: &mut Random) -> Vec<(LogRequest, LogExpr)> {
    let stages = ["", *random.pick(&PIPELINES)].into_iter().filter(|_| !rows.is_empty());
    let log = |stages| skald_logql::parse_log_selector(&format!("{{app=~`.+`}} {stages}")).unwrap();
    stages.map(|stages| (request(rows, random), log(stages))).collect()
}

/// Compares the cells of a task with columns with those of its whole entries, in their order. Returns whether any came from
/// the columns of a page.
pub(super) async fn check_table(
    (request, log): (LogRequest, LogExpr),
    rows: &[Row],
    layouts: &[(&str, World)],
    random: &mut Random,
) -> Result<bool, String> {
    let lines = reference::log(&log, &LogRequest { limit: 1, ..request }, rows);
    let mut names = Vec::from_iter(lines.into_iter().flat_map(|line| line.labels.into_keys()));
    names.extend((0..2).filter(|_| !rows.is_empty()).flat_map(|_| fields_of(random.pick(rows))).map(|(name, _)| name));
    names.push("timestamp".to_owned());
    let columns = Vec::from_iter(BTreeSet::from_iter((0..=random.below(6)).map(|_| random.pick(&names).clone())));
    let Task::Log(whole) = Query::Log(request, log).task() else { return Ok(false) };
    let table = pb::LogTask { columns: columns.clone(), ..whole.clone() };

    Mark::take().for_each(drop);
    cells(&random.pick(layouts).1, &table, &columns, Optimizations::Off).await;
    assert_eq!(Mark::take().find(|mark| !mark.is_encoding()), None, "without optimisations: {table:?}");
    let mut has_rows = false;
    for (layout, world) in layouts {
        let expect = cells(world, &whole, &columns, Optimizations::On).await;
        let got = cells(world, &table, &columns, Optimizations::On).await;
        if let Some(at) = (0..expect.len().max(got.len())).find(|&at| expect.get(at) != got.get(at)) {
            let (expect, got) = (expect.get(at), got.get(at));
            return Err(format!("{table:?}\nrow {at} in the layout `{layout}`\nexpected {expect:?}\ngot      {got:?}"));
        }
        has_rows |= !got.is_empty();
    }
    Ok(has_rows && Mark::take().any(|mark| mark == Mark::TableCells))
}

async fn cells(
    world: &World,
    task: &pb::LogTask,
    columns: &[String],
    optimizations: Optimizations,
) -> Vec<(i64, Vec<String>)> {
    let request = pb::ExecuteRequest {
        tenant: TENANT.into(),
        task: Some(pb::QueryTask { task: Some(Task::Log(task.clone())) }),
        no_optimizations: optimizations.are_off(),
        ..Default::default()
    };
    let Some(Outcome::Log(outcome)) = world.send(request).await.outcome else { panic!("{task:?} has failed") };
    let entries = LogEntries::decode(&outcome.entries).unwrap();
    entries.iter().map(|entry| (entry.timestamp().0, entry.cells(columns).map(String::from).collect())).collect()
}
