//! Merges the rows of one slice, dropping duplicates and expired or deleted rows. CPU-bound.

use std::sync::Arc;

use skald_model::Rows;
use skald_retention::Visible;
use skald_segment::{RowSource, SegmentError, merge};

use super::{pack::PackWriter, pages::PagesSource};
use crate::error::CompactError;

/// Counts of rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RowCounts {
    /// Rows read.
    pub(crate) read: u64,
    /// Rows in adopted sections. They also count as read.
    pub(crate) adopted: u64,
    /// Rows dropped as duplicates.
    pub(crate) duplicates: u64,
    /// Rows dropped because they had expired or were deleted by request.
    pub(crate) dropped: u64,
}

impl RowCounts {
    pub(super) fn add(&mut self, other: Self) {
        self.read += other.read;
        self.adopted += other.adopted;
        self.duplicates += other.duplicates;
        self.dropped += other.dropped;
    }
}

/// Reports the work on `rows`, so that the job pauses if it is the turn of a query.
fn give_way(rows: &Rows) {
    skald_job::spend(rows.raw_bytes() as usize);
}

/// Merges `sources` and passes the rows that remain visible to `each`.
fn merge_kept(
    sources: Vec<PagesSource>,
    visible: &mut Visible,
    mut each: impl FnMut(Rows) -> Result<(), CompactError>,
) -> Result<RowCounts, CompactError> {
    let mut merge = merge(sources);
    let mut dropped = 0;
    let damaged = |(object, source): (Arc<str>, SegmentError)| CompactError::damaged(&object)(source);
    while let Some(rows) = merge.next().map_err(damaged)? {
        give_way(&rows);
        let before = rows.len();
        let kept = visible.keep(rows)?;
        dropped += (before - kept.len()) as u64;
        each(kept)?;
    }
    let stats = merge.stats();
    Ok(RowCounts { read: stats.rows_in, adopted: 0, duplicates: stats.duplicates, dropped })
}

/// Merges `sources` into the open section of `writer`.
pub(super) fn merge_into(
    sources: Vec<PagesSource>,
    mut visible: Visible,
    mut writer: PackWriter,
) -> Result<(PackWriter, RowCounts, Visible), CompactError> {
    let counts = merge_kept(sources, &mut visible, |rows| Ok(writer.push(&rows)?))?;
    Ok((writer, counts, visible))
}

/// Merges `sources` into memory.
pub(super) fn merge_to_vec(
    sources: Vec<PagesSource>,
    mut visible: Visible,
) -> Result<(Vec<Rows>, RowCounts, Visible), CompactError> {
    let mut merged = Vec::new();
    let counts = merge_kept(sources, &mut visible, |rows| {
        merged.push(rows);
        Ok(())
    })?;
    Ok((merged, counts, visible))
}

/// Writes `new`, the part of a merge's rows that is not stored elsewhere. The others count as duplicates.
pub(super) fn write_new(
    new: &[Rows],
    mut writer: PackWriter,
    counts: RowCounts,
) -> Result<(PackWriter, RowCounts), CompactError> {
    new.iter().inspect(|rows| give_way(rows)).try_for_each(|rows| writer.push(rows))?;
    let written: u64 = new.iter().map(|rows| rows.len() as u64).sum();
    Ok((writer, RowCounts { duplicates: counts.read - counts.dropped - written, ..counts }))
}
