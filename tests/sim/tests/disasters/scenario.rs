//! The settings and the load of a history, as its seed chooses them.

use std::time::Duration;

use rand::{RngExt, SeedableRng, rngs::SmallRng};
use skald_catalog::MergePolicy;
use skald_limits::{ByteSize, DemoteLabels, Limits, Period, StreamRetention};
use skald_querier::{FetchThresholds, StoreCost};

use crate::line::{Label, Line};

const MINUTE: Duration = Duration::from_secs(60);

/// The period of streams that no rule names. It is longer than the age of any line.
const DEFAULT_PERIOD: Duration = Duration::from_hours(30 * 24);

/// The shortest period of the rules.
pub(crate) const SHORT_PERIOD: Duration = MINUTE.saturating_mul(25);

/// The retention rules, by rising priority. The last names the label that may be demoted.
const RULES: [(Label, &str, Duration); 3] = [
    (Label::App, "a0", SHORT_PERIOD),
    (Label::App, "a1", MINUTE.saturating_mul(24 * 60)),
    (Label::Pod, "p1", MINUTE.saturating_mul(210)),
];

/// A rule that is taken back after it has removed lines.
pub(crate) const MISTAKEN_RULE: (Label, &str, Duration) = (Label::Pod, "p2", MINUTE.saturating_mul(24 * 60));

/// A size that a tenant reaches within a history.
const RETENTION_SIZE: u64 = 3_000;

/// More runs than a summary needs sections.
const UNMERGED_RUNS: usize = 40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Demotion {
    Never,
    Always,
    /// Each start of the distributor decides anew, so that a retry may be in another variant than its first attempt.
    Sometimes,
}

