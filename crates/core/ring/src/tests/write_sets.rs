//! Few replica sets, their balance, and the replacement of missing members.

use std::collections::{BTreeMap, BTreeSet};

use super::{active, names, view, zoned};
use crate::{Instance, RingView, Rings};

const KEYS: u32 = 12_000;

fn ids(view: &RingView, key: u32) -> Vec<String> {
    view.replicas_for_write(key).unwrap().targets.iter().map(|target| target.id.clone()).collect()
}

fn sets(view: &RingView) -> BTreeSet<BTreeSet<String>> {
    (0..KEYS).map(|key| ids(view, key).into_iter().collect()).collect()
}

/// A ring whose zones have these sizes.
fn zones(sizes: &[usize]) -> Rings {
    let of_zone = |(zone, &size)| (0..size).map(move |number| (format!("{zone}-{number}"), zone));
    active(&Vec::from_iter(["a", "b", "c", "d"].into_iter().zip(sizes).flat_map(of_zone)))
}

#[test]
fn a_ring_has_few_sets_and_the_members_of_a_zone_have_equal_shares() {
    // sizes of the zones, zone awareness | replica sets
    let cases: [(&[usize], bool, usize); 8] = [
        (&[8, 8, 8], true, 8),
        (&[12, 12, 12], true, 12),
        (&[9, 8, 8], true, 16),
        (&[9, 9, 8], true, 16),
        (&[5, 2, 1], true, 8),
        (&[3, 3, 3, 3], true, 12),
        (&[24], false, 24),
        (&[2, 1, 1], false, 4),
    ];
    for (sizes, is_aware, expect) in cases {
        let view = view(&zones(sizes), 3, is_aware);
        assert_eq!(sets(&view).len(), expect, "{sizes:?}");
        let mut counts: BTreeMap<&str, BTreeMap<String, u32>> = BTreeMap::new();
        for id in (0..KEYS).flat_map(|key| ids(&view, key)) {
            let zone = ["a", "b", "c", "d"].into_iter().find(|zone| is_aware && id.starts_with(zone));
            *counts.entry(zone.unwrap_or_default()).or_default().entry(id).or_default() += 1;
        }
        assert_eq!(counts.values().map(BTreeMap::len).sum::<usize>(), sizes.iter().sum());
        for counts in counts.values() {
            let (least, most) = (counts.values().min().unwrap(), counts.values().max().unwrap());
            assert!(most * 100 <= least * 120, "{sizes:?}: {counts:?}");
        }
    }
}

#[test]
fn no_two_failed_members_cost_a_stream_its_quorum() {
    for (members, is_aware, shard) in [(zoned(24), true, 0), (zoned(24), true, 6), (names(7), false, 0)] {
        let view = view(&active(&members), 3, is_aware).shuffle_shard("t", shard);
        let all = Vec::from_iter(view.members().iter().map(|member| member.instance.id.clone()));
        for (one, other) in all.iter().flat_map(|one| all.iter().map(move |other| (one, other))) {
            let fails = |instance: &Instance| instance.id == *one || instance.id == *other;
            for key in 0..40 {
                let usual = view.replicas_for_write(key).unwrap().targets;
                let targets = view.replicas_despite(key, fails).unwrap().targets;
                let working = Vec::from_iter(targets.iter().filter(|target| !fails(target)));
                assert!(targets.len() == 3 && working.len() >= 2 && working.iter().all(|it| all.contains(&it.id)));
                let domains = BTreeSet::from_iter(targets.iter().map(|it| if is_aware { &it.zone } else { &it.id }));
                assert_eq!(domains.len(), 3);
                assert_eq!(targets == usual, usual.iter().filter(|target| fails(target)).count() < 2);
                assert_eq!(Some(working[0]), usual.iter().find(|target| !fails(target)), "a survivor owns the stream");
            }
        }
    }
}

#[test]
fn nobody_is_replaced_without_replication_or_on_the_smaller_side_of_a_partition() {
    for (replication_factor, reachable, is_replaced) in [(3, 4, false), (3, 5, true), (1, 8, false)] {
        let view = view(&active(&names(9)), replication_factor, false);
        let fails = |instance: &Instance| instance.id >= format!("ingester-{reachable}");
        let differs = |key| view.replicas_despite(key, fails) != view.replicas_for_write(key);
        assert_eq!((0..200).any(differs), is_replaced, "{reachable} of 9");
    }
}

#[test]
fn a_member_gets_its_share_of_the_streams() {
    // sizes of the zones, zone awareness, replication factor, and the most by which the share may be too high
    let cases: [(&[usize], bool, usize, f64); 8] = [
        (&[1, 1, 1], true, 3, 0.0),
        (&[4, 4, 1], true, 3, 0.0),
        (&[5, 2], true, 3, 0.0),
        (&[3, 3, 3, 3], true, 3, 0.0),
        (&[4, 2, 1], true, 1, 0.0),
        (&[4, 2, 2, 1], true, 3, 0.1),
        (&[7], false, 3, 0.0),
        (&[2], false, 3, 0.0),
    ];
    for (sizes, is_aware, replicas, excess) in cases {
        let view = view(&zones(sizes), replicas, is_aware);
        for id in view.members().iter().map(|member| &member.instance.id) {
            let found = (0..KEYS).filter(|&key| view.places_on(key, id)).count() as f64 / f64::from(KEYS);
            assert!((-0.02..excess + 0.02).contains(&(view.share_of(id) - found)), "{sizes:?} {id}: {found}");
        }
        assert!(view.share_of("stranger") <= 0.0);
    }
}
