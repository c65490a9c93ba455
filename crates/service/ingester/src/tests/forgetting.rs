//! Tests of a store that forgets objects after their commit.

use std::assert_matches;

use skald_catalog::{Change, CommitId, Content, Extent, LossState, LossSubject, RootOutcome, keys};
use skald_model::LogPosition;

use super::{kept::until, replicas::Trio, *};

const PERIOD: Duration = Duration::from_secs(300);

/// An ingester that has flushed each of its rows as an object.
struct Flushes {
    world: World,
    ingester: Arc<Ingester>,
    rows: Vec<Row>,
    /// The bucket before the first flush.
    empty: Vec<(String, Bytes)>,
}

fn keeping(world: World) -> World {
    *world.disk_space.lock() = DiskSpace { used: 0.1, free_bytes: 1 << 30 };
    World { unsynced_for: PERIOD, ..world }
}

impl Flushes {
    async fn new(count: u64) -> Self {
        Self::in_world(keeping(World::new(1)), count).await
    }

    async fn in_world(world: World, count: u64) -> Self {
        let ingester = world.start().await;
        let mut empty = Vec::new();
        for meta in world.memory.list("", None, 1000).await.unwrap() {
            empty.push((meta.key.clone(), world.memory.get(&meta.key).await.unwrap()));
        }
        let mut rows = Vec::new();
        for number in 1..=count {
            rows.push(push(&ingester, number).await.unwrap());
            ingester.flush().await;
        }
        Self { world, ingester, rows, empty }
    }

    fn position(&self, seq: u64) -> LogPosition {
        LogPosition { writer: self.ingester.shared().dir.manifest().writer, seq }
    }

    fn key(&self, seq: u64) -> String {
        keys::log_key(&self.position(seq).writer, seq)
    }

    fn kept(&self) -> Vec<u64> {
        self.ingester.shared().dir.flushed().iter().map(|object| object.position.seq).collect()
    }

    fn wal_files(&self) -> usize {
        self.world.disk.list(Path::new(WAL_DIR)).unwrap().iter().filter(|entry| entry.name.ends_with(".wal")).count()
    }

    fn has_flushed_again(&self, objects: u64) -> bool {
        self.ingester.shared().metrics.flushed_again.get() == objects
    }

    async fn restart(&mut self) {
        self.world.stop(&self.ingester).await;
        self.ingester = self.world.start().await;
    }

    /// Undoes all writes since the start.
    async fn forget_all(&self) {
        let listed = self.world.memory.list("", None, 1000).await.unwrap();
        let is_new = |key: &String| self.empty.iter().all(|(old, _)| old != key);
        let new: Vec<String> = listed.into_iter().map(|meta| meta.key).filter(is_new).collect();
        self.world.memory.delete(&new).await.unwrap();
        for (key, body) in self.empty.iter().filter(|(key, _)| key != keys::CLUSTER_KEY) {
            self.world.memory.put(key, body.clone()).await.unwrap();
        }
    }

    fn consuming(&self, seq: u64) -> Change {
        Change { consumed: [(self.position(seq).writer, seq)].into_iter().collect(), ..Change::default() }
    }
}

/// Commits and announces the next root.
async fn commit(world: &World, change: Change) {
    let catalog = Catalog::new(world.memory.clone(), SHARD_ZERO);
    let base = match catalog.newest_root().await.unwrap() {
        Some(root) => catalog.content(Arc::new(root), None).await.unwrap(),
        None => Content::genesis(SHARD_ZERO),
    };
    let generation = base.root().generation + 1;
    let outcome = catalog.commit(&base, CommitId(generation.into()), Timestamp(0), change).await.unwrap();
    assert_matches!(outcome, RootOutcome::Committed(_));
    world.gossip.lock().as_ref().unwrap().raise_generation("0", generation);
}

#[tokio::test]
async fn a_file_goes_only_after_the_period_and_a_fold() {
    let flushes = Flushes::new(2).await;
    *flushes.world.skipped.lock() = PERIOD;
    push(&flushes.ingester, 3).await.unwrap();
    flushes.ingester.flush().await;
    commit(&flushes.world, flushes.consuming(1)).await;
    until(|| flushes.kept() != [1, 2, 3]).await;
    assert_eq!(flushes.kept(), [2, 3], "the second is old, but not folded");

    commit(&flushes.world, flushes.consuming(3)).await;
    until(|| flushes.kept() != [2, 3]).await;
    assert_eq!(flushes.kept(), [3], "the third is folded, but young");
    assert_eq!(flushes.wal_files(), 1);
    assert!(flushes.has_flushed_again(0));
}

