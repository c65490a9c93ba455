//! Sends each row to the client once, as fast as the client reads, and keeps the client's cursor.

use std::{collections::HashSet, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_limits::Limits;
use skald_logql::{Budget, LogExpr};
use skald_logql_engine::LogEntries;
use skald_model::{Rows, TenantId, Timestamp};
use tokio::{sync::mpsc, time::timeout};

use super::{
    TailHub,
    cursor::Cursor,
    deadline::in_time,
    lines::{Lines, line_hash, run_pipeline},
    memory::TailMemory,
    message::Encoder,
    missed::{Found, Search},
    pieces::Piece,
    request::{Resumption, TailParams},
    seen::Seen,
    span::RowSpan,
};
use crate::{cpu::Compute, error::Failure};

/// Bytes of rows that are evaluated and sorted together.
const BATCH_BYTES: usize = 4 << 20;

/// Rows and their lines are reserved together, so that tails with rows do not wait for one another.
const ROW_COPIES: usize = 2;

/// Number of rows remembered by their hashes. A push that is overtaken by more rows is taken for a copy.
const SEEN_ROWS: usize = 400_000;

/// Limit of that number while a gap keeps the tail from forgetting rows.
const SEEN_ROWS_MAX: usize = 4 * SEEN_ROWS;

/// While the process is short of memory, batches and remembered rows shrink by this factor.
const SHORTAGE_FACTOR: usize = 8;

/// Time after which a search goes ahead without a permit, since those before it may hang on the bucket.
const SEARCH_WAIT_MAX: Duration = Duration::from_secs(30);

/// The rows that the client is still to get.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outstanding {
    /// Covers all of them, including pushes that may be in flight.
    pub(super) span: RowSpan,
    /// Rows with lower arrival numbers have been handled, unless their push is in flight.
    pub(super) handled_below: u64,
}

/// The client's end of a session.
pub(super) struct Output<'a> {
    hub: &'a TailHub,
    tenant: TenantId,
    expr: Arc<LogExpr>,
    encoder: Encoder,
    messages: mpsc::Sender<String>,
    cursor: Cursor,
    /// Shared with the one job that runs for this tail.
    seen: Arc<Mutex<Seen>>,
    /// Hashes of the lines with which the tail began. Their rows are not in `seen`.
    replayed: Arc<HashSet<u64>>,
    /// The client may have rows up to this arrival number that are not in `seen`.
    inherited_arrival: u64,
    memory: TailMemory,
}

impl<'a> Output<'a> {
    pub(super) fn new(
        hub: &'a TailHub,
        tenant: TenantId,
        params: &TailParams,
        memory: TailMemory,
        messages: mpsc::Sender<String>,
    ) -> Self {
        let cursor = match params.resumption {
            Resumption::From(cursor) => cursor,
            Resumption::Unused | Resumption::New => {
                Cursor { from_arrival: 0, oldest_ns: params.start_ns, sent_arrival: 0 }
            }
        };
        Self {
            hub,
            tenant,
            expr: Arc::new(params.expr.clone()),
            encoder: Encoder {
                categorize: params.categorize,
                with_fields: params.with_fields,
                with_cursor: params.resumption != Resumption::Unused,
            },
            messages,
            cursor,
            seen: Arc::default(),
            replayed: Arc::default(),
            inherited_arrival: cursor.sent_arrival,
            memory,
        }
    }

    /// Sends the lines with which the tail begins.
    pub(super) async fn replay(&mut self, entries: LogEntries, after: Outstanding) -> Result<(), Failure> {
        let budget = self.hub.executor.budget(&self.tenant, &self.limits());
        budget.charge(entries.bytes())?;
        let job = self.hub.executor.compute(move |_, _| {
            let hashes: HashSet<u64> = entries.iter().map(line_hash).collect();
            Ok((Lines::in_time_order(entries, &HashSet::new()), hashes))
        });
        let (lines, hashes) = job.await?;
        self.replayed = Arc::new(hashes);
        self.inherited_arrival = lines.last_arrival();
        if let Some(oldest) = lines.iter().next() {
            // A client that is cut off within these lines resumes at their start.
            self.cursor.oldest_ns = oldest.timestamp().0;
        }
        self.send_lines(lines, budget, after).await
    }

    /// Sends the rows of `parts` that are new, in time order.
    pub(super) async fn show(&mut self, parts: Vec<Rows>, after: Outstanding) -> Result<(), Failure> {
        if parts.is_empty() {
            self.memory.release_to(self.hash_bytes());
            return self.send_cursor(after).await;
        }
        let expr = self.expr.clone();
        let seen = self.seen.clone();
        let replayed = self.replayed.clone();
        let now = Timestamp(self.hub.clock.now_ns());
        let limits = self.limits();
        let lookback = limits.max_query_lookback;
        let start = if lookback.is_zero() { Timestamp::MIN } else { now.earlier_by(lookback.duration()) };
        let budget = self.hub.executor.budget(&self.tenant, &limits);
        let row_bytes: usize = parts.iter().map(Rows::heap_bytes).sum();
        let keep = if self.memory.hold_optional(BATCH_BYTES) { SEEN_ROWS } else { SEEN_ROWS / SHORTAGE_FACTOR };
        self.require(ROW_COPIES * row_bytes).await?;
        let job = self.hub.executor.compute(move |_, _| {
            let mut seen = seen.lock();
            let fresh = parts.into_iter().map(|rows| seen.insert(rows)).collect();
            seen.shrink(keep, after.handled_below);
            if seen.hashes() > SEEN_ROWS_MAX {
                return Err(Failure::internal("lines may be missing: too many ingesters have failed for too long"));
            }
            drop(seen);
            let lines = Lines::in_time_order(run_pipeline(&expr, fresh, start, now, &budget)?, &replayed);
            budget.charge(lines.bytes())?;
            Ok((lines, budget))
        });
        let (lines, budget) = in_time(&limits, job).await?;
        self.send_lines(lines, budget, after).await
    }

