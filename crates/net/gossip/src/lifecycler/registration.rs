//! The writes of one instance's record: changes, heartbeats, and the conflict with a second process under its id.
//!
//! Two ingesters under one id each get a part of its writes, so both report lost rows. The older one takes the record
//! back at once, and the younger one gives up when it has seen that repeatedly.

use super::{LifecyclerConfig, unlisted};
use crate::Gossip;
use parking_lot::Mutex;
use skald_ring::{AutoForget, Instance, LostLog, Rival, State, auto_forget};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio_util::sync::CancellationToken;

/// Times that an older process must replace the record to count as alive. Late gossip of a dead one can do so once.
const OVERRULED_MAX: u32 = 3;

/// State shared by a lifecycler and its tasks.
pub(super) struct Registration {
    pub(super) gossip: Gossip,
    pub(super) config: LifecyclerConfig,
    pub(super) record: Mutex<Instance>,
    pub(super) stop: CancellationToken,
    pub(super) listing: Mutex<Listing>,
    /// Times that an older process has replaced the record.
    overruled: AtomicU32,
}

/// What an ingester knows of its record in the bucket.
pub(super) struct Listing {
    pub(super) is_listed: bool,
    /// Whether it becomes ACTIVE as soon as it is listed.
    pub(super) is_waiting: bool,
}

impl Registration {
    pub(super) fn new(gossip: Gossip, config: LifecyclerConfig, record: Instance, is_listed: bool) -> Self {
        Self {
            gossip,
            config,
            record: Mutex::new(record),
            stop: CancellationToken::new(),
            listing: Mutex::new(Listing { is_listed, is_waiting: false }),
            overruled: AtomicU32::new(0),
        }
    }

    /// Moves from PENDING to JOINING, then ACTIVE.
    pub(super) fn activate(&self) {
        self.write(|record, _| record.state = State::Joining);
        self.write(|record, now_ms| {
            record.state = State::Active;
            record.holds_nothing = false;
            if record.registered_ms == 0 {
                record.registered_ms = now_ms;
            }
        });
    }

    /// Notes that the bucket has the record, and activates an instance that waits for that.
    pub(super) async fn note_listed(&self) {
        let was_listed = {
            let mut listing = self.listing.lock();
            if std::mem::take(&mut listing.is_waiting) {
                self.activate();
            }
            std::mem::replace(&mut listing.is_listed, true)
        };
        if !was_listed {
            unlisted::set(&self.config, false).await;
        }
    }

    /// Notes that the bucket lacks the record, or is about to.
    pub(super) async fn note_unlisted(&self) {
        self.listing.lock().is_listed = false;
        unlisted::set(&self.config, true).await;
    }

    /// See [`skald_ring::Rings::shares_loss_with_absent`].
    pub(super) fn shares_loss_with_absent(&self) -> bool {
        let Some(roster) = &self.config.roster else { return false };
        let own = self.record.lock().clone();
        self.gossip.snapshot().shares_loss_with_absent(&own, self.gossip.now_ms(), &roster.config)
    }

    /// Changes and publishes the record. Holding the lock keeps the changes in order.
    pub(super) fn write(&self, change: impl FnOnce(&mut Instance, u64)) {
        let mut record = self.record.lock();
        change(&mut record, self.gossip.now_ms());
        self.bound_loss(&mut record);
        record.health = (self.config.health)();
        if let Some(rival) = self.rival(&record) {
            record.lose_rows(self.gossip.now_ms());
            if rival == Rival::Older && self.overruled.fetch_add(1, Relaxed) + 1 >= OVERRULED_MAX {
                self.config.displaced.cancel();
                self.stop.cancel();
            }
        }
        if self.config.displaced.is_cancelled() {
            return;
        }
        if let Err(error) = self.gossip.update(&self.config.ring, record.clone()) {
            tracing::error!(
                %error, id = %record.id,
                "cannot publish this instance's ring record; other members miss its heartbeat and state"
            );
        }
    }

