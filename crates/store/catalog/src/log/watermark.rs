//! Watermark records: how far each writer has come, according to the bucket.
//!
//! A listing cannot show that the last objects of a log are missing, but a watermark record beyond them does. It also
//! tells such a loss from a restore, which puts the record back together with the log.

use std::collections::HashMap;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_model::{CommitVector, SegmentFormat, Timestamp, Writer, varint};

use crate::{
    client::{Catalog, READS_MAX},
    error::CatalogError,
    keys,
    records::{ClusterId, put_default, take_default},
    state::{Envelope, FormatError, Root},
};

const ENVELOPE: Envelope = Envelope { kind: "head record", magic: b"SKALDHED", version: 1 };

/// The progress of one writer. The record may lag behind, but is never ahead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WatermarkRecord {
    /// A copy of the bucket's id.
    pub cluster: ClusterId,
    /// The last commit.
    pub seq: u64,
    /// A position that the writer's WAL has reached.
    pub wal_position: u64,
    /// A copy of the store's default segment format.
    pub default_format: SegmentFormat,
    /// The first object of the newest outline in the writer's registration, or 0 if that is unknown.
    pub outline_seq: u64,
}

impl WatermarkRecord {
    /// The stored bytes.
    pub fn encode(&self) -> Bytes {
        let sealed = ENVELOPE.seal(|out| {
            out.extend_from_slice(&self.cluster.0.to_le_bytes());
            varint::put_u64(out, self.seq);
            varint::put_u64(out, self.wal_position);
            if self.outline_seq == 0 {
                put_default(out, self.default_format);
            } else {
                out.push(self.default_format as u8);
                varint::put_u64(out, self.outline_seq);
            }
        });
        sealed.into()
    }

    /// Decodes the stored bytes.
    ///
    /// # Errors
    /// If they are corrupt, or of a newer release.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let mut reader = ENVELOPE.open(bytes)?;
        Ok(Self {
            cluster: ClusterId::read(&mut reader).ok_or_else(|| ENVELOPE.malformed("cluster"))?,
            seq: reader.u64().ok_or_else(|| ENVELOPE.malformed("seq"))?,
            wal_position: reader.u64().ok_or_else(|| ENVELOPE.malformed("WAL position"))?,
            default_format: take_default(&mut reader),
            outline_seq: reader.u64().unwrap_or(0),
        })
    }
}

/// What a listing shows of the logs.
#[derive(Clone, Debug, Default)]
pub struct LogListing {
    /// The last known object of each log, even if it or earlier ones are missing.
    pub watermarks: CommitVector,
    /// The bucket's time at which each object above the root was written.
    pub written: HashMap<(Writer, u64), Timestamp>,
}

impl Catalog {
    /// The last known object of each log, even if it or earlier ones are missing.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn log_watermarks(&self, root: &Root) -> Result<CommitVector, CatalogError> {
        Ok(self.list_logs(root).await?.watermarks)
    }

    /// Lists the logs and their watermark records.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn list_logs(&self, root: &Root) -> Result<LogListing, CatalogError> {
        let mut listing = LogListing { watermarks: self.recorded_watermarks(root).await?, written: HashMap::new() };
        for meta in self.list_all(keys::LOGS_PREFIX).await? {
            let Some((writer, seq)) = keys::parse_log_key(&meta.key) else { continue };
            listing.watermarks.raise(&writer, seq);
            if seq > root.consumed.get(&writer) {
                listing.written.insert((writer, seq), Timestamp::from_millis(meta.modified_ms));
            }
        }
        Ok(listing)
    }

    /// The positions in the watermark records of the logs that have not ended in `root`.
    pub(crate) async fn recorded_watermarks(&self, root: &Root) -> Result<CommitVector, CatalogError> {
        let listed = self.list_all(keys::WATERMARKS_PREFIX).await?;
        let mut writers: Vec<Writer> = listed.iter().filter_map(|meta| keys::parse_watermark_key(&meta.key)).collect();
        writers.retain(|writer| !root.ended.contains(writer));
        let reads = stream::iter(writers)
            .map(|writer| async move { self.watermark_record(&writer).await.map(|record| (writer, record)) });
        let mut reads = reads.buffered(READS_MAX);
        let mut watermarks = CommitVector::new();
        while let Some((writer, record)) = reads.try_next().await? {
            if let Some(record) = record.filter(|record| record.seq > 0) {
                watermarks.raise(&writer, record.seq);
            }
        }
        Ok(watermarks)
    }

    /// The cluster id and the default format, according to the newest watermark record.
    pub(crate) async fn cluster_copy(&self) -> Result<Option<(ClusterId, SegmentFormat)>, CatalogError> {
        let listed = self.list_all(keys::WATERMARKS_PREFIX).await?;
        let newest =
            listed.iter().filter_map(|meta| Some((meta.modified_ms, keys::parse_watermark_key(&meta.key)?))).max();
        let Some((_, writer)) = newest else { return Ok(None) };
        Ok(self.watermark_record(&writer).await?.map(|record| (record.cluster, record.default_format)))
    }

    /// Returns `None` if the record is missing or unreadable.
    pub(crate) async fn watermark_record(&self, writer: &Writer) -> Result<Option<WatermarkRecord>, CatalogError> {
        let stored = self.bytes_or_empty(&keys::watermark_key(writer)).await?;
        Ok(stored.and_then(|bytes| WatermarkRecord::decode(&bytes).ok()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_sample_is_read_and_written() {
        let sample = b"SKALDHED\x01\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x04\x09\x33\xea\x80\x89";
        let (cluster, default_format) = (ClusterId(0x0102), SegmentFormat::V1);
        let record = WatermarkRecord { cluster, seq: 4, wal_position: 9, default_format, outline_seq: 0 };
        assert_eq!(WatermarkRecord::decode(sample), Ok(record));
        assert_eq!(record.encode(), sample[..]);

        let sample = b"SKALDHED\x01\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x04\x09\x02\x5d\x6f\x55\x83";
        let record = WatermarkRecord { default_format: SegmentFormat::V2, ..record };
        assert_eq!(WatermarkRecord::decode(sample), Ok(record));
        assert_eq!(record.encode(), sample[..]);

        let sample = b"SKALDHED\x01\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x04\x09\x01\x03\xd2\x95\x7f\x75";
        let record = WatermarkRecord { default_format, outline_seq: 3, ..record };
        assert_eq!(WatermarkRecord::decode(sample), Ok(record));
        assert_eq!(record.encode(), sample[..]);
    }
}
