//! Flushing: turns frozen memtables into committed objects, in sequence order.
//!
//! Two loops work on the list of frozen memtables:
//!
//! - The *encoder* (`encoder`) takes the oldest memtable without a flush file. It assigns a sequence number in the WAL
//!   manifest (W1), encodes the rows and syncs the file.
//! - The *uploader* (this module) takes the oldest memtable once it has a flush file. It creates the object (W2),
//!   records the commit in the manifest, which removes the WAL files (W3), and drops the memtable (W4).
//!
//! Both loops retry forever, and the WAL keeps the rows meanwhile. Every attempt of an upload sends the same bytes.
//!
//! Cancellation happens between steps or during a request. The next startup resolves the outcome of such a request.

mod encoder;

use std::{path::PathBuf, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_catalog::{Catalog, FlushOutcome};
use skald_disk::Disk;
use skald_gossip::{Gossip, Lifecycler};
use skald_model::{LogPosition, Writer};
use skald_runtime::{Backoff, Clock, blocking};
use skald_wal::{WalDir, WalError};
use tokio_util::sync::CancellationToken;

use crate::{
    flush_file::{EncodeError, FlushFile},
    gateways::{self, Gateways},
    metrics::Metrics,
    replay,
    settings::Entropy,
    tables::{Backing, Frozen, Tables},
};

/// Delay after the first failure. It doubles with each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// Longest delay, and so the longest time to notice that the bucket has recovered.
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// State of the encoder and the uploader.
pub(crate) struct Flusher {
    pub(crate) tables: Arc<Tables>,
    pub(crate) dir: Arc<WalDir>,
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
    /// Held by the encoder while it works on a memtable, and by the uploader while it renumbers all memtables.
    pub(crate) numbering: tokio::sync::Mutex<()>,
    /// Writer id that has already been registered in the bucket.
    pub(crate) registered: Mutex<Option<Writer>>,
    pub(crate) stop: CancellationToken,
}

/// Failure of a flush step. The loop backs off and retries.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error("cannot encode a memtable: {0}")]
    Encode(#[from] EncodeError),
    #[error("a row alone is larger than an object may be")]
    Indivisible,
    #[error(transparent)]
    Catalog(#[from] skald_catalog::CatalogError),
}

impl Flusher {
    /// Uploads encoded memtables, oldest first, until shutdown.
    pub(crate) async fn upload_loop(self: Arc<Self>) {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        loop {
            tokio::select! {
                () = self.stop.cancelled() => return,
                () = self.tables.wait_until(|tables| next_to_upload(tables).is_some()) => {}
            }
            let Some((frozen, file)) = next_to_upload(&self.tables) else { continue };
            let uploaded = tokio::select! {
                () = self.stop.cancelled() => return,
                uploaded = self.upload(&file) => uploaded,
            };
            let done = match uploaded {
                Ok(FlushOutcome::Committed) => self.commit(file).await,
                Ok(FlushOutcome::Fenced) => self.begin_new_log(&file.position.writer).await,
                Err(error) => Err(error),
            };
            match done {
                Ok(()) => backoff.reset(),
                Err(error) => {
                    self.metrics.flush_failures.inc();
                    // The bucket may be down for a long time, so free the memory and serve reads from the file.
                    frozen.spill();
                    self.back_off(&error, &mut backoff).await;
                }
            }
        }
    }

    async fn upload(&self, file: &FlushFile) -> Result<FlushOutcome, StepError> {
        let LogPosition { writer, seq } = &file.position;
        let registered = self.registered.lock().as_ref() == Some(writer);
        if !registered {
            self.catalog.register_writer(writer).await?;
            *self.registered.lock() = Some(writer.clone());
        }
        Ok(self.catalog.commit_flush(writer, *seq, file.flush_id, file.body()).await?)
    }

    /// Records that the object of `file` is durable in the bucket, and drops its memtable.
    async fn commit(self: &Arc<Self>, file: Arc<FlushFile>) -> Result<(), StepError> {
        let (dir, seq) = (self.dir.clone(), file.position.seq);
        blocking(move || dir.record_committed(seq)).await.expect("the commit does not panic")?;
        self.lifecycler.set_last_seq(seq);
        self.gossip.raise_head(&file.position.writer, seq);
        tokio::spawn(gateways::notify_commit((self.gateways)(), file.position.clone(), file.directory.clone()));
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

    /// Continues under a new writer id after another process has sealed the log. All uncommitted memtables are
    /// renumbered and encoded again.
    async fn begin_new_log(self: &Arc<Self>, old: &Writer) -> Result<(), StepError> {
        let _numbering = self.numbering.lock().await;
        let writer = new_writer(&self.lifecycler.record().id, &self.entropy);
        tracing::warn!(%old, %writer, "the log was sealed by others, its rows are flushed again under a new writer id");
        let (this, new) = (self.clone(), writer.clone());
        blocking(move || this.renumber(new)).await.expect("renumbering does not panic")?;
        self.lifecycler.set_writer(writer);
        self.tables.notify_changed();
        Ok(())
    }

    /// Moves the frozen memtables to the log of `writer` and discards their encoded files. Blocking.
    fn renumber(&self, writer: Writer) -> Result<(), StepError> {
        let entries = self.dir.change_writer(writer, || self.random128())?;
        for (frozen, entry) in self.tables.frozen().iter().zip(entries) {
            let old_file = frozen.file();
            let memtable = match frozen.backing() {
                Backing::Memory(memtable) => memtable,
                Backing::File(_) => replay::memtable(&self.dir, &entry, self.clock.now_ns(), &mut |_, _, _| ())?.0,
            };
            frozen.set_entry(entry);
            frozen.discard_file(memtable);
            if let Some(file) = old_file {
                file.remove(&*self.disk);
            }
        }
        Ok(())
    }

    async fn back_off(&self, error: &StepError, backoff: &mut Backoff) {
        let delay = backoff.next_delay();
        tracing::warn!(%error, retry_in = ?delay, "cannot flush yet");
        self.tables.notify_changed();
        tokio::select! {
            () = self.stop.cancelled() => {}
            () = tokio::time::sleep(delay) => {}
        }
    }

    fn random128(&self) -> u128 {
        u128::from((self.entropy)()) << 64 | u128::from((self.entropy)())
    }
}

/// The oldest frozen memtable and its flush file, if it is encoded.
fn next_to_upload(tables: &Tables) -> Option<(Arc<Frozen>, Arc<FlushFile>)> {
    let oldest = tables.frozen().into_iter().next()?;
    let file = oldest.file()?;
    Some((oldest, file))
}

/// Creates a unique, readable writer id for instance `id`.
pub(crate) fn new_writer(id: &str, entropy: &Entropy) -> Writer {
    let readable: String = id.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(60).collect();
    Writer::new(&format!("{readable}-{:016x}", entropy())).expect("at most 77 allowed characters")
}
