//! Developer commands: `cargo xtask run`, `test` and `dev-cluster`, and their helpers.
//!
//! - `run`: builds the programs quickly, and starts a server.
//! - `test`: runs all checks and tests in two stages, or only the first stage.
//! - `simulate`: runs the simulations with a few fresh seeds. CI runs `test`, and then this.
//! - `changed`: runs only the tests that a change concerns.
//! - `release_check`: the rollout from the last release and the long simulations, before a version gets its number.
//! - `dev_cluster`: builds the binaries and runs a local cluster.
//! - `chart_readme`: generates the Helm chart's README from the comments in its values.
//! - `pictures`: takes the pictures of the manual.
//! - `page_tools`: installs a browser and the checkers for the web UI.
//! - `senders`: installs the client libraries with which a cluster test pushes.
//! - `servers`: installs Apache Kafka and Kubernetes' API server, and runs the tests that need them.
//! - `guides`: installs Docker and Kubernetes, and runs the guides for Compose and minikube in containers.
//! - `default_senders`: checks that real senders lose nothing with their default settings.
//! - `tidy`: tests that keep `ARCHITECTURE.md`, `README.md` and the manifests consistent.
//!
//! This crate has few dependencies, because it is compiled on its own before anything else.

mod cargo;
mod changed;
mod chart_readme;
mod conda;
mod default_senders;
mod dev_cluster;
mod doc_tests;
mod emulators;
mod guides;
mod members;
mod nextest;
mod page_tools;
mod phases;
mod pictures;
mod release_check;
mod run;
mod senders;
mod servers;
mod simulate;
mod system;
mod test;
#[cfg(test)]
mod tidy;
mod tools;

use std::{ffi::OsString, process::ExitCode};

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "xtask", about = "Developer commands of Skald")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Build and start the server, and build skaldctl meanwhile. The build is not fully optimised, and the tests reuse it.
    Run {
        /// Build with all optimisations, which takes more than twice as long. It must precede the flags of the server.
        #[arg(long)]
        release: bool,
        /// Flags of the server, such as -config.file=config/single.yaml.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<OsString>,
    },
    /// The child process of `run`.
    #[command(hide = true)]
    BuildClient {
        server: u32,
        #[arg(long)]
        release: bool,
    },
    /// Check the formatting, and run the tests that need only Rust and a C compiler. Then install tools, and run all other tests and the lints.
    Test {
        /// More cases in every random test; takes an hour or more.
        #[arg(long)]
        long: bool,
    },
    /// Check the formatting, and run only the tests that need just Rust and a C compiler. Installs nothing.
    #[command(name = "test-stage-1")]
    TestStage1 {
        /// More cases in every random test.
        #[arg(long)]
        long: bool,
    },
    /// Run the simulations with a few fresh seeds, and print the seeds. Reuses the build of `test`.
    Simulate {
        /// A seed of an earlier run, to use instead of fresh ones. May be repeated.
        #[arg(long)]
        seed: Vec<u32>,
    },
    /// Test the changed crates and those that use them, without clusters, browser, chart and Kafka.
    TestChanged {
        /// The commit to compare the files with.
        #[arg(long, default_value = "HEAD")]
        since: String,
    },
    /// Install Apache Kafka, Helm 4 and Kubernetes' API server, and test against them. Not part of `test`.
    TestServers,
    /// Run the guides for Compose and minikube in real containers, and check every line. Needs root. Not part of `test`.
    TestGuides(guides::Options),
    /// Roll a cluster from the last release to this tree and back under load, and simulate with fresh seeds.
    ReleaseCheck(release_check::Options),
    /// Run the real microservices on this machine until Ctrl-C.
    DevCluster {
        /// Reuse the build of `cargo xtask test` instead of that of `cargo build --release`.
        #[arg(long, conflicts_with = "release")]
        debug: bool,
        /// The default; accepted for existing scripts.
        #[arg(long, hide = true)]
        release: bool,
        /// The tenant of the printed examples.
        #[arg(long, default_value = "dev")]
        tenant: String,
        /// TLS on every port and call, encrypted gossip, and a login.
        #[arg(long)]
        closed: bool,
    },
    /// Install helm and a validator of Kubernetes objects below the target folder, for the tests of the chart.
    DeployTools,
    /// Install a browser, and the web UI's linter and type checker below the target folder.
    PageTools,
    /// Install MinIO and emulators of Azure's and Google's object stores below the target folder, for their tests.
    Emulators,
    /// Install the OpenTelemetry SDKs and Elasticsearch clients below the target folder, for a cluster test.
    Senders,
    /// Send with rsyslog, syslog-ng, winston, pino and Elasticsearch's clients, each with its defaults; needs Debian 12.
    DefaultSenders,
    /// Write the README of the Helm chart from the comments of its values.
    ChartReadme,
    /// Take the pictures in docs/pictures anew, with a browser and generated logs.
    Pictures,
}

fn main() -> ExitCode {
    let root = cargo::workspace();
    let outcome = match Arguments::parse().command {
        Command::Run { release, flags } => run::run(release, &flags),
        Command::BuildClient { server, release } => run::build_client(release, server),
        Command::Test { long } => test::run(root, long),
        Command::TestStage1 { long } => test::run_first_stage(root, long),
        Command::Simulate { seed } => simulate::run(seed),
        Command::TestChanged { since } => changed::run(root, &since),
        Command::TestServers => servers::run(root),
        Command::TestGuides(options) => guides::run(root, &options),
        Command::ReleaseCheck(options) => release_check::run(root, &options),
        Command::DevCluster { debug, tenant, closed, .. } => dev_cluster::run(debug, &tenant, closed),
        Command::DeployTools => tools::ensure_deploy_tools(root),
        Command::PageTools => page_tools::ensure(root),
        Command::Emulators => emulators::ensure(root),
        Command::Senders => senders::ensure(root),
        Command::DefaultSenders => default_senders::run(root),
        Command::ChartReadme => chart_readme::write(root),
        Command::Pictures => pictures::take(root),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}
