//! The ingester's contract, see `proto/ingester.proto`.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::StreamExt;
use tonic::{Request, Response, Status, transport::Channel};

use super::{Outgoing, OutgoingChannel, PeerChannel, RpcStream};
use crate::{
    MESSAGE_BYTES_MAX, RpcError,
    compressed_rows::unpack_rows,
    pb::{self, ingester_client, ingester_server},
};

/// Time for which an ingester stores no rows of the tenants that its answer to [`IngesterApi::tenants`] lacks.
pub const TENANT_LIST_LEASE: Duration = Duration::from_secs(1);

/// Interface of an ingester for distributors and queriers.
#[async_trait]
pub trait IngesterApi: Send + Sync + 'static {
    /// Appends batches. `Ok` means that all streams are durable, except those listed in the outcome.
    async fn push(&self, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError>;
    /// Appends frames, with the same promise.
    async fn push_frames(&self, request: pb::FramePush) -> Result<pb::PushOutcome, RpcError>;
    /// Tells a standby which of its frames this ingester owns, and which it has committed.
    async fn confirm(&self, request: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError>;
    /// Streams the rows in memory. The first part carries the commit vector, even if there are no rows.
    async fn query(&self, request: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError>;
    /// Returns byte ranges of a memory section that a query has offered.
    async fn read_section(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError>;
    /// Lists the streams in memory.
    async fn streams(&self, request: pb::Selection) -> Result<pb::StreamsResponse, RpcError>;
    /// Returns the time range of the rows in memory.
    async fn bounds(&self, request: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError>;
    /// Lists the tenants of which it may hold rows. By default the list is incomplete, and so rules out none.
    async fn tenants(&self, _request: pb::TenantsRequest) -> Result<pb::TenantList, RpcError> {
        Ok(pb::TenantList::default())
    }
    /// Streams new rows as they arrive.
    async fn tail(&self, request: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError>;
    /// Returns the request, to test the connection.
    async fn probe(&self, request: pb::Padding) -> Result<pb::Padding, RpcError> {
        Ok(request)
    }
}

/// gRPC client of an ingester.
#[derive(Clone, Debug)]
pub struct IngesterGrpc(ingester_client::IngesterClient<OutgoingChannel>);

impl IngesterGrpc {
    /// Creates a client of whichever process has the address, without an interceptor.
    pub fn new(channel: Channel) -> Self {
        Self::with_outgoing(PeerChannel::to_anyone(channel), Ok)
    }

    /// Creates a client that passes every call through `outgoing`.
    pub fn with_outgoing(channel: PeerChannel, outgoing: Outgoing) -> Self {
        let client = ingester_client::IngesterClient::with_interceptor(channel, outgoing);
        Self(client.max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX))
    }
}

#[async_trait]
impl IngesterApi for IngesterGrpc {
    async fn push(&self, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        Ok(self.0.clone().push(request).await?.into_inner())
    }

    async fn push_frames(&self, request: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
        Ok(self.0.clone().push_frames(request).await?.into_inner())
    }

    async fn confirm(&self, request: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        Ok(self.0.clone().confirm(request).await?.into_inner())
    }

    async fn query(&self, request: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        let stream = self.0.clone().query(pb::QueryRows { compress: true, ..request }).await?.into_inner();
        let parts = stream.map(|part| {
            let part = part?;
            Ok(pb::QueryRowsPart { rows: unpack_rows(part.rows, part.plain_bytes)?, plain_bytes: 0, ..part })
        });
        Ok(parts.boxed())
    }

    async fn read_section(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        Ok(self.0.clone().read_section(request).await?.into_inner())
    }

    async fn streams(&self, request: pb::Selection) -> Result<pb::StreamsResponse, RpcError> {
        Ok(self.0.clone().streams(request).await?.into_inner())
    }

    async fn bounds(&self, request: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError> {
        Ok(self.0.clone().bounds(request).await?.into_inner())
    }

    async fn tenants(&self, request: pb::TenantsRequest) -> Result<pb::TenantList, RpcError> {
        Ok(self.0.clone().tenants(request).await?.into_inner())
    }

    async fn tail(&self, request: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        let stream = self.0.clone().tail(pb::TailRequest { compress: true, ..request }).await?.into_inner();
        let parts = stream.map(|part| {
            let part = part?;
            Ok(pb::TailPart { rows: unpack_rows(part.rows, part.plain_bytes)?, plain_bytes: 0, ..part })
        });
        Ok(parts.boxed())
    }

    async fn probe(&self, request: pb::Padding) -> Result<pb::Padding, RpcError> {
        Ok(self.0.clone().probe(request).await?.into_inner())
    }
}

/// Serves `api` over gRPC.
pub fn ingester_server(api: Arc<dyn IngesterApi>) -> ingester_server::IngesterServer<impl ingester_server::Ingester> {
    ingester_server::IngesterServer::new(Adapter(api))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

struct Adapter(Arc<dyn IngesterApi>);

type ServerStream<T> = std::pin::Pin<Box<dyn futures::Stream<Item = Result<T, Status>> + Send>>;

#[async_trait]
impl ingester_server::Ingester for Adapter {
    type QueryStream = ServerStream<pb::QueryRowsPart>;
    type TailStream = ServerStream<pb::TailPart>;

    async fn push(&self, request: Request<pb::PushBatches>) -> Result<Response<pb::PushOutcome>, Status> {
        Ok(Response::new(self.0.push(request.into_inner()).await?))
    }

    async fn push_frames(&self, request: Request<pb::FramePush>) -> Result<Response<pb::PushOutcome>, Status> {
        Ok(Response::new(self.0.push_frames(request.into_inner()).await?))
    }

    async fn confirm(&self, request: Request<pb::ConfirmRequest>) -> Result<Response<pb::ConfirmResponse>, Status> {
        Ok(Response::new(self.0.confirm(request.into_inner()).await?))
    }

    async fn query(&self, request: Request<pb::QueryRows>) -> Result<Response<Self::QueryStream>, Status> {
        let stream = self.0.query(request.into_inner()).await?;
        Ok(Response::new(stream.map(|part| part.map_err(Status::from)).boxed()))
    }

    async fn read_section(&self, request: Request<pb::SectionRanges>) -> Result<Response<pb::SectionBytes>, Status> {
        Ok(Response::new(self.0.read_section(request.into_inner()).await?))
    }

    async fn streams(&self, request: Request<pb::Selection>) -> Result<Response<pb::StreamsResponse>, Status> {
        Ok(Response::new(self.0.streams(request.into_inner()).await?))
    }

    async fn bounds(&self, request: Request<pb::BoundsRequest>) -> Result<Response<pb::BoundsResponse>, Status> {
        Ok(Response::new(self.0.bounds(request.into_inner()).await?))
    }

    async fn tenants(&self, request: Request<pb::TenantsRequest>) -> Result<Response<pb::TenantList>, Status> {
        Ok(Response::new(self.0.tenants(request.into_inner()).await?))
    }

    async fn probe(&self, request: Request<pb::Padding>) -> Result<Response<pb::Padding>, Status> {
        Ok(Response::new(self.0.probe(request.into_inner()).await?))
    }

    async fn tail(&self, request: Request<pb::TailRequest>) -> Result<Response<Self::TailStream>, Status> {
        let stream = self.0.tail(request.into_inner()).await?;
        Ok(Response::new(stream.map(|part| part.map_err(Status::from)).boxed()))
    }
}
