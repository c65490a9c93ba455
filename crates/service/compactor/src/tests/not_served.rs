//! Objects that the store does not serve, though it serves others.

use skald_catalog::{GRACE, Loss, LossState, keys};
use skald_model::{LogPosition, Writer};

use super::site::{Harm, ROOT_COPY, ROOTS, Site};

fn log(seq: u64) -> String {
    keys::log_key(&Writer::new("a").unwrap(), seq)
}

impl Site {
    /// A site without replicas that has flushed two objects.
    async fn with_two_flushes() -> Self {
        let mut site = Self::new();
        site.cluster.ring.replication_factor = 1;
        site.write([1]).await;
        site.write([2]).await;
        site
    }
}

#[tokio::test]
async fn a_flushed_object_is_passed_with_a_record_and_kept_until_it_is_back() {
    let site = Site::with_two_flushes().await;
    site.refuse(&log(1));
    site.settle().await;
    assert_eq!(site.states().await, [LossState::Open]);
    assert_eq!(site.rows().await, site.written[1..]);
    assert!(site.keys("log/").await.contains(&log(1)));
    site.store.set_read_error(&log(1), None);
    site.round().await;
    assert_eq!(site.states().await, [LossState::Healed]);
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test]
async fn neither_a_free_position_nor_a_seal_is_a_loss() {
    for is_sealed in [false, true] {
        let site = Site::with_two_flushes().await;
        let position = LogPosition { writer: Writer::new("a").unwrap(), seq: 3 };
        if is_sealed {
            site.cluster.catalog.seal_log(&position).await.unwrap();
        }
        site.refuse(&log(3));
        site.round().await;
        assert_eq!(site.states().await, []);
        assert_eq!(site.cluster.content().await.root().consumed.get(&position.writer), 2 + u64::from(is_sealed));
    }
}

#[tokio::test]
async fn a_folded_object_is_made_again_before_its_inputs_go() {
    let site = Site::with_two_flushes().await;
    site.round().await;
    site.refuse(&site.cluster.objects().await.pop_first().unwrap());
    site.pass(GRACE);
    site.settle().await;
    assert_eq!(site.states().await, [LossState::Healed]);
    assert_eq!(site.rows().await, site.written);
}

#[tokio::test]
async fn a_folded_object_without_a_copy_waits_for_its_return_or_a_repair() {
    for expect in [LossState::Healed, LossState::GivenUp] {
        let mut site = Site::with_two_flushes().await;
        site.round().await;
        site.delete_all("log/").await;
        let object = site.cluster.objects().await.pop_first().unwrap();
        site.refuse(&object);
        site.write([1]).await;
        site.settle().await;
        assert_eq!(site.states().await, [LossState::Open]);
        if expect == LossState::Healed {
            site.store.set_read_error(&object, None);
        } else {
            let audit = site.cluster.catalog.audit(GRACE).await.unwrap();
            assert!(audit.losses.iter().any(Loss::costs_rows));
            let repair = site.repairer(0);
            for step in repair.plan(&audit).await.unwrap() {
                repair.apply(&step).await.unwrap();
            }
            site.written.retain(|row| row.ends_with("line3"));
        }
        site.round().await;
        assert_eq!(site.states().await, [expect]);
        assert_eq!(site.rows().await, site.written);
    }
}

#[tokio::test]
async fn records_that_can_be_rewritten_stop_nothing() {
    for prefix in [ROOTS, ROOT_COPY, keys::WRITERS_PREFIX] {
        let mut site = Site::with_two_flushes().await;
        site.round().await;
        site.refuse(&site.keys(prefix).await[0]);
        site.write([3]).await;
        site.settle().await;
        assert_eq!(site.rows().await, site.written, "{prefix}");
        assert_eq!(site.verify().await.losses, [], "{prefix}");
    }
}

#[tokio::test]
async fn the_newest_root_is_never_skipped() {
    let site = Site::with_two_flushes().await;
    site.round().await;
    let roots = site.keys(ROOTS).await;
    site.refuse(&roots[0]);
    site.delete_all(ROOT_COPY).await;
    assert!(site.cluster.catalog.newest_root().await.unwrap_err().is_not_served());
    assert!(site.cluster.compactor().run_now().await.unwrap_err().to_string().contains(&roots[0]));
    assert_eq!(site.keys(ROOTS).await, roots);
}

#[tokio::test]
async fn the_only_copy_of_a_damaged_object_is_kept_until_it_is_served() {
    let site = Site::with_two_flushes().await;
    site.round().await;
    site.harm(&site.cluster.objects().await.pop_first().unwrap(), Harm::Flip).await;
    site.refuse(&log(1));
    let compactor = site.cluster.compactor();
    // More rounds than scrubbing otherwise waits.
    for _ in 0..25 {
        site.pass(GRACE);
        compactor.run_now().await.unwrap();
    }
    assert_eq!(site.states().await, [LossState::Open]);
    site.store.set_read_error(&log(1), None);
    site.settle().await;
    assert_eq!(site.states().await, [LossState::Healed]);
    assert_eq!(site.rows().await, site.written);
    assert_eq!(site.keys("log/a/").await, [""; 0]);
}

#[tokio::test]
async fn the_objects_of_a_superseded_root_stay_for_its_readers() {
    let mut site = Site::with_two_flushes().await;
    site.round().await;
    site.pass(GRACE);
    site.write([1]).await;
    site.round().await;
    let (root, objects) = (site.keys(ROOTS).await.remove(0), site.cluster.objects().await);
    site.pass(GRACE / 2);
    site.write([2]).await;
    site.round().await;
    site.refuse(&root);
    site.pass(GRACE * 3 / 4);
    site.round().await;
    let left = site.keys("").await;
    assert!(
        left.contains(&root) && left.contains(&log(4)) && objects.iter().all(|key| left.contains(&key.to_string())),
        "{left:?}"
    );
    site.settle().await;
    assert!(!site.keys(ROOTS).await.contains(&root));
    assert_eq!(site.rows().await, site.written);
}
