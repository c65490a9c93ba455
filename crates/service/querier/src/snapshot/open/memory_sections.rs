//! Adds the memory sections of ingesters to those of a view. From here on they are read like flushed sections.

use std::collections::HashSet;

use skald_segment::SectionEntry;
use skald_wire::pb;

use super::{ingester_query::IngesterQuery, ingesters::ByIngester, section::Listed};
use crate::{error::Failure, snapshot::attempt::Attempt};

/// Moves the sections that the `responses` offer to `listed`, the sections of the view.
///
/// If the view `is_intact`, it has all rows of each flush that it lists. Memory sections with those rows are left out,
/// because they would only have to be merged away.
pub(crate) fn add<Q: IngesterQuery>(
    attempt: &Attempt,
    responses: &mut ByIngester<Q::Response>,
    listed: &mut Vec<Listed>,
    is_intact: bool,
) -> Result<(), Failure> {
    // The run id of a flushed section is the id of its flush.
    let flushed = listed.iter().filter(|(reference, _)| is_intact && reference.unfolded);
    let flush_ids: HashSet<[u8; 16]> = flushed.map(|(_, entry)| entry.run_id.to_le_bytes()).collect();
    for (_, response) in responses {
        for (pb::MemorySection { object, entry, flush_id }, ingester) in Q::take_sections(response) {
            if flush_ids.contains(&flush_id[..]) {
                continue;
            }
            // An ingester of a later release may write sections that this one cannot read.
            let decoded = SectionEntry::decode(&entry).map_err(|error| Failure::SectionGone(error.to_string()))?;
            attempt.offered.lock().insert(object.clone(), ingester);
            listed.push((pb::SectionRef { object, entry, unfolded: true }, decoded));
        }
    }
    Ok(())
}
