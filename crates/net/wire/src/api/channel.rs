//! The caller's half of addressed calls. `skald_server` has the half that refuses them.

use std::task::{Context, Poll};

use futures::StreamExt;
use http_body_util::{BodyExt, BodyStream, StreamBody};
use prometheus_client::metrics::counter::Counter;
use skald_memory::{Memory, Owner, Part};
use skald_ring::{ADDRESSED_PREFIX, Callee, INCARNATION_HEADER};
use tonic::{
    Status,
    body::Body,
    codegen::{
        BoxFuture, Service, StdError,
        http::{Request, Response},
    },
    transport::Channel,
};

use super::lookahead::Lookahead;

/// A response up to this size reserves no memory while it arrives, so that a shortage fails no probe.
const UNRESERVED_BYTES: u64 = 1 << 20;

/// A channel whose calls name one process, and fail as unavailable if another one answers.
#[derive(Clone, Debug)]
pub struct PeerChannel {
    channel: Channel,
    callee: Option<Callee>,
    traffic: Option<Traffic>,
    memory: Option<Memory>,
}

/// Counters for the bytes of messages.
#[derive(Clone, Debug)]
pub struct Traffic {
    /// Bytes of requests.
    pub sent: Counter,
    /// Bytes of responses.
    pub received: Counter,
}

impl PeerChannel {
    /// A channel to `callee`.
    pub const fn new(channel: Channel, callee: Callee) -> Self {
        Self { channel, callee: Some(callee), traffic: None, memory: None }
    }

    /// Counts the channel's messages in `traffic`.
    pub fn metered(self, traffic: Traffic) -> Self {
        Self { traffic: Some(traffic), ..self }
    }

    /// Charges the results of queries to their tenants in `memory` while they arrive.
    pub fn within(self, memory: Memory) -> Self {
        Self { memory: Some(memory), ..self }
    }

    /// A channel to whichever process has the address.
    pub const fn to_anyone(channel: Channel) -> Self {
        Self { channel, callee: None, traffic: None, memory: None }
    }
}

impl Service<Request<Body>> for PeerChannel {
    type Response = Response<Body>;
    type Error = StdError;
    type Future = BoxFuture<Response<Body>, StdError>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StdError>> {
        self.channel.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let callee = self.callee;
        let traffic = self.traffic.clone();
        let payer = request.extensions().get::<Owner>().and_then(|owner| Some((self.memory.clone()?, *owner)));
        if let Some(traffic) = &traffic {
            request = request.map(|body| counted(body, traffic.sent.clone()));
        }
        request = request.map(|body| Body::new(Lookahead::new(body)));
        let addressed = callee.map_or(Ok(()), |callee| address(&mut request, &callee));
        let call = addressed.map(|()| self.channel.call(request));
        Box::pin(async move {
            let mut response = call?.await?;
            let author = response.headers().get(INCARNATION_HEADER).and_then(|value| value.to_str().ok());
            if callee.is_some_and(|callee| !callee.is_author(author)) {
                return Err(Status::unavailable("another process answers at its address").into());
            }
            if let Some((memory, owner)) = payer {
                response = response.map(|body| charged(body, memory, owner));
            }
            Ok(match traffic {
                Some(traffic) => response.map(|body| counted(body, traffic.received)),
                None => response,
            })
        })
    }
}

/// Returns a unary call whose response is part of a query of `tenant`. See [`PeerChannel::within`].
pub(super) fn for_tenant<T>(message: T, tenant: impl FnOnce(&T) -> &String) -> tonic::Request<T> {
    let owner = Owner::named(tenant(&message));
    let mut request = tonic::Request::new(message);
    request.extensions_mut().insert(owner);
    request
}

/// Charges `body` to `owner` until it is dropped. A shortage fails only this call, and not as a fault of the peer.
fn charged(body: Body, memory: Memory, owner: Owner) -> Body {
    let (mut share, mut received) = (None, 0);
    Body::new(StreamBody::new(BodyStream::new(body).map(move |frame| {
        let frame = frame?;
        received += frame.data_ref().map_or(0, |data| data.len() as u64);
        if received > UNRESERVED_BYTES {
            let share = share.get_or_insert_with(|| memory.share_for(Part::Queries, owner));
            share.hold(received).map_err(|shortage| Status::resource_exhausted(shortage.to_string()))?;
        }
        Ok::<_, Status>(frame)
    })))
}

fn counted(body: Body, bytes: Counter) -> Body {
    Body::new(body.map_frame(move |frame| {
        bytes.inc_by(frame.data_ref().map_or(0, |data| data.len() as u64));
        frame
    }))
}

fn address(request: &mut Request<Body>, callee: &Callee) -> Result<(), StdError> {
    for (name, value) in callee.headers() {
        request.headers_mut().insert(name, value.try_into()?);
    }
    if callee.incarnation.is_some() {
        // The channel adds the scheme and the authority.
        *request.uri_mut() = request.uri().path().replacen('/', ADDRESSED_PREFIX, 1).try_into()?;
    }
    Ok(())
}
