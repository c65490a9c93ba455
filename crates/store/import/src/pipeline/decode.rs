//! Turns the chunks of a slice into sorted rows without duplicates and deleted lines. All functions block.

use std::{collections::HashMap, sync::Arc};

use skald_loki_bucket::FormatError;
use skald_model::{Labels, Rows, Timestamp};
use skald_retention::{Keep, Visible};
use skald_segment::sort_rows;

use super::{batches::Batches, deletes::Deletes, fetch::Chunks};
use crate::{context::Context, error::Result, part::ChunkPart, plan::Slice, report::LineCounts, snapshot::Target};

/// Factor by which a slice may exceed its target size before it is divided. The plan only has estimates.
const OVERSHOOT_MAX: u64 = 3;

/// Memory for the rows of one stream at one instant, which cannot be divided. Chunks beyond it are reported as damaged.
const INSTANT_BYTES_MAX: u64 = 64 << 20;

/// The rows of a slice.
pub(super) struct Decoded {
    pub(super) target: Arc<Target>,
    pub(super) keep: Keep,
    /// Sorted batches.
    pub(super) rows: Vec<Rows>,
    /// The parts that were read, with their exact sizes. Damaged ones are missing.
    pub(super) parts: Vec<ChunkPart>,
    /// The parts for the journal. They leave out the lines that Skald is about to remove, so the next run counts these
    /// again, or imports them again if the period has been raised.
    pub(super) lasting: Vec<ChunkPart>,
    /// The lines that were dropped so far, and the hidden ones.
    pub(super) counts: LineCounts,
    /// The plan's estimate of the slice, for progress.
    pub(super) planned_bytes: u64,
}

pub(super) enum Outcome {
    Decoded(Decoded),
    /// The slice is too large. These halves replace it.
    Divided([Slice; 2]),
}

pub(super) struct Decoder {
    context: Arc<Context>,
    /// The compiled delete requests of the most recent window.
    deletes: Option<(Arc<Target>, Deletes)>,
}

impl Decoder {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self { context, deletes: None }
    }

    pub(super) fn decode(&mut self, slice: &Slice, chunks: &Chunks) -> Result<Outcome> {
        let (tenant, mut halves) = (&slice.target.key.tenant, slice.halve());
        let slice_bytes = self.context.settings.budgets.slice_bytes;
        let memory_max = if halves.is_some() { slice_bytes * OVERSHOOT_MAX } else { INSTANT_BYTES_MAX };
        let (mut batches, mut parts, mut planned_bytes) = (Batches::new(memory_max), Vec::new(), 0);
        for (labels, part) in slice.pieces.iter().flat_map(|piece| piece.parts.iter().map(|part| (&piece.labels, part)))
        {
            planned_bytes += part.bytes;
            let Some(fetched) = chunks.get(&part.chunk) else { continue };
            match batches.add(&fetched.bytes()?, labels, part) {
                Ok(Some(part)) => parts.push((labels, part)),
                Ok(None) => match halves.take() {
                    Some(halves) => return Ok(Outcome::Divided(halves)),
                    None => {
                        let error = FormatError::TooLarge("the size of the lines with one timestamp", memory_max);
                        self.context.report_damaged_chunk(tenant, &part.chunk, error);
                    }
                },
                Err(error) => self.context.report_damaged_chunk(tenant, &part.chunk, error),
            }
        }
        let (rows, mut counts) = self.sort_and_filter(&slice.target, batches.finish())?;
        let now = self.context.settings.started_at;
        let visible = Visible::new(slice.target.retention.clone(), now, Vec::new());
        let kept_since = count_expired(&visible, &rows, &mut counts);
        let lasting = parts.iter().filter_map(|(labels, part)| {
            let since = kept_since.get(*labels).copied().unwrap_or(Timestamp::MIN);
            part.clip((since.max(slice.keep.since(now)), Timestamp::MAX))
        });
        Ok(Outcome::Decoded(Decoded {
            target: slice.target.clone(),
            keep: slice.keep,
            rows,
            lasting: lasting.collect(),
            parts: parts.into_iter().map(|(_, part)| part).collect(),
            counts,
            planned_bytes,
        }))
    }

    fn sort_and_filter(&mut self, target: &Arc<Target>, batches: Vec<Rows>) -> Result<(Vec<Rows>, LineCounts)> {
        let mut deletes = match self.deletes.take().filter(|(cached, _)| Arc::ptr_eq(cached, target)) {
            Some((_, deletes)) => deletes,
            None => Deletes::compile(&self.context, target)?,
        };
        let (mut sorted, mut counts) = (sort_rows(batches), LineCounts::default());
        let rows = sorted.by_ref().map(|batch| deletes.apply(batch, &mut counts)).collect::<Result<Vec<_>>>()?;
        self.deletes = Some((target.clone(), deletes));
        Ok((rows, LineCounts { duplicates: sorted.duplicates(), ..counts }))
    }
}

/// Counts the rows that have expired. For each stream with such rows, returns the time from which it has none.
fn count_expired(visible: &Visible, batches: &[Rows], counts: &mut LineCounts) -> HashMap<Labels, Timestamp> {
    let mut kept_since = HashMap::new();
    for rows in batches.iter().filter(|rows| !visible.shows_rows(rows)) {
        let expired = visible.expired(rows);
        counts.past_skald_retention += expired.iter().filter(|is_expired| **is_expired).count() as u64;
        for (labels, mut range) in rows.streams() {
            // A stream's rows are sorted by time, across batches too.
            if let Some(last) = range.rfind(|&row| expired[row]) {
                kept_since.insert(labels.clone(), Timestamp(rows.timestamps[last]).next());
            }
        }
    }
    kept_since
}
