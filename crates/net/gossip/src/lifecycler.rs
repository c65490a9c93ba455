//! Lifecycle of one instance in one ring: registration, heartbeats and departure.
//!
//! ```text
//! start ──▶ PENDING ──activate──▶ JOINING ▶ ACTIVE ──leaving──▶ LEAVING ──leave──▶ LEFT
//! ```
//! The lifecycler owns the instance's record, and every change goes through it. Each heartbeat rewrites the record,
//! which undoes writes by others, such as a forget. The instance keeps its token in a file and finds its old record in
//! gossip, so a restart is not a departure.
//!
//! Flushing, draining and waiting for the gateways are up to the service, between `leaving` and `leave`.

mod config;
mod enrolment;
mod registration;
mod unlisted;

pub use config::LifecyclerConfig;

use crate::{Gossip, GossipError, token_store};
use enrolment::Enrolment;
use parking_lot::Mutex;
use registration::{Registration, heartbeat_loop};
use skald_model::{LogPosition, Writer};
use skald_ring::{Instance, LostLog, State};
use skald_runtime::restarting;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};
use tokio::task::JoinHandle;

/// Failure to register an instance.
#[derive(Debug, thiserror::Error)]
pub enum LifecyclerError {
    /// The token cannot be read or stored. The text names the file.
    #[error("{0}")]
    Token(String),
    /// The record cannot be gossiped.
    #[error(transparent)]
    Gossip(#[from] GossipError),
}

/// A registered instance. Dropping it only stops the heartbeats, which looks like a crash to its peers.
pub struct Lifecycler {
    registration: Arc<Registration>,
    heartbeat_task: Mutex<Option<JoinHandle<()>>>,
    enrolment: Mutex<Option<Enrolment>>,
    /// Whether leaving is permanent.
    unregister: AtomicBool,
    /// Whether it leaves with rows that may not be in the bucket.
    holds_rows: AtomicBool,
}

impl Lifecycler {
    /// Registers the instance as PENDING and starts its heartbeats. A returning instance keeps its membership, token
    /// and read-only mark. After an unfinished departure it becomes writable again.
    ///
    /// # Errors
    /// If the token file is unreadable or corrupt, or a name is too long for a record.
    pub async fn start(gossip: Gossip, config: LifecyclerConfig) -> Result<Self, LifecyclerError> {
        let token = load_token(&config).await?;
        gossip.joined(config.join_wait).await;
        let snapshot = gossip.snapshot();
        let previous = snapshot.get(&config.ring, &config.id).map(|r| &*r.instance);
        let mut record = Instance::new(&config.ring, &config.id, &config.addr);
        record.http_addr.clone_from(&config.http_addr);
        record.incarnation = config.incarnation;
        record.login = config.login;
        record.zone.clone_from(&config.zone);
        record.version.clone_from(&config.version);
        record.protocol = skald_ring::PROTOCOL;
        record.holds_nothing =
            config.starts_empty && previous.is_none_or(|previous| previous.holds_nothing || previous.has_departed());
        // The bucket may be down. An ingester that has taken writes is listed there until it has flushed all, or is forgotten.
        let seems_listed = match previous {
            Some(previous) => previous.state != State::Left && previous.registered_ms != 0 && !previous.holds_nothing,
            None => !config.starts_empty,
        };
        let is_listed = seems_listed && !unlisted::is_set(&config).await;
        if let Some(previous) = previous {
            record.writer.clone_from(&previous.writer);
            (record.last_seq, record.earlier) = (previous.last_seq, previous.earlier.clone());
            record.flushed_ms = previous.flushed_ms;
            record.wal_position = previous.wal_position;
            record.lost = LostLog::on_return(previous, config.writer.as_ref());
            if record.lost != previous.lost {
                tracing::warn!(
                    id = %config.id,
                    "the ingester restarted without its WAL; until the other ingesters have flushed, queries need all \
                     of them"
                );
                if previous.is_restored() {
                    record.lose_rows(gossip.now_ms());
                } else if let (Some(lost), Some(roster)) = (&mut record.lost, &config.roster)
                    && !gossip.view(&config.ring, &roster.config).has_lost_rows(&config.id)
                {
                    // The others have made up for any earlier loss, so this one does not reach back to that.
                    lost.flushed_ms = previous.flushed_ms;
                }
            }
            record.token = previous.token;
            match (previous.state, previous.read_only_since_ms) {
                (State::Left, _) => {}
                // An unfinished departure: other instances have owned its streams in the meantime.
                (State::Leaving, Some(_)) => record.registered_ms = gossip.now_ms(),
                // Other instances may have owned its streams before the ring was restored.
                (_, None) if previous.is_restored() => record.registered_ms = gossip.now_ms(),
                (_, read_only_since_ms) => {
                    record.registered_ms = previous.registered_ms;
                    record.read_only_since_ms = read_only_since_ms;
                }
            }
        }
        record.write_log(config.writer.clone());
        match token {
            Some(token) => record.token = token,
            None => store_token(&config, record.token).await?,
        }
        gossip.update(&config.ring, record.clone())?;
        let unregister = AtomicBool::new(config.unregister_on_shutdown);
        let roster = config.roster.clone();
        let registration = Arc::new(Registration::new(gossip, config, record, is_listed));
        let heartbeats = restarting("heartbeat", registration.clone(), |it| Box::pin(heartbeat_loop(it.clone())));
        let heartbeat_task = Mutex::new(Some(tokio::spawn(heartbeats)));
        let mut this = Self {
            registration,
            heartbeat_task,
            enrolment: Mutex::new(None),
            unregister,
            holds_rows: AtomicBool::new(false),
        };
        if let Some(roster) = roster {
            if !is_listed {
                this.registration.note_unlisted().await;
            }
            this.enrolment = Mutex::new(Some(Enrolment::start(this.registration.clone(), roster).await));
        }
        Ok(this)
    }

