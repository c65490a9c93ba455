//! The check that the bucket does what this process needs of it. It runs at the start of every process that opens one, and
//! again whenever requests fail; `/ready` and the log say what is wrong.
//!
//! - A store that will never do (no conditional creates, no reads from the end) ends the start. One that breaks the
//!   promise on which the catalog stands, that creating an object under a taken key fails, is refused where there may be
//!   other writers, and warned of where there are none.
//! - A store that does not answer, or whose bucket or rights are missing, must not keep an ingester from taking pushes,
//!   which go to its write-ahead log: the process runs, is not ready, and asks until it gets an answer.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::{Result, bail};
use parking_lot::Mutex;
use skald_blob::{BlobError, MeteredStore, ProbeResult, probe_create_only, probe_delete, probe_read, probe_write};
use skald_catalog::{SHARD_ZERO, keys::roots_prefix};
use skald_config::Role;
use skald_server::Lifecycle;
use tokio::time::{Instant, sleep, timeout};

/// How long the start waits for an answer.
const START_WAIT: Duration = Duration::from_secs(5);
/// Between two questions to a store that has not answered: first, and doubled up to the last.
const ASK_AGAIN_MIN: Duration = Duration::from_secs(1);
const ASK_AGAIN_MAX: Duration = Duration::from_secs(10);
/// Time between two looks at the counters of failed requests.
const LOOK: Duration = Duration::from_secs(1);
/// A process that was ready stays so while its store is away for less than this.
const MOMENT: Duration = Duration::from_secs(10);

/// Why the process cannot go on; set at most once.
pub(crate) type Refusal = Arc<OnceLock<String>>;

/// Use that a process makes of the bucket.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Needs {
    writes: bool,
    reads: bool,
    deletes: bool,
    /// Set where other processes may write, too.
    several: bool,
}

impl Needs {
    /// Of a process with these roles.
    pub(crate) fn of(roles: &[Role], several: bool) -> Self {
        let any = |some: &[Role]| some.iter().any(|role| roles.contains(role));
        Self {
            writes: any(&[Role::Ingester, Role::Compactor]),
            reads: any(&[Role::Querier, Role::IndexGateway, Role::Compactor, Role::Ruler]),
            deletes: any(&[Role::Compactor]),
            several,
        }
    }
}

/// Why a store was not taken.
enum Fault {
    /// It will never do.
    Unfit(String),
    /// It may do later, by itself or by what its operator mends.
    Away(String),
}

impl From<BlobError> for Fault {
    /// Without the key, which is another one each time: who reads the log wants to see what changes.
    fn from(error: BlobError) -> Self {
        use BlobError::{Ambiguous, Denied, Other, Throttled, Unavailable};
        let text = match error {
            Denied { reason, .. } => format!(
                "it denies access: {reason}; check the credentials and their rights to list the bucket and to read, write \
                 and delete objects"
            ),
            Throttled { reason, .. } => format!("it asks for fewer requests: {reason}"),
            Unavailable { reason, .. } | Ambiguous { reason, .. } | Other { reason, .. } => {
                let missing = reason.contains("NoSuchBucket");
                let hint = if missing { "; create the bucket, or name another one in storage_config" } else { "" };
                reason + hint
            }
            error => error.to_string(),
        };
        Self::Away(text)
    }
}

/// Since when the store does not do, and why. `None` while it does.
type State = Arc<Mutex<Option<Trouble>>>;

struct Trouble {
    since: Instant,
    text: String,
    /// Set until it has answered once.
    first: bool,
}

/// The store's part in the answer of `/ready`.
fn readiness(state: &State) -> Result<(), String> {
    match &*state.lock() {
        Some(trouble) if trouble.first || trouble.since.elapsed() >= MOMENT => {
            Err(format!("Object store not ready: {}", trouble.text))
        }
        _ => Ok(()),
    }
}

/// Tries `store`, and goes on watching it.
///
/// # Errors
/// When it will never do. If that turns out later, `refusal` is set and the process is asked to stop.
pub(crate) async fn check(
    store: Arc<MeteredStore>,
    needs: Needs,
    lifecycle: &Lifecycle,
    refusal: &Refusal,
) -> Result<()> {
    let state = State::default();
    let mut watch = Watch { store, needs, known: false, state: Arc::clone(&state) };
    let late = || Fault::Away(format!("it does not answer within {} s", START_WAIT.as_secs()));
    match timeout(START_WAIT, watch.ask()).await.unwrap_or_else(|_| Err(late())) {
        Ok(()) => watch.known = true,
        Err(Fault::Unfit(text)) => bail!(text),
        Err(Fault::Away(text)) => watch.note(text),
    }
    lifecycle.add_ready_check(move || readiness(&state));
    let (lifecycle, refusal) = (lifecycle.clone(), Arc::clone(refusal));
    tokio::spawn(async move {
        if let Some(text) = lifecycle.shutdown_token().run_until_cancelled(watch.run()).await {
            let _ = refusal.set(text);
            lifecycle.request_stop();
        }
    });
    Ok(())
}

/// Watches one store.
struct Watch {
    store: Arc<MeteredStore>,
    needs: Needs,
    /// Set once its promises are known.
    known: bool,
    state: State,
}

