//! Counts some values of a contrast again, as their filters test them.
//!
//! The passes count the labels that a result shows, one by one. A filter tests the stored record, in which `env` and
//! `env_extracted` are one field, and from which no stage has removed a label.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use futures::future::try_join_all;
use skald_logql::{
    LogExpr, MatchOp, Matcher, Resolved, Resolver, field_names,
    syntax::ast::{LabelFilter, Stage},
};
use skald_patterns::contrast::{Derived, Lines, ValueLines};

use super::{count::LineSet, request::Baseline, sides::Candidates};
use crate::{engine::Engine, error::QueryError, explore::matching::count_lines_by, request::RequestContext};

/// Limit on the fields, each of which is a query for each set of lines, and on the values of one. Further ones are skipped.
const FIELDS_MAX: usize = 32;
const VALUES_MAX: usize = 100;

/// Limit on the series of such a query. A line with one of the values also counts for its others.
const SERIES_MAX: u32 = 100_000;

/// Corrects the exact values of `found`. The first of `sets` has the selected lines of `query`.
pub(super) async fn stored_fields(
    engine: &Engine,
    request: &RequestContext,
    query: &LogExpr,
    sets: &[LineSet],
    baseline: &Baseline,
    found: &mut Candidates,
) -> Result<(), QueryError> {
    let (query, mut candidates) = (query.clone(), std::mem::take(found));
    let (doubtful, rest) =
        engine.dispatcher.work(move || Ok((take_doubtful(&query, &mut candidates), candidates))).await?;
    *found = rest;
    for (field, values) in doubtful {
        let counts = try_join_all(sets.iter().map(|set| count(engine, request, set, &field, &values))).await?;
        for value in values {
            let mut lines = counts.iter().map(|of_set| of_set.get(&value).copied().unwrap_or(0));
            let (selected, others) = (lines.next().unwrap_or(0), lines.sum::<u64>());
            let baseline = if baseline.includes_selection() { others.saturating_sub(selected) } else { others };
            found.exact.push(ValueLines { field: field.clone(), value, lines: Lines { selected, baseline } });
        }
    }
    Ok(())
}

/// Removes the values whose filters may select other lines than were counted, and returns them by their stored fields.
fn take_doubtful(query: &LogExpr, found: &mut Candidates) -> BTreeMap<String, BTreeSet<String>> {
    let resolver = Resolver::of(query);
    let renamed = found.fields.keys().filter(|name| field_names::merged(name) != name.as_str());
    let repeated: BTreeSet<&str> = renamed.map(|name| field_names::merged(name)).collect();
    let removes_labels = query.stages.iter().any(Stage::removes_labels);
    let mut values = std::mem::take(&mut found.exact);
    values.sort_by_key(|value| Reverse(value.lines.selected));
    let mut doubtful = BTreeMap::<String, BTreeSet<String>>::new();
    for it in values {
        let is_plain = !it.value.is_empty() && Derived::of(&it.value).is_none();
        match resolver.resolve(&it.field, None) {
            Resolved::Stored(field) if is_plain && (removes_labels || repeated.contains(field.as_str())) => {
                if doubtful.get(&field).map_or(doubtful.len() < FIELDS_MAX, |values| values.len() < VALUES_MAX) {
                    doubtful.entry(field).or_default().insert(it.value);
                } else {
                    found.skipped.insert(field);
                }
            }
            // The lines without `env_extracted` may well have `env`.
            Resolved::Stored(field) if it.value.is_empty() && field != it.field => {}
            _ => found.exact.push(it),
        }
    }
    doubtful
}

/// Returns the lines of `set` with each of the `values` of a stored `field`.
async fn count(
    engine: &Engine,
    request: &RequestContext,
    set: &LineSet,
    field: &str,
    values: &BTreeSet<String>,
) -> Result<BTreeMap<String, u64>, QueryError> {
    let (log, field) = (set.log.clone(), Resolved::Stored(field.to_owned()));
    let values = values.clone();
    let building = engine.dispatcher.work(move || {
        let (mut log, label) = field.counted(&log);
        let tests = values.iter().map(|value| Matcher::new(&label, MatchOp::Eq, value).map(LabelFilter::Matcher));
        let tests = tests.collect::<Result<_, _>>().map_err(QueryError::internal)?;
        log.stages.push(Stage::LabelFilter(LabelFilter::Or(tests)));
        Ok((log, label))
    });
    let (log, label) = building.await?;
    let request = request.with_own_read_limit().with_series_max(SERIES_MAX);
    let series = count_lines_by(engine, &request, &log, set.range, &format!(" by ({label}) ")).await?;
    let counts = series.iter().filter_map(|it| Some((it.labels.get(&label)?.to_owned(), it.samples.first()?.1 as u64)));
    Ok(counts.collect())
}
