//! Notices that two writers have flushed the same rows, as after a takeover. Queries merge those until they are folded.
//!
//! It is a sample: the indexes of the newest large sections, and the rows of one stream for each pair of them.

use std::sync::Arc;

use skald_blob::BlobStore;
use skald_model::Writer;
use skald_segment::is_worth_adopting;

use super::{copies::Indexed, group::Input, pages::read_indexes, reader::Reader};
use crate::error::CompactError;

/// Number of new sections that are examined at a time.
const NEW_SECTIONS_MAX: usize = 16;
/// Number of pairs of sections whose rows are read at a time.
const PAIRS_MAX: usize = 4;
/// Memory for the indexes of earlier sections.
const INDEX_BYTES_MAX: usize = 8 << 20;

/// The sections seen so far, oldest first.
#[derive(Default)]
pub(crate) struct CopyProbe(Indexed);

impl CopyProbe {
    /// Returns whether one of the `new` sections is found to have copies in a section of another writer.
    pub(crate) async fn finds_copies(
        &mut self,
        store: &Arc<dyn BlobStore>,
        mut new: Vec<Input>,
    ) -> Result<bool, CompactError> {
        new.retain(|input| is_worth_adopting(input.section.raw_bytes, input.section.streams));
        new.truncate(NEW_SECTIONS_MAX);
        if new.is_empty() {
            return Ok(false);
        }
        let seen = &mut self.0;
        while seen.indexes.iter().map(|index| index.heap_bytes()).sum::<usize>() > INDEX_BYTES_MAX {
            seen.inputs.remove(0);
            seen.indexes.remove(0);
        }
        let reader = Reader::of(store.clone(), seen.inputs.iter().chain(&new));
        let first_new = seen.inputs.len();
        seen.indexes.extend(read_indexes(&reader, &new).await?);
        seen.inputs.extend(new);

        let mut collisions = seen.collisions().await?;
        collisions.dedup_by_key(|collision| collision.sources());
        collisions.retain(|collision| {
            let [a, b] = collision.sources().map(|source| &seen.inputs[source]);
            collision.sources()[1] >= first_new && a.section.key == b.section.key && writer(a) != writer(b)
        });
        collisions.truncate(PAIRS_MAX);
        let count = seen.inputs.len();
        Ok(seen.without_copies(&reader, (0..count).collect(), collisions).await?.len() < count)
    }
}

fn writer(input: &Input) -> Option<&Writer> {
    input.section.sources.iter().next().map(|(writer, _)| writer)
}