impl Watch {
    /// Asks again whenever requests have failed, and after a fault until it is gone. Returns why the store will never do.
    async fn run(mut self) -> String {
        let (mut wait, mut seen) = (ASK_AGAIN_MIN, self.errors());
        loop {
            if self.state.lock().is_some() {
                sleep(wait).await;
                wait = (wait * 2).min(ASK_AGAIN_MAX);
            } else {
                while self.errors() == seen {
                    sleep(LOOK).await;
                }
                wait = ASK_AGAIN_MIN;
            }
            let answer = self.ask().await;
            seen = self.errors();
            match answer {
                Ok(()) => {
                    self.known = true;
                    if self.state.lock().take().is_some() {
                        tracing::info!("the object store answers");
                    } else {
                        // Single requests fail: asking without end would only add to what it has to do.
                        sleep(ASK_AGAIN_MAX).await;
                    }
                }
                Err(Fault::Unfit(text)) => return text,
                Err(Fault::Away(text)) => self.note(text),
            }
        }
    }

    /// Calls that have failed so far.
    fn errors(&self) -> u64 {
        self.store.stats().iter().map(|(_, stats)| stats.errors).sum()
    }

    async fn ask(&self) -> Result<(), Fault> {
        let store = &*self.store;
        if self.needs.writes && self.known {
            probe_write(store).await?;
        } else if self.needs.writes {
            judge(probe_create_only(store).await, self.needs.several)?;
        }
        if self.needs.reads {
            probe_read(store, &roots_prefix(SHARD_ZERO)).await?;
        }
        if self.needs.deletes
            && !self.known
            && let Err(error) = probe_delete(store).await
        {
            tracing::warn!(%error, "nothing can be deleted from the object store: it keeps what is merged or has expired");
        }
        Ok(())
    }

    fn note(&self, text: String) {
        let mut state = self.state.lock();
        let known = state.as_ref().is_some_and(|trouble| trouble.text == text);
        if !known {
            tracing::warn!(cause = text, "the object store cannot be used");
        }
        let since = state.as_ref().map_or_else(Instant::now, |trouble| trouble.since);
        *state = Some(Trouble { since, text, first: !self.known });
    }
}

fn judge(result: ProbeResult, several: bool) -> Result<(), Fault> {
    match result.objection() {
        Some(objection) if several || !result.serves_one_writer() => return Err(Fault::Unfit(objection)),
        Some(objection) => tracing::warn!("{objection}"),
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

    fn denied() -> BlobError {
        BlobError::Denied { key: "k".to_owned(), reason: "403".to_owned() }
    }

    #[test]
    fn only_several_writers_need_the_promise() {
        let unfit = || ProbeResult::Unfit { lacks: "work", error: denied() };
        for (result, several, expect) in [
            (ProbeResult::Atomic, true, "taken"),
            (ProbeResult::Ignored, true, "memberlist.join_members"),
            (ProbeResult::Ignored, false, "taken"),
            (ProbeResult::Racy { winners: 2 }, true, "memberlist.join_members"),
            (ProbeResult::Racy { winners: 2 }, false, "taken"),
            (unfit(), true, "it does not work"),
            (unfit(), false, "it does not work"),
            (ProbeResult::Unreachable(denied()), true, "away: check the credentials"),
        ] {
            let judged = match judge(result.clone(), several) {
                Ok(()) => "taken".to_owned(),
                Err(Fault::Unfit(text)) => text,
                Err(Fault::Away(text)) => format!("away: {}", text.rsplit("; ").next().unwrap()),
            };
            assert!(judged.contains(expect), "{result:?} {several}: {judged}");
        }
    }

    /// A process with all roles, its store and what it says of itself.
    fn process() -> (Arc<FaultStore>, Arc<MeteredStore>, Lifecycle, Refusal) {
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 1));
        let metered = Arc::new(MeteredStore::new(store.clone()));
        (store, metered, Lifecycle::new(), Refusal::default())
    }

    async fn until(lifecycle: &Lifecycle, ready: bool) -> Duration {
        let start = Instant::now();
        while lifecycle.ready().is_ok() != ready {
            sleep(Duration::from_millis(100)).await;
        }
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn a_store_that_is_away_keeps_the_process_running_and_unready() {
        let (store, metered, lifecycle, refusal) = process();
        store.refuse_next(u64::MAX);
        check(metered.clone(), Needs::of(&Role::ALL, true), &lifecycle, &refusal).await.unwrap();
        assert!(lifecycle.ready().unwrap_err().contains("Object store not ready: "), "{:?}", lifecycle.ready());
        sleep(Duration::from_secs(60)).await;
        assert!(lifecycle.ready().is_err() && !lifecycle.is_stopping() && refusal.get().is_none());
        store.refuse_next(0);
        assert!(until(&lifecycle, true).await <= ASK_AGAIN_MAX + LOOK);

        // Away for a moment: nobody hears of it but the log.
        store.refuse_next(2);
        metered.get("k").await.unwrap_err();
        for _ in 0..300 {
            sleep(Duration::from_millis(100)).await;
            assert_eq!(lifecycle.ready(), Ok(()));
        }
        // And for long.
        store.refuse_next(u64::MAX);
        metered.get("k").await.unwrap_err();
        let unready = until(&lifecycle, false).await;
        assert!((MOMENT..MOMENT + LOOK * 3).contains(&unready), "{unready:?}");
        store.refuse_next(0);
        until(&lifecycle, true).await;
        assert!(!lifecycle.is_stopping() && refusal.get().is_none());
    }

    #[tokio::test]
    async fn a_store_in_memory_is_taken_and_left_empty() {
        let (store, metered, lifecycle, refusal) = process();
        check(metered, Needs::of(&Role::ALL, true), &lifecycle, &refusal).await.unwrap();
        assert_eq!(lifecycle.ready(), Ok(()));
        assert!(store.list("", None, 1).await.unwrap().is_empty());
    }
}
