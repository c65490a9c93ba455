//! `distributor`: limits and mapping of push requests.

use serde::{Deserialize, Serialize};
use skald_limits::ByteSize;

/// Handling of pushes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DistributorConfig {
    /// Default `100MB`. A push gets 413 if its body is larger than this, before or after decompression. The highest
    /// value is `128MB`.
    pub max_recv_msg_size: ByteSize,
    /// Default `_index, service.name, service.environment, host.name, data_stream.dataset, data_stream.namespace,
    /// kubernetes.namespace, kubernetes.namespace_name, kubernetes.container.name, kubernetes.container_name,
    /// kubernetes.pod_namespace, container.name, container_name, winlog.channel`. These fields of Elasticsearch
    /// documents and JSON lines become labels, with `_` for each dot. `_index` is the name of the index or data stream
    /// without a trailing date, and becomes the label `index`.
    pub elasticsearch_labels: Vec<String>,
    /// Default `true`. Replicated pushes always travel as compressed frames. The value `false` has no effect, and causes
    /// a warning.
    pub send_frames: bool,
    /// Default `false`. If true, a line goes only to a quorum of its replicas, and to the others if one of those fails
    /// or is late. With replication factor 3, that halves the traffic of pushes between zones, but two lost volumes then
    /// lose unflushed lines. It needs `common.ring.zone_awareness_enabled`, and the zone of the distributor.
    pub send_quorum_only: bool,
}

/// The default of [`DistributorConfig::elasticsearch_labels`]: ECS fields with few values, and their equivalents in
/// Fluent Bit, Fluentd and Vector.
const ELASTICSEARCH_LABELS: [&str; 14] = [
    "_index",
    "service.name",
    "service.environment",
    "host.name",
    "data_stream.dataset",
    "data_stream.namespace",
    "kubernetes.namespace",
    "kubernetes.namespace_name",
    "kubernetes.container.name",
    "kubernetes.container_name",
    "kubernetes.pod_namespace",
    "container.name",
    "container_name",
    "winlog.channel",
];

impl Default for DistributorConfig {
    fn default() -> Self {
        Self {
            max_recv_msg_size: ByteSize::mib(100),
            elasticsearch_labels: ELASTICSEARCH_LABELS.map(str::to_owned).to_vec(),
            send_frames: true,
            send_quorum_only: false,
        }
    }
}
