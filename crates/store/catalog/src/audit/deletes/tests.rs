use std::sync::Arc;

use skald_blob::MemoryStore;
use skald_model::Timestamp;
use skald_runtime::Clock;

use super::*;
use crate::{Change, CommitId, DeleteChange, DeleteRequest, GRACE, Repair, state::samples::tenant};

/// The steps in the life of a request.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
enum Age {
    Pending,
    Finished,
    Forgotten,
    Archived,
}

/// The request of the examples in `docs/format/deletes.md`.
fn request() -> DeleteRequest {
    let [from, through, created_at] = [1, 2, 3].map(Timestamp);
    let (tenant, query) = (tenant("t"), "{}".into());
    DeleteRequest { number: 1, tenant, query, from, through, created_at, sections: 0, rows: 0, finished_at: None }
}

async fn newest(catalog: &Catalog) -> Root {
    catalog.newest_root().await.unwrap().unwrap_or_else(|| Root::genesis(0))
}

async fn commit(catalog: &Catalog, change: DeleteChange) {
    let base = catalog.content(newest(catalog).await.into(), None).await.unwrap();
    let change = Change { deletes: vec![change], ..Change::default() };
    catalog.commit(&base, CommitId(1), Timestamp(0), change).await.unwrap();
}

async fn record(catalog: &Catalog) {
    let root = newest(catalog).await;
    DeleteLedger::load(catalog).await.unwrap().record(catalog, &root).await.unwrap();
}

/// A bucket with one request, without the objects of the ledger whose keys contain `lost`.
async fn bucket(age: Age, lost: &str) -> Catalog {
    let catalog = Catalog::new(Arc::new(MemoryStore::new()), 0);
    let finish = DeleteChange::Finish { number: 1, at: Timestamp(9) };
    for change in [DeleteChange::Add(request()), finish, DeleteChange::Forget(1)].into_iter().take(age as usize + 1) {
        commit(&catalog, change).await;
        record(&catalog).await;
    }
    if age == Age::Archived {
        for _ in 0..2 {
            DeleteLedger::archive(&catalog, Timestamp::MAX, GRACE).await.unwrap();
        }
    }
    assert_eq!(findings(&catalog).await, []);
    let keys = catalog.list_all(DELETES_PREFIX).await.unwrap().into_iter().map(|meta| meta.key);
    catalog.store().delete(&Vec::from_iter(keys.filter(|key| key.contains(lost)))).await.unwrap();
    catalog
}

async fn findings(catalog: &Catalog) -> Vec<LossKind> {
    catalog.audit(GRACE).await.unwrap().losses.into_iter().map(|loss| loss.kind).collect()
}

async fn repair(catalog: &Catalog) {
    let repair = Repair {
        catalog: catalog.clone(),
        clock: Clock::new(|| 0),
        ids: Arc::new(|| 2),
        spare_replicas: 0,
        field_columns: true,
    };
    for step in repair.plan(&catalog.audit(GRACE).await.unwrap()).await.unwrap() {
        repair.apply(&step).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn missing_records_are_reported_until_a_repair() {
    for (age, lost, expect) in [
        (Age::Pending, "", LossKind::DeleteRecord),
        (Age::Finished, "", LossKind::DeleteRecord),
        (Age::Forgotten, ".requested", LossKind::DeleteRecord),
        (Age::Forgotten, ".finished-copy", LossKind::DeleteRecord),
        (Age::Forgotten, ".finished", LossKind::DeleteRequests),
        (Age::Forgotten, "", LossKind::DeleteRequests),
        (Age::Archived, ".2", LossKind::DeleteRecord),
        (Age::Archived, "settled", LossKind::DeleteRequests),
    ] {
        let catalog = bucket(age, lost).await;
        assert_eq!(findings(&catalog).await, [expect], "{age:?} {lost}");
        repair(&catalog).await;
        assert_eq!(findings(&catalog).await, [], "{age:?} {lost}");
    }
}

#[tokio::test(start_paused = true)]
async fn giving_requests_up_hides_no_later_loss() {
    let catalog = bucket(Age::Archived, "").await;
    repair(&catalog).await;
    assert_eq!(newest(&catalog).await.losses[0].subject.object(), Some("deletes/lost-3f600779a889bb0b"));

    let cancelled = DeleteRequest { created_at: Timestamp(4), ..request() };
    commit(&catalog, DeleteChange::Cancel(cancelled.id())).await;
    assert_eq!(findings(&catalog).await, [LossKind::DeleteRequests]);

    let mut ledger = DeleteLedger::default();
    ledger.cancel(&cancelled);
    ledger.save(&catalog).await.unwrap();
    assert_eq!(findings(&catalog).await, []);
}

#[tokio::test(start_paused = true)]
async fn records_that_follow_their_root_are_not_missing() {
    let catalog = bucket(Age::Finished, ".finished").await;
    let mut audit = Box::pin(findings(&catalog));
    assert!(tokio::time::timeout(REREAD_DELAY / 2, &mut audit).await.is_err());
    record(&catalog).await;
    assert_eq!(audit.await, []);
}
