//! Runs seeded histories. A failure prints its seed, and `SKALD_SIM_SEED=<seed>` reruns that history alone with a trace
//! of its events. After a change to the storage protocol, run many more, as CONTRIBUTING.md says.
//! `SKALD_SIM_VARIANT=<name>` selects one of the broken variants.

use std::{ops::Range, thread};

use skald_sim::{Summary, Variant, Violations, is_caught, run};

/// The program's allocator for small blocks. The C library's would take a tenth of these tests' time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Histories of the real protocol, which a longer run multiplies.
const HISTORIES: u64 = 200;

/// Histories of each broken variant, and how many of them must fail.
const BROKEN_HISTORIES: u64 = 48;
const CAUGHT_MIN: usize = 2;

/// The seed of a single history to run with a trace, if one is set.
fn seed_given() -> Option<u64> {
    std::env::var("SKALD_SIM_SEED").ok().and_then(|seed| seed.parse().ok())
}

/// Runs the histories of `seeds` on all cores, in no particular order.
fn run_all(seeds: Range<u64>) -> Vec<(u64, Summary, Violations)> {
    let alone = seed_given();
    let seeds: Vec<u64> = alone.map_or_else(|| seeds.collect(), |seed| vec![seed]);
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let one = move |seed| {
        let (summary, violations) = run(seed, Variant::Protocol, alone.is_some());
        (seed, summary, violations)
    };
    thread::scope(|scope| {
        let share = |at: usize| seeds.iter().copied().skip(at).step_by(threads);
        let run_share = move |at: usize| share(at).map(one).collect::<Vec<_>>();
        let workers: Vec<_> = (0..threads).map(|at| scope.spawn(move || run_share(at))).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("a history panicked")).collect()
    })
}

#[test]
fn the_protocol_keeps_its_invariants() {
    let outcomes = run_all(skald_effort::seeds(HISTORIES));
    let mut total = Summary::default();
    let mut failures = Vec::new();
    for (seed, summary, violations) in &outcomes {
        total.acknowledged += summary.acknowledged;
        total.reads += summary.reads;
        total.generations += summary.generations;
        total.pages += summary.pages;
        total.fenced += summary.fenced;
        total.marked_sealed += summary.marked_sealed;
        total.retired += summary.retired;
        total.collected += summary.collected;
        total.deleted += summary.deleted;
        total.parts += summary.parts;
        total.copied += summary.copied;
        total.requests += summary.requests;
        failures.extend(violations.iter().map(|(invariant, detail)| format!("seed {seed}: {invariant}: {detail}")));
    }
    println!("{} histories: {total:?}", outcomes.len());
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
    if outcomes.len() > 1 {
        let Summary { reads, generations, pages, fenced, marked_sealed, collected, deleted, parts, .. } = total;
        let events =
            [reads as u64, generations, pages as u64, fenced as u64, marked_sealed as u64, collected, deleted, parts];
        let has_all = events.iter().all(|&count| count > 0) && total.retired > 0 && total.copied > 0;
        assert!(has_all, "histories without events: {total:?}");
    }
}

#[test]
fn a_seed_is_a_history() {
    for seed in [6, 7] {
        assert_eq!(run(seed, Variant::Protocol, false), run(seed, Variant::Protocol, false));
    }
}

#[test]
fn broken_variants_are_caught() {
    assert_caught(Variant::BROKEN.into_iter().filter(|variant| *variant != Variant::ShowDeleted));
}

/// Its search takes about as long as all others together.
#[test]
fn the_rarest_broken_variant_is_caught() {
    assert_caught([Variant::ShowDeleted].into_iter());
}

fn assert_caught(variants: impl Iterator<Item = Variant>) {
    let only = std::env::var("SKALD_SIM_VARIANT").unwrap_or_default();
    let mut unnoticed = Vec::new();
    for variant in variants.filter(|variant| format!("{variant:?}").starts_with(&only)) {
        // A leaver's last rows are missed in one history of sixteen, an old view misleads in one of twelve, and deleted
        // rows are shown in one of fifty. Every other variant is caught in one of four.
        let rarity = match variant {
            Variant::DropLeaversWatermark | Variant::StepFromOldView => 4,
            Variant::ShowDeleted => 6,
            _ => 1,
        };
        let fails = |seed| !run(seed, variant, false).1.is_empty();
        if !is_caught(variant, &recorded_seeds(variant), BROKEN_HISTORIES * rarity, fails) {
            unnoticed.push(variant);
        }
    }
    assert!(unnoticed.is_empty(), "{unnoticed:?} pass unnoticed");
}

/// Seeds whose histories have caught `variant`.
fn recorded_seeds(variant: Variant) -> [u64; CAUGHT_MIN] {
    match variant {
        Variant::Protocol => unreachable!("it is not broken"),
        Variant::CatalogFirst => [0, 1],
        Variant::NoCommitVector => [0, 1],
        Variant::CollectSeals => [0, 1],
        Variant::DeleteBeforeCommit => [0, 1],
        Variant::CollectYoungOrphans => [0, 4],
        Variant::StepFromOldView => [2, 11],
        Variant::TwoRootsPerGeneration => [0, 1],
        Variant::AskReplicaSetOnly => [0, 3],
        Variant::DropLeaversWatermark => [2, 6],
        Variant::ExpireEarly => [0, 2],
        Variant::ShowExpired => [1, 2],
        Variant::ShowDeleted => [33, 83],
    }
}
