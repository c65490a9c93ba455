//! The smallest units of ring state that gossip sends separately.
//!
//! Gossip queues the keys of changed items rather than messages. It therefore always sends an item's newest value, a
//! packet carries as many items as fit, and the queue is never longer than the state.

use crate::{Rings, codec, record_codec::encode_record, state::wins};
use skald_model::Writer;
use std::sync::Arc;

/// Names one record, watermark or generation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Item {
    /// The record of an instance.
    Instance {
        /// Its ring.
        ring: Arc<str>,
        /// Its id.
        id: Arc<str>,
    },
    /// The watermark of a log.
    Watermark(Writer),
    /// The generation of a shard.
    Generation(Arc<str>),
}

impl Rings {
    /// Lists all items in this state. For a delta, these are the changed items.
    pub fn items(&self) -> Vec<Item> {
        let instances = self
            .rings
            .iter()
            .flat_map(|(ring, records)| records.keys().map(|id| Item::Instance { ring: ring.clone(), id: id.clone() }));
        let watermarks = self.watermarks.iter().map(|(writer, _)| Item::Watermark(writer.clone()));
        let generations = self.generations.keys().map(|shard| Item::Generation(shard.clone()));
        instances.chain(watermarks).chain(generations).collect()
    }

    /// Returns whether merging this state into `other` would change `item` there.
    pub fn is_ahead_of(&self, other: &Self, item: &Item) -> bool {
        match item {
            Item::Instance { ring, id } => self.get(ring, id).is_some_and(|mine| {
                other.get(ring, id).is_none_or(|theirs| wins(ring, &mine.instance, &theirs.instance))
            }),
            Item::Watermark(writer) => self.watermarks.get(writer) > other.watermarks.get(writer),
            Item::Generation(shard) => self.generation(shard) > other.generation(shard),
        }
    }

    /// Returns the newest values of the longest prefix of `items` that encodes to at most `bytes_max`, and the length
    /// of that prefix. Removed items take no space and count as part of it.
    pub fn extract<'a>(&self, items: impl IntoIterator<Item = &'a Item>, bytes_max: usize) -> (Self, usize) {
        let mut out = Self::new();
        let mut bytes = codec::HEADER_BYTES_MAX;
        let mut taken = 0;
        for item in items {
            bytes += self.item_bytes(item);
            if bytes > bytes_max {
                break;
            }
            taken += 1;
            match item {
                Item::Instance { ring, id } => {
                    if let Some(record) = self.get(ring, id) {
                        out.put(ring, record.clone());
                    }
                }
                Item::Watermark(writer) => out.watermarks.raise(writer, self.watermarks.get(writer)),
                Item::Generation(shard) => {
                    if let Some(&generation) = self.generations.get(shard) {
                        out.generations.insert(shard.clone(), generation);
                    }
                }
            }
        }
        (out, taken)
    }

    /// Upper bound on the encoded size of `item`.
    fn item_bytes(&self, item: &Item) -> usize {
        // A length or a number takes at most two and ten bytes here.
        match item {
            Item::Instance { ring, id } => {
                self.get(ring, id).map_or(0, |record| encode_record(ring, &record.instance).len() + 2)
            }
            Item::Watermark(writer) => writer.as_str().len() + 12,
            Item::Generation(shard) => shard.len() + 12,
        }
    }
}
