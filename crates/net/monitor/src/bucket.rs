//! Check that the bucket meets the needs of this process. It runs at startup in every process that opens a bucket, and
//! again whenever requests fail or hang. The [`Monitor`] gets the results.
//!
//! - An unsuitable store (no conditional creates, no suffix reads) aborts the start. So does an unfinished restore.
//! - The catalog relies on a create failing if its key exists. A store without this guarantee is rejected if there
//!   may be other writers, and causes a warning otherwise.
//! - An unreachable store, a missing bucket or missing permissions must not stop an ingester from accepting pushes
//!   into its WAL. The process runs, and probes until the store responds. It is unready until the first probe passes,
//!   and without peers also during later outages.
//! - A store that throttles or queues is well as long as it serves other requests. Peers would find it no better.
//! - A store that is slow, or fails at random, lets some processes pass their probes by luck. So a probe that is slow or
//!   needs retries passes, but keeps peers from handing their work to this process.

#[cfg(test)]
mod cluster_tests;
#[cfg(test)]
mod tests;
mod watched;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_blob::{
    BlobError, BlobStore, Pacer, ProbeResult, on_behalf_of, probe_create_only, probe_delete, probe_read, probe_write,
};
use skald_catalog::{
    SHARD_ZERO,
    keys::{RESTORE_KEY, roots_prefix},
};
use skald_health::Dependency;
use skald_outliers::probe::while_slow;
use skald_pace::Class;
use tokio::time::{Instant, timeout};

use self::watched::WatchedStore;
use crate::monitor::Monitor;

/// Timeout of the probe at startup.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);
/// A probe that takes longer counts as failed until it ends. It needs two requests.
const PROBE_TIME_MAX: Duration = Duration::from_secs(5);
/// A process without peers stays ready during an outage shorter than this.
const OUTAGE_GRACE: Duration = Duration::from_secs(10);

/// How S3 and Azure refuse a request for the time in its signature.
const SKEW_TEXTS: [&str; 2] = ["RequestTimeTooSkewed", "Request date header too old"];

/// Operations that a process performs on the bucket.
#[derive(Clone, Copy, Debug, Default)]
pub struct Operations {
    /// It creates objects.
    pub writes: bool,
    /// It reads objects.
    pub reads: bool,
    /// It deletes objects.
    pub deletes: bool,
    /// True in a cluster, where other processes also write to the store.
    pub other_writers: bool,
}

/// Failure of a probe.
enum Fault {
    /// The store lacks a required feature.
    Unsuitable(String),
    /// The store may recover, by itself or with the operator's help.
    Unavailable(String),
}

impl Fault {
    fn into_text(self) -> String {
        let (Self::Unsuitable(text) | Self::Unavailable(text)) = self;
        text
    }
}

impl From<BlobError> for Fault {
    /// Omits the key, which differs for every probe, so that the text changes only when the cause does.
    fn from(error: BlobError) -> Self {
        use BlobError::{Ambiguous, Denied, Full, Other, Throttled, Unavailable};
        let text = match error {
            Denied { reason, .. } if SKEW_TEXTS.iter().any(|text| reason.contains(text)) => format!(
                "it refuses requests because its clock and that of this process differ: {reason}; check the time \
                 synchronisation (NTP) of both machines"
            ),
            Denied { reason, .. } => format!(
                "it denies access: {reason}; check the credentials and their rights to list the bucket and to read, write \
                 and delete objects"
            ),
            Full { reason, .. } => format!("it is full: {reason}"),
            Throttled { reason, .. } => format!("it asks for fewer requests: {reason}"),
            Unavailable { reason, .. } | Ambiguous { reason, .. } | Other { reason, .. } => {
                let missing = reason.contains("NoSuchBucket");
                let hint = if missing { "; create the bucket, or name another one in storage_config" } else { "" };
                reason + hint
            }
            error => error.to_string(),
        };
        Self::Unavailable(text)
    }
}

/// The current outage, or `None` while the store works.
type State = Arc<Mutex<Option<Outage>>>;

