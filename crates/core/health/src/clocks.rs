//! Compares the clock of a process with those of its peers, by the times in their health reports.
//!
//! A report's time minus the time of its arrival is the offset of the peer's clock, less the delay of gossip. So a delay
//! can make a clock seem behind, but never ahead, and the greatest of several samples is the best.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use skald_ring::{HEALTH_RING, Incarnation, Instance, Rings, State};

use crate::timing::Timing;

/// Clocks agree within this time. Queries allow for as much between a distributor and a querier.
const TOLERANCE_MS: i64 = 30_000;

/// The number of a peer's last reports that decide on its clock.
const SAMPLES: usize = 3;

/// The clocks of the peers of one process.
#[derive(Debug, Default)]
pub struct Clocks {
    peers: BTreeMap<String, Peer>,
    /// The least [`Peer::origin_ms`] of the peers that are heard, and have a sample.
    earliest_ms: Option<i64>,
    /// The [`Peer::origin_ms`] of each peer that is heard.
    origins_ms: Vec<i64>,
}

#[derive(Debug)]
struct Peer {
    written_ms: i64,
    heard_at: Duration,
    /// The time of arrival and the offset of its last reports. The first one that is found is of unknown age, and no sample.
    samples: VecDeque<(Duration, i64)>,
}

impl Peer {
    /// The reading of its clock at the moment from which times are counted. A jump of the own clock does not change that.
    fn origin_ms(&self) -> i64 {
        self.written_ms.saturating_sub(millis(self.heard_at))
    }

    /// The offset of its clock, or 0 if that may be within the tolerance. `None` without enough samples.
    fn offset_ms(&self) -> Option<i64> {
        let (first_at, _) = self.samples.front()?;
        if self.samples.len() != SAMPLES {
            return None;
        }
        let best = self.samples.iter().map(|(_, offset)| *offset).max()?;
        // Reports that arrive rarely have waited on their way.
        let delay_max = millis(self.heard_at.saturating_sub(*first_at));
        let disagrees = best > TOLERANCE_MS || best.saturating_add(delay_max) < -TOLERANCE_MS;
        Some(if disagrees { best } else { 0 })
    }
}

/// How far the clocks of peers are from that of this process. Both times are zero while all clocks agree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockSpread {
    /// The time by which the slowest is behind.
    pub behind: Duration,
    /// The time by which the fastest is ahead.
    pub ahead: Duration,
}

/// A clock that no clear majority confirms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockFault {
    /// The number of processes in the largest group that agrees on another time.
    pub(crate) others: usize,
    /// The time by which their clocks are ahead.
    pub(crate) offset_ms: i64,
    /// Whether they are a clear majority.
    pub(crate) is_outvoted: bool,
}

impl ClockFault {
    pub(crate) fn cause(self) -> String {
        let amount = match (self.offset_ms.unsigned_abs() + 500) / 1000 {
            seconds @ ..120 => format!("{seconds}s"),
            seconds @ ..7200 => format!("{}m", (seconds + 30) / 60),
            seconds @ ..172_800 => format!("{}h", (seconds + 1800) / 3600),
            seconds => format!("{}d", (seconds + 43_200) / 86_400),
        };
        let direction = if self.offset_ms > 0 { "behind" } else { "ahead of" };
        let processes = if self.others == 1 { "process" } else { "processes" };
        let advice = match self.is_outvoted {
            true => "; check the time synchronisation (NTP) of its machine",
            false => ", and no clear majority shows which is right; check the time synchronisation (NTP) of both sides",
        };
        format!("its clock is {amount} {direction} that of {} other {processes}{advice}", self.others)
    }
}

