//! Clients and distributors: push each row to its replicas in the ring, and may retry if it missed the quorum.

use std::rc::Rc;

use skald_ring::{INGESTER_RING, Progress, RingView};

use crate::{
    gossip::Listener,
    member,
    rows::{PushedRow, Row, STREAMS, TENANTS},
    world::World,
};

/// Pushes rows throughout the history.
pub(crate) async fn pusher(world: Rc<World>) {
    let mut id = 0;
    while !world.over.get() {
        world.idle(20..250).await;
        id += 1;
        // Most rows are current, and some are hours or weeks late. Equal timestamps are common.
        let hours = match world.random_below(100) {
            0..10 => 1 + world.random_below(5),
            10..14 => 24 * [2, 9, 20][world.random_below(3) as usize] + 2 * world.random_below(3),
            _ => 0,
        };
        let age = 3600 * hours as i64;
        let timestamp = (world.time.now_ns() / 1_000_000_000 - age) * 1_000_000_000;
        let mut row = Row {
            id,
            tenant: world.random_below(TENANTS.len() as u64) as usize,
            stream: world.random_below(STREAMS.into()) as u8,
            timestamp,
            arrival: world.time.now_ns() as u64,
        };
        world.pushed.borrow_mut().insert(id, PushedRow { row, acknowledged: false });
        let mut acknowledged = push(&world, row);
        if !acknowledged && world.chance(70) {
            row.arrival += 1_000_000;
            acknowledged = push(&world, row);
        }
        world.pushed.borrow_mut().insert(id, PushedRow { row, acknowledged });
    }
}

/// Pushes a row once, and returns whether a quorum accepted it.
fn push(world: &Rc<World>, row: Row) -> bool {
    let rings = world.network.seen_by(Listener::Distributor);
    let view = RingView::new(&rings, INGESTER_RING, world.time.now_ms(), &world.ring);
    let Ok(replicas) = view.replicas_for_write(row.ring_token()) else { return false };
    let mut tracker = replicas.tracker();
    for target in &replicas.targets {
        let i = member::number(&target.id);
        let responded = match world.random_below(100) {
            // The request is lost.
            0..4 => false,
            // The response is lost.
            4..8 => {
                world.ingesters[i].borrow_mut().take(row);
                false
            }
            // The request is delayed until after the client has given up.
            8..11 => {
                let world = world.clone();
                tokio::task::spawn_local(async move {
                    world.idle(100..2_000).await;
                    let accepted = world.ingesters[i].borrow_mut().take(row);
                    world.trace(|| format!("row {} reaches {} late: {accepted}", row.id, member::id(i)));
                });
                false
            }
            _ => world.ingesters[i].borrow_mut().take(row),
        };
        world.trace(|| format!("row {} to {}: {responded}", row.id, target.id));
        if responded {
            tracker.success()
        } else {
            tracker.failure()
        };
    }
    tracker.progress() == Progress::Reached
}
