//! Whole-system benchmarks, most of them against any Loki-compatible URL.
//!
//! - `load` pushes generated logs and reports MB of lines per second and per CPU-second, resident memory, bytes stored
//!   per raw byte and objects written.
//! - `mix`, `dashboards`, `recent`, `pods` and `logs` measure Skald, Loki and VictoriaLogs side by side.
//! - `live` starts clusters of several builds, and measures them under pushes, a dashboard and rules at once.
//! - `compare` shows where the responses of two servers differ.
//! - `storage` starts its own server and measures the storage engine against its targets.
//! - `cold` measures queries over lines that lie only in a bucket with a delay.
//! - `large-tenant` measures listings and counts over the sections of 1 TB a day, without and with summaries.
//! - `grow` shows how cost scales with the size of a workload.
//! - `sharing` measures small queries beside large ones, and overloads of many tenants, panels or clients.
//! - `senders` runs many senders in four protocols at once, and checks for errors, lost lines and growing memory.
//!
//! These are not tests. Figures depend on the machine, so quote ratios from one run, with the command used.

mod cold;
mod compare;
mod grow;
mod large_tenant;
mod live;
mod load;
mod peers;
mod process;
mod push;
mod senders;
mod server;
mod sharing;
mod storage;
mod table;
mod url;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "skald-bench", about = "Load generator and query runner for any Loki-compatible URL")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Start an object store with a delay and a server, and measure queries with empty caches.
    Cold(cold::Options),
    /// Push generated logs and report their cost.
    Load(load::Options),
    /// Push the same data to two servers, run the same queries on both, and show the differences.
    Compare(compare::Options),
    /// Run each workload at 1, 10 and 100 times its usual size, and show the cost per unit.
    Grow(grow::Options),
    /// Measure servers side by side: writing mixed logs, and 16 kinds of queries.
    Mix(peers::GeneratedOptions),
    /// Measure servers side by side: queries in the shapes of public dashboards.
    Dashboards(peers::GeneratedOptions),
    /// Measure servers or clusters side by side: queries over the last five minutes.
    Recent(peers::GeneratedOptions),
    /// Measure servers side by side: Grafana's requests of a tenant whose pods come and go.
    Pods(peers::PodsOptions),
    /// Measure servers side by side: writing and querying a folder of your own logs. Or `--check` answers.
    Logs(peers::LogsOptions),
    /// Start clusters, and measure them side by side under steady pushes, a dashboard and rules.
    Live(live::Options),
    /// Generate the sections of a tenant with 1 TB a day, and measure queries without and with summaries.
    LargeTenant(large_tenant::Options),
    /// Start a server, push from many senders in four protocols at once, and check errors, lines and memory.
    Senders(senders::Options),
    /// Start servers, and measure how each shares its queriers between large and small queries.
    Sharing(sharing::Options),
    /// Start an object store and a server, and compare the storage engine's figures with their limits.
    Storage(storage::Options),
}

#[tokio::main]
async fn main() -> ExitCode {
    let outcome = match Arguments::parse().command {
        Command::Cold(options) => cold::run(options).await,
        Command::Compare(options) => compare::run(options).await,
        Command::Grow(options) => grow::run(options).await,
        Command::Load(options) => load::run(options).await,
        Command::Mix(options) => peers::mix(options).await,
        Command::Dashboards(options) => peers::dashboards(options).await,
        Command::Recent(options) => peers::recent(options).await,
        Command::Pods(options) => peers::pods(options).await,
        Command::Logs(options) => peers::logs(options).await,
        Command::Live(options) => live::run(options).await,
        Command::LargeTenant(options) => large_tenant::run(options).await,
        Command::Senders(options) => senders::run(options).await,
        Command::Sharing(options) => sharing::run(options).await,
        Command::Storage(options) => storage::run(options).await,
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("skald-bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}
