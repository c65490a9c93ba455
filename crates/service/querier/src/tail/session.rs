//! One tail from its upgrade to its end.

use std::{
    collections::HashSet,
    time::{Duration, Instant},
};

use axum::extract::ws::{Message, WebSocket};
use futures::{
    SinkExt, StreamExt,
    stream::{SplitSink, SplitStream},
};
use skald_logql::demoted;
use skald_memory::Share;
use skald_model::{Rows, TenantId, Timestamp};
use skald_server::TailEnd;
use tokio::{sync::mpsc, time::interval};

use super::{
    CLOSE_TIMEOUT, TailHub,
    feed::{Connectivity, Dropped, Feed, TailUpdate},
    lines::{in_time_order, line_hash, run_pipeline},
    outbox::{DROPPED_MAX, Outbox, Seen},
    replay,
    request::TailParams,
};
use crate::{cpu::Compute, error::Failure};

/// Pings keep proxies from closing a quiet tail.
const PING_PERIOD: Duration = Duration::from_secs(1);

/// Interval between refreshes of the set of ingesters.
const REFRESH_PERIOD: Duration = Duration::from_secs(5);

/// Rows that arrive within one period are sorted before they are sent, because duplicates and adjacent rows from
/// different ingesters arrive moments apart.
const RELEASE_PERIOD: Duration = Duration::from_millis(200);

/// Time that a tail waits while no ingester is connected. It outlasts their absence in a rollout.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// Time to wait for another replica to send a row that one has dropped.
const DROPPED_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum number of buffered rows from all ingesters. Beyond it they are released early.
const BUFFERED_ROWS_MAX: usize = 50_000;

/// Maximum bytes of buffered rows.
const BUFFERED_BYTES_MAX: u64 = 4 << 20;

/// Number of encoded messages queued for the client. Other lines wait in the outbox, where they are smaller and can be
/// dropped.
const MESSAGES_AHEAD: usize = 2;

/// State of one tail.
pub(super) struct Session<'a> {
    hub: &'a TailHub,
    tenant: TenantId,
    params: TailParams,
    categorize: bool,
    feed: Feed,
    /// Start of the current period without any connected ingester.
    disconnected_since: Option<Instant>,
    outbox: Outbox,
    seen: Seen,
    /// Rows with their release time.
    buffered: Vec<(Instant, Rows)>,
    /// Rows that an ingester has dropped, with the time at which to report them. At most [`DROPPED_MAX`].
    dropped: Vec<(Instant, Dropped)>,
    /// Hashes of the replayed lines, to suppress them if they also arrive live.
    replayed: HashSet<u64>,
    /// The session's share of the process's memory.
    memory: Share,
}

impl<'a> Session<'a> {
    /// Creates a session for the rows of `feed`.
    pub(super) fn new(hub: &'a TailHub, tenant: TenantId, params: TailParams, categorize: bool, feed: Feed) -> Self {
        let outbox = Outbox::new(categorize);
        let memory = hub.executor.memory.share(skald_memory::Part::Tails);
        Self {
            hub,
            tenant,
            params,
            categorize,
            feed,
            disconnected_since: None,
            outbox,
            seen: Seen::default(),
            buffered: Vec::new(),
            dropped: Vec::new(),
            replayed: HashSet::new(),
            memory,
        }
    }

    /// Serves the client until the tail ends.
    pub(super) async fn run(self, socket: WebSocket) {
        let (sink, incoming) = socket.split();
        let (messages, outgoing) = mpsc::channel(MESSAGES_AHEAD);
        let mut writer = tokio::spawn(write(sink, outgoing));
        // This consumes the sender, so the writer stops after the queued messages.
        let end = self.serve(incoming, messages).await;
        match tokio::time::timeout(CLOSE_TIMEOUT, &mut writer).await {
            Ok(Ok(Some(mut sink))) => end.send(&mut sink).await,
            // The client has disconnected.
            Ok(_) => {}
            Err(_) => writer.abort(),
        }
    }

    async fn serve(mut self, mut incoming: SplitStream<WebSocket>, messages: mpsc::Sender<Message>) -> TailEnd {
        let shutdown = self.hub.shutdown.clone();
        let replayed = tokio::select! {
            replayed = self.replay(&messages) => replayed,
            () = shutdown.cancelled() => return TailEnd::Reconnect,
        };
        if let Err(reason) = replayed {
            return TailEnd::with_reason(&reason);
        }
        let deadline = tokio::time::sleep(self.hub.max_duration);
        tokio::pin!(deadline);
        let mut pings = interval(PING_PERIOD);
        let mut releases = interval(RELEASE_PERIOD);
        let mut refreshes = interval(REFRESH_PERIOD);
        refreshes.reset();
        loop {
            // Cancel safety: a part from the feed is buffered immediately, and the other branches only wait.
            tokio::select! {
                Some(part) = self.feed.next() => self.buffer(part),
                _ = releases.tick() => {
                    if let Err(failure) = self.release().await {
                        return TailEnd::with_reason(&failure.to_string());
                    }
                    self.report_dropped();
                    self.flush(&messages);
                    self.fit_memory();
                }
                _ = pings.tick() => {
                    // If the queue is full, the connection is not idle and needs no ping.
                    let _ = messages.try_send(Message::Ping(Default::default()));
                }
                _ = refreshes.tick() => {
                    if let Some(end) = self.refresh().await {
                        return end;
                    }
                }
                message = incoming.next() => match message {
                    None | Some(Err(_) | Ok(Message::Close(_))) => return TailEnd::ClientClosed,
                    Some(Ok(_)) => {}
                },
                // The client may reconnect to a less loaded querier.
                () = &mut deadline => return TailEnd::Reconnect,
                () = shutdown.cancelled() => return TailEnd::Reconnect,
                () = messages.closed() => return TailEnd::ClientClosed,
            }
        }
    }