struct Outage {
    since: Instant,
    text: String,
    /// True until the store passes its first probe.
    at_startup: bool,
}

/// Watches one store.
pub struct BucketCheck {
    store: Arc<dyn BlobStore>,
    pacer: Pacer,
    needs: Operations,
    monitor: Monitor,
    /// True once the store has passed the full probe.
    verified: bool,
    state: State,
}

impl BucketCheck {
    /// Runs the probe at startup.
    ///
    /// # Errors
    /// The reason, if the store is unsuitable.
    pub async fn start(
        store: Arc<dyn BlobStore>,
        pacer: Pacer,
        needs: Operations,
        monitor: Monitor,
    ) -> Result<Self, String> {
        for (is_needed, dependency) in
            [(needs.reads, Dependency::BucketReads), (needs.writes, Dependency::BucketWrites)]
        {
            if is_needed {
                monitor.require_proof(dependency);
            }
        }
        let mut check = Self { store, pacer, needs, monitor, verified: false, state: State::default() };
        let timed_out = || Fault::Unavailable(format!("it does not answer within {} s", STARTUP_TIMEOUT.as_secs()));
        match timeout(STARTUP_TIMEOUT, check.probe()).await.unwrap_or_else(|_| Err(timed_out())) {
            Ok(()) => check.verified = true,
            Err(Fault::Unsuitable(text)) => return Err(text),
            Err(Fault::Unavailable(text)) => check.record_outage(text),
        }
        Ok(check)
    }

    /// Returns the store for the roles, whose failed and slow requests start probes.
    pub fn watched_store(&self) -> Arc<dyn BlobStore> {
        Arc::new(WatchedStore { inner: Arc::clone(&self.store), monitor: self.monitor.clone() })
    }

