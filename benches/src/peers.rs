//! `skald-bench mix`, `dashboards`, `recent`, `pods` and `logs`: the CPU time of several running servers, side by side.
//!
//! Each pushes the same lines to all servers ([`writing`]), runs a file of queries ([`suite`], [`querying`]), compares
//! the answers ([`answer`]) and prints Markdown ([`report`]). The servers take turns in short steps, because the speed
//! of shared cores drifts. `logs` takes its lines from a [`folder`], and can [`mod@derive`] its queries from them.
//! With `--real-time` it measures only writing. With `--check` it measures nothing, and [`check`]s that optimisations change no
//! answer. `mix` and `logs` end with graphs beside a [`pending`] delete request.

mod address;
mod answer;
mod check;
mod derive;
mod dropped;
mod folder;
mod meter;
mod page;
mod peer;
mod pending;
mod picks;
mod querying;
mod report;
mod suite;
mod writing;

use std::{fs, ops::Range, path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use skald_bench_corpus::{Pods, Sources};

use self::{
    address::{Address, Product},
    dropped::Dropped,
    folder::{Folder, Log},
    peer::Peer,
    querying::{Difference, Repetition},
    suite::Check,
    writing::Corpus,
};
use crate::{
    push::{self, Plan},
    table::number,
};

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
const HISTORY_SECONDS: i64 = 6 * HOUR;
const RECENT_SECONDS: i64 = 300;

/// The options of all suites.
#[derive(Args)]
struct Options {
    /// An empty server on this machine: `KIND,url=URL,pids=PID PID ...`. The first is the baseline.
    ///
    /// KIND is `skald`, `loki` or `victorialogs`. Optional keys: `name` heads the server's column, `push` is the URL of
    /// a cluster's distributor, and `data` is the directory of the stored data, to measure its size.
    #[arg(long = "server", value_name = "SERVER", required = true)]
    servers: Vec<Address>,
    /// Measurements of each figure. `mix` also writes the data this many times.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// In each round, repeat a query until the server has used this many CPU-milliseconds.
    #[arg(long, default_value_t = 50)]
    sample_ms: u64,
    /// Run only the queries whose group or name contains this.
    #[arg(long)]
    only: Option<String>,
    /// Print a row for each query instead of each group.
    #[arg(long)]
    each_query: bool,
}

#[derive(Args)]
pub(crate) struct GeneratedOptions {
    #[command(flatten)]
    options: Options,
    /// Megabytes of lines that the queries cover.
    #[arg(long, default_value_t = 200, value_parser = value_parser!(u64).range(1..=1_000_000))]
    megabytes: u64,
}

#[derive(Args)]
pub(crate) struct PodsOptions {
    #[command(flatten)]
    options: Options,
    /// Pods that start a day. 1000 of them write about 4 MB.
    #[arg(long, default_value_t = 200_000, value_parser = value_parser!(u64).range(100..=10_000_000))]
    pods_per_day: u64,
    /// Days that are pushed, and that each request covers.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(i64).range(1..=28))]
    days: i64,
}

#[derive(Args)]
pub(crate) struct LogsOptions {
    #[command(flatten)]
    options: Options,
    /// A tree of log files, plain or compressed with gzip. A file and its rotated predecessors are one stream.
    #[arg(long)]
    folder: PathBuf,
    /// Most megabytes to take, which are held in memory. Of a larger folder, each stream gives the same share.
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u64).range(1..=100_000))]
    megabytes: u64,
    /// Deal the lines of each stream out to this many pods at random, as a service on Kubernetes has them.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u64).range(1..=10_000), conflicts_with = "check")]
    pods: u64,
    /// Push the lines in real time over this many minutes, and measure only writing. By default they are a backfill.
    ///
    /// Take at least 20 minutes: Skald flushes every five, so a short run leaves out most of its compactions.
    #[arg(long, value_name = "MINUTES", value_parser = value_parser!(i64).range(1..=1440))]
    #[arg(conflicts_with_all = ["check", "queries", "save_queries", "rounds", "sample_ms", "only", "each_query"])]
    real_time: Option<i64>,
    /// A file of queries like those in `benches/peers`. By default they are derived from the lines.
    #[arg(long, value_name = "FILE")]
    queries: Option<PathBuf>,
    /// Write the derived queries to this file. They hold words and values of the lines.
    #[arg(long, value_name = "FILE", conflicts_with = "queries")]
    save_queries: Option<PathBuf>,
    #[command(flatten)]
    check: check::CheckOptions,
}

pub(crate) async fn mix(GeneratedOptions { options, megabytes }: GeneratedOptions) -> Result<()> {
    let now = push::now()?;
    let mut run = Run::begin(&options, Corpus::Mixed, history(now, 0, megabytes), suite::MIX).await?;
    let mut rounds = Vec::new();
    // Each round has a day of its own, so that no server merges it with an earlier round.
    for days_earlier in (0..options.rounds).rev() {
        let plan = history(now, days_earlier, megabytes);
        rounds.push(writing::store(&run.peers, &plan, writing::push(&run.peers, &run.corpus, &plan)).await?);
    }
    println!("{}", report::writing(&options.names(), &rounds));
    run.query(&options, &Dropped::default()).await?;
    run.beside_delete_requests(&options).await
}

