//! Delete requests: what they mean leaves the catalog once their cancel period is over.
//!
//! Queries hide these rows from the moment on at which the request was made, folds and merges drop them
//! in passing; this step takes care of sections that nothing else would touch. A section's streams say
//! whether it can hold such rows at all. Those that do are written anew, or dropped where a request means
//! every row.

pub(crate) mod dead_sections;

use std::{collections::HashMap, time::Duration};

use skald_catalog::{Change, DeleteChange, DeleteRequest, Entry, EntryKey};
use skald_model::Timestamp;
use skald_retention::Deletion;
use skald_segment::SectionIndex;

use crate::{
    error::CompactError,
    indexes::{INDEXES_MAX, ask_indexes},
    jobs::delete::dead_sections::Searched,
    jobs::expire::alone,
    rewrite::Group,
    rules::Removed,
    summary::FoldSummary,
    worker::Worker,
};

/// Finished requests are shown this long, and at most so many.
const RECORD_AGE: Duration = Duration::from_secs(30 * 86_400);
const RECORDS_MAX: usize = 200;

/// What a compactor remembers of delete requests between rounds.
#[derive(Default)]
pub(crate) struct Purge {
    last_round: Option<Duration>,
    /// Sections that hold nothing of requests up to this number, though they were written before these.
    clean: HashMap<EntryKey, u64>,
    pub(crate) searched: Searched,
    /// Up to which request nothing is left in any section.
    through: u64,
}

/// What is to become of a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// No request means any of its streams.
    Clean,
    /// This request means all its rows.
    All(u64),
    /// Some rows may be meant.
    Some,
}

/// What the streams of a section say of the requests that may concern it.
fn verdict(entry: &Entry, index: &SectionIndex, requests: &[DeleteRequest]) -> Result<Verdict, CompactError> {
    let mut verdict = Verdict::Clean;
    for request in requests {
        let deletion = Deletion::new(&request.query, request.from, request.through)?;
        let mut streams = index.streams().iter().map(|stream| deletion.matches(&stream.labels));
        if deletion.takes_all(entry.section.tmin, entry.section.tmax) && streams.clone().all(|matches| matches) {
            return Ok(Verdict::All(request.number));
        }
        if streams.any(|matches| matches) {
            verdict = Verdict::Some;
        }
    }
    Ok(verdict)
}

