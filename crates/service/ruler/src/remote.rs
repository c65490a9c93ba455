//! Delivery of recorded samples to Prometheus remote write receivers.
//!
//! The samples of one evaluation become one request per receiver, relabelled with that receiver's rules. Requests wait
//! on disk (`queue`) until the receiver accepts them (`sender`). They survive restarts and are sent in order.

mod queue;
mod sender;

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use prost::Message;
use skald_config::{LimitsHandle, RulerConfig};
use skald_limits::{Relabeling, RemoteWriteTarget};
use skald_model::{Labels, TenantId};
use skald_runtime::{blocking, restarting};
use tokio::sync::OnceCell;
use tokio_util::sync::DropGuard;

use crate::{
    metrics::{Metrics, user},
    names::{escape, unescape},
    senders::Senders,
};
use queue::Queue;
use sender::Sender;

/// Bits of Prometheus' staleness marker, the float value that ends a series.
pub(crate) const STALE: u64 = 0x7ff0_0000_0000_0002;

/// Maximum size of the queue for one receiver of a tenant: weeks of a hundred series per minute. Beyond it the oldest
/// requests are dropped.
const QUEUE_BYTES_MAX: u64 = 256 << 20;

/// A sample to write.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Recorded {
    pub(crate) labels: Labels,
    pub(crate) value: f64,
    /// Milliseconds since the epoch.
    pub(crate) time_ms: i64,
}

/// The messages of remote write 0.1 (`prompb/remote.proto`, `prompb/types.proto`).
pub(crate) mod wire {
    #[derive(Clone, PartialEq, prost::Message)]
    pub(crate) struct WriteRequest {
        #[prost(message, repeated, tag = "1")]
        pub(crate) timeseries: Vec<TimeSeries>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(crate) struct TimeSeries {
        #[prost(message, repeated, tag = "1")]
        pub(crate) labels: Vec<Label>,
        #[prost(message, repeated, tag = "2")]
        pub(crate) samples: Vec<Sample>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(crate) struct Label {
        #[prost(string, tag = "1")]
        pub(crate) name: String,
        #[prost(string, tag = "2")]
        pub(crate) value: String,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub(crate) struct Sample {
        #[prost(double, tag = "1")]
        pub(crate) value: f64,
        #[prost(int64, tag = "2")]
        pub(crate) timestamp: i64,
    }
}

/// Applies a receiver's relabelling to `samples`.
///
/// Receivers reject a request with two samples of a series at the same instant. So if several series become one, a
/// value wins over a staleness marker, and otherwise the first sample wins.
fn relabel<'s>(samples: &'s [Recorded], steps: &Relabeling) -> Cow<'s, [Recorded]> {
    if steps.is_empty() {
        return Cow::Borrowed(samples);
    }
    let (ends, values): (Vec<&Recorded>, Vec<&Recorded>) =
        samples.iter().partition(|sample| sample.value.to_bits() == STALE);
    let mut kept = BTreeMap::new();
    for sample in values.into_iter().chain(ends) {
        let mut labels = sample.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        if steps.apply(&mut labels) {
            let labels = Labels::from_pairs(labels);
            kept.entry(labels.clone()).or_insert(Recorded { labels, ..*sample });
        }
    }
    Cow::Owned(kept.into_values().collect())
}

/// Encodes the body of a request.
fn encode(samples: &[Recorded]) -> Vec<u8> {
    let body = wire::WriteRequest { timeseries: samples.iter().map(time_series).collect() }.encode_to_vec();
    snap::raw::Encoder::new().compress_vec(&body).expect("a request is far below snappy's four gigabytes")
}

fn time_series(sample: &Recorded) -> wire::TimeSeries {
    let labels =
        sample.labels.iter().map(|(name, value)| wire::Label { name: name.to_owned(), value: value.to_owned() });
    let samples = vec![wire::Sample { value: sample.value, timestamp: sample.time_ms }];
    wire::TimeSeries { labels: labels.collect(), samples }
}

/// Configuration of the receivers of all tenants.
#[derive(Clone)]
pub(crate) struct Targets {
    pub(crate) config: Arc<RulerConfig>,
    pub(crate) limits: LimitsHandle,
}

impl Targets {
    /// The receivers of a tenant, by name.
    pub(crate) fn of(&self, tenant: &TenantId) -> BTreeMap<String, RemoteWriteTarget> {
        if !self.config.remote_write.enabled {
            return Default::default();
        }
        let mut targets = self.config.remote_write.clients.clone();
        targets.extend(self.limits.for_tenant(tenant).ruler_remote_write_config.clone());
        targets
    }
}

/// A queue, and the guard that stops its sender.
type OpenQueue = (Arc<Queue>, DropGuard);

/// Writes the recorded samples of all tenants.
pub(crate) struct RemoteWriter {
    folder: PathBuf,
    targets: Targets,
    metrics: Metrics,
    queues: Mutex<HashMap<(TenantId, String), Arc<OnceCell<OpenQueue>>>>,
    senders: Senders,
}

impl RemoteWriter {
    /// Starts the writer, and resumes sending the requests that are queued in `folder`.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub(crate) async fn start(folder: PathBuf, targets: Targets, metrics: Metrics) -> io::Result<Self> {
        let writer = Self { folder, targets, metrics, queues: Mutex::default(), senders: Senders::default() };
        let folder = writer.folder.clone();
        for (tenant, target) in blocking(move || existing_queues(&folder)).await?? {
            writer.queue(&tenant, &target).await?;
        }
        Ok(writer)
    }

