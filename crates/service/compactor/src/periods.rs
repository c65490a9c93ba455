//! The retention rules by which compactors remove rows.
//!
//! [`HeldPeriod`] decides. This module measures the running time, and exchanges the period record with earlier and
//! concurrent compactors.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_catalog::{Catalog, PeriodRecord, PeriodState};
use skald_limits::{Limits, LimitsTable, Period};
use skald_model::TenantId;
use skald_retention::{HeldPeriod, Keep, Retention};
use skald_runtime::MonotonicClock;
use tokio::time::Instant;

use crate::{error::CompactError, time::TrustedClock};

/// Interval between exchanges of the record. A kill loses the running time since the last one.
const EXCHANGE_INTERVAL: Duration = Duration::from_secs(300);

/// Returns the current limits of all tenants.
pub type CurrentLimits = Arc<dyn Fn() -> Arc<LimitsTable> + Send + Sync>;

/// The source of retention rules. Clones share the record.
#[derive(Clone)]
pub(crate) struct Periods {
    limits: CurrentLimits,
    /// Until it is read, short periods remove nothing.
    record: Arc<Mutex<Arc<PeriodRecord>>>,
    /// The age up to which the disk has room for hidden rows.
    hidden_age_max: Keep,
}

impl Periods {
    pub(crate) fn new(limits: CurrentLimits) -> Self {
        Self { limits, record: Arc::default(), hidden_age_max: Keep::Forever }
    }

    /// The rules by which queries hide the rows of `tenant`.
    pub(crate) fn configured(&self, tenant: &TenantId) -> Retention {
        let table = (self.limits)();
        let limits = table.for_tenant(tenant);
        compile(tenant, limits, Keep::from_period(limits.retention_period.0))
    }

    /// The rules by which the rows of `tenant` may be removed.
    pub(crate) fn for_removal(&self, tenant: &TenantId) -> Retention {
        let table = (self.limits)();
        let limits = table.for_tenant(tenant);
        let held = HeldPeriod::from_parts(self.record().of(tenant)).for_removal(limits.retention_period);
        let affordable = self.hidden_age_max.max(Keep::from_period(limits.retention_period.0));
        compile(tenant, limits, held.min(affordable))
    }

    /// Returns true if a period of any tenant has yet to hold.
    pub(crate) fn has_pending(&self) -> bool {
        let record = self.record();
        record.tenants.values().chain([&record.default]).any(|(_, pending, _)| !pending.is_zero())
    }

    /// Lets the users of this clone remove the hidden rows beyond `age`, although their period has not held.
    pub(crate) fn limit_hidden_rows(&mut self, age: Keep) {
        self.hidden_age_max = age;
    }

    pub(crate) fn limits_hidden_rows(&self) -> bool {
        self.hidden_age_max != Keep::Forever
    }

    fn record(&self) -> Arc<PeriodRecord> {
        self.record.lock().clone()
    }
}

fn compile(tenant: &TenantId, limits: &Limits, default: Keep) -> Retention {
    Retention::with_default(limits, default).unwrap_or_else(|error| {
        // Limits are validated when they are loaded. If these are invalid anyway, delete nothing.
        tracing::error!(%tenant, %error, "retention rules cannot be used");
        Retention::forever()
    })
}

/// Keeps the record of [`Periods`] up to date, in memory and in the bucket.
pub(crate) struct PeriodRecorder {
    periods: Periods,
    /// `compactor.retention_enabled`
    is_enabled: bool,
    catalog: Catalog,
    time: TrustedClock,
    clock: MonotonicClock,
    /// `None` until the record is read.
    last: tokio::sync::Mutex<Option<Exchange>>,
}

struct Exchange {
    /// The record as last read or written.
    stored: Arc<PeriodRecord>,
    /// The readings of the monotonic clock, and of one that stops during suspension.
    at: (Duration, Instant),
}

impl PeriodRecorder {
    pub(crate) fn new(
        periods: Periods,
        is_enabled: bool,
        catalog: Catalog,
        time: TrustedClock,
        clock: MonotonicClock,
    ) -> Self {
        Self { periods, is_enabled, catalog, time, clock, last: tokio::sync::Mutex::default() }
    }

    /// Exchanges the record if that is due, or if a period has changed.
    pub(crate) async fn tick(&self) {
        let mut last = self.last.lock().await;
        let current = self.advance(&self.periods.record(), Duration::ZERO);
        let is_fresh = |last: &Exchange| self.clock.now().saturating_sub(last.at.0) < EXCHANGE_INTERVAL;
        if last.as_ref().is_some_and(|last| last.stored == current && is_fresh(last)) {
            return;
        }
        if let Err(error) = Box::pin(self.exchange(&mut last)).await {
            tracing::debug!(%error, "the period record could not be read or saved");
        }
    }

    /// Saves the running time since the last exchange.
    pub(crate) async fn save(&self) -> Result<(), CompactError> {
        let mut last = self.last.lock().await;
        if self.periods.has_pending() { Box::pin(self.exchange(&mut last)).await } else { Ok(()) }
    }

    async fn exchange(&self, last: &mut Option<Exchange>) -> Result<(), CompactError> {
        // A bucket without a time record is judged by its last write, which must not be this one.
        self.time.load().await?;
        let found = Arc::new(self.catalog.period_record().await?);
        let at = (self.clock.now(), Instant::now());
        let record = match last.as_ref().filter(|last| last.stored == found) {
            // The record in memory is ahead if the bucket is too full to take it.
            Some(last) => {
                let awake = at.1.saturating_duration_since(last.at.1);
                self.advance(&self.periods.record(), at.0.saturating_sub(last.at.0).min(awake))
            }
            // Another compactor has counted this time.
            None => self.advance(&found, Duration::ZERO),
        };
        let last = last.insert(Exchange { stored: found, at });
        if record != last.stored {
            self.catalog.store_period_record(&record).await?;
            last.stored = record;
        }
        Ok(())
    }

    /// Advances `record` by `running` under the current limits, and puts the result in force.
    fn advance(&self, record: &PeriodRecord, running: Duration) -> Arc<PeriodRecord> {
        let table = (self.periods.limits)();
        let next = |state: PeriodState, limits: &Limits| {
            let configured = if self.is_enabled { limits.retention_period } else { Period::ZERO };
            HeldPeriod::from_parts(state).after(running, configured).parts()
        };
        let default = next(record.default, table.defaults());
        let mut tenants = BTreeMap::new();
        for tenant in table.tenants().map(|(tenant, _)| tenant).chain(record.tenants.keys()) {
            let state = next(record.of(tenant), table.for_tenant(tenant));
            if state != default {
                tenants.insert(tenant.clone(), state);
            }
        }
        let advanced = Arc::new(PeriodRecord { default, tenants });
        *self.periods.record.lock() = advanced.clone();
        advanced
    }
}
