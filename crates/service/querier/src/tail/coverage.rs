//! Decides up to which time a tail has heard of every acknowledged row. Pure.
//!
//! The rule is that of queries: a read quorum of ingesters must have been connected throughout.

use std::collections::BTreeMap;

use skald_ring::{Progress, ReadTracker};

use super::cursor::IN_FLIGHT_NS;

/// The connections to the ingesters of a tail.
#[derive(Debug)]
pub(super) struct Coverage {
    /// Rows acknowledged before this time have been received, or are in a gap that was reported.
    complete_ns: i64,
    links: BTreeMap<String, Link>,
}

#[derive(Debug)]
struct Link {
    zone: String,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Down,
    Up {
        /// The link counts towards the quorum from this time on.
        from_ns: i64,
        /// The ingester has sent all that it stored before this time. `None` until its first report.
        through_ns: Option<i64>,
    },
    /// The ingester has left the read set. It counts as failed for the time before.
    Left {
        at_ns: i64,
    },
}

impl Coverage {
    pub(super) fn new(now_ns: i64) -> Self {
        Self { complete_ns: now_ns, links: BTreeMap::new() }
    }

    pub(super) fn complete_ns(&self) -> i64 {
        self.complete_ns
    }

    /// Sets the ingesters of the read set, given as zones by ID.
    pub(super) fn set_members(&mut self, members: &BTreeMap<&str, &str>, now_ns: i64) {
        for (id, link) in &mut self.links {
            link.state = match (members.contains_key(id.as_str()), link.state) {
                (true, State::Left { .. }) => State::Down,
                (false, State::Down | State::Up { .. }) => State::Left { at_ns: now_ns },
                (_, state) => state,
            };
        }
        for (&id, &zone) in members {
            self.links.entry(id.to_owned()).or_insert_with(|| Link { zone: zone.to_owned(), state: State::Down });
        }
    }

    pub(super) fn connected(&mut self, id: &str, now_ns: i64) {
        // A push that this ingester stored a moment ago may still be on its way to the other replicas.
        self.set_state(id, State::Up { from_ns: now_ns + IN_FLIGHT_NS, through_ns: None });
    }

    pub(super) fn progressed(&mut self, id: &str, time_ns: i64) {
        if let Some(Link { state: State::Up { through_ns, .. }, .. }) = self.links.get_mut(id) {
            *through_ns = Some(time_ns);
        }
    }

    pub(super) fn disconnected(&mut self, id: &str) {
        self.set_state(id, State::Down);
    }

    fn set_state(&mut self, id: &str, state: State) {
        if let Some(link) = self.links.get_mut(id) {
            link.state = state;
        }
    }

    /// The ids of the connected ingesters.
    pub(super) fn connections(&self) -> impl Iterator<Item = &str> {
        self.links.iter().filter(|(_, link)| matches!(link.state, State::Up { .. })).map(|(id, _)| id.as_str())
    }

    pub(super) fn is_connected(&self) -> bool {
        self.connections().next().is_some()
    }

    /// Counts all connected ingesters from now on. The caller reads the earlier rows from storage.
    pub(super) fn restart(&mut self, now_ns: i64) {
        self.complete_ns = now_ns;
        self.links.retain(|_, link| !matches!(link.state, State::Left { .. }));
        for link in self.links.values_mut() {
            if let State::Up { from_ns, .. } = &mut link.state {
                *from_ns = i64::MIN;
            }
        }
    }

    /// Advances the complete time as far as a quorum allows. If the quorum was interrupted and is back, returns the
    /// time since which rows may have been missed.
    pub(super) fn advance(&mut self, quorum: &ReadTracker, now_ns: i64) -> Option<i64> {
        let before_ns = self.complete_ns;
        let mut by_progress: Vec<(Option<i64>, &str)> =
            self.links.values().map(|link| (link.state.progress(before_ns, now_ns), link.zone.as_str())).collect();
        by_progress.sort_unstable();
        // The quorum does without the slowest ingesters, and has come as far as the first one that it needs.
        let spared = (1..by_progress.len())
            .take_while(|&count| survives(quorum, by_progress[..count].iter().map(|(_, zone)| *zone)))
            .count();
        if let Some(&(Some(through_ns), _)) = by_progress.get(spared) {
            self.complete_ns = before_ns.max(through_ns);
            self.links.retain(|_, link| !matches!(link.state, State::Left { at_ns } if at_ns < through_ns));
            return None;
        }
        let down = self.links.values().filter(|link| link.state == State::Down);
        if !self.is_connected() || !survives(quorum, down.map(|link| link.zone.as_str())) {
            return None;
        }
        self.restart(now_ns);
        Some(before_ns)
    }
}

