//! The passes of a contrast over its two sides.
//!
//! The first counts all values. Of a side with too many lines it reads a sample, and its counts then only choose the
//! candidates. The second counts some values exactly, in all lines.

use futures::future::{try_join, try_join_all};
use skald_logql::{Expr, LogExpr};
use skald_model::SERVICE_NAME_LABEL;
use skald_patterns::contrast::{Count, FieldCounts, Lines, ValueCounts, ValueLines};
use skald_wire::task::SampleRatio;

use super::{
    complement,
    count::{LineSet, count_values},
    request::Baseline,
    services,
    sides::{Candidates, Sides},
};
use crate::{
    dispatch::{Dispatcher, check_size},
    engine::Engine,
    error::QueryError,
    explore::matching::{Size, count_lines_by, matching_size},
    request::{RequestContext, check, inspect},
};

/// Limit on the services of the selected lines, where these are counted by a query.
const COUNTED_SERVICES_MAX: u32 = 100_000;

/// The result of the first pass.
pub(super) struct FirstPass {
    /// The selected lines, and then the sets of their baseline.
    pub(super) sets: Vec<LineSet>,
    pub(super) sides: Sides,
    pub(super) services: Vec<String>,
    /// True if a side has too many lines, so that the counts may be estimates.
    pub(super) is_sampled: bool,
    /// True if the selected lines are that side, or one of them.
    pub(super) is_selection_sampled: bool,
}

/// The counts of a baseline's sets.
#[derive(Default)]
struct Others {
    counts: Vec<ValueCounts>,
    /// True if they include the selected lines.
    overlap: bool,
    is_sampled: bool,
    /// True if an estimate of the selected lines cannot be subtracted from them.
    needs_whole_selection: bool,
}

/// Counts all values of the selected lines of `query`, which are the first of `sets`, and of their baseline.
pub(super) async fn first_pass(
    engine: &Engine,
    request: &RequestContext,
    query: &LogExpr,
    mut sets: Vec<LineSet>,
    baseline: &Baseline,
) -> Result<FirstPass, QueryError> {
    let size = size_of_all(engine, request, &sets[..1]).await?;
    let counting = count_values(&engine.dispatcher, request, &sets[0], size.sample(), &[]);
    let mut services = Vec::new();
    let (mut selected, mut others) = try_join(counting, count_others(engine, request, &sets, size, baseline)).await?;
    if *baseline == Baseline::Services && (selected.lines > 0 || size.sample().is_some()) {
        services = match size.sample() {
            Some(_) => services::of(query, &count_services(engine, request, &sets[0], &selected).await?),
            None => services::of(query, &selected),
        };
        sets.push(lines_of_services(&engine.dispatcher, request, query, &services, &sets[0]).await?);
        others = count_others(engine, request, &sets, size, baseline).await?;
    }
    if others.needs_whole_selection {
        selected = count_values(&engine.dispatcher, request, &sets[0], None, &[]).await?;
    }
    let is_selection_sampled = size.sample().is_some() && !others.needs_whole_selection;
    let is_sampled = is_selection_sampled || others.is_sampled;
    let sides = merge_sides(&engine.dispatcher, selected, others, baseline).await?;
    Ok(FirstPass { sets, sides, services, is_sampled, is_selection_sampled })
}

/// Counts the `unsure` candidates exactly. `known` has their lines on the selected side, if that needs no new count.
/// Returns the numbers of all lines.
pub(super) async fn second_pass(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    sets: &[LineSet],
    baseline: &Baseline,
    found: &mut Candidates,
    known: Option<ValueCounts>,
) -> Result<Lines, QueryError> {
    let unsure = std::mem::take(&mut found.unsure);
    let mut only = unsure.clone();
    // An empty list would ask for all values.
    only.extend(unsure.is_empty().then(|| (SERVICE_NAME_LABEL.to_owned(), String::new())));
    let only = &only;
    let counting = async {
        match known {
            Some(counts) => Ok(counts),
            None => count_values(dispatcher, request, &sets[0], None, only).await,
        }
    };
    let (selected, counts) = try_join(counting, count_sets(dispatcher, request, &sets[1..], None, only)).await?;
    let others = Others { counts, overlap: baseline.includes_selection(), ..Others::default() };
    let again = merge_sides(dispatcher, selected, others, baseline).await?;
    found.add_parsers(&again);
    for (field, value) in unsure {
        found.exact.push(ValueLines { lines: again.bounds(&field, &value)[0], field, value });
    }
    Ok(again.totals())
}

