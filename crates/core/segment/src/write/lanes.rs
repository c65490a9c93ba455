//! The writer's choice of a lane for each chunk of a group. No reader relies on it.

use std::{cmp::Reverse, collections::BTreeMap};

use crate::object::{
    chunks::Content,
    page::{Chunk, Column, PageMeta},
};

/// Columns of a page that get a lane of their own. Each lane costs a reader of the page's lines one request.
const COLUMN_LANES_MAX: usize = 32;
/// Metadata keys of a group that get a lane of their own.
const METADATA_LANES_MAX: usize = 8;
/// Widths are stored bytes per this many values.
const WIDTH_VALUES: u64 = 1024;

/// A lane. Lanes are stored in this order, in which the narrow ones that metric queries combine are neighbours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Metadata {
        width: Reverse<u64>,
        key: u32,
    },
    Extracted,
    Paths,
    Minutes,
    Shapes,
    Column {
        width: u64,
        key: u64,
    },
    /// Other chunks of at most a byte per row.
    Narrow,
    Timestamps,
    Wide,
}

/// Returns one of three lanes for each chunk of `pages`.
pub(super) fn by_width(pages: &[PageMeta]) -> Vec<Lane> {
    pages.iter().flat_map(|page| page.chunks.iter().map(|chunk| shared_lane(page, chunk))).collect()
}

/// Returns a lane for each chunk of `pages`, in which the fullest columns are alone. `contents` has an item per chunk.
pub(super) fn by_column(pages: &[PageMeta], contents: &[Option<Content>]) -> Vec<Lane> {
    let metadata = metadata_lanes(pages);
    let sizes = column_sizes(pages, contents);
    let mut lanes = Vec::with_capacity(contents.len());
    for page in pages {
        let contents = &contents[lanes.len()..][..page.chunks.len()];
        let fullest = fullest_columns(contents, &sizes);
        for (chunk, content) in page.chunks.iter().zip(contents) {
            let own = match (chunk.column, *content) {
                (Column::MINUTES, _) => Some(Lane::Minutes),
                (Column::PATHS, _) => Some(Lane::Paths),
                (Column::EXTRACTED, _) => Some(Lane::Extracted),
                (Column::Metadata(key), _) => metadata.get(&key).copied(),
                (_, Some(Content::Shapes)) => Some(Lane::Shapes),
                (_, Some(Content::Column { key, .. })) if fullest.contains(&key) => {
                    Some(Lane::Column { width: sizes[&key].width(), key })
                }
                _ => None,
            };
            lanes.push(own.unwrap_or_else(|| shared_lane(page, chunk)));
        }
    }
    lanes
}

fn shared_lane(page: &PageMeta, chunk: &Chunk) -> Lane {
    match chunk.column {
        Column::Timestamps => Lane::Timestamps,
        // Only readers of whole rows need arrivals.
        Column::Arrivals => Lane::Wide,
        Column::PATHS => Lane::Narrow,
        _ if chunk.stored_len <= page.rows.into() => Lane::Narrow,
        _ => Lane::Wide,
    }
}

/// The size of a column in a whole group.
#[derive(Clone, Copy, Default)]
struct Size {
    values: u64,
    bytes: u64,
}

impl Size {
    /// Returns 0 for the payloads that small columns share, which state no values.
    fn width(self) -> u64 {
        (self.bytes * WIDTH_VALUES).checked_div(self.values).unwrap_or(0)
    }
}

/// Returns the lanes of the metadata keys whose pages have the most rows.
fn metadata_lanes(pages: &[PageMeta]) -> BTreeMap<u32, Lane> {
    let mut sizes: BTreeMap<u32, Size> = BTreeMap::new();
    for page in pages {
        for chunk in &page.chunks {
            let Column::Metadata(key) = chunk.column else { continue };
            let size = sizes.entry(key).or_default();
            size.values += u64::from(page.rows);
            size.bytes += chunk.stored_len;
        }
    }
    let mut sizes: Vec<(u32, Size)> = sizes.into_iter().collect();
    sizes.sort_by_key(|(_, size)| (Reverse(size.values), size.bytes));
    sizes.truncate(METADATA_LANES_MAX);
    sizes.into_iter().map(|(key, size)| (key, Lane::Metadata { width: Reverse(size.width()), key })).collect()
}

fn column_sizes(pages: &[PageMeta], contents: &[Option<Content>]) -> BTreeMap<u64, Size> {
    let chunks = pages.iter().flat_map(|page| page.chunks.iter().map(move |chunk| (page.first_row, chunk)));
    let mut sizes: BTreeMap<u64, Size> = BTreeMap::new();
    let mut previous = None;
    for ((first_row, chunk), content) in chunks.zip(contents) {
        let Some(Content::Column { key, cells }) = *content else { continue };
        let size = sizes.entry(key).or_default();
        size.bytes += chunk.stored_len;
        // The parts of a column follow each other, and share their values.
        if previous.replace((first_row, key)) != Some((first_row, key)) {
            size.values += u64::from(cells);
        }
    }
    sizes
}

/// Returns the keys of the columns of a page that have the most values.
fn fullest_columns(contents: &[Option<Content>], sizes: &BTreeMap<u64, Size>) -> Vec<u64> {
    let mut columns = Vec::new();
    for content in contents {
        let Some(Content::Column { key, cells }) = *content else { continue };
        // Ties are broken by the whole group, so that a column keeps its lane from page to page.
        columns.push((Reverse(cells), Reverse(sizes[&key].values), sizes[&key].bytes, key));
    }
    columns.sort_unstable();
    columns.dedup();
    columns.into_iter().take(COLUMN_LANES_MAX).map(|(.., key)| key).collect()
}
