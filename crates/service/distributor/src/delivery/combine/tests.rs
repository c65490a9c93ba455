use futures::{FutureExt, future::join_all};
use prometheus_client::registry::Registry;
use skald_model::{Labels, StreamBatchBuilder, Timestamp};

use super::{super::replicate::ReplicateError, *};
use crate::{
    report::Metrics,
    tests::fakes::{Behaviour, Stored, ingesters, ring},
};

/// Stores a push within a few milliseconds, so that concurrent pushes meet.
const STORE: Behaviour = Behaviour::Slow(1e9);

struct World {
    combiner: Combiner,
    view: Arc<RingView>,
    stored: Stored,
}

impl World {
    fn new<const N: usize>(behaviours: [Behaviour; N]) -> Self {
        let (clients, stored) = ingesters(behaviours);
        let metrics = Arc::new(Metrics::register(&mut Registry::default(), &skald_config::LimitsHandle::default(), 3));
        let replicator = Replicator::new(clients, Duration::from_secs(5), "d".into(), metrics);
        Self { combiner: Combiner::new(replicator), view: Arc::new(ring(N)), stored }
    }

    /// Pushes one line of `bytes` to each of the `apps`. Returns the number of rejected lines, and the time taken.
    async fn push(&self, number: u64, apps: &[String], bytes: usize) -> (Result<u64, ReplicateError>, Duration) {
        let batch = |app: &String| {
            let mut builder = StreamBatchBuilder::with_capacity(8);
            builder.push(Timestamp(1), &vec![b'x'; bytes], []);
            let batch = builder.finish(&Labels::from_pairs([("app", app)]), number).unwrap();
            PlacedBatch { token: skald_ring::stream_token("t", batch.labels().hash64()), batch }
        };
        let (start, tenant) = (Instant::now(), TenantId::new("t").unwrap());
        let outcome = self.combiner.replicate(&self.view, &tenant, number, apps.iter().map(batch).collect()).await;
        (outcome.map(|rejected| rejected.map_or(0, |rejected| rejected.lines)), start.elapsed())
    }

    /// Makes the next pushes wait for each other.
    async fn meet(&self) {
        let apps = apps(1);
        join_all([0, 1].map(|number| self.push(number, &apps, 1))).await;
        self.drain().await;
    }

    /// Returns the calls and the batches since the last drain.
    async fn drain(&self) -> (usize, usize) {
        self.combiner.drain(Duration::from_secs(10)).await;
        let stored = std::mem::take(&mut *self.stored.lock());
        (stored.len(), stored.iter().map(|request| request.batches.len()).sum())
    }
}

fn apps(count: usize) -> Vec<String> {
    (0..count).map(|app| app.to_string()).collect()
}

async fn eight_pushes<const N: usize>(line_bytes: usize) -> (usize, bool) {
    let (world, apps) = (World::new([STORE; N]), apps(60));
    world.meet().await;
    let outcomes = join_all((1..=8).map(|push| world.push(push * 100, &apps, line_bytes))).await;
    assert!(
        outcomes.iter().all(|(outcome, took)| *outcome == Ok(0) && *took < WAIT_MAX + WAIT_MAX / 10),
        "{outcomes:?}"
    );
    let (calls, batches) = world.drain().await;
    assert_eq!(batches, 8 * 60 * 3);
    (calls, outcomes.iter().any(|(_, took)| *took >= WAIT_MAX))
}

#[tokio::test(start_paused = true)]
async fn only_small_pushes_to_a_large_ring_wait_and_share_their_calls() {
    assert_eq!(eight_pushes::<9>(10).await, (9, true));
    assert_eq!(eight_pushes::<9>(1500).await, (2 * 9, false), "four pushes are large enough");
    assert_eq!(eight_pushes::<9>(5000).await, (8 * 9, false));
    assert_eq!(eight_pushes::<3>(10).await, (8 * 3, false));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_pushes_alone_does_not_wait() {
    let world = World::new([STORE; 9]);
    world.meet().await;
    tokio::time::advance(CONCURRENT_FOR).await;
    for number in 2..20 {
        assert!(world.push(number, &apps(1), 10).await.1 < WAIT_MAX / 10);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rejected_stream_or_a_lost_quorum_fails_no_other_push() {
    let world = World::new([Behaviour::RejectOnly("1"); 9]);
    world.combiner.tenants.lock().of(&TenantId::new("t").unwrap()).concurrent_at = Some(Instant::now());
    let (good, bad) = (apps(1), apps(2));
    let outcomes = join_all([world.push(1, &good, 1), world.push(2, &bad, 1), world.push(4, &good, 1)]).await;
    assert_eq!(Vec::from_iter(outcomes), [0, 1, 0].map(|lines| (Ok(lines), WAIT_MAX)));

    let mut behaviours = [STORE; 9];
    behaviours[..2].fill(Behaviour::Silent);
    let (world, apps) = (World::new(behaviours), apps(40));
    world.combiner.tenants.lock().of(&TenantId::new("t").unwrap()).concurrent_at = Some(Instant::now());
    let each_app = || join_all((0..).zip(apps.chunks(1)).map(|(number, app)| world.push(number, app, 1)));
    for (app, (outcome, took)) in apps.iter().zip(each_app().await) {
        let token = skald_ring::stream_token("t", Labels::from_pairs([("app", app)]).hash64());
        let targets = world.view.replicas_for_write(token).unwrap().targets;
        let has_quorum = targets.iter().filter(|target| *target.id < *"ingester-2").count() < 2;
        assert_eq!((outcome.is_ok(), took < 2 * WAIT_MAX), (has_quorum, has_quorum), "{app}");
    }
    assert!(each_app().await.iter().all(|(outcome, took)| outcome.is_ok() && *took < 2 * WAIT_MAX), "others step in");
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_push_cancels_no_other_and_a_shutdown_sends_it() {
    let (world, apps) = (World::new([STORE; 9]), apps(1));
    world.meet().await;
    assert!(world.push(2, &apps, 1).now_or_never().is_none());
    assert_eq!(world.push(3, &apps, 1).await.0, Ok(0));
    assert!(world.push(4, &apps, 1).now_or_never().is_none());
    assert_eq!(world.drain().await, (6, 9));
}
