//! The index gateway's contract, see `proto/gateway.proto`.

use std::sync::Arc;

use async_trait::async_trait;
use tonic::{Request, Response, Status};

use super::{Outgoing, OutgoingChannel, PeerChannel, channel::for_tenant};
use crate::{
    MESSAGE_BYTES_MAX, RpcError,
    pb::{self, index_gateway_client, index_gateway_server},
};

/// Interface of an index gateway for queriers, ingesters and compactors.
#[async_trait]
pub trait GatewayApi: Send + Sync + 'static {
    /// Returns the sections that may contain matching rows, in a view that covers the request's commit vector.
    async fn view(&self, request: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError>;
    /// Reports a committed log object. The call may be lost safely, because the gateway finds the object when needed.
    async fn committed(&self, notice: pb::CommitNotice) -> Result<(), RpcError>;
    /// Reports a committed root.
    async fn rooted(&self, notice: pb::RootNotice) -> Result<(), RpcError>;
    /// Returns the last position that the gateway has seen in each writer's log.
    async fn seen(&self) -> Result<pb::CommitVector, RpcError>;
}

/// gRPC client of a gateway.
#[derive(Clone, Debug)]
pub struct GatewayGrpc(index_gateway_client::IndexGatewayClient<OutgoingChannel>);

impl GatewayGrpc {
    /// Creates a client that passes every call through `outgoing`.
    pub fn with_outgoing(channel: PeerChannel, outgoing: Outgoing) -> Self {
        let client = index_gateway_client::IndexGatewayClient::with_interceptor(channel, outgoing);
        Self(client.max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX))
    }
}

#[async_trait]
impl GatewayApi for GatewayGrpc {
    async fn view(&self, request: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        let request = for_tenant(request, |request| &request.tenant);
        Ok(self.0.clone().view(request).await?.into_inner())
    }

    async fn committed(&self, notice: pb::CommitNotice) -> Result<(), RpcError> {
        self.0.clone().committed(notice).await?;
        Ok(())
    }

    async fn rooted(&self, notice: pb::RootNotice) -> Result<(), RpcError> {
        self.0.clone().rooted(notice).await?;
        Ok(())
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        Ok(self.0.clone().seen(pb::Empty {}).await?.into_inner())
    }
}

/// Serves `api` over gRPC.
pub fn gateway_server(
    api: Arc<dyn GatewayApi>,
) -> index_gateway_server::IndexGatewayServer<impl index_gateway_server::IndexGateway> {
    index_gateway_server::IndexGatewayServer::new(Adapter(api))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

struct Adapter(Arc<dyn GatewayApi>);

#[async_trait]
impl index_gateway_server::IndexGateway for Adapter {
    async fn view(&self, request: Request<pb::ViewRequest>) -> Result<Response<pb::ViewResponse>, Status> {
        Ok(Response::new(self.0.view(request.into_inner()).await?))
    }

    async fn committed(&self, request: Request<pb::CommitNotice>) -> Result<Response<pb::Empty>, Status> {
        self.0.committed(request.into_inner()).await?;
        Ok(Response::new(pb::Empty {}))
    }

    async fn rooted(&self, request: Request<pb::RootNotice>) -> Result<Response<pb::Empty>, Status> {
        self.0.rooted(request.into_inner()).await?;
        Ok(Response::new(pb::Empty {}))
    }

    async fn seen(&self, _: Request<pb::Empty>) -> Result<Response<pb::CommitVector>, Status> {
        Ok(Response::new(self.0.seen().await?))
    }
}
