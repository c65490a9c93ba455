//! Fetches chunks, and keeps those that a later window or day needs, so that each chunk costs one request.

use std::{
    collections::HashMap,
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use parking_lot::Mutex;
use skald_loki_bucket::ChunkRef;
use skald_model::{TenantId, Timestamp};
use skald_runtime::blocking;

use crate::{context::Context, error::Result, source::ObjectKind};

/// Size at which a spool starts a new file. A file is freed with the last of its chunks.
const SPOOL_FILE_BYTES: u64 = 64 << 20;

/// Chunks kept for later. Each takes about 100 bytes of memory.
const KEPT_MAX: usize = 400_000;

/// Bytes that count towards a total until the charge is dropped.
#[derive(Debug)]
pub(crate) struct Charge {
    total: Arc<AtomicU64>,
    bytes: u64,
}

impl Charge {
    fn new(total: &Arc<AtomicU64>, bytes: u64) -> Self {
        total.fetch_add(bytes, Ordering::Relaxed);
        Self { total: total.clone(), bytes }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.total.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// A fetched chunk object with a valid checksum.
#[derive(Clone, Debug)]
pub(crate) enum Fetched {
    Memory(Arc<(Bytes, Charge)>),
    Disk { file: Arc<(File, Charge)>, offset: u64, len: usize },
}

impl Fetched {
    /// The object. Blocks.
    pub(crate) fn bytes(&self) -> io::Result<Bytes> {
        match self {
            Self::Memory(object) => Ok(object.0.clone()),
            Self::Disk { file, offset, len } => {
                let mut bytes = vec![0; *len];
                file.0.read_exact_at(&mut bytes, *offset)?;
                Ok(bytes.into())
            }
        }
    }
}

/// Appends chunks to a sequence of temporary files.
#[derive(Default)]
struct Spool {
    /// The current file and its length.
    current: Mutex<Option<(Arc<(File, Charge)>, u64)>>,
    /// Nominal size of all files that are still in use.
    bytes: Arc<AtomicU64>,
}

impl Spool {
    fn append(&self, object: &[u8], directory: &Path) -> io::Result<Fetched> {
        let mut current = self.current.lock();
        let (file, offset) = match current.take().filter(|(_, len)| *len < SPOOL_FILE_BYTES) {
            Some(open) => open,
            None => (Arc::new((tempfile::tempfile_in(directory)?, Charge::new(&self.bytes, SPOOL_FILE_BYTES))), 0),
        };
        *current = Some((file.clone(), offset + object.len() as u64));
        drop(current);
        file.0.write_all_at(object, offset)?;
        Ok(Fetched::Disk { file, offset, len: object.len() })
    }
}

pub(crate) struct ChunkCache {
    context: Arc<Context>,
    /// Chunks that are needed again. `None` stands for a missing or damaged one.
    kept: Mutex<HashMap<(TenantId, ChunkRef), Option<Fetched>>>,
    kept_spool: Spool,
    /// Chunks that are needed once but exceed the memory budget. Separate, so that kept chunks do not pin their files.
    overflow_spool: Spool,
    memory_bytes: Arc<AtomicU64>,
}

impl ChunkCache {
    pub(crate) fn new(context: Arc<Context>) -> Arc<Self> {
        let (kept, kept_spool, overflow_spool, memory_bytes) = Default::default();
        Arc::new(Self { context, kept, kept_spool, overflow_spool, memory_bytes })
    }

    /// Returns a chunk, and keeps it for another call if `keep`. A missing or damaged chunk is reported and `None`.
    pub(crate) async fn get(
        self: &Arc<Self>,
        tenant: &TenantId,
        chunk: ChunkRef,
        keep: bool,
    ) -> Result<Option<Fetched>> {
        let (context, id) = (&self.context, (tenant.clone(), chunk));
        let cached = if keep { self.kept.lock().get(&id).cloned() } else { self.kept.lock().remove(&id) };
        if let Some(cached) = cached {
            return Ok(cached);
        }
        let (bucket, key) = context.source.locate(tenant, &chunk);
        let object = context.client.get(bucket, &key, ObjectKind::Chunk).await?;
        let has_disk = self.kept_spool.bytes.load(Ordering::Relaxed) < context.settings.budgets.chunk_disk_bytes;
        let keep = keep && has_disk && self.kept.lock().len() < KEPT_MAX;
        let cache = self.clone();
        let fetched = blocking(move || cache.admit(&key, chunk, object, keep)).await??;
        if keep {
            self.kept.lock().insert(id, fetched.clone());
        }
        Ok(fetched)
    }

    /// Drops the kept chunks that have no entries before `time`.
    pub(crate) fn keep_only_before(&self, time: Timestamp) {
        self.kept.lock().retain(|(_, chunk), _| chunk.span().0 < time);
    }

    fn admit(&self, key: &str, chunk: ChunkRef, object: Option<Bytes>, keep: bool) -> io::Result<Option<Fetched>> {
        let settings = &self.context.settings;
        let object = match object {
            Some(object) if chunk.matches(&object) => object,
            other => {
                let reason =
                    if other.is_some() { "wrong checksum" } else { "the index lists it, but it does not exist" };
                self.context.report_damage(key, reason);
                return Ok(None);
            }
        };
        Ok(Some(if keep {
            self.kept_spool.append(&object, &settings.temp_dir)?
        } else if self.memory_bytes.load(Ordering::Relaxed) < settings.budgets.chunk_memory_bytes {
            let charge = Charge::new(&self.memory_bytes, object.len() as u64);
            Fetched::Memory(Arc::new((object, charge)))
        } else {
            self.overflow_spool.append(&object, &settings.temp_dir)?
        }))
    }
}
