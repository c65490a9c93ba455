//! Sends the requests of one queue to its receiver, one at a time.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use reqwest::{StatusCode, header};
use skald_limits::RemoteWriteTarget;
use skald_model::TenantId;
use skald_runtime::{Backoff, blocking};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{Targets, queue::Queue};
use crate::{
    client::{ClientAuth, ClientError, Connection},
    metrics::{Metrics, user},
};

/// Delay before the first retry. It doubles for each further one, up to [`BACKOFF_MAX`].
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(10);

pub(super) struct Sender {
    pub(super) tenant: TenantId,
    /// Name of the receiver in the configuration.
    pub(super) name: String,
    pub(super) queue: Arc<Queue>,
    pub(super) targets: Targets,
    pub(super) metrics: Metrics,
    /// Once cancelled, the task exits when the queue is empty.
    pub(super) drain: CancellationToken,
}

/// Outcome of a request.
enum SendOutcome {
    Accepted,
    /// A permanent failure.
    Rejected(String),
    Retry(Delay),
}

/// A retryable failure.
struct Delay {
    reason: String,
    /// Delay requested by the receiver.
    retry_after: Duration,
}

impl Delay {
    fn from_error(error: impl std::error::Error) -> Self {
        error.to_string().into()
    }
}

impl From<String> for Delay {
    fn from(reason: String) -> Self {
        Self { reason, retry_after: Duration::ZERO }
    }
}

impl Sender {
    /// Runs until drained or cancelled. It keeps no state between requests, and an interrupted request is sent again
    /// later.
    pub(super) async fn run(&self) {
        let mut connection: Option<(RemoteWriteTarget, Connection)> = None;
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        let mut is_failing = false;
        loop {
            let outcome = self.step(&mut connection).await;
            let delay = match outcome {
                Ok(true) => {
                    backoff.reset();
                    is_failing = false;
                    continue;
                }
                Ok(false) => {
                    let drained = self.drain.run_until_cancelled(self.queue.filled()).await.is_none();
                    // Requests queued just before the drain are still sent.
                    if drained && self.queue.is_empty() {
                        return;
                    }
                    continue;
                }
                Err(delay) => delay,
            };
            if !is_failing {
                is_failing = true;
                let (target, error) = (&self.name, delay.reason);
                tracing::warn!(
                    tenant = %self.tenant, target, error,
                    "remote write failed; retrying, and the samples of recording rules are buffered on disk"
                );
            }
            self.metrics.samples_retried.get_or_create(&user(&self.tenant)).inc();
            sleep(backoff.next_delay().max(delay.retry_after)).await;
        }
    }

    /// Sends the oldest request. Returns false if the queue is empty.
    async fn step(&self, connection: &mut Option<(RemoteWriteTarget, Connection)>) -> Result<bool, Delay> {
        let queue = Arc::clone(&self.queue);
        let first = blocking(move || queue.first()).await.map_err(Delay::from_error)?.map_err(Delay::from_error)?;
        let Some((request, body)) = first else { return Ok(false) };
        // Looked up every time, because a tenant's receivers can change at run time.
        let target = self.targets.of(&self.tenant).remove(&self.name);
        let target = target.ok_or_else(|| "the receiver is not configured".to_owned())?;
        let (target, connection) = match connection {
            Some(cached) if cached.0 == target => cached,
            other => {
                let timeout = target.remote_timeout.0;
                let connection = Connection::new(ClientAuth::of_target(&target), timeout);
                other.insert((target, connection))
            }
        };
        let labels = user(&self.tenant);
        match self.send(connection, target, body.into()).await {
            SendOutcome::Accepted => self.metrics.samples_sent.get_or_create(&labels).inc_by(request.samples),
            SendOutcome::Rejected(error) => {
                tracing::warn!(
                    tenant = %self.tenant, target = self.name, error,
                    "remote write was rejected; these samples of recording rules are dropped"
                );
                self.metrics.samples_failed.get_or_create(&labels).inc_by(request.samples)
            }
            SendOutcome::Retry(delay) => return Err(delay),
        };
        let queue = Arc::clone(&self.queue);
        blocking(move || queue.remove(request)).await.map_err(Delay::from_error)?.map_err(Delay::from_error)?;
        Ok(true)
    }

