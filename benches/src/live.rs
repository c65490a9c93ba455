//! `skald-bench live`: the resources of whole clusters under steady pushes, a refreshing dashboard and alerting rules.
//!
//! All clusters run at once, so that changes in the machine's speed affect them alike. They get the same pushes
//! ([`traffic`]) and queries ([`queries`]). A cluster that falls behind skips nothing ([`clients`]). Answers are
//! checked against the acknowledged pushes ([`tally`]) and against the first cluster's.

mod clients;
mod clock;
mod contender;
mod queries;
mod report;
mod tally;
mod traffic;
mod usage;

use std::ops::Range;

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use futures::future::{join_all, try_join_all};

use self::{
    contender::{Build, Contender},
    traffic::Traffic,
};
use crate::{push, server};

const DAY_SECONDS: u64 = 86_400;
/// Lines for each new pod, unless the options say otherwise: 200 000 pods for a TB.
const BYTES_PER_POD: u64 = 5_000_000;

#[derive(Args)]
pub(crate) struct Options {
    /// A cluster to start: `NAME=PROGRAM`. With `,kill` after it, an ingester is killed and restarted midway. With
    /// `,single`, one process runs all roles, and with `,replicated` three do. The first is the baseline.
    #[arg(value_name = "CLUSTER", required = true)]
    builds: Vec<Build>,
    /// Duration of the load.
    #[arg(long, default_value_t = 600, value_parser = value_parser!(i64).range(10..=14_400))]
    seconds: i64,
    /// Kilobytes of lines that each cluster receives per second.
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u64).range(10..=120_000))]
    kilobytes_per_second: u64,
    /// The same rate, in gigabytes a day. The bucket is in memory, and takes a third of the lines that are pushed.
    #[arg(long, conflicts_with = "kilobytes_per_second", value_parser = value_parser!(u64).range(1..=10_000))]
    gigabytes_per_day: Option<u64>,
    /// Pods that start a day, during the load and the history; by default 200 for each gigabyte a day.
    #[arg(long, value_parser = value_parser!(u64).range(0..=10_000_000))]
    pods_per_day: Option<u64>,
    /// Megabytes of lines in the six hours before the load, beside those of the pods that come and go.
    #[arg(long, default_value_t = 200, value_parser = value_parser!(u64).range(1..=20_000))]
    history_megabytes: u64,
    /// A setting for all processes, such as `common.memory_limit=1GB` or `compactor.retention_enabled=false`.
    #[arg(long = "set", value_name = "PATH=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,
}

fn setting(text: &str) -> Result<(String, String)> {
    let (path, value) = text.split_once('=').context("expected PATH=VALUE")?;
    Ok((path.to_owned(), value.to_owned()))
}

impl Options {
    fn bytes_per_second(&self) -> u64 {
        let daily = self.gigabytes_per_day.map(|gigabytes| gigabytes * 1_000_000_000 / DAY_SECONDS);
        daily.unwrap_or(self.kilobytes_per_second * 1000)
    }

    fn pods_per_day(&self) -> u64 {
        self.pods_per_day.unwrap_or((self.bytes_per_second() * DAY_SECONDS).div_ceil(BYTES_PER_POD))
    }
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let starts = options.builds.iter().map(|build| Contender::start(build, &options.settings));
    let mut contenders = try_join_all(starts).await?;
    let traffic = Traffic::after_history(push::now()?, options.bytes_per_second(), options.pods_per_day());
    eprintln!("Writing the history.");
    for push in traffic.history(options.history_megabytes) {
        let push = push?;
        try_join_all(contenders.iter().map(|contender| contender.clients.push(&push))).await?;
    }
    try_join_all(contenders.iter().map(Contender::fold)).await?;
    try_join_all(contenders.iter().map(Contender::warm_up)).await?;
    try_join_all(contenders.iter_mut().map(Contender::begin_load)).await?;

    let start = push::now()?;
    let seconds = start..start + options.seconds;
    eprintln!("Running the load for {} seconds.", options.seconds);
    let own_cpu_before = server::cpu_seconds(std::process::id())?;
    measure(&mut contenders, traffic, seconds).await?;
    let own_cores = (server::cpu_seconds(std::process::id())? - own_cpu_before) / options.seconds as f64;

    let cores = std::thread::available_parallelism()?;
    println!(
        "Load: {} s at {} kB/s from {} agents, with {} pods a day, from minute {} of the hour. History: {} MB.",
        options.seconds,
        options.bytes_per_second() / 1000,
        traffic.agents(),
        options.pods_per_day(),
        start / 60 % 60,
        options.history_megabytes
    );
    println!("Cores: {cores}, of which the agents, the dashboard and the bucket took {own_cores:.2}.\n");
    println!("{}", report::table(&contenders, options.seconds as f64));
    println!("{}", report::longest_waits(&contenders));
    // An earlier release cannot be corrected, so only the answers decide.
    for contender in &contenders {
        for panic in contender.panics() {
            println!("Warning: {}: {panic}", contender.build.name);
        }
    }
    let faults = report::faults(&contenders);
    ensure!(faults.is_empty(), "{} checks failed:\n{}", faults.len(), faults.join("\n"));
    println!("All counts match the acknowledged lines, and all compared answers agree.");
    Ok(())
}

/// Each step waits for all clusters, so that all are measured for the same time.
async fn measure(contenders: &mut [Contender], traffic: Traffic, seconds: Range<i64>) -> Result<()> {
    let agents = traffic.start(seconds.clone(), contenders.len());
    let loads = contenders.iter_mut().zip(agents).map(|(contender, agents)| contender.load(agents, seconds.clone()));
    try_join_all(loads).await?;
    try_join_all(contenders.iter_mut().map(Contender::end_load)).await?;
    join_all(contenders.iter().map(|contender| contender.clients.ask_rules(seconds.end))).await;
    try_join_all(contenders.iter_mut().map(|contender| contender.finish(seconds.end))).await?;
    Ok(())
}