#[tokio::test]
async fn a_start_puts_lost_objects_back_and_continues_the_log() {
    for forgets_all in [true, false] {
        let mut flushes = Flushes::new(3).await;
        let memory = flushes.world.memory.clone();
        let (writer, last) = (flushes.position(1).writer, memory.get(&flushes.key(3)).await.unwrap());
        flushes.world.stop(&flushes.ingester).await;
        assert_eq!(flushes.kept(), [1, 2, 3], "a shutdown neither waits nor removes");
        if forgets_all {
            flushes.forget_all().await;
        } else {
            memory.delete(&[flushes.key(1)]).await.unwrap();
            memory.put(&flushes.key(3), last.slice(..last.len() / 2)).await.unwrap();
        }
        flushes.ingester = flushes.world.start().await;

        assert_eq!(flushes.world.bucket_rows().await, flushes.rows);
        assert_eq!(arrivals_of_object(&memory.get(&flushes.key(3)).await.unwrap()), arrivals_of_object(&last));
        assert_eq!(flushes.position(1).writer, writer);
        assert_eq!(flushes.world.losses().await, []);
        assert!(flushes.has_flushed_again(if forgets_all { 3 } else { 2 }));
    }
}

#[tokio::test]
async fn the_next_flush_notices_what_the_store_has_forgotten() {
    let mut flushes = Flushes::new(2).await;
    flushes.forget_all().await;
    flushes.rows.push(push(&flushes.ingester, 3).await.unwrap());
    flushes.ingester.flush().await;
    assert_eq!(flushes.world.bucket_rows().await, flushes.rows);
    assert_eq!(flushes.world.losses().await, []);
}

#[tokio::test]
async fn an_upload_that_was_cut_short_before_its_commit_is_replaced() {
    let mut flushes = Flushes::in_world(keeping(World::without_final_flush()), 0).await;
    let row = push(&flushes.ingester, 1).await.unwrap();
    flushes.world.store.reject_next(u64::MAX);
    flushes.ingester.shared().freeze().await;
    until(|| !flushes.ingester.shared().dir.manifest().frozen.is_empty()).await;
    flushes.world.stop(&flushes.ingester).await;
    flushes.world.memory.put(&flushes.key(1), Bytes::new()).await.unwrap();
    flushes.world.store.reject_next(0);
    let key = flushes.key(1);
    flushes.ingester = flushes.world.start().await;
    flushes.ingester.flush().await;
    assert_eq!(flushes.world.bucket_keys().await, [key]);
    assert_eq!(flushes.world.bucket_rows().await, [row]);
}

#[tokio::test]
async fn the_parts_of_a_split_memtable_come_back_with_their_own_rows() {
    let mut flushes = Flushes::in_world(keeping(World { object_bytes_max: 2000, ..World::new(1) }), 0).await;
    for number in 0..40 {
        let line = (0..20).map(|word| format!("{:x}", (number * 20 + word + 1u64).wrapping_mul(0x9E37_79B9_7F4A_7C15)));
        let batches = vec![batch("app", number, &[(number as i64, line.collect())])];
        flushes.ingester.push(push_of(number, batches)).await.unwrap();
    }
    flushes.ingester.flush().await;
    let rows = flushes.world.bucket_rows().await;
    assert!(flushes.kept().len() > 2);
    flushes.world.memory.delete(&[flushes.key(2)]).await.unwrap();
    flushes.restart().await;
    assert_eq!(flushes.world.bucket_rows().await, rows);
}

#[tokio::test]
async fn the_check_reads_the_content_and_a_repair_begins_the_period_anew() {
    let flushes = Flushes::new(2).await;
    let mut zeroed = flushes.world.memory.get(&flushes.key(1)).await.unwrap().to_vec();
    zeroed[8..24].fill(0);
    flushes.world.memory.put(&flushes.key(1), zeroed.into()).await.unwrap();
    *flushes.world.skipped.lock() = PERIOD;
    commit(&flushes.world, flushes.consuming(2)).await;
    until(|| flushes.kept() != [1, 2]).await;
    assert_eq!(flushes.kept(), [1]);
    assert_eq!(flushes.world.bucket_rows().await, flushes.rows);
}

#[tokio::test]
async fn an_object_that_was_collected_is_not_lost() {
    for is_published in [true, false] {
        let mut flushes = Flushes::new(1).await;
        commit(&flushes.world, flushes.consuming(1)).await;
        let fence = match is_published {
            true => Change { collected: flushes.consuming(1).consumed, ..Change::default() },
            false => Change { orphan_floor: Some(Timestamp(Clock::system().now_ns())), ..Change::default() },
        };
        commit(&flushes.world, fence).await;
        flushes.world.memory.delete(&[flushes.key(1)]).await.unwrap();
        flushes.restart().await;
        until(|| flushes.wal_files() == 0).await;
        assert_eq!(flushes.world.bucket_rows().await, []);
    }
}