    /// Refreshes the ingester connections. Returns how to end the tail if it cannot continue.
    async fn refresh(&mut self) -> Option<TailEnd> {
        match self.feed.refresh().await {
            Connectivity::Connected => None,
            // The missed rows are stored, so the replay of a new tail will include them.
            Connectivity::Reconnected => Some(TailEnd::Reconnect),
            Connectivity::Disconnected => {
                let since = *self.disconnected_since.get_or_insert_with(Instant::now);
                (since.elapsed() > RECONNECT_TIMEOUT)
                    .then(|| TailEnd::with_reason("all ingesters closed the connection"))
            }
        }
    }

    /// Sends the stored lines.
    async fn replay(&mut self, messages: &mpsc::Sender<Message>) -> Result<(), String> {
        let entries = replay::stored(self.hub, &self.tenant, &self.params).await?;
        for entry in in_time_order(&entries, self.categorize) {
            self.replayed.insert(line_hash(&entry));
            self.outbox.push(entry);
            self.flush(messages);
        }
        Ok(())
    }

    fn buffer(&mut self, TailUpdate { rows, dropped }: TailUpdate) {
        let timeout = Duration::from_secs(self.params.delay_secs) + DROPPED_TIMEOUT;
        let room = DROPPED_MAX - self.dropped.len();
        self.dropped.extend(dropped.into_iter().take(room).map(|row| (Instant::now() + timeout, row)));
        let fresh = self.seen.fresh(&rows);
        if fresh.is_empty() {
            return;
        }
        let rows = if fresh.len() == rows.len() { rows } else { rows.gather(&fresh) };
        self.buffered.push((Instant::now() + Duration::from_secs(self.params.delay_secs), rows));
    }

    /// Runs the pipeline over the buffered rows that are due.
    async fn release(&mut self) -> Result<(), Failure> {
        let now = Instant::now();
        let rows = self.buffered.iter().map(|(_, rows)| rows.len()).sum::<usize>();
        let too_many = rows > BUFFERED_ROWS_MAX || self.buffered_bytes() > BUFFERED_BYTES_MAX;
        let due = self.buffered.extract_if(.., |(at, _)| too_many || *at <= now);
        let parts: Vec<Rows> = due.map(|(_, rows)| rows).collect();
        if parts.is_empty() {
            return Ok(());
        }
        let expr = self.params.expr.clone();
        let categorize = self.categorize;
        let now = Timestamp(self.hub.clock.now_ns());
        for entry in self.hub.executor.compute(move |_, _| run_pipeline(&expr, parts, now, categorize)).await? {
            let was_replayed = !self.replayed.is_empty() && self.replayed.remove(&line_hash(&entry));
            if !was_replayed {
                self.outbox.push(entry);
            }
        }
        Ok(())
    }

    /// Reports dropped rows that no replica has sent in time.
    fn report_dropped(&mut self) {
        let now = Instant::now();
        for (_, row) in self.dropped.extract_if(.., |(at, _)| *at <= now) {
            // Mark the row as seen, so that it is not sent if it arrives after the report.
            if self.seen.insert((row.stream.hash64(), row.timestamp_ns, row.row_hash)) {
                // The report does not carry the values of demoted labels.
                self.outbox.missed(row.timestamp_ns, demoted::without(row.stream));
            }
        }
    }

    fn buffered_bytes(&self) -> u64 {
        self.buffered.iter().map(|(_, rows)| rows.raw_bytes()).sum()
    }

    /// Drops the oldest lines while the process is short of memory.
    fn fit_memory(&mut self) {
        let others = self.buffered_bytes() + (self.seen.bytes() + self.replayed.capacity() * size_of::<u64>()) as u64;
        while self.memory.hold(others + self.outbox.bytes() as u64).is_err() && self.outbox.drop_oldest() {}
    }

    /// Passes messages to the writer until its channel is full.
    fn flush(&mut self, messages: &mpsc::Sender<Message>) {
        while messages.capacity() > 0 {
            let Some(message) = self.outbox.message() else { return };
            // The channel has capacity, and `serve` detects a disconnect.
            let _ = messages.try_send(Message::Text(message.into()));
        }
    }
}

/// Writes messages until the channel closes, then returns the sink. Returns `None` if the client has disconnected.
async fn write(
    mut sink: SplitSink<WebSocket, Message>,
    mut messages: mpsc::Receiver<Message>,
) -> Option<SplitSink<WebSocket, Message>> {
    while let Some(message) = messages.recv().await {
        sink.send(message).await.ok()?;
    }
    Some(sink)
}
