//! Live tails over a real websocket, and the worker against a fake scheduler.

use std::{assert_matches, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::{SinkExt, StreamExt};
use parking_lot::Mutex;
use skald_runtime::Clock;
use skald_wire::{
    RpcError,
    api::{RpcStream, SchedulerApi},
    pb::{self, query_task::Task, scheduler_message, worker_message},
};
use tokio::{net::TcpListener, sync::mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::tungstenite::{Message, client::IntoClientRequest};
use tokio_util::sync::CancellationToken;

use super::{
    fakes::{Location, SECOND, WINDOW, World, row},
    log_task,
};
use crate::{
    tail::{self, TailHub},
    worker,
};

pub(super) type Socket = tokio_tungstenite::WebSocketStream<tokio_tungstenite::MaybeTlsStream<tokio::net::TcpStream>>;

/// The time on the clock of the tails.
pub(super) const NOW: i64 = WINDOW + 100 * SECOND;

/// Serves tails of `world` and returns the address.
pub(super) async fn serve(world: &World) -> String {
    serve_until(world, Duration::from_secs(3_600), CancellationToken::new()).await
}

/// Like [`serve`], with tails limited to `max_duration` and a querier that stops on `shutdown`.
pub(super) async fn serve_until(world: &World, max_duration: Duration, shutdown: CancellationToken) -> String {
    let clock = Clock::fixed(NOW);
    let hub = Arc::new(TailHub::new(world.executor.clone(), max_duration, clock, shutdown));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { axum::serve(listener, tail::router(hub)).await });
    address
}

/// Opens a tail. Returns the HTTP status if it is rejected.
pub(super) async fn connect(address: &str, query: &str) -> Result<Socket, u16> {
    let mut request = format!("ws://{address}/loki/api/v1/tail?{query}").into_client_request().unwrap();
    request.headers_mut().insert("x-scope-orgid", "t".parse().unwrap());
    match tokio_tungstenite::connect_async(request).await {
        Ok((socket, _)) => Ok(socket),
        Err(tokio_tungstenite::tungstenite::Error::Http(response)) => Err(response.status().as_u16()),
        Err(other) => panic!("{other}"),
    }
}

/// Reads messages until it has `count` lines.
async fn lines(socket: &mut Socket, count: usize) -> Vec<String> {
    let mut lines = Vec::new();
    while lines.len() < count {
        let Message::Text(text) = socket.next().await.unwrap().unwrap() else { continue };
        let message: serde_json::Value = serde_json::from_str(&text).unwrap();
        for stream in message["streams"].as_array().unwrap() {
            let values = stream["values"].as_array().unwrap();
            lines.extend(values.iter().map(|v| v[1].as_str().unwrap().to_owned()));
        }
    }
    lines
}

#[tokio::test]
async fn stored_lines_then_live_ones_each_once() {
    let at = |i: i64| WINDOW + i * SECOND;
    let stored =
        [(row("a", at(1), 1, "one"), vec![Location::Folded]), (row("a", at(2), 2, "two"), vec![Location::Memory(0)])];
    let world = World::new(&stored).await;
    let address = serve(&world).await;
    let mut socket = connect(&address, "query={app=%22a%22}&limit=10").await.unwrap();
    assert_eq!(lines(&mut socket, 2).await, ["one", "two"]);
    // Repeat the last replayed line, then send a new line from all replicas.
    for ingester in [0, 1, 2] {
        world.send_live(ingester, &row("a", at(2), 2, "two")).await;
        world.send_live(ingester, &row("a", at(3), 3, "three")).await;
    }
    world.send_live(1, &row("a", at(4), 4, "four")).await;
    assert_eq!(lines(&mut socket, 2).await, ["three", "four"]);
    assert_eq!(world.executor.metrics.tail_active.get(), 1);
    socket.send(Message::Text("ignored".into())).await.unwrap();
    socket.close(None).await.unwrap();
}

/// A hanging ingester does not block the lines of the others.
#[tokio::test]
async fn hanging_ingester_does_not_block_a_tail() {
    let world = World::new(&[(row("a", WINDOW, 1, "stored"), vec![Location::Folded])]).await;
    world.hang_tails(0);
    let address = serve(&world).await;
    let mut socket = connect(&address, "query={app=%22a%22}").await.unwrap();
    assert_eq!(lines(&mut socket, 1).await, ["stored"]);
    world.send_live(1, &row("a", WINDOW + 1, 2, "live")).await;
    assert_eq!(lines(&mut socket, 1).await, ["live"]);
}

/// A fake scheduler that passes both streams of a querier's connection to the test.
struct FakeScheduler {
    ends: Mutex<Option<mpsc::Receiver<Result<pb::SchedulerMessage, RpcError>>>>,
    messages: mpsc::Sender<RpcStream<pb::WorkerMessage>>,
}

#[async_trait]
impl SchedulerApi for FakeScheduler {
    async fn execute(&self, _: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
        Err(RpcError::Cancelled)
    }

    async fn work(&self, messages: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
        let incoming = self.ends.lock().take().ok_or(RpcError::Cancelled)?;
        self.messages.send(messages).await.map_err(|_| RpcError::Cancelled)?;
        Ok(ReceiverStream::new(incoming).boxed())
    }
}

#[tokio::test]
async fn the_worker_works_and_leaves_in_order() {
    let world = World::new(&[(row("a", WINDOW, 1, "one"), vec![Location::Folded])]).await;
    let (to_querier, incoming) = mpsc::channel(8);
    let (streams, mut accepted) = mpsc::channel(1);
    let scheduler: Arc<dyn SchedulerApi> =
        Arc::new(FakeScheduler { ends: Mutex::new(Some(incoming)), messages: streams });
    let stop = CancellationToken::new();
    let schedulers: worker::Schedulers = Arc::new(move || vec![("s".to_owned(), scheduler.clone())]);
    let working = tokio::spawn(worker::run(world.executor.clone(), schedulers, 3, stop.clone()));
    let messages = accepted.recv().await.unwrap().map(|message| message.unwrap().message.unwrap());
    // Reports of waiting tasks may come at any time.
    let mut messages =
        messages.filter(|message| std::future::ready(!matches!(message, worker_message::Message::States(_))));
    let mut receive = async || messages.next().await;

    let Some(worker_message::Message::Ready(ready)) = receive().await else { panic!() };
    assert_eq!((ready.querier.as_str(), ready.slots), ("querier-0", 3));
    let task = Some(pb::QueryTask { task: Some(Task::Log(log_task(false, 10))) });
    let traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let request = pb::ExecuteRequest {
        tenant: "t".into(),
        task,
        request_id: "r-1".into(),
        timeout_ms: 60_000,
        traceparent: traceparent.into(),
        ..Default::default()
    };
    let start = pb::TaskStart { id: 7, request: Some(request), queued_ns: 5 };
    let send = |message| to_querier.send(Ok(pb::SchedulerMessage { message: Some(message) }));
    send(scheduler_message::Message::Start(start)).await.unwrap();
    let Some(worker_message::Message::Done(done)) = receive().await else { panic!() };
    let outcome = done.outcome.unwrap();
    assert_eq!((done.id, outcome.stats.unwrap().queue_ns), (7, 5));
    assert_matches!(outcome.outcome, Some(pb::task_outcome::Outcome::Log(log)) if !log.entries.is_empty());
    // The request ID and trace context propagate to the ingesters.
    assert_eq!(world.last_caller(0), (Some("r-1".into()), Some(traceparent.into())));

    // Cancelling a task drops its outgoing calls and frees its slot.
    world.hang(0);
    let task = Some(pb::QueryTask { task: Some(Task::Log(log_task(false, 10))) });
    let request = pb::ExecuteRequest { tenant: "t".into(), task, ..Default::default() };
    let start = pb::TaskStart { id: 9, request: Some(request), queued_ns: 0 };
    send(scheduler_message::Message::Start(start)).await.unwrap();
    world.until_hanging(0, 1).await;
    send(scheduler_message::Message::Cancel(pb::TaskCancel { id: 9 })).await.unwrap();
    assert_matches!(receive().await, Some(worker_message::Message::Done(done)) if done.id == 9);
    world.until_hanging(0, 0).await;
    // Cancelling an unknown task has no effect.
    send(scheduler_message::Message::Cancel(pb::TaskCancel { id: 8 })).await.unwrap();

    // A sick querier says so, and names the cause when a task runs out of time.
    *world.health.lock() = skald_ring::Health::Sick;
    let Some(worker_message::Message::Ready(sick)) = receive().await else { panic!() };
    assert_eq!((ready.is_well, sick.is_well, sick.slots), (Some(true), Some(false), 3));
    (1..3).for_each(|ingester| world.hang(ingester));
    let task = Some(pb::QueryTask { task: Some(Task::Log(log_task(false, 10))) });
    let request = pb::ExecuteRequest { tenant: "t".into(), task, timeout_ms: 20, ..Default::default() };
    send(scheduler_message::Message::Start(pb::TaskStart { id: 10, request: Some(request), queued_ns: 0 }))
        .await
        .unwrap();
    let Some(worker_message::Message::Done(done)) = receive().await else { panic!() };
    let Some(pb::task_outcome::Outcome::Error(error)) = done.outcome.unwrap().outcome else { panic!() };
    assert!(error.status == 503 && error.message.contains("object store"), "{error:?}");

    stop.cancel();
    let Some(worker_message::Message::Ready(ready)) = receive().await else { panic!() };
    assert_eq!(ready.slots, 0);
    assert!(receive().await.is_none());
    drop(to_querier);
    working.await.unwrap();
}
