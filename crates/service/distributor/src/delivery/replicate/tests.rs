//! Tests of quorums, with ingesters that accept, reject, fail or hang.

use std::assert_matches;

use bytes::Bytes;
use prometheus_client::registry::Registry;
use rand::{Rng, SeedableRng, rngs::StdRng};
use skald_model::{Labels, StreamBatchBuilder, Timestamp};

use skald_ring::{RingError, stream_token};

use super::*;
use crate::tests::fakes::{Behaviour, ingesters, ring};

pub(super) fn batch(app: &str) -> PlacedBatch {
    let mut builder = StreamBatchBuilder::with_capacity(8);
    builder.push(Timestamp(1), b"line", []);
    let batch = builder.finish(&Labels::from_pairs([("app", app)]), 1).expect("has a row");
    PlacedBatch { token: stream_token("t", batch.labels().hash64()), batch }
}

/// Pushes two streams to three ingesters. Returns the number of rejected lines, and the batches stored by all replicas.
fn run(behaviours: [Behaviour; 3]) -> (Result<u64, ReplicateError>, Vec<Bytes>) {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().expect("a runtime");
    runtime.block_on(async {
        let (clients, stored) = ingesters(behaviours);
        let metrics = Arc::new(Metrics::register(&mut Registry::default(), &skald_config::LimitsHandle::default(), 3));
        let replicator = Replicator::new(clients, Duration::from_secs(1), "d".into(), metrics);
        let tenant = TenantId::new("t").expect("valid");
        let outcome = replicator.replicate(&ring(3), &tenant, 1, vec![batch("a"), batch("b")]).await;
        replicator.drain(Duration::from_secs(5)).await;
        let stored = stored.lock().drain(..).flat_map(|request| request.batches).collect();
        (outcome.map(|rejected| rejected.map_or(0, |rejected| rejected.lines)), stored)
    })
}

