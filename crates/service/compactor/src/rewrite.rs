//! Sections in, pack objects out: what folds and merges have in common. Sees no roots and commits nothing.
//!
//! Memory: the compressed pages of one slice, one decoded page per input, what is read ahead, and, where
//! there is no disk for it, one pack. Late rows are decoded whole, a slice at a time.

pub(crate) mod damage;
pub(crate) mod late;
pub(crate) mod pack;
pub(crate) mod reader;
pub(crate) mod slices;
pub(crate) mod spool;

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use skald_blob::BlobStore;
use skald_catalog::Entry;
use skald_model::{CommitVector, Rows, TenantId, TimeSet, Timestamp};
use skald_retention::{Keep, Retention, Visible};
use skald_segment::{
    Columns, Level, PageRead, RowSource, SectionEntry, SectionIndex, SectionKey, SegmentError, merge, plan_streams,
};

use crate::{
    error::CompactError,
    heavy::heavy,
    rewrite::damage::Damage,
    rewrite::pack::{PackWriter, Packs, Section},
    rewrite::reader::Reader,
    rewrite::slices::{Slice, StreamSize},
    rules::{Removed, Rules, class},
};

/// Lines and metadata that are merged at once, all copies counted: a few dozen pages.
const SLICE_RAW_BYTES: u64 = 64 << 20;

/// Inputs read at once: hides the latency of a bucket.
const INPUT_READS_MAX: usize = 8;

/// One section to read.
#[derive(Clone, Debug)]
pub(crate) struct Input {
    /// Key of its object.
    pub(crate) object: Arc<str>,
    /// What it holds.
    pub(crate) section: SectionEntry,
}

impl From<Entry> for Input {
    fn from(entry: Entry) -> Self {
        Self { object: entry.object, section: entry.section }
    }
}

/// Sections of one tenant that become part of one run of one window.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    /// Whose, and the window of the result.
    pub(crate) key: SectionKey,
    pub(crate) inputs: Vec<Input>,
    /// The run that the result becomes part of; `None`: one of its own.
    pub(crate) joins: Option<Joins>,
    /// Sections of that run whose rows the inputs may repeat: such rows are dropped.
    pub(crate) held: Vec<Input>,
}

/// A run that others join.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Joins {
    pub(crate) run_id: u128,
    /// The rows came after the run was made.
    pub(crate) late: bool,
}

/// Counts of rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RowCounts {
    /// Read.
    pub(crate) read: u64,
    /// Dropped as copies.
    pub(crate) duplicates: u64,
    /// Dropped because they had expired or were deleted by request.
    pub(crate) forgotten: u64,
}

/// What became of a job's groups.
pub(crate) struct Rewritten {
    /// The sections made.
    pub(crate) entries: Vec<Entry>,
    /// Bytes of the objects that hold them.
    pub(crate) bytes: u64,
    pub(crate) rows: RowCounts,
    /// What delete requests removed.
    pub(crate) removed: Removed,
}

/// Merges each group into sections of `packs`: one for each time that rows are kept for, more where a
/// pack was full in between.
pub(crate) async fn rewrite(
    store: &Arc<dyn BlobStore>,
    groups: Vec<Group>,
    rules: &Rules,
    damage: Damage,
    mut packs: Packs,
) -> Result<Rewritten, CompactError> {
    let inputs = groups.iter().flat_map(|group| group.inputs.iter().chain(&group.held));
    let places = inputs.map(|i| (&i.object, &i.section.data, &i.section.index));
    let reader = Reader::new(store.clone(), damage, places);
    let (mut rows, mut removed) = (RowCounts::default(), Removed::default());
    let mut retentions: HashMap<TenantId, Retention> = HashMap::new();
    for group in groups {
        let tenant = &group.key.tenant;
        let retention = retentions.entry(tenant.clone()).or_insert_with(|| rules.retention(tenant));
        let times = time_range_of(&group.inputs);
        let (visible, numbers) = rules.visible(tenant, retention, times)?;
        let visible = rewrite_group(&reader, &group, retention, visible, &mut packs, &mut rows).await?;
        for (number, deletion) in numbers.into_iter().zip(visible.deletions()) {
            removed.add(number, group.inputs.len() as u64, deletion.marked());
        }
    }
    let (mut entries, bytes) = packs.finish().await?;
    for entry in &mut entries {
        // All streams of a section are kept for one time, so the first one speaks for them.
        let retention = retentions.get(entry.tenant());
        entry.keep = retention.map(|retention| class(retention, retention.of(&entry.section.first)));
        entry.deletes = rules.applied(entry.tenant());
    }
    Ok(Rewritten { entries, bytes, rows, removed })
}

