//! Volumes and the bucket, as an operator or a failing device handles them.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::Result;
use bytes::Bytes;
use futures::FutureExt;
use skald_blob::{BlobMeta, BlobStore, MemoryStore};
use skald_catalog::{Root, SHARD_ZERO, is_seal, keys};
use skald_disk::{Disk, SimDisk};

pub(crate) const WAL_DIR: &str = "/wal";

#[derive(Clone, Copy, Debug)]
pub(crate) enum Damage {
    Missing,
    CutShort,
    FlippedBit,
}

impl Damage {
    /// What is left of `bytes`. Any number is a valid `place`.
    fn apply(self, mut bytes: Vec<u8>, place: usize) -> Option<Vec<u8>> {
        let offset = (place / 8).checked_rem(bytes.len())?;
        tracing::info!(offset, length = bytes.len(), "{self:?}");
        match self {
            Self::Missing => return None,
            Self::CutShort => bytes.truncate(offset),
            Self::FlippedBit => bytes[offset] ^= 1 << (place % 8),
        }
        Some(bytes)
    }
}

/// The disk of an ingester.
pub(crate) struct Volume(pub(crate) SimDisk);

impl Volume {
    pub(crate) fn copy(&self) -> Result<Self> {
        let copy = Self(SimDisk::new(self.0.operations()));
        copy.0.create_dir_all(Path::new(WAL_DIR))?;
        for path in self.files()? {
            copy.write(&path, &self.0.read(&path)?)?;
        }
        Ok(copy)
    }

    /// The manifest and the files of records.
    pub(crate) fn wal_files(&self) -> Result<Vec<PathBuf>> {
        let mut files = self.files()?;
        files.retain(|path| path.ends_with("writer") || path.extension().is_some_and(|extension| extension == "wal"));
        Ok(files)
    }

    pub(crate) fn damage(&self, path: &Path, damage: Damage, place: usize) -> Result<()> {
        tracing::info!("damages {}", path.display());
        let left = damage.apply(self.0.read(path)?, place);
        self.0.remove(path)?;
        left.map_or(Ok(()), |bytes| self.write(path, &bytes))
    }

    fn files(&self) -> Result<Vec<PathBuf>> {
        let entries = self.0.list(Path::new(WAL_DIR))?;
        Ok(entries.iter().filter(|entry| !entry.is_dir).map(|entry| Path::new(WAL_DIR).join(&entry.name)).collect())
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> Result<()> {
        let mut file = self.0.create(path)?;
        file.append(bytes)?;
        file.sync_data()?;
        Ok(self.0.sync_dir(Path::new(WAL_DIR))?)
    }
}

#[derive(Clone)]
pub(crate) struct Bucket(pub(crate) Arc<MemoryStore>);

impl Bucket {
    pub(crate) fn keys(&self, prefix: &str) -> Vec<String> {
        self.list(prefix).into_iter().map(|object| object.key).collect()
    }

    pub(crate) fn flushed_keys(&self) -> Vec<String> {
        let mut keys = self.keys("log/");
        keys.retain(|key| at_once(self.0.get(key)).is_ok_and(|body| !is_seal(&body)));
        keys
    }

    pub(crate) fn newest(&self, prefix: &str) -> Option<String> {
        self.list(prefix).into_iter().max_by_key(|object| object.modified_ms).map(|object| object.key)
    }

    /// The newest root, unless its key is `seen`.
    pub(crate) fn newer_root(&self, seen: &mut Option<String>) -> Result<Option<Root>> {
        let roots = self.keys(&keys::roots_prefix(SHARD_ZERO));
        let newest = roots.into_iter().max_by_key(|key| keys::parse_root_key(SHARD_ZERO, key));
        let Some(key) = newest.filter(|key| Some(key) != seen.as_ref()) else { return Ok(None) };
        Ok(Some(Root::decode(&at_once(self.0.get(seen.insert(key)))?)?))
    }

    pub(crate) fn copy(&self) -> Result<Vec<(String, Bytes)>> {
        self.keys("").into_iter().map(|key| Ok((key.clone(), at_once(self.0.get(&key))?))).collect()
    }

    pub(crate) fn put_back(&self, copy: Vec<(String, Bytes)>) -> Result<()> {
        at_once(self.0.delete(&self.keys("")))?;
        copy.into_iter().try_for_each(|(key, body)| Ok(at_once(self.0.put(&key, body))?))
    }

    /// Gives `key` an earlier content, which may be none.
    pub(crate) fn reset(&self, key: &str, body: Option<&Bytes>) -> Result<()> {
        tracing::info!(exists = body.is_some(), "resets {key}");
        match body {
            Some(body) => at_once(self.0.put(key, body.clone()))?,
            None => at_once(self.0.delete(&[key.to_owned()]))?,
        }
        Ok(())
    }

    pub(crate) fn damage(&self, key: &str, damage: Damage, place: usize) -> Result<()> {
        tracing::info!("damages {key}");
        match damage.apply(at_once(self.0.get(key))?.to_vec(), place) {
            Some(bytes) => at_once(self.0.put(key, bytes.into()))?,
            None => at_once(self.0.delete(&[key.to_owned()]))?,
        }
        Ok(())
    }

    fn list(&self, prefix: &str) -> Vec<BlobMeta> {
        at_once(self.0.list(prefix, None, usize::MAX)).expect("memory can be listed")
    }
}

fn at_once<T>(request: impl Future<Output = T>) -> T {
    request.now_or_never().expect("a bucket in memory does not wait")
}
