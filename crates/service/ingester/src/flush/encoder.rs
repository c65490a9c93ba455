//! The encoder: assigns sequence numbers to frozen memtables and encodes them, oldest first.
//!
//! A memtable that is too large for one object is split, and the halves are encoded in order. If the disk cannot store
//! the flush file, the object is built in memory, but only once it is the next to upload. A full disk therefore drains
//! with the memory of a single object.

use std::{sync::Arc, thread};

use skald_memtable::Memtable;
use skald_model::LogPosition;
use skald_runtime::{Backoff, blocking};
use skald_wal::FrozenFiles;

use super::{BACKOFF_MAX, BACKOFF_MIN, Flusher, StepError};
use crate::{
    encoding::{Encoding, SectionInput},
    flush_file::{EncodeError, FlushFile},
    replay,
    settings::random128,
    tables::{Backing, Frozen, Tables},
};

/// Maximum number of encoded memtables that keep their rows in memory while they wait for upload. A longer queue means
/// that the bucket is slow, and further memtables are read from their flush files.
const ENCODED_IN_MEMORY_MAX: usize = 2;

/// Once encoded, frozen memtables keep at most 1/8 of the process's memory. The bucket may be unavailable, and pushes
/// need memory too.
const MEMORY_DIVISOR: u64 = 8;

/// Time that one core takes to encode a byte, with a margin.
const ENCODE_NS_PER_BYTE: u64 = 20;
/// Maximum number of threads that encode a memtable. Each needs about 10 MB.
const THREADS_MAX: u64 = 4;
/// Minimum bytes for each thread. Each writes sections of its own, and small ones make queries dearer.
const THREAD_BYTES_MIN: u64 = 12 << 20;

impl Flusher {
    /// Numbers and encodes frozen memtables until shutdown.
    pub(crate) async fn encode_loop(self: Arc<Self>) {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        loop {
            tokio::select! {
                () = self.stop.cancelled() => return,
                () = self.tables.wait_until(|tables| next_to_encode(tables).is_some()) => {}
            }
            let numbering = self.tables.numbering.lock().await;
            let Some(frozen) = next_to_encode(&self.tables) else { continue };
            let is_queued = !is_next(&self.tables, &frozen);
            let encoded = self.encode(frozen.clone()).await;
            drop(numbering);
            match encoded {
                Ok(()) => backoff.reset(),
                Err(error) => self.back_off_or_wait_until_next(&error, &mut backoff, &frozen, is_queued).await,
            }
        }
    }

    async fn encode(self: &Arc<Self>, frozen: Arc<Frozen>) -> Result<(), StepError> {
        let this = self.clone();
        blocking(move || this.encode_blocking(&frozen)).await.expect("encoding does not panic")?;
        self.tables.notify_changed();
        Ok(())
    }

    fn encode_blocking(&self, frozen: &Arc<Frozen>) -> Result<(), StepError> {
        let entry = match frozen.entry() {
            Some(entry) => entry,
            None => {
                let rotated = frozen.rotated.clone();
                let entry = self.dir.record_frozen(rotated.files, rotated.active_from, random128(&self.entropy))?;
                frozen.set_entry(entry.clone());
                entry
            }
        };
        let memtable = match frozen.backing() {
            Backing::Memory(memtable) => memtable,
            // The file was encoded for a log that has ended.
            Backing::File(_) => {
                let (memtable, report) = replay::memtable(&self.dir, &entry, &self.integrity, &mut |_| ())?;
                if report.damaged_files > 0 {
                    // Standbys must not take the new object for one that has the lost frames.
                    self.tables.receipts().withdraw();
                }
                frozen.load(memtable.clone());
                memtable
            }
        };
        let file = match self.write_object(frozen, &memtable, &entry) {
            Err(EncodeError::TooLarge) => return self.split(frozen, &memtable, &entry),
            encoded => encoded?,
        };
        tracing::debug!(seq = entry.seq, bytes = file.bytes, rows = memtable.stats().rows, "encoded a memtable");
        frozen.set_file(Arc::new(file));
        let waiting = self.tables.frozen().iter().filter(|f| f.file().is_some()).count();
        if waiting > ENCODED_IN_MEMORY_MAX || self.tables.frozen_bytes() > self.tables.memory.limit() / MEMORY_DIVISOR {
            frozen.spill();
        }
        Ok(())
    }

