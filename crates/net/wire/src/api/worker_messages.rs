//! The messages of one querier, read within the scheduler's memory budget.
//!
//! The results of all tenants share the querier's stream. A result without memory waits briefly. After that it is skipped,
//! and the scheduler sees an error of that one task. The stream goes on, so the querier is not taken for dead.
//!
//! The answer to a probe queues behind the results. So the reader adds an empty message, a *busy notice*, whenever results
//! hold up the stream through no fault of the querier: they arrive in bulk, or wait for the scheduler's memory.

use std::{collections::HashMap, future::ready, io, pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{
    AsyncBufReadExt, AsyncReadExt, StreamExt, TryStreamExt,
    channel::mpsc,
    stream::{self, BoxStream, IntoAsyncRead},
};
use http_body_util::BodyExt;
use parking_lot::Mutex;
use prost::{Message, encoding::decode_varint};
use skald_memory::{Memory, Owner, Part, Share, Shortage};
use skald_model::ErrorCode;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};
use tonic::body::Body;

use super::RpcStream;
use crate::{
    MESSAGE_BYTES_MAX, RpcError,
    pb::{self, scheduler_message, worker_message},
};

/// A message up to this size needs no reservation, so that announcements, errors and probes pass in any shortage.
const UNRESERVED_BYTES: usize = 16 << 10;

/// A result is in memory twice while it is encoded for the frontend.
const COPIES: u64 = 2;

/// Time for which a result waits for memory, and holds up the results behind it.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The time of waiting, and the bytes, between busy notices. A probe needs three notices within a second, so a link that
/// loses packets and carries less than 12 MiB a second still fails its probes.
const NOTICE_INTERVAL: Duration = Duration::from_millis(250);
const NOTICE_BYTES: usize = 4 << 20;

/// Time after a wait in vain in which the querier's results do not wait, or a lasting shortage would block the stream.
const WAIT_BACKOFF: Duration = Duration::from_secs(10);

/// Limit on the waiting results of all queriers. Each fills a receive window, and about thirty full windows would make the
/// server close connections.
pub(super) const WAITING_MAX: usize = 16;

/// The tenants of the tasks that a querier has received and not answered, by task ID. Clones share them.
#[derive(Clone, Default)]
pub(super) struct RunningTasks(Arc<Mutex<HashMap<u64, String>>>);

impl RunningTasks {
    /// Records a message to the querier.
    pub(super) fn note(&self, message: &pb::SchedulerMessage) {
        if let Some(scheduler_message::Message::Start(pb::TaskStart { id, request: Some(request), .. })) =
            &message.message
        {
            self.0.lock().insert(*id, request.tenant.clone());
        }
    }
}

/// The reader of a querier's stream.
pub(super) struct WorkerMessages {
    body: IntoAsyncRead<BoxStream<'static, io::Result<Bytes>>>,
    memory: Memory,
    tasks: RunningTasks,
    waiting: Arc<Semaphore>,
    may_wait_from: Instant,
    busy: mpsc::Sender<()>,
}

