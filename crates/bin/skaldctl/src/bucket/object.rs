//! Ranged reads of one object.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    ops::Range,
    path::Path,
    sync::Arc,
};

use anyhow::{Context, anyhow};
use bytes::Bytes;
use skald_blob::{BlobError, BlobStore};

/// An object in a bucket or in a local file.
pub(crate) struct Object {
    /// Key or path, for messages.
    pub(crate) name: String,
    /// Size in bytes.
    pub(crate) len: u64,
    location: Location,
}

enum Location {
    File(File),
    Bucket(Arc<dyn BlobStore>),
}

impl Object {
    /// Opens the object in `file`.
    ///
    /// # Errors
    /// If it cannot be read or is not a regular file.
    pub(crate) fn in_file(file: &Path) -> anyhow::Result<Self> {
        let name = file.display().to_string();
        let open = || {
            let file = File::open(file)?;
            let metadata = file.metadata()?;
            if !metadata.is_file() {
                return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
            }
            Ok((file, metadata.len()))
        };
        let (file, len) = open().with_context(|| format!("cannot read {name}"))?;
        Ok(Self { name, len, location: Location::File(file) })
    }

    /// Opens the object at `key`.
    ///
    /// # Errors
    /// If it does not exist or the bucket fails.
    pub(crate) async fn in_bucket(bucket: Arc<dyn BlobStore>, key: &str) -> anyhow::Result<Self> {
        let meta = match bucket.head(key).await {
            Err(BlobError::NotFound { .. }) => return Err(anyhow!("cannot read {key}: the bucket has no such object")),
            response => response?,
        };
        Ok(Self { name: key.to_owned(), len: meta.size, location: Location::Bucket(bucket) })
    }

    /// Reads `range`. Its bounds are checked before the buffer is allocated.
    pub(crate) async fn read(&mut self, range: Range<u64>) -> anyhow::Result<Bytes> {
        let len = if range.end <= self.len { range.end.checked_sub(range.start) } else { None };
        let len = len.ok_or_else(|| anyhow!("bytes {range:?} lie outside of its {} bytes", self.len))?;
        match &mut self.location {
            Location::Bucket(bucket) => Ok(bucket.get_range(&self.name, range).await?),
            Location::File(file) => {
                let mut bytes = vec![0; usize::try_from(len)?];
                file.seek(SeekFrom::Start(range.start))?;
                file.read_exact(&mut bytes)?;
                Ok(bytes.into())
            }
        }
    }
}
