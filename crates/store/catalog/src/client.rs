//! Reads and commits the catalog of one shard. This file reads single objects: pages, footers and listings.
//!
//! 1. `newest` finds the newest root. If that is unreadable and has no copy, it asks `recover` for a replacement.
//! 2. `commit` creates the next root.
//! 3. `cursor` follows the newest root, and commits on it while others commit too.
//!
//! `usage` adds up the stored bytes, `formats` reads the segment formats of sections, and `capacity` bounds the memory.

mod capacity;
mod commit;
mod cursor;
mod formats;
mod newest;
mod usage;

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use skald_blob::{BlobError, BlobMeta, BlobStore};
use skald_model::{LogPosition, TenantId, Timestamp, Writer};
use skald_segment::{Directory, DirectoryRead, SUFFIX_BYTES};

pub(crate) use self::commit::CREATE_ATTEMPTS;
pub use self::{
    capacity::Capacity,
    commit::RootOutcome,
    cursor::{COMMITS_MAX, RootCursor},
    formats::format_range,
    usage::Stored,
};
use crate::{
    error::CatalogError,
    keys::{self, Shard},
    state::{
        Content, Entry, EntryTable, Extent, PageRef, Root, RootAge, decode_page, decode_seal, encode_seal, is_seal,
        memory_of, resembles_seal,
    },
    view::{LogObject, UnfoldedObject, View},
};

/// Concurrent reads of pages and directories. A cold start reads all pages, and a bucket serves this many in parallel.
pub(crate) const READS_MAX: usize = 8;

/// Client for one shard's catalog. Cheap to clone.
#[derive(Clone)]
pub struct Catalog {
    store: Arc<dyn BlobStore>,
    shard: Shard,
    /// Memory limit in bytes for the pages of a [`Content`].
    pages_max: Option<u64>,
    capacity: Arc<Capacity>,
}

impl Catalog {
    /// The catalog of `shard` in `store`.
    pub fn new(store: Arc<dyn BlobStore>, shard: Shard) -> Self {
        Self { store, shard, pages_max: None, capacity: Arc::new(Capacity::new(u64::MAX)) }
    }

    /// Limits the pages that a reader keeps in memory to about `bytes`. The oldest pages beyond that are left out (see
    /// [`Content::left_out`]).
    #[must_use]
    pub fn with_memory_limit(self, bytes: u64) -> Self {
        Self { pages_max: Some(bytes), ..self }
    }

    /// Refuses roots whose pages take more than `bytes` of memory, for a user that needs all pages.
    #[must_use]
    pub fn with_capacity(self, bytes: u64) -> Self {
        Self { capacity: Arc::new(Capacity::new(bytes)), ..self }
    }

    /// The capacity, which clones share.
    pub fn capacity(&self) -> &Capacity {
        &self.capacity
    }

    /// The shard.
    pub fn shard(&self) -> Shard {
        self.shard
    }

    /// The bucket.
    pub fn store(&self) -> &Arc<dyn BlobStore> {
        &self.store
    }

    /// Whether readers of this catalog cope with pages that are left out.
    pub(crate) fn may_leave_out(&self) -> bool {
        self.pages_max.is_some()
    }

    /// Lists all registered writers. Costs one LIST per thousand, so it is meant for cold starts.
    ///
    /// # Errors
    /// If the bucket cannot be listed.
    pub async fn writers(&self) -> Result<Vec<Writer>, CatalogError> {
        let listed = self.list_all(keys::WRITERS_PREFIX).await?;
        Ok(listed.iter().filter_map(|meta| keys::parse_writer_key(&meta.key)).collect())
    }

    /// Lists all roots, newest first. Costs one LIST per thousand, so it is meant for garbage collection.
    ///
    /// # Errors
    /// If the bucket cannot be listed.
    pub async fn roots(&self) -> Result<Vec<RootAge>, CatalogError> {
        let mut roots = Vec::new();
        for meta in self.list_all(&keys::roots_prefix(self.shard)).await? {
            if let Some(generation) = keys::parse_root_key(self.shard, &meta.key) {
                roots.push(RootAge { generation, modified_ms: meta.modified_ms });
            }
        }
        Ok(roots)
    }

