//! Fills a gap in the live rows from storage, piece by piece, and skips the pieces that have waited too long.

use std::time::Duration;

use skald_runtime::Backoff;
use tokio::time::Instant;

use super::Session;
use crate::{
    error::Failure,
    tail::{
        missed::Found,
        pieces::Piece,
        replay::is_transient,
        span::{RowSpan, arrival_at},
    },
};

/// Pieces that arrived longer ago are skipped, so that a slow client gets back to the present.
const LAG_NS_MAX: i64 = 120_000_000_000;

/// Time for which a new gap holds back live rows, to keep lines in order.
const HOLD_BACK: Duration = Duration::from_secs(5);

/// Time for which a failing catch-up is retried while live rows go on. After it, the tail ends with the reason.
const RETRY_TIMEOUT: Duration = Duration::from_mins(2);
const RETRY_DELAY_MIN: Duration = Duration::from_millis(500);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(4);

/// Rows that the feed has missed.
pub(super) struct Gap {
    span: RowSpan,
    /// The catch-up waits until the feed is complete up to this time.
    after_ns: i64,
    noticed: Instant,
    failing_since: Option<Instant>,
    retry_at: Instant,
    backoff: Backoff,
}

impl Gap {
    pub(super) fn span(&self) -> RowSpan {
        self.span
    }

    /// Leaves the live rows in `span` to the catch-up, if that is imminent. Returns whether it is.
    pub(super) fn absorb(&mut self, span: RowSpan) -> bool {
        let is_imminent = self.failing_since.is_none() && self.noticed.elapsed() < HOLD_BACK;
        if is_imminent {
            self.span = self.span.union(span);
        }
        is_imminent
    }

    pub(super) fn is_due(&self, complete_ns: i64) -> bool {
        // Without a quorum the feed stays incomplete. The catch-up then fails, which tells the client of the gap.
        let has_waited = complete_ns >= self.after_ns || self.noticed.elapsed() > RETRY_TIMEOUT;
        has_waited && Instant::now() >= self.retry_at
    }

    /// Schedules another attempt, or returns the reason for which the tail ends.
    fn retry(&mut self, failure: &Failure) -> Result<(), Failure> {
        let failing_since = *self.failing_since.get_or_insert_with(Instant::now);
        if !is_transient(failure) || failing_since.elapsed() > RETRY_TIMEOUT {
            return Err(Failure::internal(format!("lines may be missing: {failure}")));
        }
        self.retry_at = Instant::now() + self.backoff.next_delay();
        Ok(())
    }
}

impl Session<'_> {
    /// Notes missed rows, to be read once the feed is complete up to `after_ns`.
    pub(super) fn add_gap(&mut self, span: RowSpan, after_ns: i64) {
        let gap = self.gap.get_or_insert_with(|| Gap {
            span,
            after_ns,
            noticed: Instant::now(),
            failing_since: None,
            retry_at: Instant::now(),
            backoff: Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX),
        });
        gap.span = gap.span.union(span);
    }

    /// Sends or skips the rows of the gap. No live row is handled meanwhile, so the counts of pieces stay exact.
    pub(super) async fn catch_up(&mut self) -> Result<(), Failure> {
        let Some(mut gap) = self.gap.take() else { return Ok(()) };
        self.hub.executor.metrics.tail_catch_ups.inc();
        let mut span = gap.span;
        // The pieces after `span`, with the next one last.
        let mut pieces: Vec<Piece> = Vec::new();
        loop {
            match self.output.search(span).await {
                Ok(Found::Pieces(smaller)) => pieces.extend(smaller.into_iter().rev()),
                Ok(Found::Rows(parts)) => {
                    gap.failing_since = None;
                    parts.iter().for_each(|rows| self.lookback.observe(rows));
                    self.output.show(parts, self.outstanding_with(span_of(&pieces))).await?;
                }
                Err(failure) => {
                    gap.span = span_of(&pieces).map_or(span, |rest| rest.union(span));
                    return self.gap.insert(gap).retry(&failure);
                }
            }
            // The newest piece is always sent.
            while pieces.len() > 1
                && let Some(piece) = pieces.pop_if(|piece| self.should_skip(piece))
            {
                self.output.skip(&piece, self.outstanding_with(span_of(&pieces))).await?;
            }
            let Some(next) = pieces.pop() else { return Ok(()) };
            span = next.span;
        }
    }

    fn should_skip(&self, piece: &Piece) -> bool {
        // Beyond the complete time there may be missed rows outside of the gap, which no piece counts.
        let before_ns = self.feed.complete_ns().min(self.hub.clock.now_ns() - LAG_NS_MAX);
        piece.span.last_arrival < arrival_at(before_ns) && self.output.lacks_all(piece)
    }
}

fn span_of(pieces: &[Piece]) -> Option<RowSpan> {
    pieces.iter().map(|piece| piece.span).reduce(RowSpan::union)
}