    /// Returns whether the client has none of the rows of `piece`, so that their number is that of skipped lines.
    pub(super) fn lacks_all(&self, piece: &Piece) -> bool {
        piece.span.first_arrival > self.inherited_arrival
    }

    /// Reports `piece` as skipped. All rows that arrived before it must have been handled.
    pub(super) async fn skip(&mut self, piece: &Piece, after: Outstanding) -> Result<(), Failure> {
        self.hub.executor.metrics.tail_skipped.inc_by(piece.rows);
        self.seen.lock().insert_through(piece.span.last_arrival);
        self.move_cursor(after);
        self.send(self.encoder.skipped(piece.rows, &piece.examples, self.cursor)).await
    }

    /// Searches storage for the rows in `span` that have not been handled.
    pub(super) async fn search(&self, span: RowSpan) -> Result<Found, Failure> {
        let has_memory = self.memory.hold_optional(BATCH_BYTES);
        let bytes_max = if has_memory { BATCH_BYTES } else { BATCH_BYTES / SHORTAGE_FACTOR };
        self.require(ROW_COPIES * bytes_max).await?;
        let _permit = match has_memory {
            true => None,
            false => timeout(SEARCH_WAIT_MAX, self.hub.scarce_searches.acquire()).await.ok(),
        };
        let search = Search { expr: self.expr.clone(), seen: self.seen.clone(), span, bytes_max };
        search.run(&self.hub.executor, &self.tenant).await
    }

    /// Reserves memory for rows that wait to be sorted. Returns false if they must be sent at once.
    pub(super) fn may_buffer(&self, bytes: usize) -> bool {
        bytes <= BATCH_BYTES && self.memory.hold_optional(bytes)
    }

    fn limits(&self) -> Arc<Limits> {
        self.hub.executor.cluster.limits.for_tenant(&self.tenant)
    }

    fn hash_bytes(&self) -> usize {
        self.seen.lock().bytes() + self.replayed.capacity() * size_of::<u64>()
    }

    /// Reserves memory for the hashes and for `bytes` more.
    async fn require(&self, bytes: usize) -> Result<(), Failure> {
        self.memory.require(self.hash_bytes() + bytes).await.map_err(|shortage| Failure::busy(shortage.to_string()))
    }

    /// Sends `lines`, which count against `budget` until the tail has memory for them.
    async fn send_lines(&mut self, lines: Lines, budget: Budget, after: Outstanding) -> Result<(), Failure> {
        let line_bytes = lines.bytes();
        self.require(line_bytes).await?;
        drop(budget);
        self.cursor.sent_arrival = self.cursor.sent_arrival.max(lines.last_arrival());
        let mut rest = lines.iter();
        while rest.len() > 0 {
            let entries = self.encoder.take(&mut rest);
            if rest.len() == 0 {
                self.move_cursor(after);
            }
            let message = self.encoder.lines(&entries, self.cursor);
            drop(entries);
            self.require(line_bytes + message.len()).await?;
            self.send(message).await?;
        }
        self.send_cursor(after).await?;
        self.memory.release_to(self.hash_bytes());
        Ok(())
    }

    /// Tells a client that uses cursors of any progress.
    async fn send_cursor(&mut self, after: Outstanding) -> Result<(), Failure> {
        let before = self.cursor;
        self.move_cursor(after);
        if self.encoder.with_cursor && self.cursor != before {
            self.send(self.encoder.lines(&[], self.cursor)).await?;
        }
        Ok(())
    }

    fn move_cursor(&mut self, after: Outstanding) {
        // The cursor never moves back, because the client forgets the lines before it.
        let reached = after.span.first_arrival.max(self.seen.lock().floor());
        self.cursor.from_arrival = self.cursor.from_arrival.max(reached);
        // A cursor without an arrival number is bounded by its timestamp alone.
        if self.cursor.from_arrival > 0 {
            self.cursor.oldest_ns = after.span.oldest_ns;
        }
    }

    /// Waits until the connection has taken `message`, which then counts as its memory.
    async fn send(&self, message: String) -> Result<(), Failure> {
        self.messages.send(message).await.or(Err(Failure::Cancelled))?;
        self.messages.reserve_many(self.messages.max_capacity()).await.map(drop).or(Err(Failure::Cancelled))
    }
}
