//! Adoption: a flushed, merged or moved section joins a run as it is, if encoding its rows again would neither drop nor add anything.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use futures::future::{try_join, try_join_all};
use skald_copies::Overlaps;
use skald_model::SegmentFormat;
use skald_retention::{Retention, Visible};
use skald_runtime::blocking;
use skald_segment::{LabelFilter, Level, PACK_BYTES, SectionEntry, SectionIndex, verify_checksums};

use super::{
    copies::Indexed,
    group::{Copying, Group, Input, TargetRun},
    pack::{Packs, StoredSection},
    pages::INPUT_READS_MAX,
    reader::Reader,
};
use crate::{background, error::CompactError};

/// Bytes of the sections that are fetched at a time, unless one is larger.
const FETCHED_BYTES_MAX: u64 = 32 << 20;

/// A pack closes only after the slice that fills it, so the section of a merge may exceed [`PACK_BYTES`].
const MERGED_BYTES_MAX: u64 = PACK_BYTES + PACK_BYTES / 3;

/// A query for one stream opens every copied section. So a merge copies only a section that has at least one part in this
/// many of its streams' lines, however many earlier merges the window had.
const SHARE_DIVISOR: u64 = 8;

/// Returns the positions of the inputs that can be adopted if they have no copies in their own streams. A section is copied
/// whole, so a merge encodes one of more than `held_bytes_max` instead, slice by slice.
pub(super) fn candidates(
    group: &Group,
    indexes: &[Arc<SectionIndex>],
    packs: &Packs,
    retention: &Retention,
    visible: &Visible,
    variants: &Overlaps,
    held_bytes_max: u64,
) -> BTreeSet<usize> {
    let variant_times = variants.times();
    let mut candidates = BTreeSet::new();
    for (position, (Input { section, skipped_pages, .. }, index)) in group.inputs.iter().zip(indexes).enumerate() {
        let (is_complete, bytes_max) = match &group.copying {
            Copying::Nothing => continue,
            Copying::Flushed => (section.level == Level::FLUSHED && packs.is_flushed_alike(index), PACK_BYTES),
            Copying::Merged { large, .. } => {
                (large.contains(&position) && packs.is_compacted_alike(index), MERGED_BYTES_MAX.min(held_bytes_max))
            }
            Copying::Encoded => (!index.is_as_flushed() && index.format() == SegmentFormat::NEWEST, PACK_BYTES),
        };
        if is_complete
            && section.stored_bytes <= bytes_max
            && skipped_pages.is_empty()
            && index.streams().iter().all(|stream| visible.hiding(&stream.labels(), stream.times()).is_empty())
            && has_one_class(index, retention)
            && !variant_times.overlaps(section.times())
            && group.existing.iter().chain(&group.imported).all(|other| section.is_disjoint_from(&other.section))
        {
            candidates.insert(position);
        }
    }
    candidates
}

/// Returns whether all streams have the same retention periods, so that the section can expire as a whole.
fn has_one_class(index: &SectionIndex, retention: &Retention) -> bool {
    let streams = || index.streams().iter().map(|stream| stream.labels()).collect();
    retention.has_one_class() || retention.classes(streams(), |labels| labels).len() <= 1
}

/// Returns the `candidates` of a merge that have a large share of the lines that their streams have in all inputs.
///
/// Each copy repeats its streams, and a day with too many in its indexes is never joined. So the copies and the encoded
/// rest together stay within `weight_max`.
fn worth_copying(all: &Indexed, mut candidates: BTreeSet<usize>, weight_max: u64) -> BTreeSet<usize> {
    let Indexed { inputs, indexes } = all;
    let mut totals: HashMap<u64, u64> = HashMap::new();
    for stream in indexes.iter().flat_map(|index| index.streams().iter()) {
        *totals.entry(stream.labels().hash64()).or_default() += stream.raw_bytes;
    }
    let mut weight = inputs.iter().map(|input| input.section.index_weight()).fold(totals.len() as u64, u64::max);
    candidates.retain(|&position| {
        let streams = indexes[position].streams();
        let own: u64 = streams.iter().map(|stream| stream.raw_bytes).sum();
        let all: u64 = streams.iter().map(|stream| totals[&stream.labels().hash64()]).sum();
        if own < all / SHARE_DIVISOR {
            return false;
        }
        weight = weight.saturating_add(inputs[position].section.index_weight());
        weight <= weight_max
    });
    candidates
}

