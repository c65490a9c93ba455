//! The disasters.

use std::time::Duration;

use anyhow::{Context, Result};
use skald_catalog::{SHARD_ZERO, keys};

use crate::{
    client::Warnings,
    cluster::Cluster,
    environment::{COLLECTED_AFTER, FLUSHED_AFTER, INGESTERS, Role},
    storage::{Damage, Volume},
};

/// Time for a few queries, which ends before a silent ingester counts as unhealthy.
const OUTAGE: Duration = Duration::from_millis(2_500);

/// Time after which standbys have handed a push to an owner that missed it.
const HANDED_OVER_AFTER: Duration = Duration::from_secs(3);

/// Time after which standbys have replaced a silent owner.
const TAKEN_OVER_AFTER: Duration = Duration::from_secs(65);

#[derive(Clone, Copy, Debug)]
pub(crate) enum Disaster {
    /// One volume is put back from a snapshot while another ingester is down.
    VolumeRolledBack,
    /// All volumes are put back from a snapshot, after the objects since then have been collected.
    AllVolumesRolledBack,
    /// An ingester restarts on a copy of a running one's volume.
    VolumeCopied,
    /// The bucket is put back from a copy, and the volumes stay.
    BucketRolledBack,
    /// A file of a WAL is damaged while another ingester is down.
    Wal(Damage),
    /// An object is damaged.
    Object(Object, Damage),
    /// The bucket lists an object, and fails every read of it.
    Unreadable(Object),
    /// Two ingesters die, and calls to their addresses reach the third.
    AddressReused,
    /// Power fails, and at first only one ingester comes back.
    PartialColdStart,
    /// An owner returns only after its standbys have taken its frames over.
    OwnerAway,
    /// The ingesters crash one after the other, and return before any takeover.
    RollingCrashes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Object {
    Flushed,
    Folded,
    Page,
    Root,
}

/// What must hold some time after a disaster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outlook {
    /// All queries succeed.
    Heals,
    /// Queries that need the lost rows may fail, and name the remedy.
    NeedsRepair,
}

impl Disaster {
    pub(crate) fn all() -> Vec<Self> {
        let mut all = vec![
            Self::VolumeRolledBack,
            Self::AllVolumesRolledBack,
            Self::VolumeCopied,
            Self::BucketRolledBack,
            Self::AddressReused,
            Self::PartialColdStart,
            Self::OwnerAway,
            Self::RollingCrashes,
        ];
        for damage in [Damage::Missing, Damage::CutShort, Damage::FlippedBit] {
            all.push(Self::Wal(damage));
            let objects = [Object::Flushed, Object::Folded, Object::Page, Object::Root];
            all.extend(objects.map(|object| Self::Object(object, damage)));
        }
        all.extend([Object::Flushed, Object::Folded].map(Self::Unreadable));
        all
    }

    /// Lets the disaster happen. All processes run again afterwards.
    pub(crate) fn strike(self, cluster: &mut Cluster) -> Result<Outlook> {
        tracing::info!(disaster = ?self);
        let replaces_only_copy = matches!(self, Self::VolumeRolledBack | Self::VolumeCopied) && !cluster.has_replicas();
        if replaces_only_copy || matches!(self, Self::AllVolumesRolledBack | Self::BucketRolledBack) {
            cluster.client.warnings = Warnings::Needless;
        }
        match self {
            Self::VolumeRolledBack => roll_back_volume(cluster)?,
            Self::AllVolumesRolledBack => roll_back_all_volumes(cluster)?,
            Self::VolumeCopied => copy_volume(cluster)?,
            Self::BucketRolledBack => roll_back_bucket(cluster)?,
            Self::Wal(damage) => damage_wal(cluster, damage)?,
            Self::Object(object, damage) => damage_object(cluster, object, damage)?,
            Self::Unreadable(object) => {
                let key = newest(cluster, object)?;
                cluster.environment.make_unreadable(&key);
            }
            Self::AddressReused => reuse_addresses(cluster)?,
            Self::PartialColdStart => start_partly(cluster)?,
            Self::OwnerAway => outlast_standbys(cluster)?,
            Self::RollingCrashes => crash_in_turn(cluster)?,
        }
        cluster.start_stopped()?;
        Ok(match self {
            Self::Object(Object::Folded, _) | Self::Unreadable(Object::Folded) => Outlook::NeedsRepair,
            Self::Object(Object::Flushed, _) | Self::Unreadable(_) | Self::Wal(_) if !cluster.has_replicas() => {
                Outlook::NeedsRepair
            }
            _ => Outlook::Heals,
        })
    }
}

