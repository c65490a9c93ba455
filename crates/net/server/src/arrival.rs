//! Timeout for request bodies that stall, on every route.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::{
    body::Body,
    extract::{Request, State},
    middleware::Next,
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use http_body::{Body as _, Frame, SizeHint};
use tokio_util::sync::CancellationToken;

use crate::{ApiError, patience::Patience};

/// The response to a stalled request. It is a 503 because agents retry after that, but drop the batch after a 408.
pub(crate) fn stalled() -> ApiError {
    ApiError::unavailable("the request stopped arriving half way", Duration::from_secs(1))
}

/// Responds to requests that were rejected before routing, and applies the stall timeout to all other bodies.
pub(crate) async fn middleware(State(closing): State<CancellationToken>, mut request: Request, next: Next) -> Response {
    if let Some(refusal) = request.extensions_mut().remove::<ApiError>() {
        return refusal.into_response();
    }
    if request.body().is_end_stream() {
        return next.run(request).await;
    }
    let gone = Arc::new(AtomicBool::new(false));
    let request =
        request.map(|body| Body::new(Arriving { body, patience: Patience::new(closing), gone: gone.clone() }));
    let response = next.run(request).await;
    // The handler only saw a truncated body, so its response would give the wrong reason.
    if gone.load(Ordering::Relaxed) { stalled().into_response() } else { response }
}

/// A request body that fails when the client stalls.
struct Arriving {
    body: Body,
    patience: Patience,
    gone: Arc<AtomicBool>,
}

impl http_body::Body for Arriving {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) {
            let bytes = frame.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref().map(Bytes::len));
            self.patience.progress(bytes.unwrap_or(0));
            return Poll::Ready(frame);
        }
        ready!(self.patience.poll_end(cx));
        self.gone.store(true, Ordering::Relaxed);
        Poll::Ready(Some(Err(axum::Error::new(stalled()))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
