//! `skald-bench storage`: measures the storage engine against its performance targets.
//!
//! Starts an S3 server in this process and the all-in-one `skald` as a child, then pushes, folds and queries. Results
//! are checked, so that a fast but wrong query does not count.

mod client;
mod shares;
mod stored;

use std::{
    convert::Infallible,
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::{Result, ensure};
use clap::Args;
use reqwest::StatusCode;
use skald_bench_corpus::Random;
use skald_testkit::s3::{S3Server, Verdict};

use crate::{
    load::Pusher,
    process::{BUCKET, Process},
    push::{self, Plan},
    server,
};
use client::{Query, QueryClient};
pub(crate) use stored::{live_bytes, live_bytes_in};

#[derive(Args)]
pub(crate) struct Options {
    /// The all-in-one program; by default the one beside this program.
    #[arg(long)]
    skald: Option<PathBuf>,
    /// Megabytes of lines to push.
    #[arg(long, default_value_t = 1000)]
    megabytes: u64,
    /// Streams the lines are spread over.
    #[arg(long, default_value_t = 400)]
    streams: u64,
    /// Streams in one body.
    #[arg(long, default_value_t = 20)]
    streams_per_body: u64,
    /// Milliseconds that the object store adds to each request of a cold query.
    #[arg(long, default_value_t = 20)]
    latency_ms: u64,
    /// Run no queries: measure only pushing and folding.
    #[arg(long)]
    write_only: bool,
    /// Fold again and again while lines come, as the compactor does in a long run.
    #[arg(long)]
    fold_meanwhile: bool,
}

const BODY_BYTES: u64 = 1_000_000;
/// Number of bodies generated at a time, while the server is not being measured.
const BODIES_AHEAD: u64 = 64;
/// Number of concurrent pushes.
const PUSHES: usize = 4;
/// A flush is considered complete once the bucket has not changed for this long.
const QUIET: Duration = Duration::from_secs(3);
/// Interval between folds during the load.
const FOLD_EVERY: Duration = Duration::from_secs(5);
/// Seconds that the data span.
const SPAN: i64 = 6 * 3600;
const DAY: i64 = 24 * 3600;
/// Number of searches for absent IDs, enough for a stable 99th percentile.
const ABSENT_IDS: u64 = 1000;
/// Number of searches for IDs that occur in one line.
const PRESENT_IDS: u64 = 21;
const ABSENT_WORDS: [&str; 5] = ["OOMKilled", "deadlock", "certificate expired", "broken pipe", "NXDOMAIN"];
/// Number of cold queries. Each is the first query of a new process.
const COLD_RUNS: u64 = 3;
/// One body in this many arrives late, and one in five times as many is pushed twice.
const LATE: u64 = 200;

pub(crate) async fn run(options: Options) -> Result<()> {
    let store = S3Server::start(SocketAddr::from(([127, 0, 0, 1], 0))).await?;
    let mut run = Run {
        process: Process::new(options.skald, &store.endpoint, &[])?,
        store,
        plan: Plan {
            streams: options.streams,
            streams_per_body: options.streams_per_body,
            body_bytes: BODY_BYTES,
            // Align to a minute, so that all lines fall into whole minutes.
            start: (push::now()? - SPAN) / 60 * 60,
            span: SPAN,
            bodies: (options.megabytes * 1_000_000).div_ceil(BODY_BYTES),
        },
        lines: 0,
        bytes: 0,
    };
    run.process.start().await?;
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    println!("machine: {cores} cores; {} MB of lines in {} streams", options.megabytes, options.streams);
    println!("{:<50} {:>10} {:>7} {:>7}", "", "measured", "limit", "ratio");
    run.load(options.fold_meanwhile).await?;
    run.stored().await?;
    if options.write_only {
        return run.process.stop().await;
    }
    run.count(10.0).await?;
    run.latest().await?;
    run.find().await?;
    run.scan().await?;
    run.cold(Duration::from_millis(options.latency_ms)).await?;
    run.late().await?;
    run.process.stop().await
}

struct Run {
    process: Process,
    store: S3Server,
    plan: Plan,
    /// Lines and bytes pushed, excluding repeated pushes.
    lines: u64,
    bytes: u64,
}

/// Prints a figure that must not exceed `limit`.
fn at_most(name: &str, value: f64, limit: f64) {
    println!("{name:<50} {value:>10.3} {limit:>7} {:>7.2}", value / limit);
}

/// Prints a figure that must reach `limit`. As in [`at_most`], a ratio above 1 is a miss.
fn at_least(name: &str, value: f64, limit: f64) {
    println!("{name:<50} {value:>10.3} {limit:>7.2} {:>7.2}", limit / value);
}

impl Run {
    fn gigabytes(&self) -> f64 {
        self.bytes as f64 / 1e9
    }

    fn query_client(&self) -> QueryClient {
        QueryClient::new(&self.process.url, self.plan.start, self.plan.start + SPAN + 60)
    }

    /// Pushes the bodies `numbers` of `plan` and returns their total lines and bytes.
    async fn push(&self, plan: &Plan, numbers: impl Iterator<Item = u64>) -> Result<(u64, u64)> {
        let pusher = Arc::new(Pusher::new(&self.process.url, None)?);
        let (mut lines, mut bytes) = (0, 0);
        let mut numbers = numbers.peekable();
        while numbers.peek().is_some() {
            let ahead = numbers.by_ref().take(BODIES_AHEAD as usize);
            let bodies: Vec<_> = ahead.map(|number| push::body(plan, number)).collect::<Result<_>>()?;
            lines += bodies.iter().map(|body| body.lines).sum::<u64>();
            bytes += bodies.iter().map(|body| body.line_bytes).sum::<u64>();
            pusher.push_all(bodies, PUSHES).await?;
        }
        Ok((lines, bytes))
    }

    /// Flushes all pushed lines to the bucket.
    async fn flush(&self) -> Result<()> {
        self.process.post("/flush").await?;
        // The response does not wait for the uploads.
        let mut before = Vec::new();
        loop {
            let objects = self.store.handle.objects(BUCKET);
            if objects == before {
                break;
            }
            before = objects;
            tokio::time::sleep(QUIET).await;
        }
        Ok(())
    }

    /// Folds all flushed objects into segments.
    async fn fold(&self) -> Result<()> {
        while self.process.post("/compactor/run").await? != StatusCode::NO_CONTENT {}
        Ok(())
    }

    /// Returns the server's CPU-seconds so far and its peak memory in MB.
    fn used(&self) -> Result<(f64, f64)> {
        let id = self.process.id()?;
        Ok((server::cpu_seconds(id)?, server::resident_mib(id)?.1 * 1.048_576))
    }

    async fn fold_for_ever(&self) -> Result<Infallible> {
        loop {
            self.fold().await?;
            tokio::time::sleep(FOLD_EVERY).await;
        }
    }

    async fn load(&mut self, fold_meanwhile: bool) -> Result<()> {
        let mut used = vec![self.used()?];
        let pushed = tokio::select! {
            pushed = self.push(&self.plan, 0..self.plan.bodies) => pushed?,
            failed = self.fold_for_ever(), if fold_meanwhile => match failed? {},
        };
        (self.lines, self.bytes) = pushed;
        used.push(self.used()?);
        self.flush().await?;
        used.push(self.used()?);
        self.fold().await?;
        used.push(self.used()?);
        for (step, of) in ["push", "last flush", "fold"].iter().zip(used.windows(2)) {
            let cpu = (of[1].0 - of[0].0) / self.gigabytes();
            println!("  {step:<20} {cpu:>8.2} CPU-seconds a GB, at its peak so far {:>5.0} MB", of[1].1);
        }
        let cpu = used[3].0 - used[0].0;
        at_least("MB of lines per CPU-second, pushed to folded", self.bytes as f64 / 1e6 / cpu, 60.0);
        at_most("resident memory at its peak, MB", used[3].1, 250.0);
        Ok(())
    }

    /// Measures counts by label and minute, which need only indexes. `limit` is in milliseconds per GB.
    async fn count(&self, limit: f64) -> Result<()> {
        let lines = self.query_client().fastest(&Query::by_label("count_over_time")).await?;
        ensure!(lines.sum == self.lines as f64, "{} lines were counted, {} pushed", lines.sum, self.lines);
        at_most("lines by label and minute, warm, ms per GB", lines.milliseconds / self.gigabytes(), limit);
        let bytes = self.query_client().fastest(&Query::by_label("bytes_over_time")).await?;
        ensure!(bytes.sum == self.bytes as f64, "{} bytes were counted, {} pushed", bytes.sum, self.bytes);
        at_most("bytes by label and minute, warm, ms per GB", bytes.milliseconds / self.gigabytes(), limit);
        println!("{:<50} {:>10}", "pages read for both", lines.pages + bytes.pages);
        Ok(())
    }

    async fn latest(&self) -> Result<()> {
        let end = self.plan.start + SPAN + 60;
        let query_client = QueryClient::new(&self.process.url, end - DAY, end);
        let latest = query_client.fastest(&Query::latest(1000)).await?;
        ensure!(latest.entries == 1000, "{} lines came instead of 1000", latest.entries);
        at_most("latest 1000 lines of a selector in a day, warm, ms", latest.milliseconds, 10.0);
        Ok(())
    }

    /// Measures needle searches with warm indexes and filters.
    async fn find(&self) -> Result<()> {
        let (query_client, gigabytes) = (self.query_client(), self.gigabytes());
        let mut random = Random::new(7);
        let mut pages = Vec::new();
        for _ in 0..ABSENT_IDS {
            let id = format!("{:016x}{:016x}", random.next(), random.next());
            pages.push(query_client.execute(&Query::find(&id)).await?.pages / gigabytes);
        }
        pages.sort_by(f64::total_cmp);
        at_most("absent identifier, pages read per GB, mean", pages.iter().sum::<f64>() / pages.len() as f64, 0.3);
        at_most("  the same, 99 of 100", pages[pages.len() * 99 / 100], 2.0);
        let mut first = Vec::new();
        let mut again = f64::INFINITY;
        for part in 1..=PRESENT_IDS {
            let body = push::body(&self.plan, self.plan.bodies * part / (PRESENT_IDS + 1))?;
            let query = Query::find(&push::identifier(&body)?);
            let present = query_client.execute(&query).await?;
            ensure!(present.entries == 1, "an identifier is in {} lines", present.entries);
            first.push(present.milliseconds / gigabytes);
            again = again.min(query_client.fastest(&query).await?.milliseconds / gigabytes);
        }
        first.sort_by(f64::total_cmp);
        at_most("identifier in one line, warm, ms per GB", again, 5.0);
        println!("{:<50} {:>10.3}", "  the first time, with its page from the bucket", first[first.len() / 2]);
        let mut words = 0.0;
        for word in ABSENT_WORDS {
            words += query_client.execute(&Query::find(word)).await?.pages;
        }
        println!("{:<50} {words:>10} {:>7}", "absent words, pages read for five", 0);
        Ok(())
    }

    /// Measures a full scan, using a needle that no filter can rule out.
    async fn scan(&self) -> Result<()> {
        let before = server::cpu_seconds(self.process.id()?)?;
        let scan = self.query_client().execute(&Query::find("~~")).await?;
        let cpu = server::cpu_seconds(self.process.id()?)? - before;
        ensure!(scan.entries == 0, "{} lines have the needle", scan.entries);
        at_least("all lines searched, MB per CPU-second", self.bytes as f64 / 1e6 / cpu, 1200.0);
        Ok(())
    }

    /// Measures the first query of a new process with empty caches, against a bucket with `latency`.
    async fn cold(&mut self, latency: Duration) -> Result<()> {
        let (mut milliseconds, mut requests) = (0f64, 0);
        for run in 1..=COLD_RUNS {
            let needle = push::identifier(&push::body(&self.plan, self.plan.bodies * run / (COLD_RUNS + 1))?)?;
            self.process.restart_cold().await?;
            let query_client = self.query_client();
            self.store.handle.set_latency(latency);
            // Count only reads of folded segments, which only queries make so soon after startup. Compactors and
            // gateways poll for new objects regardless of queries.
            let (reads, segments) = (Arc::new(AtomicU64::new(0)), format!("/{BUCKET}/seg/"));
            let made = reads.clone();
            self.store.handle.decide(move |_, path| {
                made.fetch_add(path.starts_with(&segments).into(), Ordering::Relaxed);
                Verdict::Serve
            });
            let found = query_client.execute(&Query::find(&needle)).await?;
            self.store.handle.heal();
            requests = requests.max(reads.load(Ordering::Relaxed));
            ensure!(found.entries == 1, "an identifier is in {} lines", found.entries);
            milliseconds = milliseconds.max(found.milliseconds);
        }
        at_most("identifier in one line, cold, worst of 3, ms", milliseconds, 150.0);
        at_most("  its requests per GB", requests as f64 / self.gigabytes(), 15.0);
        Ok(())
    }

    /// Measures counts after lines that arrive hours late and pushes that agents repeat.
    async fn late(&mut self) -> Result<()> {
        let late = Plan { bodies: self.plan.bodies.div_ceil(LATE), ..self.plan };
        let first = self.plan.bodies;
        let (lines, bytes) = self.push(&late, 0..late.bodies).await?;
        self.push(&self.plan, (0..first).step_by(5 * LATE as usize)).await?;
        self.flush().await?;
        self.fold().await?;
        (self.lines, self.bytes) = (self.lines + lines, self.bytes + bytes);
        println!("with 0.5 % late lines and 0.1 % pushed twice:");
        self.count(20.0).await
    }
}
