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
use skald_memory::Share;
use skald_model::{Rows, TenantId, Timestamp};
use skald_server::{TailEnd, Turn};
use tokio::{sync::mpsc, time::interval};

use super::{
    CLOSE_TIMEOUT, TailHub,
    feed::{Connectivity, Dropped, Feed, Part},
    lines::{in_time_order, line_hash, run_pipeline},
    outbox::{DROPPED_MAX, Outbox, Seen},
    replay,
    request::TailParams,
};
use crate::{cpu::on_thread, error::Failure};

/// Pings keep proxies from closing a quiet tail.
const PING_PERIOD: Duration = Duration::from_secs(1);

/// How often the set of ingesters is looked at.
const REFRESH_PERIOD: Duration = Duration::from_secs(5);

/// Rows that arrive within one of these are put in order before they are shown: copies and
/// neighbours from several ingesters come in moments apart.
const RELEASE_PERIOD: Duration = Duration::from_millis(200);

/// How long a tail waits for ingesters when none is connected: a rollout takes them away for less.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// How long to wait for another replica to send a row that one has dropped.
const DROPPED_TIMEOUT: Duration = Duration::from_secs(1);

/// Rows that are held back at most, over all ingesters; beyond it they are shown early.
const BUFFERED_ROWS_MAX: usize = 50_000;

/// Bytes of these.
const BUFFERED_BYTES_MAX: u64 = 4 << 20;

/// Messages that are ready for the reader; what else waits does so in the outbox, where it is smaller and can be dropped.
const MESSAGES_AHEAD: usize = 2;

/// One tail, and all that it holds.
pub(super) struct Session<'a> {
    hub: &'a TailHub,
    tenant: TenantId,
    params: TailParams,
    categorize: bool,
    feed: Feed,
    /// Since when no ingester is connected, if none is.
    disconnected_since: Option<Instant>,
    outbox: Outbox,
    seen: Seen,
    /// Rows and when they may be shown.
    buffered: Vec<(Instant, Rows)>,
    /// Rows that an ingester has dropped, and when to give them up; at most [`DROPPED_MAX`].
    dropped: Vec<(Instant, Dropped)>,
    /// Hashes of what the replay showed: live rows that are the same lines are not shown again.
    replayed: HashSet<u64>,
    /// The share of the process's memory that the session holds.
    memory: Share,
}