fn roll_back_volume(cluster: &mut Cluster) -> Result<()> {
    let snapshot = cluster.volumes[0].copy()?;
    let age = cluster.environment.below(COLLECTED_AFTER.as_millis() as usize);
    cluster.run_for(Duration::from_millis(age as u64))?;
    flush_unless_replicated(cluster)?;
    cluster.kill(Role::Ingester(0));
    cluster.volumes[0] = snapshot;
    restart_while_another_is_down(cluster)
}

fn roll_back_all_volumes(cluster: &mut Cluster) -> Result<()> {
    let snapshots: Result<Vec<_>> = cluster.volumes.iter().map(Volume::copy).collect();
    cluster.run_for(FLUSHED_AFTER)?;
    cluster.rest(COLLECTED_AFTER)?;
    cluster.cut_power();
    cluster.volumes = snapshots?;
    Ok(())
}

fn copy_volume(cluster: &mut Cluster) -> Result<()> {
    flush_unless_replicated(cluster)?;
    cluster.kill(Role::Ingester(0));
    cluster.volumes[0] = cluster.volumes[1].copy()?;
    Ok(())
}

/// Without replicas, the unflushed lines of a volume that is replaced exist nowhere.
fn flush_unless_replicated(cluster: &mut Cluster) -> Result<()> {
    if cluster.has_replicas() { Ok(()) } else { cluster.rest(FLUSHED_AFTER) }
}

fn roll_back_bucket(cluster: &mut Cluster) -> Result<()> {
    let in_the_copy = cluster.environment.clock.now_ns();
    cluster.run_for(HANDED_OVER_AFTER + FLUSHED_AFTER)?;
    let copy = cluster.environment.bucket.copy()?;
    cluster.run_for(FLUSHED_AFTER * 2)?;
    cluster.cut_power();
    cluster.environment.bucket.put_back(copy)?;
    cluster.client.reference.give_up_since(in_the_copy);
    Ok(())
}

fn damage_wal(cluster: &mut Cluster, damage: Damage) -> Result<()> {
    cluster.kill(Role::Ingester(0));
    let files = cluster.volumes[0].wal_files()?;
    let file = &files[cluster.environment.below(files.len())];
    let place = cluster.environment.below(usize::MAX);
    cluster.volumes[0].damage(file, damage, place)?;
    restart_while_another_is_down(cluster)
}

/// Lines that only the first two ingesters acknowledged are then on no running ingester.
fn restart_while_another_is_down(cluster: &mut Cluster) -> Result<()> {
    cluster.kill(Role::Ingester(1));
    cluster.restart(Role::Ingester(0))?;
    cluster.run_for(OUTAGE)
}

fn damage_object(cluster: &mut Cluster, object: Object, damage: Damage) -> Result<()> {
    let key = newest(cluster, object)?;
    let place = cluster.environment.below(usize::MAX);
    cluster.environment.bucket.damage(&key, damage, place)
}

/// Waits for an object of this kind, and returns the key of the newest. An older one may be garbage.
fn newest(cluster: &mut Cluster, object: Object) -> Result<String> {
    let prefix = match object {
        Object::Flushed => "log/".to_owned(),
        Object::Folded => "seg/".to_owned(),
        Object::Page => keys::pages_prefix(SHARD_ZERO),
        Object::Root => keys::roots_prefix(SHARD_ZERO),
    };
    if object == Object::Page {
        cluster.client.push_many_days_next();
    }
    cluster.run_until(&prefix, |cluster| cluster.environment.bucket.newest(&prefix).is_some())?;
    cluster.environment.bucket.newest(&prefix).context("an object")
}

fn reuse_addresses(cluster: &mut Cluster) -> Result<()> {
    cluster.run_for(OUTAGE)?;
    for dead in (1..INGESTERS).map(Role::Ingester) {
        cluster.kill(dead);
        cluster.environment.network.redirect(&dead.address(), &Role::Ingester(0).address());
    }
    cluster.run_for(OUTAGE)?;
    // If the survivor had made a quorum on its own, those lines would now be missing.
    cluster.start_stopped()?;
    cluster.kill(Role::Ingester(0));
    cluster.run_for(OUTAGE)
}

fn start_partly(cluster: &mut Cluster) -> Result<()> {
    cluster.cut_power();
    for role in cluster.roles().into_iter().filter(|role| !matches!(role, Role::Ingester(1..))) {
        cluster.restart(role)?;
    }
    cluster.run_for(OUTAGE * 2)
}

fn outlast_standbys(cluster: &mut Cluster) -> Result<()> {
    cluster.kill(Role::Ingester(0));
    cluster.run_for(OUTAGE)?;
    cluster.rest(TAKEN_OVER_AFTER)?;
    cluster.run_for(OUTAGE)
}

fn crash_in_turn(cluster: &mut Cluster) -> Result<()> {
    for ingester in (0..INGESTERS).map(Role::Ingester) {
        cluster.kill(ingester);
        cluster.run_for(OUTAGE)?;
        cluster.restart(ingester)?;
    }
    Ok(())
}
