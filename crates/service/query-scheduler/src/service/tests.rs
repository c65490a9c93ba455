//! The scheduler through its API, with fake queriers.

use std::assert_matches;

use skald_wire::{
    api::{SchedulerGrpc, scheduler_server},
    pb::{scheduler_message, worker_message},
};
use tokio_stream::wrappers::TcpListenerStream;

use super::*;

fn scheduler() -> Arc<QueryScheduler> {
    let registry = &mut Registry::default();
    QueryScheduler::start(QuerySchedulerParts { max_outstanding_requests_per_tenant: 2, registry })
}

fn request(id: &str) -> pb::ExecuteRequest {
    pb::ExecuteRequest {
        tenant: "t".into(),
        task: None,
        request_id: id.into(),
        timeout_ms: 60_000,
        ..Default::default()
    }
}

/// A fake querier.
struct Querier {
    messages: mpsc::Sender<Result<pb::WorkerMessage, RpcError>>,
    incoming: RpcStream<pb::SchedulerMessage>,
}

impl Querier {
    async fn connect(scheduler: &dyn SchedulerApi, slots: u32) -> Self {
        Self::connect_as(scheduler, "q", slots).await
    }

    async fn connect_as(scheduler: &dyn SchedulerApi, name: &str, slots: u32) -> Self {
        let (messages, receiver) = mpsc::channel(16);
        let incoming = scheduler.work(ReceiverStream::new(receiver).boxed()).await.unwrap();
        let mut querier = Self { messages, incoming };
        querier.announce(name, slots, true).await;
        querier
    }

    async fn announce(&mut self, name: &str, slots: u32, is_well: bool) {
        let ready =
            pb::WorkerReady { querier: name.into(), slots, admission_permits: 2 * slots, is_well: Some(is_well) };
        self.send(worker_message::Message::Ready(ready)).await;
    }

    async fn send(&mut self, message: worker_message::Message) {
        self.messages.send(Ok(pb::WorkerMessage { message: Some(message) })).await.unwrap();
    }

    async fn receive(&mut self) -> scheduler_message::Message {
        self.incoming.next().await.unwrap().unwrap().message.unwrap()
    }

    /// Receives a start message and returns the task's number and request ID.
    async fn task(&mut self) -> (u64, String) {
        match self.receive().await {
            scheduler_message::Message::Start(start) => (start.id, start.request.unwrap().request_id),
            other => panic!("not a start: {other:?}"),
        }
    }

    async fn finish(&mut self, id: u64) {
        let outcome = Some(pb::TaskOutcome::default());
        self.send(worker_message::Message::Done(pb::TaskDone { id, outcome, cpu_ns: 0 })).await;
    }
}

#[tokio::test]
async fn a_task_goes_to_a_querier_and_its_outcome_back() {
    let scheduler = scheduler();
    let mut querier = Querier::connect(&*scheduler, 1).await;
    let caller = tokio::spawn({
        let scheduler = scheduler.clone();
        async move { scheduler.execute(request("a")).await }
    });
    let (id, name) = querier.task().await;
    assert_eq!(name, "a");
    querier.finish(id).await;
    let expect = pb::TaskOutcome { querier: "q".into(), slots: 1, has_begun: true, ..Default::default() };
    assert_eq!(caller.await.unwrap(), Ok(expect));
}

#[tokio::test]
async fn a_caller_that_leaves_cancels_its_task() {
    let scheduler = scheduler();
    let mut querier = Querier::connect(&*scheduler, 1).await;
    let mut first = Box::pin(scheduler.execute(request("a")));
    assert!(futures::poll!(&mut first).is_pending());
    let (id, _) = querier.task().await;
    // This task takes the reserved permit.
    let mut other = Box::pin(scheduler.execute(request("other")));
    assert!(futures::poll!(&mut other).is_pending());
    querier.task().await;
    let mut second = Box::pin(scheduler.execute(request("b")));
    assert!(futures::poll!(&mut second).is_pending());
    drop(first);
    assert_eq!(querier.receive().await, scheduler_message::Message::Cancel(pb::TaskCancel { id }));
    // The slot is free only after the querier reports the task as done.
    querier.finish(id).await;
    let (id, name) = querier.task().await;
    assert_eq!(name, "b");
    querier.finish(id).await;
    assert!(second.await.is_ok());
}

/// Cancellation also propagates over gRPC, from the frontend through the scheduler to the querier.
#[tokio::test]
async fn a_dropped_call_crosses_the_network() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let served = tonic::transport::Server::builder().add_service(scheduler_server(scheduler()));
    tokio::spawn(served.serve_with_incoming(TcpListenerStream::new(listener)));
    let client = || {
        let endpoint = tonic::transport::Endpoint::from_shared(format!("http://{addr}")).unwrap();
        SchedulerGrpc::new(endpoint.connect_lazy())
    };
    let mut querier = Querier::connect(&client(), 1).await;
    let frontend = client();
    let call = tokio::spawn(async move { frontend.execute(request("a")).await });
    let (id, _) = querier.task().await;
    call.abort();
    assert_eq!(querier.receive().await, scheduler_message::Message::Cancel(pb::TaskCancel { id }));
}

