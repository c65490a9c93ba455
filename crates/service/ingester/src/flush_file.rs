//! Flush files: memtables encoded in the object format.
//!
//! A flush file is the body of an upload, and also serves reads while the bucket is unavailable. It is stored on the
//! local disk, or in memory if the disk is full.

use std::{
    collections::HashMap,
    io::{self, BufWriter, Write},
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    vec,
};

use bytes::Bytes;
use skald_catalog::FlushBody;
use skald_disk::{Disk, DiskFile};
use skald_logql::demoted::is_altered;
use skald_model::{Labels, LogPosition, RowSums, Rows, TimeSet, Timestamp};
use skald_segment::{
    Columns, CommitInfo, Directory, LineSelection, MetadataSelection, PageRead, RowSource, SectionIndex, SegmentError,
    Stream, StreamMeta, WriteError, plan_read,
};

use crate::encoding::{Encoding, SectionInput, slice};

/// Size of the write buffer.
const BUFFER_BYTES: usize = 1 << 20;

/// Failure to read a flush file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error("cannot read an encoded memtable: {0}")]
    Io(#[from] io::Error),
    #[error("an encoded memtable is damaged: {0}")]
    Damaged(#[from] SegmentError),
}

/// Failure to encode a memtable.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EncodeError {
    /// The disk failed. Encoding into memory may still work.
    #[error(transparent)]
    Io(io::Error),
    /// The object would exceed the size limit, so the memtable must be split.
    #[error("the object would be too large")]
    TooLarge,
    #[error(transparent)]
    Write(WriteError),
}

impl From<io::Error> for EncodeError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::FileTooLarge => Self::TooLarge,
            _ => Self::Io(error),
        }
    }
}

impl From<WriteError> for EncodeError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Io(error) => error.into(),
            other => Self::Write(other),
        }
    }
}

/// An encoded memtable.
pub(crate) struct FlushFile {
    /// Random id of these bytes. After a restart, the same flush may be encoded differently.
    pub(crate) id: u128,
    pub(crate) position: LogPosition,
    pub(crate) flush_id: u128,
    pub(crate) directory: Directory,
    pub(crate) bytes: u64,
    body: Body,
}

enum Body {
    /// A durable file. The open handle stays readable after the file is unlinked.
    Disk {
        path: PathBuf,
        file: Box<dyn DiskFile>,
    },
    Memory(Bytes),
}

