//! Writes the window filters of some sections, in memory that does not grow with their size.
//!
//! Each section stores the text filters of its own pages, so a search for one key would need a request for each section.
//! Window filters store the same filters ordered by key, so that one request serves all sections.
//!
//! - An *area* is the range of a section's object that has its text filters. The areas are the input.
//! - A *unit* is the output: the filters of all these sections, reordered. A day has a few units.
//! - A *stripe* is the range of a unit that has the filters of all pages for one share of the keys. A lookup reads one
//!   stripe for each key.
//! - A *part* is one of the objects in which a unit is stored. It has consecutive stripes.
//! - A *run* is the reordered filters of as many sections as fit into memory. It has a piece of every stripe.
//!
//! Areas are read section by section, but parts are written stripe by stripe, so each part is joined from one range of
//! every run. Meanwhile the runs of a large unit wait in the bucket, so that compactors need no disk for them.

use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
    sync::Arc,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use skald_blob::{BlobError, BlobStore};
use skald_catalog::Entry;
use skald_runtime::blocking;
use skald_segment::{Transposer, Unit, UnitRun, UnitWriter};

use crate::{
    background,
    error::CompactError,
    rewrite::{Reader, read_index},
};

/// Sections whose indexes or filters are read at a time: a few of any size, and more within these stored bytes. An index grows
/// when it is decoded.
const READS: RangeInclusive<u64> = 8..=64;
const INDEX_BYTES_MAX: u64 = 2 << 20;
const FILTER_BYTES_MAX: u64 = 24 << 20;

/// Sections, by their ids.
pub(super) type Sections<'a> = BTreeMap<u64, &'a Entry>;

/// The sizes that bound the memory of a build.
#[derive(Clone, Copy)]
struct Sizes {
    /// A run is in memory up to three times while it is taken.
    run_bytes: usize,
    /// A part is in memory twice while it is joined.
    part_bytes: u64,
}

const SIZES: Sizes = Sizes { run_bytes: 24 << 20, part_bytes: 32 << 20 };

/// Writes the parts of a unit of `sections` into `folder`, and returns it.
pub(super) async fn write_unit(
    store: &Arc<dyn BlobStore>,
    folder: &str,
    sections: &Sections<'_>,
) -> Result<Unit, CompactError> {
    let mut build = Build { store, folder, sections, sizes: SIZES, runs: Vec::new(), spilled: Vec::new() };
    let unit = build.write().await;
    if !build.spilled.is_empty() {
        store.delete(&build.spilled).await?;
    }
    unit
}

struct Build<'a> {
    store: &'a Arc<dyn BlobStore>,
    folder: &'a str,
    sections: &'a Sections<'a>,
    sizes: Sizes,
    runs: Vec<UnitRun>,
    /// The objects of all runs but the last.
    spilled: Vec<String>,
}

