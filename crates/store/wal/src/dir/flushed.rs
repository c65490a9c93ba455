//! The files that stay after their commit, because the bucket may still forget their object.

use skald_model::LogPosition;

use super::{FLUSHED, State, WalDir, WalError, is_full};
use crate::flushed::{self, FlushedObject};

impl State {
    fn object_of(&self, seq: u64) -> Option<FlushedObject> {
        let frozen = self.manifest.frozen.iter().find(|frozen| frozen.seq == seq)?;
        let files = frozen.files.iter().map(|number| Some((*number, self.files.get(number)?.0)));
        Some(FlushedObject {
            position: LogPosition { writer: self.manifest.writer.clone(), seq },
            flush_id: frozen.flush_id,
            part: frozen.part,
            files: files.collect::<Option<_>>().filter(|files: &Vec<_>| !files.is_empty())?,
        })
    }
}

impl WalDir {
    /// Durably notes that the files of the frozen memtable `seq` outlast [`Self::record_committed`]. Returns `None`
    /// if it has no files, or on a full disk, which only that commit can free.
    ///
    /// # Errors
    /// If the disk fails. The call can be retried.
    pub fn keep_flushed(&self, seq: u64) -> Result<Option<FlushedObject>, WalError> {
        let mut state = self.state.lock();
        let Some(object) = state.object_of(seq) else { return Ok(None) };
        let mut objects = state.flushed.clone();
        objects.retain(|other| other.position != object.position);
        objects.push(object.clone());
        match self.write_text(FLUSHED, &flushed::encode(&objects)) {
            Ok(()) => state.flushed = objects,
            Err(WalError::Io { source, .. }) if is_full(&source) => return Ok(None),
            Err(error) => return Err(error),
        }
        Ok(Some(object))
    }

    /// The committed objects whose files are kept, oldest first.
    pub fn flushed(&self) -> Vec<FlushedObject> {
        self.state.lock().flushed.clone()
    }

    /// The object of the oldest frozen memtable, which may have been uploaded.
    pub fn uncommitted(&self) -> Option<FlushedObject> {
        let state = self.state.lock();
        state.object_of(state.manifest.committed + 1)
    }

    /// Removes the files of the objects at `positions`, unless something else needs them.
    ///
    /// # Errors
    /// If the disk fails. The files are removed all the same.
    pub fn release_flushed(&self, positions: &[LogPosition]) -> Result<(), WalError> {
        let mut state = self.state.lock();
        state.flushed.retain(|object| !positions.contains(&object.position));
        // The files go first, which works on a full disk. A start ignores the objects whose files are gone.
        self.remove_unneeded(&mut state);
        let written = self.write_text(FLUSHED, &flushed::encode(&state.flushed));
        self.take_reserve();
        written
    }

    /// Number and total size of the files that belong to no memtable.
    pub fn kept_size(&self) -> (usize, u64) {
        let state = self.state.lock();
        let kept = state.files.iter().filter(|(number, _)| !state.manifest.is_in_memtable(**number));
        kept.fold((0, 0), |(count, bytes), (_, &(_, len))| (count + 1, bytes + len))
    }
}
