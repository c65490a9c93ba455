//! The contract that every process fulfils, see `proto/process.proto`.

use std::sync::Arc;

use async_trait::async_trait;
use tonic::{Request, Response, Status};

use super::{Outgoing, OutgoingChannel, PeerChannel};
use crate::{
    RpcError,
    pb::{
        self,
        process_client::ProcessClient,
        process_server::{Process, ProcessServer},
    },
};

/// Interface of any process for the others.
#[async_trait]
pub trait ProcessApi: Send + Sync + 'static {
    /// Returns the causes behind the health report of the process.
    async fn describe(&self) -> Result<pb::DescribeResponse, RpcError>;
}

/// gRPC client of a process.
#[derive(Clone, Debug)]
pub struct ProcessGrpc(ProcessClient<OutgoingChannel>);

impl ProcessGrpc {
    /// Creates a client that passes every call through `outgoing`.
    pub fn with_outgoing(channel: PeerChannel, outgoing: Outgoing) -> Self {
        Self(ProcessClient::with_interceptor(channel, outgoing))
    }
}

#[async_trait]
impl ProcessApi for ProcessGrpc {
    async fn describe(&self) -> Result<pb::DescribeResponse, RpcError> {
        Ok(self.0.clone().describe(pb::DescribeRequest {}).await?.into_inner())
    }
}

/// Serves `api` over gRPC.
pub fn process_server(api: Arc<dyn ProcessApi>) -> ProcessServer<impl Process> {
    ProcessServer::new(Adapter(api))
}

struct Adapter(Arc<dyn ProcessApi>);

#[async_trait]
impl Process for Adapter {
    async fn describe(&self, _: Request<pb::DescribeRequest>) -> Result<Response<pb::DescribeResponse>, Status> {
        Ok(Response::new(self.0.describe().await?))
    }
}
