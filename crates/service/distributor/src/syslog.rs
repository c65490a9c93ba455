//! Listeners for syslog.
//!
//! Each listener has its own queue and writer, so a limited tenant delays no other listener. A message passes through:
//!
//! - `udp`, or `tcp` with `connection`: reads it from the socket.
//! - `queue`: holds it until it is part of a batch. A full queue stops TCP readers and drops datagrams.
//! - `placement`: decides its timestamp and stream once, so that all attempts store the same row.
//! - `mapping`: turns it into labels, a line and structured metadata.
//! - `writer`: retries the batch until it is stored.
//!
//! `listener` has their shared state. Framing and parsing are in `skald_syslog`.

mod connection;
mod listener;
mod mapping;
mod metrics;
mod placement;
mod proxy;
mod queue;
mod tcp;
#[cfg(test)]
mod tests;
mod udp;
mod writer;

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use prometheus_client::registry::Registry;
use skald_config::{SyslogListener, SyslogProtocol};
use skald_runtime::{essential, restarting};
use skald_server::SyslogAcceptor;
use tokio::time::timeout;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use self::{
    listener::Listener,
    metrics::{Dropped, Families},
};
use crate::service::Distributor;

/// Timeout at shutdown for storing the received messages.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
const _: () = assert!(DRAIN_TIMEOUT.as_millis() > connection::CLOSE_TIMEOUT.as_millis());

/// The syslog listeners of a distributor.
pub struct Listeners {
    distributor: Arc<Distributor>,
    metrics: Families,
    open: Vec<Arc<Listener>>,
    tasks: TaskTracker,
    /// Closes the sockets. A writer ends when its readers have ended and its queue is empty.
    stop: CancellationToken,
    /// Ends the writers that have not finished in time.
    abort: CancellationToken,
}

impl Listeners {
    /// Creates an empty set of listeners.
    pub fn new(distributor: Arc<Distributor>, registry: &mut Registry) -> Self {
        Self {
            distributor,
            metrics: Families::register(registry),
            open: Vec::new(),
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
            abort: CancellationToken::new(),
        }
    }

    /// Starts a listener and returns its address. Must be called within the runtime.
    ///
    /// # Errors
    /// If `config` is invalid, or its address cannot be bound.
    pub fn open(&mut self, config: &SyslogListener, tls: Option<SyslogAcceptor>) -> io::Result<SocketAddr> {
        let address = config.socket_address().ok_or_else(|| io::Error::other("invalid listen_address"))?;
        let listener = Arc::new(Listener::new(config, address, &self.distributor, &self.metrics)?);
        let (bound, batches) = match config.listen_protocol {
            SyslogProtocol::Tcp => {
                let (socket, (queue, batches)) = (tcp::bind(address)?, queue::new(tcp::QUEUE_BYTES, &listener));
                let bound = socket.local_addr()?;
                let port = tcp::Port::new(config, Arc::clone(&listener), queue, tls);
                self.tasks.spawn(essential("syslog listener", port.run(socket, self.stop.clone(), self.tasks.clone())));
                (bound, batches)
            }
            SyslogProtocol::Udp => {
                let socket = udp::bind(address)?;
                let queue_bytes = udp::QUEUE_BYTES.min((listener.pipeline.memory.limit() / 16) as usize);
                let (queue, batches) = queue::new(queue_bytes, &listener);
                let bound = socket.local_addr()?;
                self.tasks.spawn(essential(
                    "syslog listener",
                    udp::run(socket, Arc::clone(&listener), queue, self.stop.clone()),
                ));
                (bound, batches)
            }
        };
        let state = (Arc::clone(&listener), batches);
        let writing = restarting("syslog writer", state, |(it, batches)| Box::pin(writer::run(it.clone(), batches)));
        self.tasks.spawn(self.abort.clone().run_until_cancelled_owned(writing));
        self.open.push(listener);
        Ok(bound)
    }

    /// Closes the sockets and stores the received messages. Call it before [`Distributor::shutdown`].
    pub async fn shutdown(self) {
        self.stop.cancel();
        self.tasks.close();
        if timeout(DRAIN_TIMEOUT, self.tasks.wait()).await.is_ok() {
            return;
        }
        // A reader ends when its writer is gone.
        self.abort.cancel();
        self.tasks.wait().await;
        for listener in &self.open {
            let cause = "messages could not be stored before the shutdown timeout";
            listener.dropped(Dropped::Shutdown, listener.metrics.queued.get().unsigned_abs(), cause);
        }
    }
}
