//! The server's resident memory over a run, and whether it is flat.

use std::time::Duration;

use anyhow::Result;

use crate::server;

/// Length of a period of the report.
const PERIOD: Duration = Duration::from_mins(1);

/// A short run is divided into this many shorter periods.
const PERIODS_MIN: u32 = 5;

/// Number of readings per period.
const SAMPLES: u32 = 120;

/// Tolerated growth. The level depends on where memtables, flushes and folds are in their cycles.
const GROWTH_SHARE_MAX: f64 = 0.1;
const NOISE_MIB: f64 = 16.0;

/// Samples process `pid` for `duration`, printing each period as it ends. Returns the median of each period in MiB.
pub(super) async fn watch(pid: u32, duration: Duration) -> Result<Vec<f64>> {
    let periods = PERIODS_MIN.max(duration.as_secs().div_ceil(PERIOD.as_secs()) as u32);
    let mut ticks = tokio::time::interval(duration / periods / SAMPLES);
    let mut medians = Vec::new();
    println!("{:>12} {:>11} {:>9}", "until second", "median MiB", "peak MiB");
    for period in 1..=periods {
        server::reset_peak(pid)?;
        let mut samples = Vec::new();
        for _ in 0..SAMPLES {
            ticks.tick().await;
            samples.push(server::resident_mib(pid)?.0);
        }
        samples.sort_by(f64::total_cmp);
        let (median, (_, peak)) = (samples[samples.len() / 2], server::resident_mib(pid)?);
        println!("{:>12} {median:>11.0} {peak:>9.0}", (duration * period / periods).as_secs());
        medians.push(median);
    }
    Ok(medians)
}

/// Returns the growth from the second period to the last in MiB, unless it is tolerable. The first is the warm-up.
pub(super) fn growth(medians: &[f64]) -> Option<f64> {
    let [_, warm, .., last] = medians else { return None };
    Some(last - warm).filter(|growth| *growth > warm * GROWTH_SHARE_MAX + NOISE_MIB)
}

#[cfg(test)]
mod tests {
    use super::growth;

    #[test]
    fn only_lasting_growth_after_the_warm_up_counts() {
        for (medians, expect) in [
            ([50.0, 200.0, 200.0, 200.0, 200.0], None),
            ([50.0, 200.0, 400.0, 190.0, 230.0], None),
            ([50.0, 200.0, 215.0, 230.0, 245.0], Some(45.0)),
        ] {
            assert_eq!(growth(&medians), expect, "{medians:?}");
        }
    }
}
