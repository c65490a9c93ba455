//! Groups the batches of one or more pushes by their replicas, and the groups by ingester. No I/O.

use std::{collections::HashMap, sync::Arc};

use skald_replica::ReplicaId;
use skald_ring::{Instance, QuorumTracker, RingError, RingView};

use super::failures::Suspects;
use crate::admission::PlacedBatch;

/// The assignment of batches to ingesters.
#[derive(Default)]
pub(super) struct Plan {
    /// The distributor's zone, if the replicas beyond a quorum are spares.
    quorum_only_zone: Option<Arc<str>>,
    pub(super) groups: Vec<Group>,
    pub(super) assignments: Vec<Assignment>,
    /// One for each batch.
    pub(super) trackers: Vec<QuorumTracker>,
    /// The position of each group, by its owner and its sorted standbys.
    group_numbers: HashMap<Vec<ReplicaId>, usize>,
}

/// Batches with the same owner and the same standbys: the content of one frame.
pub(super) struct Group {
    /// The owner, then the standbys.
    pub(super) replicas: Vec<ReplicaId>,
    /// Indexes into the batches of all pushes.
    pub(super) batches: Vec<usize>,
}

/// The groups for one ingester.
pub(super) struct Assignment {
    pub(super) instance: Arc<Instance>,
    /// Indexes into [`Plan::groups`].
    pub(super) groups: Vec<usize>,
    /// A spare is called only if the other replicas of one of its groups may miss their quorum.
    pub(super) is_spare: bool,
}

impl Plan {
    /// Returns an empty plan. With a zone, a group goes at once only to a quorum: its owner, and first the standby there.
    pub(super) fn new(quorum_only_zone: Option<Arc<str>>) -> Self {
        Self { quorum_only_zone, ..Self::default() }
    }

    /// Places the `batches` of one more push in `view`. The owner of each is its first replica that is not failing.
    ///
    /// # Errors
    /// If a batch has too few replicas. The plan is then unchanged.
    pub(super) fn add_push(
        &mut self,
        view: &RingView,
        batches: &[PlacedBatch],
        suspects: &Suspects,
    ) -> Result<(), RingError> {
        let fails = |it: &Instance| !suspects.all.is_empty() && suspects.all.contains(&ReplicaId::of(&it.id));
        let sets = batches.iter().map(|placed| view.replicas_despite(placed.token, fails));
        let mut replicas: Vec<ReplicaId> = Vec::new();
        let mut key: Vec<ReplicaId> = Vec::new();
        for mut set in sets.collect::<Result<Vec<_>, _>>()? {
            let index = self.trackers.len();
            self.trackers.push(set.tracker());
            replicas.clear();
            replicas.extend(set.targets.iter().map(|instance| ReplicaId::of(&instance.id)));
            replicas.sort_by_key(|replica| suspects.failing.contains(replica));
            // Ignoring the order of the standbys makes fewer and larger frames, which compress better.
            key.clone_from(&replicas);
            key[1..].sort_unstable();
            if let Some(&group) = self.group_numbers.get(&key) {
                self.groups[group].batches.push(index);
                continue;
            }
            self.group_numbers.insert(key.clone(), self.groups.len());
            let mut called = set.targets.len();
            if let Some(zone) = self.quorum_only_zone.as_deref().filter(|_| view.config().zone_awareness) {
                // A standby turns to the replicas before it in the frame, so the spares, which may lack it, come last.
                set.targets.sort_by_key(|instance| {
                    let replica = ReplicaId::of(&instance.id);
                    (replica != key[0], suspects.failing.contains(&replica), *instance.zone != *zone)
                });
                replicas = set.targets.iter().map(|instance| ReplicaId::of(&instance.id)).collect();
                called = set.quorum;
            }
            self.add(Group { replicas: replicas.clone(), batches: vec![index] }, &set.targets, called);
        }
        Ok(())
    }

    /// Adds an assignment without groups for each suspect that is due for a call and would get none.
    pub(super) fn add_probes(&mut self, view: &RingView, suspects: &Suspects) {
        if suspects.to_probe.is_empty() {
            return;
        }
        for instance in view.members().iter().filter(|member| member.takes_writes()).map(|member| &member.instance) {
            let is_called = self.assignments.iter().any(|assignment| Arc::ptr_eq(&assignment.instance, instance));
            if !is_called && suspects.to_probe.contains(&ReplicaId::of(&instance.id)) {
                let instance = Arc::clone(instance);
                self.assignments.push(Assignment { instance, groups: Vec::new(), is_spare: false });
            }
        }
    }

    /// The indexes of the batches of `assignment`, in the order in which its ingester gets them.
    pub(super) fn batches_of(&self, assignment: &Assignment) -> impl Iterator<Item = usize> {
        assignment.groups.iter().flat_map(move |&group| self.groups[group].batches.iter().copied())
    }

    /// True if a group of `assignment` has a replica whose calls have recently failed or been late.
    pub(super) fn involves(&self, assignment: &Assignment, suspects: &Suspects) -> bool {
        let mut replicas = assignment.groups.iter().flat_map(|&group| &self.groups[group].replicas);
        replicas.any(|replica| suspects.all.contains(replica) || suspects.slow.contains(replica))
    }

    /// The `targets` after the first `called` are spares.
    fn add(&mut self, group: Group, targets: &[Arc<Instance>], called: usize) {
        let index = self.groups.len();
        self.groups.push(group);
        for (place, instance) in targets.iter().enumerate() {
            let is_spare = place >= called;
            let mut assignments = self.assignments.iter_mut();
            match assignments.find(|it| it.is_spare == is_spare && Arc::ptr_eq(&it.instance, instance)) {
                Some(assignment) => assignment.groups.push(index),
                None => {
                    self.assignments.push(Assignment { instance: Arc::clone(instance), groups: vec![index], is_spare })
                }
            }
        }
    }
}
