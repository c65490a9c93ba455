//! Buffers a pack until its upload.
//!
//! The bytes go to a local file, so that a fold does not hold a whole pack in memory beside an ingester in the same
//! process. Without a directory, or if the disk fails, they stay in memory.

use std::{
    fs::{self, Permissions},
    io::{self, Write},
    os::unix::fs::{FileExt, PermissionsExt},
    path::Path,
    sync::Arc,
};

use bytes::Bytes;
use skald_blob::{BlobError, BlobStore};
use tempfile::{Builder, NamedTempFile, TempPath};

use super::lifetime::Lifetime;

/// Bytes buffered before a write to the file. Smaller packs never touch the disk.
const BUFFER_BYTES: usize = 1 << 20;

/// Upload attempts with an unknown outcome before the job fails.
const UPLOADS_MAX: usize = 3;

/// Prefix of the names of spool files.
const FILE_PREFIX: &str = "pack-";

/// Creates the spool directory and removes spool files left by a crash. Returns `None` if it is unusable.
///
/// Other files stay, because Loki's compactor may have used the same directory.
pub(super) fn prepare(directory: &Path) -> Option<Arc<Path>> {
    match create_and_clean(directory) {
        Ok(()) => Some(directory.into()),
        Err(error) => {
            tracing::warn!(
                %error, directory = %directory.display(),
                "cannot use the compactor's working directory; buffering compaction output in memory"
            );
            None
        }
    }
}

