//! What all processes share: time, randomness, gossip, the network, the bucket, the faults, and intervals scaled down to
//! seconds.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicI64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use skald_blob::{BlobError, FaultPlan, FaultStore, MemoryStore};
use skald_cache::{MemoryCache, MemoryConfig};
use skald_gossip::Gossip;
use skald_ring::RingConfig;
use skald_runtime::{Clock, MonotonicClock};

use crate::{
    coverage::{Coverage, SUMMARY_READ, WINDOW_FILTER_READ},
    fault::Fault,
    network::Network,
    scenario::Scenario,
    storage::Bucket,
    throttling::RateLimit,
};

/// The ingesters at the start of a history.
pub(crate) const INGESTERS: usize = 3;

pub(crate) const HEARTBEAT: Duration = Duration::from_millis(500);
pub(crate) const MEMTABLE_AGE: Duration = Duration::from_secs(2);
pub(crate) const GRACE: Duration = Duration::from_secs(6);

/// Time after which a line that its owner has is in the bucket.
pub(crate) const FLUSHED_AFTER: Duration = Duration::from_secs(4);

/// Time after which its flushed objects are folded and deleted.
pub(crate) const COLLECTED_AFTER: Duration = Duration::from_secs(22);

/// Lets a kill fall between two requests to the bucket.
const BUCKET_LATENCY: Duration = Duration::from_millis(15);

/// The latency of a slow bucket or ingester.
pub(crate) const SLOW_LATENCY: Duration = Duration::from_secs(3);

/// Spans of wall time, in ns.
pub(crate) const SECOND: i64 = 1_000_000_000;
pub(crate) const HOUR: i64 = 3600 * SECOND;
pub(crate) const DAY: i64 = 24 * HOUR;

/// Virtual wall time at the start of a history. It is 50 minutes into a window.
const EPOCH_NS: i64 = 1_800_003_000 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    IndexGateway(usize),
    Ingester(usize),
    Compactor(usize),
    Distributor(usize),
    /// With a scheduler.
    Frontend(usize),
    Querier(usize),
    Ruler(usize),
}

impl Role {
    /// Its number among those of its role. In a scenario with zones, that is its zone.
    pub(crate) fn number(self) -> usize {
        match self {
            Self::IndexGateway(number)
            | Self::Ingester(number)
            | Self::Compactor(number)
            | Self::Distributor(number)
            | Self::Frontend(number)
            | Self::Querier(number)
            | Self::Ruler(number) => number,
        }
    }

    /// The zone of an ingester or a distributor in a zone-aware ring. The first nine are in zones of 4, 3 and 2.
    pub(crate) fn ring_zone(self) -> &'static str {
        ["a", "b", "c", "a", "b", "c", "a", "b", "a"][self.number() % 9]
    }

    pub(crate) fn id(self) -> String {
        format!("{self:?}").to_lowercase().replace('(', "-").replace(')', "")
    }

    pub(crate) fn address(self) -> String {
        format!("{}:9095", self.id())
    }
}

/// The faults that last, with the elapsed time at which each began.
pub(crate) type Faults = Arc<Mutex<BTreeMap<Fault, Duration>>>;

#[derive(Clone)]
pub(crate) struct Environment {
    elapsed_ns: Arc<AtomicI64>,
    rng: Arc<Mutex<SmallRng>>,
    faults: Faults,
    /// Each process's way to the bucket.
    stores: Arc<Mutex<BTreeMap<Role, Arc<FaultStore>>>>,
    pub(crate) scenario: Scenario,
    pub(crate) coverage: Coverage,
    pub(crate) clock: Clock,
    /// The clock of the bucket and the compactors, which may be wrong.
    pub(crate) store_clock: Clock,
    pub(crate) ring: RingConfig,
    /// The rings of the zone to whose process this copy belongs.
    pub(crate) gossip: Gossip,
    /// Those of all zones but the first.
    other_gossip: Vec<Gossip>,
    pub(crate) network: Arc<Network>,
    pub(crate) bucket: Bucket,
    /// The results cache, which outlasts a frontend as Redis does.
    pub(crate) results: Arc<MemoryCache>,
}

impl Environment {
    pub(crate) fn new(seed: u64, scenario: Scenario) -> Self {
        let (elapsed_ns, faults, coverage) = (Arc::<AtomicI64>::default(), Faults::default(), Coverage::default());
        let shared_ns = Arc::clone(&elapsed_ns);
        let clock = Clock::new(move || EPOCH_NS + shared_ns.load(Relaxed));
        let (true_clock, shared_faults) = (clock.clone(), Arc::clone(&faults));
        let error_ns = move || if shared_faults.lock().contains_key(&Fault::ClockAhead) { 365 * DAY } else { 0 };
        let store_clock = Clock::new(move || true_clock.now_ns() + error_ns());
        let Scenario { replication_factor, heartbeat_timeout, .. } = scenario;
        let zone_awareness = scenario.is_zone_aware || (scenario.sends_quorum_only && replication_factor > 1);
        Self {
            elapsed_ns,
            rng: Arc::new(Mutex::new(SmallRng::seed_from_u64(seed))),
            stores: Arc::default(),
            ring: RingConfig { replication_factor, heartbeat_timeout, zone_awareness },
            gossip: Gossip::in_process(clock.clone()),
            other_gossip: (1..scenario.zones).map(|_| Gossip::in_process(clock.clone())).collect(),
            network: Arc::new(Network::new(Arc::clone(&faults), coverage.clone())),
            bucket: Bucket(Arc::new(MemoryStore::with_clock(store_clock.clone()))),
            results: Arc::new(MemoryCache::new(MemoryConfig::default())),
            faults,
            scenario,
            coverage,
            clock,
            store_clock,
        }
    }