#[test]
fn a_quorum_of_each_stream_decides() {
    use Behaviour::{Fail, Reject, RejectOnly, Silent, Store};
    let cases = [
        ([Store, Store, Store], Ok(0), 6),
        ([Store, Store, Fail], Ok(0), 4),
        ([Store, Silent, Store], Ok(0), 4),
        ([Reject, Store, Store], Ok(0), 4),
        ([Reject, Reject, Store], Ok(2), 2),
        ([Reject, Fail, Store], Ok(2), 2),
        ([RejectOnly("a"), Reject, Store], Ok(1), 3),
    ];
    for (behaviours, expect, copies) in cases {
        let (outcome, stored) = run(behaviours);
        assert_eq!((outcome, stored.len()), (expect, copies), "{behaviours:?}");
    }
    for behaviours in
        [[Fail, Fail, Store], [Silent, Fail, Store], [Silent, Silent, Store], [RejectOnly("a"), Fail, Silent]]
    {
        assert_matches!(run(behaviours).0, Err(ReplicateError::Quorum(_)), "{behaviours:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_hung_ingester_does_not_use_up_the_bytes_in_flight() {
    const BUDGET_BYTES: usize = 1 << 20;
    const LINE_BYTES: usize = 16 << 10;
    let (clients, stored) = ingesters([Behaviour::Store, Behaviour::Silent, Behaviour::Store]);
    let metrics = Arc::new(Metrics::register(&mut Registry::default(), &skald_config::LimitsHandle::default(), 3));
    let replicator = Replicator {
        budget: Arc::new(Semaphore::new(BUDGET_BYTES)),
        stragglers: Arc::new(Stragglers::new(BUDGET_BYTES / 2)),
        ..Replicator::new(clients, Duration::from_secs(5), "d".into(), metrics)
    };
    let tenant = TenantId::new("t").unwrap();
    // A frame of random bytes is as large as its line.
    let mut line = vec![0; LINE_BYTES];
    StdRng::seed_from_u64(1).fill_bytes(&mut line);
    let mut builder = StreamBatchBuilder::with_capacity(8);
    builder.push(Timestamp(1), &line, []);
    let batch = builder.finish(&Labels::from_pairs([("app", "a")]), 1).unwrap();
    let pushes = 2 * BUDGET_BYTES / LINE_BYTES;
    let start = tokio::time::Instant::now();
    for number in 0..pushes {
        let batches = vec![PlacedBatch { token: 1, batch: batch.clone() }];
        assert_matches!(replicator.replicate(&ring(3), &tenant, number as u64, batches).await, Ok(None));
    }
    assert_eq!((start.elapsed(), stored.lock().len()), (Duration::ZERO, 2 * pushes));
}

#[tokio::test(start_paused = true)]
async fn a_replaced_ingester_gets_pushes_again() {
    let (view, tenant) = (ring(6), TenantId::new("t").unwrap());
    let usual = view.replicas_for_write(batch("a").token).unwrap().targets;
    let (working, _) = ingesters([Behaviour::Store; 3]);
    let (broken, _) = ingesters([Behaviour::Fail; 3]);
    let (returned, stored) = ingesters([Behaviour::Store; 3]);
    let any = Arc::clone(&ring(1).members()[0].instance);
    // Of two suspects in a replica set, the first is replaced and the second stays.
    let (replaced, dead) = (usual[0].id.clone(), usual[1].id.clone());
    let clients: ClientFactory<dyn IngesterApi> = Arc::new(move |instance: &skald_ring::Instance| match &instance.id {
        id if *id == replaced => returned(&any),
        id if *id == dead => broken(&any),
        _ => working(&any),
    });
    let metrics = Arc::new(Metrics::register(&mut Registry::default(), &skald_config::LimitsHandle::default(), 3));
    let replicator = Replicator::new(clients, Duration::from_secs(1), "d".into(), metrics);
    for instance in &usual[..2] {
        replicator.failures.record(ReplicaId::of(&instance.id), Some(&RpcError::Unavailable("gone".into())));
    }
    let mut received = Vec::new();
    for number in 0..4 {
        assert_matches!(replicator.replicate(&view, &tenant, number, vec![batch("a")]).await, Ok(None));
        tokio::time::sleep(Duration::from_secs(3)).await;
        received.push(stored.lock().pop().map(|request| request.batches.len()));
    }
    assert_eq!(received, [None, None, Some(0), Some(1)]);
}

#[tokio::test]
async fn replicas_get_the_same_bytes() {
    let (mut plan, batches) = (Plan::default(), [batch("a"), batch("b")]);
    plan.add_push(&ring(3), &batches, &Suspects::default()).unwrap();
    let id = BatchId { distributor: "d".into(), number: 1 };
    let mut addresses = Vec::new();
    for content in Content::frames(&plan, &batches, &TenantId::new("t").unwrap(), &id).await {
        let Content::Frames(frames) = content else { panic!("no frames") };
        addresses.push(Vec::from_iter(frames.iter().map(|frame| frame.bytes().as_ptr())));
    }
    assert_eq!(addresses[0].len(), plan.groups.len());
    assert_eq!(addresses, vec![addresses[0].clone(); 3], "not copied in process");
}

#[test]
fn an_empty_ring_is_an_error() {
    let batches = [batch("a")];
    let place = |ingesters| Plan::default().add_push(&ring(ingesters), &batches, &Suspects::default());
    assert_eq!(place(0), Err(RingError::Empty));
    let error = place(1).expect_err("too few");
    assert_matches!(error, RingError::TooFewReplicas { required: 2, found: 1, .. });
}

#[tokio::test]
async fn each_replica_gets_a_batch_in_a_frame_that_names_its_first_working_replica() {
    let batches: Vec<_> = (0..400).map(|app| batch(&app.to_string())).collect();
    let tenant = TenantId::new("t").unwrap();
    let id = BatchId { distributor: "d".into(), number: 1 };
    for (ingesters, failing, frames) in
        [(3, "", 3), (3, "ingester-1", 2), (4, "", 4), (4, "ingester-0", 5), (24, "", 24)]
    {
        let view = ring(ingesters);
        let (mut plan, suspects) = (Plan::default(), vec![ReplicaId::of(failing)]);
        plan.add_push(&view, &batches, &Suspects { failing: suspects.clone(), all: suspects, ..Suspects::default() })
            .unwrap();
        assert_eq!(plan.groups.len(), frames);
        let mut copies = vec![0; batches.len()];
        for (assignment, content) in plan.assignments.iter().zip(Content::frames(&plan, &batches, &tenant, &id).await) {
            let Content::Frames(frames) = content else { panic!("no frames") };
            let sent = frames.iter().flat_map(|frame| frame.streams().map(move |stream| (frame.owner(), stream)));
            for (index, (owner, stream)) in plan.batches_of(assignment).zip(sent) {
                let targets = view.replicas_for_write(batches[index].token).unwrap().targets;
                assert!(targets.contains(&assignment.instance));
                assert_eq!(owner, ReplicaId::of(&targets.iter().find(|target| target.id != failing).unwrap().id));
                assert_eq!(stream, batches[index].batch.labels().hash64());
                copies[index] += 1;
            }
        }
        assert_eq!(copies, [3; 400]);
    }
}
