//! A bucket that loses power before it has synced its last writes. While the volumes survive, that costs no line.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use skald_catalog::LossState;
use skald_disk::Loss;

use crate::{
    cluster::Cluster,
    coverage::Counts,
    environment::{FLUSHED_AFTER, GRACE, INGESTERS, Role},
    fault::Fault,
    history::warm_up,
    line::TENANTS,
    scenario::Scenario,
    seeded::run_all,
    storage::Damage,
};

/// Histories for each replication factor, which a longer run multiplies: one for each pair of `Victims` and `Memory`.
const HISTORIES: u64 = 9;

const MINUTE: Duration = Duration::from_secs(60);

/// Interval at which the bucket's content is noted. An overwritten object may go back to any of these versions.
const NOTED_EVERY: Duration = Duration::from_secs(1);

const OUTAGE: Duration = Duration::from_secs(2);

/// Time in which ingesters put objects back, and compactors heal the records of their loss.
const HEALED_AFTER: Duration = Duration::from_secs(20);

/// What loses power together with the bucket.
#[derive(Clone, Copy, Debug)]
enum Victims {
    Nobody,
    Ingesters,
    Everybody,
}

/// What the bucket has of its last writes afterwards.
#[derive(Clone, Copy, Debug)]
enum Memory {
    Nothing,
    /// Each object is kept, gone, cut short, corrupt or an earlier version.
    Anything,
    /// Like `Anything`, but the catalog is kept. It then references objects that are gone.
    Catalog,
}

type Content = BTreeMap<String, Bytes>;

#[test]
fn one_replica_survives_a_bucket_that_forgets() {
    run_all(skald_effort::seeds(HISTORIES), |seed| history(seed, 1));
}

#[test]
fn three_replicas_survive_a_bucket_that_forgets() {
    run_all(skald_effort::seeds(HISTORIES), |seed| history(seed, 3));
}

/// Shows that the histories can fail: with a full disk, the files give way.
#[test]
fn lines_are_lost_without_the_kept_files() -> Result<()> {
    let mut cluster = warm_up(0, Scenario { replication_factor: 1, ..Scenario::plain() })?;
    let versions = note_versions(&mut cluster, FLUSHED_AFTER)?;
    let full_disks = || (0..INGESTERS).map(|number| Fault::FullDisk(Role::Ingester(number)));
    full_disks().for_each(|fault| cluster.environment.begin(fault));
    cluster.rest(Duration::from_secs(3))?;
    full_disks().for_each(|fault| cluster.environment.end(fault));
    let outcome = lose_power(&mut cluster, &versions, Victims::Everybody, Memory::Nothing);
    let verdict = format!("{:?}", outcome.and_then(|()| check_recovery(&mut cluster)));
    ensure!(verdict.contains("have been given up"), "{verdict}");
    Ok(())
}

fn history(seed: u64, replication_factor: usize) -> Result<Counts> {
    let victims = [Victims::Nobody, Victims::Ingesters, Victims::Everybody][seed as usize % 3];
    let memory = [Memory::Nothing, Memory::Anything, Memory::Catalog][seed as usize / 3 % 3];
    // Most histories scale the minute down like the other intervals, so that ingesters have released older files.
    let unsynced = if seed % 10 == 4 { MINUTE } else { GRACE * 2 / 3 };
    let scenario = Scenario { grace: unsynced * 3 / 2, ..Scenario::for_disaster(seed, replication_factor) };
    let history = || {
        let mut cluster = warm_up(seed, scenario)?;
        let versions = note_versions(&mut cluster, unsynced)?;
        lose_power(&mut cluster, &versions, victims, memory)?;
        check_recovery(&mut cluster)?;
        anyhow::Ok(cluster.environment.coverage.finish())
    };
    history().with_context(|| format!("{victims:?}, {memory:?} of {unsynced:?} in {scenario:?}"))
}

/// Runs the cluster for `duration`. Returns the contents that the bucket has had, of which only the first is synced.
fn note_versions(cluster: &mut Cluster, duration: Duration) -> Result<Vec<Content>> {
    let mut versions = Vec::new();
    for _ in 0..duration.as_millis() / NOTED_EVERY.as_millis() {
        versions.push(cluster.environment.bucket.copy()?.into_iter().collect());
        cluster.run_for(NOTED_EVERY)?;
    }
    Ok(versions)
}

fn lose_power(cluster: &mut Cluster, versions: &[Content], victims: Victims, memory: Memory) -> Result<()> {
    cluster.client.allow_failures(true);
    cluster.environment.begin(Fault::Outage);
    match victims {
        Victims::Nobody => {}
        Victims::Ingesters => {
            cluster.volumes.iter().for_each(|volume| volume.0.crash(Loss::Some));
            (0..INGESTERS).for_each(|number| cluster.kill(Role::Ingester(number)));
        }
        Victims::Everybody => cluster.cut_power(),
    }
    // Requests that are under way end first.
    cluster.rest(Duration::from_millis(50))?;
    forget(cluster, versions, memory)?;
    cluster.run_for(OUTAGE)?;
    cluster.environment.end(Fault::Outage);
    cluster.start_stopped()
}

fn forget(cluster: &Cluster, versions: &[Content], memory: Memory) -> Result<()> {
    let (environment, synced) = (&cluster.environment, &versions[0]);
    let bucket = &environment.bucket;
    let current: Content = bucket.copy()?.into_iter().collect();
    let deleted = synced.keys().filter(|key| !current.contains_key(*key));
    for key in current.keys().chain(deleted).filter(|key| current.get(*key) != synced.get(*key)) {
        let is_catalog = key.starts_with("cat/") || key.starts_with("cluster/root/");
        // No volume has a copy of a delete request.
        if key.starts_with("deletes/") || is_catalog && matches!(memory, Memory::Catalog) {
            continue;
        }
        let fate = if matches!(memory, Memory::Nothing) { 0 } else { environment.below(4) };
        match fate {
            0 => bucket.reset(key, synced.get(key))?,
            1 => bucket.reset(key, versions[environment.below(versions.len())].get(key))?,
            2 if current.contains_key(key) => {
                let place = environment.below(usize::MAX);
                bucket.damage(key, [Damage::CutShort, Damage::FlippedBit][place % 2], place / 2)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Every answer on the way is complete or fails. In the end none fails, no loss is left, and the files are released.
fn check_recovery(cluster: &mut Cluster) -> Result<()> {
    cluster.run_for(HEALED_AFTER).context("during the recovery")?;
    for tenant in TENANTS {
        cluster.all_lines(tenant)?.map_err(anyhow::Error::msg).context("after the recovery")?;
    }
    cluster.rest(cluster.environment.scenario.grace + HEALED_AFTER)?;
    let root = cluster.environment.bucket.newer_root(&mut None)?.context("a root")?;
    let left = root.losses.iter().find(|loss| !matches!(loss.state, LossState::Healed | LossState::Expired));
    ensure!(left.is_none(), "{left:?} is left");
    for volume in &cluster.volumes {
        let files = volume.wal_files()?;
        ensure!(files.iter().all(|file| file.ends_with("writer")), "{files:?} are never released");
    }
    cluster.cut_power();
    cluster.start_stopped()?;
    for tenant in TENANTS {
        cluster.all_lines(tenant)?.map_err(anyhow::Error::msg).context("from the bucket alone")?;
    }
    Ok(())
}
