//! The original streams of stored rows with demoted labels. Only timestamps and the values of these labels are read.

use std::sync::Arc;

use skald_logql::demoted;
use skald_model::Labels;
use skald_planner::{Need, Size, presence};
use skald_segment::{Columns, LineSelection, MetadataSelection};
use skald_server::TimeSlice;

use super::{FoundStreams, Lister, Source, restores};
use crate::{
    error::Failure,
    snapshot::{
        choose::{inventory::Inventory, prune},
        delivery::{Batch, Consumer, Delivery},
        open::{
            context::ReadContext,
            section::{Section, SectionSlice},
        },
        read::listing_bounds::OPTIONAL_ROWS_MAX,
    },
};

const COLUMNS: Columns = Columns { lines: LineSelection::None, metadata: MetadataSelection::None, arrivals: false };

/// Returns the sections of `inventory` as sources, and the rows of their streams that need labels. CPU-bound.
pub(super) fn plan(
    context: &ReadContext,
    inventory: &Inventory,
    found: &FoundStreams,
    time_slice: &TimeSlice,
) -> Result<(Vec<Source>, Vec<SectionSlice>), Failure> {
    let demoted_rows = inventory.demoted_rows(context.scope.range);
    let restores = restores(context, found.label_name(), demoted_rows);
    let mut sources = Vec::with_capacity(inventory.sections.len());
    let mut unread = Vec::new();
    for selected in &inventory.sections {
        time_slice.check()?;
        let visible = context.visible();
        let SectionSlice { section, slice: scope, .. } = selected;
        let mut presences = presence(&**section, scope, &visible, &restores);
        if demoted_rows > 0 {
            // Only the rows tell which of the original streams a delete request or retention has emptied.
            for presence in &mut presences {
                let stream = section.index.streams().get(presence.stream);
                let may_be_emptied = presence.may_be_hidden || presence.is_doubtful();
                presence.needs_labels |= may_be_emptied && demoted_rows <= OPTIONAL_ROWS_MAX && stream.has_demoted();
            }
            let unlabelled = presences.iter().filter(|presence| presence.needs_labels);
            let restored = scope.of(unlabelled.map(|presence| presence.stream).collect());
            let pieces = skald_planner::plan(&**section, &restored, &visible, None, Need::Columns);
            let read = pieces.into_iter().filter(|piece| piece.action.reads_pages());
            unread.extend(read.map(|piece| SectionSlice::new(section, piece.slice, &piece.action)));
        }
        sources.push(Source { table: section.clone(), replica: section.replica(), presences });
    }
    Ok((sources, unread))
}

/// Adds the original streams of the rows `unread` to the result of `lister`.
pub(super) async fn read(
    context: &Arc<ReadContext>,
    lister: Lister,
    unread: Vec<SectionSlice>,
) -> Result<Lister, Failure> {
    let mut delivery = Delivery::new(context, lister);
    let pages = prune::pages(context, unread, &COLUMNS).await?;
    // Sizes are kept by replica, so no section is merged.
    delivery.each_section(pages, |lister, section| lister.section = Some(section)).await?;
    Ok(delivery.finish())
}

impl Consumer for Lister {
    fn consume(&mut self, batch: Batch<'_>, _: &TimeSlice) -> Result<(), Failure> {
        let (Batch::Rows(rows), Some(section)) = (batch, &self.section) else { return Err(Batch::unrequested()) };
        let replica = section.replica();
        for (stored, range) in rows.streams() {
            for (labels, indexes) in demoted::restore(stored, &rows.metadata, range.start as u32..range.end as u32) {
                let size = estimate(section, stored, &labels, indexes.len() as u64);
                self.found.add(&self.listing.entry(stored, labels), replica.as_deref(), size);
            }
        }
        Ok(())
    }
}

/// Estimates the size of `rows` rows of the stream `restored` from the mean of the stream `stored`.
fn estimate(section: &Section, stored: &Labels, restored: &Labels, rows: u64) -> Size {
    let stream = section.index.streams().find(stored);
    let mean = stream.map_or(0.0, |stream| stream.raw_bytes as f64 / stream.rows as f64);
    // The values of labels do not count as bytes.
    let values: usize = demoted::names(stored).filter_map(|name| restored.get(name)).map(str::len).sum();
    Size { rows, bytes: ((mean - values as f64).max(0.0) * rows as f64).round() as u64 }
}
