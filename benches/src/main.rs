//! Whole-system benchmarks, most of them against any Loki-compatible URL.
//!
//! - `load` pushes generated logs and reports MB of lines per second and per CPU-second, resident memory, bytes stored
//!   per raw byte and objects written.
//! - `query` runs a set of queries over that data and reports latencies.
//! - `compare` shows where the responses of two servers differ.
//! - `cases` shows where a server deviates from the LogQL worked cases.
//! - `storage` starts its own server and measures the storage engine against its targets.
//! - `grow` shows how cost scales with the size of a workload.
//!
//! These are not tests. Figures depend on the machine, so quote ratios from one run, with the command used.

mod cases;
mod compare;
mod grow;
mod load;
mod process;
mod push;
mod query;
mod server;
mod storage;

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
    /// Ask a server the worked cases of LogQL and show where it answers otherwise.
    Cases(cases::Options),
    /// Push generated logs and report what they cost.
    Load(load::Options),
    /// Push the same data to two servers, ask both the same, and show where answers differ.
    Compare(compare::Options),
    /// Bring 1, 10 and 100 times the usual of everything, and show what one of each costs.
    Grow(grow::Options),
    /// Run queries over loaded data and report latencies.
    Query(query::Options),
    /// Start an object store and a server, and show what the storage engine must show beside its limits.
    Storage(storage::Options),
}

#[tokio::main]
async fn main() -> ExitCode {
    // Fails only if a provider is already installed, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let outcome = match Arguments::parse().command {
        Command::Cases(options) => cases::run(options).await,
        Command::Compare(options) => compare::run(options).await,
        Command::Grow(options) => grow::run(options).await,
        Command::Load(options) => load::run(options).await,
        Command::Query(options) => query::run(options).await,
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
