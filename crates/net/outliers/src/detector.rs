//! The records of one caller's peers. Each record has a task, which probes the peer and ends when the record expires.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use skald_health::Status;
use skald_wire::RpcError;
use tokio::time::{Instant, sleep, timeout};

use crate::{
    probe,
    record::{PROBE_PAUSE, Record, worst_used},
};

/// A call that takes longer raises a suspicion, unless [`Peers::slow_call`] is shorter.
pub const SLOW_CALL: Duration = Duration::from_millis(750);

/// A probe that takes longer degrades its peer. It takes milliseconds as a rule.
const SLOW_PROBE: Duration = Duration::from_secs(1);

/// Peers that can take each other's calls.
///
/// Only background tasks, [`Outliers::have_all_failed`] and [`Outliers::probe_all`] call `names`, `probe` and `changed`.
/// So these may take a lock under which the other methods of [`Outliers`] are used.
#[async_trait]
pub trait Peers: Send + Sync + 'static {
    /// Their role, for logs.
    fn role(&self) -> &'static str;
    /// The names of those that exist now.
    fn names(&self) -> BTreeSet<String>;
    /// The time after which a call raises a suspicion.
    fn slow_call(&self) -> Duration {
        SLOW_CALL
    }
    /// The requests that a probe sends one after the other. A single one often gets through a lossy link in time.
    fn requests_per_probe(&self) -> u32 {
        1
    }
    /// Sends one request of a [probe](crate::probe). The caller sets the timeout.
    async fn probe(&self, name: &str) -> Result<(), RpcError>;
    /// Called after the preference among them may have changed.
    fn changed(&self) {}
}

/// The peers that have failed a caller. Clones share the state.
#[derive(Clone)]
pub struct Outliers {
    peers: Arc<dyn Peers>,
    /// Only peers that were suspected or probed within the last minute have one.
    records: Arc<Mutex<BTreeMap<String, Record>>>,
    ejected: Gauge,
    busy_at: Arc<Mutex<Option<Instant>>>,
}

impl Outliers {
    /// Creates a detector that trusts all `peers`. `ejected` counts those that it stops trusting.
    pub fn new(peers: impl Peers, ejected: Gauge) -> Self {
        Self { peers: Arc::new(peers), records: Arc::default(), ejected, busy_at: Arc::default() }
    }

    /// Removes the ejected `candidates`, and returns them. It never removes all.
    pub fn remove_ejected<T>(&self, candidates: &mut Vec<T>, name: impl Fn(&T) -> &str) -> Vec<T> {
        let records = self.records.lock();
        let status = |candidate: &T| records.get(name(candidate)).map_or(Status::Working, Record::status);
        let worst = worst_used(candidates.iter().map(status));
        candidates.extract_if(.., |candidate| status(candidate) > worst).collect()
    }

    /// Returns whether the peer has failed, and has answered no probe since.
    pub fn has_failed(&self, name: &str) -> bool {
        self.status(name) == Status::Failing
    }

    /// Returns the names of the ejected peers, each with `true` if it has failed and is not merely slow.
    pub fn ejected(&self) -> Vec<(String, bool)> {
        let records = self.records.lock();
        let ejected = records.iter().filter(|(_, record)| record.status() != Status::Working);
        ejected.map(|(name, record)| (name.clone(), record.status() == Status::Failing)).collect()
    }

    /// Notes that a peer has completed a call after working on it for `duration`. A quick one proves nothing, because small
    /// calls pass a link that drops large packets.
    pub fn note_work(&self, duration: Duration) {
        if duration >= SLOW_CALL {
            *self.busy_at.lock() = Some(Instant::now());
        }
    }

    /// Returns whether there are peers, and all of them have failed. Those that still complete slow work are only overloaded.
    pub fn have_all_failed(&self) -> bool {
        let names = self.peers.names();
        let is_busy = self.busy_at.lock().is_some_and(|at| at.elapsed() < probe::TIMEOUT);
        !is_busy && !names.is_empty() && names.iter().all(|name| self.has_failed(name))
    }

    /// Has the peer probed. It keeps getting calls meanwhile.
    pub fn suspect(&self, name: &str) {
        self.update(name, Record::suspect);
    }

    /// Has all peers probed, even an only one, because they have failed another caller.
    pub fn probe_all(&self) {
        for name in self.peers.names() {
            self.update(&name, Record::note_failed_call);
        }
    }

    /// Ejects the peer at once, for a failure such as a broken connection.
    pub fn eject(&self, name: &str, cause: &str) {
        self.judge(name, Status::Failing, cause);
    }

