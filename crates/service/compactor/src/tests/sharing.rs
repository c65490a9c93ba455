//! Several compactors, and several queues in each.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use prometheus_client::{encoding::text::encode, registry::Registry};
use rand::{Rng, SeedableRng, rngs::StdRng};
use skald_blob::Operation;
use skald_catalog::GRACE;
use skald_model::{Labels, RowsBuilder, Timestamp, Writer};
use skald_ring::{COMPACTOR_RING, INGESTER_RING, Instance, PROTOCOL, RingConfig, RingView, Rings, State};
use tokio::{
    sync::{Barrier, Semaphore},
    time::{sleep, timeout},
};

use super::{
    cluster::{Line, NOW_MS},
    deletion::delete_api,
    imported::key,
    site::{ROOTS, Site},
};
use crate::{Compactor, division::Division};

const DAY: i64 = 86_400_000_000_000;
const INTERVAL: Duration = Duration::from_secs(1);

/// Four ingesters, and compactors of these `protocols`.
pub(super) fn rings(protocols: &[u32]) -> Rings {
    let mut rings = Rings::new();
    for (ring, protocols) in [(COMPACTOR_RING, protocols), (INGESTER_RING, &[PROTOCOL; 4][..])] {
        for (number, &protocol) in protocols.iter().enumerate() {
            let id = format!("m{number}");
            let instance = Instance {
                state: State::Active,
                protocol,
                writer: Writer::new(&id),
                ..Instance::new(ring, &id, "m:1")
            };
            rings.update(ring, instance, NOW_MS).unwrap();
        }
    }
    rings
}

/// The value of the series `name`.
pub(super) fn metric(registry: &Registry, name: &str) -> u64 {
    let mut text = String::new();
    encode(&mut text, registry).unwrap();
    let prefix = format!("skald_compactor_{name} ");
    text.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap().parse().unwrap()
}

/// Compactors that fold at every interval.
struct Team {
    site: Site,
    registries: Vec<Registry>,
}

impl Team {
    async fn start(count: usize) -> Self {
        let mut site = Site::new();
        site.cluster.config.interval = INTERVAL;
        site.cluster.config.retention_interval = INTERVAL;
        site.cluster.config.policy.fold_age = Duration::ZERO;
        site.cluster.config.part_bytes = 100;
        site.cluster.rings.send_replace(Arc::new(rings(&vec![PROTOCOL; count])));
        let mut registries: Vec<Registry> = (0..count).map(|_| Registry::default()).collect();
        for (number, registry) in registries.iter_mut().enumerate() {
            site.cluster.start(&format!("m{number}"), true, registry);
        }
        sleep(INTERVAL / 2).await;
        Self { site, registries }
    }

    fn compactor(&self, number: usize) -> Arc<Compactor> {
        self.site.cluster.started.lock()[&format!("m{number}")].clone()
    }

    /// Each ingester flushes a hundred rows of its own, in the day that `day_of` gives it.
    async fn flush(&mut self, seq: u64, day_of: fn(i64) -> i64) {
        for (number, app) in (0..).zip(["a", "b", "c", "d"]) {
            let lines: Vec<Line> = (0..100)
                .map(|at| ("t", app, day_of(number) * DAY + at, 1, format!("flush{seq} line{}", at % 2)))
                .collect();
            self.flush_log(number, seq, &lines).await;
            self.site.written.extend(lines.iter().map(|line| format!("t {app} {} {}", line.2, line.4)));
        }
        self.site.written.sort();
    }

    /// The ingester `number` flushes `lines`, and announces the object.
    async fn flush_log(&self, number: i64, seq: u64, lines: &[Line]) {
        let id = format!("m{number}");
        self.site.cluster.flush(&id, seq, lines).await;
        let writer = Writer::new(&id).unwrap();
        self.site.cluster.rings.send_modify(|rings| _ = Arc::make_mut(rings).raise_watermark(&writer, seq, NOW_MS));
    }

    /// Lets a few rounds pass on the paused clock.
    async fn work(&self) {
        for _ in 0..3 {
            self.site.pass(INTERVAL);
            sleep(INTERVAL).await;
        }
    }

