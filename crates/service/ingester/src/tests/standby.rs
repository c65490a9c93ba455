//! Owners and standbys: who returns a row, and who flushes it.

use futures::StreamExt;
use skald_replica::Trust;

use super::{replicas::Trio, *};

const ALL: &[usize] = &[0, 1, 2];

async fn confirmed(standby: &Ingester) {
    standby
        .shared()
        .replication
        .standby()
        .wait_until(|tracker| tracker.serve("t", &Trust::All).frames.is_empty())
        .await;
}

/// The rows that a reader gets if it trusts all owners.
async fn trusting_rows(ingester: &Ingester) -> Vec<Row> {
    let mut request = all();
    request.selection.as_mut().unwrap().standby = Some(pb::StandbyRequest { trusts_all: true, ..Default::default() });
    query(ingester, request).await.unwrap().1
}

#[tokio::test]
async fn only_the_owner_returns_and_flushes_a_confirmed_frame() {
    let trio = Trio::start(|_| ()).await;
    let rows = trio.push(1, &["a", "b"], ALL).await;
    let standby = trio.ingester(1);
    confirmed(&standby).await;
    assert_eq!(trusting_rows(&standby).await, []);
    assert_eq!(trusting_rows(&trio.ingester(0)).await, rows);
    assert_eq!(query(&standby, all()).await.unwrap().1, rows, "an older querier relies on nobody");
    assert_eq!(standby.streams(selection("{}", 0, 9)).await.unwrap().streams.len(), 2);
    assert!(trio.worlds[1].metrics().contains("skald_ingester_memtable_rows 2\n"));

    standby.freeze().await;
    let is_queued = trio.worlds[1].metrics().contains("loki_ingester_flush_queue_length 1\n");
    assert_eq!(is_queued, !standby.shared().replication.standby().is_empty());
    standby.flush().await;
    assert_eq!(trio.bucket_rows().await, rows);
    let (need, in_memory) = query(&standby, all()).await.unwrap();
    assert_eq!(in_memory, []);
    assert_eq!(need.get(&trio.ingester(0).shared().dir.manifest().writer), 1);
    assert!(trio.worlds[1].metrics().contains("skald_ingester_memtable_rows 0\n"));
}

#[tokio::test]
async fn a_frame_that_the_owner_missed_is_handed_over_and_stored_once() {
    let trio = Trio::start(|_| ()).await;
    let missed = trio.push(1, &["a"], &[1, 2]).await;
    let later = trio.push(2, &["a"], ALL).await;
    trio.ingester(0).flush().await;
    trio.ingester(2).flush().await;
    // The distributor's own call arrives at last.
    trio.push(1, &["a"], &[0]).await;
    for number in ALL {
        trio.ingester(*number).flush().await;
    }
    assert_eq!(trio.bucket_rows().await, [missed, later].concat());
    assert!(trio.worlds[0].bucket_keys().await.iter().all(|key| key.starts_with("log/ing-0")));
}

#[tokio::test]
async fn a_stream_that_only_the_owner_refused_is_flushed() {
    let trio = Trio::start(|worlds| worlds[0].limits.max_global_streams_per_user = 1).await;
    let rows = trio.push(1, &["a", "b", "c", "d"], ALL).await;
    assert!(trusting_rows(&trio.ingester(0)).await.len() < rows.len());
    trio.ingester(1).flush().await;
    assert_eq!(trio.bucket_rows().await, rows);
}

#[tokio::test]
async fn one_standby_flushes_for_an_owner_that_is_down() {
    let trio = Trio::start(|_| ()).await;
    let rows = trio.push(1, &["a"], ALL).await;
    confirmed(&trio.ingester(2)).await;
    trio.stop(0).await;
    trio.ingester(2).flush().await;
    trio.ingester(1).flush().await;
    assert_eq!(trio.bucket_rows().await, rows);
    assert!(trio.worlds[0].bucket_keys().await[0].starts_with("log/ing-1"));
}

#[tokio::test]
async fn restarts_keep_the_roles() {
    let trio = Trio::start(|_| ()).await;
    let rows = trio.push(1, &["a"], ALL).await;
    for number in [0, 1] {
        trio.stop(number).await;
        trio.start_one(number).await;
        assert_eq!(query(&trio.ingester(number), all()).await.unwrap().1, rows);
    }
    trio.ingester(1).flush().await;
    trio.ingester(2).flush().await;
    assert_eq!(trio.bucket_rows().await, rows);
    assert!(trio.worlds[1].metrics().contains("skald_ingester_frames_handed_over_total 0\n"));
}

#[tokio::test]
async fn a_frame_keeps_its_age_in_a_takeover() {
    let trio = Trio::start(|_| ()).await;
    trio.push(1, &["a"], ALL).await;
    let arrived_ns = trio.worlds[0].now_ns.fetch_add(1_000_000_000, Relaxed);
    let standby = trio.ingester(1);
    let shared = standby.shared();
    assert_eq!(shared.unflushed_since_ns(), Some(arrived_ns));
    shared.replication.take_over_uncovered(shared).await.unwrap();
    assert!(shared.replication.standby().is_empty());
    assert_eq!(shared.unflushed_since_ns(), Some(arrived_ns));
}

#[tokio::test]
async fn a_standby_that_leaves_flushes_its_frames() {
    let trio = Trio::start(|worlds| worlds[2].unregister = true).await;
    let rows = trio.push(1, &["a"], ALL).await;
    trio.stop(2).await;
    assert_eq!(trio.bucket_rows().await, rows);
}

#[tokio::test]
async fn a_standby_feeds_live_tails() {
    let trio = Trio::start(|_| ()).await;
    let request = pb::TailRequest { tenant: "t".into(), query: r#"{app="b"}"#.into(), ..Default::default() };
    let parts = trio.ingester(1).tail(request).await.unwrap();
    let rows = trio.push(1, &["a", "b"], &[1]).await;
    let part = parts.try_filter(|part| std::future::ready(!part.rows.is_empty())).next().await.unwrap().unwrap();
    assert_eq!(flatten(&Rows::decode(&part.rows).unwrap()), rows[1..]);
}
