//! `skald-bench cold`: the wait for queries over lines that lie only in the bucket.

mod kept;
mod limits;
mod queries;
mod relay;

use std::{
    net::Ipv4Addr,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use clap::Args;
use reqwest::StatusCode;
use skald_testkit::s3::{S3Handle, S3Server};

use crate::{
    load::Pusher,
    process::Process,
    push::{self, Plan},
    server, table,
};
use kept::Pushed;
use limits::Limits;
use queries::{Query, Target, count_rows};
use relay::{Mode, Relay, Traffic};

const BODY_BYTES: u64 = 1_000_000;
/// Number of bodies that are generated at a time.
const BODIES_AHEAD: u64 = 64;
/// Time for which a new process reads its catalog before it is measured.
const SETTLING: Duration = Duration::from_secs(1);

/// A rule that hides no pushed line, but that every query must take into account.
const RETENTION: [(&str, &str); 3] = [
    ("compactor.retention_enabled", "true"),
    ("limits_config.retention_period", "8760h"),
    ("limits_config.retention_stream", r#"[{selector: '{namespace="ns-3"}', priority: 1, period: 4380h}]"#),
];

const COLUMNS: [&str; 9] =
    ["rows", "seconds", "MB", "requests", "round trips", "CPU-s", "again: seconds", "again: MB", "peak MB"];
const LIMITED_COLUMNS: [&str; 3] = ["limited: seconds", "limited: MB", "limited: requests"];

#[derive(Args)]
pub(crate) struct Options {
    /// The all-in-one program; by default the one beside this program.
    #[arg(long)]
    skald: Option<PathBuf>,
    /// Megabytes of lines to push. The bucket is in memory, and takes up to half as much.
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u64).range(1..))]
    megabytes: u64,
    /// Hours that the lines span, ending now.
    #[arg(long, default_value_t = 24, value_parser = clap::value_parser!(i64).range(1..=168))]
    hours: i64,
    /// Delay of each request to the bucket while a query is timed.
    #[arg(long, default_value_t = 30)]
    latency_ms: u64,
    #[command(flatten)]
    limits: Limits,
    /// The server's `query_timeout`. A query is not asked under limits that alone take longer.
    #[arg(long, default_value_t = 600)]
    timeout_seconds: u64,
    /// Minutes to wait before the last merges. Windows are merged only once no fold has added to them for 15.
    #[arg(long, default_value_t = 16)]
    rest_minutes: u64,
    /// Keep a copy of the merged bucket in this folder. If it has one, ask that, and push nothing.
    #[arg(long)]
    keep: Option<PathBuf>,
    /// Run only the queries whose names contain this text.
    #[arg(long, default_value = "")]
    only: String,
    /// A LogQL query to ask over the whole range, in place of the standard ones. May be repeated.
    #[arg(long = "query", value_name = "LOGQL")]
    queries: Vec<String>,
}

struct Run {
    process: Process,
    relay: Relay,
    latency: Duration,
    limits: Option<Limits>,
    timeout: Duration,
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let bucket = S3Server::start((Ipv4Addr::LOCALHOST, 0).into()).await?;
    let relay = Relay::start(bucket.address()).await?;
    let process = Process::new(options.skald.clone(), &format!("http://{}", relay.address), &settings(&options))?;
    let limits = Some(options.limits).filter(|limits| *limits != Limits::default());
    let (latency, timeout) = (Duration::from_millis(options.latency_ms), Duration::from_secs(options.timeout_seconds));
    let mut run = Run { process, relay, latency, limits, timeout };
    let Pushed { megabytes, hours, end } = run.fill(&bucket.handle, &options).await?;

    run.process.start().await?;
    let target = Target::new(&run.process.url, end, hours * 3600);
    let title = format!("{megabytes} MB over {hours} h, {} ms a request", options.latency_ms);
    let columns = [&COLUMNS[..], if limits.is_some() { &LIMITED_COLUMNS } else { &[] }].concat();
    print!("{}", table::head(&title, &columns));
    let queries = if options.queries.is_empty() { target.queries().await? } else { Query::numbered(&options.queries) };
    let mut waits = Vec::new();
    for query in queries.iter().filter(|query| query.name.contains(&options.only)) {
        waits.push((query.name.as_str(), run.measure(&target, query).await?));
    }
    ensure!(!waits.is_empty(), "--only: no name of a query contains {:?}", options.only);
    let mean = (waits.iter().map(|(_, wait)| wait.ln()).sum::<f64>() / waits.len() as f64).exp();
    println!("\nseconds: geometric mean {}; longest: {}", table::number(mean), table::highest(waits));
    run.process.stop().await
}

fn settings(options: &Options) -> Vec<(&'static str, String)> {
    let fixed = [
        ("query_range.cache_results", "false"),
        // The benchmark starts all folds itself, so that none runs during a query.
        ("compactor.compaction_interval", "24h"),
        ("limits_config.reject_old_samples", "false"),
        ("limits_config.max_query_series", "100000"),
    ];
    let mut settings: Vec<_> = fixed.iter().chain(&RETENTION).map(|&(name, value)| (name, value.to_owned())).collect();
    settings.push(("limits_config.query_timeout", format!("{}s", options.timeout_seconds)));
    settings
}