impl Clocks {
    /// Takes samples from the reports that have changed since the last call, and judges the clock that reads `now_ms`.
    ///
    /// # Errors
    /// If some clocks disagree with it, and those that agree are no clear majority.
    pub fn compare(
        &mut self,
        rings: &Rings,
        own: Incarnation,
        now_ms: u64,
        timing: &Timing,
        now: Duration,
    ) -> Result<(), ClockFault> {
        // A process whose clock jumps ahead takes all others for crashed, and forgets them. That must not cost them their votes,
        // even if the process has just started and finds their reports for the first time.
        let may_run = |report: &Instance| report.state == State::Active || report.forgotten;
        self.peers.retain(|id, _| rings.get(HEALTH_RING, id).is_some_and(|record| may_run(&record.instance)));
        let reports = rings.records(HEALTH_RING).map(|record| &record.instance);
        for report in reports.filter(|it| may_run(it) && it.incarnation != Some(own)) {
            let written_ms = signed(report.heartbeat_ms);
            let Some(peer) = self.peers.get_mut(&report.id) else {
                self.peers.insert(report.id.clone(), Peer { written_ms, heard_at: now, samples: VecDeque::new() });
                continue;
            };
            if peer.written_ms != written_ms {
                (peer.written_ms, peer.heard_at) = (written_ms, now);
                if peer.samples.len() == SAMPLES {
                    peer.samples.pop_front();
                }
                peer.samples.push_back((now, written_ms - signed(now_ms)));
            }
        }
        let heard = self.peers.values().filter(|peer| now.saturating_sub(peer.heard_at) <= timing.isolation);
        self.earliest_ms = heard.clone().filter(|peer| !peer.samples.is_empty()).map(Peer::origin_ms).min();
        self.origins_ms = heard.clone().map(Peer::origin_ms).collect();
        vote(heard.filter_map(Peer::offset_ms).collect())
    }

    /// The distance of the peers' clocks from one that reads `now_ms`. It awaits neither a majority nor several samples,
    /// because a line that is refused meanwhile is lost.
    pub fn spread(&self, now_ms: i64, now: Duration) -> ClockSpread {
        let own_ms = now_ms.saturating_sub(millis(now));
        let beyond_tolerance = |distance_ms: Option<i64>| {
            Duration::from_millis(distance_ms.filter(|ms| *ms > TOLERANCE_MS).map_or(0, i64::unsigned_abs))
        };
        ClockSpread {
            behind: beyond_tolerance(self.earliest_ms.map(|ms| own_ms.saturating_sub(ms))),
            ahead: beyond_tolerance(self.origins_ms.iter().max().map(|ms| ms.saturating_sub(own_ms))),
        }
    }

    /// True if a clear majority agrees with a clock that reads `now_ms`. Unlike [`Clocks::compare`], this notices a jump
    /// of that clock at once, and may doubt a right clock while gossip is late.
    pub fn is_confirmed(&self, now_ms: i64, now: Duration) -> bool {
        let own_ms = now_ms.saturating_sub(millis(now));
        let agreeing = self.origins_ms.iter().filter(|ms| ms.abs_diff(own_ms) <= TOLERANCE_MS.unsigned_abs());
        is_clear_majority(agreeing.count() + 1, self.origins_ms.len() + 1)
    }
}

/// Pods share the clock of their node, so one wrong clock may well have half of the votes.
fn is_clear_majority(count: usize, all: usize) -> bool {
    count * 3 >= all * 2
}

/// Judges the own clock by the `offsets` of the peers.
fn vote(mut offsets: Vec<i64>) -> Result<(), ClockFault> {
    let all = offsets.len() + 1;
    offsets.retain(|offset| *offset != 0);
    offsets.sort_unstable();
    let groups = (0..offsets.len()).map(|first| {
        let rest = &offsets[first..];
        &rest[..rest.partition_point(|offset| offset.saturating_sub(rest[0]) <= TOLERANCE_MS)]
    });
    match groups.max_by_key(|group| group.len()) {
        Some(group) if !is_clear_majority(all - offsets.len(), all) => Err(ClockFault {
            others: group.len(),
            offset_ms: group[group.len() / 2],
            is_outvoted: is_clear_majority(group.len(), all),
        }),
        _ => Ok(()),
    }
}

fn signed(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests;
