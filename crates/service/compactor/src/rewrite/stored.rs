//! Drops input rows that other sections already hold: late rows against the run of their window, retries against
//! the other variants of their stream, and pushed rows against those imported from Loki.

use skald_copies::{Origin, Search};
use skald_model::Rows;
use skald_runtime::blocking;

use super::{
    group::Input,
    pages::read_index,
    reader::{LONE_ALLOWANCE, Reader},
};
use crate::error::CompactError;

/// Returns `rows` without those that the `stored` sections hold, in the same order.
pub(super) async fn without_stored(
    reader: &Reader,
    stored: &[Input],
    origin: Origin,
    rows: Vec<Rows>,
) -> Result<Vec<Rows>, CompactError> {
    if stored.is_empty() {
        return Ok(rows);
    }
    let mut search = blocking(move || Search::new(&origin, rows)).await.map_err(CompactError::from_blocking)?;
    for input in stored {
        if search.may_be_in(&input.section) {
            search = search_section(reader, input, search).await?;
        }
    }
    blocking(move || search.finish().0).await.map_err(CompactError::from_blocking)
}

async fn search_section(reader: &Reader, input: &Input, search: Search) -> Result<Search, CompactError> {
    let index = read_index(reader, &input.object, &input.section).await?;
    let mut search = blocking(move || search.open(&index)).await.map_err(CompactError::from_blocking)?;
    while let Some(ranges) = search.ranges() {
        let fetched = reader.pages(&input.object, &ranges, LONE_ALLOWANCE).await?;
        let skipped = input.skipped_pages.clone();
        let read = blocking(move || {
            search.read(
                &fetched,
                |page, bytes| if skipped.contains(&page.page) { Ok(Rows::default()) } else { page.decode(bytes) },
            )
        });
        search = read.await.map_err(CompactError::from_blocking)?.map_err(CompactError::damaged(&input.object))?;
    }
    Ok(search)
}