    /// Queues the samples of one evaluation on disk, for every receiver of `tenant`.
    pub(crate) async fn write(&self, tenant: &TenantId, samples: &[Recorded]) {
        for (target, config) in self.targets.of(tenant) {
            let samples = relabel(samples, &config.write_relabel_configs);
            if samples.is_empty() {
                continue;
            }
            let (body, count) = (encode(&samples), samples.len() as u64);
            let written = match self.queue(tenant, &target).await {
                Ok(queue) => {
                    blocking(move || queue.append(&body, count)).await.unwrap_or_else(|error| Err(error.into()))
                }
                Err(error) => Err(error),
            };
            let labels = user(tenant);
            match written {
                Ok(dropped) => {
                    self.metrics.samples_appended.get_or_create(&labels).inc_by(count);
                    if dropped > 0 {
                        self.metrics.samples_failed.get_or_create(&labels).inc_by(dropped);
                        tracing::warn!(
                            %tenant, target, dropped,
                            "the remote-write buffer is full; dropped the oldest samples of recording rules: check \
                             the remote-write receiver"
                        );
                    }
                }
                Err(error) => {
                    self.metrics.samples_failed.get_or_create(&labels).inc_by(count);
                    tracing::error!(
                        %tenant, target, %error,
                        "cannot write samples of recording rules to the remote-write buffer on the ruler's disk; they \
                         are lost"
                    );
                }
            }
        }
    }

    /// Returns the queue of a receiver. The first call starts its sender.
    async fn queue(&self, tenant: &TenantId, target: &str) -> io::Result<Arc<Queue>> {
        let slot = Arc::clone(self.queues.lock().entry((tenant.clone(), target.to_owned())).or_default());
        // Opening removes partial files and counts the queued bytes, so concurrent groups must share one opening.
        let (queue, _) = slot.get_or_try_init(|| self.open_queue(tenant, target)).await?;
        Ok(Arc::clone(queue))
    }

    async fn open_queue(&self, tenant: &TenantId, target: &str) -> io::Result<OpenQueue> {
        // Create the counters before the first failure, so that `increase()` can see it.
        for counter in [&self.metrics.samples_sent, &self.metrics.samples_failed, &self.metrics.samples_retried] {
            drop(counter.get_or_create(&user(tenant)));
        }
        let folder = self.folder.join(escape(tenant.as_str())).join(escape(target));
        let gauge = self.metrics.disk_size.get_or_create(&user(tenant));
        let queue = Arc::new(blocking(move || Queue::open(folder, QUEUE_BYTES_MAX, gauge)).await??);
        let sender = Sender {
            tenant: tenant.clone(),
            name: target.to_owned(),
            queue: Arc::clone(&queue),
            targets: self.targets.clone(),
            metrics: self.metrics.clone(),
            drain: self.senders.drain(),
        };
        let stop = self.senders.spawn(restarting("remote write", sender, |sender| Box::pin(sender.run())));
        Ok((queue, stop.drop_guard()))
    }

    /// Closes the empty queues of idle tenants, whose series can then expire.
    pub(crate) fn close_idle(&self) {
        let is_empty = |slot: &OnceCell<OpenQueue>| slot.get().is_some_and(|(queue, _)| queue.is_empty());
        self.queues.lock().retain(|(tenant, _), slot| !(self.metrics.is_idle(tenant) && is_empty(slot)));
    }

    /// Drains the queues, with a timeout, and stops the senders.
    pub(crate) async fn shutdown(&self) {
        self.senders.shutdown().await;
    }
}

/// Lists the tenants and receivers that have a queue folder.
fn existing_queues(folder: &Path) -> io::Result<Vec<(TenantId, String)>> {
    let mut found = Vec::new();
    for (tenant, folder) in folders(folder)? {
        let Ok(tenant) = TenantId::new(&tenant) else { continue };
        found.extend(folders(&folder)?.into_iter().map(|(target, _)| (tenant.clone(), target)));
    }
    Ok(found)
}

fn folders(folder: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_type()?.is_dir()
            && let Some(name) = entry.file_name().to_str().and_then(unescape)
        {
            found.push((name, entry.path()));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn relabeling_merges_series() {
        let of = |pod: &str, value| {
            let labels = Labels::from_pairs([("__name__", "a:b"), ("pod", pod)]);
            Recorded { labels, value, time_ms: 1 }
        };
        let end = f64::from_bits(STALE);
        let samples = [of("old", end), of("new", 2.0), of("other", 3.0)];
        // (relabelling steps, sent samples as pod=value, where `-` is a staleness marker)
        for (steps, expect) in [
            (json!([]), "old=- new=2 other=3"),
            (json!([{"action": "keep", "source_labels": ["pod"], "regex": "o.*"}]), "old=- other=3"),
            (json!([{"action": "labeldrop", "regex": "pod"}]), "=2"),
            (
                json!([{"source_labels": ["pod"], "regex": "old|new", "target_label": "pod", "replacement": "x"}]),
                "other=3 x=2",
            ),
            (json!([{"action": "drop"}]), ""),
        ] {
            let sent = relabel(&samples, &serde_json::from_value(steps.clone()).unwrap()).into_owned();
            let show = |sample: &Recorded| {
                let value = if sample.value.to_bits() == STALE { "-".to_owned() } else { sample.value.to_string() };
                format!("{}={value}", sample.labels.get("pod").unwrap_or_default())
            };
            assert_eq!(sent.iter().map(show).collect::<Vec<_>>().join(" "), expect, "{steps}");
        }
    }
}
