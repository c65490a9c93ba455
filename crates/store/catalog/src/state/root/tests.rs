use std::sync::Arc;

use super::*;
use crate::{
    Change, Content, DeleteChange, FormatError, encode_page,
    state::{
        entry::KeepClass,
        samples::{entry, section, tenant, vector, writer},
    },
};

fn sample() -> Root {
    let (page, _) = encode_page(2, &[entry("seg/0/20260101/A", section("a", 10, 900, 8, "x1"))]);
    Root {
        shard: 0,
        generation: 3,
        parent: CommitId(5),
        commit: CommitId(u128::MAX - 1),
        created_at: Timestamp(-3),
        consumed: vector("x4 y2"),
        ended: [writer("y")].into(),
        pages: vec![page],
        added: vec![
            entry("seg/0/20260101/B", section("a", 10, 20, 8, "x4")),
            Entry {
                keep: Some(KeepClass { seconds: 86_400, rules: u32::MAX }),
                deletes: 2,
                ..entry("seg/0/20260101/B", section("b", 10, 20, 300, "x4 y1"))
            },
        ],
        removed: vec![entry("seg/0/20260101/A", section("a", 10, 900, 8, "x1")).key()],
        orphan_floor: Timestamp(77),
        harmless_rise: None,
        cutoffs: Cutoffs::new(),
        pending_cutoffs: Cutoffs::new(),
        retention_version: 9,
        closed_through: vec![Closed { window_ns: 1000, through: Timestamp(-5) }],
        collected: vector("x2"),
        delete_history: DeleteHistory::default(),
        deletes: vec![DeleteRequest {
            number: 2,
            tenant: tenant("a"),
            query: "{}".into(),
            from: Timestamp(1),
            through: Timestamp(2),
            created_at: Timestamp(3),
            sections: 4,
            rows: 5,
            finished_at: Some(Timestamp(6)),
        }],
        losses: Vec::new(),
        unknown: vec![(200, Bytes::from_static(b"later"))],
    }
}

#[test]
fn round_trips() {
    for root in [sample(), Root { generation: 1, ..Root::genesis(9) }] {
        assert_eq!(Root::decode(&root.encode()), Ok(root));
    }
}

#[test]
fn every_cut_and_flip_is_an_error() {
    let bytes = sample().encode();
    for at in 0..bytes.len() {
        assert!(Root::decode(&bytes[..at]).is_err(), "cut at {at}");
        let mut corrupt = bytes.to_vec();
        corrupt[at] ^= 0x20;
        assert!(Root::decode(&corrupt).is_err(), "flip at {at}");
    }
}

#[test]
fn hostile_content_behind_a_good_checksum_never_panics() {
    let bytes = sample().encode();
    let body = &bytes[..bytes.len() - 4];
    for at in 0..body.len() {
        for value in [0, 1, 0x7f, 0x80, 0xff] {
            let mut hostile = body.to_vec();
            hostile[at] = value;
            let crc = crc32fast::hash(&hostile);
            hostile.extend_from_slice(&crc.to_le_bytes());
            let _ = Root::decode(&hostile);
        }
    }
}

#[test]
fn unknown_fields_are_preserved_or_rejected() {
    let with = |tag| Root { unknown: vec![(tag, Bytes::from_static(b"x"))], ..sample() };
    assert_eq!(Root::decode(&with(64).encode()), Ok(with(64)));
    assert_eq!(Root::decode(&with(16).encode()), Err(FormatError::Newer { kind: "catalog root", number: 16 }));
    let next = with(64).successor(CommitId(1), Timestamp(0), Change::default());
    assert_eq!(next.unknown, with(64).unknown);
}

#[test]
fn successors_raise_and_replace() {
    let root = sample();
    let inline = root.added[0].key();
    let change = Change {
        consumed: vector("x3 y9 z1"),
        ended: vec![writer("z")],
        added: vec![entry("seg/0/20260102/C", section("a", -9, -1, 8, "z1"))],
        removed: vec![inline.clone()],
        orphan_floor: Some(Timestamp(70)),
        collected: vector("x1 y2"),
        deletes: vec![DeleteChange::Forget(2)],
        ..Change::default()
    };
    let next = root.successor(CommitId(8), Timestamp(1), change);
    assert_eq!((next.generation, next.parent, next.commit), (4, root.commit, CommitId(8)));
    assert_eq!(next.consumed, vector("x4 y9 z1"), "consumed never falls");
    assert_eq!(next.ended.len(), 2);
    assert_eq!((next.orphan_floor, next.collected), (Timestamp(78), vector("x2 y2")), "the floor rises, nothing falls");
    assert_eq!(next.deletes, []);
    let keys: Vec<_> = next.added.iter().map(|e| &*e.object).collect();
    assert_eq!(keys, ["seg/0/20260102/C", "seg/0/20260101/B"], "in the order of keys, without the removed one");
    assert_eq!(next.removed, root.removed, "an inline entry leaves no trace");
}

