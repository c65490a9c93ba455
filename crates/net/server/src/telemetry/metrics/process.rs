//! Metrics of the whole process: memory, CPU time and open files, read from `/proc` at each scrape, and panics.

use std::{fmt, fs};

use prometheus_client::metrics::counter::ConstCounter;

use super::scrape::Scrape;

/// The kernel's unit of CPU time on all supported platforms.
const TICKS_PER_SECOND: f64 = 100.0;

/// Reads `/proc/self` at every scrape, and omits metrics that cannot be read.
pub(super) fn collect(scrape: &mut Scrape<'_>) -> fmt::Result {
    if let Some(bytes) = resident_bytes() {
        scrape.gauge("process_resident_memory_bytes", "Resident memory", bytes)?;
    }
    if let Some(seconds) = cpu_seconds() {
        scrape.metric("process_cpu_seconds", "CPU time used", ConstCounter::new(seconds))?;
    }
    if let Ok(files) = fs::read_dir("/proc/self/fd") {
        scrape.gauge("process_open_fds", "Open file descriptors", files.count() as u64)?;
    }
    scrape.counter("loki_panic", "Panics in any task or thread", skald_runtime::panic_count())
}

fn resident_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.trim().trim_end_matches("kB").trim().parse().ok()?;
    Some(kib * 1024)
}

fn cpu_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The command name in parentheses may contain spaces. The fields after it do not.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    let user: f64 = fields.nth(11)?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some((user + system) / TICKS_PER_SECOND)
}

/// The soft limit on open file descriptors, if there is one and the system reports it.
pub(crate) fn open_files_max() -> Option<usize> {
    let limits = fs::read_to_string("/proc/self/limits").ok()?;
    let values = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    values.split_whitespace().next()?.parse().ok()
}
