//! The levels that rules have set for the entries of a stream.
//!
//! They are kept beside the metadata until admission stores them. So, like a detected level, they count towards no limit
//! on metadata, and neither truncation nor a `replace` rule can damage them.

use std::ops::Range;

use skald_http_formats::push::{Pair, PushStream, stored_name};
use skald_ingestion::GrowthError;
use skald_model::DETECTED_LEVEL;

use super::{edit::Written, edited::EditedStream};

/// Gives each entry of `changes`, which are pairs of index and level, that level. Returns their number.
pub(super) fn set(
    edited: &mut EditedStream<'_>,
    changes: &[(usize, &'static str)],
    written: &Written<'_>,
) -> Result<u64, GrowthError> {
    if edited.levels.is_empty() && !changes.is_empty() {
        written.reserve(edited.stream.entries.len() * size_of::<Option<&str>>())?;
        edited.levels.resize(edited.stream.entries.len(), None);
    }
    for &(index, level) in changes {
        edited.levels[index] = Some(level);
    }
    Ok(changes.len() as u64)
}

/// Removes the `detected_level` that the sender gave an entry, if a rule has set another.
///
/// This precedes admission, which must know the entries that have become equal, and keep them apart.
pub(super) fn remove_overruled(edited: &mut EditedStream<'_>, written: &Written<'_>) -> Result<(), GrowthError> {
    let PushStream { entries, metadata, .. } = &mut edited.stream;
    // The last range of shared pairs, and its replacement.
    let mut shared = (0..0, 0..0);
    for (entry, _) in entries.iter_mut().zip(&edited.levels).filter(|(_, level)| level.is_some()) {
        entry.metadata = without_level(metadata, entry.metadata.clone(), written)?;
        if shared.0 != entry.shared {
            shared = (entry.shared.clone(), without_level(metadata, entry.shared.clone(), written)?);
        }
        entry.shared = shared.1.clone();
    }
    Ok(())
}

/// Returns a range with the other pairs of `range`. They are copied, because further entries may have the same range.
fn without_level(
    metadata: &mut Vec<Pair<'_>>,
    range: Range<u32>,
    written: &Written<'_>,
) -> Result<Range<u32>, GrowthError> {
    let is_level = |(name, _): &Pair<'_>| stored_name(name) == DETECTED_LEVEL;
    let pairs = &metadata[range.start as usize..range.end as usize];
    if !pairs.iter().any(is_level) {
        return Ok(range);
    }
    written
        .reserve(2 * size_of_val(pairs) + pairs.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>())?;
    let others = Vec::from_iter(pairs.iter().filter(|pair| !is_level(pair)).cloned());
    let start = metadata.len() as u32;
    metadata.extend(others);
    Ok(start..metadata.len() as u32)
}
