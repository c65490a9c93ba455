//! State that all stages of an import share.

use std::{
    collections::{HashMap, HashSet},
    fmt::Display,
    sync::atomic::{AtomicU64, Ordering},
};

use parking_lot::Mutex;
use skald_loki_bucket::{ChunkRef, LokiDelete};
use skald_model::{TenantId, Timestamp};
use skald_retention::Retention;
use xxhash_rust::xxh3::{xxh3_128, xxh3_128_with_seed};

use crate::{
    error::Result,
    report::{Event, Observer},
    settings::{Destination, Settings},
    sort::Sorter,
    source::{Client, Source},
};

/// Damaged objects that are remembered so that each is reported once. Further ones may be reported repeatedly.
const REPORTED_MAX: usize = 1 << 18;

pub(crate) struct Context {
    pub(crate) source: Source,
    pub(crate) client: Client,
    pub(crate) destination: Destination,
    pub(crate) settings: Settings,
    /// Loki's delete requests by tenant.
    pub(crate) loki_deletes: HashMap<String, Vec<LokiDelete>>,
    observer: Observer,
    ids_drawn: AtomicU64,
    /// Hashes of the keys of the damaged objects.
    reported: Mutex<HashSet<u128>>,
}

impl Context {
    /// Reads Loki's delete requests.
    pub(crate) async fn open(
        source: Source,
        destination: Destination,
        settings: Settings,
        observer: Observer,
    ) -> Result<Self> {
        let client = Client::default();
        let loki_deletes = source.read_deletes(&client).await?;
        let (ids_drawn, reported) = Default::default();
        Ok(Self { source, client, destination, settings, loki_deletes, observer, ids_drawn, reported })
    }

    pub(crate) fn now(&self) -> Timestamp {
        Timestamp(self.destination.clock.now_ns())
    }

    /// A number that no other call or process returns.
    pub(crate) fn new_id(&self) -> u128 {
        xxh3_128_with_seed(&self.destination.seed.to_le_bytes(), self.ids_drawn.fetch_add(1, Ordering::Relaxed))
    }

    pub(crate) fn sorter(&self) -> Sorter {
        Sorter::new(&self.settings.temp_dir, self.settings.budgets.sort_bytes)
    }

    pub(crate) fn loki_retention(&self, tenant: &TenantId) -> Result<Retention> {
        crate::settings::as_written(self.source.retention.as_ref(), tenant)
    }

    pub(crate) fn emit(&self, event: Event) {
        (self.observer)(event);
    }

    pub(crate) fn report_damage(&self, key: &str, reason: impl Display) {
        let (hash, mut reported) = (xxh3_128(key.as_bytes()), self.reported.lock());
        if reported.contains(&hash) {
            return;
        }
        if reported.len() < REPORTED_MAX {
            reported.insert(hash);
        }
        drop(reported);
        self.emit(Event::Damaged { key: key.to_owned(), reason: reason.to_string() });
    }

    pub(crate) fn report_damaged_chunk(&self, tenant: &TenantId, chunk: &ChunkRef, reason: impl Display) {
        self.report_damage(&self.source.key(tenant, chunk), reason);
    }
}
