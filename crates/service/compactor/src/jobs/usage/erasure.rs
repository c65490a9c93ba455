//! Applies processed delete requests to usage: the label values that only erased streams had are demoted.
//!
//! Each day's table names candidates. Those of many days are then [looked up](super::stored_values) together, and each
//! table is written without the values that no line has any more.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use skald_catalog::{DeleteId, DeleteLedger, DeleteRequest, keys};
use skald_logql::Matcher;
use skald_model::{CommitVector, TenantId, Timestamp};
use skald_runtime::blocking;
use skald_usage::{DAY_HOURS, DayObjects, Erasure, HOUR_NS, LabelValues, Table};

use super::{SETTLING, delete_replaced, has_expired, list, stored_values::StoredValues, times_of};
use crate::{error::CompactError, jobs::context::Context, rules::Rules};

/// Time by which the timestamp of a line may be ahead of its arrival, or its count behind.
const SKEW: Duration = Duration::from_hours(1);

/// The day on which a request was processed settles at most this much later, to be erased within 24 hours.
const DELAY_MAX: Duration = Duration::from_mins(23 * 60 + 30);

/// Time after the end of such a day that gateways still get for their last write.
const SETTLING_MIN: Duration = Duration::from_mins(15);

/// Memory of a candidate beside its text.
const CANDIDATE_BYTES: usize = 128;

/// A processed delete request.
struct Processed {
    id: DeleteId,
    request: DeleteRequest,
    at: Timestamp,
    matchers: Vec<Matcher>,
    has_filters: bool,
}

impl Processed {
    /// Usage goes by arrival, and a line may arrive on any day after that of its timestamp.
    fn concerns(&self, day: u32) -> bool {
        let (start, end) = times_of(day);
        self.request.from < end.later_by(SKEW) && start <= self.at.later_by(SKEW)
    }

    fn on(&self, day: u32) -> Erasure<'_> {
        let (start, end) = times_of(day);
        let overlaps = self.request.from < end && start <= self.request.through;
        Erasure { matchers: &self.matchers, takes_whole_streams: overlaps && !self.has_filters }
    }
}

/// A table that may name erased streams.
struct Affected {
    day: u32,
    id: u64,
    next_generation: u64,
    /// The list of the next generation, with the marks of the requests.
    contained: Vec<u64>,
    candidates: Vec<(TenantId, LabelValues)>,
}

impl Affected {
    /// The time before which a line must lie to have been counted on this day.
    fn lines_end(&self) -> Timestamp {
        times_of(self.day).1.later_by(SKEW)
    }

    fn memory_bytes(&self) -> usize {
        let values = self.candidates.iter().flat_map(|(_, values)| values.iter());
        values.map(|(_, value)| CANDIDATE_BYTES + value.len()).sum()
    }
}

/// Erases label values from the settled days.
#[derive(Default)]
pub(super) struct Eraser {
    ledger: DeleteLedger,
    /// The processed requests.
    requests: Vec<DeleteRequest>,
    /// The requests and days of the last run that succeeded. They need not be compared again.
    checked_requests: Arc<BTreeSet<DeleteId>>,
    checked_days: BTreeMap<u32, DayObjects>,
}

impl Eraser {
    /// Finds the processed requests. Pending ones may yet be cancelled, or only hide their lines.
    pub(super) async fn follow(&mut self, context: &Context) -> Result<(), CompactError> {
        let root = context.state.view().root();
        if !context.config.retention_enabled || root.delete_history == Default::default() {
            return Ok(());
        }
        self.ledger.follow(context.state.catalog(), root).await?;
        let applied = self.ledger.in_force(root).into_iter().filter(|delete| delete.is_applied());
        self.requests = applied.map(|delete| delete.request).collect();
        Ok(())
    }

    /// Returns the time from which the objects of `day` may be replaced.
    pub(super) fn settles_at(&self, day: u32) -> Timestamp {
        let (start, end) = times_of(day);
        let finishes = self.requests.iter().filter_map(|request| request.finished_at);
        let first = finishes.filter(|at| *at >= start).min().unwrap_or(end);
        first.later_by(DELAY_MAX).clamp(end.later_by(SETTLING_MIN), end.later_by(SETTLING))
    }

    /// Returns true if yesterday has settled since the last run, and a request may wait for it.
    pub(super) fn is_due(&self, last_run: Timestamp, now: Timestamp) -> bool {
        let Ok(yesterday) = u32::try_from(now.0 / HOUR_NS / DAY_HOURS - 1) else { return false };
        let settled = self.settles_at(yesterday);
        !self.requests.is_empty() && last_run < settled && settled <= now
    }

