//! The plan of a portion: the pieces into which [`skald_planner`] divides each of its sections.

use std::sync::Arc;

use skald_model::TimeSet;
use skald_planner::{Action, Need, Piece};

use skald_server::TimeSlice;

use super::inventory::Inventory;
use crate::{
    cost::{TaskCost, add},
    error::Failure,
    snapshot::open::{
        context::ReadContext,
        section::{Section, SectionSlice},
    },
};

/// The way in which each stored row of a portion is read.
pub(crate) struct Plan {
    pub(crate) inventory: Inventory,
    /// The pieces of each of the inventory's sections.
    pub(crate) pieces: Vec<Vec<Piece>>,
}

impl Plan {
    /// Plans the sections of `inventory` for a query with this `need`. CPU-bound.
    ///
    /// # Errors
    /// If the task is cancelled.
    pub(crate) fn new(
        context: &ReadContext,
        inventory: Inventory,
        need: Need<'_>,
        time_slice: &TimeSlice,
    ) -> Result<Self, Failure> {
        let mut pieces = Vec::with_capacity(inventory.sections.len());
        for (selected, copies) in inventory.sections.iter().zip(&inventory.copies) {
            time_slice.check()?;

            pieces.push(skald_planner::plan(
                &*selected.section,
                &selected.slice,
                &context.visible(),
                copies.as_ref(),
                need,
            ));
        }
        Ok(Self { inventory, pieces })
    }

    /// Records the pieces, the sections with selected streams as read, and the other sections as skipped.
    pub(crate) fn record(&self, cost: &TaskCost) {
        add(&cost.sections, self.pieces.len() as u64);
        add(&cost.sections_skipped, (self.inventory.listed_count - self.pieces.len()) as u64);
        self.pieces.iter().for_each(|pieces| cost.record_pieces(pieces));
    }

    /// Returns all pieces, each with its section.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Arc<Section>, &Piece)> {
        let sections = self.inventory.sections.iter().zip(&self.pieces);
        sections.flat_map(|(selected, pieces)| pieces.iter().map(|piece| (&selected.section, piece)))
    }

    /// Returns the rows that are read from pages and need no merge.
    pub(crate) fn unique(&self) -> Vec<SectionSlice> {
        let pieces = self.iter().filter(|(_, piece)| piece.action.reads_pages());
        pieces.map(|(section, piece)| SectionSlice::new(section, piece.slice.clone(), &piece.action)).collect()
    }

    /// Returns the rows that a merge of `times` reads.
    pub(crate) fn merged(&self, times: &TimeSet) -> Vec<SectionSlice> {
        let pieces = self.iter().filter(|(_, piece)| matches!(piece.action, Action::Merge));
        let slices = pieces.filter_map(|(section, Piece { slice, action })| {
            let times = slice.times.intersection(times);
            times.overlaps(section.entry.times()).then(|| SectionSlice::new(section, slice.at(times), action))
        });
        slices.collect()
    }
}
