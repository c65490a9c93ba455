//! `skald-bench live`: the CPU time of whole clusters under steady pushes, a refreshing dashboard and alerting rules.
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

use anyhow::{Result, ensure};
use clap::{Args, value_parser};
use futures::future::{join_all, try_join_all};

use self::{
    contender::{Build, Contender},
    traffic::Traffic,
};
use crate::push;

#[derive(Args)]
pub(crate) struct Options {
    /// A cluster to start: `NAME=PROGRAM`, or `NAME=PROGRAM,kill` to kill and restart an ingester midway. The first is
    /// the baseline.
    #[arg(value_name = "CLUSTER", required = true)]
    builds: Vec<Build>,
    /// Duration of the load.
    #[arg(long, default_value_t = 600, value_parser = value_parser!(i64).range(10..=3600))]
    seconds: i64,
    /// Kilobytes of lines that each cluster receives per second.
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u64).range(10..=20_000))]
    kilobytes_per_second: u64,
    /// Megabytes of lines in the six hours before the load.
    #[arg(long, default_value_t = 200, value_parser = value_parser!(u64).range(1..=20_000))]
    history_megabytes: u64,
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let mut contenders = try_join_all(options.builds.iter().map(Contender::start)).await?;
    let traffic = Traffic::after_history(push::now()?);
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
    measure(&mut contenders, traffic, seconds, options.kilobytes_per_second * 1000).await?;

    let cores = std::thread::available_parallelism()?;
    println!(
        "Load: {} s at {} kB/s, from minute {} of the hour. History: {} MB. Cores: {cores}.\n",
        options.seconds,
        options.kilobytes_per_second,
        start / 60 % 60,
        options.history_megabytes
    );
    println!("{}", report::table(&contenders));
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
async fn measure(contenders: &mut [Contender], traffic: Traffic, seconds: Range<i64>, rate: u64) -> Result<()> {
    let agents = traffic.start(seconds.clone(), rate, contenders.len());
    let loads = contenders.iter_mut().zip(agents).map(|(contender, agents)| contender.load(agents, seconds.clone()));
    try_join_all(loads).await?;
    try_join_all(contenders.iter_mut().map(Contender::end_load)).await?;
    join_all(contenders.iter().map(|contender| contender.clients.ask_rules(seconds.end))).await;
    try_join_all(contenders.iter_mut().map(|contender| contender.finish(seconds.end))).await?;
    Ok(())
}