    /// Applies the requests to the days that lack them, except the `postponed` ones, which may not be merged.
    pub(super) async fn run(
        &mut self,
        context: &mut Context,
        rules: &Rules,
        postponed: &[u32],
    ) -> Result<(), CompactError> {
        if self.requests.is_empty() {
            return Ok(());
        }
        let mut days = list(&**context.state.catalog().store(), keys::USAGE_PREFIX).await?;
        days.retain(|day, _| self.settles_at(*day) <= rules.now() && !postponed.contains(day));
        let ids: BTreeSet<DeleteId> = self.requests.iter().map(DeleteRequest::id).collect();
        if ids == *self.checked_requests && days == self.checked_days {
            return Ok(());
        }
        let requests = self.compile(context).await?;
        let bytes_max = Table::bytes_max(context.rewriter.memory_limit());
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut unchecked = Vec::new();
        for (&day, objects) in &days {
            let is_unchanged = self.checked_days.get(&day) == Some(objects);
            let checked = if is_unchanged { self.checked_requests.clone() } else { Arc::default() };
            let review = Review { day, rules: rules.clone(), requests: requests.clone(), checked };
            let affected = match review.run(context, objects).await {
                Err(error) if error.is_not_served() => {
                    unchecked.push(day);
                    None
                }
                affected => affected?,
            };
            let Some(affected) = affected else { continue };
            bytes += affected.memory_bytes();
            batch.push(affected);
            if bytes > bytes_max {
                erase(context, std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        erase(context, batch).await?;
        self.checked_requests = Arc::new(ids);
        days.retain(|day, _| !unchecked.contains(day));
        self.checked_days = days;
        Ok(())
    }

    async fn compile(&self, context: &Context) -> Result<Arc<[Processed]>, CompactError> {
        let mut processed = Vec::new();
        // One by one, because only the selectors are kept, and the ledger has every request that was ever made.
        for request in &self.requests {
            let compiled = context.deletions.compile(std::slice::from_ref(request)).await?;
            processed.extend(compiled.iter().zip(request.finished_at).map(|(deletion, at)| Processed {
                id: request.id(),
                request: request.clone(),
                at,
                matchers: deletion.matchers().to_vec(),
                has_filters: deletion.has_stages(),
            }));
        }
        Ok(processed.into())
    }
}

/// The comparison of one day's table with the requests.
#[derive(Clone)]
struct Review {
    day: u32,
    rules: Rules,
    requests: Arc<[Processed]>,
    checked: Arc<BTreeSet<DeleteId>>,
}

impl Review {
    /// Returns the day's table, if it has candidates.
    async fn run(&self, context: &Context, objects: &DayObjects) -> Result<Option<Affected>, CompactError> {
        if self.concerning().all(|request| self.checked.contains(&request.id)) {
            return Ok(None);
        }
        let _memory = context.rewriter.reserve_memory().await;
        // The day has been merged, so at most one of its objects is readable.
        for id in objects.merged.map_or_else(|| objects.increments.clone(), |id| vec![id]) {
            let encoded = context.state.catalog().store().get(&keys::usage_key(self.day, id)).await?;
            let contained = if objects.merged.is_some() { Table::contained(&encoded) } else { vec![id] };
            let next_generation = objects.next_generation();
            let affected = Affected { day: self.day, id, next_generation, contained, candidates: Vec::new() };
            let review = self.clone();
            let job = blocking(move || review.add_candidates(affected, &encoded));
            if let Some(affected) = job.await.map_err(CompactError::from_blocking)? {
                return Ok(Some(affected));
            }
        }
        Ok(None)
    }

    fn concerning(&self) -> impl Iterator<Item = &Processed> {
        self.requests.iter().filter(|request| request.concerns(self.day))
    }

    fn add_candidates(&self, mut affected: Affected, encoded: &Bytes) -> Option<Affected> {
        let tenants: BTreeSet<&TenantId> = self.concerning().map(|it| &it.request.tenant).collect();
        let table = Table::decode(encoded, |tenant| tenants.contains(tenant))?;
        let listed: BTreeSet<u64> = affected.contained.iter().copied().collect();
        for tenant in tenants {
            let mark = table.marks(tenant);
            let own = || self.concerning().filter(|it| it.request.tenant == *tenant);
            let unmarked = || own().filter(|request| !listed.contains(&mark(request.id.0)));
            let new = unmarked().filter(|request| !self.checked.contains(&request.id));
            let new: Vec<_> = new.map(|request| request.on(self.day)).collect();
            let all: Vec<_> = own().map(|request| request.on(self.day)).collect();
            let candidates = table.candidates(tenant, &new, &all, has_expired(&self.rules, tenant, self.day));
            if !candidates.is_empty() {
                affected.contained.extend(unmarked().map(|request| mark(request.id.0)));
                affected.candidates.push((tenant.clone(), candidates));
            }
        }
        (!affected.candidates.is_empty()).then_some(affected)
    }
}

/// Looks up the candidates of `batch`, and replaces its tables.
async fn erase(context: &mut Context, batch: Vec<Affected>) -> Result<(), CompactError> {
    if batch.is_empty() {
        return Ok(());
    }
    // The remaining lines of a stream may still wait for a fold.
    Box::pin(context.state.observe(&context.division, &CommitVector::default(), true)).await?;
    let mut stored = BTreeMap::<TenantId, StoredValues>::new();
    for affected in &batch {
        for (tenant, values) in &affected.candidates {
            stored.entry(tenant.clone()).or_default().ask_for(values, affected.lines_end());
        }
        tokio::task::yield_now().await;
    }
    for (tenant, values) in &mut stored {
        values.look_up(context, tenant).await?;
    }
    let stored = Arc::new(stored);
    let store = &**context.state.catalog().store();
    for affected in batch {
        let _memory = context.rewriter.reserve_memory().await;
        let Affected { day, id, next_generation, .. } = affected;
        let encoded = store.get(&keys::usage_key(day, id)).await?;
        let stored = stored.clone();
        let job = blocking(move || rewrite(affected, &encoded, &stored));
        let Some(encoded) = job.await.map_err(CompactError::from_blocking)? else { continue };
        store.create(&keys::usage_key(day, next_generation), encoded.into()).await?;
        delete_replaced(store, day).await?;
    }
    Ok(())
}

/// Returns the next generation of an `encoded` table. Its marks are needed even if every candidate still has lines:
/// once these have expired, they would look erased.
fn rewrite(affected: Affected, encoded: &[u8], stored: &BTreeMap<TenantId, StoredValues>) -> Option<Vec<u8>> {
    let mut table = Table::decode(encoded, |_| true)?;
    let end = affected.lines_end();
    for (tenant, mut values) in affected.candidates {
        values.retain(|name, value| !stored[&tenant].has_line_before((name, value), end));
        table.erase(&tenant, &values);
    }
    Some(table.encode_merged(&affected.contained))
}
