//! The rows of one section that have been searched for some delete requests, and those among them that are deleted.

use std::collections::BTreeMap;

use skald_model::{TimeRange, TimeSet};

use crate::table::Slice;

/// Maximum number of slices in each list. Each may become a piece, and so have a page read once more.
const SLICES_MAX: usize = 16;

/// The outcome of all searches of one section for one set of delete requests. The default has searched nothing.
///
/// To stay small, it forgets searches and widens matches. Both only make more rows doubtful.
#[derive(Clone, Debug, Default)]
pub struct DeleteMatches {
    /// Their streams are disjoint.
    searched: Vec<Slice>,
    /// They contain the deleted rows of `searched`. Their streams are disjoint.
    matched: Vec<Slice>,
}

impl DeleteMatches {
    /// Adds a search of the rows `searched`. `matched` contains the times of the deleted ones, by stream.
    pub fn add(&mut self, searched: &Slice, matched: &BTreeMap<usize, Vec<TimeRange>>) {
        unite(&mut self.searched, searched);
        self.searched.drain(..self.searched.len().saturating_sub(SLICES_MAX));
        let by_stream = matched.iter().map(|(&stream, times)| Slice {
            streams: (stream..stream + 1).into(),
            times: TimeSet::union(times.iter().copied()),
        });
        for slice in widened(by_stream.collect()) {
            unite(&mut self.matched, &slice);
        }
        self.matched = widened(std::mem::take(&mut self.matched));
    }

    /// Returns the parts of `scope` that no search has covered. Their streams are disjoint.
    pub fn unsearched(&self, scope: &Slice) -> Vec<Slice> {
        let mut parts = Vec::new();
        let mut rest = scope.clone();
        for known in &self.searched {
            let streams = rest.streams.intersection(&known.streams);
            rest.streams = rest.streams.without(&streams);
            parts.push(Slice { streams, times: scope.times.without(&known.times) });
        }
        parts.push(rest);
        parts.retain(|part| !part.is_empty());
        parts
    }

    /// Returns the parts of `scope` that may have deleted rows. Their streams are disjoint.
    pub fn doubtful(&self, scope: &Slice) -> Vec<Slice> {
        let within = self.matched.iter().map(|matched| Slice {
            streams: matched.streams.intersection(&scope.streams),
            times: matched.times.intersection(&scope.times),
        });
        let mut parts = within.filter(|part| !part.is_empty()).collect();
        for part in self.unsearched(scope) {
            unite(&mut parts, &part);
        }
        parts
    }

    /// Returns its approximate size in memory.
    pub fn heap_bytes(&self) -> usize {
        let bytes = |slice: &Slice| size_of::<Slice>() + slice.streams.heap_bytes() + size_of_val(slice.times.ranges());
        size_of::<Self>() + self.searched.iter().chain(&self.matched).map(bytes).sum::<usize>()
    }
}

/// Adds exactly the rows `added` to `slices`, whose streams stay disjoint. The streams of `added` move to the end.
fn unite(slices: &mut Vec<Slice>, added: &Slice) {
    let mut changed = Vec::new();
    let mut rest = added.clone();
    for slice in slices.iter_mut() {
        let streams = slice.streams.intersection(&added.streams);
        slice.streams = slice.streams.without(&streams);
        rest.streams = rest.streams.without(&streams);
        let times = slice.times.ranges().iter().chain(added.times.ranges());
        changed.push(Slice { streams, times: TimeSet::union(times.copied()) });
    }
    slices.retain(|slice| !slice.is_empty());
    for slice in changed.into_iter().chain([rest]).filter(|slice| !slice.is_empty()) {
        let joined = match slices.iter().position(|other| other.times == slice.times) {
            Some(at) => Slice::around(&[slices.remove(at), slice]),
            None => slice,
        };
        slices.push(joined);
    }
}

/// Returns at most [`SLICES_MAX`] slices that contain `slices`. It joins neighbouring streams, which often share pages.
fn widened(mut slices: Vec<Slice>) -> Vec<Slice> {
    if slices.len() <= SLICES_MAX {
        return slices;
    }
    slices.sort_by_key(|slice| slice.streams.iter().next());
    slices.chunks(slices.len().div_ceil(SLICES_MAX)).map(Slice::around).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use skald_effort::Random;
    use skald_model::time_range_ns;

    use super::*;

    /// Returns the stream and the time of each row, after checking that no stream is in two slices.
    fn rows(slices: &[Slice]) -> BTreeSet<(usize, i64)> {
        assert_eq!(Slice::around(slices).streams.len(), slices.iter().map(|slice| slice.streams.len()).sum::<usize>());
        let times = |slice: &Slice| Vec::from_iter(slice.times.ranges().iter().flat_map(|(from, to)| from.0..to.0));
        let streams = slices.iter().flat_map(|slice| slice.streams.iter().map(move |stream| (stream, slice)));
        streams.flat_map(|(stream, slice)| times(slice).into_iter().map(move |time| (stream, time))).collect()
    }

    #[test]
    fn a_deleted_row_is_always_doubtful_and_few_searches_are_exact() {
        for seed in 0..100 {
            let random = &mut Random::mmix(seed);
            let (count, one_in) = (random.one_of(&[4, SLICES_MAX, 60]), random.one_of(&[3, 30]));
            let all = Slice { streams: (0..count).into(), times: time_range_ns(0, 20).into() };
            let mut deleted = rows(std::slice::from_ref(&all));
            deleted.retain(|_| random.below(one_in) == 0);
            let (mut matches, mut cleared) = (DeleteMatches::default(), BTreeSet::new());
            for _ in 0..12 {
                let from = random.below(20) as i64;
                let times = time_range_ns(from, 20.min(from + 1 + random.below(12) as i64));
                let searched = all.with_streams(|_| random.below(2) == 0).at(times.into());
                let mut found = BTreeMap::<_, Vec<_>>::new();
                for row @ (stream, time) in rows(std::slice::from_ref(&searched)) {
                    if deleted.contains(&row) {
                        found.entry(stream).or_default().push(time_range_ns(time, time + 1));
                    } else {
                        cleared.insert(row);
                    }
                }
                matches.add(&searched, &found);
                let doubtful = rows(&matches.doubtful(&all));
                assert!(doubtful.is_superset(&deleted), "seed {seed}");
                assert_eq!(doubtful.union(&cleared).count(), count * 20, "seed {seed}");
                assert!(count > SLICES_MAX || doubtful.is_disjoint(&cleared), "seed {seed}");
                assert!(matches.searched.len().max(matches.matched.len()) <= SLICES_MAX);
            }
        }
    }
}
