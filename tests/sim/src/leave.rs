//! Graceful shutdown of a modelled ingester.

use std::{rc::Rc, time::Duration};

use skald_model::CommitVector;
use skald_ring::INGESTER_RING;
use skald_wire::api::GatewayApi;

use crate::{flush::flush, ingester::Phase, member, settings::GATEWAYS, world::World};

/// Timeout for a leaving ingester's flush, and again for a gateway to see the end of its log.
const LEAVE_WAIT: Duration = Duration::from_secs(2);

/// Shuts ingester `i` down gracefully: rejects pushes, flushes everything, waits for a gateway to see the end of the
/// log, and then becomes LEFT. Returns `false` if that failed.
pub(crate) async fn leave(world: &Rc<World>, i: usize) -> bool {
    let (crashes, lifecycler) = {
        let mut ingester = world.ingesters[i].borrow_mut();
        let Some(lifecycler) = ingester.lifecycler.clone().filter(|_| ingester.phase == Phase::Serving) else {
            return false;
        };
        ingester.phase = Phase::Leaving;
        world.trace(|| format!("{} leaves", member::id(i)));
        lifecycler.leaving(ingester.committed());
        (ingester.crashes, lifecycler)
    };
    let flushed = async {
        while !world.ingesters[i].borrow().holds_nothing() {
            flush(world, i).await;
            world.idle(20..100).await;
        }
    };
    let flushed = tokio::time::timeout(LEAVE_WAIT, flushed).await.is_ok();
    if world.ingesters[i].borrow().crashes != crashes {
        return false;
    }
    let (writer, end) = {
        let ingester = world.ingesters[i].borrow();
        (ingester.writer.clone(), ingester.committed())
    };
    if flushed {
        lifecycler.leaving(end);
        let need: CommitVector = [(writer, end)].into_iter().collect();
        // On a timeout it leaves anyway.
        let _ = tokio::time::timeout(LEAVE_WAIT, until_seen(world, &need)).await;
    }
    let ring = world.network.gossip.view(INGESTER_RING, &world.ring);
    if !flushed || ring.has_lost_rows(&member::id(i)) {
        lifecycler.stay_registered_on_leave();
    }
    if world.ingesters[i].borrow().crashes != crashes {
        return false;
    }
    lifecycler.leave(end).await;
    world.trace(|| format!("{} is gone at {end}, flushed: {flushed}", member::id(i)));
    world.ingesters[i].borrow_mut().crash();
    flushed
}

/// Returns once a gateway covers `need`.
async fn until_seen(world: &World, need: &CommitVector) {
    loop {
        for gateway in (0..GATEWAYS).filter_map(|i| world.services.reachable_gateway(i)) {
            let seen = gateway.seen().await.ok().and_then(|seen| CommitVector::try_from(&seen).ok());
            if seen.is_some_and(|seen| seen.covers(need)) {
                return;
            }
        }
        world.idle(40..60).await;
    }
}
