//! Flushed and folded objects that are missing or damaged.

use std::sync::{Arc, atomic::Ordering};

use bytes::Bytes;
use skald_catalog::{CommitId, Extent, LossRecord, LossState, LossSubject, Root, keys};
use skald_limits::Period;
use skald_model::{Timestamp, Writer};
use skald_ring::{INGESTER_RING, Instance, LostLog, State};

use super::{
    cluster::{Cluster, FIRST_PAGE_BYTE, Line, NOW_MS},
    deletion::delete_api,
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Harm {
    Delete,
    Empty,
    Cut,
    /// Flips a bit of this byte. A negative offset counts from the end.
    Flip(isize),
}

const FIRST_PAGE: Harm = Harm::Flip(FIRST_PAGE_BYTE as isize);
const HARMS: [Harm; 6] = [Harm::Delete, Harm::Empty, Harm::Cut, FIRST_PAGE, Harm::Flip(-30), Harm::Flip(-1)];

fn line(tenant: &'static str, at: i64) -> Line {
    (tenant, "x", at, at as u64, "line".to_owned())
}

fn log(id: &str, seq: u64) -> String {
    format!("log/{id}/{seq:020}")
}

impl Cluster {
    fn without_replicas() -> Self {
        let mut cluster = Self::new();
        cluster.ring.replication_factor = 1;
        cluster
    }

    /// Flushes an object on each of the one-letter `writers`, and gossips its position.
    async fn flush_all(&self, writers: &str, seq: u64, lines: &[Line]) {
        for id in writers.chars().map(String::from) {
            self.flush(&id, seq, lines).await;
            self.rings
                .send_modify(|rings| _ = Arc::make_mut(rings).raise_watermark(&Writer::new(&id).unwrap(), seq, 1));
        }
    }

    /// Publishes that the ingester `id` has flushed everything, except what it has `lost`.
    fn has_flushed(&self, id: &str, lost: Option<LostLog>) {
        let instance = Instance {
            state: State::Active,
            writer: Writer::new(id),
            flushed_ms: NOW_MS + 3_600_000,
            lost,
            ..Instance::new(INGESTER_RING, id, "i:1")
        };
        self.rings.send_modify(|rings| _ = Arc::make_mut(rings).update(INGESTER_RING, instance, 1).unwrap());
    }

    /// Returns the intact object.
    async fn harm(&self, key: &str, harm: Harm) -> Bytes {
        let intact = self.catalog.store().get(key).await.unwrap();
        let mut body = intact.to_vec();
        match harm {
            Harm::Delete => {
                self.catalog.store().delete(&[key.to_owned()]).await.unwrap();
                return intact;
            }
            Harm::Empty => body.clear(),
            Harm::Cut => body.truncate(intact.len() / 4),
            Harm::Flip(at) => body[at.rem_euclid(intact.len() as isize) as usize] ^= 1,
        }
        self.put(key, body.into()).await;
        intact
    }

    async fn put(&self, key: &str, body: Bytes) {
        self.catalog.store().put(key, body).await.unwrap();
    }

    /// Reports `key` as a gateway does.
    async fn report(&self, key: &str) {
        let subject = LossSubject::Object(key.to_owned());
        let loss = LossRecord::new(subject, "unreadable", LossState::Suspected, Vec::new(), Timestamp(0));
        self.catalog.report_loss(&loss, CommitId(u128::MAX)).await.unwrap();
    }

    /// Runs a round of a new compactor, and returns the states in the lasting records.
    async fn round(&self) -> Vec<LossState> {
        self.compactor().run_now().await.unwrap();
        self.catalog.losses(&Root::genesis(0)).await.unwrap().iter().map(|loss| loss.state).collect()
    }

    /// Tenant and time of every folded row, such as `t1 u2`.
    async fn rows(&self) -> String {
        let mut rows = self.folded().await.concat();
        rows.sort();
        rows.join(" ").replace(" x ", "").replace(" line", "")
    }

    /// Folds `lines` into one object, whose inputs are then gone. Returns its key.
    async fn only_copy(&self, lines: &[Line]) -> Arc<str> {
        self.flush_all("a", 1, lines).await;
        self.round().await;
        self.harm(&log("a", 1), Harm::Delete).await;
        self.objects().await.pop_first().unwrap()
    }
}

#[tokio::test]
async fn replicas_cover_a_flushed_object_anywhere_in_its_log() {
    for harm in HARMS {
        for lost in 1..=3 {
            let cluster = Cluster::new();
            for seq in 1..=3 {
                cluster.flush_all("ab", seq, &[line("t", seq as i64)]).await;
            }
            cluster.harm(&log("a", lost), harm).await;
            assert_eq!(cluster.round().await, [LossState::Covered], "{harm:?} {lost}");
            assert_eq!(cluster.rows().await, "t1 t2 t3");
            assert_eq!(cluster.content().await.root().consumed.get(&Writer::new("a").unwrap()), 3);
        }
    }
}

#[tokio::test]
async fn no_flipped_byte_stops_a_fold_or_drops_a_row_unrecorded() {
    for at in 0.. {
        let cluster = Cluster::without_replicas();
        cluster.flush_all("a", 1, &[line("t", 1)]).await;
        if cluster.harm(&log("a", 1), Harm::Flip(at)).await.len() == at as usize {
            break;
        }
        let is_open = cluster.round().await == [LossState::Open];
        assert_eq!(cluster.rows().await, if is_open { "" } else { "t1" }, "byte {at}");
    }
}

#[tokio::test]
async fn a_covered_loss_is_healed_once_all_others_have_flushed() {
    let disk_loss = LostLog { flushed_ms: NOW_MS - 9000, ended_ms: NOW_MS - 1000 };
    for (lost, expect) in [(None, LossState::Healed), (Some(disk_loss), LossState::Open)] {
        let cluster = Cluster::new();
        cluster.flush_all("ab", 1, &[line("t", 1)]).await;
        cluster.harm(&log("a", 1), Harm::Delete).await;
        cluster.has_flushed("b", None);
        cluster.join("c");
        assert_eq!(cluster.round().await, [LossState::Covered]);
        cluster.has_flushed("c", lost);
        assert_eq!(cluster.round().await, [expect]);
    }
}

#[tokio::test]
async fn a_flush_from_before_the_record_of_a_loss_does_not_heal_it() {
    let cluster = Cluster::new();
    cluster.flush_all("a", 1, &[line("t", 1)]).await;
    cluster.harm(&log("a", 1), Harm::Delete).await;
    // The find is dated long before its record.
    cluster.report(&log("a", 1)).await;
    let standby = Instance { writer: Writer::new("b"), flushed_ms: NOW_MS, ..Instance::new(INGESTER_RING, "b", "i:1") };
    cluster.rings.send_modify(|rings| _ = Arc::make_mut(rings).update(INGESTER_RING, standby, 1).unwrap());
    assert_eq!(cluster.round().await, [LossState::Covered]);
    cluster.has_flushed("b", None);
    assert_eq!(cluster.round().await, [LossState::Healed]);
}

#[tokio::test]
async fn a_replaced_volume_is_given_up_only_if_another_replica_is_lost_too() {
    // writers with a record | ingesters with a loss in the ring | whether all have flushed | state
    for (recorded, in_ring, has_flushed, expect) in [
        ("a", "a", false, LossState::Suspected),
        ("a", "a", true, LossState::Healed),
        ("a", "ab", true, LossState::GivenUp),
        ("ab", "", true, LossState::GivenUp),
    ] {
        let cluster = Cluster::new();
        let now = Timestamp::from_millis(NOW_MS as i64);
        cluster.join("c");
        if has_flushed {
            cluster.has_flushed("c", None);
        }
        for id in ["a", "b"] {
            cluster.has_flushed(id, in_ring.contains(id).then_some(LostLog { flushed_ms: 0, ended_ms: NOW_MS }));
            if recorded.contains(id) {
                let subject = LossSubject::Wal { writer: Writer::new(id).unwrap(), part: "all".to_owned() };
                let loss = LossRecord::new(subject, "replaced", LossState::Suspected, vec![Extent::UNKNOWN], now);
                cluster.catalog.report_loss(&loss, CommitId(1 << 100)).await.unwrap();
            }
        }
        assert_eq!(cluster.round().await, vec![expect; recorded.len()], "{recorded} {in_ring}");
    }
}

#[tokio::test]
async fn overlapping_losses_are_open_until_one_object_is_back() {
    let cluster = Cluster::new();
    cluster.flush_all("ab", 1, &[line("t", 1)]).await;
    cluster.harm(&log("a", 1), Harm::Delete).await;
    let intact = cluster.harm(&log("b", 1), FIRST_PAGE).await;
    assert_eq!(cluster.round().await, [LossState::Open; 2]);
    cluster.put(&log("b", 1), intact).await;
    cluster.has_flushed("b", None);
    assert_eq!(cluster.round().await, [LossState::Healed; 2]);
    assert_eq!(cluster.rows().await, "t1");
}

#[tokio::test]
async fn without_replicas_a_loss_is_open_until_the_object_is_back() {
    for harm in HARMS {
        let cluster = Cluster::without_replicas();
        cluster.flush_all("a", 1, &[line("t", 1), line("u", 1)]).await;
        cluster.flush_all("a", 2, &[line("v", 2)]).await;
        let intact = cluster.harm(&log("a", 1), harm).await;
        assert_eq!(cluster.round().await, [LossState::Open], "{harm:?}");
        let extents = cluster.content().await.root().losses[0].extents.clone();
        let tenants: String = extents.iter().map(|extent| extent.tenant.as_ref().unwrap().as_str()).collect();
        let expect = if harm == FIRST_PAGE { ["t", "u1 v2"] } else { ["tu", "v2"] };
        assert_eq!([tenants, cluster.rows().await], expect, "{harm:?}");
        cluster.put(&log("a", 1), intact).await;
        assert_eq!(cluster.round().await, [LossState::Healed]);
        assert_eq!(cluster.rows().await, "t1 u1 v2");
    }
}

#[tokio::test]
async fn the_intact_pages_of_a_section_are_saved() {
    let cluster = Cluster::without_replicas();
    let lines: Vec<Line> = (0..30).map(|at| ("t", "x", at, at as u64, "x".repeat(100_000))).collect();
    cluster.flush_all("a", 1, &lines).await;
    cluster.harm(&log("a", 1), FIRST_PAGE).await;
    cluster.round().await;
    let lost = cluster.content().await.root().losses[0].extents[0].clone();
    let saved = cluster.folded().await.concat().len() as u64;
    assert!(saved > 0);
    assert_eq!(lost.rows, Some(30 - saved));
    assert_eq!(lost.through, Timestamp(29 - saved as i64));
}

#[tokio::test]
async fn a_gap_that_gossip_does_not_show_is_not_sealed() {
    let cluster = Cluster::new();
    let compactor = cluster.compactor();
    cluster.join("here");
    cluster.flush("gone", 1, &[line("t", 1)]).await;
    compactor.run_now().await.unwrap();
    cluster.flush("gone", 3, &[line("t", 3)]).await;
    cluster.seconds.store(3600, Ordering::Relaxed);
    compactor.run_now().await.unwrap();
    assert_eq!(cluster.rows().await, "t1 t3");
    assert_eq!(cluster.content().await.root().losses[0].subject, LossSubject::Object(log("gone", 2)));
}

#[tokio::test]
async fn the_output_of_a_fold_or_merge_is_made_again_from_its_inputs() {
    for harm in HARMS {
        for (flushes, expect) in [(1, "t1 u1 v9"), (2, "t1 t2 u1 u2 v9")] {
            let cluster = Cluster::new();
            for seq in 1..=flushes {
                cluster.flush_all("ab", seq, &[line("t", seq as i64), line("u", seq as i64)]).await;
                cluster.round().await;
            }
            let object = cluster.objects().await.pop_first().unwrap();
            cluster.flush_all("c", 1, &[line("v", 9)]).await;
            cluster.round().await;
            cluster.harm(&object, harm).await;
            // A listing shows the other kinds of damage.
            if matches!(harm, Harm::Flip(_)) {
                cluster.report(&object).await;
            }
            assert_eq!(cluster.round().await, [LossState::Healed], "{harm:?}");
            assert_eq!(cluster.rows().await, expect);
            assert!(!cluster.objects().await.contains(&object));
        }
    }
}

/// A store that forgets its last writes may lose all of these at once.
#[tokio::test]
async fn a_merge_is_made_again_without_the_folds_and_roots_before_it() {
    for loses_roots in [false, true] {
        let cluster = Cluster::new();
        for seq in 1..=2 {
            cluster.flush_all("a", seq, &[line("t", seq as i64)]).await;
            cluster.round().await;
        }
        let mut lost = cluster.catalog.list_all("seg/").await.unwrap();
        assert!(lost.len() > cluster.objects().await.len(), "the merge has replaced folded objects");
        if loses_roots {
            lost.extend(cluster.catalog.list_all("cat/0/r/").await.unwrap().into_iter().skip(1));
        }
        for meta in lost {
            cluster.harm(&meta.key, Harm::Delete).await;
        }
        assert_eq!(cluster.round().await, [LossState::Healed], "{loses_roots}");
        assert_eq!(cluster.rows().await, "t1 t2");
    }
}

/// A store may keep the size of an object, and lose its content.
#[tokio::test]
async fn outputs_with_intact_footers_are_made_again_also_after_the_recovery_of_their_root() {
    for cuts_roots in [false, true] {
        let cluster = Cluster::new();
        cluster.flush_all("a", 1, &[line("t", 1)]).await;
        cluster.round().await;
        let mut synced = Vec::new();
        for prefix in ["seg/", "cat/0/r/"] {
            synced.extend(cluster.catalog.list_all(prefix).await.unwrap().into_iter().map(|meta| meta.key));
        }
        let root_copy = cluster.catalog.store().get(&keys::root_copy_key(0)).await.unwrap();
        cluster.flush_all("a", 2, &[line("t", 2)]).await;
        cluster.round().await;
        for (prefix, harm) in [("seg/", Some(FIRST_PAGE)), ("cat/0/r/", cuts_roots.then_some(Harm::Cut))] {
            for meta in cluster.catalog.list_all(prefix).await.unwrap() {
                if let Some(harm) = harm
                    && !synced.contains(&meta.key)
                {
                    cluster.harm(&meta.key, harm).await;
                }
            }
        }
        cluster.catalog.store().put(&keys::root_copy_key(0), root_copy).await.unwrap();
        // The next merge reads the damaged objects.
        cluster.flush_all("a", 3, &[line("t", 3)]).await;
        cluster.round().await;
        let states = cluster.round().await;
        assert!(
            !states.is_empty() && states.iter().all(|state| *state == LossState::Healed),
            "{cuts_roots}: {states:?}"
        );
        assert_eq!(cluster.rows().await, "t1 t2 t3", "{cuts_roots}");
    }
}

#[tokio::test]
async fn merges_go_around_a_folded_object_until_it_is_back() {
    for harm in [Harm::Delete, Harm::Cut, FIRST_PAGE] {
        let cluster = Cluster::new();
        let object = cluster.only_copy(&[line("t", 1)]).await;
        let intact = cluster.harm(&object, harm).await;
        for seq in 2..=3 {
            cluster.flush_all("a", seq, &[line("t", 1), line("t", seq as i64)]).await;
            assert_eq!(cluster.round().await, [LossState::Open], "{harm:?}");
            assert_eq!(cluster.content().await.entries().count(), 2, "the damaged section, and one for the rest");
        }
        cluster.put(&object, intact).await;
        assert_eq!(cluster.round().await, [LossState::Healed]);
        assert_eq!(cluster.rows().await, "t1 t2 t3");
    }
}

#[tokio::test]
async fn deletes_and_retention_go_on_beside_an_open_loss() {
    const AT: i64 = 1_600_000_000_000_000_000;
    const LATER: i64 = 1_610_000_000_000_000_000;
    let cluster = Cluster::new();
    let object = cluster.only_copy(&[line("t", AT), line("t", LATER)]).await;
    let content = cluster.content().await;
    let index = content.entries().next().unwrap().section.index.start;
    cluster.harm(&object, Harm::Flip(index as isize + 3)).await;
    let compactor = cluster.compactor();
    for start in [1_599_999_999, 1_609_999_999] {
        let query = format!("query=%7Bapp%3D%22x%22%7D&start={start}&end={}", start + 2);
        assert_eq!(delete_api(&compactor, "POST", &query).await.0, 204);
    }
    assert_eq!(cluster.round().await, [LossState::Open]);
    let content = cluster.content().await;
    let pending: Vec<bool> = content.root().deletes.iter().map(|request| request.is_pending()).collect();
    assert_eq!(pending, [true, false]);
    assert_eq!(content.entries().count(), 1);
    cluster.limits.lock().retention_period = Period::days(1);
    assert_eq!(cluster.round().await, [LossState::Expired]);
    assert_eq!(cluster.rows().await, "");
}

#[tokio::test]
async fn a_false_alarm_changes_no_object() {
    let cluster = Cluster::new();
    let object = cluster.only_copy(&[line("t", 1)]).await;
    cluster.report(&object).await;
    assert_eq!(cluster.round().await, [LossState::Healed]);
    assert!(cluster.objects().await.contains(&object));
}

#[tokio::test]
async fn an_object_of_a_newer_release_is_no_loss_and_stops_only_its_log() {
    let cluster = Cluster::new();
    cluster.flush_all("a", 1, &[line("t", 1)]).await;
    cluster.flush_all("b", 1, &[line("u", 1)]).await;
    for version in [7, -1] {
        cluster.harm(&log("a", 1), Harm::Flip(version)).await;
    }
    let error = cluster.compactor().run_now().await.unwrap_err();
    assert!(error.to_string().contains("unknown format version"), "{error}");
    assert_eq!(cluster.rows().await, "u1");
    assert_eq!(cluster.content().await.root().losses, []);
}
