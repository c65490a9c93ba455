use std::sync::Arc;

use skald_blob::MemoryStore;

use super::*;
use crate::{
    Catalog, Change, CommitId, Content, Root,
    state::samples::{documented, tenant, writer},
};

fn extent(owner: &str, from: i64, through: i64) -> Extent {
    Extent { tenant: Some(tenant(owner)), from: Timestamp(from), through: Timestamp(through), rows: None }
}

fn gap(id: &str, extent: Extent) -> LossRecord {
    let subject = LossSubject::Gap { writer: writer(id), seqs: 4..=6 };
    LossRecord::new(subject, "gone", LossState::Open, vec![extent], Timestamp(5))
}

#[test]
fn the_stored_sample_is_read_and_written() {
    let record = gap("x", Extent { rows: Some(9), ..extent("t", 1, 2) });
    let bytes = documented("loss");
    assert_eq!(record.encode(), bytes);
    assert_eq!(LossRecord::decode(&bytes), Ok(record));
}

#[test]
fn the_stored_sample_of_a_dismissed_loss_is_read_and_written() {
    let loss = LossRecord::of_missing_log(writer("x"), Timestamp(4), Timestamp(5));
    let record = LossRecord { cause: "gone".into(), is_dismissed: true, ..loss };
    let bytes = documented("dismissed loss");
    assert_eq!(record.encode(), bytes);
    assert_eq!(LossRecord::decode(&bytes), Ok(record));
}

#[test]
fn all_subjects_and_states_are_read_back_from_a_root() {
    let wal = LossSubject::Wal { writer: writer("x"), part: "file 3".into() };
    let subjects = [LossSubject::Object("seg/0/x".into()), wal];
    for state in LossState::ALL {
        let losses = subjects.clone().map(|subject| LossRecord { subject, state, ..gap("x", Extent::UNKNOWN) });
        let root = Root { generation: 1, losses: losses.to_vec(), ..Root::genesis(0) };
        assert_eq!(Root::decode(&root.encode()), Ok(root));
    }
}

#[test]
fn replicas_cover_a_loss_until_too_many_writers_overlap() {
    let first = gap("a", extent("t", 10, 20));
    // a second loss, spare replicas, whether the first is covered
    let cases = [
        (gap("a", extent("t", 10, 20)), 1, true),
        (gap("b", extent("t", 21, 30)), 1, true),
        (gap("b", extent("u", 10, 20)), 1, true),
        (gap("b", extent("t", 20, 30)), 1, false),
        (gap("b", Extent::UNKNOWN), 1, false),
        (gap("b", extent("t", 10, 20)), 2, true),
        (gap("b", extent("u", 10, 20)), 0, false),
    ];
    for (second, spare, expect) in cases {
        assert_eq!(replicas_cover(&first.extents[0], [&first, &second], spare), expect, "{second:?} {spare}");
    }
}

#[test]
fn a_change_loses_to_another_verdict_on_its_loss() {
    let prepared = Root::genesis(0);
    let change = Change { losses: vec![gap("a", Extent::UNKNOWN)], ..Change::default() };
    for (other, fits) in [("a", false), ("b", true)] {
        let newest = Root { losses: vec![gap(other, Extent::UNKNOWN)], ..prepared.clone() };
        assert_eq!(change.still_fits(&prepared, &Content::new(Arc::new(newest), Vec::new())), fits);
    }
}

#[tokio::test]
async fn a_loss_is_reported_once_and_outlasts_the_root() {
    let catalog = Catalog::new(Arc::new(MemoryStore::new()), 0);
    let record = gap("a", Extent::UNKNOWN);
    assert_eq!(catalog.report_loss(&record, CommitId(1)).await.unwrap(), 1);
    let again = record.with_state(LossState::Suspected, Timestamp(9));
    assert_eq!(catalog.report_loss(&again, CommitId(2)).await.unwrap(), 1);
    for root in [catalog.newest_root().await.unwrap().unwrap(), Root::genesis(0)] {
        assert_eq!(catalog.losses(&root).await.unwrap(), std::slice::from_ref(&record));
    }
}
