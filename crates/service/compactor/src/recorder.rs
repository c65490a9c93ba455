//! Keeps the retention record up to date, and exchanges it with earlier and concurrent compactors through the bucket.
//!
//! The bucket has no conditional write. A lost write removes no row early: the record then still has the replaced
//! settings, and the next exchange begins their delay again.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skald_catalog::Catalog;
use skald_limits::LimitsTable;
use skald_model::TenantId;
use skald_retention::{Configured, Moment, RetentionRecord, Subject};
use skald_runtime::{MonotonicClock, blocking};
use tokio::sync::Mutex;

use crate::{config::CompactorConfig, error::CompactError, rule_sets::RuleSets, time::TrustedClock};

/// Interval between reads of the record, which another compactor may have changed.
const EXCHANGE_INTERVAL: Duration = Duration::from_mins(5);

/// Failure to apply a pending change.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApplyError {
    #[error(
        "the change {0:?} does not name the retention settings that this compactor has now; `skaldctl retention \
         preview` lists the pending changes"
    )]
    Unknown(String),
    #[error(transparent)]
    Failed(#[from] CompactError),
}

pub(crate) struct Recorder {
    rule_sets: RuleSets,
    /// `compactor.retention_enabled`
    is_enabled: bool,
    disk_percent: u32,
    delay: Duration,
    catalog: Catalog,
    time: TrustedClock,
    clock: MonotonicClock,
    /// `None` until the record is read.
    last: Mutex<Option<Exchange>>,
}

struct Exchange {
    /// The body of the record in the bucket, as last read or written.
    stored: Option<Vec<u8>>,
    /// The body of the record in force, if that differs.
    unsaved: Option<Vec<u8>>,
    /// The limits that the record has observed.
    limits: Arc<LimitsTable>,
    /// The reading of the monotonic clock.
    at: Duration,
}

impl Recorder {
    pub(crate) fn new(
        rule_sets: RuleSets,
        config: &CompactorConfig,
        catalog: Catalog,
        time: TrustedClock,
        clock: MonotonicClock,
    ) -> Self {
        let CompactorConfig { retention_enabled: is_enabled, disk_percent, retention_delay: delay, .. } = *config;
        Self { rule_sets, is_enabled, disk_percent, delay, catalog, time, clock, last: Mutex::default() }
    }

    /// Exchanges the record if that is due, if the limits have changed, or if a delay has ended.
    pub(crate) async fn tick(&self) {
        let mut last = self.last.lock().await;
        if last.as_ref().is_some_and(|last| self.is_current(last)) {
            return;
        }
        let exchange = async { self.save(self.observe(&mut last).await?).await };
        if let Err(error) = Box::pin(exchange).await {
            tracing::debug!(%error, "the retention record could not be read or saved");
        }
    }

    fn is_current(&self, last: &Exchange) -> bool {
        let has_ended = self.rule_sets.record().next_end().is_some_and(|end| Some(end) <= self.time.estimate());
        let limits = self.rule_sets.limits();
        self.clock.now().saturating_sub(last.at) < EXCHANGE_INTERVAL
            && last.unsaved.is_none()
            && (Arc::ptr_eq(&last.limits, &limits) || last.limits == limits)
            && !has_ended
    }

    /// Ends the delay of the changes `ids`, of which those of single tenants belong to `tenants`. Returns their subjects.
    /// In a full bucket, only this process knows of it until there is room.
    pub(crate) async fn apply(&self, ids: &[String], tenants: BTreeSet<TenantId>) -> Result<Vec<Subject>, ApplyError> {
        let mut last = self.last.lock().await;
        let last = self.observe(&mut last).await?;
        let (mut record, ids) = (RetentionRecord::clone(&self.rule_sets.record()), ids.to_vec());
        let rule_sets = self.rule_sets.clone();
        let applied = blocking(move || {
            let subjects = record.find(&ids, tenants).map_err(|id| ApplyError::Unknown(id.to_owned()))?;
            subjects.iter().for_each(|subject| record.apply(subject));
            let body = record.encode();
            rule_sets.set_record(record);
            Ok::<_, ApplyError>((subjects, body))
        });
        let (subjects, body) = applied.await.map_err(CompactError::from_blocking)??;
        last.unsaved = Some(body).filter(|body| Some(body) != last.stored.as_ref());
        match self.save(last).await {
            Err(error) if !error.is_full() => Err(error.into()),
            _ => Ok(subjects),
        }
    }

    /// Reads the record, adds the current settings, and puts the result in force.
    async fn observe<'a>(&self, last: &'a mut Option<Exchange>) -> Result<&'a mut Exchange, CompactError> {
        // A bucket without a time record is judged by its last write, which must not be this one.
        self.time.load().await?;
        let stored = self.catalog.retention_record().await?;
        let (at, limits, in_force) = (self.clock.now(), self.rule_sets.limits(), self.rule_sets.record());
        // The record in memory is ahead if the bucket is too full to take it.
        let news = if last.as_ref().is_some_and(|last| last.stored == stored) { None } else { stored.clone() };
        let settings = self.is_enabled.then(|| (limits.clone(), self.disk_percent));
        let decode = move || {
            let configured = settings.map(|(limits, percent)| Configured::new(&limits, percent)).unwrap_or_default();
            let found = news.and_then(|body| RetentionRecord::decode(&body));
            let record = found.unwrap_or_else(|| RetentionRecord::clone(&in_force));
            let is_settled = record == RetentionRecord::settled(&configured);
            (record, configured, is_settled)
        };
        let (mut record, configured, is_settled) = blocking(decode).await.map_err(CompactError::from_blocking)?;
        let now = if is_settled { None } else { Some(self.moment().await?) };
        let rule_sets = self.rule_sets.clone();
        let update = move || {
            now.inspect(|now| record.observe(&configured, *now));
            let body = record.encode();
            rule_sets.set_record(record);
            body
        };
        let body = blocking(update).await.map_err(CompactError::from_blocking)?;
        let unsaved = Some(body).filter(|body| Some(body) != stored.as_ref());
        Ok(last.insert(Exchange { stored, unsaved, limits, at }))
    }

    async fn moment(&self) -> Result<Moment, CompactError> {
        let now = self.time.read().await?;
        // The trusted time lags after a downtime or a step back of the clock. Its catching up must not end a delay.
        Ok(Moment { trusted: now.trusted, delay_end: now.reading.max(now.peak).later_by(self.delay) })
    }

    async fn save(&self, last: &mut Exchange) -> Result<(), CompactError> {
        if let Some(body) = &last.unsaved {
            self.catalog.store_retention_record(body).await?;
            last.stored = last.unsaved.take();
        }
        Ok(())
    }
}
