//! The retention record: the recent retention settings, so that a mistake in them removes nothing across restarts.
//!
//! This module has its envelope. `skald-retention` has its body.

use crate::{client::Catalog, error::CatalogError, keys, state::Envelope};

const ENVELOPE: Envelope = Envelope { kind: "retention record", magic: b"SKALDRET", version: 1 };

impl Catalog {
    /// Reads the body of the retention record. Returns `None` if the record is missing or unreadable.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn retention_record(&self) -> Result<Option<Vec<u8>>, CatalogError> {
        let Some(stored) = self.bytes_or_empty(keys::RETENTION_KEY).await? else { return Ok(None) };
        Ok(ENVELOPE.open(&stored).ok().and_then(|mut body| body.take(body.remaining()).map(<[u8]>::to_vec)))
    }

    /// Overwrites the retention record with one that has this `body`.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn store_retention_record(&self, body: &[u8]) -> Result<(), CatalogError> {
        let sealed = ENVELOPE.seal(|out| out.extend_from_slice(body));
        Ok(self.store().put(keys::RETENTION_KEY, sealed.into()).await?)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use skald_blob::MemoryStore;

    use super::*;

    #[tokio::test]
    async fn the_stored_sample_is_read_and_written() {
        let catalog = Catalog::new(Arc::new(MemoryStore::new()), 0);
        assert_eq!(catalog.retention_record().await.unwrap(), None);
        catalog.store_retention_record(&[0; 15]).await.unwrap();
        let sample = b"SKALDRET\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x5c\x43\x99\x57";
        assert_eq!(catalog.store().get(keys::RETENTION_KEY).await.unwrap(), sample[..]);
        assert_eq!(catalog.retention_record().await.unwrap(), Some(vec![0; 15]));
    }
}
