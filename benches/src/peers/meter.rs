//! CPU time of other processes, precise enough for a query of a millisecond.

use std::{collections::HashMap, ffi::OsString, fs, time::Instant};

use anyhow::{Result, ensure};

use crate::server;

/// Largest error of a process's total, whose user and system times are each rounded to ticks.
const TOTAL_ERROR_SECONDS: f64 = 2.0 / server::TICKS_PER_SECOND;

/// Counts the CPU time of some processes from its start.
pub(super) struct Meter {
    started: Instant,
    readings: Vec<(u32, Reading)>,
    idle_cores: f64,
}

/// The clocks of one process.
struct Reading {
    total_seconds: f64,
    /// Nanoseconds by thread ID.
    threads: HashMap<OsString, u64>,
}

impl Meter {
    /// Starts a meter that leaves out a steady use of `idle_cores`.
    pub(super) fn start(pids: &[u32], idle_cores: f64) -> Result<Self> {
        let started = Instant::now();
        let readings = pids.iter().map(|&pid| Ok((pid, Reading::take(pid)?))).collect::<Result<_>>()?;
        Ok(Self { started, readings, idle_cores })
    }

    pub(super) fn cpu_seconds(&self) -> Result<f64> {
        let mut seconds = -self.idle_cores * self.started.elapsed().as_secs_f64();
        for (pid, before) in &self.readings {
            seconds += Reading::take(*pid)?.since(before);
        }
        Ok(seconds)
    }

    /// Mean number of busy cores.
    pub(super) fn cores(&self) -> Result<f64> {
        Ok(self.cpu_seconds()? / self.started.elapsed().as_secs_f64())
    }
}

impl Reading {
    fn take(pid: u32) -> Result<Self> {
        let total_seconds = server::cpu_seconds(pid)?;
        let mut threads = HashMap::new();
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            let thread = thread?;
            // The thread may have ended since the listing.
            let Ok(text) = fs::read_to_string(thread.path().join("schedstat")) else { continue };
            threads.insert(thread.file_name(), text.split(' ').next().unwrap_or_default().parse()?);
        }
        ensure!(!threads.is_empty(), "the kernel has no schedstat for process {pid}");
        Ok(Self { total_seconds, threads })
    }

    /// The clocks of threads are exact, but vanish with their threads. The total is coarse, but complete.
    fn since(&self, before: &Self) -> f64 {
        let nanos = self.threads.iter().map(|(id, now)| now.saturating_sub(*before.threads.get(id).unwrap_or(&0)));
        let exact = nanos.sum::<u64>() as f64 / 1e9;
        let total = self.total_seconds - before.total_seconds;
        if total > exact + TOTAL_ERROR_SECONDS { total } else { exact }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(total_seconds: f64, threads: &[(&str, u64)]) -> Reading {
        Reading { total_seconds, threads: threads.iter().map(|(id, ms)| (id.into(), ms * 1_000_000)).collect() }
    }

    #[test]
    fn counts_threads_that_begin_and_end() {
        let before = reading(1.0, &[("1", 600), ("2", 400)]);
        let cases = [
            ("less than a tick", reading(1.01, &[("1", 601), ("2", 402)]), 0.003),
            ("a new thread", reading(1.0, &[("1", 600), ("2", 400), ("3", 4)]), 0.004),
            ("an idle thread ended", reading(1.0, &[("1", 602)]), 0.002),
            ("a busy thread ended", reading(1.5, &[("1", 602)]), 0.5),
        ];
        for (name, after, seconds) in cases {
            assert_eq!(after.since(&before), seconds, "{name}");
        }
    }
}
