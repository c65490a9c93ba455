//! Per-request fault injection and counters for the S3 server.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use hyper::body::Incoming;
use parking_lot::Mutex;
use s3s::Body;
use s3s::service::S3Service;
use tokio::sync::watch;

use super::backend::{Backend, Objects};

/// The handling of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Serve the request normally.
    Serve,
    /// Respond with 503 `SlowDown` without executing the request.
    Reject,
    /// Execute the request, then respond with 500 `InternalError`.
    FailAfter,
    /// Execute the request, then close the connection without responding.
    DropResponse,
    /// Close the connection without executing the request.
    DropRequest,
    /// Keep the connection open, neither executing the request nor responding.
    Hang,
    /// Execute the request, then keep the connection open without responding.
    HangAfter,
}

/// Request counters. Transferred bytes are counted by the client, not here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Requests by method (`GET`, `PUT`, ...), faults included.
    pub requests: BTreeMap<String, u64>,
    /// Requests with an injected fault.
    pub faults: u64,
}

impl Counts {
    /// Requests of one method.
    pub fn of(&self, method: &str) -> u64 {
        self.requests.get(method).copied().unwrap_or(0)
    }

    /// All requests.
    pub fn total(&self) -> u64 {
        self.requests.values().sum()
    }
}

/// Chooses a verdict from the method and the path, which begins with the bucket.
type Decide = Box<dyn FnMut(&str, &str) -> Verdict + Send>;

/// A handle that controls a server. Clones share their state.
#[derive(Clone)]
pub struct S3Handle {
    objects: Arc<Objects>,
    state: Arc<Mutex<State>>,
    paused: watch::Sender<bool>,
}

struct State {
    decide: Decide,
    /// Number of upcoming requests that get this verdict instead of that of `decide`.
    next: (u64, Verdict),
    latency: Duration,
    counts: Counts,
}

impl Default for S3Handle {
    fn default() -> Self {
        let state = State {
            decide: Box::new(|_, _| Verdict::Serve),
            next: (0, Verdict::Serve),
            latency: Duration::ZERO,
            counts: Counts::default(),
        };
        S3Handle { objects: Arc::default(), state: Arc::new(Mutex::new(state)), paused: watch::Sender::new(false) }
    }
}

impl S3Handle {
    /// Applies `verdict` to the next `requests` requests of any kind.
    pub fn fail_next(&self, requests: u64, verdict: Verdict) {
        self.state.lock().next = (requests, verdict);
    }

    /// Rejects every request until [`S3Handle::heal`].
    pub fn fail_all(&self) {
        self.decide(|_, _| Verdict::Reject);
    }

    /// Calls `decide` with the method and path (`/bucket/key`) of every request.
    pub fn decide(&self, decide: impl FnMut(&str, &str) -> Verdict + Send + 'static) {
        self.state.lock().decide = Box::new(decide);
    }

    /// Delays every response.
    pub fn set_latency(&self, latency: Duration) {
        self.state.lock().latency = latency;
    }

    /// Blocks all incoming requests until [`S3Handle::resume`].
    pub fn pause(&self) {
        self.paused.send_replace(true);
    }

    /// Releases blocked requests.
    pub fn resume(&self) {
        self.paused.send_replace(false);
    }

    /// Clears all faults and releases blocked requests.
    pub fn heal(&self) {
        let mut state = self.state.lock();
        state.decide = Box::new(|_, _| Verdict::Serve);
        state.next = (0, Verdict::Serve);
        state.latency = Duration::ZERO;
        drop(state);
        self.resume();
    }

    /// The counters so far.
    pub fn counts(&self) -> Counts {
        self.state.lock().counts.clone()
    }

    /// The keys of a bucket with their sizes, in order.
    pub fn objects(&self, bucket: &str) -> Vec<(String, u64)> {
        self.objects.list(bucket)
    }

    /// The content of an object.
    pub fn object(&self, bucket: &str, key: &str) -> Option<Bytes> {
        self.objects.body(bucket, key)
    }

    /// Stores an object without a request.
    pub fn put_object(&self, bucket: &str, key: &str, body: Bytes) -> anyhow::Result<()> {
        self.objects.write(bucket, key, body, None, None).map_err(|error| anyhow::anyhow!("{error:?}"))?;
        Ok(())
    }

    pub(super) fn backend(&self) -> Backend {
        Backend::new(self.objects.clone())
    }

    fn next_verdict(&self, method: &str, path: &str) -> (Verdict, Duration) {
        let mut state = self.state.lock();
        *state.counts.requests.entry(method.to_owned()).or_default() += 1;
        let verdict = if state.next.0 > 0 {
            state.next.0 -= 1;
            state.next.1
        } else {
            (state.decide)(method, path)
        };
        state.counts.faults += u64::from(verdict != Verdict::Serve);
        (verdict, state.latency)
    }

    pub(super) async fn serve(
        &self,
        service: &S3Service,
        request: Request<Incoming>,
    ) -> Result<Response<Body>, anyhow::Error> {
        let (verdict, latency) = self.next_verdict(request.method().as_str(), request.uri().path());
        // This cannot fail, because `self` owns the sender.
        let _ = self.paused.subscribe().wait_for(|paused| !paused).await;
        tokio::time::sleep(latency).await;
        match verdict {
            Verdict::DropRequest => anyhow::bail!("the request is dropped, as asked for"),
            Verdict::Hang => std::future::pending().await,
            Verdict::HangAfter => {
                self.call(service, request).await?;
                std::future::pending().await
            }
            Verdict::Reject => {
                // Drain the body, because a client that is still sending might not see the response.
                let _ = http_body_util::BodyExt::collect(request.into_body()).await;
                Ok(error_response(503, "SlowDown"))
            }
            Verdict::Serve => self.call(service, request).await,
            Verdict::FailAfter => {
                self.call(service, request).await?;
                Ok(error_response(500, "InternalError"))
            }
            Verdict::DropResponse => {
                self.call(service, request).await?;
                anyhow::bail!("the answer is dropped, as asked for")
            }
        }
    }

    async fn call(&self, service: &S3Service, request: Request<Incoming>) -> Result<Response<Body>, anyhow::Error> {
        let response = service.call(request.map(Body::from)).await;
        response.map_err(|e| anyhow::anyhow!("{e:?}"))
    }
}

fn error_response(status: u16, code: &str) -> Response<Body> {
    let text = format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?><Error><Code>{code}</Code></Error>");
    let response = Response::builder().status(status).header("content-type", "application/xml");
    response.body(Body::from(Bytes::from(text))).expect("status and header are valid")
}
