//! Loads the blocks of an index that may have selected streams: first the parts of its lookup, then the blocks.
//!
//! The task that decodes a part reserves its memory first, and keeps the reservation as long as the section.

use std::sync::Arc;

use bytes::Bytes;
use skald_logql::{Matcher, Reservation};
use skald_segment::{IndexPart, LabelTest, SectionIndex, StreamBlock, StreamIndex};
use tokio::sync::Mutex;

use crate::{
    caches::{CachedIndexPart, Decoded, IndexPartName, SectionId},
    cost::add,
    cpu::Compute,
    error::Failure,
    snapshot::attempt::Attempt,
};

/// Number of parts that are fetched and decoded together. Blocks take about 8 MB then.
const PARTS_AT_ONCE: usize = 256;

/// The streams that a read selects, and the labels whose values it uses.
#[derive(Default)]
pub(crate) struct StreamNeed {
    pub(crate) matchers: Vec<Matcher>,
    /// `None` for all labels. Others can still be read, but are neither unpacked nor reserved in advance.
    pub(crate) labels: Option<Vec<Arc<str>>>,
}

impl StreamNeed {
    /// Returns the blocks that may have selected streams.
    fn blocks(&self, parts: &StreamIndex, lookups: &Parts) -> Result<Vec<IndexPart>, Failure> {
        let lookups: Vec<_> = lookups.iter().filter_map(|(number, part)| Some((*number, lookup(part)?))).collect();
        Ok(with_tests(&self.matchers, |tests| parts.blocks(tests, &lookups))?)
    }

    fn uses_local_values(&self, parts: &StreamIndex) -> bool {
        let Some(labels) = &self.labels else { return parts.has_local(None) };
        let mut names = labels.iter().map(|name| &**name).chain(self.matchers.iter().map(Matcher::name));
        names.any(|name| parts.has_local(Some(name)))
    }
}

/// The loading of one section's streams.
pub(crate) struct BlockLoad<'a> {
    pub(crate) attempt: &'a Arc<Attempt>,
    pub(crate) object: &'a str,
    pub(crate) section: SectionId,
    pub(crate) parts: &'a Arc<StreamIndex>,
    /// Held while parts are decoded, so that each is decoded once.
    pub(crate) loading: &'a Mutex<()>,
    pub(crate) reservation: &'a Reservation,
}

/// The kind of the parts to load.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Lookup,
    Block,
    /// A block with its local values.
    UnpackedBlock,
}

impl Kind {
    fn name(self, part: &IndexPart) -> IndexPartName {
        if self == Self::Lookup { IndexPartName::Lookup(part.number) } else { IndexPartName::Block(part.number) }
    }
}

/// Decoded parts with their numbers.
type Parts = Vec<(usize, Arc<CachedIndexPart>)>;