    /// Encodes into a file. Falls back to memory if the disk fails and `frozen` is the next to upload.
    fn write_object(
        &self,
        frozen: &Arc<Frozen>,
        memtable: &Arc<Memtable>,
        entry: &FrozenFiles,
    ) -> Result<FlushFile, EncodeError> {
        let encoding = Encoding {
            position: LogPosition { writer: self.dir.manifest().writer, seq: entry.seq },
            run_id: entry.flush_id,
            field_columns: self.sections.field_columns,
            bytes_max: self.object_bytes_max,
        };
        let id = random128(&self.entropy);
        let inputs = self.sections.flush_inputs(memtable);
        let threads = self.threads_for(memtable, inputs.iter().map(SectionInput::complete_bytes).sum());
        let inputs = encoding.encode_ahead(inputs, threads)?;
        match FlushFile::write(&*self.disk, &self.flush_dir, id, &encoding, inputs) {
            Err(EncodeError::Io(error)) if is_next(&self.tables, frozen) => {
                tracing::warn!(
                    %error, seq = entry.seq,
                    "cannot write a flush file to the WAL disk; flushing from memory instead: check the disk's free \
                     space"
                );
                self.metrics.flushes_from_memory.inc();
                FlushFile::in_memory(id, &encoding, self.sections.flush_inputs(memtable))
            }
            written => written,
        }
    }

    /// Returns the number of threads that encode `bytes` of `memtable`: one, unless it would fall behind.
    fn threads_for(&self, memtable: &Memtable, bytes: u64) -> u64 {
        let age_ns = memtable.first_insert_ns().map_or(0, |first_ns| self.clock.now_ns().abs_diff(first_ns));
        let waiting = self.tables.frozen().iter().filter(|frozen| frozen.file().is_none()).count();
        if waiting <= 1 && age_ns >= bytes * ENCODE_NS_PER_BYTE {
            return 1;
        }
        let cores = thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
        (bytes / THREAD_BYTES_MIN).clamp(1, cores.min(THREADS_MAX))
    }

    /// Splits a memtable whose object would be too large into two.
    fn split(&self, frozen: &Arc<Frozen>, memtable: &Memtable, entry: &FrozenFiles) -> Result<(), StepError> {
        let middle = memtable.split_point().ok_or(StepError::Indivisible)?;
        let halves = [memtable.part(entry.part.first, middle - 1), memtable.part(middle, entry.part.last)];
        let entries = self.dir.split_frozen(entry.seq, middle, [random128(&self.entropy), random128(&self.entropy)])?;
        tracing::info!(
            seq = entry.seq,
            rows = memtable.stats().rows,
            "a memtable is too large for one object, divided"
        );
        self.tables.split(frozen, halves.map(Arc::new), &entries);
        Ok(())
    }

    /// Waits before a retry. If `frozen` was queued behind other memtables, the wait ends as soon as it is the next to
    /// upload.
    async fn back_off_or_wait_until_next(
        &self,
        error: &StepError,
        backoff: &mut Backoff,
        frozen: &Arc<Frozen>,
        is_queued: bool,
    ) {
        let becomes_next = async {
            match is_queued {
                true => self.tables.wait_until(|t| is_next(t, frozen)).await,
                false => std::future::pending().await,
            }
        };
        tokio::select! {
            () = self.back_off(error, backoff) => {}
            () = becomes_next => backoff.reset(),
        }
    }
}

/// The oldest frozen memtable that has no flush file.
fn next_to_encode(tables: &Tables) -> Option<Arc<Frozen>> {
    tables.frozen().into_iter().find(|frozen| frozen.file().is_none())
}

/// Returns true if `frozen` is the next to upload.
fn is_next(tables: &Tables, frozen: &Arc<Frozen>) -> bool {
    tables.frozen().first().is_some_and(|first| Arc::ptr_eq(first, frozen))
}