pub(crate) async fn dashboards(GeneratedOptions { options, megabytes }: GeneratedOptions) -> Result<()> {
    let plan = history(push::now()?, 0, megabytes);
    let sources = Sources::default();
    let mut run = Run::begin(&options, Corpus::Sources(&sources), plan, suite::DASHBOARDS).await?;
    run.store(&options).await?;
    run.query(&options, &Dropped::default()).await
}

/// No lines arrive during the queries: the CPU time of writing varies by more than a cheap query costs.
pub(crate) async fn recent(GeneratedOptions { options, megabytes }: GeneratedOptions) -> Result<()> {
    let plan = plan(push::now()? - RECENT_SECONDS, RECENT_SECONDS, megabytes);
    let mut run = Run::begin(&options, Corpus::Mixed, plan, suite::RECENT).await?;
    writing::push(&run.peers, &run.corpus, &run.plan).await?;
    run.query(&options, &Dropped::default()).await
}

/// The days end with the day before yesterday.
pub(crate) async fn pods(PodsOptions { options, pods_per_day, days }: PodsOptions) -> Result<()> {
    let pods = Pods::new(pods_per_day, 0);
    let start = (push::now()? / DAY - 1 - days) * DAY;
    let plan = plan(start, days * DAY, push::bodies_of_pods(&pods, days * DAY));
    println!("Pods a day: {pods_per_day}. Days: {days}.");
    let mut run = Run::begin(&options, Corpus::Pods(pods), plan, suite::PODS).await?;
    run.store(&options).await?;
    run.query(&options, &Dropped::default()).await
}

pub(crate) async fn logs(logs: LogsOptions) -> Result<()> {
    let read = |path: &PathBuf| fs::read_to_string(path).with_context(|| format!("--queries {}", path.display()));
    let named_queries = logs.queries.as_ref().map(read).transpose()?;
    eprintln!("reading {}", logs.folder.display());
    let seconds = logs.real_time.map_or(HISTORY_SECONDS, |minutes| minutes * 60);
    let mut folder = Folder::read(&logs.folder, logs.megabytes * 1_000_000, seconds)?;
    folder.pods = logs.pods;
    for note in &folder.notes {
        eprintln!("note: {note}");
    }
    if let Some(count) = logs.check.check {
        return check::run(&logs.options.servers, folder.logs, count, &logs.check).await;
    }
    let lines: usize = folder.logs.iter().map(|log| log.lines.len()).sum();
    let bytes: usize = folder.logs.iter().map(Log::bytes).sum();
    let pods = if logs.pods > 1 { format!(", each dealt out to {} pods", logs.pods) } else { String::new() };
    println!("Logs: {lines} lines with {} MB in {} streams{pods}.", number(bytes as f64 / 1e6), folder.logs.len());
    if logs.real_time.is_some() {
        return in_real_time(&logs.options, &folder, seconds).await;
    }
    let queries = match named_queries {
        Some(file) => picks::resolve(&file, &folder.logs)?,
        None => derive::queries(&folder.logs),
    };
    if let Some(path) = &logs.save_queries {
        fs::write(path, &queries).with_context(|| format!("--save-queries {}", path.display()))?;
    }
    let plan = history(push::now()?, 0, folder.bodies());
    let mut run = Run::begin(&logs.options, Corpus::Folder(&folder), plan, &queries).await?;
    run.store(&logs.options).await?;
    let dropped = Dropped::count(&run.peers, &folder, &run.range()).await?;
    run.query(&logs.options, &dropped).await?;
    if let Some(skald) = logs.options.skald(&run.peers) {
        let actions = derive::actions(&folder.logs);
        print!("\n{}", page::measure(skald, &actions, &run.range(), logs.options.repetition()).await?);
    }
    run.beside_delete_requests(&logs.options).await
}

/// The servers are not calibrated: heartbeats and timers are part of the cost of writing at a steady rate.
async fn in_real_time(options: &Options, folder: &Folder, seconds: i64) -> Result<()> {
    let peers = connect(options).await?;
    let plan = plan(push::now()?, seconds, seconds as u64);
    let costs = writing::store(&peers, &plan, writing::push_in_real_time(&peers, folder, &plan)).await?;
    let gigabytes_per_day = costs[0].line_bytes as f64 / 1e9 * DAY as f64 / seconds as f64;
    println!("One push a second for {seconds} seconds, at {} GB a day.\n", number(gigabytes_per_day));
    println!("{}", report::writing(&options.names(), &[costs]));
    Dropped::count(&peers, folder, &(plan.start..plan.start + seconds)).await.map(drop)
}

