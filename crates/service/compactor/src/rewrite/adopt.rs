//! Adoption: a flushed or moved section joins a run as it is, if encoding its rows again would neither drop nor add anything.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::{try_join, try_join_all};
use skald_copies::Overlaps;
use skald_model::SegmentFormat;
use skald_retention::{Retention, Visible};
use skald_segment::{LabelFilter, Level, PACK_BYTES, SectionEntry, SectionIndex, is_worth_adopting, verify_checksums};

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

/// Returns whether the entries allow `input` to be adopted. A flush has a section for each retention class, so its sections
/// among `all` count together.
fn is_of_large_flush(input: &Input, all: &[Input]) -> bool {
    let section = &input.section;
    let siblings = all.iter().filter(|other| other.object == input.object && other.section.key == section.key);
    let sum = |size: fn(&SectionEntry) -> u64| siblings.clone().map(|other| size(&other.section)).sum();
    section.level == Level::FLUSHED
        && (is_worth_adopting(section.raw_bytes, section.streams)
            || is_worth_adopting(sum(|it| it.raw_bytes), sum(|it| it.streams)))
}

/// Returns the positions of the inputs that can be adopted if they have no copies in their own streams.
pub(super) fn candidates(
    group: &Group,
    indexes: &[Arc<SectionIndex>],
    packs: &Packs,
    retention: &Retention,
    visible: &Visible,
    variants: &Overlaps,
) -> BTreeSet<usize> {
    let variant_times = variants.times();
    let mut candidates = BTreeSet::new();
    for (position, (input @ Input { section, skipped_pages, .. }, index)) in
        group.inputs.iter().zip(indexes).enumerate()
    {
        let is_complete = match group.copying {
            Copying::Nothing => false,
            Copying::LargeFlushes => is_of_large_flush(input, &group.inputs) && packs.would_encode_like(index),
            Copying::Encoded => !index.is_as_flushed() && index.format() == SegmentFormat::NEWEST,
        };
        if is_complete
            && section.stored_bytes <= PACK_BYTES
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
    retention.uniform().is_some() || retention.classes(streams(), |labels| labels).len() <= 1
}

/// Copies those `candidates` among the inputs of `group` into `run` that are intact and have no copies. Returns
/// the other inputs.
pub(super) async fn adopt(
    reader: &Reader,
    group: &Group,
    indexes: Vec<Arc<SectionIndex>>,
    candidates: BTreeSet<usize>,
    run: TargetRun,
    packs: &mut Packs,
) -> Result<Indexed, CompactError> {
    let all = Indexed { inputs: group.inputs.clone(), indexes };
    if candidates.is_empty() {
        return Ok(all);
    }
    let unique = all.without_copies(reader, candidates, all.collisions().await?).await?;
    let mut is_adopted = vec![false; group.inputs.len()];
    for batch in batches(&group.inputs, unique) {
        let reads: Vec<_> = batch.iter().map(|&position| read_section(reader, &group.inputs[position])).collect();
        for (section, position) in try_join_all(reads).await?.into_iter().zip(batch) {
            let verified = background::compute(move || verified(section)).await?;
            let Some(mut section) = verified else { continue };
            section.entry =
                SectionEntry { key: group.key.clone(), level: run.level(), run_id: run.run_id, ..section.entry };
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
fn batches(inputs: &[Input], positions: BTreeSet<usize>) -> Vec<Vec<usize>> {
    let mut batches: Vec<Vec<usize>> = Vec::new();
    let mut bytes = 0;
    for position in positions {
        let size = inputs[position].section.stored_bytes;
        bytes += size;
        match batches.last_mut() {
            Some(batch) if bytes <= FETCHED_BYTES_MAX && batch.len() < INPUT_READS_MAX => batch.push(position),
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
