//! A request body that knows its last frame as such.
//!
//! tonic reports the end of a body only after its last frame. HTTP/2 then ends the stream with an empty frame, which costs
//! the caller another write, and wakes the callee again.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use http_body::{Body, Frame};
use tonic::Status;

type Polled = Poll<Option<Result<Frame<Bytes>, Status>>>;

/// Reads one frame ahead, if that takes no waiting.
pub(super) struct Lookahead {
    body: tonic::body::Body,
    next: Polled,
}

impl Lookahead {
    pub(super) const fn new(body: tonic::body::Body) -> Self {
        Self { body, next: Poll::Pending }
    }
}

impl Body for Lookahead {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled {
        if self.next.is_pending() {
            self.next = Poll::Ready(ready!(Pin::new(&mut self.body).poll_frame(context)));
        }
        let after = match self.next {
            Poll::Ready(Some(Ok(_))) => Pin::new(&mut self.body).poll_frame(context),
            _ => Poll::Ready(None),
        };
        std::mem::replace(&mut self.next, after)
    }

    fn is_end_stream(&self) -> bool {
        matches!(self.next, Poll::Ready(None))
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, channel::mpsc};
    use http_body_util::{BodyExt, StreamBody};

    use super::*;

    fn next(body: &mut Lookahead) -> Option<Bytes> {
        body.frame().now_or_never()??.unwrap().into_data().ok()
    }

    #[test]
    fn no_frame_waits_for_the_next_and_the_last_ends_the_stream() {
        let (sender, receiver) = mpsc::unbounded::<Result<Frame<Bytes>, Status>>();
        let mut body = Lookahead::new(tonic::body::Body::new(StreamBody::new(receiver)));
        sender.unbounded_send(Ok(Frame::data("a".into()))).unwrap();
        assert_eq!(next(&mut body).unwrap(), "a");
        assert!(next(&mut body).is_none() && !body.is_end_stream());

        sender.unbounded_send(Ok(Frame::data("b".into()))).unwrap();
        sender.unbounded_send(Ok(Frame::data("c".into()))).unwrap();
        drop(sender);
        for (data, is_last) in [("b", false), ("c", true)] {
            assert_eq!(next(&mut body).unwrap(), data);
            assert_eq!(body.is_end_stream(), is_last);
        }
    }
}
