//! The writer thread: takes commands from the queue, writes groups of records and rotates files.

use std::{
    io,
    sync::{Arc, atomic::Ordering::Relaxed},
};

use skald_disk::DiskFile;
use tokio::sync::mpsc;

use super::{Append, AppendError, Command, Owner, Rotated, SyncMode, WalOptions, WalStats};
use crate::{WalDir, dir::is_full, index, record::Location, scan::HEADER_BYTES};

/// Size at which a group is closed, so that its last append does not delay its first for too long.
const GROUP_BYTES_MAX: usize = 16 << 20;

pub(super) struct Writer {
    dir: Arc<WalDir>,
    options: WalOptions,
    owner: Box<dyn Owner>,
    /// Files of the active memtable.
    files: Vec<u64>,
    current: Option<OpenFile>,
    stats: Arc<WalStats>,
}

struct OpenFile {
    file: Box<dyn DiskFile>,
    /// `None` after a failure. The records are safe without an index.
    index: Option<Box<dyn DiskFile>>,
    number: u64,
    salt: u32,
    /// Length of the file up to the last acknowledged group.
    len: u64,
}

impl OpenFile {
    /// Adds the records of `group`, which begin at `self.len`, to the index.
    fn add_to_index(&mut self, group: &[Append]) {
        let Some(file) = &mut self.index else { return };
        let mut entries = Vec::new();
        let mut start = self.len;
        for Append { record, .. } in group {
            let end = start + record.written_len() as u64;
            index::put(&mut entries, start..end, &record.summary);
            start = end;
        }
        if let Err(error) = file.append(&entries) {
            tracing::warn!(%error, "cannot write the index of a WAL file; no lines are lost, but check the WAL disk");
            self.index = None;
        }
    }
}

impl Writer {
    pub(super) fn new(
        dir: Arc<WalDir>,
        options: WalOptions,
        owner: Box<dyn Owner>,
        files: Vec<u64>,
        stats: Arc<WalStats>,
    ) -> Self {
        Self { dir, options, owner, files, current: None, stats }
    }