    fn each(&self, name: &str) -> Vec<u64> {
        self.registries.iter().map(|registry| metric(registry, name)).collect()
    }

    /// Holds the reads of packs, and so all merges, until the result is closed.
    fn stall_merges(&self) -> Arc<Semaphore> {
        let gate = Arc::new(Semaphore::new(0));
        let held = gate.clone();
        self.site.store.set_hook(move |operation, key| {
            let held = (operation == Operation::GetRange && key.starts_with("seg/")).then(|| held.clone());
            Box::pin(async move {
                if let Some(gate) = held {
                    gate.acquire().await.unwrap_err();
                }
            })
        });
        gate
    }
}

#[tokio::test(start_paused = true)]
async fn four_compactors_share_the_folds_and_the_merge_of_one_window() {
    let mut team = Team::start(4).await;
    team.flush(1, |_| 0).await;
    let summary = team.compactor(0).run_now().await.unwrap();
    assert_eq!((summary.folds, summary.merges, summary.lost), (4, 1, 0));
    assert_eq!(team.each("objects_total"), [1; 4]);
    let helped = team.each("helped_rows_total");
    assert_eq!(helped.iter().filter(|rows| (86..=114).contains(*rows)).count(), 3, "{helped:?}");
    assert_eq!(team.site.rows().await, team.site.written);
    assert!(team.site.verify().await.overlaps.is_empty(), "the parts form one run");
}

