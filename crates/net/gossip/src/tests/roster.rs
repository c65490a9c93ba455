//! Cold starts, and two processes under one id.

use crate::{Gossip, Lifecycler, LifecyclerConfig, Roster};
use skald_blob::{BlobError, BlobStore, FaultStore, MemoryStore};
use skald_catalog::{
    Catalog, CommitId, LossRecord, SHARD_ZERO,
    keys::{ROSTER_PREFIX, log_key},
};
use skald_model::{LogPosition, Timestamp, Writer};
use skald_ring::{ClusterTag, INGESTER_RING, Incarnation, RingConfig, RingView, State};
use skald_runtime::Clock;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// A few heartbeats of the paused clock.
const HEARTBEATS: Duration = Duration::from_secs(20);

/// All processes of a cluster, which share one copy of the ring.
struct Cluster {
    store: Arc<FaultStore>,
    clock: Clock,
    config: RingConfig,
    gossip: Gossip,
    roster: Roster,
}

impl Cluster {
    async fn new(replication_factor: usize) -> Self {
        let began = Instant::now();
        let clock = Clock::new(move || 1_800_000_000_000_000_000 + began.elapsed().as_nanos() as i64);
        let store = Arc::new(FaultStore::new(Arc::new(MemoryStore::new()), 0));
        Self::on(store, clock, RingConfig { replication_factor, ..RingConfig::default() }).await
    }

    async fn on(store: Arc<FaultStore>, clock: Clock, config: RingConfig) -> Self {
        let gossip = Gossip::in_process(clock.clone());
        let roster = Roster::new(store.clone(), gossip.clone(), config);
        let failed = roster.restore().await.is_err();
        assert_eq!(gossip.snapshot().awaits_restore(), failed);
        Self { store, clock, config, gossip, roster }
    }

    /// The cluster after all processes have lost their memory.
    async fn cold_start(&self) -> Self {
        sleep(HEARTBEATS).await;
        Self::on(self.store.clone(), self.clock.clone(), self.config).await
    }

    fn member(&self, id: &str, log: &str) -> LifecyclerConfig {
        LifecyclerConfig {
            incarnation: Some(Incarnation { started_ms: self.gossip.now_ms(), random: 1 }),
            writer: Writer::new(log),
            roster: Some(self.roster.clone()),
            ..LifecyclerConfig::new(INGESTER_RING, id, "127.0.0.1:9095")
        }
    }

    /// Starts an ingester. Dropping the result is a crash.
    async fn start(&self, id: &str, log: &str) -> Lifecycler {
        let lifecycler = Lifecycler::start(self.gossip.clone(), self.member(id, log)).await.unwrap();
        lifecycler.activate();
        lifecycler
    }

    fn view(&self) -> RingView {
        self.gossip.view(INGESTER_RING, &self.config)
    }

    fn missing(&self) -> Vec<String> {
        self.view().unhealthy().map(|member| member.instance.id.clone()).collect()
    }

    fn refuse(&self, key: &str) {
        self.store.set_read_error(key, Some(BlobError::NotServed { key: key.to_owned(), reason: "500".to_owned() }));
    }

