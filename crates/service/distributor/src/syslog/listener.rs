//! The settings and metrics that the tasks of one listener share, and the messages that they exchange.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use jiff::tz::TimeZone;
use skald_config::{SyslogListener, SyslogProtocol};
use skald_model::{TenantId, Timestamp};
use skald_server::NO_AUTH_TENANT;
use skald_syslog::RawMessage;

use super::metrics::{Dropped, Families, Metrics};
use crate::{
    delivery::AtStreamLimit,
    pipeline::Pipeline,
    push::{Reason, RejectionEvent, Sender},
    service::Distributor,
};

/// Minimum interval between warnings for one tenant and reason.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// One listener.
pub(super) struct Listener {
    pub(super) pipeline: Arc<Pipeline>,
    /// The tenant, with the listener's name in place of a client address.
    pub(super) sender: Arc<Sender>,
    pub(super) metrics: Metrics,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) zone: TimeZone,
    pub(super) use_incoming_timestamp: bool,
    pub(super) strip_header: bool,
    pub(super) proxy_protocol: bool,
    pub(super) message_bytes_max: usize,
    pub(super) at_stream_limit: AtStreamLimit,
}

/// The address from which a message came.
pub(super) struct Source {
    pub(super) ip: IpAddr,
    pub(super) ip_text: String,
    pub(super) port_text: String,
}

impl Source {
    pub(super) fn new(address: SocketAddr) -> Arc<Self> {
        // A socket on `[::]` reports IPv4 peers as `::ffff:10.0.0.1`.
        let ip = address.ip().to_canonical();
        Arc::new(Self { ip, ip_text: ip.to_string(), port_text: address.port().to_string() })
    }
}

/// A message as it was read from the socket.
pub(super) struct Received {
    pub(super) raw: RawMessage,
    pub(super) source: Arc<Source>,
    pub(super) at: Timestamp,
}

impl Received {
    /// Memory that a message needs besides its bytes. It also approximates the size of its metadata.
    pub(super) const OVERHEAD_BYTES: usize = 128;

    /// Size of the message for the limits of queues and batches.
    pub(super) fn size(&self) -> usize {
        self.raw.bytes.len() + Self::OVERHEAD_BYTES
    }
}

impl Listener {
    pub(super) fn new(
        config: &SyslogListener,
        address: SocketAddr,
        distributor: &Distributor,
        metrics: &Families,
    ) -> io::Result<Self> {
        let name = format!("{}://{address}", config.listen_protocol);
        let tenant = if config.tenant.is_empty() { NO_AUTH_TENANT } else { &config.tenant };
        let tenant = TenantId::new(tenant).map_err(io::Error::other)?;
        Ok(Self {
            pipeline: Arc::clone(&distributor.pipeline),
            metrics: metrics.of(&name),
            sender: Arc::new(Sender { tenant, client: name, user_agent: "syslog".to_owned() }),
            labels: config.labels.clone(),
            zone: config.time_zone().ok_or_else(|| io::Error::other("invalid timezone"))?,
            use_incoming_timestamp: config.use_incoming_timestamp,
            strip_header: config.strip_header,
            proxy_protocol: config.proxy_protocol,
            // TCP senders wait and lose nothing. Over UDP, a wait fills the queue and then loses the messages of all streams.
            at_stream_limit: match config.listen_protocol {
                SyslogProtocol::Tcp => AtStreamLimit::Fail,
                SyslogProtocol::Udp => AtStreamLimit::Discard,
            },
            message_bytes_max: config.max_message_length.as_usize(),
        })
    }

    /// Counts a message and records its time of receipt.
    pub(super) fn receive(&self, raw: RawMessage, source: &Arc<Source>) -> Received {
        self.metrics.received.inc();
        self.metrics.truncated.inc_by(raw.truncated.into());
        Received { raw, source: Arc::clone(source), at: Timestamp(self.pipeline.clock.now_ns()) }
    }

    /// Counts and reports messages that were lost before they reached the pipeline. Their streams are unknown.
    pub(super) fn dropped(&self, reason: Dropped, messages: u64, cause: &str) {
        if messages > 0 {
            self.metrics.dropped(reason).inc_by(messages);
            let event = RejectionEvent::of_lines(Reason::SyslogDropped, messages, 0, cause.to_owned());
            self.pipeline.reporter.rejected(&self.sender, event);
        }
    }

    /// Logs a problem with connections, at most once per [`WARNING_INTERVAL`] for each tenant and reason.
    pub(super) fn warn(&self, reason: &'static str, problem: &str) {
        let Sender { tenant, client: listener, .. } = &*self.sender;
        let now = Timestamp(self.pipeline.clock.now_ns());
        if self.pipeline.reporter.is_warning_due(tenant, reason, WARNING_INTERVAL, now) {
            tracing::warn!(%tenant, listener, reason, "syslog: {problem}");
        }
    }
}
