//! Holds the chunks of consecutive pages, and writes them lane by lane.

use std::io::{self, Write};

use super::lanes;
use crate::object::{
    chunks::Held,
    page::{Chunk, PageMeta},
};

/// Stored bytes at which a group of a flushed section ends. An ingester's writer holds them in memory.
pub const FLUSHED_GROUP_BYTES: u64 = 2 << 20;
/// Stored bytes at which any other group ends. Reading a column takes a request for each group.
pub const GROUP_BYTES: u64 = 16 << 20;
/// The size of pages for which these limits hold. Smaller pages get groups that are as much smaller.
const PAGE_BYTES: u64 = 1 << 20;
/// Pages at which a group ends. It limits the rows that a damaged range costs, if they compress very well.
const GROUP_PAGES_MAX: usize = 1024;

/// The arrangement of the chunks of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Policy {
    /// One lane. For drafts, which have no columns of fields.
    Page,
    /// Three lanes. For flushed sections, of which a merge reads a few pages at a time, with a request for each lane.
    Width,
    /// A lane for each of the fullest columns.
    Column,
}

/// The groups of the section being written.
#[derive(Debug)]
pub(crate) struct GroupWriter {
    policy: Policy,
    bytes_max: u64,
    /// The chunks of the open group, in page order.
    held: Vec<Held>,
    /// The number of pages up to the end of each written group.
    ends: Vec<usize>,
    /// Offset of the open group in the section's data.
    start: u64,
}

impl GroupWriter {
    /// Begins a section whose pages have `page_bytes` of lines.
    pub(crate) fn new(policy: Policy, page_bytes: usize) -> Self {
        let bytes_max = if policy == Policy::Width { FLUSHED_GROUP_BYTES } else { GROUP_BYTES };
        let bytes_max = bytes_max / PAGE_BYTES * PAGE_BYTES.min(page_bytes as u64);
        Self { policy, bytes_max, held: Vec::new(), ends: Vec::new(), start: 0 }
    }

    /// Returns the place for the chunks of the next page, or `None` if they go straight to the output.
    pub(crate) fn held(&mut self) -> Option<&mut Vec<Held>> {
        (self.policy != Policy::Page).then_some(&mut self.held)
    }

    /// Returns whether the open group must end, given the section's `pages` and their stored `bytes`.
    pub(crate) fn is_full(&self, pages: usize, bytes: u64) -> bool {
        bytes - self.start >= self.bytes_max || pages - self.first_page() >= GROUP_PAGES_MAX
    }

    /// Writes the open group, if it has pages, and gives its chunks their final offsets. `pages` and their stored `bytes` cover
    /// the whole section.
    pub(crate) fn end(&mut self, pages: &mut [PageMeta], bytes: u64, out: &mut impl Write) -> io::Result<()> {
        let first = self.first_page();
        if first == pages.len() {
            return Ok(());
        }
        self.write_lanes(&mut pages[first..], out)?;
        self.ends.push(pages.len());
        self.start = bytes;
        Ok(())
    }

    /// Returns the number of pages up to the end of each group.
    pub(crate) fn ends(&self) -> &[usize] {
        &self.ends
    }

    fn first_page(&self) -> usize {
        self.ends.last().copied().unwrap_or(0)
    }

    fn write_lanes(&mut self, pages: &mut [PageMeta], out: &mut impl Write) -> io::Result<()> {
        let lanes = match self.policy {
            Policy::Page => return Ok(()),
            Policy::Width => lanes::by_width(pages),
            Policy::Column => lanes::by_column(pages, &self.held.iter().map(|held| held.content).collect::<Vec<_>>()),
        };
        assert_eq!(lanes.len(), self.held.len(), "every chunk of the group is held");
        let chunks = pages.iter_mut().flat_map(|page| &mut page.chunks);
        let mut placed: Vec<(_, (&mut Chunk, Held))> = lanes.into_iter().zip(chunks.zip(self.held.drain(..))).collect();
        // The sort is stable, so each lane stays in page order.
        placed.sort_by_key(|(lane, _)| *lane);
        let mut offset = self.start;
        for (_, (chunk, held)) in placed {
            out.write_all(&held.bytes)?;
            chunk.offset = offset;
            offset += chunk.stored_len;
        }
        Ok(())
    }
}