/// Counts all values of the baseline, whose `sets` follow the `selected` lines.
async fn count_others(
    engine: &Engine,
    request: &RequestContext,
    sets: &[LineSet],
    selected: Size,
    baseline: &Baseline,
) -> Result<Others, QueryError> {
    let (overlap, first, others) = (baseline.includes_selection(), &sets[0], &sets[1..]);
    let all = size_of_all(engine, request, others).await?;
    let own = if overlap { all.without(selected) } else { all };
    let sample = own.sample().and(all.sample());
    // The errors of two samples would drown a baseline that is the smaller part of all lines.
    let is_minor = selected.sample().is_some() && (sample.is_none() || own.lines < selected.lines);
    if let ([whole], true) = (others, overlap && is_minor) {
        let (selected, log) = (first.log.clone(), whole.log.clone());
        let complement = engine
            .dispatcher
            .work(move || Ok(if own.lines == 0 { Some(Vec::new()) } else { complement::of(&selected, &log) }));
        if let Some(queries) = complement.await? {
            let sets: Vec<LineSet> = queries.into_iter().map(|log| LineSet { log, ..*whole }).collect();
            let counts = count_sets(&engine.dispatcher, request, &sets, own.sample(), &[]).await?;
            return Ok(Others { counts, overlap: false, is_sampled: true, ..Others::default() });
        }
        // Without those queries, only complete counts can be subtracted.
        let counts = count_sets(&engine.dispatcher, request, others, None, &[]).await?;
        return Ok(Others { counts, overlap, is_sampled: false, needs_whole_selection: true });
    }
    let counts = count_sets(&engine.dispatcher, request, others, sample, &[]).await?;
    Ok(Others { counts, overlap, is_sampled: sample.is_some(), ..Others::default() })
}

/// Counts the lines of each service in `set`, since its `sample` may lack some.
async fn count_services(
    engine: &Engine,
    request: &RequestContext,
    set: &LineSet,
    sample: &ValueCounts,
) -> Result<ValueCounts, QueryError> {
    let request = request.with_own_read_limit().with_series_max(COUNTED_SERVICES_MAX);
    let series = count_lines_by(engine, &request, &set.log, set.range, &format!(" by ({SERVICE_NAME_LABEL}) ")).await?;
    let seen = sample.fields().find(|(name, _)| *name == SERVICE_NAME_LABEL);
    let mut field = FieldCounts::new(Count::default(), seen.map_or(0, |(_, field)| field.parsers), 0);
    let mut counts = ValueCounts::default();
    for series in series {
        let lines = series.samples.first().map_or(0, |(_, lines)| *lines as u64);
        counts.lines += lines;
        field
            .values
            .extend(series.labels.get(SERVICE_NAME_LABEL).map(|name| (name.into(), Count { lines, missed: 0 })));
    }
    counts.insert(SERVICE_NAME_LABEL, field);
    Ok(counts)
}

/// Returns the lines of `query` together with the others of their `services`, if the tenant's limits allow that query.
async fn lines_of_services(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    query: &LogExpr,
    services: &[String],
    &LineSet { range, is_deep, .. }: &LineSet,
) -> Result<LineSet, QueryError> {
    let (query, services, limits) = (query.clone(), services.to_vec(), request.limits.clone());
    let building = dispatcher.work(move || {
        let log = services::all_lines(&query, &services)?;
        check::query(&Expr::Log(log.clone()), &limits)?;
        Ok(log)
    });
    let log = building.await?;
    check_size(dispatcher, request, vec![inspect::log_selection(&log, range.0.0, range.1.0)]).await?;
    Ok(LineSet { log, range, is_deep })
}

async fn size_of_all(engine: &Engine, request: &RequestContext, sets: &[LineSet]) -> Result<Size, QueryError> {
    matching_size(engine, request, &sets.iter().map(|set| (&set.log, set.range)).collect::<Vec<_>>()).await
}

async fn count_sets(
    dispatcher: &Dispatcher,
    request: &RequestContext,
    sets: &[LineSet],
    sample: Option<SampleRatio>,
    only: &[(String, String)],
) -> Result<Vec<ValueCounts>, QueryError> {
    try_join_all(sets.iter().map(|set| count_values(dispatcher, request, set, sample, only))).await
}

/// Merges the counts of the baseline's sets.
async fn merge_sides(
    dispatcher: &Dispatcher,
    selected: ValueCounts,
    others: Others,
    baseline: &Baseline,
) -> Result<Sides, QueryError> {
    let (has_baseline, is_over_time) = (*baseline != Baseline::None, !baseline.includes_selection());
    dispatcher
        .work(move || {
            let mut all = ValueCounts::default();
            others.counts.into_iter().for_each(|set| all.merge(set));
            Ok(Sides { selected, others: has_baseline.then_some(all), overlap: others.overlap, is_over_time })
        })
        .await
}
