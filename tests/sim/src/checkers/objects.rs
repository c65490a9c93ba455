//! The checkers' copy of the bucket's contents.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use bytes::Bytes;
use skald_segment::SectionEntry;

use crate::rows::{self, Section};

/// All objects in the bucket, and a cache of decoded sections.
#[derive(Default)]
pub(super) struct Objects {
    pub(super) bodies: HashMap<String, Bytes>,
    read: HashMap<(Arc<str>, u64), Arc<Section>>,
    /// Deleted keys. An object that reappears under one comes from a delayed request, and no reader looks there.
    pub(super) deleted_keys: HashSet<String>,
}

impl Objects {
    pub(super) fn get(&self, key: &str) -> Option<&Bytes> {
        self.bodies.get(key)
    }

    pub(super) fn rows(&mut self, object: &str, entry: &SectionEntry) -> Option<Arc<Section>> {
        let body = self.bodies.get(object)?;
        let read = self.read.entry((object.into(), entry.data.start)).or_insert_with(|| {
            Arc::new(rows::of_section(body, entry).expect("nothing damages what stands in the bucket"))
        });
        Some(read.clone())
    }
}
