//! Restores a whole backup into an empty bucket. A marker keeps servers from starting until it is complete.

use std::collections::{BTreeSet, HashMap};

use futures::{StreamExt, stream};
use skald_catalog::{Content, DeleteRequest, keys};
use skald_import::Destination;
use skald_model::{TenantId, Timestamp};

use crate::{
    bucket::Bucket,
    error::{BackupError, Result},
    manifest::{Fault, Manifest, ObjectCopy},
    repository::Repository,
    undo,
};

/// The outcome of a whole restore.
#[derive(Debug)]
pub struct Restored {
    /// The backup.
    pub manifest: Manifest,
    /// The objects whose copies were damaged and skipped.
    pub skipped: Vec<Fault>,
    /// The delete requests that the cluster will apply to the restored rows.
    pub deletes: Vec<DeleteRequest>,
    /// The tenants with folded rows that are older than one of their retention periods.
    pub expiring: BTreeSet<TenantId>,
}

/// Restores backup `id`, and cancels the delete requests named in `undo`.
///
/// # Errors
/// If a bucket fails, the destination is in use, or a copy is damaged and `skip_damaged` is not set.
pub async fn restore(
    repository: &Repository,
    id: &str,
    destination: &Destination,
    undo: &[String],
    skip_damaged: bool,
) -> Result<Restored> {
    let target = Bucket::cluster(&destination.catalog);
    let manifest = repository.manifest(id).await?;
    let content = repository.content(&manifest).await?;
    let root = content.root();
    let expiring = expiring_tenants(&content, destination)?;
    let mut ledger = target.deletes().await?;
    ledger.merge(&repository.bucket.deletes().await?);
    let mut with_root = ledger.clone();
    with_root.absorb(root);
    for request in undo::find_requests(&with_root, undo)? {
        ledger.cancel(&request);
    }

    reserve(&target, id).await?;
    target.delete(&keys::root_copy_key(root.shard)).await?;
    target.delete(keys::SEALS_KEY).await?;
    target.delete(keys::RETENTION_KEY).await?;
    // Left over from the lost bucket, they would deny that it was put back.
    for watermark in target.list(keys::WATERMARKS_PREFIX).await? {
        target.delete(&watermark.key).await?;
    }
    target.save_deletes(&mut ledger).await?;
    let skipped = copy_all(repository, &manifest, &target).await?;
    if let Some(Fault { key, reason }) = skipped.first()
        && !skip_damaged
    {
        return Err(BackupError::Refused(format!(
            "{} of the objects cannot be restored, such as {key}: {reason}. Finish without them with --skip-damaged, or \
             empty the bucket and restore another backup",
            skipped.len()
        )));
    }
    target.delete(keys::RESTORE_KEY).await?;

    let unapplied = ledger.in_force(root).into_iter().filter(|delete| !delete.is_applied());
    Ok(Restored { manifest, skipped, deletes: unapplied.map(|delete| delete.request).collect(), expiring })
}

/// Marks an empty `target` as being restored from backup `id`, or checks that it is.
async fn reserve(target: &Bucket, id: &str) -> Result<()> {
    if let Some(begun) = target.get(keys::RESTORE_KEY).await? {
        if begun == id {
            return Ok(());
        }
        let begun = String::from_utf8_lossy(&begun);
        return Err(BackupError::Refused(format!(
            "the restore of another backup has not finished: continue it with --backup {begun}, or empty the bucket"
        )));
    }
    if let Some(key) = target.trace_of_cluster().await? {
        return Err(BackupError::Refused(format!(
            "a whole restore needs an empty bucket, but this one has {key}. To add lines to the cluster that uses it, give \
             --merge, --tenants, --from or --to"
        )));
    }
    target.put(keys::RESTORE_KEY, id.to_owned().into()).await
}

/// Writes the objects that `target` lacks. Returns those whose copies are damaged.
async fn copy_all(repository: &Repository, manifest: &Manifest, target: &Bucket) -> Result<Vec<Fault>> {
    let mut written = HashMap::new();
    for prefix in [&keys::all_segments_prefix(target.catalog.shard()), keys::LOGS_PREFIX] {
        written.extend(target.list(prefix).await?.into_iter().map(|meta| (meta.key, meta.size)));
    }
    let lacking: Vec<_> = manifest.objects.iter().filter(|(key, copy)| written.get(*key) != Some(&copy.size)).collect();
    repository.progress.begin("restoring", lacking.iter().map(|(_, copy)| copy.size).sum());
    let copies = stream::iter(lacking).map(|(key, copy)| copy_one(repository, key, copy, target));
    let mut copies = copies.buffer_unordered(repository.concurrency);
    let mut faults = Vec::new();
    while let Some(fault) = copies.next().await {
        faults.extend(fault?);
    }
    Ok(faults)
}

async fn copy_one(repository: &Repository, key: &str, copy: &ObjectCopy, target: &Bucket) -> Result<Option<Fault>> {
    match repository.read_object(key, copy).await? {
        Ok(body) => target.put_long_lived(key, body).await?,
        Err(fault) => return Ok(Some(fault)),
    }
    repository.progress.advance(copy.size);
    Ok(None)
}

fn expiring_tenants(content: &Content, destination: &Destination) -> Result<BTreeSet<TenantId>> {
    let mut oldest: HashMap<&TenantId, Timestamp> = HashMap::new();
    for entry in content.entries() {
        let time = oldest.entry(entry.tenant()).or_insert(Timestamp::MAX);
        *time = entry.section.tmin.min(*time);
    }
    let now = Timestamp(destination.clock.now_ns());
    let mut expiring = BTreeSet::new();
    for (tenant, time) in oldest {
        if time < destination.configured_retention(tenant)?.shortest().since(now) {
            expiring.insert(tenant.clone());
        }
    }
    Ok(expiring)
}
