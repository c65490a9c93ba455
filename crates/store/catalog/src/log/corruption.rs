//! Reads logs in which objects may be missing or corrupt.

use skald_blob::NOT_SERVED;
use skald_model::{CommitVector, LogPosition, Timestamp};
use skald_segment::{Directory, Fault, SegmentError};

use crate::{
    client::Catalog,
    error::CatalogError,
    keys,
    state::{Extent, LossRecord, LossState, LossSubject},
    view::LogObject,
};

/// The cause of a loss whose object does not exist.
pub const MISSING: &str = "it does not exist";

/// Missing objects that a reader accepts at once. Each costs requests and a record, and so many mean that the bucket is
/// wrong as a whole.
pub const MISSING_OBJECTS_MAX: usize = 1024;

/// Offset of the format version in an object's header.
const VERSION_AT: u64 = 7;

/// What a reader finds at a log position.
#[derive(Clone, Debug)]
pub enum LogRead {
    /// An object with a readable directory, or a SEAL.
    Found(LogObject),
    /// Nothing. That is a loss only if the object is known to have existed, and the newest root has not consumed it.
    Absent,
    /// An object whose directory is unreadable, with the cause.
    Corrupt(String),
}

/// Describes `error` as the cause of a loss. Returns `None` for an intact part that only a newer release can read.
pub fn corruption_cause(error: &SegmentError) -> Option<String> {
    error.is_damage().then(|| match error.fault {
        Fault::NotASegment => "it is cut short or overwritten".to_owned(),
        Fault::UnknownVersion(_) => format!("wrong version at byte {}", error.location.offset),
        fault => format!("{fault} at byte {}", error.location.offset),
    })
}

impl Catalog {
    /// Reads the footer of the object `key`. Corruption counts only if a second read finds it too.
    ///
    /// # Errors
    /// If the bucket fails, or a newer release wrote the object.
    pub async fn read_footer(&self, key: &str) -> Result<LogRead, CatalogError> {
        let read = match self.end_of(key).await {
            Err(CatalogError::Segment { .. }) => self.end_of(key).await,
            read => read,
        };
        match read {
            Ok(object) => Ok(object.map_or(LogRead::Absent, LogRead::Found)),
            Err(CatalogError::Segment { key, source }) => match corruption_cause(&source) {
                Some(cause) => Ok(LogRead::Corrupt(cause)),
                None if self.has_two_versions(&key).await? => Ok(LogRead::Corrupt("its last byte is wrong".to_owned())),
                None => Err(CatalogError::Segment { key, source }),
            },
            Err(error) if error.is_not_served() => self.without_footer(key).await?.ok_or(error),
            Err(error) => Err(error),
        }
    }

    /// Finds out what is at a log position that the store does not serve. Returns `None` for other keys.
    ///
    /// Readers also ask for the position behind the end of a log. A fold past that would skip the writer's next flush.
    async fn without_footer(&self, key: &str) -> Result<Option<LogRead>, CatalogError> {
        let Some((writer, seq)) = keys::parse_log_key(key) else { return Ok(None) };
        let is_committed = self.watermark_record(&writer).await?.is_some_and(|record| record.seq >= seq);
        let exists = is_committed || self.listed(key).await?.is_some();
        Ok(Some(if exists { LogRead::Corrupt(NOT_SERVED.to_owned()) } else { LogRead::Absent }))
    }

    /// Whether the header and the last byte of an object name different versions. No checksum covers either.
    async fn has_two_versions(&self, key: &str) -> Result<bool, CatalogError> {
        let in_header = self.store().get_range(key, VERSION_AT..VERSION_AT + 1).await?;
        let (in_trailer, _) = self.store().get_suffix(key, 1).await?;
        Ok(in_header != in_trailer)
    }

    /// Lists the last object of each log. Unlike reading a log in order, this sees past missing objects.
    pub(crate) async fn last_log_objects(&self) -> Result<CommitVector, CatalogError> {
        let mut watermarks = CommitVector::new();
        for meta in self.list_all(keys::LOGS_PREFIX).await? {
            if let Some((writer, seq)) = keys::parse_log_key(&meta.key) {
                watermarks.raise(&writer, seq);
            }
        }
        Ok(watermarks)
    }

    /// Describes the loss of the whole flushed object at `position`: exactly, if the caller still has its `directory`,
    /// and otherwise by its outline. Whoever records the loss must date it.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn describe_loss(
        &self,
        position: &LogPosition,
        cause: &str,
        directory: Option<&Directory>,
    ) -> Result<LossRecord, CatalogError> {
        let extents = match directory {
            Some(directory) => directory.sections.iter().map(Extent::of_section).collect(),
            None => self.outline(position).await?,
        };
        Ok(LossRecord::new(LossSubject::flushed(position), cause, LossState::Suspected, extents, Timestamp::default()))
    }
}
