//! Sends batches one at a time, with retries, and shows the progress.

use anyhow::ensure;
use indicatif::{ProgressBar, ProgressStyle};
use skald_files::Entry;
use skald_model::{ErrorCode, Labels};
use tokio::time::Instant;

use super::batch::{Batch, Batcher};
use crate::{
    client::ServerError,
    notes,
    pushing::{self, Expired, Outcome, TRIES_MAX},
    session::Session,
    table::{self, counted},
};

/// A push of one stream stops after this many requests with rejected lines, since later ones would probably be rejected
/// too. That of a folder goes on without further warnings, since its old files may be the only ones.
const REJECTED_MAX: u64 = 10;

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
    entries: u64,
    bytes: u64,
    requests: u64,
    rejected: u64,
    /// The rejected requests of which the server says that it stored no line.
    void: u64,
    expired: Expired,
}

pub(super) struct Pusher<'a> {
    session: &'a Session,
    batcher: Batcher,
    /// The time at which the waiting lines are sent, even if they fill no batch.
    pub(super) flush_at: Option<Instant>,
    /// The bytes of the files that are read, as they are stored.
    pub(super) read_bytes: u64,
    is_one_stream: bool,
    progress: ProgressBar,
    sent: Sent,
}

impl<'a> Pusher<'a> {
    pub(super) fn new(session: &'a Session, total: Option<u64>) -> Self {
        Self {
            session,
            batcher: Batcher::default(),
            flush_at: None,
            read_bytes: 0,
            is_one_stream: true,
            progress: progress(session, total),
            sent: Sent::default(),
        }
    }

    pub(super) fn begin_stream(&mut self, labels: &Labels, is_verbatim: bool) {
        self.batcher.begin_stream(labels);
        self.is_one_stream &= is_verbatim;
    }

    pub(super) async fn add(&mut self, entries: Vec<Entry>) -> anyhow::Result<()> {
        for entry in entries {
            if let Some(batch) = self.batcher.add(entry) {
                self.push(batch).await?;
                self.flush_at = None;
            }
        }
        Ok(())
    }

    pub(super) async fn flush(&mut self) -> anyhow::Result<()> {
        self.flush_at = None;
        match self.batcher.take() {
            Some(batch) => self.push(batch).await,
            None => Ok(()),
        }
    }

    async fn push(&mut self, batch: Batch) -> anyhow::Result<()> {
        let sending = pushing::send(&self.session.client, batch.snappy()?, TRIES_MAX, |text| self.print(text));
        let (outcome, expired_lines) = sending.await.map_err(|error| self.stopped_by(error))?;
        if let Some(warning) = self.sent.expired.add(expired_lines) {
            self.warn(warning);
        }
        match outcome {
            Outcome::Stored => {}
            Outcome::Rejected(error) => {
                self.sent.rejected += 1;
                let is_void = error.downcast_ref::<ServerError>().is_some_and(|it| it.code == ErrorCode::NothingStored);
                self.sent.void += u64::from(is_void);
                if self.sent.rejected <= REJECTED_MAX {
                    self.warn(&format!("lines were rejected: {error:#}"));
                }
                ensure!(
                    self.sent.rejected < REJECTED_MAX || !self.is_one_stream,
                    "stopping, because lines of {REJECTED_MAX} requests were rejected"
                );
            }
            Outcome::GivenUp(error, tries) => {
                let sent = counted(self.sent.lines, "line");
                return Err(error.context(format!("push failed after {tries} tries, with {sent} sent")));
            }
        }
        self.sent.lines += batch.lines;
        self.sent.entries += batch.entries();
        self.sent.bytes += batch.read_bytes;
        self.sent.requests += 1;
        self.progress.set_position(if self.progress.length().is_some() { self.read_bytes } else { self.sent.bytes });
        self.progress.set_message(counted(self.sent.lines, "line"));
        Ok(())
    }

    fn print(&self, text: &str) {
        self.progress.suspend(|| notes::print(text));
    }

    pub(super) fn warn(&self, text: &str) {
        self.print(&format!("warning: {text}"));
    }

    /// Prints `text`, unless the push is quiet.
    pub(super) fn note(&self, text: &str) {
        self.progress.suspend(|| self.session.notes.print(text));
    }

    /// Shows the progress of a run that sends nothing.
    pub(super) fn show_read_bytes(&self) {
        self.progress.set_position(self.read_bytes);
    }

    /// Returns true if queries will find none of the lines.
    pub(super) fn shows_nothing(&self) -> bool {
        self.was_all_refused() || (1..=self.sent.expired.count()).contains(&self.sent.entries)
    }

    fn was_all_refused(&self) -> bool {
        self.sent.requests > 0 && self.sent.void == self.sent.requests
    }

    pub(super) fn sent_lines(&self) -> u64 {
        self.sent.lines
    }

    pub(super) fn stopped_by(&self, error: anyhow::Error) -> anyhow::Error {
        error.context(format!("stopped after {}", counted(self.sent.lines, "line")))
    }

    /// Prints the summary. `files` is the number of those that got a stream of their own.
    pub(super) fn finish(self, files: u64) -> anyhow::Result<()> {
        self.progress.finish_and_clear();
        let Sent { lines, entries, bytes, requests, rejected, .. } = self.sent;
        ensure!(!self.was_all_refused(), "the server rejected all {}, and stored none", counted(lines, "line"));
        let requests = counted(requests, "request");
        let mut text = format!("sent {} ({})", counted(lines, "line"), table::bytes(bytes));
        text += &if files == 0 { format!(" in {requests}") } else { format!(" of {}", counted(files, "file")) };
        if entries < lines {
            text += &format!(", joined into {}", counted(entries, "entry"));
        }
        if let expired @ 1.. = self.sent.expired.count() {
            text += &format!(", of which retention hides {expired}");
        }
        self.session.notes.print(&text);
        ensure!(rejected == 0, "lines of {rejected} of {requests} were rejected");
        Ok(())
    }
}
