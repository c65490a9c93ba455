//! Chooses the next of the planned merges, so that no merge waits for ever behind others. No I/O.

use std::collections::BTreeMap;

use skald_catalog::{MergeJob, MergeReason};
use skald_segment::SectionKey;

/// Jobs that may overtake those of a less urgent queue before that gets a turn.
const OVERTAKES_MAX: u32 = 8;

/// A kind of jobs, most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Queue {
    Planned(MergeReason),
    /// Windows whose last job has failed.
    Failed,
}

/// The failed jobs of one window.
#[derive(Clone, Copy, Debug, Default)]
struct Failures {
    count: u32,
    /// Limit on the groups of its next job. Halving it singles out the window that is at fault.
    groups_max: usize,
}

/// What a compactor remembers of its earlier choices.
#[derive(Default)]
pub(super) struct Order {
    overtakes: BTreeMap<Queue, u32>,
    failures: BTreeMap<SectionKey, Failures>,
}

impl Order {
    /// Chooses among the `planned` jobs, which are sorted by urgency.
    pub(super) fn next(&mut self, planned: Vec<MergeJob>) -> Option<MergeJob> {
        let mut firsts = self.firsts(planned);
        self.overtakes.retain(|queue, _| firsts.contains_key(queue));
        let overdue = self.overtakes.iter().filter(|(_, overtakes)| **overtakes >= OVERTAKES_MAX);
        let overdue = overdue.max_by_key(|(_, overtakes)| **overtakes).map(|(queue, _)| queue);
        let chosen = *overdue.or(firsts.keys().next())?;
        let job = firsts.remove(&chosen);
        self.overtakes.remove(&chosen);
        firsts.into_keys().for_each(|queue| *self.overtakes.entry(queue).or_default() += 1);
        job
    }

    /// Notes that the job of these `windows` has failed through a fault of its own.
    pub(super) fn failed(&mut self, windows: Vec<SectionKey>) {
        let groups_max = windows.len().div_ceil(2);
        for window in windows {
            let failures = self.failures.entry(window).or_default();
            *failures = Failures { count: failures.count.saturating_add(1), groups_max };
        }
    }

    /// The first job of each queue. Forgets the failures of windows that are no longer planned.
    fn firsts(&mut self, planned: Vec<MergeJob>) -> BTreeMap<Queue, MergeJob> {
        let known = std::mem::take(&mut self.failures);
        let mut firsts = BTreeMap::new();
        let mut retries: Vec<(Failures, MergeJob)> = Vec::new();
        for MergeJob { reason, mut groups } in planned {
            let mut failed: Vec<_> = groups.extract_if(.., |group| known.contains_key(&group.key)).collect();
            if !groups.is_empty() {
                firsts.entry(Queue::Planned(reason)).or_insert(MergeJob { reason, groups });
            }
            self.failures.extend(failed.iter().map(|group| (group.key.clone(), known[&group.key])));
            if let Some(fewest) = failed.iter().map(|group| known[&group.key]).min_by_key(|failures| failures.count) {
                failed.retain(|group| known[&group.key].count == fewest.count);
                failed.truncate(fewest.groups_max);
                retries.push((fewest, MergeJob { reason, groups: failed }));
            }
        }
        let retry = retries.into_iter().min_by_key(|(failures, _)| failures.count);
        firsts.extend(retry.map(|(_, job)| (Queue::Failed, job)));
        firsts
    }
}

#[cfg(test)]
mod tests {
    use skald_catalog::MergeGroup;
    use skald_model::{TenantId, Timestamp};

    use super::*;

    fn job(reason: MergeReason, windows: &[i64]) -> MergeJob {
        let group = |&start: &i64| {
            let tenant = TenantId::new("t").unwrap();
            let key = SectionKey { shard: 0, tenant, window_start: Timestamp(start), window_len: 1 };
            MergeGroup { key, inputs: Vec::new(), existing: Vec::new() }
        };
        MergeJob { reason, groups: windows.iter().map(group).collect() }
    }

    #[test]
    fn urgent_merges_without_end_leave_turns_to_the_others() {
        let reasons = [MergeReason::Close, MergeReason::Promote, MergeReason::Move];
        let mut order = Order::default();
        let chosen: Vec<_> =
            (0..90).map(|_| order.next(reasons.map(|reason| job(reason, &[1])).into()).unwrap().reason).collect();
        assert_eq!(chosen[..8], [MergeReason::Close; 8]);
        for turns in chosen.windows(10) {
            assert!(reasons.iter().all(|reason| turns.contains(reason)), "{turns:?}");
        }
    }

    #[test]
    fn a_window_that_cannot_be_merged_holds_up_no_other() {
        for faulty in 0..16 {
            let mut left: Vec<i64> = (0..16).collect();
            let mut order = Order::default();
            for _ in 0..12 {
                let next = order.next(vec![job(MergeReason::Close, &left)]).unwrap();
                let windows: Vec<_> = next.groups.into_iter().map(|group| group.key).collect();
                if windows.iter().any(|key| key.window_start.0 == faulty) {
                    order.failed(windows);
                } else {
                    left.retain(|&start| windows.iter().all(|key| key.window_start.0 != start));
                }
            }
            assert_eq!(left, [faulty]);
        }
    }
}
