//! The summary at the end of a run.

use std::time::Duration;

use crate::{counts::Counts, phase::PhaseResult};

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
