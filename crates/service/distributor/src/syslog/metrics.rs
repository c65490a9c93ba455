//! Metrics of the syslog listeners.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use skald_server::MetricRegistry;

/// Reason why a listener lost messages.
#[derive(Clone, Copy, Debug)]
pub(super) enum Dropped {
    QueueFull,
    SocketBuffer,
    TooLarge,
    Shutdown,
}

impl Dropped {
    const ALL: [Self; 4] = [Self::QueueFull, Self::SocketBuffer, Self::TooLarge, Self::Shutdown];

    fn label(self) -> &'static str {
        match self {
            Self::QueueFull => "queue_full",
            Self::SocketBuffer => "socket_buffer",
            Self::TooLarge => "too_large",
            Self::Shutdown => "shutdown",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ListenerLabels {
    listener: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DroppedLabels {
    listener: String,
    reason: &'static str,
}

/// The metrics of all listeners.
pub(super) struct Families {
    received: Family<ListenerLabels, Counter>,
    truncated: Family<ListenerLabels, Counter>,
    overflow: Family<ListenerLabels, Counter>,
    replaced_timestamps: Family<ListenerLabels, Counter>,
    retries: Family<ListenerLabels, Counter>,
    queued: Family<ListenerLabels, Gauge>,
    connections: Family<ListenerLabels, Gauge>,
    dropped: Family<DroppedLabels, Counter>,
}

/// The metrics of one listener.
pub(super) struct Metrics {
    pub(super) received: Counter,
    pub(super) truncated: Counter,
    pub(super) overflow: Counter,
    pub(super) replaced_timestamps: Counter,
    pub(super) retries: Counter,
    pub(super) queued: Gauge,
    pub(super) connections: Gauge,
    dropped: [Counter; Dropped::ALL.len()],
}

impl Families {
    pub(super) fn register(registry: &mut Registry) -> Self {
        Self {
            received: registry.metric("skald_syslog_received_messages", "Messages read from the socket"),
            truncated: registry.metric("skald_syslog_truncated_messages", "Messages that were too long or incomplete"),
            overflow: registry.metric("skald_syslog_overflow_messages", "Messages beyond the listener's stream limit"),
            replaced_timestamps: registry
                .metric("skald_syslog_replaced_timestamps", "Implausible timestamps replaced by the time of receipt"),
            retries: registry.metric("skald_syslog_retries", "Failed attempts to store a batch"),
            queued: registry.metric("skald_syslog_queued_messages", "Messages that are received and not yet stored"),
            connections: registry.metric("skald_syslog_connections", "Open TCP connections"),
            dropped: registry.metric("skald_syslog_dropped_messages", "Messages that were lost"),
        }
    }

    pub(super) fn of(&self, listener: &str) -> Metrics {
        let labels = ListenerLabels { listener: listener.to_owned() };
        let dropped =
            Dropped::ALL.map(|reason| DroppedLabels { listener: listener.to_owned(), reason: reason.label() });
        Metrics {
            received: self.received.get_or_create_owned(&labels),
            truncated: self.truncated.get_or_create_owned(&labels),
            overflow: self.overflow.get_or_create_owned(&labels),
            replaced_timestamps: self.replaced_timestamps.get_or_create_owned(&labels),
            retries: self.retries.get_or_create_owned(&labels),
            queued: self.queued.get_or_create_owned(&labels),
            connections: self.connections.get_or_create_owned(&labels),
            dropped: dropped.map(|labels| self.dropped.get_or_create_owned(&labels)),
        }
    }
}

impl Metrics {
    pub(super) fn dropped(&self, reason: Dropped) -> &Counter {
        &self.dropped[reason as usize]
    }
}
