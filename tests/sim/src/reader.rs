//! A model of a querier: its steps in their order, ingesters first. The real ring selects the ingesters.

use std::{collections::HashSet, rc::Rc, time::Duration};

use skald_blob::BlobStore;
use skald_model::{CommitVector, Rows, Timestamp};
use skald_retention::{Deletion, Retention, Visible};
use skald_ring::{INGESTER_RING, Progress, ReadTracker, RingView};
use skald_segment::{SectionEntry, sort_rows};
use skald_wire::{api::GatewayApi, pb};

use crate::{
    checkers::QueryResult,
    gossip::Listener,
    member,
    rows::{self, Row, STREAMS, Selector, TENANTS},
    settings::GATEWAYS,
    variant::Variant,
    world::World,
};

/// Attempts after which a query counts as starved. A bucket fault lasts one request, and at most one gateway is
/// disconnected.
const ATTEMPTS_MAX: usize = 100;

/// Runs queries throughout the history.
pub(crate) async fn querier(world: Rc<World>) {
    while !world.over.get() {
        world.idle(100..900).await;
        let tenant = world.random_below(TENANTS.len() as u64) as usize;
        let stream = world.chance(50).then(|| world.random_below(STREAMS.into()) as u8);
        let first = world.random_below(GATEWAYS as u64) as usize;
        query(&world, first, Selector { tenant, stream }).await;
    }
}

/// Runs and checks one query, starting with gateway `first`.
pub(crate) async fn query(world: &Rc<World>, first: usize, selector: Selector) {
    let due: Vec<Row> = {
        let pushed = world.pushed.borrow();
        let due = pushed.values().filter(|entry| entry.acknowledged && selector.selects(&entry.row));
        due.map(|entry| entry.row).collect()
    };
    let begun = world.time.now_ns();
    let nothing = CommitVector::new();
    let early = match world.variant {
        Variant::CatalogFirst => stored(world, first, selector, &nothing).await,
        _ => None,
    };
    // The query fails if more ingesters are silent than it can tolerate.
    let Some((memory, need)) = query_ingesters(world, selector).await else { return };
    world.trace(|| {
        let due: Vec<u64> = due.iter().map(|row| row.id).collect();
        format!("query of {selector:?} looks for {due:?}, needs {need:?}")
    });
    world.idle(0..400).await;
    let stored = match early {
        Some(rows) => Some(rows),
        None if world.variant == Variant::NoCommitVector => stored(world, first, selector, &nothing).await,
        None => stored(world, first, selector, &need).await,
    };
    let Some(Stored { mut parts, folded, deletions }) = stored else {
        world.checks.borrow_mut().reads.starved();
        return;
    };
    parts.push(rows::columns(&memory));
    let mut visible = visible(world, selector.tenant, begun, &deletions);
    let found = visible.keep(sort_rows(parts).into_rows()).expect("the queries of deletions are right");
    let rows: Vec<Row> = rows::written(TENANTS[selector.tenant], &found).collect();
    let result = QueryResult { begun, ended: world.time.now_ns(), rows: &rows, folded: &folded };
    world.checks.borrow_mut().reads.answered(&due, &result, &world.pushed.borrow(), &world.deletes.borrow());
}

/// The filter for the rows of a tenant that are visible at `now`.
fn visible(world: &World, tenant: usize, now: i64, deletions: &[pb::Deletion]) -> Visible {
    let parse = |deletion: &pb::Deletion| {
        Deletion::new(&deletion.query, Timestamp(deletion.from_ns), Timestamp(deletion.through_ns))
    };
    let deletions = match world.variant {
        Variant::ShowDeleted => Vec::new(),
        _ => deletions.iter().map(parse).collect::<Result<_, _>>().expect("the simulation wrote these queries"),
    };
    let retention = match world.variant {
        Variant::ShowExpired => Retention::forever(),
        _ => world.retention[tenant].clone(),
    };
    Visible::new(retention, Timestamp(now), deletions)
}

