//! The tests that run a history for each of many seeds.

use std::ops::Range;

use anyhow::Result;

use crate::{
    coverage::{CUTOFF, Counts, MEMORY_SECTION_READ, METRICS, SUMMARY_READ, WINDOW_FILTER_READ},
    disaster::Disaster,
    environment::Environment,
    history, partition,
    question::Kind,
    scenario::Scenario,
};

/// Histories with faults, which a longer run multiplies. Each fault is the first in two of them.
const FAULT_HISTORIES: u64 = 22;

#[test]
fn three_replicas_survive_each_disaster() {
    run_each_disaster(3);
}

#[test]
fn one_replica_answers_in_full_or_says_why_not() {
    run_each_disaster(1);
}

#[test]
fn faults_cost_no_line_and_show_no_hidden_one() {
    let Some(counts) = run_all(skald_effort::seeds(FAULT_HISTORIES), history::with_faults) else { return };
    let kinds = Kind::all(&Environment::new(0, Scenario::for_faults(0))).map(Kind::name);
    let mechanisms = METRICS.into_iter().chain([MEMORY_SECTION_READ, SUMMARY_READ, WINDOW_FILTER_READ, CUTOFF]);
    let expected = mechanisms.chain(kinds.iter().map(String::as_str));
    let unreached = Vec::from_iter(expected.filter(|event| counts.get(*event).is_none_or(|count| *count == 0)));
    assert!(unreached.is_empty(), "no history reaches {unreached:?}");
}

#[test]
fn a_connected_quorum_makes_progress() {
    run_all(skald_effort::seeds(partition::SHAPES.len() as u64), history::with_partition);
}

fn run_each_disaster(replication_factor: usize) {
    let disasters = Disaster::all();
    run_all(skald_effort::seeds(disasters.len() as u64), |seed| {
        history::with_disaster(seed, replication_factor, disasters[seed as usize % disasters.len()])
    });
}

/// Returns the sums of all histories, or `None` if a single seed was asked for.
pub(crate) fn run_all(seeds: Range<u64>, run: impl Fn(u64) -> Result<Counts>) -> Option<Counts> {
    let alone = std::env::var("SKALD_SIM_SEED").ok().and_then(|seed| seed.parse::<u64>().ok());
    if alone.is_some() {
        // Fails if another test has done it.
        let _ = tracing_subscriber::fmt().without_time().with_test_writer().try_init();
    }
    let seeds = alone.map_or(seeds, |seed| seed..seed + 1);
    let (mut sums, mut failures) = (Counts::new(), Vec::new());
    for seed in seeds.clone() {
        match run(seed) {
            Ok(counts) => counts.into_iter().for_each(|(event, count)| *sums.entry(event).or_default() += count),
            Err(error) => failures.push(format!("seed {seed}: {error:#}")),
        }
    }
    println!("seeds {seeds:?}: {sums:?}");
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
    alone.is_none().then_some(sums)
}
