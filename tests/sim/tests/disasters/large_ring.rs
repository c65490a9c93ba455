//! A ring of nine to twelve ingesters, with unequal zones or with none. It grows, loses two ingesters at once, and shrinks.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::{
    cluster::Cluster,
    coverage::Counts,
    disaster::Outlook,
    environment::Role,
    fault::Fault,
    history::{recover, warm_up},
    line::{Line, Stream, TENANTS},
    scenario::Scenario,
    seeded::run_all,
};

/// Long enough for lines to be pushed to the ring as it is, and too short for all of them to be flushed.
const STAGE: Duration = Duration::from_millis(1_500);

/// Longer than the distributor's timeout.
const ANSWER_DUE: Duration = Duration::from_millis(1_300);

/// So many streams that each replica set has some.
const STREAMS: usize = 40;

#[test]
fn a_large_ring_grows_outlasts_two_failures_and_shrinks() {
    run_all(skald_effort::seeds(6), |seed| {
        let (is_zone_aware, sends_quorum_only) = (seed % 3 == 0, seed % 3 == 2);
        let scenario = Scenario { is_zone_aware, sends_quorum_only, ..Scenario::for_disaster(seed, 3) };
        history(seed, scenario).with_context(|| format!("{scenario:?}"))
    });
}

fn history(seed: u64, scenario: Scenario) -> Result<Counts> {
    let mut cluster = warm_up(seed, scenario)?;
    for count in [6, 3] {
        cluster.add_ingesters(count)?;
        cluster.run_for(STAGE)?;
    }
    // Among the first six, neighbours are in different zones and mostly share a replica set.
    let first = cluster.environment.below(5);
    outlast(&mut cluster, [first, first + 1].map(Role::Ingester), seed.is_multiple_of(2))?;
    for zone in 0..3 {
        let number = zone + 3 * cluster.environment.below(2);
        cluster.remove_ingester(number)?;
        cluster.run_for(STAGE)?;
    }
    recover(cluster, Outlook::Heals)
}

/// Kills or hangs the `victims`. Once the distributor has seen one call to each fail, every push must succeed.
fn outlast(cluster: &mut Cluster, victims: [Role; 2], are_killed: bool) -> Result<()> {
    cluster.client.allow_failures(true);
    for victim in victims {
        if are_killed { cluster.kill(victim) } else { cluster.environment.begin(Fault::Hung(victim)) }
    }
    push_to_all_streams(cluster)?;
    for round in 0..4 {
        let failed = push_to_all_streams(cluster)?;
        ensure!(failed == 0, "{failed} pushes fail in round {round} without {victims:?}");
    }
    for victim in victims {
        if are_killed { cluster.restart(victim)? } else { cluster.environment.end(Fault::Hung(victim)) }
    }
    cluster.run_for(STAGE * 2)?;
    cluster.client.allow_failures(false);
    Ok(())
}

/// Pushes a line to each stream at once, so that the pushes are combined. Returns the number of failed pushes.
fn push_to_all_streams(cluster: &mut Cluster) -> Result<usize> {
    let environment = cluster.environment.clone();
    environment.network.lose_pushes_to(None);
    let distributor = cluster.server(Role::Distributor(0)).context("a distributor")?;
    let first = cluster.client.reference.len();
    for number in first..first + STREAMS {
        let stream = Stream { tenant: TENANTS[0], app: format!("s{}", number - first), pod: "p0".to_owned() };
        let line = Line::new(&environment, number, &stream, environment.clock.now_ns(), 1);
        cluster.client.push_lines(&distributor, vec![line]);
    }
    cluster.rest(ANSWER_DUE)?;
    Ok((first..first + STREAMS).filter(|&number| !cluster.client.reference.is_acknowledged(number)).count())
}