impl Worker {
    /// Removes what due requests mean, one job at a time, if a round is due or `now`; `None` when nothing is
    /// left to do.
    pub(crate) async fn purge(&mut self, now: bool) -> Result<Option<FoldSummary>, CompactError> {
        let clock = self.clock.now();
        // As soon as a request is due: merges would leave what it means in objects that stay.
        let fresh = self.rules().due().iter().any(|request| request.number > self.purge.through);
        let due = now || fresh || self.is_due(self.purge.last_round, self.config.retention_interval);
        let base = self.base();
        if base.root().deletes.is_empty() || !due {
            return Ok(None);
        }
        self.bucket_time = Timestamp::from_millis(self.catalog.store_time_ms().await?);
        let rules = self.rules();
        let mut concerned: Vec<(&Entry, Vec<DeleteRequest>)> = Vec::new();
        for entry in base.entries() {
            let clean = self.purge.clean.get(&entry.key()).copied().unwrap_or_default().max(entry.deletes);
            let concerns = |r: &&DeleteRequest| {
                r.tenant == *entry.tenant() && r.number > clean && r.overlaps(entry.section.tmin, entry.section.tmax)
            };
            let requests: Vec<DeleteRequest> = rules.due().iter().filter(concerns).cloned().collect();
            if !requests.is_empty() {
                concerned.push((entry, requests));
            }
        }
        if concerned.is_empty() {
            self.purge.last_round = Some(clock);
            self.purge.through = rules.due().iter().map(|request| request.number).max().unwrap_or_default();
            self.purge.clean.retain(|key, _| base.contains(key));
            return self.finish_requests(rules.due()).await;
        }
        concerned.truncate(INDEXES_MAX);
        let (mut removed, mut removed_rows, mut groups) = (Vec::new(), Removed::default(), Vec::<Group>::new());
        let mut bytes = 0;
        let verdicts =
            ask_indexes(self.catalog.store(), &concerned, |entry, due, index| verdict(entry, index, due)).await?;
        for ((entry, _), verdict) in concerned.into_iter().zip(verdicts) {
            // Writing a damaged section anew settles what becomes of it.
            match verdict.unwrap_or(Verdict::Some) {
                Verdict::Clean => {
                    self.purge.clean.insert(entry.key(), rules.applied(entry.tenant()));
                }
                Verdict::All(number) => {
                    removed_rows.add(number, 1, entry.section.rows);
                    removed.push(entry.key());
                }
                Verdict::Some
                    if groups.is_empty() || bytes + entry.section.stored_bytes <= self.config.merge.job_bytes_max =>
                {
                    bytes += entry.section.stored_bytes;
                    groups.push(alone(entry));
                    removed.push(entry.key());
                }
                Verdict::Some => {}
            }
        }
        if removed.is_empty() {
            return Ok(Some(FoldSummary::default()));
        }
        let change = Change { removed, deletes: removed_rows.changes(), ..Change::default() };
        let written = self.write_and_commit(groups, change, self.bucket_time).await?;
        let mut summary = FoldSummary { purges: written.commits(), ..written };
        summary.deleted_rows += removed_rows.rows();
        self.metrics.count(&summary);
        let (committed, generation) = (summary.is_committed(), summary.generation);
        tracing::info!(committed, generation, rows = summary.deleted_rows, "deleted by request");
        Ok(Some(summary))
    }

    /// Finishes requests of which nothing is left, and forgets old ones. Rows that were pushed before a
    /// request may still come out of an ingester or wait for a fold: until they cannot any more it goes on
    /// hiding them.
    async fn finish_requests(&mut self, due: &[DeleteRequest]) -> Result<Option<FoldSummary>, CompactError> {
        let now = self.bucket_time;
        let waits = |request: &DeleteRequest| {
            let mut sections =
                self.view().tail().filter_map(|(_, _, object)| object).flat_map(|o| &o.directory.sections);
            sections.any(|s| s.key.tenant == request.tenant && request.overlaps(s.tmin, s.tmax))
        };
        let settled = |request: &&DeleteRequest| {
            request.created_at <= now.earlier_by(self.config.delete_settle) && !waits(request)
        };
        let done: Vec<DeleteRequest> = due.iter().filter(settled).cloned().collect();
        if let Some(moved) = self.unearth(&done).await? {
            return Ok(Some(moved));
        }
        let finish = |request: &DeleteRequest| DeleteChange::Finish { number: request.number, at: now };
        let mut deletes: Vec<DeleteChange> = done.iter().map(finish).collect();
        let base = self.base();
        let mut records: Vec<_> =
            base.root().deletes.iter().filter_map(|r| r.finished_at.map(|at| (at, r.number))).collect();
        records.sort_unstable();
        let kept = records.len().saturating_sub(RECORDS_MAX);
        let old = records.iter().enumerate().filter(|(i, (at, _))| *i < kept || *at < now.earlier_by(RECORD_AGE));
        deletes.extend(old.map(|(_, (_, number))| DeleteChange::Forget(*number)));
        if deletes.is_empty() {
            return Ok(None);
        }
        let committed = self.commit(&base, Change { deletes, ..Change::default() }).await?;
        for request in done.iter().filter(|_| committed) {
            let DeleteRequest { number, tenant, query, sections, rows, .. } = request;
            tracing::info!(number, %tenant, query, sections, rows, "delete request is done");
        }
        let summary =
            FoldSummary { generation: self.generation(), purges: u64::from(committed), ..FoldSummary::default() };
        Ok(Some(summary))
    }
}
