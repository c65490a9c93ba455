//! Counts the rows of sections that retention keeps, with the filter of queries and compactions.
//!
//! The index decides for most streams. Where a period ends within a stream, or a rule tests its rows, their timestamps and
//! the tested metadata are read. Lines never are.

use std::{collections::HashMap, sync::Arc};

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use skald_blob::BlobStore;
use skald_catalog::{Entry, EntryKey};
use skald_memory::Memory;
use skald_model::{Rows, TimeSet, Timestamp};
use skald_retention::{Retention, Visible};
use skald_segment::{Columns, LineSelection, MetadataSelection, PageRead, SectionIndex, plan_streams};
use tokio::sync::Semaphore;

use crate::{
    background,
    error::CompactError,
    indexes::{indexes_at_once, unless_unreadable},
    rewrite::{Input, LONE_ALLOWANCE, PAGES_AT_ONCE, Reader, add_rows, fetch_pages, read_index},
    rules::{Fate, fate, keeps_all},
};

/// Sections whose pages are read at a time.
const PAGE_READS_MAX: usize = 4;

/// Limit on the remembered counts, of about 200 bytes each. Beyond it, all are forgotten.
const COUNTS_MAX: usize = 200_000;

/// Sections that are counted before their counts are remembered.
const SECTIONS_AT_ONCE: usize = 256;

/// A section, the fingerprint of the rules, and either the periods that have passed it or, if one ends within it, the time.
type CountKey = (EntryKey, u64, Result<u64, Timestamp>);

/// Counts for the jobs, which ask about the same sections again and again. Clones share what they remember.
#[derive(Clone)]
pub(crate) struct KeptRows {
    store: Arc<dyn BlobStore>,
    memory: Memory,
    known: Arc<Mutex<HashMap<CountKey, u64>>>,
}

impl KeptRows {
    pub(crate) fn new(store: Arc<dyn BlobStore>, memory: Memory) -> Self {
        Self { store, memory, known: Arc::default() }
    }

    /// Returns the rows of each of the `entries` that `retention` keeps at `time`. An unreadable section keeps all.
    pub(crate) async fn count(
        &self,
        entries: &[&Entry],
        retention: &Retention,
        time: Timestamp,
    ) -> Result<Vec<u64>, CompactError> {
        let key = |entry: &Entry| {
            let passed = retention.cut(entry.section.tmin, entry.section.tmax.next(), time);
            (entry.key(), retention.fingerprint(), passed.ok_or(time))
        };
        let known = |entry: &&Entry| match fate(entry, retention, time) {
            Fate::Expired => Some(0),
            _ if keeps_all(entry, retention, time) => Some(entry.section.rows),
            _ => self.known.lock().get(&key(entry)).copied(),
        };
        let visible = Arc::new(Visible::new(retention.clone(), time, Vec::new()));
        let mut all = Vec::with_capacity(entries.len());
        for entries in entries.chunks(SECTIONS_AT_ONCE) {
            let mut counts: Vec<Option<u64>> = entries.iter().map(known).collect();
            let unknown: Vec<usize> = (0..entries.len()).filter(|&at| counts[at].is_none()).collect();
            let asked: Vec<_> = unknown.iter().map(|&at| (entries[at], visible.clone())).collect();
            let found = kept(&self.store, &self.memory, &asked).await?;
            let mut known = self.known.lock();
            if known.len() > COUNTS_MAX {
                known.clear();
            }
            for (at, found) in unknown.into_iter().zip(found) {
                counts[at] = found.map(|kept| kept.rows);
                known.extend(counts[at].map(|rows| (key(entries[at]), rows)));
            }
            all.extend(counts.into_iter().zip(entries).map(|(rows, entry)| rows.unwrap_or(entry.section.rows)));
        }
        Ok(all)
    }
}

/// The rows of a section that stay.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kept {
    pub(crate) rows: u64,
    pub(crate) oldest: Timestamp,
}

impl Kept {
    pub(crate) const NONE: Self = Self { rows: 0, oldest: Timestamp::MAX };

    pub(crate) fn all_of(entry: &Entry) -> Self {
        Self { rows: entry.section.rows, oldest: entry.section.tmin }
    }

    fn add(&mut self, rows: u64, oldest: Timestamp) {
        *self = Self { rows: self.rows + rows, oldest: self.oldest.min(oldest) };
    }
}

/// Returns the rows of each section that its filter keeps, or `None` for a section that is missing or damaged.
pub(crate) async fn kept(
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
