//! One outcome from those that a task had for each tenant. Pure, and heavy.

use std::{collections::BTreeSet, hash::Hasher, sync::Arc};

use skald_logql::LogEntries;
use skald_model::Direction;
use skald_wire::{
    labels_to_bytes,
    pb::{self, query_task::Task, task_outcome::Outcome},
};
use xxhash_rust::xxh3::Xxh3;

use crate::{
    error::{QueryError, unexpected},
    merge::{label_set, log_entries},
    scope::Rewritten,
    tenant_label::{ORIGINAL, TENANT, TenantLabel},
};

/// One tenant's outcome, with the query that it was asked, if the task has one.
type Part = (Option<Arc<Rewritten>>, Outcome);

/// Makes a task that asks for the values of a label ask for what one tenant knows of them.
pub(crate) fn ask_for_labels(task: &mut Task) {
    if let Task::Streams(pb::Selection { labels: Some(wanted), .. }) = task {
        match wanted.name.as_str() {
            // Any name shows that the tenant has streams.
            TENANT => wanted.name.clear(),
            ORIGINAL => TENANT.clone_into(&mut wanted.name),
            _ => {}
        }
    }
}

/// The outcome of `task` over the tenants of `parts`, which may be none.
pub(crate) fn join(task: &Task, parts: Vec<Part>) -> Result<Outcome, QueryError> {
    if let Some(shards) = shards(&parts) {
        return Ok(Outcome::Shards(shards));
    }
    // The query and the outcome of each tenant, all of one kind.
    macro_rules! all {
        ($kind:ident) => {
            parts.into_iter().map(|part| match part {
                (query, Outcome::$kind(outcome)) => Ok((query, outcome)),
                _ => Err(unexpected()),
            })
        };
    }
    match task {
        Task::Log(task) => {
            let mut all = Vec::new();
            for part in all!(Log) {
                let (query, outcome) = part?;
                let mut entries = log_entries(&outcome)?;
                let label = label_of(&query)?;
                entries.relabel(|labels| label.put_on(labels));
                // A field of a line must not pass for the tenant.
                entries.rename(TENANT, "__tenant_id___extracted");
                all.push(entries);
            }
            let direction = if task.backward { Direction::Backward } else { Direction::Forward };
            let mut entries = LogEntries::interleave(all, direction);
            entries.truncate(usize::try_from(task.limit).unwrap_or(usize::MAX));
            Ok(Outcome::Log(pb::LogOutcome { entries: entries.encode().into() }))
        }
        Task::Metric(_) | Task::Leaf(_) => {
            let mut sum = None;
            for part in all!(Metric) {
                let (query, outcome) = part?;
                sum = Some(add_series(sum, label_of(&query)?, outcome)?);
            }
            Ok(Outcome::Metric(sum.unwrap_or_default()))
        }
        Task::Streams(selection) => {
            let mut sum = pb::StreamsOutcome::default();
            for part in all!(Streams) {
                let (query, outcome) = part?;
                add_streams(&mut sum, selection, label_of(&query)?, outcome)?;
            }
            Ok(Outcome::Streams(sum))
        }
        Task::Survey(_) => {
            let mut sum = pb::SurveyOutcome::default();
            for part in all!(Survey) {
                add_survey(&mut sum, part?.1);
            }
            Ok(Outcome::Survey(sum))
        }
        Task::Freshness(_) => {
            let (mut fingerprints, mut rows_in_memory) = (Xxh3::new(), false);
            for part in all!(Freshness) {
                let (_, outcome) = part?;
                fingerprints.write_u64(outcome.fingerprint);
                rows_in_memory |= outcome.rows_in_memory;
            }
            Ok(Outcome::Freshness(pb::FreshnessOutcome { fingerprint: fingerprints.digest(), rows_in_memory }))
        }
    }
}

fn label_of(query: &Option<Arc<Rewritten>>) -> Result<&TenantLabel, QueryError> {
    query.as_ref().and_then(|query| query.label.as_ref()).ok_or_else(unexpected)
}

/// A task that is too large for one tenant is divided for all. Any tenant's ranges cover all streams there can be.
fn shards(parts: &[Part]) -> Option<pb::ShardsOutcome> {
    let all = parts.iter().filter_map(|(_, outcome)| match outcome {
        Outcome::Shards(shards) => Some(shards),
        _ => None,
    });
    all.max_by_key(|shards| (shards.streams.len(), shards.bytes)).cloned()
}

/// Series that lose the tenant's label may then be equal; they are merged like those of shards.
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
    selection: &pb::Selection,
    label: &TenantLabel,
    more: pb::StreamsOutcome,
) -> Result<(), QueryError> {
    sum.chunks += more.chunks;
    for stream in more.streams {
        let labels = labels_to_bytes(&label.put_on(&label_set(&stream.labels)?));
        sum.streams.push(pb::StreamUse { labels, ..stream });
    }
    match selection.labels.as_ref().map(|wanted| wanted.name.as_str()) {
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

/// Fields of one name and counts of one step may then be there twice, as they are among parts of the time.
fn add_survey(sum: &mut pb::SurveyOutcome, more: pb::SurveyOutcome) {
    let pb::SurveyOutcome { sampled, stored_bytes, fields, examples, counts } = more;
    sum.sampled |= sampled;
    sum.stored_bytes += stored_bytes;
    sum.fields.extend(fields);
    sum.examples.extend(examples);
    sum.counts.resize_with(sum.counts.len().max(counts.len()), Default::default);
    for (sum, more) in sum.counts.iter_mut().zip(counts) {
        sum.steps.extend(more.steps);
        sum.lines.extend(more.lines);
    }
}
