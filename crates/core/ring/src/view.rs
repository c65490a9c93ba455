//! A snapshot of one ring, which serves all lookups.
//!
//! A view is a pure function of state, time and settings, and is cheap to create. Health changes with time alone, so
//! create a new view for every request or every few hundred milliseconds.
//!
//! Writes go to RF members in placement ([`Instance::has_place`]), which `write_set` chooses.
//!
//! Reads go to every registered instance and to forgotten members with a recent heartbeat, which may be alive, hold
//! rows and return. A write needs floor(rf/2)+1 replicas, so a read tolerates floor(rf/2) failed instances or zones. A
//! member that recently lost its log responds, but counts as failed ([`crate::LostLog`]).

use crate::{
    Instance, RingConfig, Rings, State,
    placement::{score, seeds, spread},
};
use skald_model::{CommitVector, LogPosition};
use smallvec::SmallVec;
use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
};

/// An instance in a view.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its record.
    pub instance: Arc<Instance>,
    /// True if a heartbeat was seen within the heartbeat timeout.
    pub healthy: bool,
    /// It lost rows of which others may hold the last duplicates, or two processes use its id. Its responses may be
    /// incomplete.
    pub lost_rows: bool,
    pub(crate) seed: u64,
    /// Cached [`Instance::has_place`]. With the zone number below, lookups read only the chosen members' records.
    pub(crate) has_place: bool,
    pub(crate) zone: u32,
}

impl Member {
    /// Creates a member that is no longer in the ring.
    const fn forgotten(instance: Arc<Instance>) -> Self {
        Self { instance, healthy: false, lost_rows: false, seed: 0, has_place: false, zone: 0 }
    }

    /// True if it can accept a write right now.
    pub fn takes_writes(&self) -> bool {
        self.healthy && self.instance.state == State::Active && self.instance.read_only_since_ms.is_none()
    }
}

/// The instances that a read must query.
#[derive(Clone, Debug)]
pub struct ReadSet {
    /// All of them, including unhealthy ones. Callers query those too, or count them as failed at once.
    pub members: Vec<Member>,
    /// Number of tolerated failures: instances, or zones when `by_zone`.
    pub tolerated: usize,
    /// True when failures count once per zone.
    pub by_zone: bool,
}

/// One ring, or one tenant's part of it, at one moment.
#[derive(Clone, Debug)]
pub struct RingView {
    pub(crate) members: Vec<Member>,
    pub(crate) config: RingConfig,
    leaving: CommitVector,
    /// Forgotten members with a log that may still be alive.
    forgotten: Vec<Member>,
    flush_up_to_ms: u64,
    /// For each zone, the positions of its members by rank. Only writes need them.
    pub(crate) columns: OnceLock<Vec<Vec<usize>>>,
}

impl RingView {
    /// The ring named `ring` as `state` shows it at `now_ms`.
    pub fn new(state: &Rings, ring: &str, now_ms: u64, config: &RingConfig) -> Self {
        let timeout_ms = config.heartbeat_timeout.as_millis() as u64;
        let mut leaving = CommitVector::new();
        for record in state.records(ring) {
            let instance = &record.instance;
            // Reads do without a new member, which may have left with this log before.
            let may_not_report = matches!(instance.state, State::Leaving | State::Left) || instance.is_new();
            if may_not_report && let Some(writer) = &instance.writer {
                leaving.raise(writer, instance.last_seq);
            }
            if let Some(LogPosition { writer, seq }) = &instance.earlier {
                leaving.raise(writer, *seq);
            }
        }
        let records: Vec<_> = state.records(ring).filter(|r| r.instance.state != State::Left).collect();
        let instances: Vec<_> = records.iter().map(|r| r.instance.clone()).collect();
        let seeds = seeds(&instances);
        let may_live = |instance: &Instance| {
            let forgotten = instance.state == State::Left && instance.forgotten && instance.writer.is_some();
            forgotten && now_ms.saturating_sub(instance.heartbeat_ms) <= timeout_ms
        };
        let forgotten = state.records(ring).map(|record| &record.instance).filter(|instance| may_live(instance));
        let mut forgotten: Vec<_> = forgotten.map(|instance| Member::forgotten(instance.clone())).collect();
        let zones: BTreeSet<&str> = instances.iter().map(|i| &*i.zone).collect();
        let zones: Vec<&str> = zones.into_iter().collect();
        let mut members: Vec<_> = records
            .into_iter()
            .zip(seeds)
            .map(|(record, seed)| Member {
                instance: record.instance.clone(),
                healthy: now_ms.saturating_sub(record.seen_ms) <= timeout_ms,
                lost_rows: record.contested_ms.is_some_and(|at_ms| now_ms.saturating_sub(at_ms) <= timeout_ms),
                seed,
                has_place: record.instance.has_place(),
                zone: zones.partition_point(|zone| **zone < *record.instance.zone) as u32,
            })
            .collect();
        let flush_up_to_ms = mark_losses(&mut members, &mut forgotten, timeout_ms);
        Self { members, config: *config, leaving, forgotten, flush_up_to_ms, columns: OnceLock::new() }
    }

    /// All registered members in the order of their ids.
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    /// The settings of the view.
    pub const fn config(&self) -> &RingConfig {
        &self.config
    }

