//! Damage to folded objects that no query or job reads.

use skald_blob::BlobStore;
use skald_catalog::{GRACE, LossState, matches_checksums};

use super::site::{HARMS, Site};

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
