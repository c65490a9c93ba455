//! The caller's half of addressed calls. `skald_server` has the half that refuses them.

use std::task::{Context, Poll};

use http_body_util::BodyExt;
use prometheus_client::metrics::counter::Counter;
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

/// A channel whose calls name one process, and fail as unavailable if another one answers.
#[derive(Clone, Debug)]
pub struct PeerChannel {
    channel: Channel,
    callee: Option<Callee>,
    traffic: Option<Traffic>,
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
        Self { channel, callee: Some(callee), traffic: None }
    }

    /// Counts the channel's messages in `traffic`.
    pub fn metered(self, traffic: Traffic) -> Self {
        Self { traffic: Some(traffic), ..self }
    }

    /// A channel to whichever process has the address.
    pub(super) const fn to_anyone(channel: Channel) -> Self {
        Self { channel, callee: None, traffic: None }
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
        if let Some(traffic) = &traffic {
            request = request.map(|body| counted(body, traffic.sent.clone()));
        }
        request = request.map(|body| Body::new(Lookahead::new(body)));
        let addressed = callee.map_or(Ok(()), |callee| address(&mut request, &callee));
        let call = addressed.map(|()| self.channel.call(request));
        Box::pin(async move {
            let response = call?.await?;
            let author = response.headers().get(INCARNATION_HEADER).and_then(|value| value.to_str().ok());
            if callee.is_some_and(|callee| !callee.is_author(author)) {
                return Err(Status::unavailable("another process answers at its address").into());
            }
            Ok(match traffic {
                Some(traffic) => response.map(|body| counted(body, traffic.received)),
                None => response,
            })
        })
    }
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
