//! Time ranges in which rows may have duplicates. Pure.
//!
//! Duplicates share their stream and timestamp. Where only one section has rows of a stream and no ingester has rows
//! for the query, deduplication is unnecessary. There the query reads only the columns it uses, or just counts the rows
//! in the index.

use std::collections::HashMap;

use skald_model::{Labels, Stretch, TimeSet, Timestamp};

use crate::{imports::Imports, section::Selected};

/// Returns the times at which rows of the selected streams may have duplicates. `memory` covers the rows of ingesters,
/// which may duplicate any others.
pub(crate) fn possible_times(sections: &[Selected], memory: &TimeSet, imports: &Imports) -> TimeSet {
    let mut by_stream: HashMap<&Labels, Vec<(Stretch, usize)>> = HashMap::new();
    for (i, (section, overlaps)) in sections.iter().zip(overlapping(sections)).enumerate() {
        if !overlaps {
            continue;
        }
        for stream in section.streams() {
            by_stream.entry(&stream.labels).or_default().push(((stream.tmin, after(stream.tmax)), i));
        }
    }
    let mut found: Vec<Stretch> = [memory.stretches(), imports.times(sections).stretches()].concat();
    for mut rows in by_stream.into_values().filter(|rows| rows.len() > 1) {
        rows.sort_unstable();
        for (i, (a, of_a)) in rows.iter().enumerate() {
            for (b, of_b) in rows[i + 1..].iter().take_while(|(b, _)| b.0 < a.1) {
                if !sections[*of_a].section.entry.is_disjoint_from(&sections[*of_b].section.entry) {
                    found.push((b.0, a.1.min(b.1)));
                }
            }
        }
    }
    TimeSet::union(found)
}

/// Returns, for each section, whether it overlaps in time with another one that may duplicate its rows.
fn overlapping(sections: &[Selected]) -> Vec<bool> {
    let entry = |i: usize| &sections[i].section.entry;
    let mut order: Vec<usize> = (0..sections.len()).collect();
    order.sort_unstable_by_key(|&i| entry(i).tmin);
    let mut found = vec![false; sections.len()];
    for (at, &a) in order.iter().enumerate() {
        for &b in order[at + 1..].iter().take_while(|&&b| entry(b).tmin <= entry(a).tmax) {
            if !entry(a).is_disjoint_from(entry(b)) {
                (found[a], found[b]) = (true, true);
            }
        }
    }
    found
}

/// Returns the next instant after `timestamp`.
pub(crate) fn after(timestamp: Timestamp) -> Timestamp {
    Timestamp(timestamp.0.saturating_add(1))
}

/// Maximum number of sections in one merge. Each keeps a few pages in memory.
const MERGED_AT_ONCE: usize = 32;

/// Groups `times` into merges, so that each page is read by few merges and no merge has too many sections.
pub(crate) fn merge_batches(sections: &[Selected], times: &TimeSet) -> Vec<TimeSet> {
    let mut merges: Vec<Vec<Stretch>> = Vec::new();
    let mut in_batch = vec![false; sections.len()];
    for &(from, to) in times.stretches() {
        let overlaps = |section: &Selected| section.section.entry.overlaps(from, to);
        let new = sections.iter().zip(&in_batch).filter(|(section, included)| !**included && overlaps(section)).count();
        let included = in_batch.iter().filter(|included| **included).count();
        match merges.last_mut() {
            Some(last) if included + new <= MERGED_AT_ONCE => last.push((from, to)),
            _ => {
                merges.push(vec![(from, to)]);
                in_batch.fill(false);
            }
        }
        in_batch.iter_mut().zip(sections).for_each(|(included, section)| *included |= overlaps(section));
    }
    merges.into_iter().map(TimeSet::union).collect()
}
