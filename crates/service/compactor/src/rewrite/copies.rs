//! Finds the input sections that have rows in common with others, reading as little as possible.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::try_join_all;
use skald_copies::{Collision, Comparison, Depth, StreamTimes};
use skald_runtime::blocking;
use skald_segment::{PageRead, SectionIndex};

use super::{
    group::Input,
    pages::{INPUT_READS_MAX, PAGES_AT_ONCE, add_rows, fetch_pages},
    reader::Reader,
};
use crate::error::CompactError;

/// Rows of the sections that are compared together. A comparison keeps up to 16 bytes of each.
const BATCH_ROWS: u64 = 2 << 20;

/// Concurrent fetches of content in a fold. Each holds up to about 10 MB.
const CONTENT_READS_MAX: usize = 4;

/// Sections with their indexes. Their positions are the sources of collisions.
#[derive(Clone, Default)]
pub(crate) struct Indexed {
    pub(crate) inputs: Vec<Input>,
    pub(crate) indexes: Vec<Arc<SectionIndex>>,
}

impl Indexed {
    pub(crate) fn push(&mut self, input: Input, index: Arc<SectionIndex>) {
        self.inputs.push(input);
        self.indexes.push(index);
    }

    /// Returns the collisions that the indexes show.
    pub(crate) async fn collisions(&self) -> Result<Vec<Collision>, CompactError> {
        let Self { inputs, indexes } = self.clone();
        let found = blocking(move || {
            let sources = (0..inputs.len()).map(|source| {
                let index = &*indexes[source];
                (source, &inputs[source].section, index, index.streams().all())
            });
            StreamTimes::new(sources).collisions()
        });
        found.await.map_err(CompactError::from_blocking)
    }

    /// Returns the `candidates` that are shown to have none of the rows in `collisions` in common with another section.
    pub(super) async fn without_copies(
        &self,
        reader: &Reader,
        mut candidates: BTreeSet<usize>,
        mut collisions: Vec<Collision>,
    ) -> Result<BTreeSet<usize>, CompactError> {
        loop {
            apply_settled(&mut collisions, &mut candidates);
            if collisions.is_empty() {
                return Ok(candidates);
            }
            let rest = collisions.split_off(self.batch_len(&collisions));
            collisions = self.compare(reader, collisions, CONTENT_READS_MAX).await?;
            collisions.extend(rest);
        }
    }

    /// Returns the number of leading `collisions` to compare together: at least those of one pair of sections.
    fn batch_len(&self, collisions: &[Collision]) -> usize {
        let mut sources = BTreeSet::new();
        let mut len = 0;
        for pair in collisions.chunk_by(|a, b| a.sources() == b.sources()) {
            sources.extend(pair[0].sources());
            if len > 0
                && sources.iter().map(|&source: &usize| self.inputs[source].section.rows).sum::<u64>() > BATCH_ROWS
            {
                break;
            }
            len += pair.len();
        }
        len
    }

    /// Narrows `collisions` to the times of their common rows, with `content_reads` fetches of lines at a time.
    pub(crate) async fn compare(
        &self,
        reader: &Reader,
        collisions: Vec<Collision>,
        content_reads: usize,
    ) -> Result<Vec<Collision>, CompactError> {
        let mut comparison = Comparison::new(collisions, |_| true);
        while let Some(depth) = comparison.depth() {
            let mut reads: Vec<(usize, Vec<PageRead>)> = Vec::new();
            for source in comparison.sources() {
                let pages = comparison.pages(source, &self.indexes[source]);
                reads.extend(pages.chunks(PAGES_AT_ONCE).map(|pages| (source, pages.to_vec())));
            }
            for batch in reads.chunks(if depth == Depth::Timestamps { INPUT_READS_MAX } else { content_reads }) {
                let fetches: Vec<_> = batch
                    .iter()
                    .map(|(source, pages)| fetch_pages(reader, &self.inputs[*source], pages.clone()))
                    .collect();
                for (pages, &(source, _)) in try_join_all(fetches).await?.into_iter().zip(batch) {
                    comparison =
                        add_rows(pages, comparison, move |comparison, rows| comparison.add(source, rows)).await?;
                }
            }
            let advanced = blocking(move || {
                comparison.advance(|_| true);
                comparison
            });
            comparison = advanced.await.map_err(CompactError::from_blocking)?;
        }
        Ok(comparison.finish())
    }
}

/// Removes the `candidates` that are known to have copies, and keeps the open `collisions` of the others.
fn apply_settled(collisions: &mut Vec<Collision>, candidates: &mut BTreeSet<usize>) {
    let real = collisions.iter().filter(|collision| collision.is_settled && !collision.times.is_empty());
    for source in real.flat_map(Collision::sources) {
        candidates.remove(&source);
    }
    collisions.retain(|open| !open.is_settled && open.sources().iter().any(|source| candidates.contains(source)));
}
