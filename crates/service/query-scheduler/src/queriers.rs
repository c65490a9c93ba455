//! The background work that finds failed queriers.

use std::{collections::BTreeSet, sync::Weak};

use async_trait::async_trait;
use parking_lot::Mutex;
use skald_outliers::{Peers, SLOW_CALL, probe};
use skald_wire::RpcError;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

use crate::state::State;

/// As many tasks as a small query runs one after the other.
const REQUESTS_PER_PROBE: u32 = 3;

/// The connected queriers. The reference is weak, because the state owns their detector.
pub(crate) struct Queriers(pub(crate) Weak<Mutex<State>>);

#[async_trait]
impl Peers for Queriers {
    fn role(&self) -> &'static str {
        "querier"
    }

    fn names(&self) -> BTreeSet<String> {
        self.0.upgrade().map(|state| state.lock().querier_names()).unwrap_or_default()
    }

    fn requests_per_probe(&self) -> u32 {
        REQUESTS_PER_PROBE
    }

    async fn probe(&self, name: &str) -> Result<(), RpcError> {
        let gone = || RpcError::Unavailable("its connection broke".into());
        let outcome = self.0.upgrade().and_then(|state| state.lock().probe(name)).ok_or_else(gone)?;
        probe::check(&outcome.await.map_err(|_| gone())?)
    }

    fn changed(&self) {
        if let Some(state) = self.0.upgrade() {
            state.lock().dispatch(Instant::now());
        }
    }
}

/// Looks for slow tasks whenever the querier `worker` has any. It never returns.
pub(crate) async fn watch_tasks(state: &Mutex<State>, worker: u64, task_started: &Notify) {
    loop {
        task_started.notified().await;
        while state.lock().suspect_if_slow(worker, Instant::now()) {
            sleep(SLOW_CALL).await;
        }
    }
}
