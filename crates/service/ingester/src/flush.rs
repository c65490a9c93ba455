//! Flushing: turns frozen memtables into committed objects, in sequence order.
//!
//! Two loops work on the list of frozen memtables:
//!
//! - The *encoder* (`encoder`) takes the oldest memtable without a flush file. It assigns a sequence number in the WAL
//!   manifest (W1), encodes the rows and syncs the file.
//! - The *uploader* (this module) takes the oldest memtable once it has a flush file. It creates the object (W2),
//!   records the commit in the manifest, which removes the WAL files unless they are kept (W3), and drops the
//!   memtable (W4).
//!
//! The uploader also checks the volume against the bucket: at the start, with each commit, and while it is idle.
//! `reconcile` acts on the result.
//!
//! Both loops retry forever, and the WAL keeps the rows meanwhile. Every attempt of an upload sends the same bytes.
//!
//! Cancellation happens between steps or during a request. The next startup resolves the outcome of such a request.

mod encoder;
mod reconcile;

use std::{path::PathBuf, sync::Arc, time::Duration};

use skald_catalog::{Catalog, CatalogError, CommitOutcome, Correction, LogObject, LogWriter};
use skald_disk::Disk;
use skald_gossip::{Gossip, Lifecycler};
use skald_runtime::{Backoff, Clock, blocking};
use skald_segment::Directory;
use skald_wal::{WalDir, WalError};
use tokio_util::sync::CancellationToken;

use crate::{
    flush_file::{EncodeError, FlushFile},
    flushed::{CheckError, Flushed},
    gateways::{self, Gateways},
    integrity::{Check, Integrity},
    metrics::Metrics,
    sections::Sections,
    settings::Entropy,
    tables::{Frozen, Tables},
};

/// Delay after the first failure. It doubles with each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// Longest delay, and so the longest time to notice that the bucket has recovered.
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// Longest delay while reads wait for the bucket too.
const BACKOFF_MAX_WITHOUT_READS: Duration = Duration::from_secs(1);

/// State of the encoder and the uploader.
pub(crate) struct Flusher {
    pub(crate) tables: Arc<Tables>,
    pub(crate) sections: Arc<Sections>,
    pub(crate) dir: Arc<WalDir>,
    pub(crate) flushed: Arc<Flushed>,
    /// Disk for flush files.
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) flush_dir: PathBuf,
    pub(crate) object_bytes_max: u64,
    pub(crate) catalog: Catalog,
    pub(crate) gateways: Gateways,
    pub(crate) gossip: Gossip,
    pub(crate) lifecycler: Arc<Lifecycler>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    pub(crate) integrity: Arc<Integrity>,
    pub(crate) probe_interval: Duration,
    pub(crate) cluster_label: String,
    /// Cancelled to end the process.
    pub(crate) terminate: CancellationToken,
    pub(crate) stop: CancellationToken,
}

/// Failure of a flush step. The loop backs off and retries.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error("cannot encode a memtable: {0}")]
    Encode(#[from] EncodeError),
    #[error("a single line exceeds the maximum size of an object")]
    Indivisible,
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error("cannot check a flushed object: {0}")]
    Check(#[from] CheckError),
}

/// The change to the volume that follows an exchange with the bucket. Unlike the exchange, it is never cancelled.
enum Step {
    /// The object is in the bucket. Has its stored directory, unless that is unknown.
    Commit(Arc<FlushFile>, Option<Directory>),
    Apply(Correction),
    Nothing,
}

impl Flusher {
    /// Uploads encoded memtables, oldest first, until shutdown.
    pub(crate) async fn upload_loop(self: Arc<Self>, mut log: LogWriter) {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        loop {
            tokio::select! {
                biased;
                () = self.stop.cancelled() => return,
                () = self.tables.wait_until(|tables| next_to_upload(tables).is_some()) => {}
                () = self.integrity.unsettled() => {}
                () = tokio::time::sleep(self.probe_interval) => {}
            }
            let (frozen, file) = next_to_upload(&self.tables).unzip();
            let Some(step) = self.stop.run_until_cancelled(self.exchange(&mut log, file)).await else { return };
            let done = match step {
                Ok(Step::Commit(file, stored)) => self.commit(file, stored).await,
                Ok(Step::Apply(correction)) => self.apply(correction).await.map_err(StepError::from),
                Ok(Step::Nothing) => Ok(()),
                Err(error) => Err(error),
            };
            if frozen.is_some() {
                self.integrity.flush_failure.record(done.as_ref().err().map(StepError::to_string));
            }
            match done {
                Ok(()) => backoff.reset(),
                // After a check has passed, it is the bucket that has changed, and a restore may be under way.
                Err(StepError::Catalog(error @ CatalogError::ForeignVolume { .. }))
                    if self.integrity.check() != Check::Passed =>
                {
                    tracing::error!(
                        %error,
                        "shutting down: the WAL belongs to another cluster, and will not be flushed; check \
                         ingester.wal.dir and storage_config"
                    );
                    self.integrity.set_check(Check::Failed);
                    self.terminate.cancel();
                    return;
                }
                Err(error) => {
                    if let Some(frozen) = frozen {
                        // The alert on this count points to the bucket.
                        if !matches!(error, StepError::Wal(_) | StepError::Check(CheckError::Wal(_))) {
                            self.metrics.flush_failures.inc();
                        }
                        // The bucket may be down for a long time, so free the memory and serve reads from the file.
                        frozen.spill();
                    }
                    self.back_off(&error, &mut backoff).await;
                }
            }
        }
    }

