//! Replay of the files that a previous process wrote.

use super::{WalDir, WalError, file_name, read};
use crate::{
    damage::{self, FileReport},
    index,
    record::{Location, Record},
};

impl WalDir {
    /// Passes the records of a file to `each`, in order. The file is synced first, because a retried push may be
    /// acknowledged on the strength of these records. A torn write is truncated. Damage stays, so that every start
    /// finds it until the file's other rows are flushed.
    ///
    /// # Errors
    /// If the disk fails. A damaged or missing file is not an error, see [`FileReport`].
    pub fn replay(&self, number: u64, each: &mut dyn FnMut(Record, Location)) -> Result<FileReport, WalError> {
        let Some((salt, _)) = self.state.lock().files.get(&number).copied() else {
            return Ok(damage::missing(format!("{number:016}-*.wal"), Vec::new()));
        };
        let name = file_name(number, salt);
        let path = self.file_path(number, salt);
        let index = index::decode(&read(&*self.disk, &self.index_path(number, salt))?.unwrap_or_default());
        if let Some(last) = index.last() {
            self.advance(number, last.bytes.end as u64);
        }
        let Some(content) = read(&*self.disk, &path)? else { return Ok(damage::missing(name, index)) };
        let (records, report) = damage::examine(name, &content, salt, index);
        let len = content.len() as u64 - report.torn_bytes;
        let mut file = self.disk.open(&path).map_err(WalError::io("open", &path))?;
        if report.torn_bytes > 0 {
            file.truncate(len).map_err(WalError::io("truncate", &path))?;
            tracing::warn!(
                file = %path.display(), from = len, bytes = report.torn_bytes,
                "truncated an incomplete write at the end of a WAL file, as is expected after a crash; replay continues"
            );
        }
        file.sync_data().map_err(WalError::io("sync", &path))?;
        self.set_len(number, len);
        if records.iter().any(|(record, _)| !record.standby.is_empty()) {
            self.keep(number);
        }
        for (record, bytes) in records {
            each(record, Location { file: number, offset: bytes.start as u64, len: bytes.len() });
        }
        Ok(report)
    }
}