    /// Returns the store's check for `/ready`, which holds whatever the health of any peers.
    pub fn readiness(&self) -> impl Fn() -> Result<(), String> + Send + Sync + 'static {
        let (state, has_peers) = (Arc::clone(&self.state), self.needs.other_writers);
        move || match &*state.lock() {
            Some(outage) if outage.at_startup || (!has_peers && outage.since.elapsed() >= OUTAGE_GRACE) => {
                Err(format!("Object store not ready: {}", outage.text))
            }
            _ => Ok(()),
        }
    }

    /// Probes after suspicions, and throughout an outage. Returns only if the store is unsuitable, with the reason.
    pub async fn run(&mut self) -> String {
        loop {
            if self.state.lock().is_some() {
                // The monitor does not count every outage, such as that of a full store.
                self.monitor.suspect(Dependency::BucketReads);
            }
            tokio::select! {
                () = self.monitor.probe_due(Dependency::BucketReads) => {}
                () = self.monitor.probe_due(Dependency::BucketWrites) => {}
            }
            match self.probe().await {
                Ok(()) => {
                    self.verified = true;
                    if self.state.lock().take().is_some() {
                        tracing::info!("the object store answers");
                    }
                }
                Err(Fault::Unsuitable(text)) => return text,
                Err(Fault::Unavailable(text)) => self.record_outage(text),
            }
        }
    }

    async fn probe_reads(&self) -> Result<(), Fault> {
        if !self.needs.reads {
            return Ok(());
        }
        self.judge_unless_overloaded(Dependency::BucketReads, probe_read(&*self.store, &roots_prefix(SHARD_ZERO))).await
    }

    async fn probe_writes(&self) -> Result<(), Fault> {
        if !self.needs.writes {
            return Ok(());
        }
        if !self.verified {
            let result = self.judge(Dependency::BucketWrites, probe_create_only(&*self.store), unreachable_error).await;
            return evaluate(result, self.needs.other_writers);
        }
        self.judge_unless_overloaded(Dependency::BucketWrites, probe_write(&*self.store)).await
    }

    async fn judge_unless_overloaded(
        &self,
        dependency: Dependency,
        probe: impl Future<Output = Result<(), BlobError>>,
    ) -> Result<(), Fault> {
        let probe = async {
            match probe.await {
                Err(BlobError::Throttled { .. }) if self.pacer.is_served() => Ok(()),
                // Some stores limit requests with plain server errors.
                Err(BlobError::Unavailable { .. } | BlobError::Ambiguous { .. })
                    if self.verified && self.pacer.is_held_back() =>
                {
                    Ok(())
                }
                result => result,
            }
        };
        Ok(self.judge(dependency, probe, |result| result.as_ref().err()).await?)
    }

    /// Runs `probe` to its end, and records whether it passes. A full store passes: it is equally full for all
    /// processes, and they must go on to free it. The probe gets more time while the process is held back.
    async fn judge<T>(
        &self,
        dependency: Dependency,
        probe: impl Future<Output = T>,
        error_of: fn(&T) -> Option<&BlobError>,
    ) -> T {
        let (began, failures) = (Instant::now(), self.pacer.failures());
        let note_trouble = || {
            if began.elapsed() >= watched::SLOW || self.pacer.failures() > failures {
                self.monitor.record_trouble(dependency);
            }
        };
        let mut due = began + PROBE_TIME_MAX;
        let each_tick = || {
            note_trouble();
            if Instant::now() >= due {
                due += PROBE_TIME_MAX;
                if !self.pacer.is_held_back() {
                    let cause = format!("it does not answer within {} s", PROBE_TIME_MAX.as_secs());
                    self.monitor.record(dependency, Err(cause));
                }
            }
        };
        let result = while_slow(probe, self.monitor.timing().tick, each_tick).await;
        note_trouble();
        match error_of(&result).filter(|error| !matches!(error, BlobError::Full { .. })) {
            Some(error) => self.monitor.record(dependency, Err(Fault::from(error.clone()).into_text())),
            None => self.monitor.record(dependency, Ok(())),
        }
        result
    }

    async fn probe(&self) -> Result<(), Fault> {
        on_behalf_of(Class::Probe, self.probe_needs()).await
    }

    async fn probe_needs(&self) -> Result<(), Fault> {
        let store = &*self.store;
        // Both run in any case, because the roles of a process may depend on one each.
        let (writes, reads) = tokio::join!(self.probe_writes(), self.probe_reads());
        writes.and(reads)?;
        if !self.verified {
            check_not_restoring(store).await?;
        }
        if self.needs.deletes
            && !self.verified
            && let Err(error) = probe_delete(store).await
        {
            tracing::warn!(%error, "the object store has failed a test delete; without deletes, compaction and retention free no space, so check the right to delete objects");
        }
        Ok(())
    }

    fn record_outage(&self, text: String) {
        let mut state = self.state.lock();
        let is_logged = state.as_ref().is_some_and(|outage| outage.text == text);
        if !is_logged {
            tracing::warn!(
                cause = text,
                "the object store cannot be used; this process keeps trying, and its flushes, queries and compaction wait or fail meanwhile"
            );
        }
        let since = state.as_ref().map_or_else(Instant::now, |outage| outage.since);
        *state = Some(Outage { since, text, at_startup: !self.verified });
    }
}

/// A bucket that is half restored would give partial answers, and its missing objects would be taken for lost.
async fn check_not_restoring(store: &dyn BlobStore) -> Result<(), Fault> {
    match store.head(RESTORE_KEY).await {
        Ok(_) => Err(Fault::Unsuitable(format!(
            "a restore into the bucket has not finished ({RESTORE_KEY} exists): run `skaldctl backup restore` again"
        ))),
        Err(BlobError::NotFound { .. }) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn unreachable_error(result: &ProbeResult) -> Option<&BlobError> {
    if let ProbeResult::Unreachable(error) = result { Some(error) } else { None }
}

fn evaluate(result: ProbeResult, other_writers: bool) -> Result<(), Fault> {
    match result.problem() {
        Some(problem) if other_writers || !result.serves_one_writer() => return Err(Fault::Unsuitable(problem)),
        Some(problem) => tracing::warn!("{problem}"),
        None => {}
    }
    match result {
        ProbeResult::Unreachable(error) => Err(error.into()),
        _ => Ok(()),
    }
}
