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
mod watched;

use std::{
    pin::pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::{Result, bail};
use parking_lot::Mutex;
use skald_blob::{
    BlobError, BlobStore, Pacer, ProbeResult, on_behalf_of, probe_create_only, probe_delete, probe_read, probe_write,
};
use skald_catalog::{
    SHARD_ZERO,
    keys::{RESTORE_KEY, roots_prefix},
};
use skald_config::Role;
use skald_monitor::{Dependency, Monitor};
use skald_pace::Class;
use skald_runtime::restarting;
use skald_server::Lifecycle;
use tokio::time::{Instant, timeout};

use self::watched::WatchedStore;

/// Timeout of the probe at startup.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);
/// A probe that takes longer counts as failed until it ends. It needs two requests.
const PROBE_TIME_MAX: Duration = Duration::from_secs(5);
/// A process without peers stays ready during an outage shorter than this.
const OUTAGE_GRACE: Duration = Duration::from_secs(10);

/// The reason why the process must stop. Set at most once.
pub(crate) type FatalError = Arc<OnceLock<String>>;

/// Operations that a process performs on the bucket.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Operations {
    writes: bool,
    reads: bool,
    deletes: bool,
    /// True in a cluster, where other processes also write to the store.
    other_writers: bool,
}

impl Operations {
    /// The needs of a process with these roles.
    pub(crate) fn of(roles: &[Role], other_writers: bool) -> Self {
        let any = |some: &[Role]| some.iter().any(|role| roles.contains(role));
        Self {
            writes: any(&[Role::Ingester, Role::Compactor]),
            reads: any(&[Role::Querier, Role::IndexGateway, Role::Compactor, Role::Ruler]),
            deletes: any(&[Role::Compactor]),
            other_writers,
        }
    }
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

/// The store's contribution to `/ready`, whatever the health of any peers.
fn readiness(state: &State, has_peers: bool) -> Result<(), String> {
    match &*state.lock() {
        Some(outage) if outage.at_startup || (!has_peers && outage.since.elapsed() >= OUTAGE_GRACE) => {
            Err(format!("Object store not ready: {}", outage.text))
        }
        _ => Ok(()),
    }
}

/// Probes `store` and keeps watching it in the background. Returns the store for the roles.
///
/// # Errors
/// If the store is unsuitable. If that is found only later, `fatal_error` is set and the process is stopped.
pub(crate) async fn check(
    store: Arc<dyn BlobStore>,
    pacer: Pacer,
    needs: Operations,
    monitor: Monitor,
    lifecycle: &Lifecycle,
    fatal_error: &FatalError,
) -> Result<Arc<dyn BlobStore>> {
    let state = State::default();
    for (is_needed, dependency) in [(needs.reads, Dependency::BucketReads), (needs.writes, Dependency::BucketWrites)] {
        if is_needed {
            monitor.require_proof(dependency);
        }
    }
    let watched = WatchedStore { inner: Arc::clone(&store), monitor: monitor.clone() };
    let mut watch = Watch { store, pacer, needs, monitor, verified: false, state: Arc::clone(&state) };
    let timed_out = || Fault::Unavailable(format!("it does not answer within {} s", STARTUP_TIMEOUT.as_secs()));
    match timeout(STARTUP_TIMEOUT, watch.probe()).await.unwrap_or_else(|_| Err(timed_out())) {
        Ok(()) => watch.verified = true,
        Err(Fault::Unsuitable(text)) => bail!(text),
        Err(Fault::Unavailable(text)) => watch.record_outage(text),
    }
    lifecycle.add_ready_check(move || readiness(&state, needs.other_writers));
    let (lifecycle, fatal_error) = (lifecycle.clone(), Arc::clone(fatal_error));
    tokio::spawn(async move {
        let watching = restarting("store check", watch, |watch| Box::pin(watch.run()));
        if let Some(text) = lifecycle.shutdown_token().run_until_cancelled(watching).await {
            let _ = fatal_error.set(format!("storage_config: {text}"));
            lifecycle.request_stop();
        }
    });
    Ok(Arc::new(watched))
}

/// Watches one store.
struct Watch {
    store: Arc<dyn BlobStore>,
    pacer: Pacer,
    needs: Operations,
    monitor: Monitor,
    /// True once the store has passed the full probe.
    verified: bool,
    state: State,
}

impl Watch {
    /// Probes after doubts, and throughout an outage. Returns only if the store is unsuitable, with the reason.
    async fn run(&mut self) -> String {
        loop {
            if self.state.lock().is_some() {
                // The monitor does not count every outage, such as that of a full store.
                self.monitor.doubt(Dependency::BucketReads);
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
        let (mut probe, began, failures) = (pin!(probe), Instant::now(), self.pacer.failures());
        let mut due = began + PROBE_TIME_MAX;
        let result = loop {
            let ended = timeout(self.monitor.timing().tick, &mut probe).await;
            if began.elapsed() >= watched::SLOW || self.pacer.failures() > failures {
                self.monitor.record_trouble(dependency);
            }
            if let Ok(result) = ended {
                break result;
            }
            if Instant::now() >= due {
                due += PROBE_TIME_MAX;
                if !self.pacer.is_held_back() {
                    let cause = format!("it does not answer within {} s", PROBE_TIME_MAX.as_secs());
                    self.monitor.record(dependency, Err(cause));
                }
            }
        };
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
            tracing::warn!(%error, "nothing can be deleted from the object store: it keeps what is merged or has expired");
        }
        Ok(())
    }

    fn record_outage(&self, text: String) {
        let mut state = self.state.lock();
        let is_logged = state.as_ref().is_some_and(|outage| outage.text == text);
        if !is_logged {
            tracing::warn!(cause = text, "the object store cannot be used");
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

#[cfg(test)]
mod tests {
    use skald_blob::{BlobStore, FaultStore, MemoryStore};
    use tokio::time::sleep;

    use super::*;

    /// Allowance for the polling of these tests.
    const SLACK: Duration = Duration::from_secs(1);

    fn denied() -> BlobError {
        BlobError::Denied { key: "k".to_owned(), reason: "403".to_owned() }
    }

    #[test]
    fn only_multiple_writers_need_atomic_creates() {
        let unfit = || ProbeResult::Unsuitable { lacks: "work", error: denied() };
        for (result, other_writers, expect) in [
            (ProbeResult::Atomic, true, "taken"),
            (ProbeResult::Ignored, true, "memberlist.join_members"),
            (ProbeResult::Ignored, false, "taken"),
            (ProbeResult::Racy { winners: 2 }, true, "memberlist.join_members"),
            (ProbeResult::Racy { winners: 2 }, false, "taken"),
            (unfit(), true, "it does not work"),
            (unfit(), false, "it does not work"),
            (ProbeResult::Unreachable(denied()), true, "away: check the credentials"),
        ] {
            let verdict = match evaluate(result.clone(), other_writers) {
                Ok(()) => "taken".to_owned(),
                Err(Fault::Unsuitable(text)) => text,
                Err(Fault::Unavailable(text)) => format!("away: {}", text.rsplit("; ").next().unwrap()),
            };
            assert!(verdict.contains(expect), "{result:?} {other_writers}: {verdict}");
        }
    }

    /// The store and lifecycle of a process with all roles.
    fn process() -> (Arc<FaultStore>, Monitor, Lifecycle, FatalError) {
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 1));
        (store, Monitor::new(Duration::from_secs(60)), Lifecycle::new(), FatalError::default())
    }

    async fn until(lifecycle: &Lifecycle, ready: bool) -> Duration {
        let start = Instant::now();
        while lifecycle.ready().is_ok() != ready {
            sleep(Duration::from_millis(100)).await;
        }
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn unavailable_store_keeps_a_single_process_running_and_unready() {
        let (store, health, lifecycle, fatal_error) = process();
        store.reject_next(u64::MAX);
        let watched =
            check(store.clone(), Pacer::default(), Operations::of(&Role::ALL, false), health, &lifecycle, &fatal_error)
                .await
                .unwrap();
        assert!(lifecycle.ready().unwrap_err().contains("Object store not ready: "), "{:?}", lifecycle.ready());
        sleep(Duration::from_secs(60)).await;
        assert!(lifecycle.ready().is_err() && !lifecycle.is_stopping() && fatal_error.get().is_none());
        store.reject_next(0);
        assert!(until(&lifecycle, true).await <= SLACK * 3);

        // A short outage appears only in the log.
        store.reject_next(2);
        watched.get("k").await.unwrap_err();
        for _ in 0..300 {
            sleep(Duration::from_millis(100)).await;
            assert_eq!(lifecycle.ready(), Ok(()));
        }
        // A long outage makes the process unready.
        store.reject_next(u64::MAX);
        watched.get("k").await.unwrap_err();
        let unready = until(&lifecycle, false).await;
        assert!((OUTAGE_GRACE..OUTAGE_GRACE + SLACK * 3).contains(&unready), "{unready:?}");
        store.reject_next(0);
        until(&lifecycle, true).await;
        assert!(!lifecycle.is_stopping() && fatal_error.get().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn health_follows_a_store_that_refuses_or_hangs_but_not_a_full_one() {
        let cases: [(&str, fn(&FaultStore), bool); 3] = [
            ("refuses", |store| store.reject_next(u64::MAX), false),
            ("hangs", |store| store.set_hook(|_, _| Box::pin(sleep(Duration::from_secs(30)))), false),
            ("is full", |store| store.set_full(true), true),
        ];
        for (name, fault, works) in cases {
            let (store, health, lifecycle, fatal_error) = process();
            let needs = Operations::of(&Role::ALL, true);
            let watched =
                check(store.clone(), Pacer::default(), needs, health.clone(), &lifecycle, &fatal_error).await.unwrap();
            let found = || [Dependency::BucketReads, Dependency::BucketWrites].map(|it| !health.is_failing(it));
            assert_eq!(found(), [true; 2], "{name}");
            fault(&store);
            // A request that hangs is cancelled, and so never fails.
            let _ = timeout(watched::SLOW + SLACK, watched.put("k", "v".into())).await;
            sleep(PROBE_TIME_MAX * 4).await;
            assert_eq!(found(), [works; 2], "{name}");
            sleep(Duration::from_secs(300)).await;
            assert_eq!((found(), lifecycle.ready()), ([works; 2], Ok(())), "{name}: no peer is better off");

            // A process that has given up its work makes no requests of its own.
            store.reject_next(0);
            store.set_hook(|_, _| Box::pin(async {}));
            sleep(Duration::from_secs(60)).await;
            assert_eq!(found(), [true; 2], "{name}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn throttling_is_sickness_only_while_no_request_is_served() {
        let (store, health, lifecycle, fatal_error) = process();
        let (pacer, needs) = (Pacer::default(), Operations::of(&Role::ALL, false));
        let watched =
            check(store.clone(), pacer.clone(), needs, health.clone(), &lifecycle, &fatal_error).await.unwrap();
        let probed = roots_prefix(SHARD_ZERO);
        store.set_error(&probed, BlobError::Throttled { key: String::new(), reason: String::new() });
        for is_served in [true, false] {
            for _ in 0..60 {
                if is_served {
                    pacer.read("k", None, |_, _| async { Ok(()) }).await.unwrap();
                }
                watched.list(&probed, None, 1).await.unwrap_err();
                sleep(SLACK).await;
            }
            assert_eq!([!health.is_failing(Dependency::BucketReads), lifecycle.ready().is_ok()], [is_served; 2]);
        }
    }

    #[tokio::test]
    async fn an_unfinished_restore_stops_the_start() {
        let (store, health, lifecycle, fatal_error) = process();
        store.put(RESTORE_KEY, "id".into()).await.unwrap();
        let error =
            check(store.clone(), Pacer::default(), Operations::of(&Role::ALL, true), health, &lifecycle, &fatal_error)
                .await
                .err()
                .unwrap();
        assert!(error.to_string().contains("skaldctl backup restore"), "{error}");
    }

    #[tokio::test]
    async fn memory_store_is_accepted_and_left_empty() {
        let (store, health, lifecycle, fatal_error) = process();
        check(store.clone(), Pacer::default(), Operations::of(&Role::ALL, true), health, &lifecycle, &fatal_error)
            .await
            .unwrap();
        assert_eq!(lifecycle.ready(), Ok(()));
        assert!(store.list("", None, 1).await.unwrap().is_empty());
    }
}
