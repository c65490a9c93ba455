//! The query scheduler's contract, see `proto/query.proto`.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use async_trait::async_trait;
use futures::{Stream, StreamExt, TryStreamExt, stream::BoxStream};
use parking_lot::Mutex;
use prost::Message;
use skald_memory::Memory;
use skald_model::ErrorCode;
use tokio::sync::Semaphore;
use tonic::{
    Request, Response, Status, Streaming, body::Body, codegen::http, server::NamedService, service::LayerExt,
    transport::Channel,
};
use tower::{Service, util::MapRequestLayer};

use super::{
    Outgoing, OutgoingChannel, PeerChannel, RpcStream,
    channel::for_tenant,
    worker_messages::{RunningTasks, WAITING_MAX, WorkerMessages},
};
use crate::{
    MESSAGE_BYTES_MAX, RpcError,
    pb::{self, query_scheduler_client, query_scheduler_server},
};

/// Interface of a query scheduler for frontends and queriers.
#[async_trait]
pub trait SchedulerApi: Send + Sync + 'static {
    /// Queues a task and waits for its outcome. A failed task has its error *in* the outcome; `Err` means that the task
    /// did not run to completion. Dropping the future cancels the task.
    async fn execute(&self, request: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError>;
    /// Connects a querier, which sends its capacity and outcomes and receives tasks and cancellations. If either stream
    /// ends, its running tasks go to another querier. An empty message says that results hold up the querier's stream.
    async fn work(&self, messages: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError>;
}

/// gRPC client of a scheduler.
#[derive(Clone, Debug)]
pub struct SchedulerGrpc(query_scheduler_client::QuerySchedulerClient<OutgoingChannel>);

impl SchedulerGrpc {
    /// Creates a client of whichever process has the address, without an interceptor.
    pub fn new(channel: Channel) -> Self {
        Self::with_outgoing(PeerChannel::to_anyone(channel), Ok)
    }

    /// Creates a client that passes every call through `outgoing`.
    pub fn with_outgoing(channel: PeerChannel, outgoing: Outgoing) -> Self {
        let client = query_scheduler_client::QuerySchedulerClient::with_interceptor(channel, outgoing);
        Self(client.max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX))
    }
}

#[async_trait]
impl SchedulerApi for SchedulerGrpc {
    async fn execute(&self, request: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
        let request = for_tenant(request, |request| &request.tenant);
        Ok(self.0.clone().execute(request).await?.into_inner())
    }

    async fn work(&self, messages: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
        Ok(self.0.clone().work(UntilFailure(messages)).await?.into_inner().err_into().boxed())
    }
}

/// Stream that ends at the first error, which the scheduler sees as a disconnect of the querier.
struct UntilFailure(RpcStream<pb::WorkerMessage>);

impl Stream for UntilFailure {
    type Item = pb::WorkerMessage;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.poll_next_unpin(cx).map(|next| next.and_then(Result::ok).map(within_limit))
    }
}

/// Replaces a result that is too large to send by an error. It would break the connection, and then that of each querier
/// that tries the task again.
fn within_limit(mut message: pb::WorkerMessage) -> pb::WorkerMessage {
    if message.encoded_len() > MESSAGE_BYTES_MAX
        && let Some(pb::worker_message::Message::Done(pb::TaskDone { outcome: Some(result), .. })) =
            &mut message.message
    {
        let megabytes = MESSAGE_BYTES_MAX >> 20;
        let message =
            format!("a part of the result has more than {megabytes} MiB; ask for fewer series, steps or lines");
        result.outcome = pb::TaskOutcome::failed(400, ErrorCode::MemoryLimit, message).outcome;
    }
    message
}

/// Serves `api` over gRPC. The results of queriers take their memory from the [`Memory`] among the extensions of the call.
pub fn scheduler_server(
    api: Arc<dyn SchedulerApi>,
) -> impl Service<http::Request<Body>, Response = http::Response<Body>, Error = Infallible, Future: Send>
+ NamedService
+ Clone {
    let adapter = Adapter { api, waiting: Arc::new(Semaphore::new(WAITING_MAX)) };
    let server = query_scheduler_server::QuerySchedulerServer::new(adapter)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    MapRequestLayer::new(set_work_body_aside).named_layer(server)
}

/// The body of a call of `Work`, as an extension of the call.
#[derive(Clone)]
struct WorkBody(Arc<Mutex<Body>>);

/// Keeps a querier's stream from tonic, which can neither delay a message nor skip one.
fn set_work_body_aside(mut request: http::Request<Body>) -> http::Request<Body> {
    if request.uri().path().ends_with("/Work") {
        let body = std::mem::take(request.body_mut());
        request.extensions_mut().insert(WorkBody(Arc::new(Mutex::new(body))));
    }
    request
}

struct Adapter {
    api: Arc<dyn SchedulerApi>,
    /// A permit for each result that waits for memory.
    waiting: Arc<Semaphore>,
}

#[async_trait]
impl query_scheduler_server::QueryScheduler for Adapter {
    type WorkStream = BoxStream<'static, Result<pb::SchedulerMessage, Status>>;

    async fn execute(&self, request: Request<pb::ExecuteRequest>) -> Result<Response<pb::TaskOutcome>, Status> {
        Ok(Response::new(self.api.execute(request.into_inner()).await?))
    }

    async fn work(&self, request: Request<Streaming<pb::WorkerMessage>>) -> Result<Response<Self::WorkStream>, Status> {
        let body = request.extensions().get::<WorkBody>().map(|body| std::mem::take(&mut *body.0.lock()));
        let memory = request.extensions().get::<Memory>().cloned().unwrap_or_else(Memory::unlimited);
        let tasks = RunningTasks::default();
        let messages = WorkerMessages::stream(body.unwrap_or_default(), memory, tasks.clone(), self.waiting.clone());
        let stream = self.api.work(messages).await?.inspect_ok(move |message| tasks.note(message));
        Ok(Response::new(stream.map(|m| m.map_err(Status::from)).boxed()))
    }
}

#[cfg(test)]
mod tests {
    use pb::{task_outcome::Outcome, worker_message::Message::Done};

    use super::*;

    #[test]
    fn a_result_that_cannot_be_sent_becomes_an_error() {
        for (bytes, is_error) in [(1 << 20, false), (MESSAGE_BYTES_MAX, true)] {
            let lines = Outcome::Log(pb::LogOutcome { entries: vec![0; bytes].into(), ..Default::default() });
            let outcome = Some(pb::TaskOutcome { outcome: Some(lines), ..Default::default() });
            let sent =
                within_limit(pb::WorkerMessage { message: Some(Done(pb::TaskDone { id: 1, outcome, cpu_ns: 0 })) });
            assert_eq!(sent.encoded_len() < 1000, is_error);
        }
    }
}