impl Build<'_> {
    async fn write(&mut self) -> Result<Unit, CompactError> {
        let transposer = self.read_indexes().await?;
        let mut transposer = self.read_filters(transposer).await?;
        let part_bytes = self.sizes.part_bytes;
        let finish = move || (transposer.take_run(), transposer.finish(part_bytes));
        let ((run, last), unit) = compute(finish).await?;
        self.runs.push(run);
        let (unit, runs) = (Arc::new(unit), Arc::new(std::mem::take(&mut self.runs)));
        for (part, name) in (0..).zip(unit.part_names()) {
            let pieces = self.spilled.iter().zip(runs.iter());
            let reads: Vec<_> = pieces.map(|(object, run)| self.read(object, unit.range_in_run(part, run))).collect();
            let mut fetched = try_join_all(reads).await?;
            let in_last = unit.range_in_run(part, &runs[self.spilled.len()]);
            fetched.push(last.slice(in_last.start as usize..in_last.end as usize));
            let (unit, runs) = (unit.clone(), runs.clone());
            let bytes = compute(move || unit.join_runs(part, &runs, &fetched)).await?;
            background::transfer(self.store.put(&format!("{}{name}", self.folder), bytes.into())).await?;
        }
        Ok(Arc::unwrap_or_clone(unit))
    }

    async fn read_indexes(&self) -> Result<Transposer, CompactError> {
        let reader = Reader::of_entries(self.store.clone(), self.sections.values().copied());
        let reads: Vec<_> =
            self.sections.values().map(|entry| read_index(&reader, &entry.object, &entry.section)).collect();
        let count = reads_at_once(self.sections.values().map(|entry| &entry.section.index), INDEX_BYTES_MAX);
        let mut indexes = stream::iter(reads).buffered(count);
        let mut builder = UnitWriter::default();
        for &id in self.sections.keys() {
            let Some(index) = indexes.try_next().await? else { break };
            let add = move || {
                builder.add_section(id, &index);
                builder
            };
            builder = compute(add).await?;
        }
        compute(move || builder.transpose()).await
    }

    async fn read_filters(&mut self, mut transposer: Transposer) -> Result<Transposer, CompactError> {
        let all = transposer.areas();
        let count = reads_at_once(all.iter().map(|(_, area)| area), FILTER_BYTES_MAX);
        for areas in all.chunks(count) {
            let sections = self.sections;
            let reads: Vec<_> = areas.iter().map(|(id, area)| self.read(&sections[id].object, area.clone())).collect();
            let fetched = try_join_all(reads).await?;
            for ((id, _), area) in areas.iter().zip(fetched) {
                let damage;
                (damage, transposer) = compute(move || (transposer.add(&area), transposer)).await?;
                for fault in damage {
                    tracing::warn!(
                        object = %sections[id].object, %fault,
                        "damaged text filter; no lines are lost, but searches may read more data"
                    );
                }
                if transposer.run_bytes() >= self.sizes.run_bytes {
                    transposer = self.spill(transposer).await?;
                }
            }
        }
        Ok(transposer)
    }

    async fn spill(&mut self, mut transposer: Transposer) -> Result<Transposer, CompactError> {
        let object = format!("{}{}", self.folder, transposer.run_name(self.runs.len()));
        let ((run, bytes), transposer) = compute(move || (transposer.take_run(), transposer)).await?;
        self.runs.push(run);
        self.spilled.push(object.clone());
        background::transfer(self.store.put(&object, bytes)).await?;
        Ok(transposer)
    }

    async fn read(&self, object: &str, range: Range<u64>) -> Result<Bytes, BlobError> {
        if range.is_empty() {
            Ok(Bytes::new())
        } else {
            background::transfer(self.store.get_range(object, range)).await
        }
    }
}

fn reads_at_once<'a>(ranges: impl Iterator<Item = &'a Range<u64>>, bytes_max: u64) -> usize {
    let largest = ranges.map(|range| range.end - range.start).fold(1, u64::max);
    (bytes_max / largest).clamp(*READS.start(), *READS.end()) as usize
}

/// Runs `work` off the runtime.
pub(super) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, CompactError> {
    blocking(work).await.map_err(CompactError::from_blocking)
}

#[cfg(test)]
mod tests {
    use skald_blob::MemoryStore;
    use skald_segment::SectionSpan;

    use super::*;
    use crate::tests::window_filters::section;

    #[tokio::test]
    async fn runs_and_parts_of_any_size_give_the_same_bytes() {
        let store: Arc<dyn BlobStore> = Arc::new(MemoryStore::new());
        let mut entries = Vec::new();
        for number in 0..5 {
            entries.push(section(&*store, number).await);
        }
        let sections = entries.iter().map(|entry| (SectionSpan::of(&entry.object, &entry.section).id, entry)).collect();
        let mut contents = Vec::new();
        for (sizes, is_divided) in [(SIZES, false), (Sizes { run_bytes: 1, part_bytes: 300 }, true)] {
            let mut build = Build {
                store: &store,
                folder: "f/",
                sections: &sections,
                sizes,
                runs: Vec::new(),
                spilled: Vec::new(),
            };
            let unit = build.write().await.unwrap();
            assert_eq!((build.spilled.len() > 1, unit.part_sizes().len() > 1), (is_divided, is_divided));
            let mut content = Vec::new();
            for (part, name) in (0..).zip(unit.part_names()) {
                let bytes = store.get(&format!("f/{name}")).await.unwrap();
                unit.verify_part(part, &bytes).unwrap();
                content.extend_from_slice(&bytes);
            }
            contents.push(content);
        }
        assert_eq!(contents[0], contents[1]);
    }
}