impl Run {
    /// Fills `bucket` with merged lines, from a kept copy if there is one. The server does not run before or after.
    async fn fill(&mut self, bucket: &S3Handle, options: &Options) -> Result<Pushed> {
        let Some(folder) = &options.keep else { return self.push_and_merge(options).await };
        let context = || format!("--keep {}", folder.display());
        if let Some(pushed) = kept::load(folder, bucket).with_context(context)? {
            // Merges that have become due must not run during a query.
            self.process.start().await?;
            self.fold().await?;
            self.process.stop().await?;
            return Ok(pushed);
        }
        let pushed = self.push_and_merge(options).await?;
        kept::save(folder, bucket, pushed).with_context(context)?;
        Ok(pushed)
    }

    async fn push_and_merge(&mut self, options: &Options) -> Result<Pushed> {
        let span = options.hours * 3600;
        let end = push::now()?;
        let bodies = options.megabytes;
        let plan = Plan { streams: 400, streams_per_body: 20, body_bytes: BODY_BYTES, start: end - span, span, bodies };
        self.process.start().await?;
        self.push(&plan).await?;
        // The flush has ended once the server has stopped.
        self.process.restart_cold().await?;
        self.fold().await?;
        tokio::time::sleep(Duration::from_secs(options.rest_minutes * 60)).await;
        self.fold().await?;
        self.process.stop().await?;
        Ok(Pushed { megabytes: bodies, hours: options.hours, end })
    }

    async fn push(&self, plan: &Plan) -> Result<()> {
        let pusher = Arc::new(Pusher::new(&self.process.url, None)?);
        for first in (0..plan.bodies).step_by(BODIES_AHEAD as usize) {
            let numbers = first..(first + BODIES_AHEAD).min(plan.bodies);
            pusher.push_all(numbers.map(|number| push::body(plan, number)).collect::<Result<_>>()?, 2).await?;
            eprint!("\r{first} of {} MB", plan.bodies);
        }
        eprintln!("\r{0} of {0} MB; folding, resting and merging", plan.bodies);
        self.process.post("/flush").await.map(drop)
    }

    async fn fold(&self) -> Result<()> {
        while self.process.post("/compactor/run").await? != StatusCode::NO_CONTENT {}
        Ok(())
    }

    /// Starts a process with empty caches, and returns its ID.
    async fn restart(&mut self) -> Result<u32> {
        self.process.restart_cold().await?;
        tokio::time::sleep(SETTLING).await;
        self.process.id()
    }

    /// Prints the costs of `query`, and returns its seconds with empty caches.
    async fn measure(&mut self, target: &Target, query: &Query) -> Result<f64> {
        let id = self.restart().await?;
        let (counted, round_trips) = self.relay.count_waves(|| server::is_busy(id), target.run(query)).await;
        let rows = count_rows(&counted?);

        let id = self.restart().await?;
        self.relay.set_mode(Mode::Delay(self.latency));
        let cpu_before = server::cpu_seconds(id)?;
        let (seconds, cold) = self.timed(target, query, rows).await?;
        let cpu = server::cpu_seconds(id)? - cpu_before;
        let (seconds_again, again) = self.timed(target, query, rows).await?;
        self.relay.set_mode(Mode::Delay(Duration::ZERO));

        let mut cells = vec![
            rows.to_string(),
            table::number(seconds),
            format!("{:.1}", cold.bytes as f64 / 1e6),
            cold.requests.to_string(),
            round_trips.to_string(),
            format!("{cpu:.2}"),
            table::number(seconds_again),
            format!("{:.1}", again.bytes as f64 / 1e6),
            format!("{:.0}", server::resident_mib(id)?.1 * 1.048_576),
        ];
        if let Some(limits) = self.limits {
            if limits.time_for(cold.requests, cold.bytes) < self.timeout {
                let (seconds, Traffic { requests, bytes }) = self.measure_limited(target, query, rows, limits).await?;
                cells.extend([table::number(seconds), format!("{:.1}", bytes as f64 / 1e6), requests.to_string()]);
            } else {
                cells.extend(LIMITED_COLUMNS.map(|_| "-".to_owned()));
            }
        }
        print!("{}", table::row(&query.name, cells.into_iter()));
        Ok(seconds)
    }

    async fn measure_limited(
        &mut self,
        target: &Target,
        query: &Query,
        rows: usize,
        limits: Limits,
    ) -> Result<(f64, Traffic)> {
        self.restart().await?;
        self.relay.set_mode(Mode::Delay(self.latency));
        self.relay.set_limits(limits);
        let measured = self.timed(target, query, rows).await;
        self.relay.set_limits(Limits::default());
        self.relay.set_mode(Mode::Delay(Duration::ZERO));
        measured
    }

    /// Asks a `query` that must return `rows`, and returns its seconds and traffic.
    async fn timed(&self, target: &Target, query: &Query, rows: usize) -> Result<(f64, Traffic)> {
        self.relay.take_traffic();
        let started = Instant::now();
        let result = target.run(query).await?;
        let seconds = started.elapsed().as_secs_f64();
        ensure!(count_rows(&result) == rows, "{}: the results of two runs differ", query.name);
        Ok((seconds, self.relay.take_traffic()))
    }
}
