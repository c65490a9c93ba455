//! Adds up the tables of refusals that all gateways have written, see `docs/format/refusals.md`.

use std::{collections::BTreeSet, sync::Arc};

use skald_blob::BlobError;
use skald_catalog::keys;
use skald_model::TenantId;
use skald_usage::{DayObjects, Kind, Table, first_day_of_refusals};
use skald_wire::{RpcError, pb};

use super::{UsageService, on_blocking_pool, unavailable};

/// Requests that are served at the same time. Each holds up to two tables.
pub(super) const READS_MAX: usize = 2;

impl UsageService {
    /// Returns the refusals of `tenants`, or of all if there are none.
    pub(super) async fn read_refusals(&self, tenants: Vec<String>) -> Result<pb::RefusalTables, RpcError> {
        let _permit = self.refusal_reads.acquire().await.expect("the semaphore is never closed");
        let tenants = Arc::new(BTreeSet::from_iter(tenants));
        let first_day = first_day_of_refusals(self.clock.now_ns());
        let mut found = self.with_tables(Kind::Refusals, |tables| tables.objects()).await?;
        let listed = self.store.list(keys::REFUSALS_PREFIX, None, usize::MAX).await.map_err(unavailable)?;
        found.extend(listed.iter().filter_map(|meta| keys::parse_refusals_key(&meta.key)));
        found.retain(|(day, _)| (first_day..=first_day + 1).contains(day));
        let mut tables = pb::RefusalTables::default();
        for (day, objects) in DayObjects::by_day(found) {
            let mut sum = Table::of(Kind::Refusals);
            for id in objects.increments {
                let key = keys::refusals_key(day, id);
                let encoded = match self.with_tables(Kind::Refusals, move |tables| tables.encoded(day, id)).await? {
                    Some(encoded) => encoded.into(),
                    None => match self.store.get(&key).await {
                        // The day has just ended for the compactor.
                        Err(BlobError::NotFound { .. }) => continue,
                        stored => stored.map_err(unavailable)?,
                    },
                };
                let (tenants, bytes_max) = (Arc::clone(&tenants), self.refusal_bytes_max);
                let adding = on_blocking_pool(move || {
                    let is_wanted = |tenant: &TenantId| tenants.is_empty() || tenants.contains(tenant.as_str());
                    let added = Table::decode_as(Kind::Refusals, &encoded, is_wanted).map(|part| sum.merge(part, 0));
                    sum.shrink_to(bytes_max);
                    (sum, added.is_some())
                });
                let is_readable;
                (sum, is_readable) = adding.await?;
                if !is_readable {
                    tables.unreadable.push(key);
                }
            }
            tables.days.push(pb::RefusalTable { day, encoded: on_blocking_pool(move || sum.encode()).await?.into() });
        }
        Ok(tables)
    }
}
