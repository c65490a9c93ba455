//! The choice of pages that are fetched together. Pure.

use std::{borrow::Borrow, collections::VecDeque};

use skald_segment::PageRead;

/// Pages of one section are fetched together up to this many bytes.
const FETCH_BYTES: u64 = 1 << 20;

/// The same for pages in lanes, which take a request for each lane.
const LANES_FETCH_BYTES: u64 = 4 << 20;

/// A request for single columns may grow by this factor through the gaps between them, which are dropped immediately.
const GAPS_FACTOR: u64 = 4;

/// Limits of the pages whose columns are fetched together. Groups are smaller, unless a writer has chosen otherwise.
const GROUP_BYTES_MAX: u64 = 24 << 20;
const GROUP_PAGES_MAX: usize = 512;

/// Takes the pages of one small fetch from the front of `pages`: the first, and more up to [`FETCH_BYTES`].
pub(crate) fn next_fetch<P: Borrow<PageRead>>(pages: &mut VecDeque<P>) -> Option<Vec<P>> {
    let first = pages.pop_front()?;
    let mut bytes = fetch_bytes(first.borrow());
    let mut batch = vec![first];
    while let Some(page) = pages.pop_front_if(|page| bytes + fetch_bytes((*page).borrow()) <= FETCH_BYTES) {
        bytes += fetch_bytes(page.borrow());
        batch.push(page);
    }
    Some(batch)
}

/// Like [`next_fetch`], but pages in lanes stay together with the others of their group, so that each lane takes one
/// request. `pages` must be in their stored order.
pub(crate) fn next_batch<P: Borrow<PageRead>>(pages: &mut VecDeque<P>) -> Option<Vec<P>> {
    next_within(pages, LANES_FETCH_BYTES)
}

/// Like [`next_batch`], for pages of which only some columns will be fetched.
pub(crate) fn next_columns<P: Borrow<PageRead>>(pages: &mut VecDeque<P>) -> Option<Vec<P>> {
    next_within(pages, GROUP_BYTES_MAX)
}

fn next_within<P: Borrow<PageRead>>(pages: &mut VecDeque<P>, bytes_max: u64) -> Option<Vec<P>> {
    if !pages.front()?.borrow().is_in_lanes() {
        return next_fetch(pages);
    }
    let mut batch = Vec::new();
    let mut end = 0;
    let mut bytes = 0;
    let mut planned_bytes = 0;
    while let Some(page) = pages.front() {
        let page: &PageRead = page.borrow();
        let extent = page.extent();
        // The pages of a group are interleaved, and those of different groups are not.
        let belongs = extent.start < end || planned_bytes < FETCH_BYTES;
        bytes += page.bytes();
        planned_bytes += page.planned_bytes();
        let fits = bytes <= bytes_max && planned_bytes <= GROUP_BYTES_MAX && batch.len() < GROUP_PAGES_MAX;
        if !(batch.is_empty() || belongs && fits) {
            break;
        }
        end = end.max(extent.end);
        batch.extend(pages.pop_front());
    }
    Some(batch)
}

fn fetch_bytes(page: &PageRead) -> u64 {
    page.bytes().max(page.planned_bytes() / GAPS_FACTOR)
}
