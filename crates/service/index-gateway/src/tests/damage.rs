//! Views of a bucket with missing and damaged objects.

use std::assert_matches;

use skald_blob::{BlobError, DiagnosingStore, FaultStore};
use skald_catalog::{Extent, LossRecord, LossState, LossSubject};

use super::*;

/// A request at replication factor 3, after the query has failed on the `unreadable` objects.
fn replicated(tenant: &str, need: &[(&str, u64)], unreadable: &[&str]) -> pb::ViewRequest {
    let unreadable = unreadable.iter().map(|&key| pb::UnreadableObject { object: key.into(), cause: "bad".into() });
    pb::ViewRequest { write_quorum: 2, unreadable: unreadable.collect(), ..request(tenant, need) }
}

fn keys(response: &pb::ViewResponse) -> Vec<String> {
    assert_eq!(response.lost_rows, "");
    response.sections.iter().map(|section| section.object.clone()).collect()
}

#[tokio::test]
async fn a_lost_replica_is_named_and_its_log_goes_on() {
    for body in [None, Some("cut short")] {
        let cluster = Cluster::new();
        for (id, seq, tenant) in [("a", 1, "t"), ("a", 2, "u"), ("b", 1, "t")] {
            cluster.flush(id, seq, &[tenant]).await;
        }
        match body {
            Some(body) => cluster.store.put(&log("a", 1), body.into()).await.unwrap(),
            None => cluster.store.delete(&[log("a", 1)]).await.unwrap(),
        }
        let gateway = cluster.gateway().await;
        let affected = gateway.view(replicated("t", &[], &[])).await.unwrap();
        assert_eq!(keys(&affected), [log("b", 1)]);
        assert_eq!(affected.lost_replicas, ["a"]);
        let other = gateway.view(replicated("u", &[], &[])).await.unwrap();
        assert_eq!(keys(&other), [log("a", 2)]);
        assert!(other.lost_replicas.is_empty());
        let second_loss = gateway.view(replicated("t", &[], &[&log("b", 1)])).await.unwrap();
        assert!(second_loss.lost_rows.contains(&log("a", 1)), "{second_loss:?}");
    }
}

#[tokio::test]
async fn without_replicas_only_the_tenant_and_time_of_a_lost_object_fail() {
    let cluster = Cluster::new();
    cluster.flush("a", 1, &["u"]).await;
    cluster.flush("a", 2, &["t"]).await;
    cluster.store.delete(&[log("a", 2)]).await.unwrap();
    let gateway = cluster.gateway().await;
    let need = [("a", 2)];
    let single = pb::ViewRequest { write_quorum: 1, ..request("t", &need) };
    let error = gateway.view(single.clone()).await.unwrap().lost_rows;
    let range = "from 1970-01-01T00:00:00Z to 1970-01-01T00:00:00.000000999Z";
    for part in [&log("a", 2), "tenant t", range, "skaldctl bucket repair", "skaldctl backup restore"] {
        assert!(error.contains(part), "{error}");
    }
    assert_eq!(objects(&gateway, "u", &need).await.unwrap(), [log("a", 1)]);
    let later = pb::ViewRequest { from_ns: 1000, to_ns: 2000, ..single };
    assert_eq!(gateway.view(later).await.unwrap().lost_rows, "");
}

#[tokio::test]
async fn an_object_that_is_put_back_is_served_again() {
    let cluster = Cluster::new();
    cluster.flush("a", 1, &["t"]).await;
    let intact = cluster.store.get(&log("a", 1)).await.unwrap();
    cluster.store.put(&log("a", 1), intact.slice(..50)).await.unwrap();
    let gateway = cluster.gateway().await;
    cluster.store.put(&log("a", 1), intact).await.unwrap();
    assert_eq!(objects(&gateway, "t", &[]).await.unwrap(), [log("a", 1)]);
}

#[tokio::test]
async fn the_inputs_of_a_folded_object_stand_in_for_it_and_it_is_reported() {
    let cluster = Cluster::new();
    let folded = cluster.flush("a", 1, &["t", "u"]).await;
    cluster.root(&Content::genesis(0), &[("a", 1)], &folded).await;
    let gateway = cluster.gateway().await;
    let response = gateway.view(replicated("t", &[], &["seg/0/x"])).await.unwrap();
    assert_eq!(keys(&response), [log("a", 1)]);
    let no_copy = gateway.view(replicated("t", &[], &["seg/0/x", &log("a", 1)])).await.unwrap();
    assert!(no_copy.lost_rows.contains("object seg/0/x: bad"), "{no_copy:?}");
    let reported = async {
        while gateway.view(request("t", &[])).await.unwrap().generation < 2 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), reported).await.expect("the report is committed");
    let losses = cluster.catalog.newest_root().await.unwrap().unwrap().losses;
    assert_eq!(losses[0].subject.object(), Some("seg/0/x"));
    assert_eq!(losses[0].state, LossState::Suspected);
}

#[tokio::test]
async fn a_recorded_gap_fails_queries_only_while_it_is_open() {
    for state in [LossState::Open, LossState::Covered, LossState::GivenUp] {
        let cluster = Cluster::new();
        let gateway = cluster.gateway().await;
        cluster.flush("a", 1, &["t"]).await;
        let gap = LossSubject::Gap { writer: Writer::new("a").unwrap(), seqs: 2..=9000 };
        let loss = LossRecord::new(gap, "restored", state, vec![Extent::UNKNOWN], Timestamp(0));
        cluster.catalog.report_loss(&loss, CommitId(1)).await.unwrap();
        let response = gateway.view(replicated("t", &[("a", 9000)], &[])).await.unwrap();
        assert_eq!(response.sections.len(), 1);
        assert_eq!(response.covers, Some(pb::CommitVector::from(&vector(&[("a", 9000)]))));
        assert_eq!(response.lost_rows.is_empty(), state != LossState::Open, "{state:?}");
    }
}

#[tokio::test]
async fn an_outage_is_no_loss() {
    let cluster = Cluster::new();
    let bucket = Arc::new(FaultStore::new(cluster.store.clone(), 1));
    let gateway = cluster.starting(bucket.clone());
    gateway.opened().await;
    cluster.flush("a", 1, &["t"]).await;
    bucket.reject_next(1);
    let request = replicated("t", &[("a", 1)], &[]);
    assert_matches!(gateway.view(request.clone()).await, Err(RpcError::Unavailable(_)));
    assert_eq!(keys(&gateway.view(request).await.unwrap()), [log("a", 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_gateway_starts_without_an_object_that_is_not_served_and_notices_its_return() {
    let cluster = Cluster::new();
    cluster.flush("a", 1, &["t"]).await;
    cluster.flush("a", 2, &["u"]).await;
    let store = Arc::new(FaultStore::new(cluster.store.clone(), 0));
    store.set_read_error(&log("a", 1), Some(BlobError::Unavailable { key: log("a", 1), reason: "500".to_owned() }));
    let gateway = cluster.starting(Arc::new(DiagnosingStore::new(store.clone(), "cluster/")));
    tokio::time::timeout(std::time::Duration::from_secs(3), gateway.opened()).await.unwrap();
    assert_eq!(objects(&gateway, "u", &[]).await.unwrap(), [log("a", 2)]);
    assert_eq!(gateway.view(replicated("t", &[], &[])).await.unwrap().lost_replicas, ["a"]);
    store.set_read_error(&log("a", 1), None);
    assert_eq!(objects(&gateway, "t", &[]).await.unwrap(), [log("a", 1)]);
}
