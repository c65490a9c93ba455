//! Opens a page of format 2, and tells which of its payloads an operation needs.

use bytes::Bytes;

use super::{Need, PageRead, PlannedChunk};
use crate::{
    columns::{
        Needs, OpenPage,
        description::{Description, PlannedShapes},
        encoding::Payloads,
    },
    error::{Fault, SegmentError},
    page::Column,
};

const MALFORMED: Fault = Fault::Malformed("description of a page");

impl PageRead {
    /// Returns the head of a page of format 2, if it has shapes and its lines are read.
    pub(super) fn read_shapes(&self) -> Option<&PlannedShapes> {
        self.shapes.as_ref().filter(|_| self.reads_lines)
    }

    /// Opens the columns, without loading any.
    pub(super) fn open_shapes<'a>(
        &'a self,
        shapes: &'a PlannedShapes,
        fetched: &[Bytes],
    ) -> Result<OpenPage<'a>, SegmentError> {
        let chunks = self.payloads().map(|planned| Some((self.stored(planned, fetched)?, planned.chunk.crc)));
        let fields = self.description(shapes, fetched)?.page();
        let page = OpenPage::described(fields, Payloads::numbered(chunks), self.rows, self.line_bytes);
        page.map_err(|fault| self.fail_whole(fault))
    }

    /// Returns the chunks of the lines that `need` reads, as far as the fetched ones tell.
    pub(super) fn needed_payloads(
        &self,
        shapes: &PlannedShapes,
        fetched: &[Bytes],
        need: &mut Need<'_>,
    ) -> Result<Vec<&PlannedChunk>, SegmentError> {
        if matches!(need, Need::Lines) && !self.blank_lines {
            return Ok(self.payloads().chain(self.exact_time_chunk()).collect());
        }
        let payloads: Vec<&PlannedChunk> = self.payloads().collect();
        let payload = |number: usize| payloads.get(number).copied().ok_or_else(|| self.fail_whole(MALFORMED));
        let description = shapes.payload().map(|number| payload(number as usize)).transpose()?;
        if let Some(planned) = description.filter(|planned| self.stored(planned, fetched).is_none()) {
            return Ok(vec![planned]);
        }

        let fields = self.description(shapes, fetched)?.page();
        let needs = match need {
            Need::Lines => fields.needs_of_lengths(),
            Need::Search(condition) => fields.needs_of_search(condition),
            Need::Groups(_, reader) => {
                reader.begin_page(&self.names());
                fields.needs_of_groups(*reader)
            }
        };
        let Needs { payloads: numbers, exact_timestamps } = needs.ok_or_else(|| self.fail_whole(MALFORMED))?;
        let times = self.exact_time_chunk().filter(|_| exact_timestamps);
        numbers.into_iter().map(payload).chain(description.into_iter().chain(times).map(Ok)).collect()
    }

    fn description<'a>(&self, shapes: &'a PlannedShapes, fetched: &[Bytes]) -> Result<&'a Description, SegmentError> {
        if let Some(known) = shapes.known() {
            return Ok(known);
        }
        let planned = shapes.payload().and_then(|number| self.chunk(Column::Payload(number)));
        let payload = planned.map(|planned| self.raw(planned, fetched)).transpose()?;
        shapes.description(payload.as_ref()).map_err(|fault| self.fail_whole(fault))
    }

    /// Returns the payloads in the order of their numbers, up to the first that is not planned.
    fn payloads(&self) -> impl Iterator<Item = &PlannedChunk> {
        let payloads = self.chunks.iter().filter(|planned| matches!(planned.chunk.column, Column::Payload(_)));
        payloads
            .zip(0..)
            .map_while(|(planned, number)| (planned.chunk.column == Column::Payload(number)).then_some(planned))
    }
}
