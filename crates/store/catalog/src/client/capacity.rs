//! The limit on a catalog that must be in memory as a whole.
//!
//! A compactor that took missing pages for empty would delete their objects as garbage. So it gets all pages or an error. Only
//! decoding shows how much memory a page takes, so the first read goes as far as the limit. Later reads are refused from the
//! sizes in the root, until the catalog has shrunk.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::{error::CatalogError, state::Root};

/// The memory that the pages of a catalog may take, and what they were last found to need.
#[derive(Debug)]
pub struct Capacity {
    bytes_max: u64,
    needed_bytes: AtomicU64,
    /// Stored bytes of pages that are known not to fit.
    refused_from: AtomicU64,
}

impl Capacity {
    /// Allows pages of `bytes_max` in memory.
    pub const fn new(bytes_max: u64) -> Self {
        Self { bytes_max, needed_bytes: AtomicU64::new(0), refused_from: AtomicU64::new(u64::MAX) }
    }

    /// The limit.
    pub const fn bytes_max(&self) -> u64 {
        self.bytes_max
    }

    /// The memory that the last root needs. Beyond the limit, this is extrapolated from the pages that were read.
    pub fn needed_bytes(&self) -> u64 {
        self.needed_bytes.load(Relaxed)
    }

    /// Fails if `root` is known not to fit.
    pub(super) fn admit(&self, root: &Root) -> Result<(), CatalogError> {
        if stored_bytes(root) < self.refused_from.load(Relaxed) { Ok(()) } else { Err(self.refusal()) }
    }

    /// Fails if pages of `root` with `stored` bytes take `memory` beyond the limit.
    pub(super) fn check(&self, root: &Root, stored: u64, memory: u64) -> Result<(), CatalogError> {
        if memory <= self.bytes_max {
            return Ok(());
        }
        self.needed_bytes.store((memory as f64 * stored_bytes(root) as f64 / stored.max(1) as f64) as u64, Relaxed);
        self.refused_from.store(stored, Relaxed);
        Err(self.refusal())
    }

    /// Notes that all pages of the newest `root` take `memory`. Fails if commits have grown them beyond the limit.
    pub(super) fn hold(&self, root: &Root, memory: u64) -> Result<(), CatalogError> {
        self.needed_bytes.store(memory, Relaxed);
        self.check(root, stored_bytes(root), memory)
    }

    fn refusal(&self) -> CatalogError {
        CatalogError::TooLarge { needed_bytes: self.needed_bytes(), bytes_max: self.bytes_max }
    }
}

fn stored_bytes(root: &Root) -> u64 {
    root.pages.iter().map(|page| page.bytes).sum()
}
