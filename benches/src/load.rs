//! `skald-bench load`: pushes lines and reports the server's resource usage.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use clap::Args;
use reqwest::StatusCode;

use crate::{
    push::{self, Body, Plan},
    server,
};

/// Design target in MB of lines per server CPU-second, including the flush.
const BUDGET_MB_PER_CPU_SECOND: f64 = 200.0;

#[derive(Args)]
pub(crate) struct Options {
    /// Where to push.
    #[arg(long, default_value = "http://127.0.0.1:3100")]
    url: String,
    /// The CA certificates, PEM, for a URL with https.
    #[arg(long)]
    ca_file: Option<PathBuf>,
    /// Tenant to push for; none by default.
    #[arg(long)]
    org_id: Option<String>,
    /// Megabytes of lines to push.
    #[arg(long, default_value_t = 1000)]
    megabytes: u64,
    /// Streams the lines are spread over.
    #[arg(long, default_value_t = 400)]
    streams: u64,
    /// Streams in one body.
    #[arg(long, default_value_t = 20)]
    streams_per_body: u64,
    /// Kilobytes of lines in one body.
    #[arg(long, default_value_t = 1000)]
    body_kilobytes: u64,
    /// Hours that the data span, ending now.
    #[arg(long, default_value_t = 6.0)]
    hours: f64,
    /// Pushes under way at once.
    #[arg(long, default_value_t = 4)]
    concurrency: usize,
    /// The server's process, to read its CPU time and memory.
    #[arg(long)]
    pid: Option<u32>,
    /// The folder of the server's object store, to measure the stored bytes.
    #[arg(long)]
    objects: Option<PathBuf>,
    /// Ask the server to flush at the end and count that too (Loki's `POST /flush`).
    #[arg(long)]
    flush: bool,
}

/// Time for which one body is retried before the run fails.
const RETRY_FOR: Duration = Duration::from_mins(2);

/// Retry delay if the response has no `Retry-After` header.
const RETRY_AFTER_DEFAULT: Duration = Duration::from_secs(1);

/// Number of bodies generated between timed batches, so that generation does not compete with the server for CPU.
const BODIES_AHEAD: u64 = 64;

pub(crate) async fn run(options: Options) -> Result<()> {
    let span = (options.hours * 3600.0) as i64;
    let body_bytes = options.body_kilobytes * 1000;
    let bodies = (options.megabytes * 1_000_000).div_ceil(body_bytes);
    let plan = Plan {
        streams: options.streams,
        streams_per_body: options.streams_per_body,
        body_bytes,
        start: push::now()? - span,
        span,
        bodies,
    };
    let client = Arc::new(Pusher::trusting(&options.url, options.org_id.clone(), options.ca_file.as_deref())?);
    let cpu_before = options.pid.map(server::cpu_seconds).transpose()?;
    let (mut line_bytes, mut lines, mut took) = (0, 0, Duration::ZERO);
    let mut next = 0;
    while next < bodies {
        let until = (next + BODIES_AHEAD).min(bodies);
        let batch: Vec<Body> = (next..until).map(|i| push::body(&plan, i)).collect::<Result<_>>()?;
        line_bytes += batch.iter().map(|b| b.line_bytes).sum::<u64>();
        lines += batch.iter().map(|b| b.lines).sum::<u64>();
        let start = Instant::now();
        client.push_all(batch, options.concurrency).await?;
        took += start.elapsed();
        next = until;
        eprint!("\r{} of {} MB", line_bytes / 1_000_000, options.megabytes);
    }
    eprintln!();
    if options.flush {
        let start = Instant::now();
        flush(&client.http, &options.url, options.objects.as_deref()).await?;
        took += start.elapsed();
    }
    let pushed = Pushed { line_bytes, lines, took, retried: client.retried.load(Ordering::Relaxed) };
    report(&options, &pushed, cpu_before)
}

/// Totals of a run.
struct Pushed {
    line_bytes: u64,
    lines: u64,
    took: Duration,
    /// Number of retried pushes.
    retried: u64,
}

