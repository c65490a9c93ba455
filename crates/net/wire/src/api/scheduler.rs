//! The query scheduler's contract, see `proto/query.proto`.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use async_trait::async_trait;
use futures::{Stream, StreamExt};
use prost::Message;
use skald_model::ErrorCode;
use tonic::{Request, Response, Status, Streaming, transport::Channel};

use super::{Outgoing, OutgoingChannel, PeerChannel, RpcStream, unchanged};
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
    /// ends, its running tasks go to another querier.
    async fn work(&self, messages: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError>;
}

/// gRPC client of a scheduler.
#[derive(Clone, Debug)]
pub struct SchedulerGrpc(query_scheduler_client::QuerySchedulerClient<OutgoingChannel>);

impl SchedulerGrpc {
    /// Creates a client of whichever process has the address, without an interceptor.
    pub fn new(channel: Channel) -> Self {
        Self::with_outgoing(PeerChannel::to_anyone(channel), unchanged)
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
        Ok(self.0.clone().execute(request).await?.into_inner())
    }

    async fn work(&self, messages: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
        let incoming = self.0.clone().work(UntilFailure(messages)).await?.into_inner();
        Ok(incoming.map(|m| m.map_err(RpcError::from)).boxed())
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
        let error = pb::TaskError { status: 400, message, code: ErrorCode::MemoryLimit.name().to_owned() };
        result.outcome = Some(pb::task_outcome::Outcome::Error(error));
    }
    message
}

/// Serves `api` over gRPC.
pub fn scheduler_server(
    api: Arc<dyn SchedulerApi>,
) -> query_scheduler_server::QuerySchedulerServer<impl query_scheduler_server::QueryScheduler> {
    query_scheduler_server::QuerySchedulerServer::new(Adapter(api))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

struct Adapter(Arc<dyn SchedulerApi>);

#[async_trait]
impl query_scheduler_server::QueryScheduler for Adapter {
    type WorkStream = Pin<Box<dyn Stream<Item = Result<pb::SchedulerMessage, Status>> + Send>>;

    async fn execute(&self, request: Request<pb::ExecuteRequest>) -> Result<Response<pb::TaskOutcome>, Status> {
        Ok(Response::new(self.0.execute(request.into_inner()).await?))
    }

    async fn work(&self, request: Request<Streaming<pb::WorkerMessage>>) -> Result<Response<Self::WorkStream>, Status> {
        let messages = request.into_inner().map(|m| m.map_err(RpcError::from)).boxed();
        let stream = self.0.work(messages).await?;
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
