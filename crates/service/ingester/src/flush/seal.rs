//! The sealer: gives frozen memtables their numbers and encodes them, oldest first.
//!
//! What does not fit one object is divided, and its parts are sealed one after the other. Where the
//! disk takes no file the object is made in memory, one at a time and only when its turn to be uploaded
//! has come: so a full disk drains, in the memory of one object.

use std::sync::Arc;

use skald_memtable::Memtable;
use skald_model::LogPosition;
use skald_runtime::{Backoff, blocking};
use skald_wal::FrozenFiles;

use super::{BACKOFF_MAX, BACKOFF_MIN, Flusher, StepError};
use crate::{
    flush_file::{EncodeError, FlushFile, Target},
    tables::{Frozen, Held, Tables},
};

/// Encoded memtables that may wait for their upload in memory: with more the bucket is slow, and
/// readers are served from the files.
const ENCODED_IN_MEMORY_MAX: usize = 2;

/// Of the process's memory frozen memtables keep no more than this part once they are encoded: the bucket may be away,
/// and pushes need room.
const MEMORY_PART: u64 = 8;

impl Flusher {
    /// Numbers and encodes frozen memtables until stopped.
    pub(crate) async fn seal_loop(self: Arc<Self>) {
        let wanting = |t: &Tables| t.frozen().into_iter().find(|f| f.file().is_none());
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        loop {
            tokio::select! {
                () = self.stop.cancelled() => return,
                () = self.tables.until(|t| wanting(t).is_some()) => {}
            }
            let numbering = self.numbering.lock().await;
            let Some(frozen) = wanting(&self.tables) else { continue };
            let waits = !is_next(&self.tables, &frozen);
            let sealed = self.seal(frozen.clone()).await;
            drop(numbering);
            match sealed {
                Ok(()) => backoff.reset(),
                Err(error) => self.pause_before_turn(&error, &mut backoff, &frozen, waits).await,
            }
        }
    }

    async fn seal(self: &Arc<Self>, frozen: Arc<Frozen>) -> Result<(), StepError> {
        let this = self.clone();
        blocking(move || this.seal_now(&frozen)).await.expect("sealing does not panic")?;
        self.tables.ring();
        Ok(())
    }

    fn seal_now(&self, frozen: &Arc<Frozen>) -> Result<(), StepError> {
        let place = match frozen.place() {
            Some(place) => place,
            None => {
                let rotated = frozen.rotated.clone();
                let place = self.dir.record_frozen(rotated.files, rotated.active_from, self.random128())?;
                frozen.set_place(place.clone());
                place
            }
        };
        let Held::Memory(memtable) = frozen.held() else { return Ok(()) };
        let file = match self.encode(frozen, &memtable, &place) {
            Err(EncodeError::TooLarge) => return self.divide(frozen, &memtable, &place),
            encoded => encoded?,
        };
        tracing::debug!(seq = place.seq, bytes = file.bytes, rows = memtable.stats().rows, "encoded a memtable");
        frozen.set_file(Arc::new(file));
        let waiting = self.tables.frozen().iter().filter(|f| f.file().is_some()).count();
        if waiting > ENCODED_IN_MEMORY_MAX || self.tables.frozen_bytes() > self.tables.memory.limit() / MEMORY_PART {
            frozen.spill();
        }
        Ok(())
    }

    /// To a file, or if the disk refuses and no other object waits before it, to memory.
    fn encode(&self, frozen: &Arc<Frozen>, memtable: &Memtable, place: &FrozenFiles) -> Result<FlushFile, EncodeError> {
        let target = Target {
            position: LogPosition { writer: self.dir.manifest().writer, seq: place.seq },
            flush_id: place.flush_id,
            bytes_max: self.object_bytes_max,
        };
        match FlushFile::write(&*self.disk, &self.flush_dir, memtable, target.clone()) {
            Err(EncodeError::Io(error)) if is_next(&self.tables, frozen) => {
                tracing::warn!(%error, seq = place.seq, "the disk takes no encoded memtable, memory does");
                self.metrics.flushes_from_memory.inc();
                FlushFile::in_memory(memtable, target)
            }
            written => written,
        }
    }

    /// Makes two memtables of one whose object would be too large.
    fn divide(&self, frozen: &Arc<Frozen>, memtable: &Memtable, place: &FrozenFiles) -> Result<(), StepError> {
        let middle = memtable.middle().ok_or(StepError::Indivisible)?;
        let halves = [memtable.part(place.part.first, middle - 1), memtable.part(middle, place.part.last)];
        let places = self.dir.split_frozen(place.seq, middle, [self.random128(), self.random128()])?;
        tracing::info!(
            seq = place.seq,
            rows = memtable.stats().rows,
            "a memtable is too large for one object, divided"
        );
        self.tables.divide(frozen, halves.map(Arc::new), &places);
        Ok(())
    }

    /// Waits before the next attempt. One that had to wait for others need wait no longer than for them.
    async fn pause_before_turn(&self, error: &StepError, backoff: &mut Backoff, frozen: &Arc<Frozen>, waits: bool) {
        let turn = async {
            match waits {
                true => self.tables.until(|t| is_next(t, frozen)).await,
                false => std::future::pending().await,
            }
        };
        tokio::select! {
            () = self.pause(error, backoff) => {}
            () = turn => backoff.reset(),
        }
    }
}

/// True when `frozen` is the one to be uploaded next.
fn is_next(tables: &Tables, frozen: &Arc<Frozen>) -> bool {
    tables.frozen().first().is_some_and(|first| Arc::ptr_eq(first, frozen))
}