    /// Blocks on the disk, and yields only while the queue is empty.
    pub(super) async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        let mut next = commands.recv().await;
        while let Some(command) = next.take() {
            match command {
                Command::Append(first) => {
                    let mut bytes = first.record.written_len();
                    if self.owner.is_full(bytes) {
                        self.rotate();
                    }
                    let mut group = vec![first];
                    while bytes < GROUP_BYTES_MAX {
                        match commands.try_recv() {
                            Ok(Command::Append(append)) => {
                                bytes += append.record.written_len();
                                group.push(append);
                            }
                            Ok(other) => {
                                next = Some(other);
                                break;
                            }
                            Err(_) => break,
                        }
                    }
                    self.commit(group, bytes);
                    if self.owner.is_full(0) {
                        self.rotate();
                    }
                }
                Command::Rotate(reply) => {
                    self.rotate();
                    let _ = reply.send(());
                }
                Command::Sync(reply) => {
                    self.sync_current();
                    let _ = reply.send(());
                }
                #[cfg(test)]
                Command::Hold(hold, reply) => {
                    hold();
                    let _ = reply.send(());
                }
                Command::Close(reply) => {
                    self.sync_current();
                    // The writer holds the directory's lock, and the caller may open the directory again at once.
                    drop((commands, self));
                    let _ = reply.send(());
                    return;
                }
            }
            if next.is_none() {
                next = commands.recv().await;
            }
        }
        self.sync_current();
    }

    fn commit(&mut self, group: Vec<Append>, bytes: usize) {
        match self.write(&group, bytes) {
            Ok((file, mut offset)) => {
                self.stats.groups.fetch_add(1, Relaxed);
                self.stats.records.fetch_add(group.len() as u64, Relaxed);
                self.stats.bytes.fetch_add(bytes as u64, Relaxed);
                let replies: Vec<_> = group
                    .into_iter()
                    .map(|append| {
                        let len = append.record.written_len();
                        (append.applied)(Location { file, offset, len });
                        offset += len as u64;
                        append.reply
                    })
                    .collect();
                for reply in replies {
                    let _ = reply.send(Ok(()));
                }
            }
            Err(error) => {
                tracing::error!(
                    %error, pushes = group.len(),
                    "cannot write to the WAL; this ingester rejects these pushes: check the WAL disk"
                );
                for append in group {
                    let _ = append.reply.send(Err(error.clone()));
                }
            }
        }
    }

    /// Returns the file and the offset of the first record.
    fn write(&mut self, group: &[Append], bytes: usize) -> Result<(u64, u64), AppendError> {
        if self.current.as_ref().is_some_and(|open| open.len >= self.options.file_bytes_max) {
            self.end_file();
        }
        let mut open = match self.current.take() {
            Some(open) => open,
            None => self.create().map_err(|e| self.failure(&e))?,
        };
        let headers: Vec<_> = group.iter().map(|append| append.record.header(open.salt)).collect();
        let pieces: Vec<&[u8]> = group
            .iter()
            .zip(&headers)
            .flat_map(|(append, header)| std::iter::once(&header[..]).chain(append.record.pieces()))
            .collect();
        // The directory's state must not be locked while this guard is held: its holder may be waiting for the guard.
        let Some(guard) = self.dir.append_guard() else {
            self.current = Some(open);
            self.stats.disk_full.fetch_add(1, Relaxed);
            return Err(AppendError::DiskFull);
        };
        if let Err(error) = open.file.append_vectored(&pieces) {
            if open.file.truncate(open.len).is_ok() {
                self.current = Some(open);
            }
            return Err(self.failure(&error));
        }
        if self.options.sync == SyncMode::Always
            && let Err(error) = open.file.sync_data()
        {
            // Best effort. These pushes are not acknowledged, whether or not the truncation succeeds.
            let _ = open.file.truncate(open.len);
            self.stats.sync_failures.fetch_add(1, Relaxed);
            return Err(classify(&error));
        }
        open.add_to_index(group);
        drop(guard);
        if group.iter().any(|append| append.record.has_standby) {
            self.dir.keep(open.number);
        }
        let start = (open.number, open.len);
        open.len += bytes as u64;
        self.dir.set_len(open.number, open.len);
        self.current = Some(open);
        Ok(start)
    }

    fn create(&mut self) -> io::Result<OpenFile> {
        let (number, salt, file) = self.dir.create_file()?;
        self.files.push(number);
        let index = Some(self.dir.create_index(number, salt)?);
        Ok(OpenFile { file, index, number, salt, len: HEADER_BYTES as u64 })
    }

    fn failure(&self, error: &io::Error) -> AppendError {
        let failure = classify(error);
        let counter = match failure {
            AppendError::DiskFull => &self.stats.disk_full,
            _ => &self.stats.write_failures,
        };
        counter.fetch_add(1, Relaxed);
        failure
    }

    fn rotate(&mut self) {
        self.end_file();
        let rotated = Rotated { files: std::mem::take(&mut self.files), active_from: self.dir.next_file() };
        self.owner.rotated(rotated);
    }

    /// Closes the current file.
    fn end_file(&mut self) {
        self.sync_current();
        self.current = None;
    }

    /// Syncs the current file, unless [`SyncMode::Always`] has already done so.
    fn sync_current(&mut self) {
        if self.options.sync == SyncMode::Always {
            return;
        }
        if let Some(open) = &mut self.current
            && let Err(error) = open.file.sync_data()
        {
            tracing::error!(%error, "cannot sync the WAL; a power cut may lose the lines since the last sync: check the WAL disk");
            self.stats.sync_failures.fetch_add(1, Relaxed);
            self.current = None;
        }
    }
}

fn classify(error: &io::Error) -> AppendError {
    match is_full(error) {
        true => AppendError::DiskFull,
        false => AppendError::Failed(error.to_string()),
    }
}
