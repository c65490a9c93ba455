//! Usage of tenants. Distributors and frontends have no access to the bucket, so a gateway stores what they count.
//!
//! A gateway writes increments of its own, and overwrites the last one while that is cheap. So writers never conflict,
//! and a repeated write counts nothing twice. A compactor merges the increments of a day once it is over.
//!
//! `refusals` serves a second kind of table, which is stored in the same way.

mod refusals;
mod tables;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::{
    metrics::{family::Family, gauge::Gauge},
    registry::Registry,
};
use skald_blob::{BlobError, BlobStore};
use skald_catalog::keys;
use skald_runtime::{Clock, blocking};
use skald_usage::{DayObjects, Kind, Table, first_day_of_refusals};
use skald_wire::{RpcError, api::UsageApi, pb};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::service::IndexGateway;
use tables::DailyTables;

/// Interval between writes, and so the time whose counts a crash loses.
const SAVE_INTERVAL: Duration = Duration::from_mins(1);

/// Time for which a bucket that is down may delay a shutdown.
const LAST_SAVE_TIMEOUT: Duration = Duration::from_secs(5);

const KEYS_PER_LIST: usize = 1000;

/// An update of the gauge of stored bytes walks the catalog. The pause after it is this many times as long, within
/// these bounds.
const PAUSE_FACTOR: u32 = 500;
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_hours(1);

