//! The bounded queue of background writes to Redis.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, mpsc};
use tokio::task::AbortHandle;

use super::RedisConfig;
use super::link::Link;
use crate::{counters::Counters, envelope};

/// Maximum queued values, sized for a burst of a large query's pages. Dropped values are simply read from the bucket
/// again.
const QUEUE_VALUES_MAX: usize = 4096;

/// Maximum queued bytes. No memory budget accounts for them.
const QUEUE_BYTES_MAX: u64 = 32 << 20;

/// Limits of the batch sent in one round trip.
const BATCH_VALUES_MAX: usize = 64;
const BATCH_BYTES_MAX: usize = 1 << 20;

pub(super) struct Writer {
    queue: mpsc::Sender<(String, Bytes)>,
    backlog: Arc<Backlog>,
    task: AbortHandle,
}

#[derive(Default)]
struct Backlog {
    bytes: AtomicU64,
    values: AtomicU64,
    emptied: Notify,
}

impl Backlog {
    fn subtract(&self, values: usize, bytes: usize) {
        self.bytes.fetch_sub(bytes as u64, Ordering::AcqRel);
        if self.values.fetch_sub(values as u64, Ordering::AcqRel) == values as u64 {
            self.emptied.notify_waiters();
        }
    }
}

impl Writer {
    pub(super) fn start(link: Arc<Link>, config: &RedisConfig, counters: Arc<Counters>) -> Writer {
        let (queue, receiver) = mpsc::channel(QUEUE_VALUES_MAX);
        let backlog = Arc::new(Backlog::default());
        let task = tokio::spawn(run(receiver, link, config.clone(), counters, backlog.clone())).abort_handle();
        Writer { queue, backlog, task }
    }

    /// Queues a value, and returns whether there was room.
    pub(super) fn enqueue(&self, key: &str, value: Bytes) -> bool {
        let bytes = value.len() as u64;
        // Add before sending, so that the task's subtraction cannot underflow.
        self.backlog.values.fetch_add(1, Ordering::AcqRel);
        let queued = self.backlog.bytes.fetch_add(bytes, Ordering::AcqRel);
        let accepted = queued + bytes <= QUEUE_BYTES_MAX && self.queue.try_send((key.to_owned(), value)).is_ok();
        if !accepted {
            self.backlog.subtract(1, usize::try_from(bytes).expect("converted from a usize"));
        }
        accepted
    }

    pub(super) fn queued_bytes(&self) -> u64 {
        self.backlog.bytes.load(Ordering::Relaxed)
    }

    pub(super) async fn drain(&self, timeout: Duration) {
        let empty = async {
            loop {
                let emptied = self.backlog.emptied.notified();
                if self.backlog.values.load(Ordering::Acquire) == 0 {
                    return;
                }
                emptied.await;
            }
        };
        // Values still queued after the timeout are dropped with the cache, which is harmless.
        let _ = tokio::time::timeout(timeout, empty).await;
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Sends batches until the queue closes. Aborting it loses only the queued values.
async fn run(
    mut queue: mpsc::Receiver<(String, Bytes)>,
    link: Arc<Link>,
    config: RedisConfig,
    counters: Arc<Counters>,
    backlog: Arc<Backlog>,
) {
    let ttl_ms = u64::try_from(config.ttl.as_millis()).unwrap_or(u64::MAX).max(1);
    while let Some(first) = queue.recv().await {
        let mut commands = Vec::new();
        let (mut values, mut bytes) = (0, 0);
        let mut next = Some(first);
        while let Some((key, value)) = next {
            let sealed = envelope::seal(&key, &value);
            let mut set = redis::cmd("SET");
            set.arg(format!("{}{key}", config.key_prefix)).arg(&sealed[..]).arg("PX").arg(ttl_ms);
            commands.push(set);
            values += 1;
            bytes += value.len();
            let full = values >= BATCH_VALUES_MAX || bytes >= BATCH_BYTES_MAX;
            next = if full { None } else { queue.try_recv().ok() };
        }
        match link.execute(commands, config.put_timeout).await {
            Some(Ok(())) => {}
            Some(Err(e)) => {
                counters.failed();
                tracing::debug!(error = %e, values, "values were not written to redis");
            }
            None => counters.dropped(values),
        }
        backlog.subtract(values, bytes);
    }
}
