//! The bounded queue of background writes to a cache server.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use skald_runtime::catch_panic;
use tokio::sync::{Notify, mpsc};
use tokio::task::AbortHandle;

/// Maximum queued values, sized for a burst of a large query's pages. Dropped values are simply read from the bucket
/// again.
const QUEUE_VALUES_MAX: usize = 4096;

/// Maximum queued bytes. No memory budget accounts for them.
const QUEUE_BYTES_MAX: u64 = 32 << 20;

/// Limits of the batch sent in one round trip.
const BATCH_VALUES_MAX: usize = 64;
const BATCH_BYTES_MAX: usize = 1 << 20;

/// Keys and values that are sent together.
pub(crate) type Batch = Vec<(String, Bytes)>;

pub(crate) struct WriteQueue {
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

impl WriteQueue {
    /// Starts a task that passes the queued values to `send`, one batch at a time.
    pub(crate) fn start<F: Future<Output = ()> + Send + 'static>(
        send: impl Fn(Batch) -> F + Send + 'static,
    ) -> WriteQueue {
        let (queue, receiver) = mpsc::channel(QUEUE_VALUES_MAX);
        let backlog = Arc::new(Backlog::default());
        let task = tokio::spawn(run(receiver, send, backlog.clone())).abort_handle();
        WriteQueue { queue, backlog, task }
    }

    /// Queues a value, and returns whether there was room.
    pub(crate) fn enqueue(&self, key: &str, value: Bytes) -> bool {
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

    pub(crate) fn queued_bytes(&self) -> u64 {
        self.backlog.bytes.load(Ordering::Relaxed)
    }

    pub(crate) async fn drain(&self, timeout: Duration) {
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

impl Drop for WriteQueue {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Sends batches until the queue closes. Aborting it loses only the queued values.
async fn run<F: Future<Output = ()>>(
    mut queue: mpsc::Receiver<(String, Bytes)>,
    send: impl Fn(Batch) -> F,
    backlog: Arc<Backlog>,
) {
    while let Some(first) = queue.recv().await {
        let mut bytes = first.1.len();
        let mut batch = vec![first];
        while batch.len() < BATCH_VALUES_MAX
            && bytes < BATCH_BYTES_MAX
            && let Ok(next) = queue.try_recv()
        {
            bytes += next.1.len();
            batch.push(next);
        }
        let values = batch.len();
        // A panic loses one batch, like any other failure.
        let _ = catch_panic(send(batch)).await;
        backlog.subtract(values, bytes);
    }
}