impl<'a> Session<'a> {
    /// A tail of what `feed` brings.
    pub(super) fn new(hub: &'a TailHub, tenant: TenantId, params: TailParams, categorize: bool, feed: Feed) -> Self {
        let (outbox, memory) = (Outbox::new(categorize), hub.executor.memory.share(skald_memory::Part::Tails));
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

    /// Serves the client to the end.
    pub(super) async fn run(self, socket: WebSocket) {
        let (sink, incoming) = socket.split();
        let (messages, outgoing) = mpsc::channel(MESSAGES_AHEAD);
        let mut writer = tokio::spawn(write(sink, outgoing));
        // Takes the sender with it, so that the writer ends with what is there.
        let end = self.serve(incoming, messages).await;
        match tokio::time::timeout(CLOSE_TIMEOUT, &mut writer).await {
            Ok(Ok(Some(mut sink))) => end.say(&mut sink).await,
            // The client has gone.
            Ok(_) => {}
            Err(_) => writer.abort(),
        }
    }

    async fn serve(mut self, mut incoming: SplitStream<WebSocket>, messages: mpsc::Sender<Message>) -> TailEnd {
        let shutdown = self.hub.shutdown.clone();
        let replayed = tokio::select! {
            replayed = self.replay(&messages) => replayed,
            () = shutdown.cancelled() => return TailEnd::Again,
        };
        if let Err(reason) = replayed {
            return TailEnd::told(&reason);
        }
        let deadline = tokio::time::sleep(self.hub.max_duration);
        tokio::pin!(deadline);
        let mut pings = interval(PING_PERIOD);
        let mut releases = interval(RELEASE_PERIOD);
        let mut refreshes = interval(REFRESH_PERIOD);
        refreshes.reset();
        loop {
            // Every branch but the feed's only waits, and a part taken from the feed is held at once:
            // nothing is lost when another branch wins.
            tokio::select! {
                Some(part) = self.feed.next() => self.buffer(part),
                _ = releases.tick() => {
                    if let Err(failure) = self.release().await {
                        return TailEnd::told(&failure.to_string());
                    }
                    self.report_dropped();
                    self.flush(&messages);
                    self.fit_memory();
                }
                _ = pings.tick() => {
                    // A full queue is a reader that has plenty to read.
                    let _ = messages.try_send(Message::Ping(Default::default()));
                }
                _ = refreshes.tick() => {
                    if let Some(end) = self.refresh().await {
                        return end;
                    }
                }
                message = incoming.next() => match message {
                    None | Some(Err(_) | Ok(Message::Close(_))) => return TailEnd::Left,
                    Some(Ok(_)) => {}
                },
                // Perhaps to a querier with less to do.
                () = &mut deadline => return TailEnd::Again,
                () = shutdown.cancelled() => return TailEnd::Again,
                () = messages.closed() => return TailEnd::Left,
            }
        }
    }

    /// Looks after the ingesters; an end, when the tail cannot go on.
    async fn refresh(&mut self) -> Option<TailEnd> {
        match self.feed.refresh().await {
            Connectivity::Connected => None,
            // What was missed is stored, and a tail that begins anew begins with what is stored.
            Connectivity::Reconnected => Some(TailEnd::Again),
            Connectivity::Disconnected => {
                let since = *self.disconnected_since.get_or_insert_with(Instant::now);
                (since.elapsed() > RECONNECT_TIMEOUT).then(|| TailEnd::told("all ingesters closed the connection"))
            }
        }
    }

    /// Shows what is stored.
    async fn replay(&mut self, messages: &mpsc::Sender<Message>) -> Result<(), String> {
        let entries = replay::stored(self.hub, &self.tenant, &self.params).await?;
        for entry in in_time_order(&entries, self.categorize) {
            self.replayed.insert(line_hash(&entry));
            self.outbox.push(entry);
            self.flush(messages);
        }
        Ok(())
    }

    fn buffer(&mut self, Part { rows, dropped }: Part) {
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

    /// Runs the pipeline over what has been held long enough.
    async fn release(&mut self) -> Result<(), Failure> {
        let now = Instant::now();
        let rows = self.buffered.iter().map(|(_, rows)| rows.len()).sum::<usize>();
        let too_many = rows > BUFFERED_ROWS_MAX || self.buffered_bytes() > BUFFERED_BYTES_MAX;
        let due = self.buffered.extract_if(.., |(at, _)| too_many || *at <= now);
        let parts: Vec<Rows> = due.map(|(_, rows)| rows).collect();
        if parts.is_empty() {
            return Ok(());
        }
        let (expr, categorize) = (self.params.expr.clone(), self.categorize);
        let now = Timestamp(self.hub.clock.now_ns());
        let evaluate = move |_: &Turn| run_pipeline(&expr, parts, now, categorize);
        for entry in on_thread(&self.hub.executor.workers, evaluate).await? {
            let was_replayed = !self.replayed.is_empty() && self.replayed.remove(&line_hash(&entry));
            if !was_replayed {
                self.outbox.push(entry);
            }
        }
        Ok(())
    }

    /// Tells the reader of rows that no replica has sent.
    fn report_dropped(&mut self) {
        let now = Instant::now();
        for (_, row) in self.dropped.extract_if(.., |(at, _)| *at <= now) {
            // Once told, it is not shown any more, should it come after all.
            if self.seen.insert((row.stream.hash64(), row.timestamp_ns, row.row_hash)) {
                self.outbox.missed(row.timestamp_ns, row.stream);
            }
        }
    }

    fn buffered_bytes(&self) -> u64 {
        self.buffered.iter().map(|(_, rows)| rows.raw_bytes()).sum()
    }

    /// Drops the oldest lines where the process has no memory for more.
    fn fit_memory(&mut self) {
        let others = self.buffered_bytes() + (self.seen.bytes() + self.replayed.capacity() * size_of::<u64>()) as u64;
        while self.memory.hold(others + self.outbox.bytes() as u64).is_err() && self.outbox.drop_oldest() {}
    }

    /// Hands messages to the writer while it takes them.
    fn flush(&mut self, messages: &mpsc::Sender<Message>) {
        while messages.capacity() > 0 {
            let Some(message) = self.outbox.message() else { return };
            // There is room, and the reader's end is noticed elsewhere.
            let _ = messages.try_send(Message::Text(message.into()));
        }
    }
}

/// Writes until there is nothing more to write, and gives the sink back; `None` when the client has gone.
async fn write(
    mut sink: SplitSink<WebSocket, Message>,
    mut messages: mpsc::Receiver<Message>,
) -> Option<SplitSink<WebSocket, Message>> {
    while let Some(message) = messages.recv().await {
        sink.send(message).await.ok()?;
    }
    Some(sink)
}
