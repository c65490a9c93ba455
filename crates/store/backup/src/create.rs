//! Creates a backup. It only reads the cluster's bucket, and holds back neither folds nor garbage collection.
//!
//! A pass copies the objects of one moment. If one of them is collected first, another pass starts from a newer root.
//! That pass is short, because it reuses the copies.

mod copier;
mod plan;

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, stream};
use skald_blob::NOT_SERVED;
use skald_catalog::{Catalog, GRACE, LossState, Root, RootCursor, keys};
use skald_model::Timestamp;
use skald_runtime::{Clock, MonotonicClock};

use self::copier::Copier;
pub use self::copier::Reuse;
use crate::{
    bucket::Bucket,
    error::{BackupError, Result},
    lease::{Holder, Lease, POLL_INTERVAL},
    manifest::{Fault, Manifest, ObjectCopy},
    repository::{Repository, manifest_key},
};

/// Passes of one create. They get shorter, unless the cluster writes faster than the backup copies.
const PASSES_MAX: usize = 16;

/// A new backup.
#[derive(Debug)]
pub struct Created {
    /// Its id.
    pub id: String,
    /// Its content.
    pub manifest: Manifest,
    /// Bytes written to the repository.
    pub copied_bytes: u64,
}

/// Backs up the cluster of `catalog`. `random` must differ between processes.
///
/// # Errors
/// If a bucket fails, or the repository belongs to another cluster. Damaged objects are [`Manifest::faults`].
pub async fn create(
    catalog: &Catalog,
    repository: &Repository,
    reuse: Reuse,
    clock: Clock,
    monotonic: MonotonicClock,
    random: u128,
) -> Result<Created> {
    // First, so that the requests reach the repository even from a bucket whose catalog is lost.
    save_deletes(catalog, repository).await?;
    let lease = Lease::new(&repository.bucket, Holder::Create, random);
    let cluster = Bucket::cluster(catalog);
    let creation = Creation { cluster, repository, lease: &lease, monotonic, reuse, clock, copied_bytes: 0 };
    lease.hold(Box::pin(creation.run(random as u16))).await
}

/// Copies only the ledger of delete requests. It applies to all backups in the repository.
///
/// # Errors
/// See [`create`].
pub async fn save_deletes(catalog: &Catalog, repository: &Repository) -> Result<()> {
    let cluster = Bucket::cluster(catalog);
    if cluster.get(keys::RESTORE_KEY).await?.is_some() {
        return Err(BackupError::Refused(
            "a restore into Skald's bucket has not finished: complete it with `skaldctl \
             backup restore` before making a backup"
                .into(),
        ));
    }
    if cluster.trace_of_cluster().await?.is_none() && cluster.list(keys::DELETES_PREFIX).await?.is_empty() {
        return Err(BackupError::Refused("Skald's bucket is empty: check --config.file or --folder".into()));
    }
    repository.claim(&cluster).await?;
    copy_deletes(&cluster, repository, Root::genesis(catalog.shard())).await
}

async fn copy_deletes(cluster: &Bucket, repository: &Repository, mut root: Root) -> Result<()> {
    let mut ledger = repository.bucket.deletes().await?;
    ledger.merge(&cluster.deletes().await?);
    // Skald 0.2 could cancel a request outside the history without a trace, and a restore would then revive it.
    root.deletes.retain(|request| !request.is_pending() || root.delete_history.knows(request.id()));
    ledger.absorb(&root);
    repository.bucket.save_deletes(&mut ledger).await
}

struct Creation<'a> {
    cluster: Bucket,
    repository: &'a Repository,
    lease: &'a Lease<'a>,
    monotonic: MonotonicClock,
    reuse: Reuse,
    clock: Clock,
    copied_bytes: u64,
}

