//! `skaldctl`, the command-line client. It queries, tails and pushes to any server with Loki's HTTP API, checks and
//! tests rules, and inspects the bucket of a cluster.
//!
//! The modules, from top to bottom:
//!
//! - `commands`: one module per command, and the dispatch.
//! - `output`, `printout`, `table`, `palette`, `marks`, `notes`, `progress`: printing. `paging` reads
//!   long results.
//! - `session`: the state shared by all commands.
//! - `client`, with `access`, `params`, `response` and `retry`: all HTTP.
//! - `bucket`, `secret`: direct access to buckets, and prompts for passwords.
//! - `parsing`: the command line. `logcli`: that when the program is called by that name.
//! - `cli`: the options of each command.
//! - `values`: the types and parsers of option values.
//! - `time`, `error`, `terminal`, `shell`: timestamps, exit statuses, the escaping of all output, and of commands to copy.
//!
//! Results go to stdout and all other messages to stderr, so that pipes carry only data.
//!
//! Exit status: 0 for success, 1 for an error, 2 for wrong usage, 3 for a fault that `status` shows. A reader that closes the pipe early is not an error.
//! Under the name `logcli`, every failure is 1.
//!
//! Not here: the cluster's internals, except ingestion rules and the formats that the tool reads and writes.

mod access;
mod bucket;
mod caret;
mod cli;
mod client;
mod commands;
mod error;
mod logcli;
mod marks;
mod notes;
mod output;
mod paging;
mod palette;
mod params;
mod parsing;
mod printout;
mod progress;
mod pushing;
mod response;
mod retry;
mod secret;
mod session;
mod shell;
mod table;
mod terminal;
mod time;
mod values;

use std::process::ExitCode;

use crate::cli::Cli;

fn main() -> ExitCode {
    let is_logcli = logcli::is_own_name();
    let outcome = match is_logcli {
        true => logcli::parse(std::env::args_os()).and_then(|cli| cli.map_or(Ok(()), run)),
        false => run(parsing::parse(std::env::args_os()).unwrap_or_else(|error| error.exit())),
    };
    match outcome.map_or_else(|failure| error::report(&failure), |()| ExitCode::SUCCESS) {
        status if is_logcli && status != ExitCode::SUCCESS => ExitCode::FAILURE,
        status => status,
    }
}

/// Runs the command on a single-threaded runtime, since a command mostly waits for I/O.
fn run(cli: Cli) -> anyhow::Result<()> {
    skald_tls::choose_key_exchanges().map_err(error::Usage)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(commands::run(cli))
}
