//! The surveys of a generated log query: its detected fields, and the counts of a contrast.

use std::collections::BTreeMap;

use skald_bench_corpus::Random;
use skald_logql::{LogExpr, Optimizations, syntax::ast::Stage};
use skald_logql_oracle::reference::{self, LogRequest, Row};
use skald_wire::pb::{self, query_task::Task, survey_task::Question, task_outcome::Outcome};

use crate::tests::fakes::{TENANT, World};

/// Number of values that are counted exactly, as in the second pass of a contrast.
const COUNTED_VALUES: usize = 40;

/// Compares the surveys of all `layouts` with those without optimisations. Returns whether the query has lines.
pub(super) async fn check(
    (request, log): (&LogRequest, &LogExpr),
    rows: &[Row],
    layouts: &[(&str, World)],
    random: &mut Random,
) -> Result<bool, String> {
    let mut log = log.clone();
    log.take_result_stage();
    let run = async |world: &World, question: &Question, optimizations: Optimizations| {
        let task = pb::SurveyTask {
            query: log.to_string(),
            from_ns: request.start,
            to_ns: request.end,
            bytes_max: 1 << 40,
            question: Some(question.clone()),
            sample_ppm: 0,
        };
        let request = pb::ExecuteRequest {
            tenant: TENANT.into(),
            task: Some(pb::QueryTask { task: Some(Task::Survey(task)) }),
            no_optimizations: optimizations.are_off(),
            ..Default::default()
        };
        match world.send(request).await.outcome.unwrap() {
            Outcome::Survey(outcome) => Ok(outcome),
            other => Err(format!("{question:?} gives {other:?}")),
        }
    };
    // A parser of the query may take another value from a repeated or malformed key than the reader of lines does.
    let has_parser = !log
        .stages
        .iter()
        .all(|stage| matches!(stage, Stage::LineFilter(_) | Stage::Search(_) | Stage::LabelFilter(_)));
    let counts = |outcome: &pb::SurveyOutcome| counts(outcome, !has_parser);
    let values = |only| Question::Values(pb::ValuesRequest { only, derives: false });
    let plain = &random.pick(layouts).1;
    let listed = counts(&run(plain, &values(Vec::new()), Optimizations::Off).await?);
    let lines = reference::log(&log, &LogRequest { limit: usize::MAX, ..*request }, rows).len() as u64;
    if rows.iter().all(|row| reference::is_specified(&log, row)) && listed[&Counted::Lines] != lines {
        return Err(format!("a contrast counts {} lines instead of {lines}", listed[&Counted::Lines]));
    }
    let mut pairs = Vec::new();
    for counted in listed.keys() {
        if let Counted::Value(field, value) = counted.clone() {
            pairs.push(pb::FieldValue { field, value });
        }
    }
    if pairs.is_empty() {
        return Ok(false);
    }
    let exact = values((0..COUNTED_VALUES).map(|_| random.pick(&pairs).clone()).collect());
    let fields = Question::Fields(pb::FieldsRequest { name: None, limit: 100_000, all: true, own_names: true });
    for question in [exact, fields] {
        let expect = counts(&run(plain, &question, Optimizations::Off).await?);
        for (layout, world) in layouts {
            let got = counts(&run(world, &question, Optimizations::On).await?);
            if let Some(key) = expect.keys().chain(got.keys()).find(|key| expect.get(key) != got.get(key)) {
                return Err(format!(
                    "`{layout}` counts {:?} instead of {:?} for {key:?}",
                    got.get(key),
                    expect.get(key)
                ));
            }
        }
    }
    Ok(true)
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Counted {
    Lines,
    /// The lines with this field and value.
    Value(String, String),
    /// The distinct values of a detected field, as far as they are counted exactly.
    Distinct(String),
}

fn counts(outcome: &pb::SurveyOutcome, with_distinct: bool) -> BTreeMap<Counted, u64> {
    let mut counts = BTreeMap::from([(Counted::Lines, outcome.values.iter().map(|part| part.lines).sum())]);
    for field in outcome.values.iter().flat_map(|part| &part.fields) {
        let name = &field.present.as_ref().unwrap().text;
        for value in field.values.iter().filter(|value| value.lines > 0) {
            *counts.entry(Counted::Value(name.clone(), value.text.clone())).or_default() += value.lines;
        }
    }
    for field in &outcome.fields {
        counts.insert(
            Counted::Distinct(field.name.clone()),
            if with_distinct { field.least_hashes.len() as u64 } else { 0 },
        );
    }
    counts
}