    /// Runs a `call` to the peer, and suspects the peer if it fails or for as long as it is slow.
    ///
    /// # Errors
    /// That of the call.
    pub async fn watch<T>(&self, name: &str, call: impl Future<Output = Result<T, RpcError>>) -> Result<T, RpcError> {
        let response = probe::while_slow(call, self.peers.slow_call(), || self.suspect(name)).await;
        if response.as_ref().is_err_and(probe::is_fault) {
            self.update(name, Record::note_failed_call);
        }
        response
    }

    fn status(&self, name: &str) -> Status {
        self.records.lock().get(name).map_or(Status::Working, Record::status)
    }

    fn judge(&self, name: &str, result: Status, cause: &str) {
        let role = self.peers.role();
        match self.update(name, |record, now| record.judge(result, now)) {
            (before, after) if before == after => {}
            (Status::Working, _) => {
                tracing::warn!(
                    role,
                    peer = name,
                    cause,
                    "a peer is ejected until it passes probes; other peers, if any, get its work"
                )
            }
            (_, Status::Working) => tracing::info!(role, peer = name, "an ejected peer is used again"),
            _ => {}
        }
    }

    /// Changes the peer's record. Returns its status before and after.
    fn update(&self, name: &str, change: impl FnOnce(&mut Record, Instant)) -> (Status, Status) {
        let mut records = self.records.lock();
        let now = Instant::now();
        let record = records.entry(name.to_owned()).or_insert_with(|| {
            tokio::spawn(self.clone().follow(name.to_owned()));
            Record::new(now)
        });
        let before = record.status();
        change(record, now);
        self.ejected.inc_by(i64::from(record.status() != Status::Working) - i64::from(before != Status::Working));
        (before, record.status())
    }

    /// Probes the peer whenever that is due, until its record expires.
    async fn follow(self, name: String) {
        let mut prober = Prober { outliers: self, name, announced: Status::Working };
        while !prober.holds(Record::is_expired) {
            prober.announce();
            if prober.holds(Record::is_probe_due) && prober.is_worth_probing() {
                prober.probe().await;
            }
            sleep(PROBE_PAUSE).await;
        }
    }
}

/// The task of one record.
struct Prober {
    outliers: Outliers,
    name: String,
    announced: Status,
}

impl Prober {
    fn holds(&self, condition: fn(&Record, Instant) -> bool) -> bool {
        self.outliers.records.lock().get(&self.name).is_some_and(|record| condition(record, Instant::now()))
    }

    /// An only peer gets all calls anyway, so it matters only whether it has failed.
    fn is_worth_probing(&self) -> bool {
        let names = self.outliers.peers.names();
        names.contains(&self.name) && (names.len() > 1 || self.holds(|record, _| record.has_evidence()))
    }

    async fn probe(&mut self) {
        const LATE: &str = "no timely answer to a probe";
        let (peers, name) = (Arc::clone(&self.outliers.peers), self.name.clone());
        let began = Instant::now();
        let requests = async {
            for _ in 0..peers.requests_per_probe() {
                peers.probe(&name).await?;
                // More requests would make a slow peer look failed.
                if began.elapsed() > SLOW_PROBE {
                    break;
                }
            }
            Ok(())
        };
        let mut if_answered = Status::Working;
        // Calls must not follow the probe until it times out.
        let degrade = || {
            if_answered = Status::Degraded;
            self.judge(self.outliers.status(&name).max(Status::Degraded), LATE);
        };
        let response = probe::while_slow(timeout(probe::TIMEOUT, requests), SLOW_PROBE, degrade).await;
        match response {
            Ok(Err(error)) if probe::is_fault(&error) => self.judge(Status::Failing, &error.to_string()),
            Ok(_) => self.judge(if_answered, LATE),
            Err(_) => self.judge(Status::Failing, LATE),
        }
    }

    fn judge(&mut self, result: Status, cause: &str) {
        self.outliers.judge(&self.name, result, cause);
        self.announce();
    }

    fn announce(&mut self) {
        let before = std::mem::replace(&mut self.announced, self.outliers.status(&self.name));
        if before == self.announced {
            return;
        }
        // Others may share the fault. Users must not have to find each, nor all be sent to one that is no better.
        if before == Status::Working {
            self.outliers.peers.names().iter().for_each(|name| self.outliers.suspect(name));
        }
        self.outliers.peers.changed();
    }
}

/// Also after a panic, since a peer that nobody probes would stay ejected.
impl Drop for Prober {
    fn drop(&mut self) {
        if self.outliers.records.lock().remove(&self.name).is_some_and(|record| record.status() != Status::Working) {
            self.outliers.ejected.dec();
        }
    }
}
