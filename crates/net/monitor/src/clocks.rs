//! The loop that compares the clock of a process with those of its peers.

use tokio::time::sleep;

use crate::membership::Membership;

impl Membership {
    pub(crate) async fn watch_clocks(&self) {
        loop {
            self.monitor.compare_clocks(&self.gossip.snapshot(), self.incarnation, self.gossip.now_ms());
            sleep(self.monitor.timing().tick).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{
            Arc,
            atomic::{AtomicI64, Ordering::Relaxed},
        },
        time::Duration,
    };

    use skald_gossip::Gossip;
    use skald_ring::{Incarnation, RingConfig};
    use skald_runtime::Clock;
    use tokio::time::Instant;

    use super::*;
    use crate::{Dependency, Monitor, Work};

    /// A distributor, and the error of its clock in seconds.
    fn start(random: u64) -> (Membership, Arc<AtomicI64>) {
        let (started, error) = (Instant::now(), Arc::new(AtomicI64::new(0)));
        let (read, ring) = (Arc::clone(&error), RingConfig::default());
        let now_ns = move || (1_800_000_000 + read.load(Relaxed)) * 1_000_000_000 + started.elapsed().as_nanos() as i64;
        let monitor = Monitor::new(ring.heartbeat_timeout);
        monitor.add_work(Work::Pushes, &[Dependency::Clock]);
        let checked = monitor.clone();
        let membership = Membership {
            identity: Default::default(),
            monitor,
            gossip: Gossip::in_process(Clock::new(now_ns)),
            ring,
            incarnation: Incarnation { started_ms: 1, random },
            ingesters: Arc::new(|_| unreachable!()),
            is_ready: Arc::new(move || checked.ready().is_ok()),
        };
        tokio::spawn(membership.clone().run());
        (membership, error)
    }

    #[tokio::test(start_paused = true)]
    async fn a_distributor_gives_its_pushes_up_only_against_a_clear_majority() {
        // The errors of the clocks, which processes report a failure, and which stay ready.
        for case @ (errors, failing, ready) in [
            (&[-720, 0, 0][..], &[true, false, false][..], &[false, true, true][..]),
            (&[720, 0, 0], &[true, false, false], &[false, true, true]),
            (&[-720, 0], &[true; 2], &[true; 2]),
            (&[-720, -720, 0, 0, 0], &[true; 5], &[true; 5]),
        ] {
            let (all, clocks): (Vec<_>, Vec<_>) = (0..errors.len() as u64).map(start).unzip();
            let after_40_seconds = async || {
                for _ in 0..40 {
                    for (from, to) in all.iter().flat_map(|from| all.iter().map(move |to| (from, to))) {
                        to.gossip.merge(&from.gossip.snapshot());
                    }
                    sleep(Duration::from_secs(1)).await;
                }
                let state = |it: &Membership| (it.monitor.is_failing(Dependency::Clock), it.monitor.ready().is_ok());
                all.iter().map(state).unzip::<_, _, Vec<_>, Vec<_>>()
            };
            let well = (vec![false; all.len()], vec![true; all.len()]);
            assert_eq!(after_40_seconds().await, well, "{case:?}");
            clocks.iter().zip(errors).for_each(|(clock, error)| clock.store(*error, Relaxed));
            assert_eq!(after_40_seconds().await, (failing.to_vec(), ready.to_vec()), "{case:?}");
            clocks.iter().for_each(|clock| clock.store(0, Relaxed));
            assert_eq!(after_40_seconds().await, well, "{case:?}");
        }
    }
}