fn create_and_clean(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().as_encoded_bytes().starts_with(FILE_PREFIX.as_bytes()) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Buffer for one pack. Writing to it never fails.
#[derive(Debug, Default)]
pub(super) struct Spool {
    /// `None` keeps further bytes in memory.
    directory: Option<Arc<Path>>,
    file: Option<NamedTempFile>,
    /// Bytes successfully written to the file.
    in_file: usize,
    /// The bytes that follow them.
    buffer: Vec<u8>,
}

/// A complete pack.
#[derive(Debug)]
pub(super) enum Body {
    File { path: TempPath, bytes: usize },
    Memory(Bytes),
}

impl Spool {
    /// Creates an empty spool that spills to a file in `directory`.
    pub(super) fn new(directory: Option<Arc<Path>>) -> Self {
        Self { directory, ..Self::default() }
    }

    /// Returns all bytes written. Blocks on file I/O.
    ///
    /// # Errors
    /// If a write to the file failed, and the part already in it cannot be read back.
    pub(super) fn finish(mut self) -> io::Result<Body> {
        if self.file.is_some() {
            self.spill();
        }
        let Some(file) = self.file else { return Ok(Body::Memory(self.buffer.into())) };
        if self.buffer.is_empty() {
            return Ok(Body::File { path: file.into_temp_path(), bytes: self.in_file });
        }
        let mut whole = vec![0; self.in_file];
        file.as_file().read_exact_at(&mut whole, 0)?;
        whole.append(&mut self.buffer);
        Ok(Body::Memory(whole.into()))
    }

    fn spill(&mut self) {
        let Some(directory) = &self.directory else { return };
        match append(&mut self.file, directory, &self.buffer) {
            Ok(()) => {
                self.in_file += self.buffer.len();
                self.buffer.clear();
            }
            Err(error) => {
                tracing::warn!(
                    %error, directory = %directory.display(),
                    "cannot write compaction output to disk; buffering it in memory"
                );
                self.directory = None;
            }
        }
    }
}

fn append(file: &mut Option<NamedTempFile>, directory: &Path, bytes: &[u8]) -> io::Result<()> {
    let file = match file {
        Some(file) => file,
        // A filesystem store may keep this very file as the object, so others must be able to read it.
        None => {
            let permissions = Permissions::from_mode(0o666);
            file.insert(Builder::new().prefix(FILE_PREFIX).permissions(permissions).tempfile_in(directory)?)
        }
    };
    file.write_all(bytes)
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= BUFFER_BYTES {
            self.spill();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Body {
    /// Size in bytes.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::File { bytes, .. } => *bytes,
            Self::Memory(bytes) => bytes.len(),
        }
    }

    /// Uploads the pack as `key`. The key is random, so an existing object can only be from an earlier attempt.
    pub(super) async fn upload(self, store: &dyn BlobStore, key: &str, lifetime: Lifetime) -> Result<(), BlobError> {
        let path = match self {
            Self::Memory(bytes) if lifetime == Lifetime::Long => return store.put_long_lived(key, bytes).await,
            Self::Memory(bytes) => return store.put(key, bytes).await,
            Self::File { path, .. } => path,
        };
        let mut uploads = 1;
        loop {
            let created = match lifetime {
                Lifetime::Short => store.create_from_file(key, &path).await,
                Lifetime::Long => store.create_long_lived(key, &path).await,
            };
            match created {
                Ok(()) | Err(BlobError::AlreadyExists { .. }) => return Ok(()),
                Err(BlobError::Ambiguous { .. }) if uploads < UPLOADS_MAX => uploads += 1,
                Err(error) => return Err(error),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use skald_blob::MemoryStore;

    use super::*;

    /// Uploads `parts` half-buffers. Returns whether they were spooled to a file, and whether the object is complete.
    async fn stored(directory: Option<Arc<Path>>, parts: u8) -> (bool, bool) {
        let mut spool = Spool::new(directory);
        let mut expected = Vec::new();
        for part in 0..parts {
            let bytes = vec![part; BUFFER_BYTES / 2 + 1];
            spool.write_all(&bytes).unwrap();
            expected.extend(bytes);
        }
        let body = spool.finish().unwrap();
        assert_eq!(body.len(), expected.len());
        let in_file = matches!(body, Body::File { .. });
        let store = MemoryStore::new();
        body.upload(&store, "seg/a", Lifetime::Long).await.unwrap();
        (in_file, store.get("seg/a").await.unwrap() == expected)
    }

    #[tokio::test]
    async fn a_pack_is_complete_from_disk_or_memory() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("packs");
        fs::create_dir(&path).unwrap();
        fs::write(path.join("pack-left-by-a-crash"), "x").unwrap();
        fs::write(path.join("of somebody else"), "x").unwrap();
        let directory = prepare(&path);
        assert_eq!(stored(directory.clone(), 5).await, (true, true));
        assert_eq!(stored(directory.clone(), 1).await, (false, true), "a small one");
        let left: Vec<_> = fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(left, ["of somebody else"]);
        assert_eq!(stored(None, 5).await, (false, true));
        fs::remove_dir_all(&path).unwrap();
        assert_eq!(stored(directory, 5).await, (false, true), "the directory has gone");
        fs::write(&path, "no directory").unwrap();
        assert_eq!(prepare(&path.join("packs")), None);
    }

    #[tokio::test]
    async fn a_disk_that_fills_up_costs_nothing_but_memory() {
        let mut spool = Spool::new(Some(std::env::temp_dir().into()));
        let bytes = vec![7; BUFFER_BYTES];
        spool.write_all(&bytes).unwrap();
        assert_eq!((spool.in_file, spool.buffer.len()), (BUFFER_BYTES, 0));
        // Make further writes to the file fail.
        let (file, path) = spool.file.take().unwrap().into_parts();
        let read_only = fs::File::open(&path).unwrap();
        drop(file);
        spool.file = Some(NamedTempFile::from_parts(read_only, path));
        spool.write_all(&bytes).unwrap();
        spool.write_all(b"end").unwrap();
        let Body::Memory(whole) = spool.finish().unwrap() else { panic!("the disk took what it cannot take") };
        assert_eq!((whole.len(), &whole[2 * BUFFER_BYTES..]), (2 * BUFFER_BYTES + 3, &b"end"[..]));
    }
}
