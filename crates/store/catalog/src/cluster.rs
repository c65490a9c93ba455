//! The cluster id: a random number that ties the ingesters' volumes to their bucket. Its object also has the
//! default segment format of the store.

use std::fmt;

use bytes::Bytes;
use skald_blob::BlobError;
use skald_model::{SegmentFormat, varint::Reader};

use crate::{
    client::Catalog,
    envelope::{Envelope, FormatError},
    error::CatalogError,
    keys::CLUSTER_KEY,
};

const ENVELOPE: Envelope = Envelope { kind: "cluster id", magic: b"SKALDCLU", version: 1 };

/// Identifies a bucket and its copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterId(pub u128);

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl ClusterId {
    /// Returns the stored bytes for a store with this `default` format.
    pub(crate) fn encode(self, default: SegmentFormat) -> Bytes {
        let sealed = ENVELOPE.seal(|out| {
            out.extend_from_slice(&self.0.to_le_bytes());
            out.extend((default != SegmentFormat::V1).then_some(default as u8));
        });
        sealed.into()
    }

    fn decode(bytes: &[u8]) -> Result<(Self, SegmentFormat), FormatError> {
        let mut reader = ENVELOPE.open(bytes)?;
        let id = Self::read(&mut reader).ok_or_else(|| ENVELOPE.malformed("id"))?;
        // Every release reads format 1, so it also stands in for a default that only later ones know.
        let default = reader.u64().and_then(SegmentFormat::from_number).unwrap_or(SegmentFormat::V1);
        Ok((id, default))
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self(u128::from_le_bytes(reader.take(size_of::<u128>())?.try_into().ok()?)))
    }
}

impl Catalog {
    /// Reads the id of the bucket's cluster. Returns `None` if it is missing or damaged.
    ///
    /// # Errors
    /// If the bucket fails, or a newer release wrote the id.
    pub async fn cluster_id(&self) -> Result<Option<ClusterId>, CatalogError> {
        Ok(self.read_cluster().await?.map(|(id, _)| id))
    }

    /// Reads the default segment format of the store. Returns `None` if it has no readable cluster id.
    pub(crate) async fn default_format(&self) -> Result<Option<SegmentFormat>, CatalogError> {
        Ok(self.read_cluster().await?.map(|(_, default)| default))
    }

    async fn read_cluster(&self) -> Result<Option<(ClusterId, SegmentFormat)>, CatalogError> {
        let bytes = match self.store().get(CLUSTER_KEY).await {
            Ok(bytes) => bytes,
            Err(BlobError::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        match ClusterId::decode(&bytes) {
            Err(source @ FormatError::Newer { .. }) => Err(CatalogError::Format { key: CLUSTER_KEY.into(), source }),
            decoded => Ok(decoded.ok()),
        }
    }

    /// Gives the bucket `id` and a `default` format, unless it has a readable id. Returns the id that it has then.
    pub(crate) async fn name_cluster(&self, id: ClusterId, default: SegmentFormat) -> Result<ClusterId, CatalogError> {
        match self.store().create(CLUSTER_KEY, id.encode(default)).await {
            Ok(()) => return Ok(id),
            Err(BlobError::AlreadyExists { .. } | BlobError::Ambiguous { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        if let Some(found) = self.cluster_id().await? {
            return Ok(found);
        }
        // The loser of a race for this write is still known by its registration, and takes the winner's id.
        self.store().put(CLUSTER_KEY, id.encode(default)).await?;
        Ok(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_sample_is_read_and_written() {
        let sample = b"SKALDCLU\x01\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\xc5\x2e\x63\x3a";
        assert_eq!(ClusterId::decode(sample), Ok((ClusterId(0x0102), SegmentFormat::V1)));
        assert_eq!(ClusterId(0x0102).encode(SegmentFormat::V1), sample[..]);
    }

    #[test]
    fn the_stored_sample_with_a_default_format_is_read_and_written() {
        let sample = b"SKALDCLU\x01\x02\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x02\xb0\xdb\x38\xd7";
        assert_eq!(ClusterId::decode(sample), Ok((ClusterId(0x0102), SegmentFormat::V2)));
        assert_eq!(ClusterId(0x0102).encode(SegmentFormat::V2), sample[..]);
    }
}
