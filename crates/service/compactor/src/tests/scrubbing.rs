//! Damage to folded objects that no query or job reads.

use skald_blob::BlobStore;
use skald_catalog::{GRACE, LossState, matches_checksums};

use super::site::{HARMS, Harm, Site};

#[tokio::test]
async fn inputs_stay_until_their_damaged_output_is_healed() {
    for harm in HARMS {
        for has_collected_before in [false, true] {
            let mut site = Site::new();
            if has_collected_before {
                site.write([1]).await;
                site.settle().await;
                site.settle().await;
            }
            let earlier = site.cluster.objects().await;
            site.write([1 << 50]).await;
            let compactor = site.round().await;
            let objects = site.cluster.objects().await;
            site.harm(objects.difference(&earlier).next().unwrap(), harm).await;
            site.pass(GRACE);
            compactor.run_now().await.unwrap();
            compactor.run_now().await.unwrap();
            assert_eq!(site.states().await, [LossState::Healed], "{harm:?} {has_collected_before}");
            assert_eq!(site.rows().await, site.written);
            assert_eq!(site.keys("log/").await, [""; 0]);
        }
    }
}

/// After a long power cut, the compactor may start before the ingester that puts the input back.
#[tokio::test]
async fn inputs_stay_for_the_grace_period_after_the_loss_of_their_output_is_found() {
    for harm in HARMS {
        for is_put_back in [true, false] {
            let mut site = Site::new();
            site.write([1]).await;
            site.write([2]).await;
            site.round().await;
            let inputs = site.keys("log/").await;
            let intact = site.store.get(&inputs[1]).await.unwrap();
            site.harm(&inputs[1], Harm::Delete).await;
            site.harm(&site.cluster.objects().await.pop_first().unwrap(), harm).await;
            site.pass(GRACE * 5);
            site.round().await.run_now().await.unwrap();
            site.settle().await;
            assert_eq!(site.states().await, [LossState::Open], "{harm:?}");
            assert!(site.keys("log/").await.contains(&inputs[0]), "{harm:?}");
            if is_put_back {
                site.store.put(&inputs[1], intact).await.unwrap();
                site.round().await;
                assert_eq!(site.states().await, [LossState::Healed], "{harm:?}");
                assert_eq!(site.rows().await, site.written);
            } else {
                site.cluster.later_ms = GRACE.as_millis() as u64 * 2;
            }
            site.settle().await;
            assert!(!site.keys("log/").await.contains(&inputs[0]), "{harm:?} {is_put_back}");
        }
    }
}

#[tokio::test]
async fn the_checksums_show_every_flipped_bit_that_costs_rows() {
    let site = Site::new();
    let lines: Vec<_> = (0..200).map(|at| ("t", "x", at, 1, format!("level=info took={}ms", at % 7))).collect();
    site.cluster.flush("a", 1, &lines).await;
    site.round().await;
    let live = site.verify().await.live.remove(0);
    let intact = site.store.get(&live.key).await.unwrap();
    assert!(matches_checksums(&live.sections, &intact));
    for at in 0..intact.len() {
        let mut body = intact.to_vec();
        body[at] ^= 1 << (at % 8);
        let body = body.into();
        assert!(!matches_checksums(&live.sections, &body) || skald_segment::verify(&body).rows == 200, "byte {at}");
    }
}
