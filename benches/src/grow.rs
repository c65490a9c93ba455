//! `skald-bench grow`: measures the cost of each workload at 1, 10 and 100 times its usual size.
//!
//! Each row is one workload, run against a fresh server. The cost per item must not rise with the number of items. If
//! it does, the row is marked and the command fails. Responses are checked, so that a rejection is not mistaken for a
//! cheap success.

mod drive;
mod workload;

use std::{net::SocketAddr, path::PathBuf};

use anyhow::{Result, bail};
use clap::Args;
use skald_testkit::s3::S3Server;

use crate::{process::Process, server};
use drive::Server;
use workload::Workload;

#[derive(Args)]
pub(crate) struct Options {
    /// The all-in-one program; by default the one beside this program.
    #[arg(long)]
    skald: Option<PathBuf>,
    /// Only these; all by default.
    #[arg(value_enum)]
    things: Vec<Workload>,
}

/// Multiples of the usual amount.
const FACTORS: [u64; 3] = [1, 10, 100];

/// Tolerated rise of the cost per item at ten times the size, because larger tables outgrow the CPU caches.
const RISE_MAX: f64 = 1.6;

/// Noise in CPU time, from the resolution of the kernel's clock and the server's background work.
const CPU_NOISE_SECONDS: f64 = 0.1;

/// Memory that a server may allocate for the first item of a workload.
const MEMORY_NOISE_MIB: f64 = 32.0;

/// The server's cost for a number of items.
#[derive(Clone, Copy)]
struct Cost {
    items: f64,
    cpu_seconds: f64,
    memory_mib: f64,
}

impl Cost {
    /// Returns whether the cost per item exceeds that of the smaller run `before` by more than measurement noise.
    fn rises_from(self, before: Self) -> bool {
        let rises =
            |now: f64, then: f64, noise: f64| now - noise > RISE_MAX * then.max(noise) * self.items / before.items;
        rises(self.cpu_seconds, before.cpu_seconds, CPU_NOISE_SECONDS)
            || rises(self.memory_mib, before.memory_mib, MEMORY_NOISE_MIB)
    }
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let workloads = if options.things.is_empty() { Workload::ALL.to_vec() } else { options.things };
    println!("{:<34} {:>9} {:>11} {:>11}   limit", "", "number", "CPU µs each", "KiB each");
    let mut rising = Vec::new();
    for workload in workloads {
        let mut before: Option<Cost> = None;
        for factor in FACTORS {
            let number = workload.usual() * factor;
            let cost = measure(options.skald.clone(), workload, number).await?;
            let rises = before.is_some_and(|before| cost.rises_from(before));
            println!(
                "{:<34} {number:>9} {:>11.1} {:>11.2}   {}{}",
                if factor == 1 { workload.name() } else { "" },
                cost.cpu_seconds * 1e6 / cost.items,
                cost.memory_mib * 1024.0 / cost.items,
                if factor == 1 { workload.limit() } else { "" },
                if rises { "  <- rises" } else { "" },
            );
            if rises {
                rising.push(workload.name());
            }
            before = Some(cost);
        }
    }
    rising.dedup();
    if rising.is_empty() { Ok(()) } else { bail!("cost grows faster than the number of: {}", rising.join(", ")) }
}

/// Runs a workload of `number` items against a new server, for enough rounds to make the cost measurable.
async fn measure(skald: Option<PathBuf>, workload: Workload, number: u64) -> Result<Cost> {
    let store = S3Server::start(SocketAddr::from(([127, 0, 0, 1], 0))).await?;
    let files = tempfile::tempdir()?;
    let settings = workload.settings(number, files.path())?;
    let mut process = Process::new(skald, &store.endpoint, &settings)?;
    process.start().await?;
    let pid = process.id()?;
    let server = Server::new(&process.url)?;
    workload.prepare(&server, number).await?;
    let rounds = workload.rounds(number);
    // The configuration is read at startup, so its cost includes the startup.
    let cpu_before = if workload.is_read_at_start() { 0.0 } else { server::cpu_seconds(pid)? };
    server::reset_peak(pid)?;
    let (resident, _) = server::resident_mib(pid)?;
    for _ in 0..rounds {
        workload.run_round(&server, number).await?;
    }
    let cpu_seconds = server::cpu_seconds(pid)? - cpu_before;
    let (_, peak) = server::resident_mib(pid)?;
    process.stop().await?;
    // Memory is not divided by the rounds, because each round reuses the memory of the previous one.
    Ok(Cost { items: number as f64, cpu_seconds: cpu_seconds / rounds as f64, memory_mib: (peak - resident).max(0.0) })
}

#[cfg(test)]
mod tests {
    use super::Cost;

    #[test]
    fn only_a_higher_cost_per_item_is_a_rise() {
        let cost = |items, cpu_seconds, memory_mib| Cost { items, cpu_seconds, memory_mib };
        let cases = [
            // Ten times the items at ten times the cost.
            (cost(10.0, 1.0, 100.0), cost(100.0, 10.0, 1000.0), false),
            // A hundred times the CPU time, then a hundred times the memory.
            (cost(10.0, 1.0, 100.0), cost(100.0, 100.0, 1000.0), true),
            (cost(10.0, 1.0, 100.0), cost(100.0, 10.0, 10_000.0), true),
            // Within the noise.
            (cost(10.0, 0.001, 0.1), cost(100.0, 0.09, 9.0), false),
        ];
        for (i, (before, now, expected)) in cases.into_iter().enumerate() {
            assert_eq!(now.rises_from(before), expected, "case {i}");
        }
    }
}
