//! Applies delete requests: removes the matching rows from the catalog once the cancel period is over.
//!
//! Queries hide these rows as soon as the request is made, and folds and merges drop them in passing. This job handles
//! the sections that nothing else would rewrite. A section's streams show whether it can hold matching rows. If so it
//! is rewritten, or dropped if a request matches every row.
//!
//! Each compactor rewrites the sections of its own days. The leader looks at all, and finishes a request once none is
//! left.

mod awaited;
mod dead_sections;
mod ledger;

use std::{collections::HashMap, sync::Arc, time::Duration};

use skald_catalog::{Change, Content, DeleteChange, DeleteRequest, Entry, EntryKey, View};
use skald_model::Timestamp;
use skald_retention::{Covered, Deletion};
use skald_segment::{SectionEntry, SectionIndex};

use self::{awaited::Awaited, dead_sections::DeadSections};
use super::context::Context;
use crate::{
    config::CompactorConfig,
    error::CompactError,
    indexes::{INDEXES_MAX, map_indexes},
    neighbours::Neighbours,
    rewrite::Group,
    rules::Removed,
    schedule::Schedule,
    summary::FoldSummary,
};

/// Finished requests stay listed for this long, and at most [`RECORDS_MAX`] of them. The ledger keeps all.
const RECORD_AGE: Duration = Duration::from_hours(30 * 24);
const RECORDS_MAX: usize = 200;

/// Retention intervals without progress after which the leader takes over the sections of others.
const TAKEOVER_INTERVALS: u32 = 6;

/// Applies delete requests.
pub(crate) struct DeleteJob {
    schedule: Schedule,
    /// Per section, the request number up to which it holds no matching rows, although it predates those requests.
    /// This says nothing about failed requests.
    clean: HashMap<EntryKey, u64>,
    awaited: Awaited,
    dead_sections: DeadSections,
    /// Number of the last request that has been applied to every section.
    applied_through: u64,
}

/// Effect of the delete requests on a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effect {
    /// No request matches any of its streams.
    Clean,
    /// This request matches all its rows.
    All(u64),
    /// Some rows may match.
    Some,
}

/// Matches `requests` against the streams of a section. `compiled` has them by number.
fn effect(
    entry: &Entry,
    index: &SectionIndex,
    requests: &[DeleteRequest],
    compiled: &HashMap<u64, Deletion>,
) -> Effect {
    let mut effect = Effect::Clean;
    for request in requests {
        let deletion = &compiled[&request.number];
        let mut streams = index.streams().iter().map(|stream| deletion.covers(&stream.labels(), entry.section.times()));
        if streams.clone().all(|covered| covered == Covered::All) {
            return Effect::All(request.number);
        }
        if streams.any(|covered| covered != Covered::None) {
            effect = Effect::Some;
        }
    }
    effect
}

impl DeleteJob {
    pub(crate) fn new(config: &CompactorConfig) -> Self {
        Self {
            schedule: Schedule::every(config.retention_interval),
            clean: HashMap::new(),
            awaited: Awaited::default(),
            dead_sections: DeadSections::default(),
            applied_through: 0,
        }
    }

