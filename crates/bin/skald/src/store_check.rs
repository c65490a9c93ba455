//! Check that the bucket meets the needs of this process. It runs at startup in every process that opens a bucket, and
//! again whenever requests fail or hang. `/ready` and the log report problems, and [`StoreHealth`] tells the roles.
//!
//! - An unsuitable store (no conditional creates, no suffix reads) aborts the start. So does an unfinished restore.
//! - The catalog relies on a create failing if its key exists. A store without this guarantee is rejected if there
//!   may be other writers, and causes a warning otherwise.
//! - An unreachable store, a missing bucket or missing permissions must not stop an ingester from accepting pushes
//!   into its WAL. The process runs, is unready, and probes until the store responds.
//! - A store that throttles or queues is well as long as it serves other requests. Peers would find it no better.

mod health;
mod watched;

use std::{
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
use skald_pace::Class;
use skald_runtime::{Backoff, restarting};
use skald_server::Lifecycle;
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

pub(crate) use self::health::StoreHealth;
use self::{health::Access, watched::WatchedStore};

/// Timeout of the probe at startup.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Backoff between probes of an unavailable store.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(10);
/// A ready process stays ready during an outage shorter than this.
pub(crate) const OUTAGE_GRACE: Duration = Duration::from_secs(10);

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

/// The store's contribution to `/ready`.
fn readiness(state: &State) -> Result<(), String> {
    match &*state.lock() {
        Some(outage) if outage.at_startup || outage.since.elapsed() >= OUTAGE_GRACE => {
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
    health: Arc<StoreHealth>,
    lifecycle: &Lifecycle,
    fatal_error: &FatalError,
) -> Result<Arc<dyn BlobStore>> {
    let state = State::default();
    let trouble = Arc::new(Notify::new());
    let watched = WatchedStore { inner: Arc::clone(&store), trouble: Arc::clone(&trouble) };
    let mut watch = Watch { store, pacer, needs, health, verified: false, state: Arc::clone(&state) };
    let timed_out = || Fault::Unavailable(format!("it does not answer within {} s", STARTUP_TIMEOUT.as_secs()));
    match timeout(STARTUP_TIMEOUT, watch.probe()).await.unwrap_or_else(|_| Err(timed_out())) {
        Ok(()) => watch.verified = true,
        Err(Fault::Unsuitable(text)) => bail!(text),
        Err(Fault::Unavailable(text)) => watch.record_outage(text),
    }
    lifecycle.add_ready_check(move || readiness(&state));
    let (lifecycle, fatal_error) = (lifecycle.clone(), Arc::clone(fatal_error));
    tokio::spawn(async move {
        let watching = restarting("store check", watch, move |watch| Box::pin(watch.run(trouble.clone())));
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
    health: Arc<StoreHealth>,
    /// True once the store has passed the full probe.
    verified: bool,
    state: State,
}

impl Watch {
    /// Probes after `trouble`, and throughout an outage. Returns only if the store is unsuitable, with the reason.
    async fn run(&mut self, trouble: Arc<Notify>) -> String {
        let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        loop {
            if self.is_in_trouble() {
                backoff.sleep().await;
            } else {
                trouble.notified().await;
                backoff.reset();
            }
            match self.probe().await {
                Ok(()) => {
                    self.verified = true;
                    if self.state.lock().take().is_some() {
                        tracing::info!("the object store answers");
                    } else if !self.is_in_trouble() {
                        // Only some requests fail. Probing continuously would add to the store's load.
                        sleep(RETRY_DELAY_MAX).await;
                    }
                }
                Err(Fault::Unsuitable(text)) => return text,
                Err(Fault::Unavailable(text)) => self.record_outage(text),
            }
        }
    }

    /// Whether the last probe has failed or was slow.
    fn is_in_trouble(&self) -> bool {
        let has_outage = self.state.lock().is_some();
        has_outage || !self.health.reads.works() || !self.health.writes.works()
    }

    async fn probe_reads(&self) -> Result<(), Fault> {
        let prefix = roots_prefix(SHARD_ZERO);
        let probe = async { if self.needs.reads { probe_read(&*self.store, &prefix).await } else { Ok(()) } };
        self.judge(&self.health.reads, probe).await
    }

    async fn probe_writes(&self) -> Result<(), Fault> {
        let (store, writes) = (&*self.store, &self.health.writes);
        if self.needs.writes && !self.verified {
            let result = writes.judge(probe_create_only(store), unreachable_error, || false).await;
            return evaluate(result, self.needs.other_writers);
        }
        let probe = async { if self.needs.writes { probe_write(store).await } else { Ok(()) } };
        self.judge(writes, probe).await
    }

    async fn judge(&self, access: &Access, probe: impl Future<Output = Result<(), BlobError>>) -> Result<(), Fault> {
        let probe = async {
            match probe.await {
                Err(BlobError::Throttled { .. }) if self.pacer.is_served() => Ok(()),
                result => result,
            }
        };
        Ok(access.judge(probe, |result| result.as_ref().err(), || self.pacer.is_held_back()).await?)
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
    fn process() -> (Arc<FaultStore>, Arc<StoreHealth>, Lifecycle, FatalError) {
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 1));
        (store, Arc::default(), Lifecycle::new(), FatalError::default())
    }

    async fn until(lifecycle: &Lifecycle, ready: bool) -> Duration {
        let start = Instant::now();
        while lifecycle.ready().is_ok() != ready {
            sleep(Duration::from_millis(100)).await;
        }
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn unavailable_store_keeps_the_process_running_and_unready() {
        let (store, health, lifecycle, fatal_error) = process();
        store.reject_next(u64::MAX);
        let watched =
            check(store.clone(), Pacer::default(), Operations::of(&Role::ALL, true), health, &lifecycle, &fatal_error)
                .await
                .unwrap();
        assert!(lifecycle.ready().unwrap_err().contains("Object store not ready: "), "{:?}", lifecycle.ready());
        sleep(Duration::from_secs(60)).await;
        assert!(lifecycle.ready().is_err() && !lifecycle.is_stopping() && fatal_error.get().is_none());
        store.reject_next(0);
        assert!(until(&lifecycle, true).await <= RETRY_DELAY_MAX + SLACK);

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
            let found = || [health.reads.works(), health.writes.works()];
            assert_eq!(found(), [true; 2], "{name}");
            fault(&store);
            // A request that hangs is cancelled, and so never fails.
            let _ = timeout(watched::SLOW + SLACK, watched.put("k", "v".into())).await;
            sleep(health::PROBE_TIME_MAX).await;
            assert_eq!(found(), [works; 2], "{name}");
            assert!(health.reads.worked_within(OUTAGE_GRACE), "{name}");
            sleep(Duration::from_secs(300)).await;
            assert_eq!((found(), health.reads.worked_within(OUTAGE_GRACE)), ([works; 2], works), "{name}");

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
        let (pacer, needs) = (Pacer::default(), Operations::of(&Role::ALL, true));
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
            assert_eq!([health.reads.works(), lifecycle.ready().is_ok()], [is_served; 2]);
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
