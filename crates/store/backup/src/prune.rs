//! Removes backups, then the copies that no remaining backup needs. The ledger of delete requests stays.

use std::collections::HashSet;

use skald_blob::BlobMeta;
use skald_model::Timestamp;

use crate::{
    error::{BackupError, Result},
    lease::{Holder, Lease, POLL_INTERVAL},
    manifest::{DATA_PREFIX, ObjectCopy},
    repository::{Repository, manifest_key},
};

/// Copies deleted between two looks at the leases.
const KEYS_PER_DELETE: usize = 250;

/// The backups to remove.
#[derive(Clone, Debug)]
pub enum Policy {
    /// All that neither condition keeps. The newest backup always stays, and so does the newest without faults.
    Keep {
        /// Keeps this many of the newest.
        last: usize,
        /// Keeps those taken from this time on.
        since: Timestamp,
    },
    /// Those with these ids.
    Remove(Vec<String>),
}

/// The outcome of a prune, or its forecast.
#[derive(Debug, Default)]
pub struct Pruned {
    /// Ids of the removed backups, newest first.
    pub removed: Vec<String>,
    /// Size of the deleted copies.
    pub freed_bytes: u64,
    /// Whether copies are left for the next prune, because a running create may rely on them.
    pub is_postponed: bool,
}

/// Applies `policy`. A `dry_run` writes nothing. `random` must differ between processes.
///
/// # Errors
/// If the repository fails, or a manifest that is not named for removal cannot be read.
pub async fn prune(repository: &Repository, policy: &Policy, dry_run: bool, random: u128) -> Result<Pruned> {
    let plan = Plan::new(repository, policy).await?;
    let mut pruned = Pruned { removed: plan.removed.clone(), ..Pruned::default() };
    if dry_run {
        return Ok(Pruned { freed_bytes: total_size(&plan.garbage), ..pruned });
    }
    for id in &plan.removed {
        repository.bucket.delete(&manifest_key(id)).await?;
    }
    let lease = Lease::new(&repository.bucket, Holder::Prune, random);
    lease.hold(sweep(repository, &lease, &plan, &mut pruned)).await?;
    Ok(pruned)
}

#[derive(Default)]
struct Plan {
    removed: Vec<String>,
    kept: HashSet<String>,
    garbage: Vec<BlobMeta>,
}

impl Plan {
    async fn new(repository: &Repository, policy: &Policy) -> Result<Self> {
        let mut plan = Self::default();
        if let Policy::Remove(ids) = policy {
            for id in ids {
                plan.removed.push(repository.resolve(Some(id)).await?);
            }
        }
        let newest_ms = repository.list_manifests().await?.iter().map(|meta| meta.modified_ms).max();
        let mut ids = repository.ids().await?;
        ids.retain(|id| !plan.removed.contains(id));

        let mut needed = HashSet::new();
        let mut has_faultless = false;
        for id in ids.into_iter().rev() {
            let (manifest, parts) =
                repository.manifest_and_parts(&id).await.map_err(|error| with_remedy(error, &id))?;
            let is_first_faultless = !has_faultless && manifest.faults.is_empty();
            has_faultless |= is_first_faultless;
            let is_kept = match *policy {
                Policy::Keep { last, since } => plan.kept.len() < last.max(1) || manifest.taken_at >= since,
                Policy::Remove(_) => true,
            };
            if is_kept || is_first_faultless {
                needed.extend(manifest.objects.into_values().chain(parts));
                plan.kept.insert(id);
            } else {
                plan.removed.push(id);
            }
        }
        plan.garbage = repository.bucket.list(DATA_PREFIX).await?;
        // Copies that are newer than every backup let an interrupted create continue.
        plan.garbage.retain(|meta| {
            Some(meta.modified_ms) <= newest_ms
                && ObjectCopy::parse(&meta.key).is_some_and(|copy| !needed.contains(&copy))
        });
        Ok(plan)
    }
}

fn with_remedy(error: BackupError, id: &str) -> BackupError {
    match error {
        BackupError::Damaged { .. } => BackupError::Refused(format!(
            "{error}, so the copies that it needs are unknown: remove it with `skaldctl backup prune --backup {id}`"
        )),
        other => other,
    }
}

async fn sweep(repository: &Repository, lease: &Lease<'_>, plan: &Plan, pruned: &mut Pruned) -> Result<()> {
    repository.progress.begin("deleting", total_size(&plan.garbage));
    for batch in plan.garbage.chunks(KEYS_PER_DELETE) {
        // In this order, because a create writes its manifest before it releases its lease.
        if is_create_running(repository, lease).await?
            || repository.ids().await?.iter().any(|id| !plan.kept.contains(id))
        {
            pruned.is_postponed = true;
            break;
        }
        let keys: Vec<_> = batch.iter().map(|meta| meta.key.clone()).collect();
        // A retry after an outage could outlast the lease.
        repository.bucket.catalog.store().delete(&keys).await.map_err(|error| BackupError::Repository(error.into()))?;
        repository.progress.advance(total_size(batch));
        pruned.freed_bytes += total_size(batch);
    }
    Ok(())
}

/// Waits until the leases of creates are gone, or one is renewed.
async fn is_create_running(repository: &Repository, lease: &Lease<'_>) -> Result<bool> {
    let first = lease.rivals(Holder::Create).await?;
    if first.is_empty() {
        return Ok(false);
    }
    repository.progress.note("waiting to see whether a `skaldctl backup create` is still running");
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let current = lease.rivals(Holder::Create).await?;
        if current.is_empty() || current.iter().any(|meta| !first.contains(meta)) {
            return Ok(!current.is_empty());
        }
    }
}

fn total_size(objects: &[BlobMeta]) -> u64 {
    objects.iter().map(|meta| meta.size).sum()
}
