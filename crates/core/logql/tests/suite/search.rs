//! Generated plain searches: their results against the reference, and the conditions by which storage skips rows.

use std::cell::Cell;

use skald_logql::{
    Escapes, LogExpr, Pipeline, SearchCondition,
    syntax::ast::{Search, Stage},
};
use skald_model::Timestamp;

use crate::{
    compare::{self, Seed},
    generate::{self, Choices, Coverage},
};

const TEXTS: &[&str] = &[
    "info", "ERROR", "a", "prod", "10", "0.5", "1kb", "É☃", "é", "10.0.0.1", "\"INFO\"", "\"x y\"", "a\"b", "i*o",
    "1*5", "*", "*.5*", "z", "0", "5", "true",
];
const COMPARISONS: &[&str] = &[">3", "<=0.5", ">=5ms", ">1KB", "=10", "=\"x y\"", "(info OR -10)"];
const FIELDS: &[&str] = &["n", "level", "size", "dur", "msg", "app", "o.n", "a.b", "_1st", "n_n", "trace", "none", "*"];

fn term(choices: &mut Choices<'_>, depth: usize) -> String {
    match choices.below(if depth < 2 { 9 } else { 6 }) {
        0 | 1 => choices.pick(TEXTS).to_owned(),
        2..=4 => format!("{}:{}", choices.pick(FIELDS), choices.pick(TEXTS)),
        5 => format!("{}:{}", choices.pick(FIELDS), choices.pick(COMPARISONS)),
        6 => format!("-({})", term(choices, depth + 1)),
        7 => format!("{} {}", term(choices, depth + 1), term(choices, depth + 1)),
        _ => format!("({} OR {})", term(choices, depth + 1), term(choices, depth + 1)),
    }
}

/// Returns a function that inserts a generated search somewhere into a pipeline.
fn inserter(seed: &Seed) -> impl Fn(&mut LogExpr) + use<> {
    let numbers: Vec<u16> = seed.query.iter().rev().copied().collect();
    let mut coverage = Coverage::default();
    let mut choices = Choices::new(&numbers, &mut coverage);
    let search = Search::parse(&term(&mut choices, 0)).unwrap();
    let place = choices.below(7);
    move |log| log.stages.insert(place.min(log.stages.len()), Stage::Search(search.clone()))
}

#[test]
fn log_queries_with_a_search_agree_with_the_reference() {
    compare::run(compare::cases(1_500), |seed, coverage| compare::check_log_with(seed, coverage, &inserter(seed)));
}

#[test]
fn metric_queries_with_a_search_agree_with_the_reference() {
    compare::run(compare::cases(600), |seed, coverage| compare::check_metric_with(seed, coverage, &inserter(seed)));
}

#[test]
fn no_matching_row_is_skipped() {
    let (matching, skipped) = (Cell::new(0), Cell::new(0));
    compare::run(compare::cases(1_500), |seed, coverage| {
        let mut log = LogExpr { matchers: Vec::new(), stages: Vec::new() };
        inserter(seed)(&mut log);
        let Some(condition) = SearchCondition::of(&log) else { return Ok(()) };
        let mut pipeline = Pipeline::compile(&log, Timestamp(0)).unwrap();
        let mut passed = Vec::new();
        for batch in compare::batches(&generate::rows(&seed.rows, coverage), &[]) {
            for row in (0..batch.len()).map(|row| batch.slice(row..row + 1)) {
                let mut hits = condition.no_hits();
                condition.add_labels(&row.runs[0].labels, &mut hits);
                condition.add_metadata(&row, &mut hits);
                let line = row.lines.get(0);
                let is_verbatim = !skald_model::escapes::may_hide_plain(line);
                let in_filters = condition.of_filters(&hits, Escapes::known(is_verbatim, false));
                let is_read = condition.of_lines(&hits, is_verbatim).matches(line)
                    && in_filters.matches(&line.to_ascii_lowercase());
                pipeline.select(&row, &mut passed).unwrap();
                if !is_read && !passed.is_empty() {
                    return Err(format!("{log} skips {row:?}"));
                }
                matching.update(|rows| rows + passed.len());
                skipped.update(|rows| rows + usize::from(!is_read));
            }
        }
        Ok(())
    });
    assert!(matching.get() > 500 && skipped.get() > 500, "{matching:?} {skipped:?}");
}
