//! Merges the usage of each past day into one table, and applies retention and delete requests to it. See
//! `docs/format/usage.md`.

mod erasure;
mod stored_values;

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore};
use skald_catalog::keys;
use skald_model::{Labels, TenantId, TimeRange, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_runtime::blocking;
use skald_usage::{DAY_HOURS, DayObjects, HOUR_NS, Table, first_day_of_refusals};

use self::erasure::Eraser;
use super::context::Context;
use crate::{error::CompactError, rules::Rules, schedule::Schedule};

const INTERVAL: Duration = Duration::from_hours(1);

/// Time after the end of a day in which gateways may still overwrite its increments.
const SETTLING: Duration = Duration::from_hours(2);

/// Keeps `usage/` and `refusals/` small.
pub(crate) struct UsageJob {
    schedule: Schedule,
    /// The days that this process has read. They are read again only if their objects or their retention change.
    seen: BTreeMap<u32, Seen>,
    eraser: Eraser,
    /// The trusted time of the last run.
    last_run: Timestamp,
}

struct Seen {
    objects: DayObjects,
    /// The tenants that still have single streams.
    tenants: Vec<(TenantId, Expiry)>,
}

/// The progress of a tenant's retention through a day.
#[derive(PartialEq, Eq)]
struct Expiry {
    /// The fingerprint of the rules.
    rules: u64,
    periods_passed: usize,
    is_cut_off: bool,
}

impl Expiry {
    fn of(rules: &Rules, tenant: &TenantId, day: u32) -> Self {
        let (_, end) = times_of(day);
        let retention = rules.retention(tenant);
        Self {
            rules: retention.fingerprint(),
            periods_passed: retention.horizons(rules.now()).filter(|horizon| *horizon >= end).count(),
            is_cut_off: rules.cutoff(tenant) >= end,
        }
    }
}

impl UsageJob {
    pub(crate) fn new() -> Self {
        Self {
            schedule: Schedule::every(INTERVAL),
            seen: BTreeMap::new(),
            eraser: Eraser::default(),
            last_run: Timestamp::MIN,
        }
    }

    /// Brings all settled days up to date, if that is due or `forced`.
    pub(crate) async fn run(&mut self, context: &mut Context, forced: bool) -> Result<(), CompactError> {
        let now = context.time.last().trusted;
        if !forced && !self.schedule.is_due(context.clock.now()) && !self.eraser.is_due(self.last_run, now) {
            return Ok(());
        }
        self.schedule.restart(context.clock.now());
        self.last_run = now;
        let refusals = delete_old_refusals(&**context.state.catalog().store(), now).await;
        self.eraser.follow(context).await?;
        let mut days = list(&**context.state.catalog().store(), keys::USAGE_PREFIX).await?;
        context.begin_job().await;
        let rules = context.rules();
        days.retain(|day, _| self.eraser.settles_at(*day) <= rules.now());
        self.seen.retain(|day, seen| {
            let is_current = |(tenant, expiry): &(TenantId, Expiry)| *expiry == Expiry::of(&rules, tenant, *day);
            days.get(day) == Some(&seen.objects) && seen.tenants.iter().all(is_current)
        });
        let mut outcome = refusals.map_err(CompactError::from);
        let mut postponed = Vec::new();
        for (day, objects) in days {
            let is_single = objects.counted().count() + objects.replaced.len() == 1;
            if self.seen.contains_key(&day) || (is_single && !context.config.retention_enabled) {
                continue;
            }
            let _memory = context.rewriter.reserve_memory().await;
            // A day that always fails must not hold up the later ones.
            match update(context, &rules, day, objects).await {
                Ok(seen) => _ = self.seen.insert(day, seen),
                Err(error) if error.is_not_served() => {
                    tracing::warn!(%error, "cannot read a day's usage table; its update will be retried");
                    postponed.push(day);
                }
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => outcome = Err(error),
            }
        }
        Box::pin(self.eraser.run(context, &rules, &postponed)).await?;
        outcome
    }
}

/// Deletes the refusals from before yesterday. They are too short-lived to need merges, retention or erasure.
async fn delete_old_refusals(store: &dyn BlobStore, now: Timestamp) -> Result<(), BlobError> {
    let is_old =
        |key: &String| keys::parse_refusals_key(key).is_some_and(|(day, _)| day < first_day_of_refusals(now.0));
    let listed = store.list(keys::REFUSALS_PREFIX, None, usize::MAX).await?;
    let old: Vec<String> = listed.into_iter().map(|meta| meta.key).filter(is_old).collect();
    if old.is_empty() { Ok(()) } else { store.delete(&old).await }
}

/// Merges the `objects` of `day` and applies retention, unless that changes nothing.
async fn update(context: &Context, rules: &Rules, day: u32, mut objects: DayObjects) -> Result<Seen, CompactError> {
    let store = &**context.state.catalog().store();
    let bytes_max = Table::bytes_max(context.rewriter.memory_limit());
    let mut table = Table::default();
    let mut contained = Vec::new();
    if let Some(id) = objects.merged {
        let encoded = store.get(&keys::usage_key(day, id)).await?;
        contained = Table::contained(&encoded);
        // Without its list, any increment might count twice.
        if !add(&mut table, (day, id), encoded, bytes_max).await? {
            return Ok(Seen { objects, tenants: Vec::new() });
        }
        objects.exclude(&contained);
    }
    let mut tables = usize::from(objects.merged.is_some());
    for &id in &objects.increments {
        let encoded = store.get(&keys::usage_key(day, id)).await?;
        if add(&mut table, (day, id), encoded, bytes_max).await? {
            contained.push(id);
            tables += 1;
        }
    }
    let job_rules = rules.clone();
    let job = blocking(move || {
        let has_expired = expire(&mut table, &job_rules, day);
        let encoded = (has_expired || tables > 1).then(|| table.encode_merged(&contained));
        (encoded, table.tenants_with_streams())
    });
    let (encoded, tenants) = job.await.map_err(|_| CompactError::Stopping)?;
    if let Some(encoded) = encoded {
        // If another compactor was faster, its table counts, and this round fails.
        store.create(&keys::usage_key(day, objects.next_generation()), encoded.into()).await?;
        objects = delete_replaced(store, day).await?;
    } else if !objects.replaced.is_empty() {
        objects = delete_replaced(store, day).await?;
    }
    let tenants = tenants.into_iter().map(|tenant| (tenant.clone(), Expiry::of(rules, &tenant, day)));
    Ok(Seen { objects, tenants: tenants.collect() })
}

/// Adds an `encoded` table to `table`. Returns false if it is damaged, or of a newer version.
async fn add(table: &mut Table, (day, id): (u32, u64), encoded: Bytes, bytes_max: usize) -> Result<bool, CompactError> {
    let mut sum = std::mem::take(table);
    let job = blocking(move || {
        let added = Table::decode(&encoded, |_| true).map(|part| sum.merge(part, 0));
        sum.shrink_to(bytes_max);
        (sum, added.is_some())
    });
    let (sum, is_added) = job.await.map_err(|_| CompactError::Stopping)?;
    *table = sum;
    if !is_added {
        tracing::warn!(
            object = keys::usage_key(day, id),
            "cannot decode a usage table; leaving it unchanged, and usage reports may lack its counts"
        );
    }
    Ok(is_added)
}

/// Reduces the streams that have expired for all of `day`. Returns true if that changes the table.
fn expire(table: &mut Table, rules: &Rules, day: u32) -> bool {
    let mut is_changed = false;
    for tenant in table.tenants_with_streams() {
        is_changed |= table.expire(&tenant, has_expired(rules, &tenant, day));
    }
    is_changed
}

/// Returns a test for the streams of `tenant` that have expired for all of `day`.
fn has_expired(rules: &Rules, tenant: &TenantId, day: u32) -> impl Fn(&Labels) -> bool {
    let times = times_of(day);
    let whole_day = TimeSet::from(times);
    let visible = Visible::new(rules.retention(tenant), rules.now(), Vec::new()).cut_off(rules.cutoff(tenant));
    move |labels| visible.hiding(labels, times).expired == whole_day
}

/// Deletes what the highest generation replaces, and returns the other objects. The day is listed anew, because a slow
/// compactor may have created a generation that no longer counts.
async fn delete_replaced(store: &dyn BlobStore, day: u32) -> Result<DayObjects, BlobError> {
    let mut objects = list(store, &keys::usage_prefix(day)).await?.remove(&day).unwrap_or_default();
    if let Some(id) = objects.merged {
        objects.exclude(&Table::contained(&store.get(&keys::usage_key(day, id)).await?));
    }
    let replaced: Vec<String> = objects.replaced.drain(..).map(|id| keys::usage_key(day, id)).collect();
    store.delete(&replaced).await?;
    Ok(objects)
}

async fn list(store: &dyn BlobStore, prefix: &str) -> Result<BTreeMap<u32, DayObjects>, BlobError> {
    let listed = store.list(prefix, None, usize::MAX).await?;
    Ok(DayObjects::by_day(listed.iter().filter_map(|meta| keys::parse_usage_key(&meta.key))))
}

fn times_of(day: u32) -> TimeRange {
    let start = |day: i64| Timestamp(day.saturating_mul(DAY_HOURS * HOUR_NS));
    (start(day.into()), start(i64::from(day) + 1))
}
