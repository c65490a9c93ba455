//! Ring membership of the ingesters: they join, go silent, are forgotten and return. The ring side is the real
//! lifecycler.

use std::{rc::Rc, time::Duration};

use skald_gossip::{Lifecycler, LifecyclerConfig};
use skald_ring::{AutoForget, INGESTER_RING};

use crate::{gossip::LAG_MAX_MS, ingester::Phase, settings::HEARTBEAT, world::World};

/// Silence after which the other ingesters forget one, if they can do without it.
const FORGET_AFTER: Duration = Duration::from_secs(8);

/// The ring id of ingester `i`.
pub(crate) fn id(i: usize) -> String {
    format!("ingester-{i}")
}

/// The number of the ingester with this ring id.
pub(crate) fn number(id: &str) -> usize {
    id.strip_prefix("ingester-").and_then(|digits| digits.parse().ok()).expect("only ingesters are in this ring")
}

/// Starts ingester `i`: it registers, replays its WAL and becomes active.
pub(crate) async fn start(world: &Rc<World>, i: usize) {
    let crashes = {
        let mut ingester = world.ingesters[i].borrow_mut();
        ingester.crash();
        ingester.phase = Phase::Starting;
        ingester.crashes
    };
    register(world, i).await;
    // Readers must know of it by the time it accepts pushes.
    world.idle(LAG_MAX_MS..LAG_MAX_MS + 400).await;
    serve(world, i, crashes);
}

async fn register(world: &Rc<World>, i: usize) {
    let (writer, committed) = {
        let ingester = world.ingesters[i].borrow();
        (ingester.writer.clone(), ingester.committed())
    };
    let config = LifecyclerConfig {
        writer: Some(writer),
        heartbeat_period: HEARTBEAT,
        auto_forget: Some(AutoForget {
            silent_for: FORGET_AFTER,
            heartbeat_timeout: world.ring.heartbeat_timeout,
            replication_factor: world.ring.replication_factor,
        }),
        ..LifecyclerConfig::new(INGESTER_RING, &id(i), &format!("{}:1", id(i)))
    };
    let lifecycler = Lifecycler::start(world.network.gossip.clone(), config).await;
    let lifecycler = lifecycler.expect("the record is small and there is no token file");
    lifecycler.set_last_seq(committed);
    world.ingesters[i].borrow_mut().lifecycler = Some(Rc::new(lifecycler));
}

fn serve(world: &World, i: usize, crashes: u32) {
    let mut ingester = world.ingesters[i].borrow_mut();
    if ingester.crashes == crashes
        && let Some(lifecycler) = &ingester.lifecycler
    {
        lifecycler.activate();
        ingester.phase = Phase::Serving;
        world.trace(|| format!("{} serves, writes {}", id(i), ingester.writer));
    }
}

/// Stalls ingester `i`, possibly long enough for its log to be sealed, and then resumes it. Returns `false` if it
/// crashed in the meantime.
pub(crate) async fn stall(world: &Rc<World>, i: usize, crashes: u32) -> bool {
    {
        let mut ingester = world.ingesters[i].borrow_mut();
        ingester.lifecycler = None;
        ingester.phase = Phase::Silent;
    }
    world.trace(|| format!("{} stands still", id(i)));
    world.idle(500..9_000).await;
    if world.ingesters[i].borrow().crashes != crashes {
        return false;
    }
    register(world, i).await;
    serve(world, i, crashes);
    world.ingesters[i].borrow().crashes == crashes
}
