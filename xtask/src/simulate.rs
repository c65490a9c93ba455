//! `cargo xtask simulate`: the simulations with a few fresh seeds. The tests repeat fixed seeds, and so find only the faults
//! that those seeds reach.

use std::{
    hash::{BuildHasher, RandomState},
    process::Command,
};

use anyhow::{Result, ensure};

use crate::{cargo::cargo, phases::Phases, system::succeed};

/// The first seed of simulations; see `tests/effort`.
pub(crate) const FIRST_SEED: &str = "SKALD_TEST_SEED";

/// Makes `sim` and `disasters` run one history in each test. `replicas` is fast, and runs all histories from [`FIRST_SEED`] on.
const ONLY_SEED: &str = "SKALD_SIM_SEED";

/// The number of seeds, unless the user gives some.
const FRESH_SEEDS: usize = 3;

/// The tests of `tests/sim` that take seeds. The others show that these can fail, and have fixed seeds.
pub(crate) const SIMULATIONS: [(&str, &str); 3] = [
    ("sim", "the_protocol_keeps_its_invariants"),
    ("replicas", "every_answer_has_each_acknowledged_line_once"),
    ("disasters", "seeded::"),
];

/// Returns another seed at each call.
pub(crate) fn fresh_seed() -> u32 {
    RandomState::new().hash_one(()) as u32
}

/// Runs each simulation with each of the `given` seeds, or with fresh seeds if none is given.
pub(crate) fn run(given: Vec<u32>) -> Result<()> {
    let seeds = if given.is_empty() { (0..FRESH_SEEDS).map(|_| fresh_seed()).collect() } else { given };
    println!("seeds {seeds:?}");
    let mut phases = Phases::default();
    let mut failed = Vec::new();
    for &seed in &seeds {
        println!("\n=== seed {seed}");
        for (test, filter) in SIMULATIONS {
            if !phases.run(test, || succeed(&mut command(test, filter, seed))) {
                failed.push(seed);
            }
        }
    }
    phases.finish();
    println!("seeds {seeds:?}");
    failed.dedup();
    let flags: Vec<_> = failed.iter().map(|seed| format!("--seed {seed}")).collect();
    ensure!(flags.is_empty(), "simulations have failed; repeat them with `cargo xtask simulate {}`", flags.join(" "));
    Ok(())
}

/// Selects the package as stage 1 does, so that nothing is compiled again.
fn command(test: &str, filter: &str, seed: u32) -> Command {
    let mut command = cargo(&["test", "--quiet", "--package", "skald-sim", "--test", test, "--", filter]);
    command.envs([FIRST_SEED, ONLY_SEED].map(|name| (name, seed.to_string())));
    command
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs};

    use super::*;
    use crate::cargo::workspace;

    /// A filter that selects no test would pass, and a variable that no test reads would repeat the fixed seeds.
    #[test]
    fn every_simulation_exists_and_takes_the_seed() {
        let read = |path: String| fs::read_to_string(workspace().join("tests").join(path));
        for (test, filter) in SIMULATIONS {
            let source = read(format!("sim/tests/{test}.rs")).or_else(|_| read(format!("sim/tests/{test}/main.rs")));
            let item = filter.strip_suffix("::").map_or(format!("fn {filter}("), |module| format!("mod {module};"));
            assert!(source.unwrap().contains(&item), "{test} lacks {item}");
        }
        for (file, variable) in [
            ("effort/src/lib.rs", FIRST_SEED),
            ("sim/tests/sim.rs", ONLY_SEED),
            ("sim/tests/disasters/seeded.rs", ONLY_SEED),
        ] {
            assert!(read(file.to_owned()).unwrap().contains(&format!("{variable:?}")), "{file} lacks {variable}");
        }
    }

    #[test]
    fn seeds_are_fresh() {
        assert!(BTreeSet::from_iter((0..8).map(|_| fresh_seed())).len() > 1);
    }
}