    /// Runs one job for the due requests, if a round is due or `forced`. Returns `None` if nothing is left to do.
    pub(crate) async fn run(
        &mut self,
        context: &mut Context,
        neighbours: &Neighbours,
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        context.follow_deletes().await?;
        // A bucket that is too full for a record must still be freed. The root keeps the request meanwhile.
        if context.division.is_leader
            && let Err(error) = ledger::reconcile(context).await
        {
            tracing::warn!(
                %error,
                "cannot update the record of delete requests in the object store; the catalog keeps the requests, and \
                 the update will be retried"
            );
        }
        let failed: Vec<_> = context.rules().failed().map(DeleteRequest::id).collect();
        if context.deletions.retain(&failed) {
            self.clean.clear();
        }
        let started = context.clock.now();
        // Run as soon as a request is due. Otherwise merges would leave its rows behind in dead sections.
        let newly_due = context.rules().due().iter().any(|request| request.number > self.applied_through);
        let due = forced || newly_due || self.schedule.is_due(context.clock.now());
        let base = context.state.content();
        if base.root().deletes.is_empty() || !due {
            return Ok(None);
        }
        context.refresh_bucket_time().await?;
        let rules = context.rules();
        let mut affected = self.affected_sections(&base, rules.due());
        affected.retain(|(entry, _)| context.division.is_leader || context.division.owns_day(&entry.section.key));
        self.awaited.update(&base, started, context.config.retention_interval.saturating_mul(TAKEOVER_INTERVALS));
        // A request that concerns a damaged or awaited section stays pending, and so keeps hiding its rows.
        let damaged = context.state.damaged_objects();
        let blocked = affected.extract_if(.., |(entry, _)| {
            damaged.contains(&*entry.object) || (!self.rewrites(context, entry) && self.awaited.contains(&entry.key()))
        });
        let blocked: Vec<u64> = blocked.flat_map(|(_, requests)| requests).map(|request| request.number).collect();
        if affected.is_empty() {
            self.schedule.restart(started);
            self.applied_through = rules.due().iter().map(|request| request.number).max().unwrap_or_default();
            self.clean.retain(|key, _| base.contains(key));
            self.awaited.rest();
            if !context.division.is_leader {
                return Ok(None);
            }
            let applied: Vec<_> = rules.due().iter().filter(|due| !blocked.contains(&due.number)).cloned().collect();
            return self.finish_requests(context, neighbours, &base, &applied, forced).await;
        }
        affected.truncate(INDEXES_MAX);
        let (mut removed, mut removed_rows, mut groups) = (Vec::new(), Removed::default(), Vec::<Group>::new());
        let mut bytes = 0;
        let compiled = context.deletions.compile(rules.due()).await?;
        let compiled: HashMap<u64, Deletion> = rules.due().iter().map(|request| request.number).zip(compiled).collect();
        let effects =
            map_indexes(context.state.catalog().store(), context.rewriter.memory(), &affected, |entry, due, index| {
                Ok(effect(entry, index, due, &compiled))
            })
            .await?;
        drop(compiled);
        for ((entry, _), effect) in affected.into_iter().zip(effects) {
            // The index is damaged. The rewrite fails, and so has the object healed.
            match effect.unwrap_or(Effect::Some) {
                Effect::Clean => {
                    self.clean.insert(entry.key(), rules.attempted(entry.tenant()));
                }
                _ if !self.rewrites(context, entry) => self.awaited.insert(entry.key()),
                Effect::All(number) => {
                    removed_rows.add(number, 1, entry.section.rows);
                    removed.push(entry.key());
                }
                Effect::Some
                    if groups.is_empty()
                        || bytes + entry.section.stored_bytes <= context.config.merge.job_bytes_max =>
                {
                    bytes += entry.section.stored_bytes;
                    groups.push(Group::single(entry));
                    removed.push(entry.key());
                }
                Effect::Some => {}
            }
        }
        if removed.is_empty() {
            return Ok(Some(FoldSummary::default()));
        }
        let change = Change { removed, deletes: removed_rows.changes(), ..Change::default() };
        let (written, added) = context.replace(groups, change, context.bucket_time).await?;
        // The new entries cannot record requests above a failed one, and would be rewritten for them without end.
        if written.is_committed() && rules.failed().next().is_some() {
            self.clean.extend(added.iter().map(|key| (key.clone(), rules.attempted(&key.tenant))));
        }
        let mut summary = FoldSummary { purges: written.commits(), ..written };
        summary.deleted_rows += removed_rows.rows();
        context.metrics.count(&summary);
        let (committed, generation) = (summary.is_committed(), summary.generation);
        tracing::info!(committed, generation, rows = summary.deleted_rows, "deleted by request");
        Ok(Some(summary))
    }

    fn rewrites(&self, context: &Context, entry: &Entry) -> bool {
        context.division.owns_day(&entry.section.key) || self.awaited.is_overdue()
    }