async fn rewrite_group(
    reader: &Reader,
    group: &Group,
    retention: &Retention,
    mut visible: Visible,
    packs: &mut Packs,
    rows: &mut RowCounts,
) -> Result<Visible, CompactError> {
    let (inputs, indexes) = read_indexes(reader, &group.inputs).await?;
    let mut sources = CommitVector::new();
    group.inputs.iter().for_each(|input| sources.merge(&input.section.sources));
    // Its own even where a job makes several runs of one window: these may hold copies of one another.
    let run_id = group.joins.map_or_else(|| packs.new_run(), |joins| joins.run_id);
    let classes = by_class(retention, slices::sizes(&indexes));
    for streams in &classes {
        let section = Section {
            key: group.key.clone(),
            level: if group.joins.is_some_and(|joins| joins.late) { Level::LATE } else { Level::FOLDED },
            run_id,
            sources: sources.clone(),
        };
        packs.begin(section).await?;
        // The streams of other classes lie between these.
        let apart = (classes.len() > 1).then_some(&streams[..]);
        for slice in slices::cut(streams, SLICE_RAW_BYTES) {
            let parts = inputs.iter().zip(&indexes);
            let reads: Vec<_> = parts.map(|(input, index)| read_pages(reader, input, index, &slice, apart)).collect();
            let pages: Vec<PagesSource> = stream::iter(reads).buffered(INPUT_READS_MAX).try_collect().await?;
            let writer = packs.take()?;
            let (writer, counts, shown) = if !group.held.is_empty() {
                let (late, counts, shown) = heavy(move || collect(pages, visible)).await??;
                let held = late::find(reader, &group.held, &late).await?;
                let add = move || add_late(late, &held, writer, counts);
                let (writer, counts) = heavy(add).await??;
                (writer, counts, shown)
            } else {
                heavy(move || merge_into(pages, visible, writer)).await??
            };
            visible = shown;
            rows.read += counts.read;
            rows.duplicates += counts.duplicates;
            rows.forgotten += counts.forgotten;
            packs.put_back(writer).await?;
        }
    }
    Ok(visible)
}

/// Earliest and latest timestamp of these sections.
fn time_range_of(inputs: &[Input]) -> (Timestamp, Timestamp) {
    let from = inputs.iter().map(|input| input.section.tmin).min().unwrap_or_default();
    (from, inputs.iter().map(|input| input.section.tmax).max().unwrap_or_default())
}

/// The streams, apart by how long they are kept.
fn by_class(retention: &Retention, streams: Vec<StreamSize>) -> Vec<Vec<StreamSize>> {
    if retention.uniform().is_some() {
        return vec![streams];
    }
    let mut classes: BTreeMap<Keep, Vec<StreamSize>> = BTreeMap::new();
    for size in streams {
        classes.entry(retention.of(&size.labels)).or_default().push(size);
    }
    classes.into_values().collect()
}

/// Those of `inputs` whose indexes can be read, and these.
pub(crate) async fn read_indexes<'a>(
    reader: &Reader,
    inputs: &'a [Input],
) -> Result<(Vec<&'a Input>, Vec<SectionIndex>), CompactError> {
    let read = |input: &Input| {
        let input = input.clone();
        async move {
            let bytes = reader.index(&input.object, &input.section.index).await?;
            let index = SectionIndex::decode(&input.section, &bytes);
            let ranges = std::slice::from_ref(&input.section.index);
            reader.damage.part(&input.object, ranges, index).map_err(CompactError::damaged(&input.object))
        }
    };
    let reads: Vec<_> = inputs.iter().map(read).collect();
    let indexes: Vec<_> = stream::iter(reads).buffered(INPUT_READS_MAX).try_collect().await?;
    Ok(inputs.iter().zip(indexes).filter_map(|(input, index)| Some((input, index?))).unzip())
}

