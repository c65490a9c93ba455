//! The write side of the WAL. One thread owns the open file, so appends, file changes and memtable changes have a
//! single order without locks.
//!
//! Appends that are queued together form a group, with one write and one fdatasync. Each is then applied (its rows
//! enter the memtable) and acknowledged. Rotations use the same queue, so the files of a rotation contain exactly the
//! rows applied before it.
//!
//! After a failed write, the file is truncated and stays in use. A failed fdatasync is never retried, because the
//! kernel may have dropped the dirty pages: the group fails and a new file is started. A record is applied only after
//! it is written and, in [`SyncMode::Always`], synced.

mod thread;

use std::{
    io,
    sync::{Arc, atomic::AtomicU64},
};

use futures::executor::block_on;
use skald_runtime::{InlineBlocking, essential};
use tokio::sync::{mpsc, oneshot};

use crate::{
    WalDir,
    record::{EncodedRecord, Location},
};
use thread::Writer;

/// Capacity of the queue; callers wait when it is full. A group is rarely longer than the pushes that arrive during one
/// fdatasync.
const QUEUE_RECORDS_MAX: usize = 1024;
/// Point at which an append is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncMode {
    /// After fdatasync: an acknowledged push survives a power cut.
    Always,
    /// After the write. [`Wal::sync`] calls fdatasync, and a power cut loses the appends since the last one.
    Interval,
}

/// Options of the writer.
#[derive(Clone, Copy, Debug)]
pub struct WalOptions {
    /// Point at which an append is acknowledged.
    pub sync: SyncMode,
    /// Size at which a new file is started. Replay reads each file into memory as a whole.
    pub file_bytes_max: u64,
}

/// Failure of an append. Its rows may still reappear after a restart.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// The disk is full. Appends succeed again as soon as there is space.
    #[error("no space left for the write-ahead log")]
    DiskFull,
    /// The disk failed.
    #[error("cannot write the write-ahead log: {0}")]
    Failed(String),
    /// The WAL is closed.
    #[error("the write-ahead log is closed")]
    Closed,
}

/// Result of a rotation: the files of the finished memtable, and the first file of the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rotated {
    /// File numbers, ascending.
    pub files: Vec<u64>,
    /// The number of the next file.
    pub active_from: u64,
}

/// Counters since startup.
#[derive(Debug, Default)]
pub struct WalStats {
    /// Records acknowledged.
    pub records: AtomicU64,
    /// Size of those records, including headers.
    pub bytes: AtomicU64,
    /// Groups written.
    pub groups: AtomicU64,
    /// Failed syncs of a file or of the directory.
    pub sync_failures: AtomicU64,
    /// Groups that failed because the disk was full.
    pub disk_full: AtomicU64,
    /// Groups whose write failed for another reason.
    pub write_failures: AtomicU64,
}

/// Handle of the writer thread. Cheap to clone.
#[derive(Clone)]
pub struct Wal {
    commands: mpsc::Sender<Command>,
    stats: Arc<WalStats>,
}

type Applied = Box<dyn FnOnce(Location) + Send>;

/// Callbacks to the owner of the memtable. They run on the writer thread, in order with the applied records.
pub trait Owner: Send {
    /// Returns true if the memtable should be frozen before `bytes` more are added. `bytes` is 0 for the check after a
    /// group.
    fn is_full(&mut self, bytes: usize) -> bool;
    /// Freezes the memtable. The files contain exactly the records applied since the previous rotation.
    fn rotated(&mut self, rotated: Rotated);
}

struct Append {
    record: EncodedRecord,
    applied: Applied,
    reply: oneshot::Sender<Result<(), AppendError>>,
}

enum Command {
    Append(Append),
    Rotate(oneshot::Sender<()>),
    Sync(oneshot::Sender<()>),
    Close(oneshot::Sender<()>),
    #[cfg(test)]
    Hold(Box<dyn FnOnce() + Send>, oneshot::Sender<()>),
}

impl Wal {
    /// Starts the writer thread. `active` lists the existing files of the active memtable (see
    /// [`crate::Recovered::active`]). New records go to new files.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub fn start(dir: Arc<WalDir>, active: Vec<u64>, options: WalOptions, owner: Box<dyn Owner>) -> io::Result<Self> {
        let (commands, receiver) = mpsc::channel(QUEUE_RECORDS_MAX);
        let stats = Arc::new(WalStats::default());
        let writer = Writer::new(dir, options, owner, active, stats.clone());
        let writing = essential("write-ahead log", writer.run(receiver));
        if InlineBlocking::is_entered() {
            tokio::spawn(writing);
        } else {
            std::thread::Builder::new().name("wal".to_owned()).spawn(move || block_on(writing))?;
        }
        Ok(Self { commands, stats })
    }

    /// Makes a record durable, then runs `applied` on the writer thread. Once the record is queued, dropping the future
    /// cancels neither step.
    ///
    /// # Errors
    /// See [`AppendError`]. `applied` has not run in that case.
    pub async fn append(
        &self,
        record: EncodedRecord,
        applied: impl FnOnce(Location) + Send + 'static,
    ) -> Result<(), AppendError> {
        let (reply, done) = oneshot::channel();
        let append = Append { record, applied: Box::new(applied), reply };
        self.commands.send(Command::Append(append)).await.map_err(|_| AppendError::Closed)?;
        done.await.unwrap_or(Err(AppendError::Closed))
    }

    /// Ends the active memtable and returns after [`Owner::rotated`] has run. Earlier appends belong to that memtable,
    /// and later ones to the next.
    ///
    /// # Errors
    /// [`AppendError::Closed`].
    pub async fn rotate(&self) -> Result<(), AppendError> {
        let (reply, done) = oneshot::channel();
        self.commands.send(Command::Rotate(reply)).await.map_err(|_| AppendError::Closed)?;
        done.await.map_err(|_| AppendError::Closed)
    }

    /// Makes all writes so far durable. Needed only in [`SyncMode::Interval`].
    pub async fn sync(&self) {
        let (reply, done) = oneshot::channel();
        if self.commands.send(Command::Sync(reply)).await.is_ok() {
            // An error means that the thread has exited, so there is nothing to wait for.
            let _ = done.await;
        }
    }

    /// Stops the thread after the queued commands. Later calls fail with [`AppendError::Closed`].
    pub async fn close(&self) {
        let (reply, done) = oneshot::channel();
        if self.commands.send(Command::Close(reply)).await.is_ok() {
            let _ = done.await;
        }
    }

    /// Blocks the writer thread in `hold`, so that a test can queue appends that form one group.
    #[cfg(test)]
    pub(crate) async fn hold(&self, hold: impl FnOnce() + Send + 'static) {
        let (reply, done) = oneshot::channel();
        if self.commands.send(Command::Hold(Box::new(hold), reply)).await.is_ok() {
            let _ = done.await;
        }
    }

    /// Counters since startup.
    pub fn stats(&self) -> &WalStats {
        &self.stats
    }
}
