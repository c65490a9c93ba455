//! Scans: groups of range selectors that read the same rows, and the columns that they need.

use std::{collections::HashMap, sync::Arc};

use skald_logql::{FieldPlan, MetricEvaluator, RangeNeed, demoted};
use skald_model::{Rows, StreamRange};
use skald_retention::Visible;
use skald_segment::{Columns, LineSelection, MetadataSelection};
use skald_server::TimeSlice;
use skald_wire::pb;

use super::takes_every_row;
use crate::{
    attempt::{Attempt, count},
    counters::Timer,
    cpu::in_pieces,
    error::Failure,
    prune::PageFilter,
    source::Content,
};

/// A group of range selectors that read the same rows.
pub(super) struct Scan {
    /// Union of the selectors' requirements.
    pub(super) need: RangeNeed,
    /// Conditions for pruning pages.
    pub(super) page_filter: Arc<PageFilter>,
    /// Indexes of the selectors in the evaluator.
    pub(super) indexes: Vec<usize>,
    /// Fields that each selector reads; `None` if any needs whole lines.
    pub(super) fields: Option<Vec<Arc<FieldPlan>>>,
    /// Streams to read. Older ingesters ignore the range and send all.
    pub(super) streams: StreamRange,
    /// Whether delete requests depend on lines, and on metadata.
    pub(super) deleted_by_line: bool,
    pub(super) deleted_by_metadata: bool,
    /// True if rows are compared with imported ones, which takes their whole lines.
    pub(super) meets_imports: bool,
}

/// Groups range selectors that read the same rows into scans of `streams`. With `without_metadata`, structured metadata
/// does not become labels.
pub(super) fn scans(needs: &[RangeNeed], streams: &StreamRange, without_metadata: bool) -> Vec<Scan> {
    let mut scans: Vec<Scan> = Vec::new();
    let mut positions = HashMap::new();
    for need in needs {
        let position = *positions.entry((need.selector.to_string(), need.from, need.to)).or_insert(scans.len());
        let Some(scan) = scans.get_mut(position) else {
            scans.push(Scan {
                need: need.clone(),
                page_filter: Arc::new(PageFilter::of(&need.selector)),
                indexes: vec![need.index],
                fields: need.fields.clone().map(|plan| vec![plan]),
                streams: streams.clone(),
                deleted_by_line: false,
                deleted_by_metadata: false,
                meets_imports: false,
            });
            continue;
        };
        scan.indexes.push(need.index);
        let all = &mut scan.need;
        all.only_lengths &= need.only_lengths;
        all.needs_lines |= need.needs_lines;
        all.needs_metadata |= need.needs_metadata;
        all.takes_counts &= need.takes_counts;
        match (&mut scan.fields, &need.fields) {
            (Some(plans), Some(plan)) => plans.push(plan.clone()),
            _ => scan.fields = None,
        }
        all.labels = match (all.labels.take(), &need.labels) {
            (Some(mut labels), Some(more)) => {
                labels.extend(more.iter().cloned());
                Some(labels)
            }
            _ => None,
        };
    }
    if without_metadata {
        scans.iter_mut().for_each(|scan| scan.need.needs_metadata = false);
    }
    scans
}

impl Scan {
    /// Returns the columns to read for rows without duplicates.
    pub(super) fn columns(&self) -> Columns {
        let lines = match (self.need.needs_lines, self.need.only_lengths) {
            _ if self.deleted_by_line => LineSelection::Whole,
            (false, _) => LineSelection::None,
            (true, true) => LineSelection::Lengths,
            (true, false) => LineSelection::Whole,
        };
        let metadata = match &self.need.labels {
            _ if self.deleted_by_metadata => MetadataSelection::All,
            _ if !self.need.needs_metadata => MetadataSelection::None,
            Some(labels) => MetadataSelection::Keys(labels.iter().map(|label| label.to_string()).collect()),
            None => MetadataSelection::All,
        };
        // Rows within a section are already ordered.
        Columns { lines, metadata, arrivals: false }
    }

    /// Returns the content needed for rows that are deduplicated.
    pub(super) fn compared(&self) -> Content {
        match self.meets_imports || self.deleted_by_line || self.need.needs_lines && !self.need.only_lengths {
            true => Content::Whole,
            false => Content::Stubs { metadata: self.reads_metadata() },
        }
    }

    pub(super) fn reads_metadata(&self) -> bool {
        self.need.needs_metadata || self.deleted_by_metadata
    }

    /// Prepares rows with `content` for the evaluator.
    pub(super) fn for_evaluator(&self, mut rows: Rows, content: Content) -> Rows {
        if self.need.needs_lines && content != Content::Whole {
            rows = rows.blank_lines();
        }
        if !self.need.needs_metadata {
            // Metadata that was read only for delete requests must not become labels.
            rows.metadata = demoted::only_values(&rows);
        }
        rows
    }

    pub(super) fn request(&self, attempt: &Attempt) -> pb::QueryRows {
        let selector = &self.need.selector;
        let selection = pb::Selection {
            tenant: attempt.tenant.as_str().to_owned(),
            matchers: super::selector(&selector.matchers),
            from_ns: self.need.from.0,
            to_ns: self.need.to.0,
            labels: None,
        };
        pb::QueryRows {
            selection: Some(selection),
            query: if takes_every_row(selector) { String::new() } else { selector.to_string() },
            limit: 0,
            backward: false,
            lines: self.compared() == Content::Whole,
            metadata: self.reads_metadata(),
            streams: Some((&self.streams).into()),
        }
    }

    /// Passes the visible `rows`, which have `content`, to the evaluator.
    pub(super) fn push(
        &self,
        attempt: &Attempt,
        time_slice: &TimeSlice,
        (rows, content): (Rows, Content),
        visible: &mut Visible,
        evaluator: &mut MetricEvaluator,
    ) -> Result<(), Failure> {
        time_slice.check()?;
        let rows = self.streams.narrow(rows);
        let (lines, metadata) = match content {
            Content::Whole => (rows.lines.buffer().len() as u64, rows.metadata.value_bytes() as u64),
            Content::Stubs { .. } => rows.stubbed_bytes(),
        };
        count(&attempt.counters, &attempt.limits, rows.len() as u64, lines + metadata, metadata)?;
        let _timer = Timer::start(&attempt.counters.times.evaluate);
        let rows = self.for_evaluator(visible.keep(rows)?, content);
        if rows.is_empty() {
            return Ok(());
        }
        for &index in &self.indexes {
            in_pieces(&rows, time_slice, |rows| evaluator.push(index, rows))?;
        }
        Ok(())
    }
}
