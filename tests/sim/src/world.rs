//! The state of a history: the bucket, ingesters, gateways, compactors, gossip, and a record of the clients' pushes.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use skald_blob::{FaultPlan, FaultStore, MemoryStore, MeteredStore, Operation};
use skald_catalog::Catalog;
use skald_gossip::Gossip;
use skald_limits::LimitsTable;
use skald_retention::Retention;
use skald_ring::RingConfig;
use skald_runtime::{Clock, MonotonicClock};
use tokio::time::Instant;

use crate::{
    bucket::Watched,
    checkers::{Checks, Watch},
    gossip::GossipNetwork,
    ingester::Ingester,
    removal::{self, DeleteRecord},
    rows::{PushedRow, TENANTS},
    services::Services,
    settings::{HEARTBEAT_TIMEOUT, INGESTERS},
    variant::Variant,
};

/// Virtual wall time at the start of a history, in ns: a few seconds before a window ends.
const EPOCH_NS: i64 = 1_800_007_190 * 1_000_000_000;

pub(crate) struct World {
    pub(crate) variant: Variant,
    /// Whether events are printed.
    verbose: bool,
    pub(crate) ring: RingConfig,
    pub(crate) time: Time,
    rng: RefCell<SmallRng>,
    /// The checkers' view of the bucket.
    pub(crate) watch: Arc<Mutex<Watch>>,
    pub(crate) metered: Arc<MeteredStore>,
    pub(crate) faults: Arc<FaultStore>,
    /// The ingesters' access to the bucket.
    pub(crate) catalog: Catalog,
    pub(crate) network: GossipNetwork,
    pub(crate) ingesters: Vec<RefCell<Ingester>>,
    pub(crate) disks_lost: Cell<usize>,
    pub(crate) services: Services,
    pub(crate) pushed: RefCell<BTreeMap<u64, PushedRow>>,
    /// The clients' delete requests.
    pub(crate) deletes: RefCell<Vec<DeleteRecord>>,
    /// Per tenant, the limits that compactors use and the retention rules that readers use.
    pub(crate) limits: Arc<LimitsTable>,
    pub(crate) retention: Vec<Retention>,
    pub(crate) checks: RefCell<Checks>,
    /// Set when the fault phase has ended.
    pub(crate) over: Cell<bool>,
}

impl World {
    pub(crate) fn new(seed: u64, variant: Variant, verbose: bool) -> Rc<Self> {
        let time = Time(Instant::now());
        let watch: Arc<Mutex<Watch>> = Arc::default();
        let bucket = Watched {
            memory: MemoryStore::with_clock(Clock::new(move || time.now_ns())),
            watch: watch.clone(),
            now_ms: Box::new(move || time.now_ms() as i64),
        };
        let metered = Arc::new(MeteredStore::new(Arc::new(bucket)));
        let faults = Arc::new(FaultStore::new(metered.clone(), seed));
        faults.set_plan(FaultPlan { rejected: 10, landed: 60, lost: 40, late: 40, doubled: 20, torn: 50 });
        let latency = Mutex::new(SmallRng::seed_from_u64(seed ^ 0x1a7e));
        faults.set_hook(move |operation, _| {
            let millis = match operation {
                // Writes take longest.
                Operation::Create | Operation::Put => latency.lock().random_range(5..120),
                _ => latency.lock().random_range(1..40),
            };
            Box::pin(tokio::time::sleep(Duration::from_millis(millis)))
        });
        // A single replica exposes faults that three would hide, and three survive faults that one cannot.
        let alone = seed.is_multiple_of(3) || variant == Variant::DropLeaversWatermark;
        let replication_factor = if alone { 1 } else { 3 };
        let early_s = if variant == Variant::ExpireEarly { 5 } else { 0 };
        let tenants = || 0..TENANTS.len();
        let retention = |tenant| Retention::new(&removal::limits(tenant, 0)).expect("the selectors are right");
        Rc::new(Self {
            variant,
            verbose,
            ring: RingConfig { replication_factor, heartbeat_timeout: HEARTBEAT_TIMEOUT, zone_awareness: false },
            time,
            rng: RefCell::new(SmallRng::seed_from_u64(seed)),
            watch,
            metered,
            catalog: Catalog::new(faults.clone(), 0),
            faults,
            network: GossipNetwork::new(Gossip::in_process(Clock::new(move || time.now_ns()))),
            ingesters: (0..INGESTERS).map(|i| RefCell::new(Ingester::new(i))).collect(),
            disks_lost: Cell::new(0),
            services: Services::new(seed),
            pushed: RefCell::default(),
            deletes: RefCell::default(),
            limits: Arc::new(removal::limits_table(early_s)),
            retention: tenants().map(retention).collect(),
            checks: RefCell::default(),
            over: Cell::new(false),
        })
    }

    /// Prints an event if the run is verbose.
    pub(crate) fn trace(&self, event: impl FnOnce() -> String) {
        if self.verbose {
            println!("{:>8.3}  {}", self.time.elapsed().as_secs_f64(), event());
        }
    }

    /// A random number below `bound`.
    pub(crate) fn random_below(&self, bound: u64) -> u64 {
        self.rng.borrow_mut().random_range(0..bound)
    }

    /// Returns `true` with a probability of `percent`.
    pub(crate) fn chance(&self, percent: u64) -> bool {
        self.random_below(100) < percent
    }

    /// Waits for a random time in milliseconds.
    pub(crate) async fn idle(&self, millis: std::ops::Range<u64>) {
        let millis = self.rng.borrow_mut().random_range(millis);
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }
}

/// The clock of a history. It is virtual, and advances only while all tasks are idle.
#[derive(Clone, Copy)]
pub(crate) struct Time(Instant);

impl Time {
    pub(crate) fn now_ns(self) -> i64 {
        EPOCH_NS + self.0.elapsed().as_nanos() as i64
    }

    pub(crate) fn now_ms(self) -> u64 {
        (self.now_ns() / 1_000_000) as u64
    }

    pub(crate) fn elapsed(self) -> Duration {
        self.0.elapsed()
    }

    pub(crate) fn monotonic(self) -> MonotonicClock {
        MonotonicClock::new(move || self.0.elapsed())
    }
}