type TenantGauges = Family<[(&'static str, String); 1], Gauge>;

/// Records and serves usage.
pub struct UsageService {
    gateway: Arc<IndexGateway>,
    store: Arc<dyn BlobStore>,
    clock: Clock,
    usage: Arc<Mutex<DailyTables>>,
    refusals: Arc<Mutex<DailyTables>>,
    refusal_bytes_max: usize,
    refusal_reads: Semaphore,
    stored_bytes: TenantGauges,
}

impl UsageService {
    /// Creates the service for a process with `memory_limit` bytes. `clock` is the wall clock.
    pub fn new(
        gateway: Arc<IndexGateway>,
        store: Arc<dyn BlobStore>,
        clock: Clock,
        memory_limit: u64,
        registry: &mut Registry,
    ) -> Arc<Self> {
        let stored_bytes = TenantGauges::default();
        registry.register("skald_tenant_stored_bytes", "Size of a tenant's lines in the bucket", stored_bytes.clone());
        Arc::new(Self {
            gateway,
            store,
            clock,
            stored_bytes,
            usage: Arc::new(Mutex::new(DailyTables::new(Kind::Usage, memory_limit))),
            refusals: Arc::new(Mutex::new(DailyTables::new(Kind::Refusals, memory_limit))),
            refusal_bytes_max: Kind::Refusals.table_bytes_max(memory_limit),
            refusal_reads: Semaphore::new(refusals::READS_MAX),
        })
    }

    /// Writes the counts to the bucket at intervals, and once more after `shutdown`.
    pub async fn run(self: Arc<Self>, shutdown: CancellationToken) {
        let saving = async {
            loop {
                sleep(SAVE_INTERVAL).await;
                if let Err(error) = self.save().await {
                    tracing::warn!(
                        %error,
                        "cannot save the counts of usage and refusals to the object store; retrying later"
                    );
                }
            }
        };
        shutdown.run_until_cancelled(futures::future::join(saving, self.measure())).await;
        let closing = async {
            self.with_tables(Kind::Usage, DailyTables::close).await?;
            self.with_tables(Kind::Refusals, DailyTables::close).await?;
            self.save().await
        };
        if !matches!(timeout(LAST_SAVE_TIMEOUT, closing).await, Ok(Ok(()))) {
            tracing::warn!(
                "cannot save the latest counts of usage and refusals to the object store at shutdown; they are lost, \
                 but no log lines are"
            );
        }
    }

    async fn measure(&self) {
        self.gateway.opened().await;
        loop {
            let started = Instant::now();
            match self.gateway.stored(pb::StoredRequest::default()).await {
                Ok(tenants) => {
                    self.stored_bytes.clear();
                    for stored in tenants {
                        self.stored_bytes.get_or_create(&[("tenant", stored.tenant)]).set(stored.bytes as i64);
                    }
                }
                Err(error) => tracing::debug!(%error, "the stored bytes of tenants are unknown"),
            }
            sleep((started.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    }

    async fn save(&self) -> Result<(), RpcError> {
        let first_day = first_day_of_refusals(self.clock.now_ns());
        self.with_tables(Kind::Refusals, move |tables| tables.forget_before(first_day)).await?;
        let usage = self.save_kind(Kind::Usage, keys::usage_key).await;
        usage.and(self.save_kind(Kind::Refusals, keys::refusals_key).await)
    }

    async fn save_kind(&self, kind: Kind, key_of: fn(u32, u64) -> String) -> Result<(), RpcError> {
        for unsaved in self.with_tables(kind, DailyTables::begin_save).await? {
            let key = key_of(unsaved.day, unsaved.id);
            self.store.put(&key, unsaved.encoded.into()).await.map_err(unavailable)?;
            self.with_tables(kind, move |tables| tables.mark_saved(unsaved.day, unsaved.batches)).await?;
        }
        Ok(())
    }

    /// Runs `work` on the blocking pool, because a table may have many megabytes.
    async fn with_tables<T: Send + 'static>(
        &self,
        kind: Kind,
        work: impl FnOnce(&mut DailyTables) -> T + Send + 'static,
    ) -> Result<T, RpcError> {
        let tables = Arc::clone(match kind {
            Kind::Usage => &self.usage,
            Kind::Refusals => &self.refusals,
        });
        on_blocking_pool(move || work(&mut tables.lock())).await
    }
}

#[async_trait]
impl UsageApi for UsageService {
    async fn stored(&self, request: pb::StoredRequest) -> Result<Vec<pb::TenantStored>, RpcError> {
        self.gateway.stored(request).await
    }

    async fn record(&self, batch: pb::UsageBatch) -> Result<(), RpcError> {
        let now_ns = self.clock.now_ns();
        let pb::UsageBatch { id, table, refusals } = batch;
        let (kind, encoded) = if refusals.is_empty() { (Kind::Usage, table) } else { (Kind::Refusals, refusals) };
        self.with_tables(kind, move |tables| tables.record(id, &encoded, now_ns)).await?
    }

    async fn list(&self, days: pb::UsageDays) -> Result<Vec<pb::UsageObject>, RpcError> {
        let mut found: BTreeSet<(u32, u64)> = self.with_tables(Kind::Usage, |tables| tables.objects()).await?;
        let mut after = days.first.checked_sub(1).map(|day| keys::usage_key(day, u64::MAX));
        loop {
            let listed = self.store.list(keys::USAGE_PREFIX, after.as_deref(), KEYS_PER_LIST).await;
            let listed = listed.map_err(unavailable)?;
            found.extend(listed.iter().filter_map(|meta| keys::parse_usage_key(&meta.key)));
            match listed.get(KEYS_PER_LIST - 1) {
                Some(last) if last.key < keys::usage_key(days.last, u64::MAX) => after = Some(last.key.clone()),
                _ => break,
            }
        }
        found.retain(|(day, _)| (days.first..=days.last).contains(day));
        let mut counted = Vec::new();
        for (day, mut objects) in DayObjects::by_day(found) {
            if let Some(id) = objects.merged
                && !objects.increments.is_empty()
            {
                let encoded = self.store.get(&keys::usage_key(day, id)).await.map_err(unavailable)?;
                objects.exclude(&Table::contained(&encoded));
            }
            counted.extend(objects.counted().map(|id| pb::UsageObject { day, id }));
        }
        Ok(counted)
    }

    async fn read(&self, object: pb::UsageObject) -> Result<pb::UsageTable, RpcError> {
        let encoded = match self.with_tables(Kind::Usage, move |tables| tables.encoded(object.day, object.id)).await? {
            Some(encoded) => encoded.into(),
            None => self.store.get(&keys::usage_key(object.day, object.id)).await.map_err(unavailable)?,
        };
        Ok(pb::UsageTable { encoded })
    }

    async fn refusals(&self, request: pb::RefusalsRequest) -> Result<pb::RefusalTables, RpcError> {
        self.read_refusals(request.tenants).await
    }
}

async fn on_blocking_pool<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, RpcError> {
    blocking(work).await.map_err(|error| RpcError::Internal(error.to_string()))
}

fn unavailable(error: BlobError) -> RpcError {
    RpcError::Unavailable(error.to_string())
}