/// Returns the rows in the ingesters' memory and the log positions that the view must cover, or `None` if too many
/// ingesters are silent.
async fn query_ingesters(world: &World, selector: Selector) -> Option<(Vec<Row>, CommitVector)> {
    let rings = world.network.seen_by(Listener::Querier);
    let view = RingView::new(&rings, INGESTER_RING, world.time.now_ms(), &world.ring);
    let set = view.read_set();
    let queried = set.members.iter().map(|member| (member::number(&member.instance.id), member.lost_rows));
    let mut queried: Vec<(usize, bool)> = queried.collect();
    if world.variant == Variant::AskReplicaSetOnly {
        let hashes = selector.streams().map(|stream| rows::labels(selector.tenant, stream).hash64());
        let tokens = hashes.map(|hash| skald_ring::stream_token(TENANTS[selector.tenant], hash));
        let replicas = tokens.filter_map(|token| view.replicas_for_write(token).ok());
        let replicas: Vec<usize> =
            replicas.flat_map(|set| set.targets).map(|target| member::number(&target.id)).collect();
        queried.retain(|(i, _)| replicas.contains(i));
    }
    let mut need = match world.variant {
        Variant::DropLeaversWatermark => CommitVector::new(),
        _ => view.leaving_positions().clone(),
    };
    if queried.is_empty() {
        return None;
    }
    let mut tracker = ReadTracker::new(queried.len(), set.tolerated, set.by_zone);
    let (mut memory, mut silent) = (Vec::new(), Vec::new());
    for &(i, lost_rows) in &queried {
        if world.chance(15) {
            world.idle(1..60).await;
        }
        let response = world.ingesters[i].borrow().snapshot();
        match response {
            Some((rows, positions)) => {
                memory.extend(rows.into_iter().filter(|row| selector.selects(row)));
                need.merge(&positions);
                if lost_rows {
                    tracker.incomplete("")
                } else {
                    tracker.success()
                };
            }
            None => {
                tracker.failure("");
                silent.push(i);
            }
        }
    }
    world.trace(|| format!("asked {queried:?}, silent {silent:?}"));
    (tracker.progress() == Progress::Reached).then_some((memory, need))
}

/// The data read through one view.
struct Stored {
    parts: Vec<Rows>,
    /// Ids of the rows of folded sections.
    folded: HashSet<u64>,
    /// Pending delete requests, whose rows must be hidden.
    deletions: Vec<pb::Deletion>,
}

/// Reads all selected stored rows through a view that covers `need`. Returns `None` if every attempt fails.
async fn stored(world: &Rc<World>, first: usize, selector: Selector, need: &CommitVector) -> Option<Stored> {
    for attempt in 0..ATTEMPTS_MAX {
        let at = (first + attempt) % GATEWAYS;
        if let Some(stored) = stored_at(world, at, selector, need).await {
            return Some(stored);
        }
        tokio::time::sleep(Duration::from_millis(30)).await;
    }
    None
}

/// One attempt of [`stored`], with gateway `at`. Returns `None` if the bucket fails or an object of the view is
/// missing. The caller then starts over with a new view.
async fn stored_at(world: &World, at: usize, selector: Selector, need: &CommitVector) -> Option<Stored> {
    let gateway = world.services.gateway(at)?;
    let stream_labels = selector.stream.map(|stream| rows::labels(selector.tenant, stream));
    let label = |(name, value): (&str, &str)| pb::LabelValues { name: name.into(), values: vec![value.into()] };
    let request = pb::ViewRequest {
        tenant: TENANTS[selector.tenant].into(),
        from_ns: i64::MIN,
        to_ns: i64::MAX,
        need: Some(pb::CommitVector::from(need)),
        labels: stream_labels.iter().flat_map(|labels| labels.iter().map(label)).collect(),
        ..pb::ViewRequest::default()
    };
    let response = gateway.view(request).await.ok().filter(|response| response.lost_rows.is_empty())?;
    let covers = response.covers.as_ref().and_then(|v| CommitVector::try_from(v).ok()).unwrap_or_default();
    world.checks.borrow_mut().covers.answered(at, &gateway, need, response.generation, &covers);
    world.watch.lock().served_from(response.generation, world.time.now_ms() as i64);
    let mut stored = Stored { parts: Vec::new(), folded: HashSet::new(), deletions: response.deletions };
    for section in &response.sections {
        let entry = SectionEntry::decode(&section.entry).expect("the gateway encoded it");
        if stream_labels.as_ref().is_some_and(|labels| *labels < entry.first || *labels > entry.last) {
            continue;
        }
        world.faults.get_range(&section.object, entry.index.clone()).await.ok()?;
        let found = world.watch.lock().rows(&section.object, &entry)?;
        stored.parts.extend(found.columns.iter().cloned());
        if !section.unfolded {
            stored.folded.extend(found.rows.iter().map(|row| row.id));
        }
    }
    Some(stored)
}