/// Connects to the servers, and prints their versions.
async fn connect(options: &Options) -> Result<Vec<Peer>> {
    let mut peers = Vec::new();
    let mut versions = Vec::new();
    for address in &options.servers {
        let peer = Peer::new(address.clone())?;
        versions.push(format!("{} `{}`", address.name, peer.version().await?));
        peers.push(peer);
    }
    println!("Servers: {}.", versions.join(", "));
    Ok(peers)
}

/// Six hours from noon of the day before yesterday. The layout of more recent data depends on the time of the run.
fn history(now: i64, days_earlier: u32, bodies: u64) -> Plan {
    plan((now / DAY - 2 - i64::from(days_earlier)) * DAY + 12 * HOUR, HISTORY_SECONDS, bodies)
}

fn plan(start: i64, span: i64, bodies: u64) -> Plan {
    Plan { streams: 400, streams_per_body: 20, body_bytes: 1_000_000, start, span, bodies }
}

impl Options {
    fn repetition(&self) -> Repetition {
        Repetition { rounds: self.rounds, sample: Duration::from_millis(self.sample_ms) }
    }

    /// Returns the server for the measurements that only Skald has. `--only` leaves them out.
    fn skald<'a>(&self, peers: &'a [Peer]) -> Option<&'a Peer> {
        peers.first().filter(|peer| peer.address.product == Product::Skald && self.only.is_none())
    }

    fn names(&self) -> Vec<&str> {
        self.servers.iter().map(|server| server.name.as_str()).collect()
    }
}

struct Run<'a> {
    peers: Vec<Peer>,
    corpus: Corpus<'a>,
    /// The data that the queries cover.
    plan: Plan,
    queries: Vec<suite::Query>,
}

impl<'a> Run<'a> {
    /// Reads the queries, connects to the servers and prints the set-up.
    async fn begin(options: &Options, corpus: Corpus<'a>, plan: Plan, suite: &str) -> Result<Self> {
        let mut queries = match corpus.identifier(&plan)? {
            Some(identifier) => suite::parse(&suite.replace("$id", &identifier))?,
            None => suite::parse(suite)?,
        };
        queries.retain(|query| options.only.as_ref().is_none_or(|text| query.title.contains(text)));
        ensure!(!queries.is_empty(), "--only matches no query");
        let mut peers = connect(options).await?;
        let cores = std::thread::available_parallelism()?;
        println!("Bodies of about 1 MB: {}. Rounds: {}. Cores: {cores}.\n", plan.bodies, options.rounds);
        peer::calibrate(&mut peers).await?;
        Ok(Self { peers, corpus, plan, queries })
    }

    fn range(&self) -> Range<i64> {
        self.plan.start..self.plan.start + self.plan.span
    }

    /// Writes the data once, and prints the costs.
    async fn store(&self, options: &Options) -> Result<()> {
        let pushes = writing::push(&self.peers, &self.corpus, &self.plan);
        let costs = writing::store(&self.peers, &self.plan, pushes).await?;
        println!("{}", report::writing(&options.names(), &[costs]));
        Ok(())
    }

    async fn query(&mut self, options: &Options, dropped: &Dropped) -> Result<()> {
        // A server that holds data uses more CPU at rest than an empty one.
        peer::calibrate(&mut self.peers).await?;
        let range = self.range();
        // This also warms the caches.
        let differences = querying::compare(&self.peers, &self.queries, &range).await?;
        let costs = querying::measure(&self.peers, &self.queries, &range, options.repetition()).await?;
        println!("{}", report::queries(&options.names(), &costs, options.each_query));
        if self.peers.len() == 1 {
            return Ok(());
        }
        let (explained, differences): (Vec<Difference>, Vec<Difference>) = differences.into_iter().partition(|found| {
            [0, found.server].into_iter().any(|server| dropped.concerns(server, found.group.as_deref()))
        });
        if differences.is_empty() {
            println!("{}", self.agreement(&explained));
        }
        print!("{}", report::losses(&options.names(), &costs));
        let descriptions: Vec<String> = differences.into_iter().map(|difference| difference.description).collect();
        ensure!(descriptions.is_empty(), "the answers differ:\n{}", descriptions.join("\n"));
        Ok(())
    }

    /// Ends the run, so that the requests change no other figure.
    async fn beside_delete_requests(self, options: &Options) -> Result<()> {
        let range = self.range();
        if let Some(skald) = options.skald(&self.peers) {
            print!("{}", pending::measure(skald, self.queries, &range, options.repetition()).await?);
        }
        Ok(())
    }

    /// States that the answers agree, and names the exceptions.
    fn agreement(&self, explained: &[Difference]) -> String {
        let unchecked = self.queries.iter().filter(|query| query.check == Check::Unchecked);
        let unchecked = unchecked.map(|query| format!("- {}: not compared between products\n", query.title));
        let explained = explained.iter().map(|found| format!("- with dropped lines, {}\n", found.description));
        let exceptions: String = unchecked.chain(explained).collect();
        if exceptions.is_empty() {
            return "All answers agree.\n".to_owned();
        }
        format!("All answers agree, except:\n\n{exceptions}")
    }
}
