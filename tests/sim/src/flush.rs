//! The flush of a modelled ingester: steps W1 to W4 of the protocol.

use std::rc::Rc;

use skald_catalog::{FlushBody, FlushOutcome};
use skald_wire::{api::GatewayApi, pb};

use crate::{
    ingester::{Frozen, Phase},
    member,
    rows::Row,
    settings::GATEWAYS,
    world::World,
};

/// Flushes ingester `i` at random intervals throughout the history.
pub(crate) async fn flusher(world: Rc<World>, i: usize) {
    while !world.over.get() {
        world.idle(200..2500).await;
        flush(&world, i).await;
        world.ingesters[i].borrow().report_flushed(world.time.now_ms());
    }
}

/// Makes one attempt to flush ingester `i`.
pub(crate) async fn flush(world: &Rc<World>, i: usize) {
    let crashes = {
        let mut ingester = world.ingesters[i].borrow_mut();
        let able = matches!(ingester.phase, Phase::Serving | Phase::Leaving) && !ingester.flushing;
        if !able || ingester.holds_nothing() {
            return;
        }
        ingester.flushing = true;
        ingester.crashes
    };
    upload(world, i, crashes).await;
    let mut ingester = world.ingesters[i].borrow_mut();
    if ingester.crashes == crashes {
        ingester.flushing = false;
    }
}

async fn upload(world: &Rc<World>, i: usize, crashes: u32) {
    let alive = || world.ingesters[i].borrow().crashes == crashes;
    let flush_id = u128::from(world.random_below(u64::MAX));
    let (frozen, writer, registered) = {
        let mut ingester = world.ingesters[i].borrow_mut();
        ingester.freeze(flush_id);
        let Some(frozen) = ingester.frozen.clone() else { return };
        (frozen, ingester.writer.clone(), ingester.registered)
    };
    if !registered {
        if world.catalog.register_writer(&writer).await.is_err() || !alive() {
            return;
        }
        world.ingesters[i].borrow_mut().registered = true;
    }
    let may_fail = !world.over.get() && world.ingesters[i].borrow().may_fail();
    if may_fail && world.chance(6) && !member::stall(world, i, crashes).await {
        return;
    }
    let body = FlushBody::Bytes(frozen.body.clone());
    let outcome = world.catalog.commit_flush(&writer, frozen.position.seq, frozen.flush_id, body).await;
    if !alive() {
        return;
    }
    // The position of a SEAL is free again once its log is retired. A real writer finds that in the root.
    let root = world.watch.lock().newest().root().clone();
    let is_cut_off = root.is_retired(&writer) && frozen.position.seq >= root.consumed.get(&writer);
    match outcome.map(|outcome| if is_cut_off { FlushOutcome::Fenced } else { outcome }) {
        // Failed or unknown: the next attempt sends the same bytes.
        Err(_) => {}
        Ok(FlushOutcome::Committed | FlushOutcome::Found) => {
            let done = world.ingesters[i].borrow_mut().commit();
            if let Some(frozen) = done {
                world.trace(|| format!("{writer}/{} holds {:?}", frozen.position.seq, ids(&frozen.rows)));
                announce(world, frozen);
            }
        }
        Ok(FlushOutcome::Fenced) => {
            world.ingesters[i].borrow_mut().fenced(flush_id.wrapping_add(1));
            world.trace(|| format!("{writer} is sealed, its rows go to a new log"));
            world.checks.borrow_mut().fenced += 1;
        }
    }
}

fn ids(rows: &[Row]) -> Vec<u64> {
    rows.iter().map(|row| row.id).collect()
}

/// W3: pushes the directory to the gateways and gossips the watermark. Pushes may be lost, and gossip is delayed.
fn announce(world: &Rc<World>, frozen: Frozen) {
    let position = frozen.position.clone();
    let gossip_world = world.clone();
    tokio::task::spawn_local(async move {
        gossip_world.idle(0..4_000).await;
        gossip_world.network.gossip.raise_watermark(&position.writer, position.seq);
    });
    for i in (0..GATEWAYS).filter(|_| world.chance(35)) {
        let notice = pb::CommitNotice {
            position: Some(pb::LogPosition { writer: frozen.position.writer.to_string(), seq: frozen.position.seq }),
            directory: frozen.directory.encode().into(),
        };
        let world = world.clone();
        tokio::task::spawn_local(async move {
            world.idle(1..800).await;
            if let Some(gateway) = world.services.reachable_gateway(i) {
                // A failed push counts as lost.
                let _ = gateway.committed(notice).await;
            }
        });
    }
}