impl Creation<'_> {
    async fn run(mut self, suffix: u16) -> Result<Created> {
        let mut unreadable = BTreeSet::new();
        for _ in 0..PASSES_MAX {
            let manifest = self.pass().await?;
            // An object is lost only if a root still needs it after it was found missing.
            let is_final = manifest.faults.iter().all(|fault| unreadable.contains(&fault.key));
            unreadable.extend(manifest.faults.iter().map(|fault| fault.key.clone()));
            let id = backup_id(manifest.taken_at, suffix);
            if is_final && self.publish(&id, &manifest).await? {
                return Ok(Created { id, manifest, copied_bytes: self.copied_bytes });
            }
            self.repository.progress.note("some objects could not be copied: retrying with the newest catalog version");
            self.reuse = Reuse::Listed;
        }
        Err(BackupError::Refused(
            "objects keep disappearing from the bucket before the backup can copy them: raise --concurrency".into(),
        ))
    }

    async fn pass(&mut self) -> Result<Manifest> {
        self.wait_for_prunes().await?;
        let repository = self.repository;
        let copier =
            Copier { cluster: &self.cluster, repository, present: repository.copies().await?, reuse: self.reuse };
        let taken_at = Timestamp(self.clock.now_ns());
        let mut cursor = RootCursor::new(self.cluster.catalog.clone(), self.monotonic.clone(), GRACE);
        let (root, items) = plan::plan(&self.cluster, &mut cursor).await?;
        repository.progress.begin("copying", items.iter().map(|item| copier.work(item)).sum());

        let mut manifest = Manifest {
            taken_at,
            generation: root.generation,
            faults: skipped_flushes(&root),
            objects: BTreeMap::new(),
        };
        let copies = stream::iter(&items).map(async |item| (item, copier.copy(item).await));
        let mut copies = copies.buffer_unordered(repository.concurrency);
        while let Some((item, outcome)) = copies.next().await {
            let outcome = outcome?;
            repository.progress.advance(copier.work(item));
            manifest.faults.extend(outcome.fault.map(|reason| Fault { key: item.key.clone(), reason }));
            if let Some(copy) = outcome.copy {
                self.copied_bytes += if outcome.is_written { copy.size } else { 0 };
                manifest.objects.insert(item.key.clone(), copy);
            }
        }
        copy_deletes(&self.cluster, repository, Root::clone(&root)).await?;
        Ok(manifest)
    }

    /// Writes the manifest. Returns false if a prune took some of its copies while this process was stalled.
    async fn publish(&self, id: &str, manifest: &Manifest) -> Result<bool> {
        let (object, parts) = self.repository.write_parts(manifest).await?;
        if !self.is_complete(manifest, &parts).await? {
            return Ok(false);
        }
        self.repository.bucket.put(&manifest_key(id), object).await?;
        // Every prune that begins from here on sees the manifest.
        if self.is_complete(manifest, &parts).await? {
            // Like every write, it is read back.
            self.repository.manifest(id).await?;
            return Ok(true);
        }
        self.repository.bucket.delete(&manifest_key(id)).await?;
        Ok(false)
    }

    async fn is_complete(&self, manifest: &Manifest, parts: &[ObjectCopy]) -> Result<bool> {
        self.wait_for_prunes().await?;
        let present = self.repository.copies().await?;
        let mut needed = manifest.objects.values().chain(parts);
        Ok(needed.all(|copy| present.get(&copy.name).is_some_and(|copies| copies.contains(copy))))
    }

    async fn wait_for_prunes(&self) -> Result<()> {
        if self.lease.rivals(Holder::Prune).await?.is_empty() {
            return Ok(());
        }
        self.repository.progress.note("waiting for a prune to stop");
        while !self.lease.rivals(Holder::Prune).await?.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

/// The flushed objects that a fold has passed because they were not served. If a backup without their rows counted as
/// complete, a prune could remove the last one with them.
fn skipped_flushes(root: &Root) -> Vec<Fault> {
    let open = root.losses.iter().filter(|loss| loss.state == LossState::Open && loss.cause == NOT_SERVED);
    let flushed = open.filter_map(|loss| loss.subject.object()).filter(|key| keys::parse_log_key(key).is_some());
    flushed.map(|key| Fault { key: key.to_owned(), reason: NOT_SERVED.to_owned() }).collect()
}

/// An id that sorts by time, such as `20270131T020000.123Z-9f2c`.
fn backup_id(at: Timestamp, suffix: u16) -> String {
    let at = jiff::Timestamp::from_nanosecond(at.0.into()).expect("every i64 of nanoseconds is in jiff's range");
    format!("{}.{:03}Z-{suffix:04x}", at.strftime("%Y%m%dT%H%M%S"), at.subsec_millisecond())
}
