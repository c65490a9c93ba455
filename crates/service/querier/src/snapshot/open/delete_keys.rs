//! The keys under which a querier remembers where the delete requests of a snapshot match.
//!
//! An outcome is keyed by the section's content and by all requests at its times, and depends on nothing else. Even a
//! template's `now` is the end of its request. So a new or cancelled request starts afresh, and a change of retention or
//! another user's selector needs no new search.

use std::{collections::HashMap, hash::Hash, sync::Arc};

use skald_logql::Matcher;
use skald_model::{TimeRange, TimeSet, Timestamp, common};
use skald_planner::Slice;
use skald_segment::SectionSpan;
use skald_wire::pb;
use xxhash_rust::xxh3::Xxh3;

use super::section::{Section, SectionSlice};
use crate::{
    caches::MatchesKey,
    fetcher::Fetcher,
    snapshot::{attempt::Attempt, scope::Scope},
};

pub(crate) struct DeleteKeys {
    fetcher: Arc<Fetcher>,
    /// The times and the hash of each request.
    requests: Vec<(TimeRange, u128)>,
    /// The hash of all that selects streams.
    selection: u128,
}

impl DeleteKeys {
    /// Returns `None` if none of the `requests` concerns `scope`, or if optimisations are off.
    pub(super) fn new(attempt: &Attempt, scope: &Scope, requests: &[pb::Deletion]) -> Option<Self> {
        if scope.optimizations.are_off() || !requests.iter().any(|request| overlap(times_of(request), scope.range)) {
            return None;
        }
        let key = |it: &pb::Deletion| (times_of(it), hash((&it.query, it.from_ns, it.through_ns, it.arrived_by)));
        let matchers = Vec::from_iter(scope.expr.matchers.iter().map(Matcher::to_string));
        let streams = scope.streams();
        let shard = (streams.from.to_string(), streams.to.as_ref().map(ToString::to_string));
        Some(Self {
            fetcher: attempt.storage.fetcher.clone(),
            requests: requests.iter().map(key).collect(),
            selection: hash((attempt.tenant.as_str(), matchers, shard)),
        })
    }

    /// Returns the hash of the requests at `times`, if there are any.
    fn requests_at(&self, times: TimeRange) -> Option<u128> {
        let concerned = self.requests.iter().filter(|(covered, _)| overlap(*covered, times));
        concerned.map(|(_, hash)| *hash).reduce(u128::wrapping_add)
    }

    /// Returns `None` for a section that is not searched: no request concerns it, or an ingester will soon replace it.
    pub(crate) fn of(&self, section: &Section) -> Option<MatchesKey> {
        if section.is_in_memory {
            return None;
        }
        Some((section.content, self.requests_at(section.entry.times())?))
    }

    /// Gives the `selected` sections the outcomes of earlier searches. Also notes the selected streams of all `listed`
    /// sections, for [`DeleteKeys::doubtful_times`]. CPU-bound.
    pub(crate) fn recall(&self, listed: &[SectionSpan], selected: &[SectionSlice]) {
        let known = &self.fetcher.caches.delete_matches;
        let mut selections = HashMap::new();
        for SectionSlice { section, slice, .. } in selected {
            *section.delete_matches.lock() = self.of(section).and_then(|key| known.get(key));
            let id = SectionSpan::of(&section.object, &section.entry).id;
            selections.insert(id, (section.content, slice.streams.clone()));
        }
        for span in listed.iter().filter(|span| self.requests_at(span.times).is_some()) {
            known.insert_selection((span.id, self.selection), selections.get(&span.id).cloned());
        }
    }

    /// Returns the times of `range` at which the selected streams of a section may have deleted rows. Needs no index.
    pub(crate) fn doubtful_times(&self, span: &SectionSpan, range: TimeRange) -> Vec<TimeRange> {
        let known = &self.fetcher.caches.delete_matches;
        let Some(requests) = self.requests_at(span.times) else { return Vec::new() };
        let times = common(span.times, range);
        let Some(selection) = known.selection((span.id, self.selection)) else { return vec![times] };
        let Some((content, streams)) = selection else { return Vec::new() };
        let Some(matches) = known.get((content, requests)) else { return vec![times] };
        let doubtful = matches.doubtful(&Slice { streams, times: TimeSet::from(times) });
        doubtful.iter().flat_map(|slice| slice.times.ranges()).copied().collect()
    }
}

/// Returns the times of the rows that `request` may cover.
pub(crate) fn times_of(request: &pb::Deletion) -> TimeRange {
    (Timestamp(request.from_ns), Timestamp(request.through_ns).next())
}

fn overlap(a: TimeRange, b: TimeRange) -> bool {
    let (from, to) = common(a, b);
    from < to
}

fn hash(value: impl Hash) -> u128 {
    let mut hasher = Xxh3::new();
    value.hash(&mut hasher);
    hasher.digest128()
}
