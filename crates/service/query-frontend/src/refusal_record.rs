//! The frontend's copy of the record of refusals. A task refreshes the copy, so that no query waits for a gateway.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_logql::Budget;
use skald_memory::{Memory, Part};
use skald_runtime::restarting;
use skald_usage::{Kind, MissingLines, Table};
use skald_wire::api::{UsageGateways, read_refusals};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::{dispatch::Dispatcher, error::QueryError};

/// Shortest pause between refreshes. For each refresh, a gateway lists a folder of the bucket.
const PAUSE_MIN: Duration = Duration::from_secs(10);

/// Without queries, a refresh waits this much longer. The first query after a quiet night still needs a recent copy.
const IDLE_PAUSE: Duration = Duration::from_secs(50);

/// A flood of refusals makes refreshes slow. The pause is then this many times as long as the refresh.
const PAUSE_PER_REFRESH: u32 = 10;

/// Time after which a refresh is given up.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(15);

/// The missing lines of all tenants. Dropping the record ends its refreshes.
pub(crate) struct RefusalRecord {
    state: Arc<State>,
    _stop: DropGuard,
}

#[derive(Default)]
struct State {
    missing: Mutex<Arc<MissingLines>>,
    /// Notified by each query.
    wanted: Notify,
}

struct Refresher {
    state: Arc<State>,
    gateways: UsageGateways,
    dispatcher: Arc<Dispatcher>,
    memory: Memory,
}

impl RefusalRecord {
    /// Starts the task that refreshes the record.
    pub(crate) fn start(gateways: UsageGateways, dispatcher: Arc<Dispatcher>, memory: Memory) -> Self {
        let (state, stop) = (Arc::<State>::default(), CancellationToken::new());
        let refresher = Refresher { state: Arc::clone(&state), gateways, dispatcher, memory };
        let refreshing = restarting("record of refusals", refresher, |refresher| Box::pin(refresher.run()));
        tokio::spawn(stop.clone().run_until_cancelled_owned(refreshing));
        Self { state, _stop: stop.drop_guard() }
    }

    /// Returns the latest copy at once, and asks for a newer one.
    pub(crate) fn missing_lines(&self) -> Arc<MissingLines> {
        self.state.wanted.notify_one();
        Arc::clone(&self.state.missing.lock())
    }
}

impl Refresher {
    async fn run(&self) {
        loop {
            let started = Instant::now();
            match timeout(REFRESH_TIMEOUT, self.read()).await.unwrap_or_else(|_| Err(QueryError::timed_out())) {
                Ok(missing) => *self.state.missing.lock() = Arc::new(missing),
                // The health of the gateways and the bucket is reported elsewhere.
                Err(error) => tracing::debug!(%error, "cannot refresh the record of refusals; the last copy stays"),
            }
            sleep(PAUSE_MIN.max(started.elapsed() * PAUSE_PER_REFRESH)).await;
            tokio::select! {
                () = self.state.wanted.notified() => {}
                () = sleep(IDLE_PAUSE) => {}
            }
        }
    }

    async fn read(&self) -> Result<MissingLines, QueryError> {
        let days = read_refusals(&self.gateways, Vec::new()).await?.days;
        let mut missing = MissingLines::default();
        if days.is_empty() {
            return Ok(missing);
        }
        // Today and yesterday share the budget of one table.
        let bytes_max = Kind::Refusals.table_bytes_max(self.memory.limit()) / 2;
        let memory = Budget::within(self.memory.share(Part::Queries), u64::MAX);
        let decode = move || {
            for table in days {
                let bytes = Table::decoding_bytes(&table.encoded);
                memory.charge(bytes)?;
                missing.add_day(table.day, &table.encoded, bytes_max);
                memory.release(bytes);
            }
            Ok(missing)
        };
        self.dispatcher.work(decode).await
    }
}
