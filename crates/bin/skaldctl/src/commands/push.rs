//! `push`: sends lines as one stream, in requests of about a megabyte.
//!
//! A thread reads the input while the command batches the lines. Requests are sent one at a time, which keeps the lines
//! in order. A retry has the same timestamps, so the server deduplicates it.

mod batch;
mod entries;
mod signals;
mod times;

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use indicatif::{ProgressBar, ProgressStyle};
use reqwest::{Response, StatusCode, header::RETRY_AFTER};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout_at},
};

use crate::{
    cli::PushArgs,
    client,
    input::{self, CodePage, Source, Stop},
    notes, retry, session,
    session::Session,
    table,
};
use batch::{Batch, Batcher};
use entries::{Entries, Entry, Joining};
use times::Times;

/// Maximum time that a line of a slow source waits for its batch to fill.
const LINGER: Duration = Duration::from_secs(1);
/// Capacity of the channel from the reader, in chunks of about 64 kB. It keeps both sides busy and takes at most a few
/// megabytes.
const CHUNKS_MAX: usize = 16;
/// Attempts per request. With the backoff they take about two minutes, which is longer than a server's restart.
const TRIES_MAX: u32 = 10;
/// The push stops after this many requests with rejected lines, since later ones would probably be rejected too.
const REJECTED_MAX: u64 = 10;

/// Runs `push`.
///
/// # Errors
/// If a file cannot be read, or the server rejects lines or stays unreachable or busy for too long.
pub(crate) async fn run(session: &Session, args: &PushArgs) -> anyhow::Result<()> {
    let stop = Stop::default();
    signals::run(send(session, args, stop.clone()), &stop).await
}

async fn send(session: &Session, args: &PushArgs, stop: Stop) -> anyhow::Result<()> {
    // Check all files first, so that a typo does not leave a partial push.
    let (sources, total) = input::sources(&args.files)?;
    let batcher = Batcher::new(&args.labels);
    let mut pusher =
        Pusher { session, batcher, flush_at: None, progress: progress(session, total), sent: Sent::default() };
    let mut entries = entries(session, args);
    let (progress, notes) = (pusher.progress.clone(), session.notes);
    let mut chunks =
        read_in_background(stop, sources, args.encoding, move |text| progress.suspend(|| notes.print(text)));
    let mut last_read = Instant::now();
    let failure = loop {
        let next = match pusher.flush_at {
            Some(at) => timeout_at(at, chunks.recv()).await,
            None => Ok(chunks.recv().await),
        };
        match next {
            Ok(None) => break None,
            Ok(Some(Err(error))) => break Some(error),
            Ok(Some(Ok(chunk))) => {
                let was_intact = entries.first_garbled.is_none();
                chunk.iter().try_for_each(|line| entries.add(line, session::now()))?;
                if let Some(number) = entries.first_garbled.filter(|_| was_intact) {
                    pusher.warn_of_encoding(number, args.encoding);
                }
                if chunk.last().is_some_and(|line| !line.ends_with(b"\n") && line.trim_ascii().contains(&b'\r')) {
                    pusher.print(
                        r"warning: lines that end with CR alone are sent as one; convert them with tr '\r' '\n'",
                    );
                }
                pusher.add(entries.take_complete()).await?;
                last_read = Instant::now();
                pusher.flush_at.get_or_insert(last_read + LINGER);
            }
            // A stack trace may still be arriving.
            Err(_elapsed) if last_read.elapsed() < LINGER => {
                pusher.flush().await?;
                pusher.flush_at = Some(last_read + LINGER);
            }
            Err(_elapsed) => {
                pusher.add(entries.take_all()).await?;
                pusher.flush().await?;
            }
        }
    };
    pusher.add(entries.take_all()).await?;
    pusher.flush().await?;
    if let Some(error) = failure {
        let sent = pusher.sent.lines;
        return Err(if sent == 0 { error } else { error.context(format!("stopped after {sent} lines")) });
    }
    entries.check_times()?;
    if entries.undated > 0 {
        pusher.print(&format!("warning: {} lines state no time, and got that of a neighbour", entries.undated));
    }
    pusher.finish()
}

fn entries(session: &Session, args: &PushArgs) -> Entries {
    let format = args.time_format.as_deref();
    let field = args.time_field.as_deref();
    let has_times = args.parse_time || format.is_some() || field.is_some();
    let times = has_times.then(|| Times::new(format, field, session.zone.clone(), jiff::Timestamp::now()));
    let joining = match &args.firstline {
        Some(regex) => Joining::AllBut(regex.clone()),
        None if args.multiline => Joining::traces(),
        None => Joining::Nothing,
    };
    Entries::new(times, joining, args.encoding.is_some())
}

fn read_in_background(
    stop: Stop,
    sources: Vec<Source>,
    code_page: Option<CodePage>,
    note: impl Fn(&str) + Send + 'static,
) -> mpsc::Receiver<anyhow::Result<input::Chunk>> {
    let (sender, chunks) = mpsc::channel(CHUNKS_MAX);
    // A plain thread, because the runtime would wait at exit for a read of stdin that never returns.
    std::thread::spawn(move || {
        input::read_until(&stop, sources, code_page, note, |chunk| sender.blocking_send(chunk).is_ok())
    });
    chunks
}