    /// Returns the sections that may hold rows of `due` requests, each with the requests not yet applied to it.
    fn affected_sections<'a>(
        &self,
        content: &'a Content,
        due: &[DeleteRequest],
    ) -> Vec<(&'a Entry, Vec<DeleteRequest>)> {
        let mut affected = Vec::new();
        for entry in content.entries() {
            let applied = self.clean.get(&entry.key()).copied().unwrap_or_default().max(entry.deletes);
            let requests: Vec<DeleteRequest> = due
                .iter()
                .filter(|request| request.tenant == *entry.tenant() && request.number > applied)
                .filter(|request| request.overlaps(entry.section.tmin, entry.section.tmax))
                .cloned()
                .collect();
            if !requests.is_empty() {
                affected.push((entry, requests));
            }
        }
        affected
    }

    /// Finishes the requests that have no rows left in `base`, and drops old finished ones.
    ///
    /// Rows pushed before a request may still be in an ingester or wait for a fold. The request stays pending, and
    /// keeps hiding them, until that is no longer possible.
    async fn finish_requests(
        &mut self,
        context: &mut Context,
        neighbours: &Neighbours,
        base: &Arc<Content>,
        due: &[DeleteRequest],
        forced: bool,
    ) -> Result<Option<FoldSummary>, CompactError> {
        let now = context.bucket_time;
        let settled_before = now.earlier_by(context.config.delete_settle);
        let time = context.now();
        let mut done: Vec<_> = due.iter().filter(|request| time.created(request) <= settled_before).cloned().collect();
        if !done.is_empty() {
            Box::pin(context.state.observe(&context.division, &neighbours.watermarks(), forced)).await?;
            done.retain(|request| !overlaps_unfolded(context.state.view(), request));
        }
        if let Some(moved) = self.dead_sections.evacuate(context, &done).await? {
            return Ok(Some(moved));
        }
        let mut deletes: Vec<DeleteChange> =
            done.iter().map(|request| DeleteChange::Finish { number: request.number, at: now }).collect();
        let recorded = base.root().deletes.iter().filter(|request| context.deletes.has_finished(request.id()));
        deletes.extend(old_records(recorded, now).map(DeleteChange::Forget));
        if deletes.is_empty() {
            return Ok(None);
        }
        let change = Change { deletes, ..Change::default() };
        let committed = context.state.commit_if(base, &change, &|newest| are_still_done(&done, base, newest)).await?;
        if committed {
            for request in &done {
                let DeleteRequest { number, tenant, sections, rows, .. } = request;
                tracing::info!(number, %tenant, request_id = request.api_id(), sections, rows, "delete request is done");
            }
        }
        let summary = FoldSummary {
            generation: context.state.generation(),
            purges: u64::from(committed),
            ..FoldSummary::default()
        };
        Ok(Some(summary))
    }
}

/// Whether the `requests`, which have no rows in `base`, have none in `newest` either.
fn are_still_done(requests: &[DeleteRequest], base: &Content, newest: &Content) -> bool {
    let mut new = newest.entries_beyond(base).filter(|entry| !base.contains(&entry.key()));
    newest.root().spares_output_of(base.root())
        && newest.root().deletes == base.root().deletes
        && !new.any(|entry| {
            requests.iter().any(|request| request.number > entry.deletes && concerns(request, &entry.section))
        })
}

fn concerns(request: &DeleteRequest, section: &SectionEntry) -> bool {
    section.key.tenant == request.tenant && request.overlaps(section.tmin, section.tmax)
}

/// Whether an unfolded section may hold rows of `request`.
fn overlaps_unfolded(view: &View, request: &DeleteRequest) -> bool {
    let mut sections =
        view.unfolded().filter_map(|(_, _, object)| object).flat_map(|object| &object.directory.sections);
    sections.any(|section| concerns(request, section))
}

/// Numbers of the finished requests that exceed [`RECORD_AGE`] or [`RECORDS_MAX`], oldest first.
fn old_records<'a>(requests: impl Iterator<Item = &'a DeleteRequest>, now: Timestamp) -> impl Iterator<Item = u64> {
    let mut finished: Vec<_> = requests.filter_map(|request| Some((request.finished_at?, request.number))).collect();
    finished.sort_unstable();
    let excess = finished.len().saturating_sub(RECORDS_MAX);
    let too_old = finished.partition_point(|(finished_at, _)| *finished_at < now.earlier_by(RECORD_AGE));
    finished.into_iter().take(excess.max(too_old)).map(|(_, number)| number)
}
