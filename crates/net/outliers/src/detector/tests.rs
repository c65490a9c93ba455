//! Ejection and recovery, on a paused clock.

use std::{
    future::pending,
    sync::atomic::{AtomicU32, Ordering::Relaxed},
};

use super::*;
use crate::record::MEMORY;

#[derive(Clone, Copy, Debug)]
enum Behaviour {
    Works,
    Busy,
    Slow,
    /// Each request alone is in time.
    Lossy,
    Fails,
    Hangs,
}
use Behaviour::{Busy, Fails, Hangs, Lossy, Slow, Works};

const REQUESTS: u32 = 4;

/// Peers with the names a, b and so on.
#[derive(Clone, Default)]
struct Fakes {
    behaviours: Arc<Mutex<BTreeMap<String, Behaviour>>>,
    probes: Arc<AtomicU32>,
}

impl Fakes {
    fn set(&self, behaviours: &[Behaviour]) {
        *self.behaviours.lock() = ('a'..).map(String::from).zip(behaviours.iter().copied()).collect();
    }
}

#[async_trait]
impl Peers for Fakes {
    fn role(&self) -> &'static str {
        "fake"
    }

    fn names(&self) -> BTreeSet<String> {
        self.behaviours.lock().keys().cloned().collect()
    }

    fn requests_per_probe(&self) -> u32 {
        REQUESTS
    }

    async fn probe(&self, name: &str) -> Result<(), RpcError> {
        self.probes.fetch_add(1, Relaxed);
        let behaviour = self.behaviours.lock()[name];
        match behaviour {
            Works => {}
            Busy => return Err(RpcError::Exhausted("busy".into())),
            Slow => sleep(2 * SLOW_PROBE).await,
            Lossy => sleep(SLOW_PROBE * 2 / 5).await,
            Fails => return Err(RpcError::Unavailable("down".into())),
            Hangs => pending().await,
        }
        Ok(())
    }
}

fn start(behaviours: &[Behaviour]) -> (Fakes, Outliers) {
    let fakes = Fakes::default();
    fakes.set(behaviours);
    (fakes.clone(), Outliers::new(fakes, Gauge::default()))
}

async fn used_after(outliers: &Outliers, seconds: u64) -> String {
    sleep(Duration::from_secs(seconds)).await;
    let mut names = Vec::from_iter(outliers.peers.names());
    outliers.remove_ejected(&mut names, String::as_str);
    names.concat()
}

#[tokio::test(start_paused = true)]
async fn one_suspicion_finds_all_bad_peers_and_they_return_without_calls() {
    for (behaviours, used) in [
        ([Works, Works, Works], "abc"),
        ([Busy, Works, Works], "abc"),
        ([Fails, Works, Works], "bc"),
        ([Hangs, Fails, Works], "c"),
        ([Slow, Works, Works], "bc"),
        ([Lossy, Works, Works], "bc"),
        ([Slow, Slow, Works], "abc"),
        ([Hangs, Slow, Fails], "b"),
        ([Fails, Hangs, Fails], "abc"),
    ] {
        let (fakes, outliers) = start(&behaviours);
        outliers.suspect("a");
        sleep(probe::TIMEOUT).await;
        for _ in 0..3 * MEMORY.as_secs() {
            assert_eq!(used_after(&outliers, 1).await, used, "{behaviours:?}");
        }
        fakes.set(&[Works; 3]);
        assert_eq!(used_after(&outliers, 15).await, "abc", "{behaviours:?}");
        assert_eq!(outliers.ejected.get(), 0);
        let probes = fakes.probes.load(Relaxed);
        sleep(2 * MEMORY).await;
        assert_eq!(fakes.probes.load(Relaxed), probes);
        assert!(outliers.records.lock().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn overloaded_peers_get_few_probes() {
    let (fakes, outliers) = start(&[Slow, Slow]);
    outliers.suspect("a");
    assert_eq!(used_after(&outliers, 120).await, "ab");
    assert!((20..30).contains(&fakes.probes.load(Relaxed)));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_hangs_ejects_its_peer_before_it_ends() {
    let (_, outliers) = start(&[Hangs, Works]);
    let call = outliers.watch::<()>("a", pending());
    assert!(timeout(Duration::from_secs(2), call).await.is_err());
    assert_eq!(used_after(&outliers, 0).await, "b");
}

#[tokio::test(start_paused = true)]
async fn the_errors_of_one_tenant_eject_nobody_and_cost_few_probes() {
    let (fakes, outliers) = start(&[Works, Works]);
    for _ in 0..28 {
        fail_call(&outliers).await;
        assert_eq!(used_after(&outliers, 1).await, "ab");
    }
    assert_eq!(fakes.probes.load(Relaxed), 6 * REQUESTS);
}

async fn fail_call(outliers: &Outliers) {
    let call = async { Err::<(), _>(RpcError::Internal("an object cannot be read".into())) };
    assert!(outliers.watch("a", call).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn an_only_peer_is_probed_after_an_error_but_not_for_slow_calls() {
    let (fakes, outliers) = start(&[Fails]);
    assert!(timeout(MEMORY, outliers.watch::<()>("a", pending())).await.is_err());
    assert_eq!(fakes.probes.load(Relaxed), 0);
    fail_call(&outliers).await;
    assert_eq!(used_after(&outliers, 2).await, "a");
    assert!(outliers.have_all_failed());
    fakes.set(&[Works]);
    sleep(probe::TIMEOUT).await;
    assert!(!outliers.have_all_failed());
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_has_gone_is_remembered_for_a_while() {
    for (absence, used, ejected) in [(MEMORY / 2, "a", 1), (MEMORY * 2, "ab", 0)] {
        let (fakes, outliers) = start(&[Works]);
        outliers.eject("b", "its connection broke");
        sleep(absence).await;
        fakes.set(&[Works, Hangs]);
        assert_eq!(used_after(&outliers, 0).await, used);
        assert_eq!(outliers.ejected.get(), ejected);
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_caller_finds_out_whether_all_peers_fail() {
    for (behaviours, expect) in [(&[Hangs][..], true), (&[Hangs, Fails], true), (&[Fails, Works], false)] {
        let (_, outliers) = start(behaviours);
        outliers.probe_all();
        sleep(probe::TIMEOUT + PROBE_PAUSE).await;
        assert_eq!(outliers.have_all_failed(), expect, "{behaviours:?}");
    }
}
