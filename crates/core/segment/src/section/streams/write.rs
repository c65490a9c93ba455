//! Writes an index of streams. The size of blocks and the choice of local names are policy: no reader relies on them.

use std::collections::{BTreeMap, BTreeSet};

use hashbrown::{HashMap, HashSet};

use super::{
    CODES, LOOKUP, STREAM_ROOT, TEXTS,
    lookup::{self, Key},
    root::{NewRoot, Outline},
};
use crate::{
    encoding::hasher::BuildSliceHasher,
    indexes::streams::{
        StreamMeta,
        codes::{Codes, Origin},
        dictionary::Texts,
        numbering::Numbering,
    },
};

/// A block has 1024 streams, which take about 30 kB.
const SHIFT: u32 = 10;
/// A name with more values than this many blocks have streams is local.
const DICTIONARY_BLOCKS_MAX: usize = 4;
/// A name with more values than one block has streams is local, unless so many streams share a value on average.
const STREAMS_PER_VALUE_MIN: usize = 4;
/// An outline lists the values of a name if they are at most this many.
const LISTED_VALUES_MAX: usize = 64;

/// Returns the blocks of the index of the sorted `streams`: first the root, then the parts that are loaded by need.
pub(crate) fn encode(streams: &[StreamMeta]) -> Vec<(u64, Vec<u8>)> {
    encode_with(streams, SHIFT)
}

/// Like [`encode`], with `1 << shift` streams in a block.
pub(super) fn encode_with(streams: &[StreamMeta], shift: u32) -> Vec<(u64, Vec<u8>)> {
    let mut numbering = Numbering::with_local(&local_names(streams, 1 << shift));
    let mut demoted = BTreeSet::new();
    let mut outlines = Vec::new();
    let mut parts = Vec::new();
    let mut labels = Vec::new();
    let mut origin = Origin::default();
    for (number, block) in streams.chunks(1 << shift).enumerate() {
        let (codes, texts) = numbering.add(block);
        let mut encoded = Vec::new();
        codes.encode(&mut encoded, numbering.names.list.len(), &numbering.schemas, origin);
        parts.push((CODES, encoded));
        if !texts.is_empty() {
            let mut encoded = Vec::new();
            Texts::put(&mut encoded, &texts);
            parts.push((TEXTS, encoded));
            labels.extend(local_keys(&codes, &texts, &numbering).map(|key| (key, number as u32)));
        }
        demoted.extend(codes.demoted(&numbering.schemas, numbering.placeholder()));
        // A single block is read anyway.
        let outline = outline(&codes, &numbering, origin, block.len() < streams.len());
        origin = Origin { rows: origin.rows + outline.rows, values: numbering.values.list.len() as u32 };
        outlines.push(outline);
    }
    let lookup = lookup::encode(&labels, outlines.len());
    let root = NewRoot { numbering, demoted, streams: streams.len(), shift, outlines, lookup_parts: lookup.len() };
    let mut blocks = vec![(STREAM_ROOT, root.encode())];
    blocks.extend(lookup.into_iter().map(|part| (LOOKUP, part)));
    blocks.extend(parts);
    blocks
}

/// Returns the names that have too many values for the dictionary, sorted.
fn local_names(streams: &[StreamMeta], block_streams: usize) -> Vec<&str> {
    if streams.len() <= block_streams {
        return Vec::new();
    }
    let values_max =
        (streams.len() / STREAMS_PER_VALUE_MIN).clamp(block_streams, DICTIONARY_BLOCKS_MAX * block_streams);
    let mut values: HashMap<&str, HashSet<&str, BuildSliceHasher>, BuildSliceHasher> = HashMap::default();
    for (name, value) in streams.iter().flat_map(|stream| stream.labels.iter()) {
        let known = values.entry(name).or_default();
        if known.len() <= values_max {
            known.insert(value);
        }
    }
    let local = values.into_iter().filter(|(_, values)| values.len() > values_max);
    let mut names: Vec<&str> = local.map(|(name, _)| name).collect();
    names.sort_unstable();
    names
}

/// Returns the keys of the distinct local labels of a block.
fn local_keys(codes: &Codes, texts: &[&str], numbering: &Numbering<'_>) -> impl Iterator<Item = Key> {
    let labels = codes.records.iter().flat_map(|record| codes.labels(record, &numbering.schemas));
    let mut local: Vec<_> = labels.filter(|(slot, _)| slot.is_local).map(|(slot, text)| (text, slot.name)).collect();
    local.sort_unstable();
    local.dedup();
    local.into_iter().map(|(text, name)| Key::of(numbering.names.list[name as usize], texts[text as usize]))
}

fn outline(codes: &Codes, numbering: &Numbering<'_>, origin: Origin, lists_values: bool) -> Outline {
    let schemas: BTreeSet<u32> = codes.records.iter().map(|record| record.schema).collect();
    let mut values: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
    let records = codes.records.iter().filter(|_| lists_values);
    let labels = records.flat_map(|record| codes.labels(record, &numbering.schemas));
    for (slot, value) in labels.filter(|(slot, _)| !slot.is_local) {
        let known = values.entry(slot.name).or_default();
        if known.len() <= LISTED_VALUES_MAX {
            known.insert(value);
        }
    }
    let listed = values.into_iter().filter(|(_, values)| values.len() <= LISTED_VALUES_MAX);
    Outline {
        origin,
        rows: codes.records.iter().map(|record| record.rows).sum(),
        schemas: schemas.into_iter().collect(),
        values: listed.map(|(name, values)| (name, values.into_iter().collect())).collect(),
    }
}