    async fn keys(&self) -> Vec<String> {
        self.store.list(ROSTER_PREFIX, None, 100).await.unwrap().into_iter().map(|meta| meta.key).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_cold_start_misses_exactly_those_that_may_hold_rows() {
    let cluster = Cluster::new(3).await;
    for id in ["crashed", "returns", "renamed", "sealed"] {
        cluster.start(id, id).await;
    }
    let seal = LogPosition { writer: Writer::new("sealed").unwrap(), seq: 1 };
    Catalog::new(cluster.store.clone(), SHARD_ZERO).seal_log(&seal).await.unwrap();
    cluster.start("flushed", "flushed").await.leave(0).await;
    let unflushed = cluster.start("unflushed", "unflushed").await;
    unflushed.stay_registered_on_leave();
    unflushed.leave(0).await;

    let cluster = cluster.cold_start().await;
    let _running = [cluster.start("returns", "returns").await, cluster.start("new-name", "renamed").await];
    assert_eq!(cluster.missing(), ["crashed", "unflushed"]);
    assert!(!cluster.view().has_lost_rows("returns"));
    assert_eq!(cluster.cold_start().await.missing(), ["crashed", "new-name", "returns", "unflushed"]);
    assert_eq!(cluster.keys().await.len(), 5, "one for each of them, and one for the sealed log");
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_ingester_keeps_its_record_until_its_rows_are_flushed_or_given_up() {
    for forgotten in [&["a"][..], &["a", "b"]] {
        let cluster = Cluster::new(3).await;
        let (running, timeout) = (cluster.start("c", "c").await, cluster.config.heartbeat_timeout);
        for id in forgotten {
            cluster.start(id, id).await;
        }
        sleep(HEARTBEATS).await;
        for id in forgotten {
            assert!(cluster.gossip.forget(INGESTER_RING, id));
        }
        sleep(2 * timeout).await;
        assert_eq!(cluster.cold_start().await.missing(), [forgotten, &["c"]].concat());

        running.set_flushed(cluster.gossip.now_ms());
        sleep(2 * timeout).await;
        if forgotten.len() > 1 {
            assert_eq!(cluster.cold_start().await.missing(), ["a", "b", "c"], "only a and b had some rows");
            let (catalog, now) = (Catalog::new(cluster.store.clone(), SHARD_ZERO), Timestamp(cluster.clock.now_ns()));
            for (number, id) in forgotten.iter().enumerate() {
                let loss = LossRecord::of_missing_log(Writer::new(id).unwrap(), now, now);
                catalog.report_loss(&loss, CommitId(number as u128)).await.unwrap();
            }
            sleep(2 * timeout).await;
        }
        assert_eq!(cluster.cold_start().await.missing(), ["c"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_was_lost_in_a_cold_start_is_noticed_and_remembered() {
    for bucket_is_late in [false, true] {
        let cluster = Cluster::new(3).await;
        cluster.start("a", "a1").await;
        cluster.start("b", "b1").await;
        cluster.store.reject_next(if bucket_is_late { u64::MAX } else { 0 });
        let cluster = cluster.cold_start().await;
        let replaced = cluster.start("a", "a2").await;
        cluster.store.reject_next(0);
        cluster.roster.restore().await.unwrap();
        sleep(HEARTBEATS).await;
        assert!(cluster.view().has_lost_rows("a"), "{bucket_is_late}");
        drop(replaced);

        let cluster = cluster.cold_start().await;
        let _again = cluster.start("a", "a2").await;
        assert!(cluster.view().has_lost_rows("a"), "{bucket_is_late}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_volume_is_remembered_while_another_replica_is_absent() {
    for (is_forgotten, stops) in [(true, false), (true, true), (false, true)] {
        let cluster = Cluster::new(3).await;
        let (survivor, timeout) = (cluster.start("c", "c").await, cluster.config.heartbeat_timeout);
        cluster.start("a", "a").await;
        cluster.start("b", "b1").await;
        sleep(2 * timeout).await;
        let replaced = cluster.start("b", "b2").await;
        if is_forgotten {
            assert!(cluster.gossip.forget(INGESTER_RING, "a"));
        }
        survivor.set_flushed(cluster.gossip.now_ms());
        sleep(2 * timeout).await;
        if stops {
            replaced.leave(0).await;
        }
        let cluster = cluster.cold_start().await;
        let _running = [cluster.start("b", "b2").await, cluster.start("c", "c").await];
        assert_eq!(cluster.missing(), ["a"], "{is_forgotten} {stops}");
        assert!(cluster.view().has_lost_rows("b"), "{is_forgotten} {stops}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_cold_start_knows_where_the_wal_of_a_stopped_ingester_ends() {
    let cluster = Cluster::new(3).await;
    let stopped = cluster.start("a", "a1").await;
    stopped.set_wal_position(7);
    stopped.stay_registered_on_leave();
    stopped.leave(0).await;
    assert_eq!(cluster.cold_start().await.view().members()[0].instance.wal_position, 7);
}

#[tokio::test(start_paused = true)]
async fn a_single_process_may_return_with_any_name_and_volume() {
    let cluster = Cluster::new(1).await;
    let first = cluster.start("a", "a1").await;
    assert!(cluster.cold_start().await.missing().is_empty());
    let _both = [first, cluster.start("b", "b1").await];
    assert_eq!(cluster.cold_start().await.missing(), ["a", "b"]);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_record_still_counts_and_a_deleted_one_returns() {
    let cluster = Cluster::new(3).await;
    cluster.start("a", "a1").await;
    cluster.store.put(&cluster.keys().await[0], "damaged".into()).await.unwrap();
    let cluster = cluster.cold_start().await;
    assert_eq!(cluster.missing(), ["a1"]);
    let _running = cluster.start("a", "a1").await;
    assert!(cluster.missing().is_empty());

    sleep(HEARTBEATS).await;
    cluster.store.delete(&cluster.keys().await).await.unwrap();
    sleep(cluster.config.heartbeat_timeout * 10).await;
    assert_eq!(cluster.cold_start().await.missing(), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn the_younger_process_keeps_a_name_only_if_the_older_one_is_dead() {
    for older_runs in [true, false] {
        let cluster = Cluster::new(3).await;
        let _other = cluster.start("b", "b1").await;
        let _older = older_runs.then_some(cluster.start("a", "older").await);
        // Their heartbeats alternate.
        sleep(Duration::from_secs(22)).await;
        let config = cluster.member("a", "younger");
        let younger = Lifecycler::start(cluster.gossip.clone(), config.clone()).await.unwrap();
        younger.activate();
        sleep(HEARTBEATS).await;
        assert_eq!(config.displaced.is_cancelled(), older_runs);
        if older_runs {
            younger.leave(0).await;
        }
        for view in [cluster.view(), cluster.cold_start().await.view()] {
            let holder = &view.members()[0];
            assert_eq!(holder.instance.writer, Writer::new(if older_runs { "older" } else { "younger" }));
            assert_eq!((holder.instance.state, holder.lost_rows), (State::Active, true));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_bucket_of_the_running_members_gets_their_id() {
    let cluster = Cluster::new(3).await;
    cluster.gossip.set_cluster(ClusterTag(1));
    let _running = cluster.start("a", "a1").await;
    let other = Roster::new(Arc::new(MemoryStore::new()), cluster.gossip.clone(), cluster.config);
    for (roster, expect) in [(&cluster.roster, Some(ClusterTag(1))), (&other, None)] {
        roster.restore().await.unwrap();
        assert_eq!(roster.running_cluster(), expect);
    }
}

#[tokio::test(start_paused = true)]
async fn a_record_that_is_not_served_counts_and_is_read_once_it_is_back() {
    let cluster = Cluster::new(3).await;
    cluster.start("a", "a1").await;
    let key = cluster.keys().await.remove(0);
    cluster.refuse(&key);
    let cluster = cluster.cold_start().await;
    let _other = cluster.start("b", "b1").await;
    sleep(HEARTBEATS).await;
    assert_eq!(cluster.missing(), ["a1"]);
    assert!(cluster.keys().await.contains(&key));
    cluster.store.set_read_error(&key, None);
    let _replaced = cluster.start("a", "a2").await;
    sleep(HEARTBEATS).await;
    assert!(cluster.view().has_lost_rows("a"));
}

#[tokio::test(start_paused = true)]
async fn a_seal_that_is_not_served_brings_no_member_back() {
    let cluster = Cluster::new(3).await;
    cluster.start("a", "a1").await;
    let seal = LogPosition { writer: Writer::new("a1").unwrap(), seq: 1 };
    Catalog::new(cluster.store.clone(), SHARD_ZERO).seal_log(&seal).await.unwrap();
    cluster.refuse(&log_key(&seal.writer, 1));
    assert_eq!(cluster.cold_start().await.missing(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn only_an_ingester_without_a_record_waits_for_the_bucket() {
    // its last run, whether its volume is empty, and whether it takes writes during the outage
    for (last_run, starts_empty, expect) in [
        ("none", true, false),
        ("crashed", true, true),
        ("stopped", true, false),
        ("stopped in the outage", true, true),
        ("forgotten", false, false),
        ("before a cold start", false, true),
        ("stopped before a cold start", false, false),
    ] {
        let (mut cluster, volume) = (Cluster::new(3).await, tempfile::tempdir().unwrap());
        let config = |cluster: &Cluster| LifecyclerConfig {
            starts_empty,
            tokens_file: Some(volume.path().join("tokens")),
            unregister_on_shutdown: false,
            ..cluster.member("a", "a")
        };
        if last_run != "none" {
            let earlier = Lifecycler::start(cluster.gossip.clone(), config(&cluster)).await.unwrap();
            earlier.activate();
            cluster.store.reject_next(if last_run == "stopped in the outage" { u64::MAX } else { 0 });
            match last_run {
                "stopped" | "stopped in the outage" | "stopped before a cold start" => earlier.leave(0).await,
                "forgotten" => assert!(cluster.gossip.forget(INGESTER_RING, "a")),
                _ => {}
            }
        }
        cluster.store.reject_next(u64::MAX);
        if last_run.ends_with("before a cold start") {
            cluster = cluster.cold_start().await;
        }
        // A restart of an ingester that waits changes nothing.
        for _ in 0..2 {
            sleep(HEARTBEATS).await;
            let ingester = Lifecycler::start(cluster.gossip.clone(), config(&cluster)).await.unwrap();
            ingester.activate();
            sleep(HEARTBEATS).await;
            let member = cluster.view().members()[0].clone();
            assert_eq!([member.takes_writes(), member.instance.has_place()], [expect; 2], "{last_run}");
        }
        let ingester = Lifecycler::start(cluster.gossip.clone(), config(&cluster)).await.unwrap();
        ingester.activate();
        cluster.store.reject_next(0);
        sleep(HEARTBEATS).await;
        assert_eq!((ingester.state(), cluster.keys().await.len()), (State::Active, 1), "{last_run}");
    }
}