    /// Moves to JOINING, then ACTIVE. Call it once the instance serves requests. An ingester without a record in the
    /// bucket stays PENDING until it has stored one.
    pub fn activate(&self) {
        let needs_record = self.enrolment.lock().as_ref().is_some_and(Enrolment::needs_record);
        let mut listing = self.registration.listing.lock();
        listing.is_waiting = needs_record && !listing.is_listed;
        if listing.is_waiting {
            tracing::warn!(
                "the ingester stays PENDING and takes no writes until its ring record is in the bucket; if this \
                 lasts, check the object store"
            );
            // Pushes would count it as a failed replica for as long as it has a place.
            self.change(|record, _| record.registered_ms = 0);
        } else {
            self.registration.activate();
        }
    }

    /// Whether [`Lifecycler::activate`] waits for the bucket.
    pub fn waits_for_bucket(&self) -> bool {
        self.registration.listing.lock().is_waiting
    }

    /// Disables or enables new writes. Reads are served either way.
    pub fn set_read_only(&self, read_only: bool) {
        self.change(|record, now_ms| match (read_only, record.read_only_since_ms) {
            (true, None) => record.read_only_since_ms = Some(now_ms),
            (false, Some(_)) => {
                record.read_only_since_ms = None;
                // Other instances have owned its streams in the meantime, which look-backs must see.
                record.registered_ms = now_ms;
            }
            _ => {}
        });
    }

    /// Records the newest object of the instance's log. The next heartbeat publishes it.
    pub fn set_last_seq(&self, seq: u64) {
        let mut record = self.registration.record.lock();
        record.last_seq = record.last_seq.max(seq);
    }

    /// Records that all rows accepted before `flushed_ms` are in the bucket. The next heartbeat publishes it.
    pub fn set_flushed(&self, flushed_ms: u64) {
        let now_ms = self.registration.gossip.now_ms();
        let mut record = self.registration.record.lock();
        // A time from before the clock was set back would claim rows that are still to come.
        let claims = [record.flushed_ms, flushed_ms].into_iter().filter(|claim_ms| *claim_ms <= now_ms);
        record.flushed_ms = claims.max().unwrap_or(0);
    }

    /// Records [`Instance::shard_sizes`]. The next heartbeat publishes it.
    pub fn set_shard_sizes(&self, hash: u32) {
        self.registration.record.lock().shard_sizes = hash;
    }

    /// Records the progress of the WAL. The next heartbeat publishes it.
    pub fn set_wal_position(&self, position: u64) {
        self.registration.record.lock().wal_position = position;
    }

    /// Publishes that the instance may lack rows that it has acknowledged until now. It is no witness for reads until
    /// the other members have flushed their copies.
    pub fn report_lost_rows(&self) {
        self.change(Instance::lose_rows);
    }

