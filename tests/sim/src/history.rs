//! Runs one history, from its seed to its verdict.

use std::{rc::Rc, sync::atomic::Ordering::Relaxed, time::Duration};

use skald_blob::{FaultPlan, Operation};
use skald_catalog::Catalog;
use skald_ring::State;
use skald_runtime::InlineBlocking;
use tokio::{
    runtime::Builder,
    task::{LocalSet, spawn_local},
};

use crate::{
    chaos,
    checkers::{self, Violations},
    client, deleter,
    flush::{flush, flusher},
    ingester::Phase,
    member, reader,
    removal::EXPIRY_MAX,
    rows::{Selector, TENANTS},
    settings::{COMPACTORS, GATEWAYS, GRACE, INGESTERS},
    startup, unfenced_gc,
    variant::Variant,
    world::World,
};

/// Duration of the fault phase, in virtual time. Recovery follows.
const FAULT_PHASE: Duration = Duration::from_secs(30);

/// Timeout for the recovery, in virtual time.
const RECOVERY_MAX: Duration = Duration::from_secs(600);

/// Maximum time that pushes and gossip are in flight.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(3);

/// Flush rounds after the fault phase. Each ingester needs two: one for a frozen object, one for the rest.
const RECOVERY_ROUNDS: usize = 4;

/// Compactor runs after which an idle shard has nothing left to fold or merge, including SEALs that were decided late.
const FOLDS_MAX: usize = 5;

/// Garbage collections, a grace period apart, that delete all garbage. The first deletes the objects that the last
/// roots dropped, the second the roots.
const GC_ROUNDS: usize = 2;

/// Event counts of a history, which show that it exercised the protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Rows acknowledged.
    pub acknowledged: usize,
    /// Queries that returned a result and were checked.
    pub reads: usize,
    /// Root generations committed.
    pub generations: u64,
    /// Pages of entries that the last root references.
    pub pages: usize,
    /// Flushes that found their log sealed.
    pub fenced: usize,
    /// Forgotten ingesters whose logs were sealed during their absence.
    pub marked_sealed: usize,
    /// Logs that were retired.
    pub retired: usize,
    /// Flushed objects deleted.
    pub collected: u64,
    /// Rows removed by delete requests.
    pub deleted: u64,
    /// Parts that a compactor merged for another.
    pub parts: u64,
    /// Sections that merges have copied.
    pub copied: usize,
    /// Requests to the bucket.
    pub requests: u64,
}

/// Runs the history of `seed`, and returns its event counts and the invariants that it violated. `verbose` prints each
/// event to standard output.
pub fn run(seed: u64, variant: Variant, verbose: bool) -> (Summary, Violations) {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("a runtime without I/O needs nothing from the system");
    // Work on other threads would make the order of events depend on the scheduler.
    let _inline = InlineBlocking::enter();
    LocalSet::new().block_on(&runtime, history(seed, variant, verbose))
}

async fn history(seed: u64, variant: Variant, verbose: bool) -> (Summary, Violations) {
    let world = World::new(seed, variant, verbose);
    let faultless = Catalog::new(world.metered.clone(), 0);
    // A history is too short for the first day of a cluster to pass.
    let record = skald_retention::RetentionRecord::settled(&skald_retention::Configured::new(&world.limits, 0));
    faultless.store_retention_record(&record.encode()).await.expect("a bucket in memory takes it");
    for i in 0..INGESTERS {
        spawn_local({
            let world = world.clone();
            async move { member::start(&world, i).await }
        });
    }
    for i in 0..GATEWAYS {
        world.start_gateway(i).await;
    }
    (0..COMPACTORS).for_each(|i| world.start_compactor(i));
    let mut actors = startup::spread_gossip(&world);
    actors.extend((0..INGESTERS).map(|i| spawn_local(flusher(world.clone(), i))));
    actors.extend([
        spawn_local(client::pusher(world.clone())),
        spawn_local(reader::querier(world.clone())),
        spawn_local(reader::querier(world.clone())),
        spawn_local(chaos::ingester_faults(world.clone())),
        spawn_local(chaos::ingester_faults(world.clone())),
        spawn_local(chaos::gateway_faults(world.clone())),
        spawn_local(chaos::compactor_faults(world.clone())),
        spawn_local(deleter::deleter(world.clone())),
        spawn_local(chaos::late_landings(world.clone())),
    ]);
    if variant == Variant::DeleteBeforeCommit {
        actors.push(spawn_local(unfenced_gc::collector(world.clone())));
    }
    tokio::time::sleep(FAULT_PHASE).await;
    world.over.set(true);
    world.trace(|| "nothing goes wrong any more".to_owned());
    let rest = async {
        for actor in actors {
            actor.await.expect("an actor panicked");
        }
        recover(&world).await;
    };
    if tokio::time::timeout(RECOVERY_MAX, rest).await.is_err() {
        let detail = || format!("somebody is still busy {RECOVERY_MAX:?} after the trouble");
        world.watch.lock().violations.add("RecoveryTerminates", detail);
    }
    verdict(&world)
}