/// `docs/format/catalog.md` shows these bytes.
#[test]
fn documented_bytes() {
    let root = Root {
        generation: 1,
        parent: CommitId(0),
        commit: CommitId(0x0102),
        created_at: Timestamp(5),
        consumed: vector("x4"),
        ..Root::genesis(0)
    };
    let hex: String = root.encode().iter().map(|byte| format!("{byte:02x}")).collect();
    let page = include_str!("../../../../../../docs/format/catalog.md");
    let documented: String = page
        .lines()
        .skip_while(|line| *line != "<!-- golden: root -->")
        .skip(2)
        .take_while(|line| !line.starts_with("```"))
        .flat_map(|line| line.split('|').next().unwrap_or_default().chars())
        .filter(char::is_ascii_hexdigit)
        .collect();
    assert_eq!(hex, documented);
}

#[test]
fn a_change_fits_until_another_commit_takes_its_inputs() {
    let (a, b) = (
        entry("seg/0/20260101/A", section("a", 1, 2, 8, "x1")),
        entry("seg/0/20260101/B", section("a", 3, 4, 8, "x2")),
    );
    let prepared =
        Root { generation: 1, consumed: vector("x2 y1"), added: vec![a.clone(), b.clone()], ..Root::genesis(0) };
    let change = Change { consumed: vector("x3"), removed: vec![a.key()], ..Change::default() };
    // concurrent commit, whether the change still fits
    let cases = [
        (Change { consumed: vector("y2"), removed: vec![b.key()], ..Change::default() }, true),
        (Change { consumed: vector("x3"), ..Change::default() }, false),
        (Change { removed: vec![a.key()], ..Change::default() }, false),
        (Change { orphan_floor: Some(Timestamp(-9)), ..Change::default() }, false),
    ];
    for (others, fits) in cases {
        let newest = Arc::new(prepared.successor(CommitId(1), Timestamp(0), others.clone()));
        assert_eq!(change.still_fits(&prepared, &Content::new(newest, Vec::new())), fits, "{others:?}");
    }
}

#[test]
fn rows_are_removed_only_while_their_delete_request_stands() {
    let request = DeleteRequest { finished_at: None, ..sample().deletes.remove(0) };
    let prepared = Root { generation: 9, deletes: vec![request], ..Root::genesis(0) };
    let number = prepared.deletes[0].number;
    let removes = |deletes| Change { deletes, ..Change::default() };
    let (removed, finish) =
        (DeleteChange::Removed { number, sections: 1, rows: 1 }, DeleteChange::Finish { number, at: Timestamp(1) });
    // change, concurrent commit, whether the change still fits
    let cases = [
        (removed.clone(), removed.clone(), true),
        (removed.clone(), finish.clone(), false),
        (removed.clone(), DeleteChange::Forget(number), false),
        (finish, removed, false),
    ];
    for (change, others, fits) in cases {
        let newest = Arc::new(prepared.successor(CommitId(1), Timestamp(0), removes(vec![others.clone()])));
        let change = removes(vec![change]);
        assert_eq!(change.still_fits(&prepared, &Content::new(newest, Vec::new())), fits, "{change:?} {others:?}");
    }
}

#[test]
fn a_job_outlives_only_a_collection_of_older_orphans() {
    let prepared = Root { orphan_floor: Timestamp(100), ..Root::genesis(0) };
    // The new floor and the youngest orphan of each collection. Earlier releases and recoveries name no orphan.
    let cases: [(&[(i64, Option<i64>)], bool); 7] = [
        (&[(200, Some(99))], true),
        (&[(200, Some(100))], false),
        (&[(90, Some(10))], false),
        (&[(200, None)], false),
        (&[(101, None), (200, Some(99))], false),
        (&[(200, Some(99)), (201, None)], false),
        (&[(200, Some(99)), (300, Some(199))], false),
    ];
    for (collections, expect) in cases {
        let mut root = prepared.clone();
        for &(floor, youngest) in collections {
            let orphan_floor = Timestamp(floor);
            let change = Change {
                orphan_floor: Some(orphan_floor),
                orphans_through: youngest.map(Timestamp),
                ..Change::default()
            };
            root = match youngest {
                Some(_) => root.successor(CommitId(1), Timestamp(0), change),
                None => Root { orphan_floor, ..root },
            };
        }
        assert_eq!(root.spares_output_of(&prepared), expect, "{collections:?}");
    }
}

#[test]
fn the_harmless_rise_and_the_cutoffs_are_stored_as_documented() {
    let harmless_rise = Some(HarmlessRise { from: Timestamp(1), to: Timestamp(2) });
    let root = Root { generation: 1, harmless_rise, cutoffs: [(tenant("a"), Timestamp(3))].into(), ..Root::genesis(0) };
    let bytes = root.encode();
    assert!(bytes[..bytes.len() - 4].ends_with(&[72, 2, 2, 4, 73, 4, 1, 1, b'a', 6]));
    assert_eq!(Root::decode(&bytes).unwrap(), root);

    let root = Root { pending_cutoffs: [(tenant("a"), Timestamp(4))].into(), ..root };
    let bytes = root.encode();
    assert!(bytes[..bytes.len() - 4].ends_with(&[73, 4, 1, 1, b'a', 6, 74, 4, 1, 1, b'a', 8]));
    assert_eq!(Root::decode(&bytes).unwrap(), root);
    assert_eq!((root.cutoff(&tenant("a")), root.hidden_before(&tenant("a"))), (Timestamp(3), Some(Timestamp(4))));
}
