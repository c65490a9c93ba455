//! The report of an import on stdout: a row for each tenant and day as soon as it is finished, then a summary.

use std::{collections::BTreeSet, io, time::Duration};

use anstyle::Style;
use indicatif::HumanDuration;
use jiff::{Span, civil::Date};
use serde_json::{Value, json};
use skald_import::{Amount, ChunkCounts, DayReport, LineCounts, Requests};
use skald_loki_bucket::DAY_MS;
use skald_model::{TenantId, TimeRange, Timestamp};

use crate::{error::mark_closed_output, printout::Printout, session::Session, table, values::Mode};

/// Assumptions of a dry run: uncompressed bytes per second, small chunks per second from an object store, and the
/// compression of segments.
const BYTES_PER_SECOND: u64 = 60_000_000;
const CHUNKS_PER_SECOND: u64 = 1000;
const COMPRESSION_RATIO: u64 = 5;

/// Writes of one commit: the object, the root and the journal record.
const WRITES_PER_COMMIT: u64 = 3;

/// List prices of S3 Standard in dollars, for a read and for a write or listing.
const READ_PRICE: f64 = 0.0004 / 1000.0;
const WRITE_PRICE: f64 = 0.005 / 1000.0;

/// Tenants that a message names. The others are counted.
const TENANTS_NAMED_MAX: usize = 10;

/// A tenant's day that Loki's index lists.
pub(super) struct ListedDay {
    pub(super) tenant: TenantId,
    pub(super) day: i64,
    pub(super) times: TimeRange,
    /// Its uncompressed size according to the index.
    pub(super) bytes: u64,
}

pub(super) struct Report {
    mode: Mode,
    dry_run: bool,
    heading: Style,
    days: Vec<ListedDay>,
    /// Sums of the index, the chunks and Skald.
    totals: [Amount; 3],
    chunks: ChunkCounts,
    lines: LineCounts,
    /// Tenants with lines that Loki keeps and Skald's retention does not.
    shortened: BTreeSet<TenantId>,
    /// Number of missing or damaged objects.
    pub(super) damaged: u64,
    /// The first failure of stdout. The import continues without its report.
    output: io::Result<()>,
}

impl Report {
    pub(super) fn new(session: &Session, dry_run: bool) -> Self {
        let (mode, heading) = (session.mode, session.palette.heading());
        let (days, totals, chunks, lines, shortened) = Default::default();
        Self { mode, dry_run, heading, days, totals, chunks, lines, shortened, damaged: 0, output: Ok(()) }
    }

    pub(super) fn add(&mut self, report: &DayReport) {
        let amounts = [report.index, report.chunks, report.skald];
        let mut text = text_row(&date(report.day), &amounts, report.tenant.as_str());
        if self.days.is_empty() {
            let (style, columns) = (self.heading, format!("{:>9} {:>12} {:>9}", "STREAMS", "LINES", "BYTES"));
            let places = format!("{:10}{:>34}{:>34}{:>34}", "", "in Loki's index", "in Loki's chunks", "in Skald");
            text = format!("{places}\n{style}{:10}  {columns}  {columns}  {columns}  TENANT{style:#}\n{text}", "DAY");
        }
        self.print(json_row(report), &text);
        self.totals.iter_mut().zip(amounts).for_each(|(total, amount)| *total += amount);
        self.chunks += report.chunk_counts;
        self.lines += report.line_counts;
        if report.chunk_counts.past_skald_retention > 0 || report.line_counts.past_skald_retention > 0 {
            self.shortened.insert(report.tenant.clone());
        }
        let times = [report.day, report.day + 1].map(|day| Timestamp::from_millis(day * DAY_MS)).into();
        self.days.push(ListedDay { tenant: report.tenant.clone(), day: report.day, times, bytes: report.index.bytes });
    }

    /// Prints the summary. Returns the days, and the reasons why the import is incomplete.
    pub(super) fn finish(
        &mut self,
        requests: &Requests,
        commit_bytes: u64,
    ) -> io::Result<(Vec<ListedDay>, Vec<String>)> {
        let text = if self.days.is_empty() {
            "Loki's index lists no stream of the requested tenants, time and selector.".to_owned()
        } else {
            let work = if self.dry_run { self.forecast(requests, commit_bytes) } else { self.outcome(requests) };
            let ChunkCounts { imported_before, expired, past_skald_retention, out_of_range, .. } = self.chunks;
            format!(
                "{}\n\n{work}\nChunks skipped, counted by day: {imported_before} imported earlier, {expired} past \
                 Loki's retention, {past_skald_retention} past Skald's retention only, {out_of_range} outside the \
                 time range. Damaged objects: {}.",
                text_row("total", &self.totals, ""),
                self.damaged
            )
        };
        let Requests { lists, index_reads, chunk_reads, bytes } = requests;
        let requests = json!({"lists": lists, "index_reads": index_reads, "chunk_reads": chunk_reads, "bytes": bytes});
        self.print(json!({"requests": requests, "damaged_objects": self.damaged}), &text);
        let (days, failures) = (std::mem::take(&mut self.days), self.failures());
        match std::mem::replace(&mut self.output, Ok(())) {
            // A closed pipe would turn the exit status into success.
            Err(error) if failures.is_empty() => Err(mark_closed_output(error)),
            _ => Ok((days, failures)),
        }
    }

