//! The first half of a start: decides whether the volume may be used, without changing it.

use std::{path::PathBuf, sync::Arc, time::Duration};

use skald_catalog::{CatalogError, LogWriter, Volume};
use skald_model::LogPosition;
use skald_ring::{ClusterTag, Instance, LostLog};
use skald_wal::{Cluster, Inspected, Origin};
use tokio::time::timeout;

use crate::{
    integrity::Check,
    settings::{BucketKind, Settings},
    volume,
};

/// Time that a start waits for the bucket. After that, the ingester takes pushes and the uploader goes on trying.
pub(super) const BUCKET_WAIT: Duration = Duration::from_secs(5);

/// The volume is, or may be, that of another cluster.
#[derive(Debug, thiserror::Error)]
#[error(
    "the write-ahead log in {dir} may be that of another cluster, and is left untouched: {reason}. Check \
     ingester.wal.dir and storage_config, or restore the bucket first. To flush its lines into this bucket all the same, \
     remove {dir}/cluster",
    dir = dir.display()
)]
pub struct ForeignVolume {
    dir: PathBuf,
    reason: String,
}

/// What is known about a volume without the bucket.
pub(super) struct Evidence {
    /// The ring's record of the instance from before this start.
    pub(super) previous: Option<Arc<Instance>>,
    /// The cluster of the ring's members.
    pub(super) members: Option<ClusterTag>,
    /// Where the volume was last used.
    pub(super) origin: Option<Origin>,
}

/// A volume that may be used, as it was found.
pub(super) struct Accepted {
    pub(super) volume: Volume,
    /// Whether the bucket has confirmed the volume's cluster.
    pub(super) is_confirmed: bool,
    pub(super) evidence: Evidence,
}

impl Accepted {
    /// Asks the bucket whether the volume is its own. While the bucket is away, the `evidence` must show that.
    pub(super) async fn new(
        inspected: &Inspected,
        log: &mut LogWriter,
        evidence: Evidence,
        settings: &Settings,
    ) -> Result<Self, ForeignVolume> {
        let cluster = inspected.cluster().filter(|_| settings.bucket != BucketKind::Memory);
        let volume = volume::describe(inspected.manifest(), cluster.clone());
        let dir = settings.wal_dir.clone();
        let failure = match timeout(BUCKET_WAIT, log.join_cluster(&volume)).await {
            Ok(Ok(_)) => return Ok(Self { volume, is_confirmed: true, evidence }),
            Ok(Err(error @ CatalogError::ForeignVolume { .. })) => {
                return Err(ForeignVolume { dir, reason: error.to_string() });
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {BUCKET_WAIT:?}"),
        };
        let accepted = Self { volume, is_confirmed: false, evidence };
        let Some(objection) = cluster.and_then(|cluster| accepted.objection(&cluster, settings)) else {
            tracing::warn!(
                error = failure,
                "cannot verify the WAL against the object store; the ingester starts, but flushes nothing until that \
                 succeeds"
            );
            return Ok(accepted);
        };
        Err(ForeignVolume { dir, reason: format!("{objection}, and the check against the bucket failed ({failure})") })
    }

    /// The reason not to use a volume of `cluster` while the bucket is away. The ring outweighs the bucket's address,
    /// which two clusters can share and one can change.
    fn objection(&self, cluster: &Cluster, settings: &Settings) -> Option<String> {
        if cluster.label != settings.cluster_label {
            return Some(format!("it was written with memberlist.cluster_label {:?}", cluster.label));
        }
        if let Some(is_known) = self.has_the_rings_log() {
            return (!is_known).then(|| "the ring lists this instance with another WAL".to_owned());
        }
        if let Some(members) = self.evidence.members {
            let own = ClusterTag(cluster.id);
            return (own != members).then(|| format!("it belongs to cluster {own}, the ring's members to {members}"));
        }
        match &self.evidence.origin {
            Some(origin) if origin.bucket == settings.origin.bucket => None,
            Some(origin) => Some(format!("it was last used with the bucket {:?}", origin.bucket)),
            None => Some("neither the WAL nor the ring says which bucket it was used with".to_owned()),
        }
    }

    /// Whether the directory, which is now at `origin`, was created after its files were last used.
    pub(super) fn is_copy(&self, origin: &Origin) -> bool {
        self.evidence.origin.as_ref().is_some_and(|last| last.created_ms != origin.created_ms)
    }

    /// The state in which the ingester starts.
    pub(super) fn check(&self) -> Check {
        let is_trusted = self.volume.bucket.is_none() || self.has_the_rings_log() == Some(true);
        if is_trusted { Check::Trusted } else { Check::Pending }
    }

    /// If the ring has seen rows that the WAL, which ends at `wal_position`, has not, returns the last commit
    /// before them. The ring learns of them sooner than the bucket.
    pub(super) fn missing_after(&self, wal_position: u64) -> Option<LogPosition> {
        let previous = self.evidence.previous.as_deref()?;
        let writer = previous.writer.clone()?;
        if writer == self.volume.writer {
            return (wal_position < previous.wal_position)
                .then_some(LogPosition { writer, seq: self.volume.committed });
        }
        let had_rows = LostLog::on_return(previous, Some(&self.volume.writer)) != previous.lost;
        (had_rows && self.has_the_rings_log() == Some(false)).then_some(LogPosition { writer, seq: previous.last_seq })
    }

    /// Whether the volume knows the log that the ring has for this instance, if it has one.
    fn has_the_rings_log(&self) -> Option<bool> {
        let known = self.evidence.previous.as_ref()?.writer.as_ref()?;
        Some(self.volume.logs().iter().any(|(writer, _)| writer == known))
    }
}
