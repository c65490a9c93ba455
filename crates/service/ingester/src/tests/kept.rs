//! Tests of covered frames: they stay until a fold has verified their object, and heal it if it is lost.

use std::assert_matches;

use skald_catalog::{Change, CommitId, Content, Extent, LossState, LossSubject};
use skald_model::LogPosition;

use super::{replicas::Trio, *};

const OWNER: usize = 0;
const STANDBY: usize = 1;

/// A cluster in which one standby keeps the rows of the owner's only object.
struct Covered {
    trio: Trio,
    rows: Vec<Row>,
    object: LogPosition,
}

impl Covered {
    async fn new() -> Self {
        let trio = Trio::start(|_| ()).await;
        let rows = trio.push(1, &["a", "b"], &[OWNER, STANDBY]).await;
        let standby = trio.ingester(STANDBY);
        trio.ingester(OWNER).flush().await;
        standby.flush().await;
        until(|| !standby.shared().dir.coverage().settled.is_empty()).await;
        let object = LogPosition { writer: trio.ingester(OWNER).shared().dir.manifest().writer, seq: 1 };
        Self { trio, rows, object }
    }

    fn world(&self) -> &World {
        &self.trio.worlds[STANDBY]
    }

    fn standby(&self) -> Arc<Ingester> {
        self.trio.ingester(STANDBY)
    }

    async fn restart(&self) {
        self.trio.stop(STANDBY).await;
        self.trio.start_one(STANDBY).await;
    }

    /// Commits and announces the first root.
    async fn commit(&self, is_consumed: bool, loss: Option<(LossSubject, LossState)>) {
        let mut change = Change::default();
        change.consumed.raise(&self.object.writer, is_consumed.into());
        change.losses.extend(
            loss.map(|(subject, state)| LossRecord::new(subject, "gone", state, vec![Extent::UNKNOWN], Timestamp(0))),
        );
        let catalog = Catalog::new(self.world().memory.clone(), SHARD_ZERO);
        catalog.commit(&Content::genesis(SHARD_ZERO), CommitId(1), Timestamp(0), change).await.unwrap();
        self.world().gossip.lock().as_ref().unwrap().raise_generation("0", 1);
    }

    async fn delete(&self, prefix: &str) {
        let listed = self.world().memory.list(prefix, None, 1000).await.unwrap();
        let keys: Vec<String> = listed.into_iter().map(|meta| meta.key).collect();
        self.world().memory.delete(&keys).await.unwrap();
    }

    async fn released(&self) {
        until(|| self.standby().shared().dir.kept_files().is_empty()).await;
    }

    /// The position in the owner's log to which the standby sends readers.
    async fn need(&self) -> u64 {
        let (need, rows) = query(&self.standby(), all()).await.unwrap();
        assert!(rows.is_empty());
        need.get(&self.object.writer)
    }

    /// The number of rows that the standby has for a query that misses the object.
    fn lost_rows(&self, tenant: &str, from: i64) -> Result<u64, RpcError> {
        let mut rows = 0;
        let writers = [self.object.writer.clone()];
        self.standby().shared().replication.kept().read_lost(
            &writers,
            tenant,
            Timestamp(from),
            Timestamp::MAX,
            &mut |frame| {
                rows += frame.rows();
                Ok(())
            },
        )?;
        Ok(rows)
    }
}

pub(super) async fn until(done: impl Fn() -> bool) {
    let mut ticks = tokio::time::interval(Duration::from_millis(2));
    let began = ticks.tick().await;
    while !done() {
        assert!(ticks.tick().await - began < Duration::from_secs(30), "the condition never came true");
    }
}

#[tokio::test]
async fn a_fold_releases_the_file_and_only_a_restore_lowers_the_position() {
    let cluster = Covered::new().await;
    cluster.restart().await;
    assert_eq!(cluster.need().await, 1);
    for (tenant, from, rows) in [("t", 1, 2), ("t", 2, 0), ("u", 1, 0)] {
        assert_eq!(cluster.lost_rows(tenant, from), Ok(rows));
    }

    cluster.commit(true, None).await;
    cluster.released().await;
    cluster.restart().await;
    assert_eq!(cluster.need().await, 1);
    assert_eq!(cluster.trio.bucket_rows().await, cluster.rows);

    cluster.delete("cat/").await;
    cluster.delete("cluster/root/").await;
    cluster.restart().await;
    until(|| cluster.standby().shared().replication.kept().need().is_empty()).await;
}