    /// Uploads `file`. Checks the volume instead if there is no file, or a check or a loss is outstanding.
    async fn exchange(&self, log: &mut LogWriter, file: Option<Arc<FlushFile>>) -> Result<Step, StepError> {
        let volume = self.volume().await;
        let correction = match file {
            Some(file) if self.integrity.is_settled() => {
                match log.commit(&volume, file.flush_id, &file.directory, file.body()).await? {
                    CommitOutcome::Committed => return Ok(Step::Commit(file.clone(), Some(file.directory.clone()))),
                    CommitOutcome::Found => return Ok(Step::Commit(file.clone(), self.stored_directory(&file).await)),
                    CommitOutcome::Refused(correction) => Some(correction),
                }
            }
            _ => log.probe(&volume).await?,
        };
        if let Some(correction) = self.put_back(log, &volume, correction).await? {
            self.report_correction(&volume, &correction).await?;
            return Ok(Step::Apply(correction));
        }
        self.lifecycler.set_last_seq(volume.committed);
        self.integrity.set_check(Check::Passed);
        self.report_losses().await?;
        log.note_progress(&volume, self.dir.position()).await?;
        Ok(Step::Nothing)
    }

    /// Reads the directory of the object at the position of `file`. Without it, the gateways read it themselves.
    async fn stored_directory(&self, file: &FlushFile) -> Option<Directory> {
        match self.catalog.log_object(&file.position.writer, file.position.seq).await {
            Ok(Some(LogObject::Flushed(directory))) => Some(Arc::unwrap_or_clone(directory)),
            _ => None,
        }
    }

    /// Records that the object of `file` is in the bucket, and drops its memtable.
    async fn commit(self: &Arc<Self>, file: Arc<FlushFile>, stored: Option<Directory>) -> Result<(), StepError> {
        let (this, seq) = (self.clone(), file.position.seq);
        let record = move || this.flushed.keep(seq).and_then(|()| this.dir.record_committed(seq));
        blocking(record).await.expect("the commit does not panic")?;
        self.lifecycler.set_last_seq(seq);
        self.gossip.raise_watermark(&file.position.writer, seq);
        if let Some(directory) = stored {
            tokio::spawn(gateways::notify_commit((self.gateways)(), file.position.clone(), directory));
        }
        self.metrics.flushes.inc();
        self.metrics.flushed_bytes.inc_by(file.bytes);
        self.metrics.flushed_rows.inc_by(file.directory.sections.iter().map(|s| s.rows).sum());
        let this = self.clone();
        blocking(move || {
            this.tables.committed(&file.position.writer, file.position.seq);
            file.remove(&*this.disk);
        })
        .await
        .expect("the cleanup does not panic");
        Ok(())
    }

    async fn back_off(&self, error: &StepError, backoff: &mut Backoff) {
        let longest = if self.integrity.serves_reads() { BACKOFF_MAX } else { BACKOFF_MAX_WITHOUT_READS };
        let delay = backoff.next_delay().min(longest);
        tracing::warn!(
            %error, retry_in = ?delay,
            "a flush has failed; retrying, and the lines stay in the WAL: check the object store, or the WAL disk if \
             the error names it"
        );
        self.tables.notify_changed();
        tokio::select! {
            () = self.stop.cancelled() => {}
            () = tokio::time::sleep(delay) => {}
        }
    }
}

/// The oldest frozen memtable and its flush file, if it is encoded.
fn next_to_upload(tables: &Tables) -> Option<(Arc<Frozen>, Arc<FlushFile>)> {
    let oldest = tables.frozen().into_iter().next()?;
    let file = oldest.file()?;
    Some((oldest, file))
}