#[tokio::test]
async fn a_recorded_loss_is_put_back_and_one_that_was_given_up_gets_a_new_position() {
    for (state, seq) in [(LossState::Open, 1), (LossState::GivenUp, 3)] {
        let flushes = Flushes::new(2).await;
        flushes.world.memory.delete(&[flushes.key(1)]).await.unwrap();
        let subject = LossSubject::flushed(&flushes.position(1));
        let losses = vec![LossRecord::new(subject, "gone", state, vec![Extent::UNKNOWN], Timestamp(0))];
        commit(&flushes.world, Change { losses, ..flushes.consuming(1) }).await;
        until(|| flushes.has_flushed_again(1)).await;
        flushes.ingester.flush().await;
        let object = flushes.world.memory.get(&flushes.key(seq)).await.unwrap();
        assert_eq!(rows_of_object(&object), flushes.rows[..1], "{state:?}");
        assert_eq!(arrivals_of_object(&object), 1..=1);
    }
}

#[tokio::test]
async fn rows_behind_a_seal_go_to_a_new_log_without_a_loss_record() {
    let mut flushes = Flushes::new(3).await;
    flushes.world.stop(&flushes.ingester).await;
    flushes.forget_all().await;
    Catalog::new(flushes.world.memory.clone(), SHARD_ZERO).seal_log(&flushes.position(1)).await.unwrap();
    flushes.ingester = flushes.world.start().await;
    // The first read already has them.
    assert_eq!(read_everything(&flushes.world, &flushes.ingester).await, flushes.rows.iter().cloned().collect());
    flushes.ingester.flush().await;
    assert_eq!(flushes.world.bucket_rows().await, flushes.rows);
    assert_eq!(flushes.world.losses().await, []);
}

#[tokio::test]
async fn a_gap_that_is_only_partly_kept_is_still_recorded() {
    let mut flushes = Flushes::new(2).await;
    *flushes.world.skipped.lock() = PERIOD;
    commit(&flushes.world, flushes.consuming(1)).await;
    until(|| flushes.kept() == [2]).await;
    flushes.world.stop(&flushes.ingester).await;
    flushes.forget_all().await;
    flushes.ingester = flushes.world.start().await;
    until(|| flushes.has_flushed_again(1)).await;
    flushes.ingester.flush().await;
    assert_eq!(flushes.world.bucket_rows().await, flushes.rows[1..]);
    let losses = flushes.world.losses().await;
    assert_matches!(&losses[..], [LossRecord { subject: LossSubject::Gap { .. }, state: LossState::GivenUp, .. }]);
}

#[tokio::test]
async fn kept_files_give_way_before_a_push_is_rejected() {
    let flushes = Flushes::new(2).await;
    flushes.world.store.reject_next(u64::MAX);
    *flushes.world.disk_space.lock() = DiskSpace { used: 0.89, free_bytes: 500 };
    until(|| flushes.wal_files() == 0).await;
    push(&flushes.ingester, 3).await.unwrap();
    assert_eq!(query(&flushes.ingester, all()).await.unwrap().1.len(), 1, "nothing is flushed again");
}

#[tokio::test]
async fn no_file_is_kept_beside_a_directory() {
    let world = World { bucket: BucketKind::Directory { created_ms: 0 }, ..World::new(1) };
    assert_eq!(Flushes::in_world(keeping(world), 2).await.wal_files(), 0);
}

#[tokio::test]
async fn a_standby_keeps_folded_frames_for_the_period_or_until_it_needs_the_room() {
    for is_short in [false, true] {
        let trio = Trio::start(|worlds| {
            worlds[1].unsynced_for = PERIOD;
            worlds[1].disk_space.lock().free_bytes = 1 << 30;
        })
        .await;
        let rows = trio.push(1, &["a"], &[0, 1]).await;
        let (standby, world) = (trio.ingester(1), &trio.worlds[1]);
        trio.ingester(0).flush().await;
        standby.flush().await;
        until(|| !standby.shared().dir.coverage().settled.is_empty()).await;
        let consumed = [(trio.ingester(0).shared().dir.manifest().writer, 1)].into_iter().collect();
        let later_ms = world.now_ns.fetch_add(1_000_000, Relaxed) as u64 / 1_000_000 + 1;
        commit(world, Change { consumed, ..Change::default() }).await;
        until(|| standby.shared().replication.kept().flushed_ms_max() >= later_ms).await;
        assert!(standby.shared().replication.has_kept(), "an early fold proves nothing");

        if is_short {
            *world.disk_space.lock() = DiskSpace { used: 0.89, free_bytes: 500 };
        } else {
            *world.skipped.lock() = PERIOD;
            commit(world, Change::default()).await;
        }
        until(|| standby.shared().dir.kept_files().is_empty()).await;
        assert_eq!(trio.bucket_rows().await, rows);
    }
}
