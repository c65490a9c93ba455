//! Requests to etcd, retried with the next endpoint or with a new token.
//!
//! Every write is conditional, so repeating one is safe: if the first attempt took effect, the second is a conflict.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use prost::Message;
use tokio::{sync::Mutex, time::timeout};
use tonic::{Code, Status, Streaming};

use super::{
    messages::{WatchRequest, WatchResponse},
    session::{Dialer, Endpoint, Session},
};
use crate::store::StoreError;

pub(super) struct Client {
    endpoints: Vec<Endpoint>,
    dialer: Dialer,
    timeout: Duration,
    /// Index of the endpoint of `session`, or of the next one to try. It changes only while `session` is locked.
    current: AtomicUsize,
    session: Mutex<Option<Arc<Session>>>,
}

/// The response to a failed request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Remedy {
    NextEndpoint,
    NewLogin,
    /// The member has rejected the request, and so would the others.
    None,
}

impl Remedy {
    fn of(status: &Status) -> Self {
        // The first means that users or roles have changed, the second that authentication has been enabled since.
        const OUTDATED_LOGIN: [&str; 2] = ["revision of auth store is old", "user name is empty"];
        match status.code() {
            Code::Unauthenticated => Self::NewLogin,
            _ if OUTDATED_LOGIN.iter().any(|text| status.message().contains(text)) => Self::NewLogin,
            Code::InvalidArgument | Code::PermissionDenied | Code::ResourceExhausted | Code::OutOfRange => Self::None,
            _ => Self::NextEndpoint,
        }
    }
}

impl Client {
    pub(super) fn new(endpoints: &[String], dialer: Dialer, timeout: Duration) -> Result<Self, StoreError> {
        let endpoints: Option<Vec<Endpoint>> = endpoints.iter().map(|text| Endpoint::parse(text)).collect();
        let endpoints = endpoints.filter(|endpoints| !endpoints.is_empty());
        let endpoints = endpoints.ok_or_else(|| StoreError::new("endpoints must list host:port"))?;
        Ok(Self { endpoints, dialer, timeout, current: AtomicUsize::new(0), session: Mutex::new(None) })
    }

    /// The endpoint in use, or the next one to try.
    pub(super) fn endpoint(&self) -> &Endpoint {
        &self.endpoints[self.current.load(Relaxed)]
    }

    pub(super) async fn unary<Q, R>(&self, method: &'static str, request: Q) -> Result<R, StoreError>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let call = |session: Arc<Session>| {
            let request = request.clone();
            async move { session.unary(method, request).await }
        };
        Ok(self.retry(call).await?.1)
    }

    /// Starts a watch, and returns the endpoint that serves it.
    pub(super) async fn watch(
        &self,
        request: WatchRequest,
    ) -> Result<(&Endpoint, Streaming<WatchResponse>), StoreError> {
        let call = |session: Arc<Session>| {
            let request = request.clone();
            async move { session.watch(request).await }
        };
        self.retry(call).await
    }

    /// Makes `call`, with one attempt per endpoint and one more for an expired token or a closed connection.
    async fn retry<T, F>(&self, call: impl Fn(Arc<Session>) -> F) -> Result<(&Endpoint, T), StoreError>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let mut errors = Vec::new();
        loop {
            let (endpoint, outcome) = self.attempt(&call).await;
            match outcome {
                Ok(response) => {
                    if let Some(error) = errors.first() {
                        tracing::info!(%error, %endpoint, "a request to etcd succeeded on a new connection");
                    }
                    return Ok((endpoint, response));
                }
                Err(status) if errors.len() == self.endpoints.len() || Remedy::of(&status) == Remedy::None => {
                    return Err(endpoint.error(&status));
                }
                Err(status) => errors.push(endpoint.error(&status)),
            }
        }
    }

    async fn attempt<T, F>(&self, call: impl Fn(Arc<Session>) -> F) -> (&Endpoint, Result<T, Status>)
    where
        F: Future<Output = Result<T, Status>>,
    {
        let mut shared = self.session.lock().await;
        let endpoint = self.endpoint();
        let session = match &*shared {
            Some(session) => Arc::clone(session),
            None => match self.in_time(self.dialer.open(endpoint)).await {
                Ok(session) => Arc::clone(shared.insert(Arc::new(session))),
                Err(status) => {
                    self.apply(Remedy::of(&status), &mut shared);
                    return (endpoint, Err(status));
                }
            },
        };
        drop(shared);
        let outcome = self.in_time(call(Arc::clone(&session))).await;
        if let Err(status) = &outcome {
            let mut shared = self.session.lock().await;
            // Another request may have replaced the session already.
            if shared.as_ref().is_some_and(|current| Arc::ptr_eq(current, &session)) {
                self.apply(Remedy::of(status), &mut shared);
            }
        }
        (endpoint, outcome)
    }

    fn apply(&self, remedy: Remedy, session: &mut Option<Arc<Session>>) {
        if remedy != Remedy::None {
            *session = None;
        }
        if remedy == Remedy::NextEndpoint {
            self.current.store((self.current.load(Relaxed) + 1) % self.endpoints.len(), Relaxed);
        }
    }

    async fn in_time<T>(&self, request: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let timed_out = |_| Err(Status::deadline_exceeded(format!("no response within {:?}", self.timeout)));
        timeout(self.timeout, request).await.unwrap_or_else(timed_out)
    }
}
