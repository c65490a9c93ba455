//! Cures the cluster's lost and damaged objects: with their own copy, or else with the rows that they were made from.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::{StreamExt, stream};
use skald_blob::BlobError;
use skald_catalog::{Change, LossState, LossSubject, Root, keys};
use skald_model::{LogPosition, Timestamp, Writer};

use super::{
    live::Live,
    selection::{Merged, Selection},
    source::Source,
};
use crate::{
    bucket::{Bucket, find_damage},
    error::Result,
    manifest::Fault,
    repository::{Repository, identify},
};

enum Health {
    Intact,
    PutBack,
    Unreadable,
}

/// Reads the cluster's objects with selected rows, and puts back those that it cannot read and the backup has.
pub(super) async fn put_back(
    repository: &Repository,
    source: &Source,
    selection: &Selection,
    live: &mut Live,
    merged: &mut Merged,
) -> Result<()> {
    let mut objects: BTreeMap<&str, u64> = BTreeMap::new();
    for entry in live.content.entries().chain(&live.unfolded).filter(|entry| selection.overlaps(&entry.section)) {
        objects.insert(&entry.object, entry.section.index.end);
    }
    let writers = live.bucket.call(async || live.bucket.catalog.writers().await).await?;
    for key in source.sections.keys().filter(|key| is_needed_flush(key, live.content.root(), &writers)) {
        objects.insert(key, source.manifest.objects[key].size);
    }
    repository.progress.begin("checking the cluster", objects.values().sum());
    let cluster = &live.bucket;
    let checks =
        stream::iter(objects).map(async |(key, size)| (key, size, check(repository, source, cluster, key).await));
    let mut checks = checks.buffer_unordered(repository.concurrency);
    while let Some((key, size, health)) = checks.next().await {
        repository.progress.advance(size);
        match health? {
            Health::Intact => {}
            Health::PutBack => _ = merged.cured.insert(key.to_owned()),
            Health::Unreadable => _ = live.unreadable.insert(key.to_owned()),
        }
    }
    Ok(())
}

/// Whether `key` is a flushed object that the cluster still expects.
fn is_needed_flush(key: &str, root: &Root, writers: &[Writer]) -> bool {
    let Some((writer, seq)) = keys::parse_log_key(key) else { return false };
    let is_unfolded = writers.contains(&writer) && !root.ended.contains(&writer) && seq > root.consumed.get(&writer);
    let position = LogPosition { writer, seq };
    root.losses
        .iter()
        .find(|loss| loss.subject.includes(&position))
        .map_or(is_unfolded, |loss| !loss.state.is_settled())
}

async fn check(repository: &Repository, source: &Source, cluster: &Bucket, key: &str) -> Result<Health> {
    // Only the copies of intact objects have their names.
    let copy = source.manifest.objects.get(key).filter(|copy| copy.name == key);
    let (exists, current) = match cluster.get(key).await {
        // A log position may hold other rows since the bucket was put back, or a SEAL.
        Err(error) if error.is_not_served() && keys::parse_log_key(key).is_some() => {
            let listed = cluster.call(async || cluster.catalog.listed(key).await).await?;
            if listed.map(|meta| meta.size) != copy.map(|copy| copy.size) {
                return Ok(Health::Unreadable);
            }
            (true, None)
        }
        Err(error) if error.is_not_served() => (true, None),
        read => read.map(|body| (body.is_some(), body))?,
    };
    if let Some(body) = current
        && (copy == Some(&identify(key, &body).await?) || find_damage(key, body).await?.is_none())
    {
        return Ok(Health::Intact);
    }
    let Some(copy) = copy else { return Ok(Health::Unreadable) };
    let Ok(body) = repository.read_object(key, copy).await? else { return Ok(Health::Unreadable) };
    if exists {
        cluster.put(key, body).await?;
    } else {
        create(cluster, key, body).await?;
    }
    Ok(Health::PutBack)
}

/// Writes an object unless its key has been taken, as a free log position may be by a SEAL.
async fn create(cluster: &Bucket, key: &str, body: Bytes) -> Result<()> {
    let write = cluster.call(async || match cluster.catalog.store().create(key, body.clone()).await {
        Err(BlobError::AlreadyExists { .. }) => Ok(()),
        outcome => Ok(outcome?),
    });
    write.await
}

/// Removes the unreadable sections all of whose rows have been restored, and reports the others.
pub(super) async fn remove_replaced(
    source: &Source,
    selection: &Selection,
    live: &mut Live,
    now: Timestamp,
    merged: &mut Merged,
) -> Result<()> {
    live.refresh().await?;
    let is_backup_whole =
        merged.faults.is_empty() && source.root.losses.iter().all(|loss| loss.state != LossState::Open);
    let mut change = Change::default();
    for key in &live.unreadable {
        let entries = live.content.entries().filter(|entry| *entry.object == **key);
        let (replaced, left): (Vec<_>, Vec<_>) = entries
            .partition(|entry| is_backup_whole && selection.contains(&entry.section) && source.covers(&entry.section));
        change.removed.extend(replaced.iter().map(|entry| entry.key()));
        if left.iter().any(|entry| selection.overlaps(&entry.section)) {
            let reason = "the cluster cannot read it, and it may hold more lines than were restored: restore a wider range \
                          or a newer backup, or give the rest up with `skaldctl bucket repair`";
            merged.faults.push(Fault { key: key.clone(), reason: reason.to_owned() });
        } else if !replaced.is_empty() {
            merged.cured.insert(key.clone());
            let loss = if left.is_empty() { live.content.root().loss(&LossSubject::Object(key.clone())) } else { None };
            change.losses.extend(loss.map(|loss| loss.with_state(LossState::Healed, now)));
        }
    }
    if change.removed.is_empty() { Ok(()) } else { live.commit(change).await }
}