    /// Sends one request. Follows "Retries & Backoff" of the remote write 1.0 specification: 5xx is retried, 429 may be
    /// retried, and other 4xx are not.
    async fn send(&self, connection: &mut Connection, target: &RemoteWriteTarget, body: Bytes) -> SendOutcome {
        let names_tenant = target.headers.keys().any(|name| name.eq_ignore_ascii_case(skald_server::ORG_ID));
        let response = connection.send(|client| {
            let request = client
                .post(&target.url)
                .header(header::CONTENT_TYPE, "application/x-protobuf")
                .header(header::CONTENT_ENCODING, "snappy")
                .header("X-Prometheus-Remote-Write-Version", "0.1.0")
                .body(body.clone());
            match names_tenant {
                true => request,
                false => request.header(skald_server::ORG_ID, self.tenant.as_str()),
            }
        });
        let error = match response.await {
            Ok(()) => return SendOutcome::Accepted,
            Err(error) => error,
        };
        let reason = error.to_string();
        let ClientError::Rejected(rejection) = error else { return SendOutcome::Retry(reason.into()) };
        let should_retry = match rejection.status {
            StatusCode::TOO_MANY_REQUESTS => target.queue_config.unwrap_or_default().retry_on_http_429,
            // A redirect means that the URL is wrong, not the samples.
            status => status.is_server_error() || status.is_redirection(),
        };
        match should_retry {
            true => SendOutcome::Retry(Delay { reason, retry_after: rejection.retry_after.unwrap_or_default() }),
            false => SendOutcome::Rejected(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use prometheus_client::registry::Registry;
    use skald_config::{LimitsHandle, RulerConfig};
    use skald_limits::{Limits, LimitsTable, QueueConfig, Secret};
    use skald_model::Labels;

    use super::*;
    use crate::{
        mock_server::MockServer,
        remote::{Recorded, RemoteWriter},
    };

    /// One receiver for all tenants, and another for tenant `t` only.
    fn targets(url: &str) -> Targets {
        let target =
            |path: &str, headers| RemoteWriteTarget { url: format!("{url}{path}"), headers, ..Default::default() };
        let mut config = RulerConfig::default();
        config.remote_write.enabled = true;
        config.remote_write.clients = BTreeMap::from([("all".to_owned(), target("/all", BTreeMap::new()))]);
        let headers = BTreeMap::from([("X-Scope-OrgID".to_owned(), Secret::new("other"))]);
        let own = BTreeMap::from([("own".to_owned(), target("/own", headers))]);
        let limits = Limits { ruler_remote_write_config: own, ..Limits::default() };
        let table = LimitsTable::with_tenants(Limits::default(), [(TenantId::new("t").unwrap(), limits)]);
        Targets { config: Arc::new(config), limits: LimitsHandle::new(table) }
    }

    /// Sends one sample for each kind of response in "Retries & Backoff" of the remote write 1.0 specification.
    #[tokio::test]
    async fn status_decides_between_retry_and_drop() {
        let after = |status, value: &str| (status, Some((header::RETRY_AFTER, value.to_owned())));
        let elsewhere = |status| (status, Some((header::LOCATION, "/other".to_owned())));
        // (first response, retry on 429, requests, accepted, lost)
        for (response, should_retry, requests, accepted, lost) in [
            ((200, None), true, 1, 1, 0),
            ((204, None), true, 1, 1, 0),
            ((400, None), true, 1, 0, 1),
            ((404, None), true, 1, 0, 1),
            ((429, None), true, 2, 1, 0),
            ((429, None), false, 1, 0, 1),
            (after(503, "1"), true, 2, 1, 0),
            // A redirect is followed with the body, or retried until the URL is fixed.
            (elsewhere(308), true, 2, 1, 0),
            (elsewhere(302), true, 2, 1, 0),
        ] {
            let case = format!("{response:?}, retry: {should_retry}");
            let started = std::time::Instant::now();
            let min_duration = Duration::from_secs(u64::from(case.contains("retry-after")));
            let (server, folder) = (MockServer::responding([response]).await, tempfile::tempdir().unwrap());
            let metrics = Metrics::new(&mut Registry::default());
            let mut targets = targets(&server.url);
            let mut config = (*targets.config).clone();
            let all = config.remote_write.clients.get_mut("all").unwrap();
            all.queue_config = Some(QueueConfig { retry_on_http_429: should_retry });
            targets.config = Arc::new(config);
            let writer = RemoteWriter::start(folder.path().to_owned(), targets, metrics.clone()).await.unwrap();
            let tenant = TenantId::new("u").unwrap();
            writer.write(&tenant, &[Recorded { labels: Labels::empty(), value: 1.0, time_ms: 1 }]).await;
            writer.shutdown().await;
            let duration = started.elapsed();
            assert!(duration >= min_duration, "{case}: {duration:?}, {} requests", server.requests().len());
            let received = server.requests();
            assert_eq!(received.len(), requests, "{case}");
            for received in &received {
                assert!(received.method == "POST" && !received.body.is_empty(), "{case}");
                let agent = received.headers["user-agent"].to_str().unwrap();
                assert!(agent.starts_with("Skald/"), "{agent}");
            }
            let labels = user(&tenant);
            let counted = [&metrics.samples_sent, &metrics.samples_failed].map(|c| c.get_or_create(&labels).get());
            assert_eq!(counted, [accepted, lost], "{case}");
        }
    }

    #[tokio::test]
    async fn concurrent_groups_open_a_queue_once() {
        let (server, folder) = (MockServer::start(&[]).await, tempfile::tempdir().unwrap());
        let metrics = Metrics::new(&mut Registry::default());
        let writer = RemoteWriter::start(folder.path().to_owned(), targets(&server.url), metrics.clone());
        let (writer, tenant) = (writer.await.unwrap(), TenantId::new("u").unwrap());
        // Every opening adds the size of this request to the gauge, and only one sender takes it off again.
        std::fs::create_dir_all(folder.path().join("u/all")).unwrap();
        std::fs::write(folder.path().join("u/all/00000000000000000000-1"), "queued").unwrap();
        let samples = [Recorded { labels: Labels::empty(), value: 1.0, time_ms: 1 }];
        futures::future::join_all((0..20).map(|_| writer.write(&tenant, &samples))).await;
        writer.shutdown().await;
        assert_eq!(server.requests().len(), 21);
        assert_eq!(metrics.disk_size.get_or_create(&user(&tenant)).get(), 0);
    }

    #[tokio::test]
    async fn retries_and_drops() {
        let (server, folder) = (MockServer::start(&[500, 429, 400]).await, tempfile::tempdir().unwrap());
        let metrics = Metrics::new(&mut Registry::default());
        let writer = RemoteWriter::start(folder.path().to_owned(), targets(&server.url), metrics.clone());
        let (writer, tenant) = (writer.await.unwrap(), TenantId::new("u").unwrap());
        for time_ms in [1, 2] {
            writer.write(&tenant, &[Recorded { labels: Labels::empty(), value: 1.0, time_ms }]).await;
        }
        writer.shutdown().await;
        let bodies: Vec<_> = server.requests().into_iter().map(|received| received.body).collect();
        assert!(bodies.len() == 4 && bodies[0] == bodies[1] && bodies[1] == bodies[2] && bodies[2] != bodies[3]);
        let labels = user(&tenant);
        assert_eq!(metrics.samples_retried.get_or_create(&labels).get(), 2);
        assert_eq!(metrics.samples_failed.get_or_create(&labels).get(), 1, "400 is for good");
        assert_eq!(metrics.samples_sent.get_or_create(&labels).get(), 1);
    }

    #[tokio::test]
    async fn tenants_have_receivers_of_their_own() {
        let (server, folder) = (MockServer::start(&[]).await, tempfile::tempdir().unwrap());
        let metrics = Metrics::new(&mut Registry::default());
        let writer = RemoteWriter::start(folder.path().to_owned(), targets(&server.url), metrics).await.unwrap();
        for tenant in ["t", "u"] {
            let samples = [Recorded { labels: Labels::empty(), value: 1.0, time_ms: 1 }];
            writer.write(&TenantId::new(tenant).unwrap(), &samples).await;
        }
        writer.shutdown().await;
        let received = server.requests().into_iter();
        let mut received: Vec<_> =
            received.map(|received| (received.path, received.headers["x-scope-orgid"].clone())).collect();
        received.sort_by(|a, b| (&a.0, a.1.as_bytes()).cmp(&(&b.0, b.1.as_bytes())));
        assert_eq!(
            received,
            [("/all", "t"), ("/all", "u"), ("/own", "other")]
                .map(|(path, tenant)| (path.to_owned(), tenant.parse().unwrap()))
        );
    }
}
