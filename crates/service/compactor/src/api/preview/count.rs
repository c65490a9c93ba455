//! Counts the rows of sections that retention keeps, with the filter of queries and compactions.
//!
//! The index decides for most streams. Where a period ends within a stream, or a rule tests its rows, their timestamps and
//! the tested metadata are read. Lines never are.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use skald_blob::BlobStore;
use skald_catalog::Entry;
use skald_memory::Memory;
use skald_model::{Rows, TimeSet, Timestamp};
use skald_retention::Visible;
use skald_segment::{Columns, LineSelection, MetadataSelection, PageRead, SectionIndex, plan_streams};
use tokio::sync::Semaphore;

use crate::{
    background,
    error::CompactError,
    indexes::{indexes_at_once, unless_unreadable},
    rewrite::{Input, LONE_ALLOWANCE, PAGES_AT_ONCE, Reader, add_rows, fetch_pages, read_index},
};

/// Sections whose pages are read at a time.
const PAGE_READS_MAX: usize = 4;

/// The rows of a section that stay.
#[derive(Clone, Copy, Debug)]
pub(super) struct Kept {
    pub(super) rows: u64,
    pub(super) oldest: Timestamp,
}

impl Kept {
    pub(super) const NONE: Self = Self { rows: 0, oldest: Timestamp::MAX };

    pub(super) fn all_of(entry: &Entry) -> Self {
        Self { rows: entry.section.rows, oldest: entry.section.tmin }
    }

    fn add(&mut self, rows: u64, oldest: Timestamp) {
        *self = Self { rows: self.rows + rows, oldest: self.oldest.min(oldest) };
    }
}

/// Returns the rows of each section that its filter keeps, or `None` for a section that is missing or damaged.
pub(super) async fn kept(
    store: &Arc<dyn BlobStore>,
    memory: &Memory,
    sections: &[(&Entry, Arc<Visible>)],
) -> Result<Vec<Option<Kept>>, CompactError> {
    let (reader, page_reads) = (Reader::direct(store.clone()).reserving(memory), Semaphore::new(PAGE_READS_MAX));
    let at_once = indexes_at_once(sections.iter().map(|(entry, _)| &entry.section));
    let counts = stream::iter(0..sections.len()).map(|at| {
        let ((entry, visible), reader, page_reads) = (&sections[at], &reader, &page_reads);
        async move { unless_unreadable(in_section(reader, page_reads, entry, visible).await) }
    });
    counts.buffered(at_once).try_collect().await
}

async fn in_section(
    reader: &Reader,
    page_reads: &Semaphore,
    entry: &Entry,
    visible: &Arc<Visible>,
) -> Result<Kept, CompactError> {
    // The pages refer to the index, whose memory is reserved for as long as it is held here.
    let index = read_index(reader, &entry.object, &entry.section).await?;
    let (planned, filter, since) = (index.clone(), visible.clone(), entry.section.tmin);
    let (mut kept, pages) = background::compute(move || in_index(&planned, &filter, since)).await?;
    if pages.is_empty() {
        return Ok(kept);
    }
    let _turn = page_reads.acquire().await;
    let input = Input::from(entry.clone());
    for pages in pages.chunks(PAGES_AT_ONCE) {
        let _claim = reader.claim(LONE_ALLOWANCE.max(2 * pages.iter().map(PageRead::bytes).sum::<u64>())).await;
        let (fetched, visible) = (fetch_pages(reader, &input, pages.to_vec()).await?, visible.clone());
        kept = add_rows(fetched, kept, move |kept, rows| in_rows(kept, rows, &visible)).await?;
    }
    Ok(kept)
}

/// Returns the rows of the streams that stay whole, and the pages of those that may stay in part. No row is before `since`.
fn in_index(index: &SectionIndex, visible: &Visible, since: Timestamp) -> (Kept, Vec<PageRead>) {
    let mut kept = Kept::NONE;
    let asked = index.streams().all().filter(|number| {
        let stream = index.streams().get(number);
        let hiding = visible.hiding(&stream.labels(), stream.times());
        if hiding.is_empty() {
            kept.add(stream.rows, stream.tmin);
        }
        !hiding.is_empty() && !hiding.expired.contains(stream.times())
    });
    let times = (since.max(visible.earliest()), Timestamp::MAX);
    let metadata = MetadataSelection::Keys(visible.retention_keys(times).map(str::to_owned).collect());
    let columns = Columns { lines: LineSelection::None, metadata, arrivals: false };
    (kept, plan_streams(index, &asked, &TimeSet::from(times), &columns).pages)
}

fn in_rows(kept: &mut Kept, rows: &Rows, visible: &Visible) {
    for (row, has_expired) in visible.expired(rows).into_iter().enumerate() {
        if !has_expired {
            kept.add(1, Timestamp(rows.timestamps[row]));
        }
    }
}
