//! Reads the rows of a backed-up section that may return: those that are selected, not deleted and not expired.

use std::{convert::Infallible, fmt::Display, ops::Range};

use bytes::Bytes;
use skald_catalog::DeleteRequest;
use skald_copies::{Origin, Search};
use skald_import::ImportError;
use skald_model::{Rows, TimeRange, Timestamp};
use skald_retention::{Deletion, Retention, Visible};
use skald_segment::{Columns, Level, PageRead, SectionEntry, SectionIndex, SegmentError, plan_read};

use super::selection::LineCounts;
use crate::error::Result;

/// Decoded rows that are compared with the cluster's at a time.
const BATCH_BYTES: usize = 16 << 20;

/// A section that is being read. All methods take CPU time.
pub(super) struct SectionReader {
    object: Bytes,
    pages: std::vec::IntoIter<PageRead>,
    /// The index of a flushed section, which may hold a line and its retry under different labels.
    unfolded: Option<SectionIndex>,
    requests: Vec<DeleteRequest>,
    undeleted: Visible,
    retained: Visible,
    pub(super) lines: LineCounts,
    /// The last part that could not be decoded and was skipped.
    pub(super) damage: Option<SegmentError>,
}

impl SectionReader {
    /// Plans the read of the rows in `from..to`. `requests` are those of the section's tenant.
    pub(super) fn open(
        object: Bytes,
        section: &SectionEntry,
        (from, to): TimeRange,
        requests: Vec<DeleteRequest>,
        retained: Visible,
    ) -> Result<Self> {
        let mut deletions = Vec::new();
        for request in &requests {
            let deletion = Deletion::new(&request.query, request.from, request.through).map_err(inapplicable)?;
            deletions.push(deletion.arrived_by(request.arrived_by()));
        }
        let undeleted = Visible::new(Retention::forever(), Timestamp(0), deletions);
        let index = SectionIndex::decode(section, &part(&object, &section.index));
        let (pages, damage) = match &index {
            Ok(index) => (plan_read(index, &|_| true, from, to, &Columns::ALL).pages, None),
            Err(damage) => (Vec::new(), Some(damage.clone())),
        };
        Ok(Self {
            object,
            pages: pages.into_iter(),
            unfolded: if section.level == Level::FLUSHED { index.ok() } else { None },
            requests,
            undeleted,
            retained,
            lines: LineCounts::default(),
            damage,
        })
    }

    pub(super) fn has_more(&self) -> bool {
        self.pages.len() > 0
    }

    pub(super) fn next_batch(&mut self) -> Result<Vec<Rows>> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while bytes < BATCH_BYTES
            && let Some(page) = self.pages.next()
        {
            let parts: Vec<_> = page.ranges.iter().map(|range| part(&self.object, range)).collect();
            match page.decode(&parts) {
                Ok(rows) => {
                    bytes += rows.heap_bytes();
                    let rows = keep(&mut self.undeleted, rows, &mut self.lines.deleted)?;
                    batch.push(keep(&mut self.retained, rows, &mut self.lines.expired)?);
                }
                Err(damage) => self.damage = Some(damage),
            }
        }
        batch.retain(|rows| !rows.is_empty());
        Ok(self.without_retries(batch))
    }

    /// Keeps one row of a line and its retries, as a fold would.
    fn without_retries(&self, batch: Vec<Rows>) -> Vec<Rows> {
        let Some(index) = &self.unfolded else { return batch };
        let mut search = Search::new(&Origin::Same, batch).open(index);
        while let Some(ranges) = search.ranges() {
            let parts: Vec<_> = ranges.iter().map(|range| part(&self.object, range)).collect();
            // A damaged page is reported when its own rows are read.
            let Ok(next) =
                search.read(&parts, |page, bytes| Ok::<_, Infallible>(page.decode(bytes).unwrap_or_default()));
            search = next;
        }
        search.finish().0
    }

    /// The requests that have kept rows out.
    pub(super) fn applied_requests(&self) -> impl Iterator<Item = &DeleteRequest> {
        let all = self.requests.iter().zip(self.undeleted.deletions());
        all.filter(|(_, deletion)| deletion.marked() > 0).map(|(request, _)| request)
    }
}

fn keep(visible: &mut Visible, rows: Rows, dropped: &mut u64) -> Result<Rows> {
    let before = rows.len();
    let kept = visible.keep(rows).map_err(inapplicable)?;
    *dropped += (before - kept.len()) as u64;
    Ok(kept)
}

/// The bytes in `range`. Empty if the object is cut short, which decoding then reports.
fn part(object: &Bytes, range: &Range<u64>) -> Bytes {
    object.get(range.start as usize..range.end as usize).map(|part| object.slice_ref(part)).unwrap_or_default()
}

fn inapplicable(error: impl Display) -> ImportError {
    ImportError::Deletes(error.to_string())
}