/// Copies those `candidates` among the inputs of `group` into `run` that are intact and have no copies. Returns
/// the other inputs.
pub(super) async fn adopt(
    reader: &Reader,
    group: &Group,
    indexes: Vec<Arc<SectionIndex>>,
    mut candidates: BTreeSet<usize>,
    run: TargetRun,
    held_bytes_max: u64,
    packs: &mut Packs,
) -> Result<Indexed, CompactError> {
    let all = Indexed { inputs: group.inputs.clone(), indexes };
    if let Copying::Merged { weight_max, .. } = group.copying
        && !candidates.is_empty()
    {
        let all = all.clone();
        let retained = blocking(move || worth_copying(&all, candidates, weight_max));
        candidates = retained.await.map_err(CompactError::from_blocking)?;
    }
    if candidates.is_empty() {
        return Ok(all);
    }
    let unique = all.without_copies(reader, candidates, all.collisions().await?).await?;
    let mut is_adopted = vec![false; group.inputs.len()];
    let common_sources = group.common_sources();
    for batch in batches(&group.inputs, unique, FETCHED_BYTES_MAX.min(held_bytes_max)) {
        let reads: Vec<_> = batch.iter().map(|&position| read_section(reader, &group.inputs[position])).collect();
        for (section, position) in try_join_all(reads).await?.into_iter().zip(batch) {
            let verified = background::compute(move || verified(section)).await?;
            let Some(mut section) = verified else { continue };
            section.entry =
                SectionEntry { key: group.key.clone(), level: run.level(), run_id: run.run_id, ..section.entry };
            if let Some(sources) = &common_sources {
                section.entry.sources = sources.clone();
            }
            packs.copy(section).await?;
            is_adopted[position] = true;
        }
    }
    let mut others = Indexed::default();
    for ((input, index), is_adopted) in all.inputs.into_iter().zip(all.indexes).zip(is_adopted) {
        if !is_adopted {
            others.push(input, index);
        }
    }
    Ok(others)
}

/// Groups the `positions` of `inputs` that are fetched together.
fn batches(inputs: &[Input], positions: BTreeSet<usize>, bytes_max: u64) -> Vec<Vec<usize>> {
    let mut batches: Vec<Vec<usize>> = Vec::new();
    let mut bytes = 0;
    for position in positions {
        let size = inputs[position].section.stored_bytes;
        bytes += size;
        match batches.last_mut() {
            Some(batch) if bytes <= bytes_max && batch.len() < INPUT_READS_MAX => batch.push(position),
            _ => {
                batches.push(vec![position]);
                bytes = size;
            }
        }
    }
    batches
}

async fn read_section(reader: &Reader, input: &Input) -> Result<StoredSection, CompactError> {
    let entry = input.section.clone();
    let (index, data) =
        try_join(reader.index(&input.object, &entry.index), reader.whole(&input.object, &entry.data)).await?;
    Ok(StoredSection { entry, data, index })
}

/// Returns `None` if the section is damaged: encoding it again then replaces a damaged filter, and reports a damaged page.
fn verified(mut section: StoredSection) -> Option<StoredSection> {
    let index = SectionIndex::decode(&section.entry, &section.index).ok()?;
    verify_checksums(&section.entry, &index, &section.data).ok()?;
    section.entry.labels = LabelFilter::of(index.streams().iter().map(|stream| stream.labels()));
    Some(section)
}