    /// A copy with random numbers of its own, so that what one process draws does not change another's.
    pub(crate) fn fork(&self) -> Self {
        Self { rng: Arc::new(Mutex::new(SmallRng::seed_from_u64(self.random()))), ..self.clone() }
    }

    /// A [fork](Self::fork) for the process `role`.
    pub(crate) fn fork_for(&self, role: Role) -> Self {
        Self { gossip: self.gossip_of(role.number() % self.scenario.zones).clone(), ..self.fork() }
    }

    fn gossip_of(&self, zone: usize) -> &Gossip {
        zone.checked_sub(1).map_or(&self.gossip, |index| &self.other_gossip[index])
    }

    /// Passes the rings of each zone to those that hear it.
    pub(crate) fn spread_gossip(&self) {
        for from in 0..self.scenario.zones {
            for to in (0..self.scenario.zones).filter(|&to| to != from && !self.has(Fault::NoGossip(from, to))) {
                self.gossip_of(to).merge(&self.gossip_of(from).snapshot());
            }
        }
    }

    pub(crate) fn random(&self) -> u64 {
        self.rng.lock().random()
    }

    pub(crate) fn below(&self, bound: usize) -> usize {
        self.random() as usize % bound
    }

    pub(crate) fn one_in(&self, cases: usize) -> bool {
        self.below(cases) == 0
    }

    pub(crate) fn choose<T: Copy>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    pub(crate) fn advance(&self, by: Duration) {
        self.elapsed_ns.fetch_add(by.as_nanos() as i64, Relaxed);
    }

    pub(crate) fn elapsed(&self) -> Duration {
        Duration::from_nanos(self.elapsed_ns.load(Relaxed) as u64)
    }

    pub(crate) fn monotonic(&self) -> MonotonicClock {
        let environment = self.clone();
        MonotonicClock::new(move || environment.elapsed())
    }

    pub(crate) fn has(&self, fault: Fault) -> bool {
        self.faults.lock().contains_key(&fault)
    }

    pub(crate) fn age_of(&self, fault: Fault) -> Option<Duration> {
        self.faults.lock().get(&fault).map(|began| self.elapsed() - *began)
    }

    pub(crate) fn begin(&self, fault: Fault) {
        self.faults.lock().insert(fault, self.elapsed());
        self.apply_to_stores();
    }

    pub(crate) fn end(&self, fault: Fault) {
        self.faults.lock().remove(&fault);
        self.apply_to_stores();
    }

    /// The bucket as the process `role` reaches it.
    pub(crate) fn store(&self, role: Role) -> Arc<FaultStore> {
        let store = Arc::clone(self.stores.lock().entry(role).or_insert_with(|| self.connect(role)));
        self.apply_to_stores();
        store
    }

    /// Fails all reads of `key` as an outage would. Only queriers are told the difference: finding it out takes time, and
    /// their clocks stand still while a worker waits for a page.
    pub(crate) fn make_unreadable(&self, key: &str) {
        tracing::info!("makes {key} unreadable");
        for (role, store) in &*self.stores.lock() {
            let reason = "500 Internal Server Error".to_owned();
            let error = match role {
                Role::Querier(_) => BlobError::NotServed { key: key.to_owned(), reason },
                _ => BlobError::Unavailable { key: key.to_owned(), reason },
            };
            store.set_read_error(key, Some(error));
        }
    }

    fn connect(&self, role: Role) -> Arc<FaultStore> {
        let seed = self.random();
        let (store, rng) = (FaultStore::new(self.bucket.0.clone(), seed), Mutex::new(SmallRng::seed_from_u64(seed)));
        let (faults, coverage) = (Arc::clone(&self.faults), self.coverage.clone());
        // It must read the clock of the process that uses it.
        let rate_limit = LazyLock::new(RateLimit::default);
        store.set_hook(move |_, key| {
            if matches!(role, Role::Querier(_)) {
                match key.strip_prefix("sum/") {
                    Some(name) if name.ends_with("/list") => {}
                    Some(name) if name.starts_with("filters/") => coverage.note(WINDOW_FILTER_READ),
                    Some(_) => coverage.note(SUMMARY_READ),
                    None => {}
                }
                if faults.lock().contains_key(&Fault::Throttling) {
                    return Box::pin(rate_limit.clone().pass(coverage.clone()));
                }
                // No latency: the clock stands still while a worker waits for a page.
                return Box::pin(async {});
            }
            let delay = faults.lock().keys().find_map(|fault| match fault {
                Fault::SlowBucket(victim) if *victim == role => Some(SLOW_LATENCY),
                Fault::RandomDelays(seconds) => {
                    Some(Duration::from_secs(seconds[rng.lock().random_range(0..seconds.len())]))
                }
                _ => None,
            });
            Box::pin(tokio::time::sleep(delay.unwrap_or(BUCKET_LATENCY)))
        });
        Arc::new(store)
    }

    fn apply_to_stores(&self) {
        let rejected = self.faults.lock().keys().find_map(|fault| match fault {
            Fault::RandomFailures(thousandths) => Some((*thousandths).into()),
            _ => None,
        });
        for (role, store) in &*self.stores.lock() {
            store.set_plan(FaultPlan { rejected: rejected.unwrap_or(0), ..FaultPlan::default() });
            let is_cut_off = self.has(Fault::Outage) || self.has(Fault::CutOff(*role));
            store.reject_next(if is_cut_off { u64::MAX } else { 0 });
            store.set_full(self.has(Fault::FullBucket));
        }
    }
}