/// A change of retention that is taken back.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Mistake {
    Period(Duration),
    /// A further rule, of the highest priority.
    Rule(Label, &'static str, Duration),
    Size(u64),
    /// The rules are gone, as with an empty overrides file, and another period applies.
    NoRules(Duration),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Scenario {
    pub(crate) replication_factor: usize,
    /// Processes of each of the roles gateway, compactor and querier.
    pub(crate) peers: usize,
    /// With more than one, each has a process of every role, and all run the health model.
    pub(crate) zones: usize,
    /// Whether replicas go to distinct zones of ingesters. These share one network.
    pub(crate) is_zone_aware: bool,
    /// `distributor.send_quorum_only`. With replicas, it implies zone awareness.
    pub(crate) sends_quorum_only: bool,
    pub(crate) heartbeat_timeout: Duration,
    /// The compactors' grace period.
    pub(crate) grace: Duration,
    /// How many of [`RULES`] apply.
    pub(crate) rules: usize,
    /// Whether [`MISTAKEN_RULE`] applies to the processes that start.
    pub(crate) has_mistaken_rule: bool,
    /// It applies to the processes that start.
    pub(crate) mistake: Option<Mistake>,
    /// Zero, unless a history is about mistakes: otherwise none would last long enough to remove a line.
    pub(crate) retention_delay: Duration,
    pub(crate) has_size_limit: bool,
    pub(crate) has_deletes: bool,
    pub(crate) demotion: Demotion,
    /// One push in this many repeats an earlier one.
    pub(crate) retried_one_in: usize,
    /// Whether some pushes are large enough for memory sections.
    pub(crate) has_bursts: bool,
    /// Whether merges wait, so that windows get enough sections for summaries.
    pub(crate) has_many_sections: bool,
    pub(crate) caches_results: bool,
    pub(crate) splits_queries: bool,
    /// The age from which a range may be answered without the ingesters.
    pub(crate) history_age: Option<Duration>,
    pub(crate) thresholds: FetchThresholds,
}

impl Scenario {
    /// Three replicas, and nothing that hides a line.
    pub(crate) fn plain() -> Self {
        Self { rules: 0, has_deletes: false, ..Self::for_disaster(0, 3) }
    }

    /// A scenario with one process of each role but the ingester.
    pub(crate) fn for_disaster(seed: u64, replication_factor: usize) -> Self {
        // A cutoff is only in the root, so a disaster may undo it.
        Self { replication_factor, peers: 1, has_size_limit: false, ..Self::for_faults(seed) }
    }

    /// A scenario with the results cache. Most have no deletes, which turn sums off.
    pub(crate) fn for_refreshes(seed: u64) -> Self {
        Self {
            rules: 0,
            has_deletes: seed % 4 == 2,
            demotion: Demotion::Never,
            has_bursts: false,
            caches_results: true,
            splits_queries: true,
            ..Self::for_disaster(seed, if seed.is_multiple_of(3) { 1 } else { 3 })
        }
    }

    /// Three zones. Nothing is deleted, because a floor may not reach a zone that is cut off.
    pub(crate) fn with_zones(seed: u64) -> Self {
        // It must exceed the timeouts of calls and probes, which are not scaled down.
        let heartbeat_timeout = Duration::from_secs(20);
        Self {
            zones: 3,
            peers: 3,
            heartbeat_timeout,
            has_deletes: false,
            has_bursts: false,
            ..Self::for_disaster(seed, 3)
        }
    }

    pub(crate) fn has_zones(&self) -> bool {
        self.zones > 1
    }

    pub(crate) fn for_faults(seed: u64) -> Self {
        let mut rng = SmallRng::seed_from_u64(!seed);
        Self {
            replication_factor: if rng.random_ratio(1, 5) { 1 } else { 3 },
            peers: 2,
            zones: 1,
            is_zone_aware: false,
            sends_quorum_only: seed % 2 == 1,
            heartbeat_timeout: Duration::from_secs(4),
            grace: crate::environment::GRACE,
            has_mistaken_rule: false,
            mistake: None,
            retention_delay: Duration::ZERO,
            history_age: None,
            rules: rng.random_range(0..=RULES.len()),
            has_size_limit: rng.random_ratio(1, 5),
            has_deletes: rng.random_ratio(2, 3),
            demotion: [Demotion::Never, Demotion::Always, Demotion::Sometimes][rng.random_range(0..3)],
            retried_one_in: [3, 8, 30][rng.random_range(0..3)],
            has_bursts: rng.random_ratio(1, 3),
            has_many_sections: rng.random(),
            caches_results: rng.random_ratio(2, 3),
            splits_queries: rng.random(),
            thresholds: any_thresholds(&mut rng),
        }
    }

    /// The limits of a process. `coin` decides what differs between its starts.
    pub(crate) fn limits(&self, coin: bool) -> Limits {
        let rule = |(priority, (label, value, period)): (usize, &(Label, &str, Duration))| StreamRetention {
            selector: format!(r#"{{{}="{value}"}}"#, label.name()),
            priority: priority as i64,
            period: Period(*period),
        };
        let demotes = self.demotion == Demotion::Always || (self.demotion == Demotion::Sometimes && coin);
        let names = Vec::from_iter(demotes.then(|| Label::Pod.name().to_owned()));
        let rules = RULES[..self.rules].iter().chain(self.has_mistaken_rule.then_some(&MISTAKEN_RULE));
        let defaults = Limits::default();
        let mut limits = Limits {
            reject_old_samples: false,
            max_entries_limit_per_query: 100_000,
            split_queries_by_interval: if self.splits_queries {
                defaults.split_queries_by_interval
            } else {
                Period::ZERO
            },
            retention_period: if self.rules > 0 { Period(DEFAULT_PERIOD) } else { Period::ZERO },
            retention_stream: rules.enumerate().map(rule).collect(),
            retention_size: ByteSize(if self.has_size_limit { RETENTION_SIZE } else { 0 }),
            demote_labels: DemoteLabels { names, ..DemoteLabels::default() },
            ..defaults
        };
        match self.mistake {
            Some(Mistake::Period(period)) => limits.retention_period = Period(period),
            Some(Mistake::Rule(label, value, period)) => {
                limits.retention_stream.push(rule((9, &(label, value, period))))
            }
            Some(Mistake::Size(bytes)) => limits.retention_size = ByteSize(bytes),
            Some(Mistake::NoRules(period)) => {
                (limits.retention_period, limits.retention_stream) = (Period(period), vec![])
            }
            None => {}
        }
        limits
    }

    /// The age at which `line` expires.
    pub(crate) fn period_of(&self, line: &Line) -> Duration {
        let rule = RULES[..self.rules].iter().rfind(|(label, value, _)| line.value(*label) == *value);
        match (self.mistake, rule) {
            (Some(Mistake::NoRules(period)), _) | (Some(Mistake::Period(period)), None) => period,
            (Some(Mistake::Rule(label, value, period)), _) if line.value(label) == value => period,
            _ => rule.map_or(DEFAULT_PERIOD, |(_, _, period)| *period),
        }
    }

    pub(crate) fn merge_policy(&self) -> MergePolicy {
        // Merges copy sections of a few rows.
        let usual = MergePolicy { copy_bytes_min: 0, copy_stream_bytes_min: 0, ..MergePolicy::default() };
        if self.has_many_sections { MergePolicy { open_runs_max: UNMERGED_RUNS, ..usual } } else { usual }
    }
}

/// Each threshold is the shipped one, one that some reads of a history pass, or one that all pass.
fn any_thresholds(rng: &mut SmallRng) -> FetchThresholds {
    let shipped = FetchThresholds::new(u64::MAX, StoreCost::BUCKET);
    let mut any = |values: [u64; 3]| values[rng.random_range(0..3)];
    FetchThresholds {
        portion_bytes: any([shipped.portion_bytes, 256 << 10, 32 << 10]),
        undivided_bytes: any([shipped.undivided_bytes, 512 << 10, 0]),
        whole_streams_max: any([shipped.whole_streams_max, 2, 0]),
        first_read_bytes: any([shipped.first_read_bytes, 256, 32]),
        read_ahead_bytes: any([shipped.read_ahead_bytes, 16 << 10, 1]),
        alone_for: Duration::from_millis(any([shipped.alone_for.as_millis() as u64, 0, 0])),
        store: StoreCost {
            request_bytes: any([shipped.store.request_bytes, 1 << 10, 0]),
            round_trip_bytes: any([shipped.store.round_trip_bytes, 1 << 10, 0]),
            batch_bytes: any([shipped.store.batch_bytes, 16 << 10, 1 << 10]),
        },
        full_text_gain_min: any([shipped.full_text_gain_min, 0, 0]),
        delete_search_bytes: any([shipped.delete_search_bytes, 1 << 10, 1]),
    }
}