/// Ends all faults, restarts the ingesters, flushes and folds everything, and queries all rows after each step.
async fn recover(world: &Rc<World>) {
    world.faults.set_plan(FaultPlan::default());
    world.faults.land_late().await;
    tokio::time::sleep(IN_FLIGHT_MAX).await;
    for i in 0..INGESTERS {
        if world.ingesters[i].borrow().phase != Phase::Serving {
            member::start(world, i).await;
        }
    }
    for _ in 0..RECOVERY_ROUNDS {
        for i in 0..INGESTERS {
            flush(world, i).await;
        }
    }
    world.network.deliver_all();
    let unflushed = world.ingesters.iter().filter(|i| !i.borrow().holds_nothing()).count();
    world.checks.borrow_mut().quiet.flushed(unflushed);
    query_everything(world).await;
    fold_everything(world).await;
    query_everything(world).await;
    expire_and_gc(world).await;
    world.services.kill_compactor(0).await;
    query_everything(world).await;
}

/// Runs a compactor until it has nothing left to do.
async fn fold_everything(world: &World) {
    for _ in 0..FOLDS_MAX {
        let Some(compactor) = world.services.compactor(0) else { break };
        let folded = compactor.run_now().await;
        if world.checks.borrow_mut().quiet.folded(folded) {
            break;
        }
    }
}

/// Waits for expiry and garbage collection to finish, then checks for leftovers.
async fn expire_and_gc(world: &Rc<World>) {
    // One compactor is enough for an idle shard.
    for i in 1..COMPACTORS {
        world.services.kill_compactor(i).await;
        world.register_compactor(i, State::Leaving);
    }
    world.network.deliver_all();
    tokio::time::sleep(EXPIRY_MAX).await;
    fold_everything(world).await;
    for _ in 0..GC_ROUNDS {
        tokio::time::sleep(GRACE + Duration::from_secs(1)).await;
        fold_everything(world).await;
    }
    let lists = world.metered.stats().of(Operation::List).requests - world.watch.lock().ledger_lists;
    world.checks.borrow_mut().quiet.listed(lists, world.services.starts.get(), world.time.elapsed());
    match world.catalog.audit(GRACE).await {
        Ok(audit) => {
            let now_ns = world.time.now_ns();
            checkers::check_cleanup(&mut world.watch.lock(), &audit, &world.deletes.borrow(), now_ns);
        }
        Err(error) => world.watch.lock().violations.add("LiveIsPresent", || error.to_string()),
    }
}

async fn query_everything(world: &Rc<World>) {
    for gateway in 0..GATEWAYS {
        for tenant in 0..TENANTS.len() {
            reader::query(world, gateway, Selector { tenant, stream: None }).await;
        }
    }
}

fn verdict(world: &World) -> (Summary, Violations) {
    let mut checks = world.checks.borrow_mut();
    checks.quiet.settled();
    let watch = world.watch.lock();
    let mut violations = watch.violations.clone();
    checks.violations().for_each(|found| violations.merge(found));
    let root = watch.newest().root().clone();
    let acknowledged = world.pushed.borrow().values().filter(|entry| entry.acknowledged).count();
    let summary = Summary {
        acknowledged,
        reads: checks.reads.count(),
        generations: root.generation,
        pages: root.pages.len(),
        fenced: checks.fenced,
        marked_sealed: watch.marked_sealed_count(),
        retired: root.ended.iter().filter(|writer| root.is_retired(writer)).count(),
        collected: root.collected.iter().map(|(_, seq)| seq).sum(),
        deleted: root.deletes.iter().map(|request| request.rows).sum(),
        parts: world.services.peers.parts.load(Relaxed),
        copied: watch.copied,
        requests: world.metered.stats().requests(),
    };
    (summary, violations)
}
