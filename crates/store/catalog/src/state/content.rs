//! A root's content in memory: its pages and its inline delta as one searchable set of entries.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::Arc,
};

use skald_model::{TenantId, Timestamp};

use super::{
    entry::{Entry, EntryKey},
    page::{EntryTable, PageRef},
    root::Root,
};
use crate::keys::Shard;

/// Approximate memory of an entry beyond its encoded size, before its page is read. With many writers that is too much,
/// because entries share their names in memory.
const ENTRY_BYTES: u64 = 200;

/// Approximate memory of the entries of `page`.
pub(crate) fn memory_of(page: &PageRef) -> u64 {
    page.entries * ENTRY_BYTES + page.bytes
}

/// Panic message for access to a page that was left out.
const LEFT_OUT: &str = "only readers leave pages out, and they use `find` and `left_out`";

/// A root with its pages. Immutable; pages are shared between the contents of successive roots.
///
/// A reader with little memory leaves old pages out ([`crate::Catalog::with_memory_limit`]) and reads them on demand.
/// [`Content::left_out`] lists them and [`Content::find_in`] searches one. Planning and committing need all pages.
#[derive(Clone, Debug)]
pub struct Content {
    root: Arc<Root>,
    pages: Vec<Option<Arc<EntryTable>>>,
    /// Position of each page, by its hash.
    positions: HashMap<u128, usize>,
    added: EntryTable,
    removed: HashSet<EntryKey>,
}

impl Content {
    /// Creates the content of `root` from all its `pages`, in order.
    pub fn new(root: Arc<Root>, pages: Vec<Arc<EntryTable>>) -> Self {
        Self::partial(root, pages.into_iter().map(Some).collect())
    }

    /// Creates the content of `root`, leaving out the pages that are `None`.
    pub(crate) fn partial(root: Arc<Root>, pages: Vec<Option<Arc<EntryTable>>>) -> Self {
        assert_eq!(root.pages.len(), pages.len(), "the caller names every page of the root");
        let added = EntryTable::new(root.added.clone());
        let removed = root.removed.iter().cloned().collect();
        let positions = root.pages.iter().map(|page| page.hash).zip(0..).collect();
        Self { root, pages, positions, added, removed }
    }

    /// The content of an empty shard.
    pub fn genesis(shard: Shard) -> Self {
        Self::new(Arc::new(Root::genesis(shard)), Vec::new())
    }

    /// The root.
    pub fn root(&self) -> &Arc<Root> {
        &self.root
    }

    /// Approximate memory of the pages that are not left out.
    pub fn memory_bytes(&self) -> u64 {
        self.pages.iter().flatten().map(|table| table.memory_bytes()).sum()
    }

    /// Page `i` of the root.
    pub fn page(&self, i: usize) -> &Arc<EntryTable> {
        self.pages[i].as_ref().expect(LEFT_OUT)
    }

    /// The page with this content hash, if the root has it and it is in memory.
    pub fn page_by_hash(&self, hash: u128) -> Option<&Arc<EntryTable>> {
        self.pages[*self.positions.get(&hash)?].as_ref()
    }

    /// Every entry, pages first.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        let paged = (0..self.pages.len()).flat_map(|i| self.page(i).entries());
        paged.filter(|entry| self.exists(entry)).chain(self.added.entries())
    }

    /// The entries that `other` lacks, and some that it has too. Skips the pages that both have in the same state.
    pub fn entries_beyond<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Entry> {
        // A recovery can bring back entries that were removed from a page.
        let returned: Vec<&EntryKey> =
            other.removed.difference(&self.removed).filter(|key| self.contains(key)).collect();
        let changed = self.root.pages.iter().enumerate().filter(move |(_, page)| {
            !other.positions.contains_key(&page.hash) || returned.iter().any(|key| page.spans(key))
        });
        let paged = changed.flat_map(|(i, _)| self.page(i).entries());
        paged.filter(|entry| self.exists(entry)).chain(self.added.entries())
    }

    /// The entries of `tenant` that may hold rows of `range`, except those in left-out pages.
    pub fn find<'a>(&'a self, tenant: &'a TenantId, range: Range<Timestamp>) -> impl Iterator<Item = &'a Entry> {
        let refs = self.root.pages.iter().zip(&self.pages);
        let of_range = range.clone();
        let touched =
            refs.filter(move |(page, _)| page.may_hold(tenant, &of_range)).filter_map(|(_, table)| table.as_ref());
        let of_range = range.clone();
        let paged = touched.flat_map(move |table| self.find_in(table, tenant, of_range.clone()));
        paged.chain(self.added.find(tenant, range))
    }

    /// The pages that were left out and may have entries of `tenant` with rows of `range`.
    pub fn left_out(&self, tenant: &TenantId, range: &Range<Timestamp>) -> Vec<PageRef> {
        let refs = self.root.pages.iter().zip(&self.pages);
        let left_out = refs.filter(|(page, table)| table.is_none() && page.may_hold(tenant, range));
        left_out.map(|(page, _)| page.clone()).collect()
    }

    /// The entries of `table`, a page of this root, that belong to `tenant` and may hold rows of `range`.
    pub fn find_in<'a>(
        &'a self,
        table: &'a EntryTable,
        tenant: &TenantId,
        range: Range<Timestamp>,
    ) -> impl Iterator<Item = &'a Entry> {
        table.find(tenant, range).filter(|entry| self.exists(entry))
    }

    /// Whether an entry with this key exists.
    pub fn contains(&self, key: &EntryKey) -> bool {
        let page = self.root.pages.partition_point(|page| page.first <= *key).checked_sub(1);
        let paged = page.is_some_and(|page| self.page(page).contains(key)) && !self.removed.contains(key);
        paged || self.added.contains(key)
    }

    pub(crate) fn exists(&self, entry: &Entry) -> bool {
        self.removed.is_empty() || !self.removed.contains(&entry.key())
    }
}
