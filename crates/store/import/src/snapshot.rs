//! Skald's sections of one day at one moment, and the windows and runs that imported rows join.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use futures::{StreamExt, TryStreamExt, stream};
use skald_catalog::{Catalog, Content, DayShape, DeleteRequest, Entry, LogObject, MergePolicy, WINDOW_NS, keys};
use skald_copies::Identity;
use skald_model::{CommitVector, TenantId, TimeRange, Timestamp, Writer};
use skald_retention::Retention;
use skald_segment::{Level, SectionKey};

use crate::{append::deletes_applied, context::Context, error::Result, part::day_range, retry::retry};

/// Logs read concurrently.
const LOG_READS_MAX: usize = 8;

/// The catalog and the unfolded logs, as far as they concern one day.
pub(crate) struct Snapshot {
    day: TimeRange,
    content: Arc<Content>,
    /// The delete requests of the root, and those that it has dropped.
    requests: Vec<DeleteRequest>,
    unfolded: HashMap<TenantId, Vec<Entry>>,
}

/// A tenant's window that imported rows are written to.
pub(crate) struct Target {
    pub(crate) key: SectionKey,
    /// The run that all packs add to. Counts rely on a run having no duplicates, so each commit must prove that it has
    /// been compared with all rows of the window. `None`: each pack starts a run of its own and needs no proof.
    pub(crate) shared_run: Option<u128>,
    /// The snapshot's sections that overlap the window. New rows are compared with them.
    pub(crate) existing: Vec<Entry>,
    /// The rule for comparing with pushed rows.
    pub(crate) identity: Identity,
    /// The log positions of the tenant's day that the snapshot covers.
    pub(crate) compared: Arc<CommitVector>,
    /// Skald's finished delete requests that overlap the window. Nothing else would remove their rows any more.
    pub(crate) finished_deletes: Vec<DeleteRequest>,
    /// Number up to which Skald's delete requests are applied.
    pub(crate) deletes_applied: u64,
    /// Skald's configured retention for the tenant, which gives its sections their classes.
    pub(crate) retention: Retention,
}

impl Target {
    pub(crate) fn times(&self) -> TimeRange {
        (self.key.window_start, self.key.window_start.saturating_add(self.key.window_len as i64))
    }

    /// Returns true for a finished request that may delete rows of this window.
    pub(crate) fn must_apply(&self, request: &DeleteRequest) -> bool {
        let (from, to) = self.times();
        request.tenant == self.key.tenant && !request.is_pending() && request.overlaps(from, to.saturating_sub(1))
    }
}

impl Snapshot {
    /// Reads the unfolded logs above `content`.
    pub(crate) async fn take(
        catalog: &Catalog,
        content: Arc<Content>,
        requests: Vec<DeleteRequest>,
        day: i64,
    ) -> Result<Self> {
        let (day, root) = (day_range(day), content.root().clone());
        let writers = retry(async || catalog.writers().await).await?;
        let open_logs = writers.iter().filter(|writer| !root.ended.contains(*writer));
        let reads = open_logs.map(|writer| read_log(catalog, writer, root.consumed.get(writer), day));
        let mut unfolded: HashMap<_, Vec<_>> = HashMap::new();
        for entry in stream::iter(reads).buffered(LOG_READS_MAX).try_concat().await? {
            unfolded.entry(entry.tenant().clone()).or_default().push(entry);
        }
        Ok(Self { day, content, requests, unfolded })
    }

    /// The windows of a tenant's day, newest first. `bytes` is the uncompressed size of the `streams` to import.
    pub(crate) fn targets(
        &self,
        context: &Context,
        tenant: &TenantId,
        bytes: u64,
        streams: u64,
        share_runs: bool,
    ) -> Result<Vec<Arc<Target>>> {
        let ((start, end), root) = (self.day, self.content.root());
        let mut entries: Vec<&Entry> = self.content.find(tenant, start..end).collect();
        // Compactors treat a day as one window as soon as one section does, which must not happen while it is open.
        let policy = MergePolicy::default();
        let is_settled = |end: Timestamp| end.later_by(policy.promote_grace) <= context.now();
        let day_ns = end.0 - start.0;
        let shape =
            DayShape { windows: (day_ns / WINDOW_NS) as u64, raw_bytes: bytes, streams, streams_of_windows: streams };
        let is_one_window = match entries.is_empty() {
            true => {
                shape.suits_one_window(start, context.now(), &policy)
                    && bytes <= context.settings.budgets.day_window_bytes
            }
            false => entries.iter().any(|entry| entry.section.key.window_len == day_ns as u64),
        };
        let window_ns = if is_one_window { day_ns } else { WINDOW_NS };

        entries.extend(self.unfolded.get(tenant).into_iter().flatten());
        let mut compared = CommitVector::new();
        entries.iter().for_each(|entry| compared.merge(&entry.section.sources));
        let (compared, retention) = (Arc::new(compared), context.destination.configured_retention(tenant)?);
        let deletes_applied = deletes_applied(root, tenant);
        let identity = Identity::new(context.destination.limits.for_tenant(tenant));

        let target = |number: i64| {
            let from = start.saturating_add(number * window_ns);
            let to = from.saturating_add(window_ns);
            let shard = context.destination.catalog.shard();
            let key = SectionKey { shard, tenant: tenant.clone(), window_start: from, window_len: window_ns as u64 };
            let overlapping = entries.iter().filter(|entry| entry.section.overlaps(from, to));
            let existing: Vec<Entry> = overlapping.map(|&entry| entry.clone()).collect();
            // A recent window receives folds all the time, so a proof would rarely hold.
            let shared_run = (share_runs && is_settled(to))
                .then(|| largest_run(&existing, &key).unwrap_or_else(|| context.new_id()));
            let (compared, retention, finished_deletes) = (compared.clone(), retention.clone(), Vec::new());
            let identity = identity.clone();
            let mut target =
                Target { key, shared_run, existing, identity, compared, finished_deletes, deletes_applied, retention };
            target.finished_deletes =
                self.requests.iter().filter(|request| target.must_apply(request)).cloned().collect();
            Arc::new(target)
        };
        Ok((0..day_ns / window_ns).rev().map(target).collect())
    }
}

/// The folded run with the most bytes in the window `key`. Joining it saves the compactors a merge.
fn largest_run(entries: &[Entry], key: &SectionKey) -> Option<u128> {
    let mut runs: BTreeMap<u128, u64> = BTreeMap::new();
    for Entry { section, .. } in entries {
        if section.key == *key && section.level >= Level::FOLDED {
            *runs.entry(section.run_id).or_default() += section.stored_bytes;
        }
    }
    runs.into_iter().max_by_key(|&(_, bytes)| bytes).map(|(run, _)| run)
}

/// The sections with rows of `day` in the flushed objects of `writer` above `consumed`.
async fn read_log(catalog: &Catalog, writer: &Writer, consumed: u64, (from, to): TimeRange) -> Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for sequence in consumed + 1.. {
        let object = retry(async || catalog.log_object(writer, sequence).await).await?;
        let Some(LogObject::Flushed(directory)) = object else { break };
        let key: Arc<str> = keys::log_key(writer, sequence).into();
        for section in directory.sections.iter().filter(|section| section.overlaps(from, to)) {
            let mut entry = Entry::new(key.clone(), section.clone());
            entry.section.sources.raise(writer, sequence);
            entries.push(entry);
        }
    }
    Ok(entries)
}
