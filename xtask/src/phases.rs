//! The phases of a test run, and the summary at its end.

use std::time::{Duration, Instant};

use anyhow::Result;

/// The phases so far.
#[derive(Default)]
pub(crate) struct Phases(Vec<Phase>);

struct Phase {
    name: &'static str,
    took: Duration,
    verdict: Verdict,
}

#[derive(PartialEq, Eq)]
enum Verdict {
    Passed,
    Failed,
    NotRun { reason: String },
}

impl Verdict {
    fn of(passed: bool) -> Self {
        if passed { Self::Passed } else { Self::Failed }
    }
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
        self.0.push(Phase { name, took: start.elapsed(), verdict: Verdict::of(passed) });
        passed
    }

    /// Records a phase that cannot run, which fails the run.
    pub(crate) fn skip(&mut self, name: &'static str, reason: impl Into<String>) {
        self.0.push(Phase { name, took: Duration::ZERO, verdict: Verdict::NotRun { reason: reason.into() } });
    }

    /// Prints a line for each phase, and returns whether all ran and passed.
    pub(crate) fn finish(self) -> bool {
        let took = self.0.iter().map(|phase| phase.took).sum();
        let passed = self.0.iter().all(|phase| phase.verdict == Verdict::Passed);
        let total = Phase { name: "all", took, verdict: Verdict::of(passed) };
        println!("\n=== summary");
        for Phase { name, took, verdict } in self.0.iter().chain([&total]) {
            let minutes = took.as_secs_f64() / 60.0;
            match verdict {
                Verdict::Passed => println!("{name:<28} ok      {minutes:>5.1} min"),
                Verdict::Failed => println!("{name:<28} FAILED  {minutes:>5.1} min"),
                Verdict::NotRun { reason } => println!("{name:<28} NOT RUN  {reason}"),
            }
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
    fn a_phase_that_did_not_run_fails_the_run() {
        let mut phases = Phases::default();
        phases.run("a", || Ok(()));
        phases.skip("b", "needs c");
        assert!(!phases.finish());
    }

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
