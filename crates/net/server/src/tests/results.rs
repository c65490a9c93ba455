//! Tests of results that pass from a querier through a scheduler to a frontend, over gRPC.

use futures::{StreamExt, channel::mpsc};
use skald_memory::{Owner, Part};
use skald_wire::{
    RpcError,
    api::{PeerChannel, RpcStream, SchedulerApi, SchedulerGrpc, scheduler_server},
    pb::{self, task_outcome::Outcome, worker_message::Message::Done},
};
use tokio::sync::Mutex;

use super::*;

/// A scheduler of one querier, which answers each call with the querier's next result.
#[derive(Default)]
struct Relay(Mutex<Option<RpcStream<pb::WorkerMessage>>>);

#[async_trait::async_trait]
impl SchedulerApi for Relay {
    async fn execute(&self, _: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
        let mut messages = self.0.lock().await;
        loop {
            match messages.as_mut().unwrap().next().await.unwrap()?.message {
                Some(Done(done)) => return Ok(done.outcome.unwrap()),
                busy_notice => assert_eq!(busy_notice, None),
            }
        }
    }

    async fn work(&self, messages: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
        *self.0.lock().await = Some(messages);
        Ok(futures::stream::pending().boxed())
    }
}

#[tokio::test]
async fn a_result_without_memory_fails_only_its_task() {
    let mut fixture = Fixture::new(|_| {}).await;
    let mut mount = Mount::default();
    mount.grpc.add_service(scheduler_server(Arc::new(Relay::default())));
    fixture.server.mount(mount).await;
    let address = format!("http://{}", fixture.server.grpc_addr());
    let connect = || tonic::transport::Endpoint::from_shared(address.clone()).unwrap().connect_lazy();
    let (results, sent) = mpsc::unbounded();
    let _tasks = SchedulerGrpc::new(connect()).work(sent.boxed()).await.unwrap();
    let memory = Memory::new(24 << 20);
    let frontend = SchedulerGrpc::with_outgoing(PeerChannel::to_anyone(connect()).within(memory.clone()), Ok);
    let run = async |tenant: &str, megabytes: usize| {
        let lines = Outcome::Log(pb::LogOutcome { entries: vec![0; megabytes << 20].into(), next_hash: None });
        let outcome = Some(pb::TaskOutcome { outcome: Some(lines), ..Default::default() });
        results
            .unbounded_send(Ok(pb::WorkerMessage { message: Some(Done(pb::TaskDone { id: 1, outcome, cpu_ns: 0 })) }))
            .unwrap();
        let outcome = frontend.execute(pb::ExecuteRequest { tenant: tenant.into(), ..Default::default() }).await;
        match outcome.map(|outcome| outcome.outcome.unwrap()) {
            Ok(Outcome::Log(lines)) => format!("{} MiB", lines.entries.len() >> 20),
            Ok(Outcome::Error(error)) => format!("{} {}", error.status, error.code),
            Err(RpcError::Exhausted(text)) if text.contains("common.memory_limit (24MB)") => "shortage".to_owned(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(run("a", 60).await, "400 memory_limit", "too large for the scheduler");
    assert_eq!(run("a", 20).await, "shortage", "too large for the frontend");
    assert_eq!(run("b", 8).await, "8 MiB");

    // The frontend's memory goes to the tenant that holds less.
    let held = memory.share_for(Part::Queries, Owner::named("a"));
    held.hold(12 << 20).unwrap();
    assert_eq!(run("b", 7).await, "7 MiB");
    assert!(held.hold(12 << 20).is_err());
}
