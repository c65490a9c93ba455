//! `skald-bench senders`: many senders push at once, in four protocols, to a server that this command starts.
//!
//! Each sender has its own connection and stream, sends one batch a second, and never retries. The run passes if no
//! send fails, every line comes back, and the server's resident memory stays flat.

mod memory;
mod otlp;
mod protocol;

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use jiff::{SignedDuration, Timestamp};
use skald_bench_corpus::{self as corpus, Kind, Random};
use skald_testkit::{Client, load::now, s3::S3Server};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use crate::process::{Process, free_ports};
use protocol::{Connection, Protocol, Target};

#[derive(Args)]
pub(crate) struct Options {
    /// The all-in-one program; by default the one beside this program.
    #[arg(long)]
    skald: Option<PathBuf>,
    /// Senders, spread evenly over Loki's push, OTLP over gRPC, `_bulk` and syslog over TCP.
    #[arg(long, default_value_t = 200, value_parser = value_parser!(u32).range(1..=10_000))]
    senders: u32,
    /// Duration of the run.
    #[arg(long, default_value_t = 300, value_parser = value_parser!(u32).range(5..=86_400))]
    seconds: u32,
    /// Lines in the batch that each sender sends every second.
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u32).range(1..=10_000))]
    lines: u32,
}

/// Interval between the batches of a sender.
const BATCH_INTERVAL: Duration = Duration::from_secs(1);

/// A send that takes longer fails, as it does in Promtail and the OpenTelemetry SDKs.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// Time for the last lines to become visible. Syslog has no acknowledgement to wait for.
const COUNT_TIMEOUT: Duration = Duration::from_secs(30);

/// Interval between counts.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Totals of one or more senders.
#[derive(Default)]
struct Totals {
    senders: u64,
    lines: u64,
    errors: u64,
    first_error: Option<anyhow::Error>,
    slowest: Duration,
}

impl Totals {
    fn add(&mut self, other: Self) {
        self.senders += other.senders;
        self.lines += other.lines;
        self.errors += other.errors;
        self.first_error = self.first_error.take().or(other.first_error);
        self.slowest = self.slowest.max(other.slowest);
    }
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let store = S3Server::start(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await?;
    let [port] = free_ports()?;
    let syslog = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let listeners = ("syslog.listeners", format!("[{{listen_address: '{syslog}'}}]"));
    let mut process = Process::new(options.skald, &store.endpoint, &[listeners])?;
    process.start().await?;
    let target = Target { url: process.url.clone(), syslog };

    let mut connections = Vec::new();
    for (number, protocol) in (0..options.senders).zip(Protocol::ALL.into_iter().cycle()) {
        connections.push((number, protocol, Connection::open(protocol, &target, number).await?));
    }
    let (start, duration) = (Instant::now(), Duration::from_secs(options.seconds.into()));
    let mut tasks = Vec::new();
    for (number, protocol, connection) in connections {
        // Real senders do not tick in step.
        let first = start + BATCH_INTERVAL * number / options.senders;
        tasks.push((protocol, tokio::spawn(send(connection, number, options.lines, first, start + duration))));
    }
    let memory = memory::watch(process.id()?, duration).await?;
    let mut totals = Protocol::ALL.map(|_| Totals::default());
    for (protocol, task) in tasks {
        totals[protocol as usize].add(task.await.context("a sender ended early")?);
    }

    let client = Client::new(Vec::new(), vec![target.url], "fake")?;
    let mut faults = Vec::new();
    println!(
        "\n{:<16} {:>8} {:>11} {:>11} {:>7} {:>11}",
        "", "senders", "lines sent", "came back", "errors", "slowest ms"
    );
    for (protocol, totals) in Protocol::ALL.into_iter().zip(&totals) {
        let Totals { senders, lines, errors, slowest, .. } = *totals;
        let (name, back) = (protocol.name(), count(&client, protocol, start, lines).await?);
        println!("{name:<16} {senders:>8} {lines:>11} {back:>11} {errors:>7} {:>11}", slowest.as_millis());
        faults.extend(totals.first_error.iter().map(|error| format!("{name}: {errors} errors, such as: {error:#}")));
        faults.extend((back != lines).then(|| format!("{name}: {back} of {lines} lines came back")));
    }
    let planned = u64::from(options.senders) * u64::from(options.seconds) * u64::from(options.lines);
    println!("\nsent {} of {planned} planned lines", totals.iter().map(|totals| totals.lines).sum::<u64>());
    faults.extend(memory::growth(&memory).map(|mib| format!("resident memory grew by {mib:.0} MiB after the warm-up")));
    process.stop().await?;
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    println!("passed: no error, every line came back, and memory is flat");
    Ok(())
}

/// Runs sender `number` from `first` to `end`. A sender that falls behind skips batches.
async fn send(mut connection: Connection, number: u32, lines: u32, first: Instant, end: Instant) -> Totals {
    let mut totals = Totals { senders: 1, ..Totals::default() };
    let mut random = Random::new(number.into());
    // Consecutive senders differ in protocol, so this gives each protocol every kind of line.
    let kind = Kind::of_stream(u64::from(number) / Protocol::ALL.len() as u64);
    let mut ticks = interval_at(first, BATCH_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    while ticks.tick().await < end {
        let time = Timestamp::now();
        let line = |i: u32| {
            let mut text = String::new();
            corpus::line(&mut text, kind, time.as_second(), &mut random);
            (time + SignedDuration::from_micros(i.into()), text)
        };
        let batch = (0..lines).map(line).collect();
        let began = Instant::now();
        match timeout(SEND_TIMEOUT, connection.send(batch)).await.context("no response").and_then(|sent| sent) {
            Ok(()) => totals.lines += u64::from(lines),
            Err(error) => {
                totals.errors += 1;
                totals.first_error.get_or_insert(error);
            }
        }
        totals.slowest = totals.slowest.max(began.elapsed());
    }
    totals
}

/// Counts the stored lines of `protocol` since `start`, waiting a while for them to reach `sent`.
async fn count(client: &Client, protocol: Protocol, start: Instant, sent: u64) -> Result<u64> {
    let deadline = Instant::now() + COUNT_TIMEOUT;
    loop {
        let query = format!("sum(count_over_time({}[{}s]))", protocol.selector(), start.elapsed().as_secs() + 60);
        let count = client.instant(&query, now()).await? as u64;
        if count >= sent || Instant::now() >= deadline {
            return Ok(count);
        }
        sleep(POLL_INTERVAL).await;
    }
}