/// The rows of `slice` in one input; with `only`, of these streams.
async fn read_pages(
    reader: &Reader,
    input: &Input,
    index: &SectionIndex,
    slice: &Slice,
    only: Option<&[StreamSize]>,
) -> Result<PagesSource, CompactError> {
    let mut wanted = vec![false; index.streams().len()];
    let mine = slice.range_in(index.streams(), |stream| &stream.labels);
    for (wanted, stream) in wanted[mine.clone()].iter_mut().zip(&index.streams()[mine]) {
        *wanted = only.is_none_or(|only| only.binary_search_by(|size| size.labels.cmp(&stream.labels)).is_ok());
    }
    let times = TimeSet::union([(slice.from, slice.to)]);
    let pages = plan_streams(index, &wanted, &times, &Columns::ALL).pages;
    let ranges: Vec<_> = pages.iter().flat_map(|page| page.ranges.iter().cloned()).collect();
    let mut fetched = reader.pages(&input.object, &ranges).await?.into_iter();
    let pages: Vec<_> = pages
        .into_iter()
        .map(|page| {
            let bytes: Vec<Bytes> = fetched.by_ref().take(page.ranges.len()).collect();
            (page, bytes)
        })
        .collect();
    Ok(PagesSource { object: input.object.clone(), damage: reader.damage.clone(), pages: pages.into_iter() })
}

/// The rows of one input's pages, decoded one page at a time.
struct PagesSource {
    object: Arc<str>,
    damage: Damage,
    pages: std::vec::IntoIter<(PageRead, Vec<Bytes>)>,
}

impl RowSource for PagesSource {
    type Error = (Arc<str>, SegmentError);

    fn next(&mut self) -> Result<Option<Rows>, Self::Error> {
        for (page, bytes) in self.pages.by_ref() {
            let rows = self.damage.part(&self.object, &page.ranges, page.decode(&bytes));
            if let Some(rows) = rows.map_err(|source| (self.object.clone(), source))? {
                return Ok(Some(rows));
            }
        }
        Ok(None)
    }
}

/// Merges `sources` and gives what is kept to `each`.
fn merge_kept(
    sources: Vec<PagesSource>,
    visible: &mut Visible,
    mut each: impl FnMut(Rows) -> Result<(), CompactError>,
) -> Result<RowCounts, CompactError> {
    let mut merge = merge(sources);
    let mut forgotten = 0;
    let damaged = |(object, source): (Arc<str>, SegmentError)| CompactError::damaged(&object)(source);
    while let Some(rows) = merge.next().map_err(damaged)? {
        let before = rows.len();
        let kept = visible.keep(rows)?;
        forgotten += (before - kept.len()) as u64;
        each(kept)?;
    }
    let stats = merge.stats();
    Ok(RowCounts { read: stats.rows_in, duplicates: stats.duplicates, forgotten })
}

fn merge_into(
    sources: Vec<PagesSource>,
    mut visible: Visible,
    mut writer: PackWriter,
) -> Result<(PackWriter, RowCounts, Visible), CompactError> {
    let counts = merge_kept(sources, &mut visible, |rows| Ok(writer.push(&rows)?))?;
    Ok((writer, counts, visible))
}

fn collect(sources: Vec<PagesSource>, mut visible: Visible) -> Result<(Vec<Rows>, RowCounts, Visible), CompactError> {
    let mut late = Vec::new();
    let counts = merge_kept(sources, &mut visible, |rows| {
        late.push(rows);
        Ok(())
    })?;
    Ok((late, counts, visible))
}

/// Writes the rows of `late` that are not `held`.
fn add_late(
    late: Vec<Rows>,
    held: &late::Held,
    mut writer: PackWriter,
    mut counts: RowCounts,
) -> Result<(PackWriter, RowCounts), CompactError> {
    for rows in late {
        let before = rows.len();
        let new = held.without(rows);
        counts.duplicates += (before - new.len()) as u64;
        writer.push(&new)?;
    }
    Ok((writer, counts))
}

/// Bounds of time of `rows`; an empty one without rows.
pub(crate) fn time_range(rows: &[Rows]) -> Option<(Timestamp, Timestamp)> {
    rows.iter().filter_map(Rows::time_range).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))
}