/// A message, which stays reserved for as long as a decoded result refers to it.
struct Reserved(Vec<u8>, #[expect(dead_code, reason = "only kept to be dropped with the bytes")] Share);

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl WorkerMessages {
    /// Returns the messages of `body`, and busy notices.
    pub(super) fn stream(
        body: Body,
        memory: Memory,
        tasks: RunningTasks,
        waiting: Arc<Semaphore>,
    ) -> RpcStream<pb::WorkerMessage> {
        let (busy, notices) = mpsc::channel(0);
        let (mut received, mut in_bulk) = (0, busy.clone());
        let body = body.into_data_stream().inspect_ok(move |data| {
            received += data.len();
            if received >= NOTICE_BYTES {
                received = 0;
                // A full channel has a notice already.
                let _ = in_bulk.try_send(());
            }
        });
        let body = body.map_err(io::Error::other).boxed().into_async_read();
        let reader = Self { body, memory, tasks, waiting, may_wait_from: Instant::now(), busy };
        let messages = stream::try_unfold(reader, |mut this| async move {
            if this.body.fill_buf().await?.is_empty() {
                return Ok(None);
            }
            let message = this.read().await?;
            if let Some(worker_message::Message::Done(done)) = &message.message {
                this.tasks.0.lock().remove(&done.id);
            }
            Ok(Some((message, this)))
        });
        // A kind of message that this release does not know decodes as empty too.
        let messages = messages.try_filter(|message| ready(message.message.is_some()));
        let messages = stream::select(messages, notices.map(|()| Ok(pb::WorkerMessage::default())));
        Box::pin(messages.map_err(|error: io::Error| {
            tracing::info!(%error, "cannot read from a querier; its tasks go to other queriers");
            RpcError::Unavailable(error.to_string())
        }))
    }

    async fn read(&mut self) -> io::Result<pb::WorkerMessage> {
        let mut prefix = [0; 5];
        self.body.read_exact(&mut prefix).await?;
        let [compression, length @ ..] = prefix;
        let length = u32::from_be_bytes(length) as usize;
        if compression != 0 || length > MESSAGE_BYTES_MAX {
            return Err(io::Error::other(format!("a message of {length} bytes is compressed or too large")));
        }
        let mut start = vec![0; length.min(UNRESERVED_BYTES)];
        self.body.read_exact(&mut start).await?;
        if start.len() == length {
            return Ok(pb::WorkerMessage::decode(Bytes::from(start))?);
        }
        let id = task_id(&start);
        let tenant = id.and_then(|id| self.tasks.0.lock().get(&id).cloned()).unwrap_or_default();
        let share = self.memory.share_for(Part::Requests, Owner::named(&tenant));
        // All of it at once: two results that each had half of their memory would wait for each other.
        if let Err(shortage) = self.reserve(&share, COPIES * length as u64).await {
            let Some(id) = id else { return Err(io::Error::other(shortage)) };
            tracing::warn!(
                tenant, bytes = length, %shortage,
                "the query scheduler has no memory for a task's result; the query fails, or an export continues in \
                 smaller batches"
            );
            let rest = (&mut self.body).take((length - start.len()) as u64);
            futures::io::copy_buf(rest, &mut futures::io::sink()).await?;
            return Ok(failed(id, length, &shortage));
        }
        let mut whole = vec![0; length];
        whole[..start.len()].copy_from_slice(&start);
        self.body.read_exact(&mut whole[start.len()..]).await?;
        Ok(pb::WorkerMessage::decode(Bytes::from_owner(Reserved(whole, share)))?)
    }

    async fn reserve(&mut self, share: &Share, bytes: u64) -> Result<(), Shortage> {
        let result = share.hold(bytes);
        if matches!(result, Err(Shortage::Full { .. }))
            && Instant::now() >= self.may_wait_from
            && let Ok(_permit) = self.waiting.try_acquire()
        {
            let (mut room, deadline) = (pin!(share.wait_for(bytes)), Instant::now() + WAIT_MAX);
            while Instant::now() < deadline {
                let _ = self.busy.try_send(());
                if timeout(NOTICE_INTERVAL, &mut room).await.is_ok() {
                    return Ok(());
                }
            }
            self.may_wait_from = Instant::now() + WAIT_BACKOFF;
        }
        result
    }
}

/// Returns the task's ID if `start` is the start of a result. Fields are encoded in the order of their numbers.
fn task_id(start: &[u8]) -> Option<u64> {
    /// The keys of `WorkerMessage.done` and `TaskDone.id`.
    const DONE: u8 = 0x12;
    const ID: u8 = 0x08;
    let mut done = start.strip_prefix(&[DONE])?;
    let _length = decode_varint(&mut done).ok()?;
    decode_varint(&mut done.strip_prefix(&[ID])?).ok()
}

/// The message in place of a result of `length` bytes. A server error would cast suspicion on the querier.
fn failed(id: u64, length: usize, shortage: &Shortage) -> pb::WorkerMessage {
    let (status, code) = match shortage {
        Shortage::TooLarge { .. } => (400, ErrorCode::MemoryLimit),
        Shortage::Full { .. } | Shortage::Largest { .. } => (429, ErrorCode::Other),
    };
    let message = format!("the query scheduler cannot take a result of {}MB: {shortage}", length.div_ceil(1 << 20));
    let outcome = Some(pb::TaskOutcome::failed(status, code, message));
    pb::WorkerMessage { message: Some(worker_message::Message::Done(pb::TaskDone { id, outcome, cpu_ns: 0 })) }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use http_body::Frame;
    use http_body_util::StreamBody;
    use pb::task_outcome::Outcome;

    use super::*;

    const MIB: usize = 1 << 20;

    /// A result may have 5 MiB, and one result at a time more than 1.25 MiB.
    fn memory() -> Memory {
        Memory::new(24 << 20)
    }

    /// Returns the stream of a querier that sends `results`, as (task ID, tenant, bytes), in frames of `frame_bytes`.
    fn querier(memory: &Memory, results: &[(u64, &str, usize)], frame_bytes: usize) -> RpcStream<pb::WorkerMessage> {
        let (tasks, mut body) = (RunningTasks::default(), Vec::new());
        for &(id, tenant, bytes) in results {
            let request = Some(pb::ExecuteRequest { tenant: tenant.into(), ..Default::default() });
            let start = scheduler_message::Message::Start(pb::TaskStart { id, request, ..Default::default() });
            tasks.note(&pb::SchedulerMessage { message: Some(start) });
            let lines = Outcome::Log(pb::LogOutcome { entries: vec![7; bytes].into(), ..Default::default() });
            let outcome = Some(pb::TaskOutcome { outcome: Some(lines), ..Default::default() });
            let done = pb::WorkerMessage {
                message: Some(worker_message::Message::Done(pb::TaskDone { id, outcome, cpu_ns: 0 })),
            };
            body.push(0);
            body.extend((done.encoded_len() as u32).to_be_bytes());
            done.encode(&mut body).unwrap();
        }
        let frames: Vec<_> = body
            .chunks(frame_bytes)
            .map(|data| Ok::<_, io::Error>(Frame::data(Bytes::copy_from_slice(data))))
            .collect();
        // As from a network, the frames are not all there at once.
        let frames = stream::iter(frames).then(|frame| tokio::task::yield_now().map(|()| frame));
        let body = Body::new(StreamBody::new(frames));
        WorkerMessages::stream(body, memory.clone(), tasks, Arc::new(Semaphore::new(WAITING_MAX)))
    }

    /// Returns the ID of the next task, and its lines or its status.
    async fn next(messages: &mut RpcStream<pb::WorkerMessage>) -> (u64, Result<Bytes, u32>) {
        let message = messages.filter_map(|message| ready(message.unwrap().message)).next().await;
        let Some(worker_message::Message::Done(done)) = message else { panic!("{message:?}") };
        match done.outcome.unwrap().outcome.unwrap() {
            Outcome::Log(lines) => (done.id, Ok(lines.entries)),
            Outcome::Error(error) if error.message.contains("common.memory_limit") => (done.id, Err(error.status)),
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_result_that_never_fits_fails_only_its_task() {
        let sizes = [0, 6 * MIB, UNRESERVED_BYTES - 20, UNRESERVED_BYTES, 4 * MIB, 7 * MIB, 10];
        let ids = [1, 127, 128, 300, 1 << 40, u64::MAX, 2];
        let results: Vec<_> = ids.into_iter().zip(sizes).map(|(id, bytes)| (id, "a", bytes)).collect();
        for frame_bytes in [997, 64 << 10, usize::MAX] {
            let (memory, began) = (memory(), Instant::now());
            let mut messages = querier(&memory, &results, frame_bytes);
            for &(id, _, bytes) in &results {
                let expect = if bytes > 5 * MIB { Err(400) } else { Ok(vec![7; bytes].into()) };
                assert!(next(&mut messages).await == (id, expect), "task {id} in frames of {frame_bytes}");
            }
            assert!(messages.next().await.is_none());
            assert_eq!((memory.reserved(Part::Requests), began.elapsed()), (0, Duration::ZERO));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_result_waits_until_an_earlier_one_is_passed_on() {
        let memory = memory();
        let [mut first, mut second] = [1, 2].map(|id| querier(&memory, &[(id, "a", 3 * MIB)], MIB));
        let earlier = next(&mut first).await;
        let mut later = Box::pin(next(&mut second));
        assert!(timeout(WAIT_MAX / 2, &mut later).await.is_err());
        drop(earlier);
        assert_eq!(later.await.1.map(|lines| lines.len()), Ok(3 * MIB));
    }

    #[tokio::test(start_paused = true)]
    async fn a_tenant_whose_results_pile_up_fails_only_its_own_and_delays_the_stream_once() {
        let mut results: Vec<_> = (1..=30).map(|id| (id, "a", MIB / 5)).collect();
        results.extend([(31, "b", MIB / 5), (32, "a", 100)]);
        let (mut messages, began) = (querier(&memory(), &results, MIB), Instant::now());
        let mut held = Vec::new();
        for _ in &results {
            held.push(next(&mut messages).await.1);
        }
        assert!(held[0].is_ok() && held[20..30].iter().all(|result| *result == Err(429)));
        assert!(held[30].is_ok() && held[31].is_ok());
        assert_eq!(began.elapsed(), WAIT_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_for_memory_sends_busy_notices_throughout() {
        let memory = memory();
        let [mut first, second] = [1, 2].map(|id| querier(&memory, &[(id, "a", 3 * MIB)], MIB));
        let (_held, began) = (next(&mut first).await, Instant::now());
        let times = second.map(|message| (message.unwrap().message.is_none(), began.elapsed()));
        let expect = (0..8).map(|notice| (true, NOTICE_INTERVAL * notice)).chain([(false, WAIT_MAX)]);
        assert_eq!(times.collect::<Vec<_>>().await, expect.collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn only_results_in_bulk_send_busy_notices() {
        // One result, and many results, with the same bytes.
        for (count, bytes, expect) in [(1, 3 * MIB, 0), (15, MIB / 5, 0), (1, 13 * MIB, 3), (65, MIB / 5, 3)] {
            let results: Vec<_> = (1..=count).map(|id| (id, "a", bytes)).collect();
            let messages = querier(&Memory::unlimited(), &results, 64 << 10);
            let notices = messages.filter(|message| ready(message.as_ref().unwrap().message.is_none()));
            assert_eq!(notices.count().await, expect, "{count} results of {bytes} bytes");
        }
    }

    #[tokio::test]
    async fn a_malformed_stream_ends_with_an_error() {
        for body in [&b"\0\0"[..], b"\0\0\0\0\x09abc", b"\x01\0\0\0\0", b"\0\xff\xff\xff\xff", b"\0\0\0\0\x01\xff"] {
            let (whole, waiting) =
                (Body::new(http_body_util::Full::new(Bytes::from_static(body))), Arc::new(Semaphore::new(0)));
            let mut messages = WorkerMessages::stream(whole, memory(), RunningTasks::default(), waiting);
            assert!(messages.next().await.unwrap().is_err(), "{body:?}");
        }
    }
}
