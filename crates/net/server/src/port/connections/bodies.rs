//! Bodies that keep the account of their connection up to date.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use hyper::body::Incoming;

use super::{Connection, OpenRequest};

/// A request's body, which reports the bytes that leave hyper's buffers.
pub(crate) struct RequestBody {
    body: Incoming,
    connection: Connection,
    /// Whether more data may arrive for which the handler is not waiting.
    is_paused: bool,
}

impl RequestBody {
    pub(crate) fn new(body: Incoming, connection: Connection) -> Self {
        let has_data = !body.is_end_stream();
        let mut this = Self { body, connection, is_paused: false };
        this.report(0, has_data);
        this
    }

    fn report(&mut self, taken: usize, is_paused: bool) {
        let was_paused = std::mem::replace(&mut self.is_paused, is_paused);
        if taken > 0 || was_paused != is_paused {
            self.connection.update(|usage, _| usage.take(taken, was_paused, is_paused));
        }
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        self.report(0, false);
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        let has_more = !self.body.is_end_stream();
        match &polled {
            Poll::Ready(Some(Ok(frame))) => self.report(frame.data_ref().map_or(0, Bytes::len), has_more),
            _ => self.report(0, false),
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Returns a response's body that keeps its `request` open until hyper has taken all of it.
pub(crate) fn response_body(
    body: axum::body::Body,
    request: OpenRequest,
) -> impl Body<Data = Bytes, Error = axum::Error> {
    // Of the adapters that can own a value, this one keeps the length of the body.
    body.map_err(move |error| {
        let _open = &request;
        error
    })
}
