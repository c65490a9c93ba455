//! One tail: its first lines, then live rows, and a catch-up after each gap in them.

mod catch_up;

use std::{collections::VecDeque, time::Duration};

use skald_model::{Rows, TenantId, Timestamp};
use tokio::{
    sync::mpsc,
    time::{Instant, MissedTickBehavior, interval},
};

use super::{
    TailHub,
    cursor::Lookback,
    feed::{Feed, Update},
    hidden::Hidden,
    memory::TailMemory,
    output::{Output, Outstanding},
    replay,
    request::{Resumption, TailParams},
    span::{RowSpan, arrival_at},
};
use crate::error::Failure;
use catch_up::Gap;

/// Interval between looks at the ring, and between attempts to reach an ingester.
const REFRESH_PERIOD: Duration = Duration::from_secs(1);

/// Rows that arrive within one period are sorted before they are sent, because adjacent rows from different ingesters
/// arrive moments apart.
const RELEASE_PERIOD: Duration = Duration::from_millis(200);

/// A tail waits for its quorum for half the heartbeat timeout, but at least for as long as a quick restart takes.
const QUORUM_WAIT_MIN: Duration = Duration::from_secs(12);

/// State of one tail.
pub(super) struct Session<'a> {
    hub: &'a TailHub,
    tenant: TenantId,
    params: TailParams,
    feed: Feed,
    /// Number of consecutive refreshes without a quorum. Time would also count the waits for a slow client.
    refreshes_without_quorum: u32,
    lookback: Lookback,
    hidden: Hidden,
    buffered: VecDeque<Buffered>,
    buffered_bytes: usize,
    gap: Option<Gap>,
    output: Output<'a>,
}

/// Live rows that wait to be sorted with later ones.
struct Buffered {
    due: Instant,
    span: RowSpan,
    rows: Rows,
}

impl<'a> Session<'a> {
    /// Creates a session that sends the rows of the newly opened `feed` as `messages`.
    pub(super) fn new(
        hub: &'a TailHub,
        tenant: TenantId,
        params: TailParams,
        feed: Feed,
        memory: TailMemory,
        messages: mpsc::Sender<String>,
    ) -> Self {
        let begin = match params.resumption {
            Resumption::From(cursor) if cursor.from_arrival > 0 => cursor.from_arrival,
            _ => arrival_at(feed.complete_ns()),
        };
        Self {
            hub,
            output: Output::new(hub, tenant.clone(), &params, memory, messages),
            tenant,
            params,
            feed,
            refreshes_without_quorum: 0,
            lookback: Lookback::new(begin),
            hidden: Hidden::new(),
            buffered: VecDeque::new(),
            buffered_bytes: 0,
            gap: None,
        }
    }

    /// Runs until it fails or has lost its quorum. While it waits for the client, the links keep or drop new rows.
    pub(super) async fn run(mut self) -> Result<(), Failure> {
        self.begin().await?;
        let mut releases = interval(RELEASE_PERIOD);
        releases.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut refreshes = interval(REFRESH_PERIOD);
        refreshes.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let quorum_wait = (self.hub.executor.cluster.ring.heartbeat_timeout / 2).max(QUORUM_WAIT_MIN);
        while REFRESH_PERIOD * self.refreshes_without_quorum < quorum_wait {
            // All branches are cancel safe.
            tokio::select! {
                Some(update) = self.feed.next() => self.receive(update).await?,
                _ = releases.tick() => self.tick().await?,
                _ = refreshes.tick() => self.refresh(),
            }
        }
        self.release(self.buffered.len()).await
    }

    async fn begin(&mut self) -> Result<(), Failure> {
        if let Resumption::From(cursor) = self.params.resumption {
            let span = RowSpan::onwards(cursor.from_arrival, cursor.oldest_ns, self.hub.clock.now_ns());
            self.add_gap(span, self.feed.complete_ns());
            return Ok(());
        }
        let entries = replay::stored(self.hub, &self.tenant, &self.params).await?;
        self.output.replay(entries, self.outstanding()).await
    }

    async fn receive(&mut self, update: Update) -> Result<(), Failure> {
        let now_ns = self.hub.clock.now_ns();
        match update {
            Update::Interrupted { since_ns } => self.add_gap(self.lookback.since(since_ns, now_ns), since_ns),
            Update::Rows { rows, dropped } => {
                if let Some(span) = dropped {
                    // The queues of all ingesters may hold older rows, and reports of further dropped ones.
                    self.add_gap(span, now_ns);
                }
                self.buffer(*rows, now_ns)?;
            }
        }
        if !self.output.may_buffer(self.buffered_bytes) {
            self.release(self.buffered.len()).await?;
        }
        Ok(())
    }

    fn buffer(&mut self, rows: Rows, now_ns: i64) -> Result<(), Failure> {
        let Some(span) = RowSpan::of_rows(&rows) else { return Ok(()) };
        self.lookback.observe(&rows);
        if self.gap.as_mut().is_some_and(|gap| gap.absorb(span)) {
            return Ok(());
        }
        if !self.hidden.shows(&self.hub.executor, &self.tenant, &rows, Timestamp(now_ns))? {
            self.add_gap(span, now_ns);
            return Ok(());
        }
        self.buffered_bytes += rows.heap_bytes();
        let due = Instant::now() + Duration::from_secs(self.params.delay_secs);
        self.buffered.push_back(Buffered { due, span, rows });
        Ok(())
    }

    async fn tick(&mut self) -> Result<(), Failure> {
        if let Some(update) = self.feed.advance() {
            self.receive(update).await?;
        }
        if self.gap.as_ref().is_some_and(|gap| gap.is_due(self.feed.complete_ns())) {
            self.release(self.buffered.len()).await?;
            return self.catch_up().await;
        }
        let now = Instant::now();
        self.release(self.buffered.partition_point(|part| part.due <= now)).await
    }

    /// Sends the first `count` buffered parts.
    async fn release(&mut self, count: usize) -> Result<(), Failure> {
        let parts: Vec<Rows> = self.buffered.drain(..count).map(|part| part.rows).collect();
        self.buffered_bytes -= parts.iter().map(Rows::heap_bytes).sum::<usize>();
        self.output.show(parts, self.outstanding()).await
    }

    fn refresh(&mut self) {
        self.refreshes_without_quorum =
            if self.feed.check_quorum().is_ok() { 0 } else { self.refreshes_without_quorum + 1 };
        self.feed.refresh();
    }

    fn outstanding(&self) -> Outstanding {
        self.outstanding_with(self.gap.as_ref().map(Gap::span))
    }

    /// Returns the rows that the client is still to get: the `missed` ones, buffered ones and those not yet heard of.
    fn outstanding_with(&self, missed: Option<RowSpan>) -> Outstanding {
        let complete_ns = self.feed.complete_ns();
        let mut span = self.lookback.since(complete_ns, self.hub.clock.now_ns());
        let mut handled_below = arrival_at(complete_ns);
        for known in self.buffered.iter().map(|part| part.span).chain(missed) {
            span = span.union(known);
            handled_below = handled_below.min(known.first_arrival);
        }
        Outstanding { span, handled_below }
    }
}
