//! `cargo xtask test`: every check and test, in two stages.
//!
//! Formatting is checked first, because that takes seconds. The `first_stage` needs only Rust and a C compiler, and gives an
//! early verdict. The `second_stage` installs tools, and runs the `suites` that need them. The `lints` come last.

mod first_stage;
mod lints;
mod second_stage;
mod suites;

use std::path::Path;

use anyhow::{Result, ensure};

use crate::{phases::Phases, system, tools};
pub(crate) use second_stage::build_programs;

/// Multiplies the cases of random tests; see `tests/effort`.
pub(crate) const LONG: &str = "SKALD_TEST_LONG";

/// Multiplier for `--long`.
const LONG_FACTOR: &str = "10";

/// Runs all phases, and fails unless they all run and pass.
pub(crate) fn run(root: &Path, long: bool) -> Result<()> {
    let mut missing = system::missing_for_tests();
    announce(&missing, &tools::target(root), long);
    let effort = long.then_some((LONG, LONG_FACTOR));

    let mut phases = Phases::default();
    let is_built = add_first_stage(&mut phases, root, effort);
    if is_built {
        // The user may have installed some meanwhile.
        missing = system::missing_for_tests();
        if !missing.is_empty() && system::can_install() {
            phases.run("system packages", || system::install(&missing));
            missing = system::missing_for_tests();
        }
        second_stage::run(&mut phases, root, &missing, effort);
        lints::run(&mut phases, root, &missing);
    } else {
        // They would only repeat the compiler's errors.
        phases.skip("all tests and lints", "the build has failed");
    }
    let passed = phases.finish();
    if is_built && !missing.is_empty() {
        println!("\n{}", system::how_to_install(&missing));
    }
    ensure!(passed, "not all phases have run and passed");
    Ok(())
}

/// Runs the phases of the first stage, and fails unless they all pass.
pub(crate) fn run_first_stage(root: &Path, long: bool) -> Result<()> {
    let mut phases = Phases::default();
    add_first_stage(&mut phases, root, long.then_some((LONG, LONG_FACTOR)));
    ensure!(phases.finish(), "stage 1 has failed");
    Ok(())
}

/// Runs the first stage as part of `phases`, and prints the stage's verdict. Returns whether the tests were built.
fn add_first_stage(phases: &mut Phases, root: &Path, effort: Option<(&str, &str)>) -> bool {
    let is_formatted = phases.run("formatting", lints::check_formatting);
    let is_built = phases.run("stage 1: build", first_stage::build);
    let passed = is_built && phases.run("stage 1: tests", || first_stage::test(root, effort));
    println!("\n=== STAGE 1 {}", if is_formatted && passed { "PASSED" } else { "FAILED" });
    is_built
}

/// Prints the run's time, disk and installation requirements before anything is changed.
fn announce(missing: &[&str], target: &Path, long: bool) {
    let time = if long { "some hours" } else { "10 to 30 minutes for each stage, after `cargo xtask run`" };
    let packages = match missing {
        [] => "nothing, so root is not needed".to_owned(),
        _ if system::can_install() => format!("{} (their services are stopped and disabled)", missing.join(", ")),
        _ => format!("nothing, as that needs root on Debian. Install these during stage 1: {}", missing.join(" ")),
    };
    println!("Every check and test of Skald.");
    println!("  time      {time}, on two cores");
    println!("  disk      up to 10 GB below {}", target.display());
    println!("  stage 1   formatting, and the tests that need only Rust and a C compiler. It installs nothing");
    println!("  stage 2   clusters, Kafka, the browser, the chart and the lints. It installs");
    println!("            below that folder: helm, kubernetes-validate, gcp-storage-emulator, ruff, mypy (PyPI); tsc,");
    println!("            biome, lezer-logql, azurite (npm); OpenTelemetry's SDKs and Elasticsearch's clients (both);");
    println!("            nextest, MinIO (conda-forge)");
    println!("            with apt-get: {packages}");
    if let Err(error) = second_stage::ensure_free_ports() {
        println!("\nBefore stage 2 begins: {error}");
    }
}
