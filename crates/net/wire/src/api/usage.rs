//! The contract for figures about the bucket, see `proto/gateway.proto`.

use std::sync::Arc;

use async_trait::async_trait;
use tonic::{Request, Response, Status, transport::Channel};

use super::{Outgoing, OutgoingChannel};
use crate::{
    MESSAGE_BYTES_MAX, RpcError,
    pb::{
        self,
        usage_client::UsageClient,
        usage_server::{Usage, UsageServer},
    },
};

/// An index gateway as status pages see it.
#[async_trait]
pub trait UsageApi: Send + Sync + 'static {
    /// Each tenant's part of the bucket, in the order of their names.
    async fn stored(&self) -> Result<Vec<pb::TenantStored>, RpcError>;
}

/// A gateway in another process.
#[derive(Clone, Debug)]
pub struct UsageGrpc(UsageClient<OutgoingChannel>);

impl UsageGrpc {
    /// Speaks over `channel`; every call passes `outgoing` first.
    pub fn with_outgoing(channel: Channel, outgoing: Outgoing) -> Self {
        Self(UsageClient::with_interceptor(channel, outgoing).max_decoding_message_size(MESSAGE_BYTES_MAX))
    }
}

#[async_trait]
impl UsageApi for UsageGrpc {
    async fn stored(&self) -> Result<Vec<pb::TenantStored>, RpcError> {
        Ok(self.0.clone().stored(pb::Empty {}).await?.into_inner().tenants)
    }
}

/// Serves `api` over gRPC.
pub fn usage_server(api: Arc<dyn UsageApi>) -> UsageServer<impl Usage> {
    UsageServer::new(Adapter(api))
}

struct Adapter(Arc<dyn UsageApi>);

#[async_trait]
impl Usage for Adapter {
    async fn stored(&self, _: Request<pb::Empty>) -> Result<Response<pb::StoredAnswer>, Status> {
        Ok(Response::new(pb::StoredAnswer { tenants: self.0.stored().await? }))
    }
}
