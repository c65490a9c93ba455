//! Decides whether results were computed from the state that their validators describe. Pure.
//!
//! Validators and results come from different tasks, so possibly from different queriers, gateways, rules and
//! clocks. Rows that arrive in between do no harm, because they change the validators for good. All other differences
//! are in the read state that each task reports ([`pb::Basis`]).

use std::collections::BTreeMap;

use skald_logql::SEMANTICS_VERSION;
use skald_model::{TenantId, TimeRange, TimeSet, Timestamp};
use skald_wire::pb;
use xxhash_rust::xxh3::xxh3_64;

use crate::request::{Purpose, ReadStateSink};

/// The states of the tasks of one query.
#[derive(Debug, Default)]
pub(crate) struct ReadStates {
    tenants: BTreeMap<TenantId, Agreement>,
    /// True if a task has reported no state, or one that differs for all times.
    is_spoiled: bool,
    /// The times at which a result may lack an unacknowledged row that a sum includes.
    pub(crate) unsummed: TimeSet,
}

/// The state that the tasks of one tenant have in common.
#[derive(Debug)]
struct Agreement {
    retention: u64,
    deletions: Option<u64>,
    /// The earliest and the latest value of each horizon.
    horizons_ns: Vec<(i64, i64)>,
    /// Root generations.
    newest_of_validators: u64,
    oldest_of_results: u64,
}

impl ReadStateSink for ReadStates {
    fn add(&mut self, tenant: &TenantId, purpose: Purpose, state: Option<&pb::Basis>) {
        // The results of a querier that reads queries differently belong under other keys.
        let state = state.filter(|state| state.semantics_version == SEMANTICS_VERSION);
        let agrees = state.is_some_and(|state| {
            let agreement = self.tenants.entry(tenant.clone()).or_insert_with(|| Agreement::new(state));
            agreement.add(purpose, state)
        });
        self.is_spoiled |= !agrees;
        if purpose == Purpose::Result && state.is_some_and(|state| state.lacks_ingester) {
            self.add_unsummed(vec![(Timestamp::MIN, Timestamp::MAX)]);
        }
    }

    fn add_unsummed(&mut self, times: Vec<TimeRange>) {
        self.unsummed = TimeSet::union(self.unsummed.ranges().iter().copied().chain(times));
    }
}

impl ReadStates {
    /// Returns whether results that read only `times` may be stored under the validators.
    pub(crate) fn agree_on(&self, (from, to): TimeRange) -> bool {
        !self.is_spoiled && self.horizons_ns().all(|(earliest, latest)| latest <= from.0 || earliest >= to.0)
    }

    /// Returns the earliest and the latest value of each horizon, by tenant.
    pub(crate) fn horizons_ns(&self) -> impl Iterator<Item = (i64, i64)> {
        self.tenants.values().flat_map(|agreement| &agreement.horizons_ns).copied()
    }

    /// Returns a hash of the retention rules, cutoffs and pending delete requests of all tenants, if the tasks agree on them.
    pub(crate) fn hiding(&self) -> Option<u64> {
        if self.is_spoiled {
            return None;
        }
        let all = Vec::from_iter(self.tenants.iter().map(|(tenant, it)| (tenant.as_str(), it.retention, it.deletions)));
        Some(xxh3_64(format!("{all:?}").as_bytes()))
    }
}

impl Agreement {
    fn new(first: &pb::Basis) -> Self {
        Self {
            retention: first.retention,
            deletions: None,
            horizons_ns: first.horizons_ns.iter().map(|&horizon| (horizon, horizon)).collect(),
            newest_of_validators: 0,
            oldest_of_results: u64::MAX,
        }
    }

    /// Adds a state, and returns whether it agrees with the earlier ones in all but the horizons.
    fn add(&mut self, purpose: Purpose, state: &pb::Basis) -> bool {
        for ((earliest, latest), &horizon) in self.horizons_ns.iter_mut().zip(&state.horizons_ns) {
            *earliest = horizon.min(*earliest);
            *latest = horizon.max(*latest);
        }
        state.retention == self.retention && state.view.is_none_or(|view| self.add_view(purpose, view))
    }

    fn add_view(&mut self, purpose: Purpose, view: pb::ViewBasis) -> bool {
        match purpose {
            Purpose::Validators => self.newest_of_validators = self.newest_of_validators.max(view.generation),
            Purpose::Result => self.oldest_of_results = self.oldest_of_results.min(view.generation),
        }
        // An older root may lack an import or a finished request. Pending requests must be equal, because a
        // cancellation brings the earlier validators back.
        let deletions = *self.deletions.get_or_insert(view.deletions);
        deletions == view.deletions && self.oldest_of_results >= self.newest_of_validators
    }
}
