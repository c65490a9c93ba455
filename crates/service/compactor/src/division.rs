//! The division of the work among the compactors of the ring. No I/O.
//!
//! It is only a hint. Two compactors that disagree do a job twice, and one of them loses its commit.
//!
//! The share of a sick compactor is spread over the well ones. All other shares stay.

use std::{collections::BTreeMap, sync::Arc};

use skald_catalog::{SHARD_ZERO, day_of};
use skald_model::Writer;
use skald_ring::{COMPACTOR_RING, Health, INGESTER_RING, Instance, RingView, Rings, State, token_for};
use skald_segment::SectionKey;

/// One compactor's share.
#[derive(Clone, Debug, Default)]
pub(crate) struct Division {
    /// True if it does the work that is not divided: sealing, fixing the catalog, reviews, cutoffs and garbage collection.
    pub(crate) is_leader: bool,
    /// The other compactors that work, without the sick ones if a well one can take their place.
    pub(crate) peers: Vec<Arc<Instance>>,
    /// `None` if it has no share.
    assignment: Option<Assignment>,
    /// Numbers of the logs that are divided. The leader folds all others.
    logs: BTreeMap<Writer, u64>,
}

#[derive(Clone, Debug)]
struct Assignment {
    index: usize,
    /// For each compactor, whether it has given its share up.
    has_yielded: Vec<bool>,
    /// Indexes of the compactors that take over those shares.
    well: Vec<usize>,
}

impl Assignment {
    /// The assignment of the compactor at `index` among those with these `healths`. `None` if it has given its share up.
    fn new(index: usize, healths: &[Health]) -> Option<Self> {
        let well: Vec<usize> = (0..healths.len()).filter(|&other| healths[other] == Health::Well).collect();
        let has_yielded: Vec<bool> = healths.iter().map(|&health| health == Health::Sick && !well.is_empty()).collect();
        (!has_yielded[index]).then_some(Self { index, has_yielded, well })
    }

    fn owns(&self, number: u64) -> bool {
        let count = self.has_yielded.len() as u64;
        let owner = (number % count) as usize;
        if !self.has_yielded[owner] {
            return owner == self.index;
        }
        let heir = number / count % self.well.len() as u64;
        self.well[heir as usize] == self.index
    }
}

impl Division {
    /// The share of the compactor `id`, by its view of the `compactors` in `rings`. Only active members have one.
    pub(crate) fn new(rings: &Rings, compactors: &RingView, id: &str) -> Self {
        let Some(leader) = compactors.assignee(SHARD_ZERO) else { return Self::default().undivided() };
        let healthy = compactors.members().iter().filter(|member| member.takes_writes());
        let mut working: Vec<Arc<Instance>> = healthy.map(|member| member.instance.clone()).collect();
        working.sort_by(|a, b| a.id.cmp(&b.id));
        let Some(index) = working.iter().position(|member| member.id == id) else { return Self::default() };
        let healths: Vec<Health> = working.iter().map(|member| member.health).collect();
        let assignment = Assignment::new(index, &healths);
        // Each compactor asks its successors for help first.
        working.rotate_left(index);
        working.retain(|member| member.id != id && !compactors.has_yielded(&member.id));
        Self { is_leader: leader.id == id, peers: working, assignment, logs: numbered_logs(rings) }
    }

    /// The share of a compactor that does everything, with the help of its peers.
    pub(crate) fn undivided(self) -> Self {
        Self { is_leader: true, assignment: Assignment::new(0, &[Health::Unknown]), ..self }
    }

    pub(crate) fn has_share(&self) -> bool {
        self.assignment.is_some()
    }

    /// Whether it folds the log of `writer`.
    pub(crate) fn owns_log(&self, writer: &Writer) -> bool {
        self.logs.get(writer).map_or(self.is_leader, |&number| self.owns(number))
    }

    /// Whether it merges, expires and deletes in the tenant's day of `key`. A tenant's days go round the compactors.
    pub(crate) fn owns_day(&self, key: &SectionKey) -> bool {
        let day = day_of(key);
        let number = day.window_start.0.unsigned_abs() / day.window_len;
        self.owns(number + u64::from(token_for(COMPACTOR_RING, key.tenant.as_str())))
    }

    /// Whether it moves the live sections out of `object`.
    pub(crate) fn owns_object(&self, object: &str) -> bool {
        self.owns(token_for(COMPACTOR_RING, object).into())
    }

    fn owns(&self, number: u64) -> bool {
        self.assignment.as_ref().is_some_and(|assignment| assignment.owns(number))
    }
}

/// Logs are too few for a hash to spread them evenly.
fn numbered_logs(rings: &Rings) -> BTreeMap<Writer, u64> {
    let present = rings.records(INGESTER_RING).filter(|record| record.instance.state != State::Left);
    let mut writers: Vec<Writer> = present.filter_map(|record| record.instance.writer.clone()).collect();
    writers.sort();
    writers.into_iter().zip(0..).collect()
}

#[cfg(test)]
mod tests {
    use skald_ring::{
        Health::{Sick, Well},
        PROTOCOL, RingConfig,
    };

    use super::*;

    const IDS: [&str; 3] = ["a", "b", "c"];

    fn divisions(healths: [Health; 3]) -> [Division; 3] {
        let mut rings = Rings::new();
        for (id, health) in IDS.into_iter().zip(healths) {
            let new = Instance::new(COMPACTOR_RING, id, "c:1");
            rings
                .update(COMPACTOR_RING, Instance { state: State::Active, protocol: PROTOCOL, health, ..new }, 1)
                .unwrap();
        }
        let view = RingView::new(&rings, COMPACTOR_RING, 1, &RingConfig::default());
        IDS.map(|id| Division::new(&rings, &view, id))
    }

    #[test]
    fn all_work_has_one_compactor_which_is_sick_only_if_none_is_well() {
        for healths in (0..8).map(|bits| [1, 2, 4].map(|bit| Health::well_if(bits & bit == 0))) {
            let shares = divisions(healths);
            let may_work = |index: usize| healths[index] != Sick || !healths.contains(&Well);
            let is_sound = |does: &dyn Fn(&Division) -> bool| {
                let workers: Vec<usize> = (0..3).filter(|&index| does(&shares[index])).collect();
                matches!(workers[..], [only] if may_work(only))
            };
            assert!(is_sound(&|share| share.is_leader), "{healths:?}");
            assert!((0..36).all(|number| is_sound(&|share| share.owns(number))), "{healths:?}");
            assert!((0..3).all(|index| shares[index].has_share() == may_work(index)), "{healths:?}");
        }
    }

    #[test]
    fn well_compactors_split_the_share_of_a_sick_one_and_do_not_ask_it_for_help() {
        let shares = divisions([Well, Sick, Well]);
        assert_eq!(shares.each_ref().map(|share| (0..36).filter(|&number| share.owns(number)).count()), [18, 0, 18]);
        assert_eq!(shares[0].peers.iter().map(|peer| peer.id.as_str()).collect::<Vec<_>>(), ["c"]);
    }
}
