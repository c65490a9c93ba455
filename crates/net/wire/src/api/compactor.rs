//! The contract of compactors, see `proto/compactor.proto`.

use std::sync::Arc;

use async_trait::async_trait;
use tonic::{Request, Response, Status};

use super::{Outgoing, OutgoingChannel, PeerChannel};
use crate::{
    MESSAGE_BYTES_MAX, RpcError,
    pb::{
        self,
        compactor_client::CompactorClient,
        compactor_server::{Compactor, CompactorServer},
    },
};

/// Interface of a compactor for other processes.
#[async_trait]
pub trait CompactorApi: Send + Sync + 'static {
    /// Merges a part of the caller's job. On success all packs are in the bucket. A failure leaves only orphans.
    async fn merge_part(&self, request: pb::MergePartRequest) -> Result<pb::MergePartResponse, RpcError>;

    /// Runs the callee's share of a forced round. The round goes on if the call is dropped.
    async fn run_share(&self, request: pb::RunShareRequest) -> Result<pb::RunShareResponse, RpcError>;

    /// Lists the pending changes of retention that will remove stored rows.
    async fn pending_retention(&self) -> Result<Vec<pb::PendingChange>, RpcError>;

    /// Ends the delay of changes of retention in the callee.
    async fn apply_retention(&self, request: pb::ApplyRetentionRequest) -> Result<(), RpcError>;
}

/// gRPC client of a compactor.
#[derive(Clone, Debug)]
pub struct CompactorGrpc(CompactorClient<OutgoingChannel>);

impl CompactorGrpc {
    /// Creates a client that passes every call through `outgoing`.
    pub fn with_outgoing(channel: PeerChannel, outgoing: Outgoing) -> Self {
        Self(CompactorClient::with_interceptor(channel, outgoing).max_decoding_message_size(MESSAGE_BYTES_MAX))
    }
}

#[async_trait]
impl CompactorApi for CompactorGrpc {
    async fn merge_part(&self, request: pb::MergePartRequest) -> Result<pb::MergePartResponse, RpcError> {
        Ok(self.0.clone().merge_part(request).await?.into_inner())
    }

    async fn run_share(&self, request: pb::RunShareRequest) -> Result<pb::RunShareResponse, RpcError> {
        Ok(self.0.clone().run_share(request).await?.into_inner())
    }

    async fn pending_retention(&self) -> Result<Vec<pb::PendingChange>, RpcError> {
        Ok(self.0.clone().pending_retention(pb::PendingRetentionRequest {}).await?.into_inner().changes)
    }

    async fn apply_retention(&self, request: pb::ApplyRetentionRequest) -> Result<(), RpcError> {
        self.0.clone().apply_retention(request).await?;
        Ok(())
    }
}

/// Serves `api` over gRPC.
pub fn compactor_server(api: Arc<dyn CompactorApi>) -> CompactorServer<impl Compactor> {
    CompactorServer::new(Adapter(api)).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

struct Adapter(Arc<dyn CompactorApi>);

#[async_trait]
impl Compactor for Adapter {
    async fn merge_part(
        &self,
        request: Request<pb::MergePartRequest>,
    ) -> Result<Response<pb::MergePartResponse>, Status> {
        Ok(Response::new(self.0.merge_part(request.into_inner()).await?))
    }

    async fn run_share(&self, request: Request<pb::RunShareRequest>) -> Result<Response<pb::RunShareResponse>, Status> {
        Ok(Response::new(self.0.run_share(request.into_inner()).await?))
    }

    async fn pending_retention(
        &self,
        _: Request<pb::PendingRetentionRequest>,
    ) -> Result<Response<pb::PendingRetentionResponse>, Status> {
        Ok(Response::new(pb::PendingRetentionResponse { changes: self.0.pending_retention().await? }))
    }

    async fn apply_retention(
        &self,
        request: Request<pb::ApplyRetentionRequest>,
    ) -> Result<Response<pb::ApplyRetentionResponse>, Status> {
        self.0.apply_retention(request.into_inner()).await?;
        Ok(Response::new(pb::ApplyRetentionResponse {}))
    }
}
