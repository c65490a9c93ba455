//! The phases of a test run, and the summary at its end.

use std::time::{Duration, Instant};

use anyhow::Result;

/// The phases that have run.
#[derive(Default)]
pub(crate) struct Phases(Vec<Phase>);

struct Phase {
    name: &'static str,
    took: Duration,
    passed: bool,
}

impl Phases {
    /// Runs a phase and returns whether it passed. A failure does not end the run, so that one run shows all faults.
    pub(crate) fn run(&mut self, name: &'static str, work: impl FnOnce() -> Result<()>) -> bool {
        println!("\n=== {name}");
        let start = Instant::now();
        let outcome = work();
        if let Err(error) = &outcome {
            eprintln!("{error:#}");
        }
        let passed = outcome.is_ok();
        self.0.push(Phase { name, took: start.elapsed(), passed });
        passed
    }

    /// Prints a line for each phase, and returns whether all passed.
    pub(crate) fn finish(self) -> bool {
        let took = self.0.iter().map(|phase| phase.took).sum();
        let passed = self.0.iter().all(|phase| phase.passed);
        let total = Phase { name: "all", took, passed };
        println!("\n=== summary");
        for phase in self.0.iter().chain([&total]) {
            let verdict = if phase.passed { "ok" } else { "FAILED" };
            println!("{:<20} {verdict:<7} {:>5.1} min", phase.name, phase.took.as_secs_f64() / 60.0);
        }
        passed
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::system::succeed;

    #[test]
    fn any_failed_phase_fails_the_run() {
        for (programs, passed) in [
            (["true", "true"], true),
            (["false", "true"], false),
            (["true", "false"], false),
            (["no-such-program", "true"], false),
        ] {
            let mut phases = Phases::default();
            for program in programs {
                assert_eq!(phases.run(program, || succeed(&mut Command::new(program))), program == "true");
            }
            assert_eq!(phases.finish(), passed, "{programs:?}");
        }
    }
}
