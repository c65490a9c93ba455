//! Runs hyper over a connection in memory, and records the requests that its service gets.

use std::{cell::RefCell, convert::Infallible, rc::Rc, sync::LazyLock};

use bytes::Bytes;
use futures::{executor::LocalPool, task::LocalSpawnExt};
use http::{HeaderMap, Method, Response, Uri, Version};
use http_body_util::BodyExt;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use skald_server::{Inbound, Rejection};
use tokio::{
    io::{self, AsyncRead, AsyncWriteExt, DuplexStream},
    runtime::{Builder, Runtime},
};

/// The layer registers its stall timers here. The runtime never runs, so they never fire.
static TIMERS: LazyLock<Runtime> = LazyLock::new(|| Builder::new_current_thread().enable_time().build().unwrap());

/// The record of one connection.
#[derive(Debug, Default)]
pub(super) struct Served {
    pub(super) requests: Vec<Request>,
    /// The message with which the layer rejected the next request.
    pub(super) rejection: Option<String>,
    /// The error with which hyper ended the connection.
    pub(super) error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) method: Method,
    pub(super) url: Uri,
    pub(super) version: Version,
    pub(super) headers: HeaderMap,
    /// `None` if the body is invalid or incomplete.
    pub(super) body: Option<Bytes>,
    pub(super) trailers: Option<HeaderMap>,
}

/// Sends `pieces` to hyper.
pub(super) fn serve_alone(pieces: &[&[u8]]) -> Served {
    serve(pieces, |stream, _| stream)
}

/// Sends `pieces` through the layer to hyper.
pub(super) fn serve_layered(pieces: &[&[u8]]) -> Served {
    serve(pieces, Inbound::new)
}

fn serve<R: AsyncRead + Unpin + 'static>(pieces: &[&[u8]], layer: fn(DuplexStream, Rejection) -> R) -> Served {
    let _timers = TIMERS.enter();
    let len: usize = pieces.iter().map(|piece| piece.len()).sum();
    let (mut client, server) = io::duplex(len.max(1));
    let rejection = Rejection::default();
    let served = Rc::default();
    let mut pool = LocalPool::new();
    pool.spawner().spawn_local(run(layer(server, rejection.clone()), rejection, Rc::clone(&served))).unwrap();
    for piece in pieces {
        if pool.run_until(client.write_all(piece)).is_err() {
            break;
        }
        // The server handles each piece completely, so the end of the input cancels no complete request.
        pool.run_until_stalled();
    }
    drop(client);
    pool.run_until_stalled();
    Rc::into_inner(served).expect("the connection ends with its input").into_inner()
}

async fn run(input: impl AsyncRead + Unpin, rejection: Rejection, served: Rc<RefCell<Served>>) {
    let service = service_fn(|request| {
        let rejection = rejection.take().map(|error| error.message().to_owned());
        record(request, rejection, &served)
    });
    let result = http1::Builder::new().serve_connection(TokioIo::new(io::join(input, io::sink())), service).await;
    served.borrow_mut().error = result.err().map(|error| error.to_string());
}

async fn record(
    request: http::Request<Incoming>,
    rejection: Option<String>,
    served: &RefCell<Served>,
) -> Result<Response<String>, Infallible> {
    assert_eq!(served.borrow().rejection, None, "a request follows a rejection");
    if rejection.is_some() {
        served.borrow_mut().rejection = rejection;
        return Ok(Response::default());
    }
    let (head, body) = request.into_parts();
    let body = body.collect().await.ok();
    served.borrow_mut().requests.push(Request {
        method: head.method,
        url: head.uri,
        version: head.version,
        headers: head.headers,
        trailers: body.as_ref().and_then(|body| body.trailers().cloned()),
        body: body.map(|body| body.to_bytes()),
    });
    Ok(Response::default())
}