/// Returns whether `quorum` holds without one ingester from each of `zones`.
fn survives<'a>(quorum: &ReadTracker, mut zones: impl Iterator<Item = &'a str>) -> bool {
    let mut quorum = quorum.clone();
    zones.all(|zone| quorum.failure(zone) != Progress::Lost)
}

impl State {
    /// Returns the time up to which the link has delivered all rows since `since_ns`.
    fn progress(self, since_ns: i64, now_ns: i64) -> Option<i64> {
        match self {
            Self::Up { from_ns, through_ns } if from_ns <= since_ns => Some(through_ns.unwrap_or(now_ns).min(now_ns)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Time between the steps of a script. A new link counts after two of them.
    const STEP_NS: i64 = IN_FLIGHT_NS / 2;

    /// Runs a script on the connected ingesters a, b and c. Returns the steps at which gaps begin, and the step up to
    /// which the tail is complete. An ingester's zone is the first letter of its name.
    fn run(tolerated: usize, script: &str) -> (Vec<i64>, i64) {
        let mut members = BTreeMap::from([("a", "a"), ("b", "b"), ("c", "c")]);
        let mut coverage = Coverage::new(0);
        coverage.set_members(&members, 0);
        members.keys().for_each(|id| coverage.connected(id, 0));
        coverage.restart(0);
        let mut gaps = Vec::new();
        for (step, event) in (1..).zip(script.split(", ")) {
            let now_ns = step * STEP_NS;
            match event.split_once(' ') {
                Some((id, "joins")) => _ = members.insert(id, &id[..1]),
                Some((id, "leaves")) => _ = members.remove(id),
                Some((id, "up")) => coverage.connected(id, now_ns),
                Some((id, "down")) => coverage.disconnected(id),
                Some((id, "hangs")) => coverage.progressed(id, now_ns),
                _ => assert_eq!(event, "wait"),
            }
            coverage.set_members(&members, now_ns);
            let gap = coverage.advance(&ReadTracker::new(members.len(), tolerated, true), now_ns);
            gaps.extend(gap.map(|since_ns| since_ns / STEP_NS));
        }
        (gaps, coverage.complete_ns() / STEP_NS)
    }

    #[test]
    fn gaps_are_the_times_without_a_quorum() {
        for (tolerated, script, gaps, complete) in [
            (0, "wait, wait", vec![], 2),
            (0, "wait, a down, wait", vec![], 1),
            (0, "wait, a down, a up, wait", vec![1], 4),
            (0, "wait, a down, a leaves, wait", vec![1], 4),
            (0, "wait, a leaves", vec![1], 2),
            (0, "wait, d joins, d up", vec![1], 3),
            (0, "a hangs, wait, wait", vec![], 1),
            (0, "a hangs, wait, a down, a up", vec![1], 4),
            (1, "a hangs, wait, wait", vec![], 3),
            (1, "a hangs, b hangs, wait", vec![], 2),
            (1, "a down, a up, wait, wait, b down, b up", vec![], 6),
            (1, "a down, a up, b down", vec![2], 3),
            (1, "a down, b down, wait, a up", vec![1], 4),
            (1, "a leaves, wait, b down", vec![], 3),
            (1, "a1 joins, a2 joins, a down", vec![], 3),
            (1, "a1 joins, b1 joins, a1 up", vec![1], 3),
            (1, "a down, b down, c down, a leaves, b leaves, c leaves, d joins, d up", vec![1], 8),
        ] {
            assert_eq!(run(tolerated, script), (gaps, complete), "{tolerated}: {script}");
        }
    }
}