    /// Like [`Lifecycler::report_lost_rows`], for an instance that has returned with another log. Its start has noted
    /// the last flush of the old one, and no earlier rows are lost.
    pub fn report_lost_log(&self) {
        self.change(|record, now_ms| match &mut record.lost {
            Some(lost) => lost.ended_ms = lost.ended_ms.max(now_ms),
            None => record.lose_rows(now_ms),
        });
    }

    /// Replaces the published end of the instance's previous log.
    pub fn set_earlier(&self, earlier: Option<LogPosition>) {
        self.change(|record, _| record.earlier = earlier);
    }

    /// Switches to a new log, after another process has sealed the old one.
    pub fn set_writer(&self, writer: Writer) {
        self.change(|record, _| record.write_log(Some(writer)));
    }

    /// Makes the coming departure permanent, regardless of [`LifecyclerConfig::unregister_on_shutdown`].
    pub fn unregister_on_leave(&self) {
        self.unregister.store(true, Relaxed);
    }

    /// Keeps [`Lifecycler::leave`] from ending in LEFT. The instance may have the only replica of some rows, so its
    /// record must show it as missing until it returns.
    pub fn stay_registered_on_leave(&self) {
        self.unregister.store(false, Relaxed);
        self.holds_rows.store(true, Relaxed);
    }

    /// Moves to LEAVING and publishes the newest object of the log. If the instance unregisters, its streams move to
    /// others at once. Call it again after the last flush.
    pub fn leaving(&self, last_seq: u64) {
        let unregister = self.unregister.load(Relaxed);
        self.registration.listing.lock().is_waiting = false;
        self.change(|record, now_ms| {
            record.state = State::Leaving;
            record.last_seq = record.last_seq.max(last_seq);
            if unregister {
                record.read_only_since_ms.get_or_insert(now_ms);
            }
        });
    }

    /// Stops the heartbeats and publishes the end of the log. The record becomes LEFT, or stays LEAVING if the instance
    /// does not unregister. Call [`Gossip::leave`] afterwards to send the change to peers.
    pub async fn leave(&self, last_seq: u64) {
        self.registration.stop.cancel();
        let heartbeat_task = self.heartbeat_task.lock().take();
        if let Some(heartbeat_task) = heartbeat_task {
            // An error is a panic of the task, which tokio has already reported.
            let _ = heartbeat_task.await;
        }
        if self.registration.shares_loss_with_absent() {
            tracing::warn!(
                "this ingester stays in the ring after it stops, because it lost lines whose last copies may be on an \
                 ingester that is down; start that one with its WAL"
            );
            self.stay_registered_on_leave();
        }
        self.registration.record.lock().holds_nothing =
            self.registration.config.writer.is_some() && !self.holds_rows.load(Relaxed);
        self.leaving(last_seq);
        let enrolment = self.enrolment.lock().take();
        if let Some(enrolment) = enrolment {
            enrolment.finish(self.holds_rows.load(Relaxed)).await;
            // The bucket is down, and still has the record. The next start must not wait for the bucket then.
            if self.registration.listing.lock().is_listed && !self.unregister.load(Relaxed) {
                self.change(|record, _| record.holds_nothing = false);
            }
        }
        if self.unregister.load(Relaxed) {
            self.change(|record, _| record.state = State::Left);
        }
    }

    /// The record as this instance last wrote it.
    pub fn record(&self) -> Instance {
        self.registration.record.lock().clone()
    }

    /// The current state.
    pub fn state(&self) -> State {
        self.registration.record.lock().state
    }

    fn change(&self, change: impl FnOnce(&mut Instance, u64)) {
        self.registration.write(change);
    }
}

impl Drop for Lifecycler {
    fn drop(&mut self) {
        self.registration.stop.cancel();
    }
}

async fn load_token(config: &LifecyclerConfig) -> Result<Option<u32>, LifecyclerError> {
    let Some(path) = config.tokens_file.clone() else { return Ok(None) };
    let loaded = skald_runtime::blocking(move || token_store::load(&path)).await;
    loaded.expect("loading does not panic").map_err(|e| LifecyclerError::Token(e.to_string()))
}

async fn store_token(config: &LifecyclerConfig, token: u32) -> Result<(), LifecyclerError> {
    let Some(path) = config.tokens_file.clone() else { return Ok(()) };
    let stored = skald_runtime::blocking(move || token_store::store(&path, token)).await;
    stored.expect("storing does not panic").map_err(|e| LifecyclerError::Token(e.to_string()))
}