impl FlushFile {
    /// Encodes `inputs` into a new file in `dir` and syncs it. The run id is the flush id. Blocking and CPU-bound.
    ///
    /// # Errors
    /// If the disk fails. The next attempt starts from scratch.
    pub(crate) fn write(
        disk: &dyn Disk,
        dir: &Path,
        id: u128,
        encoding: &Encoding,
        inputs: Vec<SectionInput>,
    ) -> Result<Self, EncodeError> {
        let position = encoding.position.clone();
        let path = dir.join(format!("{}-{:020}.log", position.writer, position.seq));
        match disk.remove(&path) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e.into()),
            _ => {}
        }
        let out = BufWriter::with_capacity(BUFFER_BYTES, DiskWriter(disk.create(&path)?));
        let written = encoding.write(out, inputs, Some(commit_of(encoding))).map_err(EncodeError::from).and_then(
            |(out, directory)| {
                let mut file = out.into_inner().map_err(io::IntoInnerError::into_error)?.0;
                file.sync_data()?;
                disk.sync_dir(dir)?;
                Ok((file, directory))
            },
        );
        let (file, directory) = written.inspect_err(|_| {
            // Frees space on a full disk. The next attempt would remove the file anyway.
            let _ = disk.remove(&path);
        })?;
        let bytes = file.len()?;
        Ok(Self { id, position, flush_id: encoding.run_id, directory, bytes, body: Body::Disk { path, file } })
    }

    /// Encodes `inputs` into memory. CPU-bound.
    ///
    /// # Errors
    /// If the object would be too large.
    pub(crate) fn in_memory(id: u128, encoding: &Encoding, inputs: Vec<SectionInput>) -> Result<Self, EncodeError> {
        let (object, directory) = encoding.write_in_memory(inputs, Some(commit_of(encoding)))?;
        let position = encoding.position.clone();
        Ok(Self {
            id,
            position,
            flush_id: encoding.run_id,
            directory,
            bytes: object.len() as u64,
            body: Body::Memory(object),
        })
    }

    /// Body of the upload.
    pub(crate) fn body(&self) -> FlushBody<'_> {
        match &self.body {
            Body::Disk { path, .. } => FlushBody::File(path),
            Body::Memory(bytes) => FlushBody::Bytes(bytes.clone()),
        }
    }

    /// Memory usage in bytes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        match &self.body {
            Body::Disk { .. } => 0,
            Body::Memory(bytes) => bytes.len() as u64,
        }
    }

    /// Unlinks the file. Current readers can continue.
    pub(crate) fn remove(&self, disk: &dyn Disk) {
        if let Body::Disk { path, .. } = &self.body
            && let Err(error) = disk.remove(path)
        {
            // The next startup removes leftover files.
            tracing::warn!(
                %error, file = %path.display(),
                "cannot remove a temporary flush file; it takes space on the WAL disk until the next start"
            );
        }
    }

    /// Streams of `tenant` that have rows in `from..to`.
    pub(crate) fn streams(&self, tenant: &str, from: Timestamp, to: Timestamp) -> Result<Vec<StreamMeta>, FileError> {
        const TIMES: Columns =
            Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals: false };
        let overlaps = |s: &Stream<'_>| s.tmax >= from && (s.tmin < to || to == Timestamp::MAX);
        let mut found = Vec::new();
        for index in self.indexes(tenant, from, to)? {
            // A stream that begins before the range and ends after it may have no row within.
            let mut spanning = HashMap::new();
            for stream in index.streams().iter().filter(overlaps).map(|stream| stream.to_meta()) {
                if stream.tmin < from && stream.tmax >= to {
                    spanning.insert(stream.labels.clone(), stream);
                } else {
                    found.push(stream);
                }
            }
            if spanning.is_empty() {
                continue;
            }
            for page in plan_read(&index, &|labels| spanning.contains_key(labels), from, to, &TIMES).pages {
                found.extend(self.decode(&page)?.streams().filter_map(|(labels, _)| spanning.remove(labels)));
            }
        }
        Ok(found)
    }

    /// Rows in `from..to` of the streams that `matches` accepts, as one source per section.
    pub(crate) fn rows(
        self: &Arc<Self>,
        tenant: &str,
        matches: &dyn Fn(&Labels) -> bool,
        from: Timestamp,
        to: Timestamp,
    ) -> Result<Vec<Pages>, FileError> {
        let indexes = self.indexes(tenant, from, to)?;
        let mut sources = Vec::with_capacity(indexes.len());
        for index in &indexes {
            let plan = plan_read(index, matches, from, to, &Columns::ALL);
            let times = TimeSet::union(plan.pages.iter().map(|page| {
                let page = &index.pages()[page.page as usize];
                (page.tmin, Timestamp(page.tmax.0.saturating_add(1)))
            }));
            let has_altered = index
                .streams()
                .iter()
                .map(|stream| stream.labels())
                .any(|labels| is_altered(&labels) && matches(&labels));
            sources.push(Pages { file: self.clone(), times, has_altered, pages: plan.pages.into_iter() });
        }
        Ok(sources)
    }

    /// Earliest and latest timestamp of a tenant's rows.
    pub(crate) fn bounds(&self, tenant: &str) -> Option<(Timestamp, Timestamp)> {
        let sections = || self.directory.sections.iter().filter(|e| e.key.tenant.as_str() == tenant);
        Some((sections().map(|e| e.tmin).min()?, sections().map(|e| e.tmax).max()?))
    }

    /// The sums of each section of `tenant`, if all have them and can be read. Blocking.
    pub(crate) fn row_sums(&self, tenant: &str) -> Option<Vec<RowSums>> {
        let sections = self.directory.sections.iter().filter(|entry| entry.key.tenant.as_str() == tenant);
        let heads = sections.map(|entry| SectionIndex::decode_head(entry, &self.read(&entry.index).ok()?).ok());
        heads.map(|head| Some(RowSums::clone(head?.row_sums()?))).collect()
    }

    /// Indexes of the sections of `tenant` with rows in `from..to`.
    fn indexes(&self, tenant: &str, from: Timestamp, to: Timestamp) -> Result<Vec<SectionIndex>, FileError> {
        let sections =
            self.directory.sections.iter().filter(|e| e.key.tenant.as_str() == tenant && e.overlaps(from, to));
        sections.map(|entry| Ok(SectionIndex::decode(entry, &self.read(&entry.index)?)?)).collect()
    }

    /// Reads the rows of a page. Blocking.
    fn decode(&self, page: &PageRead) -> Result<Rows, FileError> {
        let fetched = page.ranges.iter().map(|range| self.read(range)).collect::<io::Result<Vec<_>>>()?;
        Ok(page.decode(&fetched)?)
    }

    /// Reads a range of the object. Blocking.
    pub(crate) fn read(&self, range: &Range<u64>) -> io::Result<Bytes> {
        match &self.body {
            Body::Disk { file, .. } => {
                let len = usize::try_from(range.end.saturating_sub(range.start)).map_err(io::Error::other)?;
                let mut buf = vec![0; len];
                file.read_exact_at(&mut buf, range.start)?;
                Ok(buf.into())
            }
            Body::Memory(bytes) => slice(bytes, range),
        }
    }
}

fn commit_of(encoding: &Encoding) -> CommitInfo {
    CommitInfo { position: encoding.position.clone(), flush_id: encoding.run_id, row_hash: 0, receipts: Vec::new() }
}

/// Adapter from [`DiskFile`] to [`Write`].
struct DiskWriter(Box<dyn DiskFile>);

impl Write for DiskWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.append(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Rows of one section, read page by page.
pub(crate) struct Pages {
    file: Arc<FlushFile>,
    /// Time ranges that contain all the rows.
    pub(crate) times: TimeSet,
    /// Whether a distributor has altered the labels of a stream.
    pub(crate) has_altered: bool,
    pages: vec::IntoIter<PageRead>,
}

impl RowSource for Pages {
    type Error = FileError;

    fn next(&mut self) -> Result<Option<Rows>, FileError> {
        self.pages.next().map(|page| self.file.decode(&page)).transpose()
    }
}