#[tokio::test]
async fn full_queue_rejects_tasks() {
    let scheduler = scheduler();
    let mut waiting = [request("a"), request("b")].map(|r| Box::pin(scheduler.execute(r)));
    for caller in &mut waiting {
        assert!(futures::poll!(caller).is_pending());
    }
    let rejected = scheduler.execute(request("c")).await;
    assert_eq!(
        rejected,
        Err(RpcError::Exhausted(
            "too many outstanding requests: 2 parts of the tenant's queries wait already, which is the limit".into()
        ))
    );
    // Cancelled tasks free their space in the queue.
    drop(waiting);
    let mut again = Box::pin(scheduler.execute(request("d")));
    assert!(futures::poll!(&mut again).is_pending());
}

#[tokio::test]
async fn tasks_of_a_vanished_querier_go_to_another_but_not_for_ever() {
    let scheduler = scheduler();
    let mut caller = Box::pin(scheduler.execute(request("a")));
    assert!(futures::poll!(&mut caller).is_pending());
    for _ in 0..crate::state::ATTEMPTS_MAX {
        let mut querier = Querier::connect(&*scheduler, 1).await;
        assert_eq!(querier.task().await.1, "a");
        drop(querier);
    }
    assert_matches!(caller.await, Err(RpcError::Unavailable(_)));
}

#[tokio::test]
async fn a_retry_waits_for_another_querier_and_holds_up_nobody() {
    let scheduler = scheduler();
    let mut good = Querier::connect_as(&*scheduler, "good", 1).await;
    let mut first = Box::pin(scheduler.execute(request("first")));
    assert!(futures::poll!(&mut first).is_pending());
    let (busy_with, _) = good.task().await;
    let mut bad = Querier::connect_as(&*scheduler, "bad", 4).await;
    let retry = pb::ExecuteRequest { avoided_queriers: vec!["bad".into()], ..request("retry") };
    let mut callers = [retry, request("other")].map(|request| Box::pin(scheduler.execute(request)));
    for caller in &mut callers {
        assert!(futures::poll!(caller).is_pending());
    }
    assert_eq!(bad.task().await.1, "other");
    good.finish(busy_with).await;
    assert_eq!(good.task().await.1, "retry");
}

#[tokio::test]
async fn a_sick_querier_gives_its_tasks_up_and_gets_new_ones_once_it_is_well() {
    let scheduler = scheduler();
    let mut sick = Querier::connect_as(&*scheduler, "sick", 4).await;
    let mut caller = Box::pin(scheduler.execute(request("a")));
    assert!(futures::poll!(&mut caller).is_pending());
    let (id, _) = sick.task().await;
    let mut well = Querier::connect_as(&*scheduler, "well", 1).await;
    sick.announce("sick", 4, false).await;
    assert_eq!(sick.receive().await, scheduler_message::Message::Cancel(pb::TaskCancel { id }));
    assert_eq!(well.task().await.0, id);

    let mut other = Box::pin(scheduler.execute(request("takes the reserved permit")));
    assert!(futures::poll!(&mut other).is_pending());
    well.task().await;

    // Its report of the cancelled task is no outcome.
    sick.finish(id).await;
    sick.announce("sick", 4, true).await;
    let mut next = Box::pin(scheduler.execute(request("b")));
    assert!(futures::poll!(&mut next).is_pending());
    assert_eq!(sick.task().await.1, "b");
    well.finish(id).await;
    assert_eq!(caller.await.unwrap().querier, "well");
}

/// Runs a querier that always reports good health. While `is_broken`, it fails each task after `delay`.
async fn serve(scheduler: Arc<QueryScheduler>, name: &str, is_broken: Arc<Mutex<bool>>, delay: Duration) {
    let mut querier = Querier::connect_as(&*scheduler, name, 4).await;
    loop {
        let scheduler_message::Message::Start(start) = querier.receive().await else { continue };
        let mut outcome = pb::TaskOutcome::default();
        if *is_broken.lock() {
            tokio::time::sleep(delay).await;
            let error = pb::TaskError { status: 500, ..Default::default() };
            outcome.outcome = Some(pb::task_outcome::Outcome::Error(error));
        }
        querier
            .send(worker_message::Message::Done(pb::TaskDone { id: start.id, outcome: Some(outcome), cpu_ns: 0 }))
            .await;
    }
}