    fn failures(&self) -> Vec<String> {
        let mut failures = Vec::new();
        if !self.shortened.is_empty() {
            let mut names: Vec<String> =
                self.shortened.iter().take(TENANTS_NAMED_MAX).map(ToString::to_string).collect();
            if self.shortened.len() > TENANTS_NAMED_MAX {
                names.push(format!("and {} more", self.shortened.len() - TENANTS_NAMED_MAX));
            }
            // The count of chunks lacks those of which only the metadata of the lines can tell.
            let amount = match (self.chunks.past_skald_retention, self.lines.past_skald_retention) {
                (chunks, 0) => format!("in {chunks} chunks"),
                (0, lines) => format!("{lines} of them"),
                (chunks, lines) => format!("in {chunks} chunks or more, and hides {lines} of the lines read"),
            };
            failures.push(format!(
                "Skald's retention leaves out lines that Loki still serves, {amount} (tenants: {}). Raise Skald's \
                 retention and import again with --recheck, or exclude those lines with --from, --tenants or --selector",
                names.join(", ")
            ));
        }
        if self.damaged > 0 {
            failures.push(format!("{} of Loki's objects are missing or damaged, and were skipped", self.damaged));
        }
        failures
    }

    fn outcome(&self, requests: &Requests) -> String {
        let LineCounts { written, duplicates, present, deleted, deleted_by_one_version, .. } = self.lines;
        let disputed = match deleted_by_one_version {
            0 => String::new(),
            lines => format!(
                "\nYour Loki may still show {lines} of the deleted lines, because Loki 3.7 and 4.0 read their requests \
                 differently."
            ),
        };
        let Requests { lists, index_reads, chunk_reads, bytes } = *requests;
        format!(
            "Lines imported: {written}. Lines skipped: {duplicates} duplicates of replicas, {present} already in \
             Skald, {deleted} deleted by request.{disputed}\nRequests to Loki's bucket: {chunk_reads} chunks, \
             {index_reads} index files, {lists} listings; {} read.",
            table::bytes(bytes)
        )
    }

    fn forecast(&self, requests: &Requests, commit_bytes: u64) -> String {
        let ChunkCounts { pending, pending_bytes, .. } = self.chunks;
        let days = if pending == 0 { 0 } else { self.days.chunk_by(|a, b| a.day == b.day).count() as u64 };
        let writes = (pending_bytes / COMPRESSION_RATIO / commit_bytes + days) * WRITES_PER_COMMIT;
        let reads = pending + requests.index_reads;
        let dollars = reads as f64 * READ_PRICE + (writes + requests.lists) as f64 * WRITE_PRICE;
        let seconds = (pending_bytes / BYTES_PER_SECOND).max(pending / CHUNKS_PER_SECOND);
        format!(
            "Dry run: nothing was written. To import: {pending} chunks with about {} of lines, replicas included.\n\
             Time: about {} for one process.\nRequests: {reads} reads and {} listings of Loki's bucket, about {writes} \
             writes to Skald's; ${dollars:.2} at S3's list prices, without data transfer.",
            table::bytes(pending_bytes),
            HumanDuration(Duration::from_secs(seconds.max(1))),
            requests.lists
        )
    }

    fn print(&mut self, record: Value, text: &str) {
        if self.output.is_ok() {
            self.output = Printout::new(self.mode, [record], format!("{text}\n")).write();
        }
    }
}

fn text_row(day: &str, amounts: &[Amount; 3], tenant: &str) -> String {
    let cells =
        amounts.map(|Amount { streams, lines, bytes }| format!("{streams:>9} {lines:>12} {:>9}", table::bytes(bytes)));
    format!("{day:10}  {}  {tenant}", cells.join("  ")).trim_end().to_owned()
}

fn json_row(report: &DayReport) -> Value {
    let amount = |Amount { streams, lines, bytes }| json!({"streams": streams, "lines": lines, "bytes": bytes});
    let ChunkCounts { pending, pending_bytes, imported_before, expired, past_skald_retention, out_of_range } =
        report.chunk_counts;
    let LineCounts { written, duplicates, present, deleted, deleted_by_one_version, past_skald_retention: hidden } =
        report.line_counts;
    json!({
        "day": date(report.day),
        "tenant": report.tenant.as_str(),
        "index": amount(report.index),
        "chunks": amount(report.chunks),
        "skald": amount(report.skald),
        "chunk_counts": {
            "pending": pending, "pending_bytes": pending_bytes, "imported_before": imported_before,
            "expired": expired, "past_skald_retention": past_skald_retention, "out_of_range": out_of_range,
        },
        "line_counts": {
            "written": written, "duplicates": duplicates, "present": present, "deleted": deleted,
            "deleted_by_one_version": deleted_by_one_version, "past_skald_retention": hidden,
        },
    })
}

/// Formats a day that is counted from 1970.
pub(super) fn date(day: i64) -> String {
    Date::constant(1970, 1, 1).saturating_add(Span::new().days(day)).to_string()
}
