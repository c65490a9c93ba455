//! Joins the outputs of one task for several tenants. Pure and CPU-bound.

use std::{collections::BTreeSet, sync::Arc};

use skald_logql_engine::LogEntries;
use skald_wire::{
    labels_to_bytes, pb,
    task::{Listing, LogTask, TooLarge},
};

use super::{output::Limited, totals};
use crate::{
    error::{QueryError, unexpected_outcome},
    merge::{label_set, log_entries},
    request::{ORIGINAL, Rewritten, TENANT, TenantLabel},
};

/// Output of a task for one tenant, with the rewritten query if the task has one.
pub(crate) type TenantOutput<T> = (Option<Arc<Rewritten>>, T);

/// Translates a listing of a multi-tenant request into the listing to request from each tenant.
pub(crate) fn listing_per_tenant(listing: &Listing) -> Listing {
    match listing.label_name() {
        // Any label name proves that the tenant has streams.
        Some(TENANT) => Listing::LabelNames,
        Some(ORIGINAL) => Listing::LabelValues(TENANT.to_owned()),
        _ => listing.clone(),
    }
}

/// Joins the outputs with `join`, unless the task is too large for some tenant. Then it is divided for all tenants,
/// which works because the shards of any tenant cover all possible streams.
pub(crate) fn limited<T>(
    parts: Vec<TenantOutput<Limited<T>>>,
    join: impl FnOnce(Vec<TenantOutput<T>>) -> Result<T, QueryError>,
) -> Result<Limited<T>, QueryError> {
    let mut complete = Vec::new();
    let mut too_large = Vec::new();
    for (query, output) in parts {
        match output {
            Limited::Complete(output) => complete.push((query, output)),
            Limited::TooLarge(size) => too_large.push(size),
        }
    }
    let largest = too_large.into_iter().max_by_key(|size| match size {
        TooLarge::Shards(shards) | TooLarge::LongPages { shards, .. } => (shards.len(), 0),
        TooLarge::Bytes(bytes) => (0, *bytes),
    });
    match largest {
        Some(largest) => Ok(Limited::TooLarge(largest)),
        None => join(complete).map(Limited::Complete),
    }
}

pub(crate) fn logs(task: &LogTask, parts: Vec<TenantOutput<pb::LogOutcome>>) -> Result<pb::LogOutcome, QueryError> {
    let mut all = Vec::new();
    for (query, outcome) in parts {
        let mut entries = log_entries(&outcome)?;
        let label = label_of(&query)?;
        entries.relabel(|labels| label.put_on(labels));
        // A field of a line must not be mistaken for the tenant label.
        entries.rename(TENANT, &skald_logql::label_names::renamed(TENANT));
        all.push(entries);
    }
    let mut entries = LogEntries::interleave(all, task.direction);
    entries.truncate(usize::try_from(task.limit).unwrap_or(usize::MAX));
    Ok(pb::LogOutcome { entries: entries.encode().into(), next_hash: None })
}

pub(crate) fn metrics(parts: Vec<TenantOutput<pb::MetricOutcome>>) -> Result<pb::MetricOutcome, QueryError> {
    let mut sum = None;
    for (query, outcome) in parts {
        sum = Some(add_series(sum, label_of(&query)?, outcome)?);
    }
    Ok(sum.unwrap_or_default())
}

pub(crate) fn streams(
    listing: &Listing,
    parts: Vec<TenantOutput<pb::StreamsOutcome>>,
) -> Result<pb::StreamsOutcome, QueryError> {
    let mut sum = pb::StreamsOutcome { has_all_values: true, ..Default::default() };
    for (query, outcome) in parts {
        add_streams(&mut sum, listing, label_of(&query)?, outcome)?;
    }
    Ok(sum)
}

pub(crate) fn surveys(parts: Vec<TenantOutput<pb::SurveyOutcome>>) -> pb::SurveyOutcome {
    let mut sum = pb::SurveyOutcome::default();
    for (_, outcome) in parts {
        add_survey(&mut sum, outcome);
    }
    sum
}

fn label_of(query: &Option<Arc<Rewritten>>) -> Result<&TenantLabel, QueryError> {
    query.as_ref().and_then(|query| query.label.as_ref()).ok_or_else(unexpected_outcome)
}

/// Adds one tenant's series. Series without the tenant label may now be equal, and are later merged like those of
/// shards.
fn add_series(
    sum: Option<pb::MetricOutcome>,
    label: &TenantLabel,
    mut more: pb::MetricOutcome,
) -> Result<pb::MetricOutcome, QueryError> {
    for series in &mut more.series {
        series.labels = labels_to_bytes(&label.put_on(&label_set(&series.labels)?));
    }
    let Some(mut sum) = sum else { return Ok(more) };
    if !label.is_absence {
        sum.series.append(&mut more.series);
        return Ok(sum);
    }
    let absent: BTreeSet<i64> = more.series.into_iter().flat_map(|series| series.timestamps_ms).collect();
    for series in &mut sum.series {
        series.timestamps_ms.retain(|time| absent.contains(time));
        // All values are 1.
        series.values.truncate(series.timestamps_ms.len());
    }
    sum.series.retain(|series| !series.values.is_empty());
    Ok(sum)
}

fn add_streams(
    sum: &mut pb::StreamsOutcome,
    listing: &Listing,
    label: &TenantLabel,
    more: pb::StreamsOutcome,
) -> Result<(), QueryError> {
    sum.chunks += more.chunks;
    sum.is_cut |= more.is_cut;
    sum.has_all_values &= more.has_all_values;
    if *listing == Listing::Totals {
        let more = totals::of_tenant(label.value.as_deref().unwrap_or_default(), more);
        totals::add(sum.totals.get_or_insert_default(), more);
        return Ok(());
    }
    for stream in more.streams {
        let labels = labels_to_bytes(&label.put_on(&label_set(&stream.labels)?));
        sum.streams.push(pb::StreamUse { labels, ..stream });
    }
    if !more.values.is_empty() {
        sum.values.push(pb::ValuesOfLabel { name: TENANT.to_owned(), values: Vec::from_iter(label.value.clone()) });
    }
    for pb::ValuesOfLabel { name, values } in more.values {
        sum.values.push(pb::ValuesOfLabel { name: if name == TENANT { ORIGINAL.to_owned() } else { name }, values });
    }
    match listing.label_name() {
        _ if more.labels.is_empty() => {}
        Some("") => {
            let names = more.labels.into_iter().map(|name| if name == TENANT { ORIGINAL.to_owned() } else { name });
            sum.labels.extend(names.chain([TENANT.to_owned()]));
        }
        Some(TENANT) => sum.labels.extend(label.value.clone()),
        _ => sum.labels.extend(more.labels),
    }
    Ok(())
}

/// Adds one tenant's survey. A field or step may now appear twice, as it can across time splits.
fn add_survey(sum: &mut pb::SurveyOutcome, more: pb::SurveyOutcome) {
    let pb::SurveyOutcome { sampled, stored_bytes, fields, examples, counts, values, words } = more;
    sum.sampled |= sampled;
    sum.stored_bytes += stored_bytes;
    sum.fields.extend(fields);
    sum.examples.extend(examples);
    sum.values.extend(values);
    sum.words.extend(words);
    sum.counts.resize_with(sum.counts.len().max(counts.len()), Default::default);
    for (sum, more) in sum.counts.iter_mut().zip(counts) {
        sum.steps.extend(more.steps);
        sum.lines.extend(more.lines);
    }
}