/// Sends a task every two seconds, and counts those that go to the querier "bad".
async fn tasks_at_bad(scheduler: &Arc<QueryScheduler>) -> usize {
    let mut callers = tokio::task::JoinSet::new();
    for tenant in 0..60 {
        tokio::time::sleep(Duration::from_secs(2)).await;
        let (scheduler, task) = (scheduler.clone(), pb::ExecuteRequest { tenant: tenant.to_string(), ..request("a") });
        callers.spawn(async move { scheduler.execute(task).await.unwrap().querier });
    }
    callers.join_all().await.into_iter().filter(|querier| querier == "bad").count()
}

#[tokio::test(start_paused = true)]
async fn a_failing_querier_gets_only_probes_until_it_works() {
    for delay in [0, 2, 10].map(Duration::from_secs) {
        let (scheduler, is_broken) = (scheduler(), Arc::new(Mutex::new(true)));
        tokio::spawn(serve(scheduler.clone(), "good", Arc::default(), delay));
        let connection = tokio::spawn(serve(scheduler.clone(), "bad", is_broken.clone(), delay));
        assert_eq!(tasks_at_bad(&scheduler).await, 1, "{delay:?}");
        connection.abort();
        tokio::spawn(serve(scheduler.clone(), "bad", is_broken.clone(), delay));
        assert_eq!(tasks_at_bad(&scheduler).await, 0, "a new connection proves nothing");
        *is_broken.lock() = false;
        assert!(tasks_at_bad(&scheduler).await > 15, "{delay:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_querier_whose_results_hold_up_its_probes_is_not_ejected() {
    for (interval_ms, is_ejected) in [(50, false), (250, false), (2000, true)] {
        let scheduler = scheduler();
        let mut busy = Querier::connect_as(&*scheduler, "busy", 1).await;
        let mut caller = Box::pin(scheduler.execute(request("a")));
        assert!(futures::poll!(&mut caller).is_pending());
        busy.task().await;
        tokio::spawn(serve(scheduler.clone(), "other", Arc::default(), Duration::ZERO));
        let mut was_ejected = false;
        for _ in 0..20_000 / interval_ms {
            sleep(Duration::from_millis(interval_ms)).await;
            was_ejected |= !scheduler.avoided_queriers().is_empty();
            busy.messages.send(Ok(pb::WorkerMessage::default())).await.unwrap();
        }
        assert_eq!(busy.task().await.1, skald_outliers::probe::NAME);
        assert_eq!(was_ejected, is_ejected, "a busy notice every {interval_ms} ms");
    }
}

#[tokio::test]
async fn deadlines_end_the_wait() {
    let scheduler = scheduler();
    let hurried = pb::ExecuteRequest { timeout_ms: 1, ..request("a") };
    assert_matches!(scheduler.execute(hurried).await, Err(RpcError::Deadline(_)));
}

#[tokio::test(start_paused = true)]
async fn a_waiting_query_is_rejected_only_once_there_is_a_querier() {
    let scheduler = scheduler();
    let call = |id: u64| {
        let ticket = Some(pb::QueryTicket { id, has_begun: false, refuse_after_ms: Some(30_000) });
        let (scheduler, request) =
            (scheduler.clone(), pb::ExecuteRequest { ticket, tenant: id.to_string(), ..request("a") });
        tokio::spawn(async move { scheduler.execute(request).await })
    };
    let status = |outcome: pb::TaskOutcome| match outcome.outcome {
        Some(pb::task_outcome::Outcome::Error(error)) => error.status,
        _ => 200,
    };
    // The last query neither has its turn nor finds a permit.
    let calls = [1, 2, 3, 4, 5, 6].map(call);
    sleep(Duration::from_secs(40)).await;
    assert!(calls.iter().all(|call| !call.is_finished()));
    let mut querier = Querier::connect(&*scheduler, 1).await;
    let (id, _) = querier.task().await;
    let [first, .., last] = calls;
    assert_eq!(status(last.await.unwrap().unwrap()), 429);
    querier.finish(id).await;
    assert!(first.await.unwrap().unwrap().has_begun);
}

#[tokio::test]
async fn shutdown_drains_and_rejects_new_tasks() {
    let scheduler = scheduler();
    let mut querier = Querier::connect(&*scheduler, 1).await;
    let mut caller = Box::pin(scheduler.execute(request("a")));
    assert!(futures::poll!(&mut caller).is_pending());
    let (id, _) = querier.task().await;
    let mut stopping = Box::pin(scheduler.shutdown(Duration::from_secs(60)));
    assert!(futures::poll!(&mut stopping).is_pending());
    assert_matches!(scheduler.execute(request("b")).await, Err(RpcError::Unavailable(_)));
    querier.finish(id).await;
    assert!(caller.await.is_ok());
    stopping.await;
    assert!(querier.incoming.next().await.is_none());
}