    /// Lists all objects under `prefix`, with one LIST per thousand.
    ///
    /// # Errors
    /// If the bucket cannot be listed.
    pub async fn list_all(&self, prefix: &str) -> Result<Vec<BlobMeta>, CatalogError> {
        Ok(self.store.list(prefix, None, usize::MAX).await?)
    }

    /// Reads the bucket's time in milliseconds since the epoch. Object ages are measured by this clock, not the local
    /// one.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn store_time_ms(&self) -> Result<i64, CatalogError> {
        self.store.put(keys::CLOCK_KEY, Bytes::from_static(b"skald clock\n")).await?;
        Ok(self.store.head(keys::CLOCK_KEY).await?.modified_ms)
    }

    /// A time that the bucket's clock has passed, found without a write: that of the last commit or reading of the
    /// clock.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn last_write(&self) -> Result<Timestamp, CatalogError> {
        let mut written = self.list_all("cluster/").await?;
        written.extend(self.store.list(&keys::roots_prefix(self.shard), None, 1).await?);
        Ok(Timestamp::from_millis(written.iter().map(|meta| meta.modified_ms).max().unwrap_or(0)))
    }

    /// Reads a whole object. Returns `None` if it does not exist.
    pub(crate) async fn bytes_of(&self, key: &str) -> Result<Option<Bytes>, CatalogError> {
        match self.store.get(key).await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(BlobError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Reads a whole object, for a caller that copes with corruption: one that the store does not serve is empty. Returns
    /// `None` if it does not exist.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn bytes_or_empty(&self, key: &str) -> Result<Option<Bytes>, CatalogError> {
        match self.bytes_of(key).await {
            Err(error) if error.is_not_served() => Ok(Some(Bytes::new())),
            read => read,
        }
    }

    pub(crate) async fn has_object(&self, key: &str) -> Result<bool, CatalogError> {
        Ok(self.metadata(key).await?.is_some())
    }

    /// Size and age of an object. Returns `None` if it does not exist.
    pub(crate) async fn metadata(&self, key: &str) -> Result<Option<BlobMeta>, CatalogError> {
        match self.store.head(key).await {
            Ok(meta) => Ok(Some(meta)),
            Err(BlobError::NotFound { .. }) => Ok(None),
            // A listing may leave out a broken object, so it cannot prove its absence.
            Err(error @ BlobError::NotServed { .. }) => Ok(Some(self.listed(key).await?.ok_or(error)?)),
            Err(error) => Err(error.into()),
        }
    }

    /// Finds `key` in the listing of its folder.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn listed(&self, key: &str) -> Result<Option<BlobMeta>, CatalogError> {
        let folder = key.rfind('/').map_or("", |slash| &key[..=slash]);
        Ok(self.list_all(folder).await?.into_iter().find(|meta| meta.key == key))
    }

    /// Loads the content of `root`. Pages that `cached` holds are shared, and the others are read.
    ///
    /// # Errors
    /// If neither a page nor its copy can be read. `NotFound` usually means that the root has been garbage-collected.
    /// Also if the pages exceed the capacity.
    pub async fn content(&self, root: Arc<Root>, cached: Option<&Content>) -> Result<Content, CatalogError> {
        self.capacity.admit(&root)?;
        let (mut pages, mut stored, mut memory) = (Vec::with_capacity(root.pages.len()), 0, 0);
        let mut reads = self.pages(&root, cached);
        while let Some(table) = reads.try_next().await? {
            stored += root.pages[pages.len()].bytes;
            memory += table.as_ref().map_or(0, |table| table.memory_bytes());
            self.capacity.check(&root, stored, memory)?;
            pages.push(table);
        }
        Ok(Content::partial(root, pages))
    }

    /// Like [`Self::content`], but leaves out the pages that are missing or corrupt.
    pub(crate) async fn readable_content(
        &self,
        root: Arc<Root>,
        cached: Option<&Content>,
    ) -> Result<Content, CatalogError> {
        let pages = self.pages(&root, cached).map(|page| match page {
            Err(error) if error.is_unreadable() => Ok(None),
            page => page,
        });
        let pages = pages.try_collect().await?;
        Ok(Content::partial(root, pages))
    }

    /// The pages of `root` in order, with `None` for those beyond the memory limit.
    fn pages<'a>(
        &'a self,
        root: &Root,
        cached: Option<&'a Content>,
    ) -> BoxStream<'a, Result<Option<Arc<EntryTable>>, CatalogError>> {
        let pages: Vec<_> = root.pages.iter().cloned().zip(self.fitting(root)).collect();
        let reads = stream::iter(pages).map(move |(page, fits)| async move {
            if fits { self.shared_page(&page, cached).await.map(Some) } else { Ok(None) }
        });
        reads.buffered(READS_MAX).boxed()
    }

    /// Takes `page` from `cached`, or else reads it.
    pub(crate) async fn shared_page(
        &self,
        page: &PageRef,
        cached: Option<&Content>,
    ) -> Result<Arc<EntryTable>, CatalogError> {
        match cached.and_then(|content| content.page_by_hash(page.hash)) {
            Some(table) => Ok(table.clone()),
            None => self.page(page).await.map(Arc::new),
        }
    }

    /// Decides for each page of `root` whether it stays in memory. The last pages, with the latest days, have priority.
    fn fitting(&self, root: &Root) -> Vec<bool> {
        let mut fitting = vec![false; root.pages.len()];
        let mut left = self.pages_max.unwrap_or(u64::MAX);
        for (index, page) in root.pages.iter().enumerate().rev() {
            let Some(rest) = left.checked_sub(memory_of(page)) else { break };
            left = rest;
            fitting[index] = true;
        }
        fitting
    }

    /// Finds the sections of `tenant` that may hold rows of `range` in the pages and directories that `view` leaves
    /// out. Reads a few at a time and keeps only the matches.
    ///
    /// # Errors
    /// If a read fails. After `LostPage` and `Missing`, a newer root may no longer need the object.
    pub async fn find_left_out(
        &self,
        view: &View,
        tenant: &TenantId,
        range: Range<Timestamp>,
    ) -> Result<Vec<Entry>, CatalogError> {
        let content = view.content();
        let of_page = |page| self.find_in_page(page, content, tenant, &range);
        let paged = stream::iter(content.left_out(tenant, &range)).map(of_page).buffered(READS_MAX);
        let mut found = paged.try_concat().await?;
        let of_log = |position| self.find_in_log(position, tenant, &range);
        let flushed = stream::iter(view.left_out(&range)).map(of_log).buffered(READS_MAX);
        found.extend(flushed.try_concat().await?);
        Ok(found)
    }

    async fn find_in_page(
        &self,
        page: PageRef,
        content: &Content,
        tenant: &TenantId,
        range: &Range<Timestamp>,
    ) -> Result<Vec<Entry>, CatalogError> {
        let table = match self.page(&page).await {
            Err(error) if error.is_unreadable() => {
                let extent = Extent { tenant: Some(tenant.clone()), from: page.min, through: page.max, rows: None };
                let key = keys::page_key(self.shard, page.hash);
                return Err(CatalogError::LostPage { key, extent: extent.to_string() });
            }
            read => read?,
        };
        Ok(content.find_in(&table, tenant, range.clone()).cloned().collect())
    }

    async fn find_in_log(
        &self,
        LogPosition { writer, seq }: LogPosition,
        tenant: &TenantId,
        range: &Range<Timestamp>,
    ) -> Result<Vec<Entry>, CatalogError> {
        let Some(LogObject::Flushed(directory)) = self.log_object(&writer, seq).await? else {
            return Err(CatalogError::Missing { key: keys::log_key(&writer, seq) });
        };
        let object = UnfoldedObject::new(&writer, seq, directory);
        Ok(object.find(tenant, range).map(|section| Entry::new(object.object.clone(), section.clone())).collect())
    }

    pub(crate) async fn page(&self, page: &PageRef) -> Result<EntryTable, CatalogError> {
        let key = keys::page_key(self.shard, page.hash);
        let bytes = self.page_bytes(page).await?;
        decode_page(page, &bytes).map_err(|source| CatalogError::Format { key, source })
    }

    /// Reads and verifies `page`, or its copy if it is missing or corrupt.
    ///
    /// # Errors
    /// If neither can be read.
    pub async fn page_bytes(&self, page: &PageRef) -> Result<Bytes, CatalogError> {
        let key = keys::page_key(self.shard, page.hash);
        let error = match self.store.get(&key).await {
            Ok(bytes) => match page.verify(&bytes) {
                Ok(()) => return Ok(bytes),
                Err(source) => CatalogError::Format { key, source },
            },
            Err(error @ (BlobError::NotFound { .. } | BlobError::NotServed { .. })) => error.into(),
            Err(error) => return Err(error.into()),
        };
        let copy = self.bytes_of(&keys::page_copy_key(self.shard, page.hash)).await?;
        copy.filter(|bytes| page.matches(bytes)).ok_or(error)
    }

    /// Reads the footer of the object at a log position. Returns `None` if there is no object.
    ///
    /// # Errors
    /// If the object cannot be read.
    pub async fn log_object(&self, writer: &Writer, seq: u64) -> Result<Option<LogObject>, CatalogError> {
        self.end_of(&keys::log_key(writer, seq)).await
    }

    /// Reads the directory from an object's footer. Returns `None` if the object does not exist or is a SEAL.
    ///
    /// # Errors
    /// If the object cannot be read.
    pub async fn directory(&self, key: &str) -> Result<Option<Arc<Directory>>, CatalogError> {
        Ok(match self.end_of(key).await? {
            Some(LogObject::Flushed(directory)) => Some(directory),
            Some(LogObject::Seal) | None => None,
        })
    }

    /// Whether `key` is listed with the size of its position's SEAL. Every flushed object is larger.
    ///
    /// # Errors
    /// If the bucket fails.
    pub async fn has_size_of_seal(&self, key: &str) -> Result<bool, CatalogError> {
        let Some((writer, seq)) = keys::parse_log_key(key) else { return Ok(false) };
        let size = encode_seal(&LogPosition { writer, seq }).len() as u64;
        Ok(self.listed(key).await?.is_some_and(|meta| meta.size == size))
    }

    /// Reads the footer of a flushed object, pack or SEAL.
    pub(crate) async fn end_of(&self, key: &str) -> Result<Option<LogObject>, CatalogError> {
        let (suffix, size) = match self.store.get_suffix(key, SUFFIX_BYTES).await {
            Ok(found) => found,
            Err(BlobError::NotServed { .. }) if self.has_size_of_seal(key).await? => return Ok(Some(LogObject::Seal)),
            Err(BlobError::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        // A SEAL says nothing that its key does not, so its corruption costs nothing.
        let position = keys::parse_log_key(key).map(|(writer, seq)| LogPosition { writer, seq });
        if position.is_some_and(|position| resembles_seal(&position, &suffix)) {
            return Ok(Some(LogObject::Seal));
        }
        if suffix.len() as u64 == size && is_seal(&suffix) {
            decode_seal(&suffix).map_err(|source| CatalogError::Format { key: key.to_owned(), source })?;
            return Ok(Some(LogObject::Seal));
        }
        let corrupt = |source| CatalogError::Segment { key: key.to_owned(), source };
        let mut located = Directory::locate(&suffix, size).map_err(corrupt)?;
        if let DirectoryRead::NeedMore(range) = located {
            let longer = self.store.get_range(key, range).await?;
            located = Directory::locate(&longer, size).map_err(corrupt)?;
        }
        let DirectoryRead::Directory(directory) = located else {
            unreachable!("locate was given the bytes it requested");
        };
        Ok(Some(LogObject::Flushed(Arc::new(directory))))
    }
}
