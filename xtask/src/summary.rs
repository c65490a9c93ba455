//! Counts the tests that the standard test harness reports, and summarizes a run.

use std::time::Duration;

use crate::phase::PhaseResult;

/// Tests by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) ignored: u64,
}

impl Counts {
    /// Adds the counts of a `test result:` line and returns true. Returns false for any other line.
    pub(crate) fn read(&mut self, line: &str) -> bool {
        let Some(rest) = line.trim_start().strip_prefix("test result:") else { return false };
        let mut found = false;
        for part in rest.split(['.', ';']) {
            let mut words = part.split_whitespace();
            let (Some(number), Some(kind)) = (words.next(), words.next()) else { continue };
            let Ok(number) = number.parse::<u64>() else { continue };
            match kind {
                "passed" => self.passed += number,
                "failed" => self.failed += number,
                "ignored" => self.ignored += number,
                _ => continue,
            }
            found = true;
        }
        found
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.ignored += other.ignored;
    }
}

/// Prints one line per phase and a final total. Returns whether the run passed. An ignored test fails the run.
pub(crate) fn print(phases: &[PhaseResult]) -> bool {
    println!("\n=== summary");
    for phase in phases {
        println!("{}", row(phase.name, if phase.ok { "ok" } else { "FAILED" }, phase.took, phase.budget));
    }
    println!("{}", row("all", "", phases.iter().map(|p| p.took).sum(), phases.iter().map(|p| p.budget).sum()));
    let (line, ok) = verdict(phases);
    println!("{line}");
    ok
}

/// Formats a phase. Exceeding the budget is flagged but is not a failure, because machines differ.
fn row(name: &str, verdict: &str, took: Duration, budget: Duration) -> String {
    let [minutes, budget_minutes] = [took, budget].map(|time| time.as_secs_f64() / 60.0);
    let late = if took > budget { ", TOO SLOW" } else { "" };
    format!("{name:<28} {verdict:<7} {minutes:>6.1} min (share {budget_minutes:.0} min{late})")
}

/// Returns the last line of a run and whether the run passed. A phase that fails without a failed test, such as
/// formatting, counts as one failure.
fn verdict(phases: &[PhaseResult]) -> (String, bool) {
    let mut total = Counts::default();
    phases.iter().for_each(|phase| total.add(phase.counts));
    total.failed += phases.iter().filter(|p| !p.ok && p.counts.failed == 0).count() as u64;
    let Counts { passed, failed, ignored } = total;
    (format!("{passed} passed, {failed} failed, {ignored} skipped"), failed == 0 && ignored == 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_result_lines() {
        let mut counts = Counts::default();
        for (line, is_result) in [
            ("test result: ok. 23 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.00s", true),
            ("test result: FAILED. 2 passed; 3 failed; 0 ignored; 0 measured; 0 filtered out", true),
            ("running 5 tests", false),
            ("test result: nonsense", false),
        ] {
            assert_eq!(counts.read(line), is_result, "{line}");
        }
        assert_eq!(counts, Counts { passed: 25, failed: 3, ignored: 1 });
    }

    #[test]
    fn phases_beyond_their_share_are_marked() {
        let minutes = |minutes: u64| Duration::from_secs(minutes * 60);
        let row = |took| row("lint", "ok", took, minutes(5));
        assert_eq!(row(minutes(5)), "lint                         ok         5.0 min (share 5 min)");
        assert_eq!(row(minutes(6)), "lint                         ok         6.0 min (share 5 min, TOO SLOW)");
    }

    #[test]
    fn the_last_line() {
        let done = |passed, failed, ignored, ok| PhaseResult {
            name: "example",
            took: Duration::from_secs(1),
            budget: Duration::from_secs(60),
            counts: Counts { passed, failed, ignored },
            ok,
        };
        for (phases, line, ok) in [
            (vec![], "0 passed, 0 failed, 0 skipped", true),
            (vec![done(0, 0, 0, true), done(7, 0, 0, true)], "7 passed, 0 failed, 0 skipped", true),
            (vec![done(0, 0, 0, false), done(7, 0, 0, true)], "7 passed, 1 failed, 0 skipped", false),
            (vec![done(7, 2, 0, false)], "7 passed, 2 failed, 0 skipped", false),
            (vec![done(7, 0, 1, true)], "7 passed, 0 failed, 1 skipped", false),
        ] {
            assert_eq!(verdict(&phases), (line.to_owned(), ok));
        }
    }
}