    /// Moves the end of a loss back to the latest time that any member's clock shows. If a wrong clock has dated it, the
    /// others could otherwise not flush beyond it, and the instance would stay unready.
    fn bound_loss(&self, own: &mut Instance) {
        let now_ms = self.gossip.now_ms();
        let Some(lost) = own.lost.as_mut().filter(|lost| lost.ended_ms > now_ms) else { return };
        let rings = self.gossip.snapshot();
        let members = rings.records(&self.config.ring).map(|record| &record.instance);
        let others = members.filter(|other| other.id != self.config.id && other.state != State::Left);
        let latest_ms = others.map(|other| other.heartbeat_ms).fold(now_ms, u64::max);
        if lost.ended_ms > latest_ms {
            *lost = LostLog { flushed_ms: 0, ended_ms: latest_ms };
        }
    }

    /// The other writer of a log that has replaced the record `own`, if any.
    fn rival(&self, own: &Instance) -> Option<Rival> {
        own.writer.as_ref()?;
        own.rival(&self.gossip.snapshot().get(&self.config.ring, &own.id)?.instance)
    }

    /// Takes the record back from a younger process.
    fn defend_name(&self) {
        let rival = self.rival(&self.record.lock());
        if rival == Some(Rival::Younger) {
            self.heartbeat();
        }
    }

    pub(super) fn heartbeat(&self) {
        let snapshot = self.gossip.snapshot();
        let previous = snapshot.get(&self.config.ring, &self.config.id).map(|r| &*r.instance);
        if let Some(previous) = previous.filter(|k| k.addr != self.config.addr && k.state != State::Left) {
            let (id, ring) = (&self.config.id, &self.config.ring);
            tracing::error!(
                %id, %ring, other = %previous.addr,
                "the ring lists this instance ID at another address; if both processes run, give each its own \
                 common.ring.instance_id"
            );
        }
        let forgotten = previous.is_some_and(|previous| previous.forgotten && previous.state == State::Left);
        if forgotten {
            tracing::warn!(
                id = %self.config.id, ring = %self.config.ring,
                "this instance was forgotten from the ring while it was running; registering again"
            );
        }
        self.write(|record, now_ms| {
            if forgotten && record.registered_ms != 0 {
                record.registered_ms = now_ms;
            }
        });
    }

    fn forget_others(&self, rule: &AutoForget) {
        let snapshot = self.gossip.snapshot();
        for id in auto_forget(&snapshot, &self.config.ring, self.gossip.now_ms(), rule) {
            if id != self.config.id && self.gossip.forget(&self.config.ring, &id) {
                tracing::warn!(
                    %id, ring = %self.config.ring, silent_for = ?rule.silent_for,
                    "removed an instance from the ring (auto-forget), because its heartbeats have stopped"
                );
            }
        }
    }
}

/// Sends heartbeats until stopped. Cancellation takes effect between two heartbeats.
pub(super) async fn heartbeat_loop(registration: Arc<Registration>) {
    let period = registration.config.heartbeat_period.max(Duration::from_millis(1));
    let mut ticks = tokio::time::interval(period);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    ticks.tick().await;
    let mut last_ms = registration.gossip.now_ms();
    let mut steady_since_ms = last_ms;
    let mut rings = registration.gossip.subscribe();
    loop {
        tokio::select! {
            biased;
            () = registration.stop.cancelled() => return,
            _ = ticks.tick() => registration.heartbeat(),
            Ok(()) = rings.changed(), if registration.config.writer.is_some() => {
                registration.defend_name();
                continue;
            }
        }
        // A paused process or suspended machine has missed the others' heartbeats. It forgets members only after it has
        // itself been running for their full period of silence.
        let now_ms = registration.gossip.now_ms();
        if now_ms.saturating_sub(last_ms) > 3 * period.as_millis() as u64 {
            steady_since_ms = now_ms;
        }
        last_ms = now_ms;
        if let Some(rule) = &registration.config.auto_forget
            && now_ms.saturating_sub(steady_since_ms) > rule.silent_for.as_millis() as u64
        {
            registration.forget_others(rule);
        }
    }
}