#[tokio::test]
async fn a_lost_object_is_flushed_again() {
    for (is_consumed, is_gap, state) in [
        (false, false, LossState::Suspected),
        (true, false, LossState::Covered),
        (true, false, LossState::Open),
        (true, false, LossState::GivenUp),
        (false, true, LossState::GivenUp),
    ] {
        let cluster = Covered::new().await;
        cluster.delete("log/").await;
        let subject = match is_gap {
            true => LossSubject::Gap { writer: cluster.object.writer.clone(), seqs: 1..=3 },
            false => LossSubject::flushed(&cluster.object),
        };
        cluster.commit(is_consumed, Some((subject, state))).await;
        cluster.released().await;
        assert_eq!(cluster.trio.bucket_rows().await, cluster.rows, "{state:?}");
        assert_eq!(cluster.need().await, 0);
    }
}

#[tokio::test]
async fn a_standby_that_has_not_seen_a_loss_does_not_claim_to_have_flushed() {
    let cluster = Covered::new().await;
    let standby = cluster.standby();
    cluster.world().store.reject_next(1_000_000);
    let before_ms = cluster.world().now_ns.fetch_add(10_000_000_000, Relaxed) as u64 / 1_000_000;
    cluster.delete("log/").await;
    cluster.commit(true, Some((LossSubject::flushed(&cluster.object), LossState::Covered))).await;
    assert!(standby.shared().replication.kept().flushed_ms_max() <= before_ms);

    cluster.world().store.reject_next(0);
    until(|| standby.shared().replication.kept().flushed_ms_max() > before_ms).await;
    assert_eq!(cluster.trio.bucket_rows().await, cluster.rows);
}

#[tokio::test]
async fn a_standby_flushes_its_copies_when_it_leaves_or_its_disk_runs_short() {
    for leaves in [true, false] {
        let cluster = Covered::new().await;
        if leaves {
            cluster.standby().set_prepared(true).await.unwrap();
            cluster.standby().shutdown().await;
        } else {
            *cluster.world().disk_space.lock() = DiskSpace { used: 0.89, free_bytes: 500 };
        }
        cluster.released().await;
        cluster.delete(&format!("log/{}/", cluster.object.writer)).await;
        assert_eq!(cluster.trio.bucket_rows().await, cluster.rows, "{leaves}");
    }
}

#[tokio::test]
async fn a_damaged_kept_file_is_no_copy() {
    let cluster = Covered::new().await;
    let disk = &cluster.world().disk;
    let file = disk.list(Path::new(WAL_DIR)).unwrap().into_iter().find(|entry| entry.name.ends_with(".wal")).unwrap();
    disk.flip_bit(&Path::new(WAL_DIR).join(file.name), 80 * 8).unwrap();
    assert_matches!(cluster.lost_rows("t", 0), Err(RpcError::Unavailable(_)));

    cluster.commit(true, Some((LossSubject::flushed(&cluster.object), LossState::Covered))).await;
    cluster.released().await;
    assert!(!cluster.world().is_witness());
    assert!(cluster.world().losses().await.iter().any(|loss| matches!(loss.subject, LossSubject::Wal { .. })));
}

#[tokio::test]
async fn a_full_disk_is_freed_of_covered_and_uncovered_frames() {
    let cluster = Covered::new().await;
    cluster.trio.stop(OWNER).await;
    let uncovered = cluster.trio.push(2, &["c"], &[STANDBY]).await;
    let world = cluster.world();
    // Part of the reserve is gone too, so no record fits even when files have been removed.
    world.disk.set_capacity(Some(world.disk.used_bytes() - (16 << 10)));
    *world.disk_space.lock() = DiskSpace { used: 1.0, free_bytes: 0 };
    cluster.standby().flush().await;
    until(|| cluster.standby().shared().dir.kept_files().is_empty()).await;
    cluster.delete(&format!("log/{}/", cluster.object.writer)).await;
    assert_eq!(cluster.trio.bucket_rows().await, [cluster.rows.clone(), uncovered].concat());
}
