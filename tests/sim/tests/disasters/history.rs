//! One history: load, a disaster or faults, recovery, and the final checks.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::{
    cluster::Cluster,
    coverage::Counts,
    disaster::{Disaster, Outlook},
    environment::{COLLECTED_AFTER, Role},
    fault::Trouble,
    line::{LATE_TENANT, TENANTS},
    partition::Partition,
    progress::{self, Balancer},
    question::{Kind, Question},
    scenario::Scenario,
};

/// Long enough for flushes and the first folds.
const WARM_UP: Duration = Duration::from_secs(5);

/// Long enough for the zones to hear of each other, and for the rulers to divide their groups.
const RINGS_AGREE_AFTER: Duration = Duration::from_secs(2);

/// Runs the history of `seed` with one disaster.
pub(crate) fn with_disaster(seed: u64, replication_factor: usize, disaster: Disaster) -> Result<Counts> {
    let scenario = Scenario::for_disaster(seed, replication_factor);
    let history = || {
        let mut cluster = warm_up(seed, scenario)?;
        let outlook = disaster.strike(&mut cluster)?;
        recover(cluster, outlook)
    };
    history().with_context(|| format!("{disaster:?} in {scenario:?}"))
}

/// Runs the history of `seed` with several faults at once.
pub(crate) fn with_faults(seed: u64) -> Result<Counts> {
    let scenario = Scenario::for_faults(seed);
    let mut cluster = warm_up(seed, scenario).with_context(|| format!("{scenario:?}"))?;
    let trouble = Trouble::choose(seed, &cluster.environment);
    let history = trouble.strike(&mut cluster).and_then(|()| recover(cluster, Outlook::Heals));
    history.with_context(|| format!("{trouble:?} in {scenario:?}"))
}

/// Runs the history of `seed` in three zones, with a partition that leaves a connected quorum.
pub(crate) fn with_partition(seed: u64) -> Result<Counts> {
    let scenario = Scenario::with_zones(seed);
    let mut cluster = Cluster::start(seed, scenario)?;
    let partition = Partition::choose(seed, &cluster.environment);
    let mut history = || {
        cluster.run_for(RINGS_AGREE_AFTER)?;
        progress::check_start(&mut cluster).context("before the partition")?;
        partition.begin(&mut cluster)?;
        progress::settle(&mut cluster)?;
        progress::check(&mut cluster, Balancer::Ready, progress::ROUNDS)?;
        partition.end(&cluster);
        cluster.run_until("the readiness of all", |cluster| {
            cluster.roles().into_iter().all(|role| cluster.is_ready(role))
        })?;
        progress::check(&mut cluster, Balancer::Ready, 1).context("after the partition")?;
        TENANTS
            .into_iter()
            .chain([LATE_TENANT])
            .try_for_each(|tenant| cluster.all_lines(tenant)?.map(drop).map_err(anyhow::Error::msg))
    };
    history().with_context(|| format!("{partition:?} in {scenario:?}"))?;
    Ok(cluster.environment.coverage.finish())
}

pub(crate) fn warm_up(seed: u64, scenario: Scenario) -> Result<Cluster> {
    let mut cluster = Cluster::start(seed, scenario)?;
    let offset = Duration::from_millis(cluster.environment.below(3_000) as u64);
    cluster.run_for(WARM_UP + offset).context("before the trouble")?;
    Ok(cluster)
}

pub(crate) fn recover(mut cluster: Cluster, outlook: Outlook) -> Result<Counts> {
    // A process that restarts cannot make up for damage from its memory.
    if !cluster.environment.one_in(3) {
        restart_readers(&mut cluster)?;
    }
    cluster.run_for(WARM_UP).context("after the trouble")?;

    cluster.client.tenants.push(LATE_TENANT);
    let before = cluster.environment.bucket.keys("log/");
    cluster.run_until("a flush", |cluster| flushed_since(cluster, &before).is_some())?;
    let flushed = flushed_since(&cluster, &before).context("a flush")?;
    cluster.run_for(WARM_UP).context("during the recovery")?;
    cluster.rest(COLLECTED_AFTER)?;
    ensure!(!cluster.environment.bucket.keys("log/").contains(&flushed), "{flushed} is never folded and collected");

    if outlook == Outlook::Heals {
        ask_everything(&mut cluster).context("at rest")?;
    }
    restart_readers(&mut cluster)?;
    check_answers(&mut cluster, outlook)?;
    Ok(cluster.environment.coverage.finish())
}

fn flushed_since(cluster: &Cluster, before: &[String]) -> Option<String> {
    cluster.environment.bucket.flushed_keys().into_iter().find(|key| !before.contains(key))
}

fn restart_readers(cluster: &mut Cluster) -> Result<()> {
    let is_reader = |role: &Role| !matches!(role, Role::Ingester(_) | Role::Distributor(_));
    cluster.roles().into_iter().filter(is_reader).try_for_each(|role| cluster.restart(role))
}

/// Asks every kind of query of a cluster at rest, where the bounds of the reference meet.
fn ask_everything(cluster: &mut Cluster) -> Result<()> {
    cluster.client.allow_failures(false);
    let environment = cluster.environment.clone();
    let question = |kind| Question::new(&environment, environment.choose(&TENANTS), kind);
    cluster.ask_at_rest(Kind::all(&environment).map(question).into())?;
    ask_panels(cluster)
}

/// Checks that a dashboard gets the same answers with the results cache and without it.
fn ask_panels(cluster: &mut Cluster) -> Result<()> {
    let panels = Question::panels(&cluster.environment, cluster.environment.choose(&TENANTS));
    cluster.ask_at_rest(panels.into_iter().flat_map(|panel| [panel.clone().uncached(), panel]).collect())
}

fn check_answers(cluster: &mut Cluster, outlook: Outlook) -> Result<()> {
    let late = cluster.all_lines(LATE_TENANT)?;
    ensure!(late.as_ref().is_ok_and(|&lines| lines > 0), "a tenant that came after the trouble gets {late:?}");
    for tenant in TENANTS {
        if let Err(reason) = cluster.all_lines(tenant)? {
            ensure!(outlook == Outlook::NeedsRepair, "{tenant} is not healed: {reason}");
            ensure!(reason.contains("skaldctl"), "{tenant} is told no remedy: {reason}");
        }
    }
    Ok(())
}