fn progress(session: &Session, total: Option<u64>) -> ProgressBar {
    if session.notes.quiet {
        return ProgressBar::hidden();
    }
    // The bar is drawn on stderr, and only on a terminal.
    let template = match total {
        Some(_) => {
            "{bar:30} {percent:>3}%  {decimal_bytes} of {decimal_total_bytes}  {decimal_bytes_per_sec}  {eta} left  {msg}"
        }
        None => "{spinner} {decimal_bytes}  {decimal_bytes_per_sec}  {elapsed}  {msg}",
    };
    let style = ProgressStyle::with_template(template).expect("a constant template");
    let bar = match total {
        Some(bytes) => ProgressBar::new(bytes),
        None => ProgressBar::new_spinner(),
    };
    bar.with_style(style)
}

#[derive(Default)]
struct Sent {
    lines: u64,
    bytes: u64,
    requests: u64,
    rejected: u64,
}

struct Pusher<'a> {
    session: &'a Session,
    batcher: Batcher,
    /// The time at which the waiting lines are sent, even if they fill no batch.
    flush_at: Option<Instant>,
    progress: ProgressBar,
    sent: Sent,
}

/// Outcome of one attempt.
enum Outcome {
    Stored,
    /// Some lines were rejected and the others stored.
    Rejected(anyhow::Error),
    /// A transient failure, with the server's `Retry-After` if any.
    Busy(anyhow::Error, Option<Duration>),
}

impl Pusher<'_> {
    async fn add(&mut self, entries: Vec<Entry>) -> anyhow::Result<()> {
        for entry in entries {
            if let Some(batch) = self.batcher.add(entry) {
                self.push(batch).await?;
                self.flush_at = None;
            }
        }
        Ok(())
    }

    async fn flush(&mut self) -> anyhow::Result<()> {
        self.flush_at = None;
        match self.batcher.take() {
            Some(batch) => self.push(batch).await,
            None => Ok(()),
        }
    }

    fn warn_of_encoding(&self, line: u64, code_page: Option<CodePage>) {
        let name = code_page.map_or("UTF-8", |code_page| code_page.name());
        self.print(&format!(
            "warning: line {line} is not {name}, and its invalid bytes are sent as U+FFFD, like any later ones; name the encoding with --encoding, such as windows-1252 or gbk"
        ));
    }

    async fn push(&mut self, batch: Batch) -> anyhow::Result<()> {
        let body = batch.snappy().context("cannot compress a request")?;
        let (mut tries, mut backoff) = (0, retry::backoff());
        loop {
            match self.attempt(body.clone()).await? {
                Outcome::Stored => break,
                Outcome::Rejected(error) => {
                    self.sent.rejected += 1;
                    self.print(&format!("warning: lines were refused: {error:#}"));
                    ensure!(self.sent.rejected < REJECTED_MAX, "lines of {REJECTED_MAX} requests were refused");
                    break;
                }
                Outcome::Busy(error, retry_after) => {
                    tries += 1;
                    if tries >= TRIES_MAX {
                        let sent = self.sent.lines;
                        return Err(error.context(format!("given up after {tries} tries and {sent} lines sent")));
                    }
                    let delay = retry::next_delay(&mut backoff, retry_after);
                    self.print(&format!("{error:#}; trying again in {:.1} s", delay.as_secs_f64()));
                    sleep(delay).await;
                }
            }
        }
        self.sent.lines += batch.lines();
        self.sent.bytes += batch.read_bytes;
        self.sent.requests += 1;
        self.progress.inc(batch.read_bytes);
        self.progress.set_message(format!("{} lines", self.sent.lines));
        Ok(())
    }

    /// Sends `body` once.
    ///
    /// # Errors
    /// If a retry cannot fix the failure, such as the server's error or a refused certificate.
    async fn attempt(&self, body: bytes::Bytes) -> anyhow::Result<Outcome> {
        let response = match self.session.client.push(body).await {
            Ok(response) => response,
            Err(error) if client::is_permanent(&error) => {
                return Err(error.context(format!("stopped after {} lines", self.sent.lines)));
            }
            Err(error) => return Ok(Outcome::Busy(error, None)),
        };
        let status = response.status();
        let retry_after = retry_after(&response);
        match client::error_for_status(response).await {
            Ok(_) => Ok(Outcome::Stored),
            Err(error) if status == StatusCode::BAD_REQUEST => Ok(Outcome::Rejected(error)),
            Err(error) if status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() => {
                Ok(Outcome::Busy(error, retry_after))
            }
            Err(error) => Err(error.context(format!("stopped after {} lines", self.sent.lines))),
        }
    }

    fn print(&self, text: &str) {
        self.progress.suspend(|| notes::print(text));
    }

    fn finish(self) -> anyhow::Result<()> {
        self.progress.finish_and_clear();
        let Sent { lines, bytes, requests, rejected } = self.sent;
        self.session.notes.print(&format!("sent {lines} lines ({}) in {requests} requests", table::bytes(bytes)));
        match rejected {
            0 => Ok(()),
            _ => Err(anyhow!("lines of {rejected} of {requests} requests were refused")),
        }
    }
}

/// The `Retry-After` header, in seconds. Servers of this API do not use its date form.
fn retry_after(response: &Response) -> Option<Duration> {
    response.headers().get(RETRY_AFTER)?.to_str().ok()?.parse().ok().map(Duration::from_secs)
}