    /// Returns the log ends in LEAVING and LEFT records, and those of all members' previous logs. Readers add them to
    /// their commit vector, because a leaver's last flush is in the bucket but no instance reports it any more. For a
    /// forgotten member it is the last reported position, which is also in the bucket.
    pub const fn leaving_positions(&self) -> &CommitVector {
        &self.leaving
    }

    /// Time up to which ingesters must flush at once, in ms since the epoch, because a disk was lost and they may hold
    /// the last duplicates. 0 if there is no such loss.
    pub const fn flush_up_to_ms(&self) -> u64 {
        self.flush_up_to_ms
    }

    /// [`Member::lost_rows`] of the member `id`.
    pub fn has_lost_rows(&self, id: &str) -> bool {
        self.members.iter().any(|member| member.lost_rows && member.instance.id == id)
    }

    /// Number of healthy ACTIVE members. Global rate limits are divided by it.
    pub fn healthy_count(&self) -> usize {
        self.members.iter().filter(|m| m.healthy && m.instance.state == State::Active).count()
    }

    /// Members without a heartbeat within the heartbeat timeout.
    pub fn unhealthy(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|m| !m.healthy)
    }

    /// Returns the instances that a read must query: all registered ones in any state, and recently forgotten ones.
    pub fn read_set(&self) -> ReadSet {
        let by_zone = self.config.zone_awareness;
        let members = self.members.iter().chain(&self.forgotten).cloned().collect();
        ReadSet { members, tolerated: self.config.tolerated_failures(), by_zone }
    }

    /// Returns the `count` best-placed healthy ACTIVE members for a key: the owners of a shard, tenant or job. Unlike
    /// for writes, members that are down are skipped.
    pub fn owners(&self, token: u32, count: usize) -> SmallVec<Arc<Instance>, 5> {
        let key = spread(token);
        let mut best = Best::new(count);
        for member in self.members.iter().filter(|m| m.takes_writes()) {
            best.offer(score(member.seed, key), member, false);
        }
        best.members().map(|member| member.instance.clone()).collect()
    }

    /// True when the instance `id` is among the `count` owners of a key.
    pub fn is_owner(&self, token: u32, count: usize, id: &str) -> bool {
        self.owners(token, count).iter().any(|owner| owner.id == id)
    }

    /// Each member's share of the keys for which it is the first replica, 0 to 1, in the order of
    /// [`RingView::members`], estimated from `samples` keys.
    pub fn ownership(&self, samples: u32) -> Vec<f64> {
        let mut counts = vec![0u32; self.members.len()];
        let placed: Vec<(u64, usize)> =
            (self.members.iter().enumerate()).filter(|(_, m)| m.has_place).map(|(index, m)| (m.seed, index)).collect();
        let stride = u32::MAX / samples.max(1);
        for sample in 0..samples {
            let key = spread(sample.wrapping_mul(stride));
            if let Some(&(_, index)) = placed.iter().max_by_key(|(seed, _)| score(*seed, key)) {
                counts[index] += 1;
            }
        }
        counts.into_iter().map(|count| f64::from(count) / f64::from(samples.max(1))).collect()
    }

    /// Returns a copy of the view with other members.
    pub(crate) fn with_members(&self, members: Vec<Member>) -> Self {
        let (leaving, forgotten) = (self.leaving.clone(), self.forgotten.clone());
        Self { members, leaving, forgotten, columns: OnceLock::new(), ..*self }
    }
}

/// Marks the members that lost rows of which another member may hold the last duplicate. Returns the time up to which
/// the others must flush.
fn mark_losses(members: &mut [Member], forgotten: &mut [Member], timeout_ms: u64) -> u64 {
    // Fast path: views are created constantly, and losses are rare.
    if members.iter().chain(&*forgotten).all(|m| m.instance.lost.is_none()) {
        return 0;
    }
    let queried: Vec<Arc<Instance>> = members.iter().chain(&*forgotten).map(|m| m.instance.clone()).collect();
    let mut flush_up_to_ms = 0;
    for member in members.iter_mut().chain(forgotten) {
        if let Some(lost) = member.instance.unresolved_loss(queried.iter().map(|other| &**other), timeout_ms) {
            member.lost_rows = true;
            flush_up_to_ms = flush_up_to_ms.max(lost.ended_ms.saturating_add(timeout_ms));
        }
    }
    flush_up_to_ms
}

/// The highest scores so far, best first, at most `limit`, and one per zone if wanted.
pub(crate) struct Best<'a>(SmallVec<(u64, &'a Member), 6>, usize);

impl<'a> Best<'a> {
    pub(crate) fn new(limit: usize) -> Self {
        Self(SmallVec::new(), limit)
    }

    pub(crate) fn members(self) -> impl Iterator<Item = &'a Member> {
        self.0.into_iter().map(|(_, member)| member)
    }

    pub(crate) fn offer(&mut self, score: u64, member: &'a Member, one_per_zone: bool) {
        let Self(kept, limit) = self;
        if kept.len() == *limit && kept.last().is_none_or(|last| score <= last.0) {
            return;
        }
        if one_per_zone && let Some(same) = kept.iter().position(|k| k.1.zone == member.zone) {
            if kept[same].0 >= score {
                return;
            }
            kept.remove(same);
        }
        let at = kept.iter().position(|k| k.0 < score).unwrap_or(kept.len());
        kept.insert(at, (score, member));
        kept.truncate(*limit);
    }
}
