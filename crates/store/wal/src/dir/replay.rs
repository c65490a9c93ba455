//! Replay of the files that a previous process wrote.

use bytes::Bytes;

use super::{WalDir, WalError};
use crate::{
    record::Record,
    scan::{Found, Scan},
};

/// Statistics of replaying one file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FileReport {
    /// Intact records.
    pub records: u64,
    /// Damaged regions that were skipped.
    pub skipped: u64,
    /// Total size of those regions.
    pub skipped_bytes: u64,
    /// Size of the torn tail that was truncated.
    pub torn_bytes: u64,
}

impl WalDir {
    /// Passes the records of a file to `each`, in order. The file is synced first, because a retried push may be
    /// acknowledged on the strength of these records.
    ///
    /// # Errors
    /// If the disk fails. Damaged content is not an error, see [`FileReport`]. An unknown file number counts as an
    /// empty file.
    pub fn replay(&self, number: u64, each: &mut dyn FnMut(Record)) -> Result<FileReport, WalError> {
        let mut report = FileReport::default();
        let Some((salt, _)) = self.state.lock().files.get(&number).copied() else { return Ok(report) };
        let path = self.file_path(number, salt);
        let content = Bytes::from(self.disk.read(&path).map_err(WalError::io("read", &path))?);
        let mut file = self.disk.open(&path).map_err(WalError::io("open", &path))?;
        let torn = Scan::new(content.clone(), salt).find_map(|found| match found {
            Found::TornTail(range) => Some(range.start),
            Found::Record(_) | Found::Skipped(_) => None,
        });
        if let Some(end) = torn {
            file.truncate(end as u64).map_err(WalError::io("truncate", &path))?;
        }
        file.sync_data().map_err(WalError::io("sync", &path))?;
        for found in Scan::new(content, salt) {
            match found {
                Found::Record(record) => {
                    report.records += 1;
                    each(record);
                }
                Found::Skipped(range) => {
                    report.skipped += 1;
                    report.skipped_bytes += range.len() as u64;
                    tracing::error!(file = %path.display(), from = range.start, to = range.end, "skipped damage in the write-ahead log");
                }
                Found::TornTail(range) => {
                    report.torn_bytes += range.len() as u64;
                    tracing::warn!(file = %path.display(), from = range.start, bytes = range.len(), "cut an interrupted write off the write-ahead log");
                }
            }
        }
        Ok(report)
    }
}
