//! Reserves memory for request bodies before their handlers get them, and names the owner of each connection.
//!
//! Pushes and the results of queriers have their own reservations, because they can wait for memory. All other requests are
//! refused at once.

use std::{
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::{
    body::Body,
    extract::{ConnectInfo, MatchedPath, Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use http_body::{Body as _, Frame, SizeHint};
use skald_access::{Requirement, Right, User};
use skald_memory::{Memory, Owner, Part, Share, Shortage};

use crate::{
    api::ApiError,
    auth::{Grant, TenantPolicy},
    port::{Connection, Cost, Messages},
};

/// The call in which a querier sends all its results. A shortage must fail one result, and not the call.
const WORK_PATH: &str = "/skald.v1.QueryScheduler/Work";

/// State of the middleware for [`external`] clients.
#[derive(Clone)]
pub(crate) struct BodyMemory {
    pub(crate) memory: Memory,
    pub(crate) tenants: Arc<TenantPolicy>,
    /// `server.http_path_prefix`
    pub(crate) prefix: Arc<str>,
}

impl BodyMemory {
    /// The tenant of a request that has passed the login, or its user if the route has no tenant.
    fn owner(&self, request: &Request) -> Owner {
        match (request.extensions().get::<Grant>(), request.extensions().get::<Arc<User>>()) {
            (Some(Grant::Tenants(allowed)), _) => Owner::named(allowed.first().map(|(tenant, _)| tenant)),
            (_, Some(user)) => Owner::named(user.name()),
            _ => Owner::named(self.tenants.named(request.headers()).unwrap_or_default().first()),
        }
    }
}

/// Middleware for the requests of external clients, after their login.
pub(crate) async fn external(State(state): State<BodyMemory>, request: Request, next: Next) -> Response {
    let path = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let need = path.map(|path| Requirement::of(path.strip_prefix(&*state.prefix).unwrap_or(path), true));
    // These routes read no body, and anybody may call them.
    if matches!(need, None | Some(Some(Requirement::Nothing))) {
        return next.run(request).await;
    }
    let owner = state.owner(&request);
    set_owner(&request, owner);
    if need.flatten() == Some(Requirement::Right(Right::Push)) || request.body().is_end_stream() {
        return next.run(request).await;
    }
    // The handler keeps the parsed form after it has dropped the body.
    let reservation = Reservation::new(&state.memory, owner);
    let response = next.run(reservation.cover(request, Cost::Form(0))).await;
    // After a shortage the handler saw a truncated body, so its response would give the wrong reason.
    match reservation.shortage.get() {
        None => response,
        Some(shortage @ Shortage::TooLarge { .. }) => ApiError::body_too_large(shortage.to_string()).into_response(),
        Some(shortage) => ApiError::unavailable(shortage.to_string(), Duration::from_secs(1)).into_response(),
    }
}

/// Middleware for gRPC calls between processes. They have no login, so their owner is the caller's address and the
/// service.
pub(crate) async fn internal(State(memory): State<Memory>, mut request: Request, next: Next) -> Response {
    let Some(service) = request.extensions().get::<MatchedPath>() else { return next.run(request).await };
    let caller = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip());
    let owner = Owner::named((caller, service.as_str()));
    set_owner(&request, owner);
    if request.uri().path().ends_with(WORK_PATH) {
        request.extensions_mut().insert(memory);
        return next.run(request).await;
    }
    let request = Reservation::new(&memory, owner).cover(request, Cost::Grpc(Messages::default()));
    next.run(request).await
}

fn set_owner(request: &Request, owner: Owner) {
    if let Some(connection) = request.extensions().get::<Connection>() {
        connection.set_owner(owner);
    }
}

/// The memory of one body.
struct Reservation {
    share: Share,
    shortage: OnceLock<Shortage>,
}

impl Reservation {
    fn new(memory: &Memory, owner: Owner) -> Arc<Self> {
        Arc::new(Self { share: memory.share_for(Part::Requests, owner), shortage: OnceLock::new() })
    }

    fn cover(self: &Arc<Self>, request: Request, cost: Cost) -> Request {
        request.map(|body| Body::new(ReservedBody { body, cost, reservation: Arc::clone(self) }))
    }
}

/// A request body that fails when there is no memory for its next frame.
struct ReservedBody {
    body: Body,
    cost: Cost,
    reservation: Arc<Reservation>,
}

impl ReservedBody {
    fn admit(&mut self, mut frame: Frame<Bytes>) -> Result<Frame<Bytes>, axum::Error> {
        let Some(data) = frame.data_mut() else { return Ok(frame) };
        if let Err(shortage) = self.reservation.share.hold(self.cost.after(data) as u64) {
            let text = self.reservation.shortage.get_or_init(|| shortage).to_string();
            // tonic answers with a status that it finds among the causes of an error.
            return Err(axum::Error::new(tonic::Status::unavailable(text)));
        }
        if matches!(self.cost, Cost::Form(_)) {
            // Handlers collect the frames, and even a short one would keep a whole read buffer alive.
            *data = Bytes::copy_from_slice(data);
        }
        Ok(frame)
    }
}

impl http_body::Body for ReservedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        Poll::Ready(frame.map(|frame| self.admit(frame?)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
