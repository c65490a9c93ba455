//! A bucket that is equally bad for all processes. Some pass their probes by luck, and no work may move to those.

use std::time::Duration;

use anyhow::{Result, ensure};
use skald_ring::{Health, RULER_RING, RingConfig};

use crate::{cluster::Cluster, environment::Role, fault::Fault, scenario::Scenario, seeded::run_all};

/// Several times as long as a process needs to give its work up.
const LASTS: Duration = Duration::from_secs(60);

const FAULTS: [Fault; 4] =
    [Fault::RandomDelays(&[1, 2, 3, 4]), Fault::RandomDelays(&[0, 8]), Fault::RandomFailures(800), Fault::Outage];

/// Runs three zones with `faults`. Fails once a process is unready, or a ruler hands its groups over.
fn run_with(seed: u64, faults: &[Fault]) -> Result<Cluster> {
    // A peer needs some seconds to find the bucket slow, whatever the timeout. A short one would not wait for that.
    let heartbeat_timeout = RingConfig::default().heartbeat_timeout;
    let mut cluster = Cluster::start(seed, Scenario { heartbeat_timeout, ..Scenario::with_zones(seed) })?;
    cluster.run_for(Duration::from_secs(2))?;
    faults.iter().for_each(|fault| cluster.environment.begin(*fault));
    for _ in 0..LASTS.as_secs() {
        cluster.run_for(Duration::from_secs(1))?;
        for role in cluster.roles() {
            ensure!(cluster.is_ready(role), "{role:?} is unready with {faults:?}");
        }
        let rulers = cluster.environment.gossip.view(RULER_RING, &cluster.environment.ring);
        let sick = rulers.members().iter().find(|ruler| ruler.instance.health == Health::Sick);
        ensure!(sick.is_none(), "a ruler gives its groups up with {faults:?}");
    }
    Ok(cluster)
}

#[test]
fn a_fault_that_all_share_moves_neither_requests_nor_rule_groups() {
    run_all(skald_effort::seeds(2 * FAULTS.len() as u64), |seed| {
        Ok(run_with(seed, &[FAULTS[seed as usize % FAULTS.len()]])?.environment.coverage.finish())
    });
}

/// Also shows that the check can fail.
#[test]
fn a_process_that_alone_has_no_bucket_gives_its_work_up() -> Result<()> {
    let verdict = run_with(0, &[Fault::CutOff(Role::Ingester(1))]).err().map(|error| error.to_string());
    ensure!(verdict.as_ref().is_some_and(|text| text.contains("Ingester(1) is unready")), "{verdict:?}");
    Ok(())
}
