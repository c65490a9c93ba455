//! `skaldctl`, the command-line client. It queries, tails and pushes to any server with Loki's HTTP API, checks and
//! tests rules, and inspects the bucket of a cluster.
//!
//! The modules, from top to bottom:
//!
//! - `commands`: one module per command, and the dispatch.
//! - `output`, `table`, `palette`, `notes`: printing. `paging` reads long results, `input` reads lines from files.
//! - `session`: the state shared by all commands.
//! - `client`, with `access`, `params`, `response`, `retry`: all HTTP. `bucket` opens buckets, `secret` reads
//! passwords.
//! - `cli`: the options of each command.
//! - `values`: the types and parsers of option values.
//! - `time`, `error`: timestamps and exit statuses.
//!
//! Results go to stdout and all other messages to stderr, so that pipes carry only data.
//!
//! Exit status: 0 for success, 1 for an error, 2 for wrong usage. A reader that closes the pipe early is not an error.

mod access;
mod bucket;
mod catalog;
mod cli;
mod client;
mod detected;
mod error;
mod format;
mod labels;
mod login;
mod notes;
mod output;
mod paging;
mod parts;
mod patterns;
mod push;
mod query;
mod ready;
mod response;
mod retention;
mod retry;
mod ring;
mod rules;
mod secret;
mod segment;
mod series;
mod session;
mod stats;
mod stdin;
mod table;
mod tail;
mod time;
mod users;
mod volume;

use std::process::ExitCode;

use clap::Parser;

use crate::{
    cli::{BucketCommand, CatalogCommand, Cli, Command, RetentionCommand, SegmentCommand},
    session::Session,
};

fn main() -> ExitCode {
    // This fails only if a provider is already installed, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let cli = Cli::parse();
    match run(cli) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => error::report(&failure),
    }
}

/// Runs the command on a single-threaded runtime, since a command mostly waits for I/O.
fn run(mut cli: Cli) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        if !matches!(cli.command, Command::Login | Command::Logout) {
            let needs_user = cli.needs_user();
            login::recall(&mut cli.global.server, needs_user)?;
        }
        let session = Session::new(&cli.global)?;
        match cli.command {
            Command::Query(args) => query::run(&session, &args).await,
            Command::InstantQuery(args) => query::run_instant(&session, &args).await,
            Command::Tail(args) => tail::run(&session, &args).await,
            Command::Labels(args) => labels::run(&session, &args).await,
            Command::Series(args) => series::run(&session, &args).await,
            Command::Stats(args) => stats::run(&session, &args).await,
            Command::Volume(args) => volume::run(&session, &args).await,
            Command::DetectedFields(args) => detected::run(&session, &args).await,
            Command::Patterns(args) => patterns::run(&session, &args).await,
            Command::Format(args) => format::run(&session, &args).await,
            Command::Push(args) => push::run(&session, &args).await,
            Command::Ring(args) => ring::run(&session, &args).await,
            Command::Retention(RetentionCommand::Preview(args)) => retention::preview(&session, &args).await,
            Command::Ready(args) => ready::run(&session, &args).await,
            Command::Rules(command) => rules::run(&session, &command).await,
            Command::Bucket(BucketCommand::Verify(args)) => bucket::verify(&session, &args).await,
            Command::Bucket(BucketCommand::Compact(args)) => bucket::compact(&session, &args).await,
            Command::Catalog(CatalogCommand::Inspect(args)) => catalog::inspect(&session, &args).await,
            Command::Segment(SegmentCommand::Inspect(args)) => segment::inspect(&session, &args).await,
            Command::Users(command) => users::run(&command),
            Command::Login => login::login(cli.global.server, session.notes).await,
            Command::Logout => login::logout(),
        }
    })
}