fn report(options: &Options, pushed: &Pushed, cpu_before: Option<f64>) -> Result<()> {
    let &Pushed { line_bytes, lines, took, retried } = pushed;
    let megabytes = line_bytes as f64 / 1e6;
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    println!("machine: {cores} cores");
    println!(
        "pushed: {megabytes:.0} MB of lines, {lines} lines, {} streams, {:.0} hours",
        options.streams, options.hours
    );
    println!("wall: {:.2} s, {:.0} MB/s", took.as_secs_f64(), megabytes / took.as_secs_f64());
    println!("repeated: {retried} pushes, because the server answered 429 or 5xx");
    if let (Some(pid), Some(before)) = (options.pid, cpu_before) {
        let cpu = server::cpu_seconds(pid)? - before;
        let rate = megabytes / cpu;
        println!(
            "server CPU: {cpu:.2} s, {rate:.0} MB per CPU-second ({:.2} of the budget of {BUDGET_MB_PER_CPU_SECOND:.0})",
            rate / BUDGET_MB_PER_CPU_SECOND
        );
        let (resident, peak) = server::resident_mib(pid)?;
        println!("server memory: {resident:.0} MiB resident, {peak:.0} MiB at its peak");
    }
    if let Some(folder) = &options.objects {
        let (files, bytes) = server::stored(folder)?;
        println!(
            "stored: {files} objects, {:.1} MB, {:.3} bytes per raw byte",
            bytes as f64 / 1e6,
            bytes as f64 / line_bytes as f64
        );
    }
    Ok(())
}

/// Pushes bodies to one server.
pub(crate) struct Pusher {
    http: reqwest::Client,
    url: String,
    org_id: Option<String>,
    retried: AtomicU64,
}

impl Pusher {
    pub(crate) fn new(url: &str, org_id: Option<String>) -> Result<Self> {
        Self::trusting(url, org_id, None)
    }

    /// Pushes to `endpoint`, a URL that includes the path.
    pub(crate) fn to_endpoint(http: reqwest::Client, endpoint: String) -> Self {
        Self { http, url: endpoint, org_id: None, retried: AtomicU64::new(0) }
    }

    fn trusting(url: &str, org_id: Option<String>, ca_file: Option<&Path>) -> Result<Self> {
        let mut http = reqwest::Client::builder().timeout(Duration::from_mins(1));
        if let Some(file) = ca_file {
            let pem = std::fs::read(file).with_context(|| format!("--ca-file {}", file.display()))?;
            http = http.tls_certs_only(reqwest::Certificate::from_pem_bundle(&pem).context("--ca-file")?);
        }
        let http = http.build().context("an HTTP client")?;
        Ok(Self { http, url: format!("{url}/loki/api/v1/push"), org_id, retried: AtomicU64::new(0) })
    }

    /// Pushes all bodies, `concurrency` at a time. Retries after 429 and 5xx, as agents do. Any other rejection ends
    /// the run.
    pub(crate) async fn push_all(self: &Arc<Self>, bodies: Vec<Body>, concurrency: usize) -> Result<()> {
        let bodies = Arc::new(bodies);
        let next = Arc::new(AtomicU64::new(0));
        let mut workers = Vec::new();
        for _ in 0..concurrency.max(1) {
            let (this, bodies, next) = (Arc::clone(self), Arc::clone(&bodies), Arc::clone(&next));
            workers.push(tokio::spawn(async move {
                while let Some(body) = bodies.get(next.fetch_add(1, Ordering::Relaxed) as usize) {
                    this.push(body).await?;
                }
                anyhow::Ok(())
            }));
        }
        for worker in workers {
            worker.await.context("a pushing task ended early")??;
        }
        Ok(())
    }

    async fn push(&self, body: &Body) -> Result<()> {
        let give_up = Instant::now() + RETRY_FOR;
        loop {
            let mut request = self
                .http
                .post(&self.url)
                .header("content-type", "application/x-protobuf")
                .body(Bytes::clone(&body.bytes));
            if let Some(tenant) = &self.org_id {
                request = request.header("x-scope-orgid", tenant);
            }
            let response = request.send().await.context("pushing")?;
            let status = response.status();
            if status.is_success() {
                return Ok(());
            }
            let is_retryable = status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error();
            if !is_retryable || Instant::now() >= give_up {
                bail!("push refused: {status} {}", response.text().await.unwrap_or_default());
            }
            self.retried.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(retry_after(&response).unwrap_or(RETRY_AFTER_DEFAULT)).await;
        }
    }
}

/// Parses the `Retry-After` header.
fn retry_after(response: &reqwest::Response) -> Option<Duration> {
    let seconds = response.headers().get("retry-after")?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds))
}

/// Requests a flush and waits until the object store stops growing, because Loki's flush returns immediately.
async fn flush(http: &reqwest::Client, url: &str, objects: Option<&Path>) -> Result<()> {
    http.post(format!("{url}/flush")).send().await.context("flushing")?.error_for_status().context("flushing")?;
    let Some(folder) = objects else { return Ok(()) };
    let mut before = server::stored(folder)?;
    loop {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let now = server::stored(folder)?;
        if now == before {
            return Ok(());
        }
        before = now;
    }
}