impl BlockLoad<'_> {
    /// Returns `head` with the streams that `need` may select, and the parts that it holds.
    pub(crate) async fn run(
        self,
        head: Arc<SectionIndex>,
        need: &Arc<StreamNeed>,
    ) -> Result<(Arc<SectionIndex>, Vec<Arc<CachedIndexPart>>), Failure> {
        add(&self.attempt.cost.late_reads.indexes, 1);
        let lookups = self.load(with_tests(&need.matchers, |tests| self.parts.lookups(tests)), Kind::Lookup).await?;
        let (parts, selecting) = (self.parts.clone(), need.clone());
        let wanted = self.attempt.compute(move |_, _| selecting.blocks(&parts, &lookups)).await?;
        if wanted.is_empty() {
            return Ok((head, Vec::new()));
        }
        let kind = if need.uses_local_values(self.parts) { Kind::UnpackedBlock } else { Kind::Block };
        let blocks = self.load(wanted, kind).await?;
        let parts = self.parts.clone();
        let job = self.attempt.compute(move |_, _| {
            let streams = parts.assemble(blocks.iter().filter_map(|(number, part)| Some((*number, block(part)?))));
            Ok((Arc::new(head.with_streams(streams)?), blocks.into_iter().map(|(_, part)| part).collect()))
        });
        job.await
    }

    async fn load(&self, wanted: Vec<IndexPart>, kind: Kind) -> Result<Parts, Failure> {
        let mut found = Vec::with_capacity(wanted.len());
        let missing = self.find(wanted, kind, &mut found);
        if missing.is_empty() {
            return Ok(found);
        }
        let _no_pause = self.attempt.workers().prevent_pause();
        let _turn = self.loading.lock().await;
        let missing = self.find(missing.into_iter().map(|(part, _)| part).collect(), kind, &mut found);
        let mut bytes = 0u64;
        for (part, packed) in &missing {
            bytes = bytes.saturating_add(if packed.is_none() { part.decoded_bytes } else { 0 });
            bytes = bytes.saturating_add(if kind == Kind::UnpackedBlock { part.text_bytes } else { 0 });
        }
        self.reservation.grow(bytes)?;
        for batch in missing.chunks(PARTS_AT_ONCE) {
            found.extend(self.decode(batch.to_vec(), kind).await?);
        }
        Ok(found)
    }

    /// Adds those of the `wanted` parts to `found` that are decoded already. Returns the others, each with its block if
    /// only its local values are missing.
    fn find(&self, wanted: Vec<IndexPart>, kind: Kind, found: &mut Parts) -> Vec<(IndexPart, Option<StreamBlock>)> {
        let mut missing = Vec::new();
        for part in wanted {
            let cached = self.attempt.storage.fetcher.caches.indexes.get((self.section, kind.name(&part)));
            let packed = cached.as_deref().and_then(block).filter(StreamBlock::is_packed);
            match cached {
                Some(cached) if kind != Kind::UnpackedBlock || packed.is_none() => found.push((part.number, cached)),
                _ => missing.push((part, packed)),
            }
        }
        missing
    }

    async fn decode(&self, batch: Vec<(IndexPart, Option<StreamBlock>)>, kind: Kind) -> Result<Parts, Failure> {
        let unfetched = batch.iter().filter(|(_, packed)| packed.is_none());
        let ranges: Vec<_> = unfetched.map(|(part, _)| part.range.clone()).collect();
        let read = self.attempt.read("index", self.object, ranges.chunks(1).collect());
        let mut fetched = self.attempt.fetch(read).await?.into_iter();
        let (parts, section) = (self.parts.clone(), self.section);
        let job = self.attempt.compute(move |attempt, time_slice| {
            let mut decoded = Vec::with_capacity(batch.len());
            for (part, packed) in batch {
                time_slice.check()?;
                let stored = if packed.is_none() { fetched.next().unwrap_or_default() } else { Bytes::new() };
                let cached = CachedIndexPart::new(decode(&parts, part.number, kind, packed, &stored)?);
                attempt.storage.fetcher.caches.indexes.insert((section, kind.name(&part)), &cached);
                decoded.push((part.number, cached));
            }
            Ok(decoded)
        });
        job.await
    }
}

fn decode(
    parts: &StreamIndex,
    number: usize,
    kind: Kind,
    packed: Option<StreamBlock>,
    stored: &Bytes,
) -> Result<Decoded, Failure> {
    // Copy, because a cached slice would keep a larger buffer alive.
    let stored = Bytes::copy_from_slice(stored);
    if kind == Kind::Lookup {
        return Ok(Decoded::Lookup(parts.decode_lookup(number, &stored)?));
    }
    let block = match (kind, packed) {
        (Kind::UnpackedBlock, Some(mut block)) => {
            parts.unpack(number, &mut block)?;
            block
        }
        (Kind::UnpackedBlock, None) => parts.decode_unpacked_block(number, &stored)?,
        _ => parts.decode_block(number, &stored)?,
    };
    Ok(Decoded::Block(block))
}

fn lookup(part: &CachedIndexPart) -> Option<Bytes> {
    if let Decoded::Lookup(bytes) = &part.decoded { Some(bytes.clone()) } else { None }
}

fn block(part: &CachedIndexPart) -> Option<StreamBlock> {
    if let Decoded::Block(block) = &part.decoded { Some(block.clone()) } else { None }
}

/// Calls `select` with `matchers` as tests of labels.
pub(crate) fn with_tests<T>(matchers: &[Matcher], select: impl FnOnce(&[LabelTest<'_>]) -> T) -> T {
    let parts = matchers.iter().map(|m| (m.name(), |value: &str| m.matches_value(value), m.all_values()));
    let parts: Vec<_> = parts.collect();
    let tests = parts.iter().map(|(name, passes, values)| LabelTest { name, passes, values: values.as_deref() });
    select(&tests.collect::<Vec<_>>())
}
