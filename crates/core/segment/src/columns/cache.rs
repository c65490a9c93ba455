//! The cache in which the caller keeps the decoded parts of pages for later queries.
//!
//! Decoding a description or a path index can cost more than the columns that a query reads.

use std::{any::Any, fmt::Debug, sync::Arc};

/// A decoded part of a page.
pub type DecodedPart = Arc<dyn Any + Send + Sync>;

/// Keeps the decoded parts of one section's pages.
pub trait PartCache: Debug + Send + Sync {
    /// Returns the part with this key, if it is still there.
    fn get(&self, key: u64) -> Option<DecodedPart>;

    /// Offers a part that was just decoded. It takes at most `heap_bytes` of memory.
    fn insert(&self, key: u64, part: DecodedPart, heap_bytes: usize);
}

/// The kinds of parts.
#[derive(Clone, Copy)]
pub(crate) enum Part {
    Description,
    PathIndex,
}

/// The entries of one page in the cache of its section, if there is a cache.
#[derive(Clone, Debug, Default)]
pub(crate) struct PageCache {
    pub(crate) cache: Option<Arc<dyn PartCache>>,
    pub(crate) page: u32,
}

impl PageCache {
    pub(crate) fn get<T: Any + Send + Sync>(&self, part: Part) -> Option<Arc<T>> {
        self.cache.as_ref()?.get(self.key(part))?.downcast().ok()
    }

    pub(crate) fn insert<T: Any + Send + Sync>(&self, part: Part, decoded: &Arc<T>, heap_bytes: usize) {
        if let Some(cache) = &self.cache {
            cache.insert(self.key(part), decoded.clone(), size_of::<T>() + heap_bytes);
        }
    }

    fn key(&self, part: Part) -> u64 {
        (part as u64) << u32::BITS | u64::from(self.page)
    }
}