/// With `distributor.send_frames: false`, Skald 1.4.0 had every replica flush its own copy.
#[tokio::test(start_paused = true)]
async fn copies_that_two_compactors_fold_apart_are_stored_once() {
    // Each row is in all logs but one, as with three replicas among four ingesters.
    let lines: Vec<Line> = (0..100).map(|at| ("t", ["a", "b"][at as usize % 2], at, 1, format!("line{at}"))).collect();
    let mut written: Vec<_> = lines.iter().map(|line| format!("t {} {} {}", line.1, line.2, line.4)).collect();
    written.sort();
    let team = Team::start(2).await;
    for number in 0..4 {
        let copies: Vec<Line> = lines.iter().filter(|line| line.2 % 4 != number).cloned().collect();
        team.flush_log(number, 1, &copies).await;
    }
    team.work().await;
    assert_eq!(team.each("objects_total"), [2, 2], "each compactor folds two logs");
    assert_eq!(team.site.rows().await, written);
    assert!(team.site.verify().await.overlaps.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_share_of_a_dead_compactor_is_taken_over() {
    for dead in 0..3 {
        let mut team = Team::start(3).await;
        team.compactor(dead).shutdown().await;
        team.flush(1, |_| 0).await;
        team.compactor((dead + 1) % 3).run_now().await.unwrap();
        assert_eq!(team.site.rows().await, team.site.written, "while the ring still has {dead}");
        team.site
            .cluster
            .rings
            .send_modify(|rings| _ = Arc::make_mut(rings).forget(COMPACTOR_RING, &format!("m{dead}"), NOW_MS));
        team.flush(2, |_| 0).await;
        team.work().await;
        assert_eq!(team.site.rows().await, team.site.written, "without {dead}");
        assert!(team.site.verify().await.overlaps.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_part_that_waits_for_its_upload_leaves_its_core_to_the_next() {
    let mut site = Site::new();
    let spool = tempfile::tempdir().unwrap();
    site.cluster.config.directory = Some(spool.path().into());
    site.cluster.config.part_bytes = 1 << 20;
    site.cluster.rings.send_replace(Arc::new(rings(&[PROTOCOL; 2])));
    let [owner, helper] = ["m0", "m1"].map(|id| site.cluster.start(id, false, &mut Registry::default()));
    helper.shutdown().await;
    flush_noise(&site, 1).await;
    owner.run_now().await.unwrap();
    flush_noise(&site, 2).await;

    // The first pack is that of the fold. Those of the two parts pass only together.
    let packs = Arc::new(AtomicUsize::new(0));
    let barrier = Arc::new(Barrier::new(2));
    let counted = packs.clone();
    site.store.set_hook(move |operation, key| {
        let is_pack = operation == Operation::Create && key.starts_with("seg/");
        let barrier = (is_pack && counted.fetch_add(1, Ordering::Relaxed) > 0).then(|| barrier.clone());
        Box::pin(async move {
            if let Some(barrier) = barrier {
                barrier.wait().await;
            }
        })
    });
    let summary = timeout(Duration::from_mins(1), owner.run_now()).await.unwrap().unwrap();
    assert_eq!((summary.merges, packs.load(Ordering::Relaxed)), (1, 3));
    assert_eq!(site.rows().await.len(), 4);
}

/// Flushes two streams that are too large and random for their packs to stay in memory.
async fn flush_noise(site: &Site, seq: u64) {
    let mut random = StdRng::seed_from_u64(seq);
    let mut rows = RowsBuilder::new();
    for app in ["a", "b"] {
        let mut noise = vec![0; 1 << 20];
        random.fill_bytes(&mut noise);
        rows.push(&Labels::from_pairs([("app", app)]), Timestamp(seq as i64), 1, b"line", [("noise", &noise[..])]);
    }
    site.cluster.flush_rows("m0", seq, [(key(), rows.finish())]).await;
}

#[tokio::test(start_paused = true)]
async fn deletes_and_retention_of_one_tenant_are_divided_by_day() {
    let mut team = Team::start(4).await;
    team.flush(1, |number| number).await;
    team.work().await;
    let request = "query=%7Bapp=~%22.%2B%22%7D%7C=%22line1%22&start=1970-01-01T00:00:00Z";
    assert_eq!(delete_api(&team.compactor(0), "POST", request).await.0, 204);
    team.work().await;
    assert_eq!(team.each("deleted_rows_total"), [50; 4]);
    assert!(!team.site.cluster.content().await.root().deletes[0].is_pending());
    team.site.cluster.limits.lock().retention_period = skald_limits::Period::days(1);
    team.work().await;
    assert_eq!(team.each("expired_rows_total"), [50; 4]);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_merge_holds_up_no_fold_and_outlives_a_collection() {
    let mut team = Team::start(1).await;
    // Each of the next two collections has a flushed object to delete.
    for seq in 1..=2 {
        team.flush(seq, |_| 0).await;
        team.work().await;
        team.site.pass(GRACE / 2);
    }
    team.work().await;
    let floor = team.site.cluster.content().await.root().orphan_floor;
    let merges = team.each("merges_total");
    let gate = team.stall_merges();
    for seq in 3..=4 {
        team.flush(seq, |_| 0).await;
        team.work().await;
    }
    assert_eq!((team.each("objects_total"), team.each("merges_total")), (vec![16], merges));
    assert_ne!(team.each("merge_backlog_bytes"), [0]);
    team.site.pass(GRACE / 2);
    team.work().await;
    assert!(team.site.cluster.content().await.root().orphan_floor > floor);
    gate.close();
    team.work().await;
    assert_eq!([team.each("lost_total"), team.each("merge_backlog_bytes")], [[0], [0]]);
    assert_eq!(team.site.rows().await, team.site.written);
}

#[tokio::test]
async fn one_collection_deletes_any_number_of_roots() {
    let mut site = Site::new();
    let compactor = site.cluster.compactor();
    for day in 0..80 {
        site.write([day * DAY]).await;
        compactor.run_now().await.unwrap();
    }
    site.settle().await;
    assert_eq!(site.keys(ROOTS).await.len(), 2);
    assert_eq!(site.rows().await, site.written);
}

#[test]
fn everything_has_one_owner() {
    let rings = rings(&[PROTOCOL; 3]);
    let view = RingView::new(&rings, COMPACTOR_RING, NOW_MS, &RingConfig::default());
    let shares = ["m0", "m1", "m2", "joining"].map(|id| Division::new(&rings, &view, id));
    assert!(!shares[3].has_share() && !shares[3].is_leader);
    for name in ["m0", "m1", "m2", "m3", "gone"] {
        assert_eq!(shares.iter().filter(|share| share.owns_object(name)).count(), 1, "{name}");
        assert_eq!(shares.iter().filter(|share| share.owns_log(&Writer::new(name).unwrap())).count(), 1, "{name}");
    }
}
