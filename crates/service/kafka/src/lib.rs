//! The Kafka consumer: reads topics as a member of a consumer group, and passes their records to a [`Sink`].
//!
//! An offset is committed only after the sink has stored every record before it. After a kill or a rebalance, records
//! may be read again. They then yield exactly the same rows, which Skald treats as duplicates.
//!
//! Modules, in the order in which a record passes through them:
//!
//! - `properties`: the settings of librdkafka. `monitor`: the subscription, the lag and the health.
//! - `consumer`: the poll loop and rebalances. `events`: what it tells the monitor.
//! - `partition`: buffering, pauses and offsets.
//! - `attempt`: one attempt to store a partition's buffer.
//! - `mapping`: tenant, labels and time of each record. `batch`: the streams of one tenant's records.
//! - `shared`, `metrics`, `error_log`: resources of all of these.
//!
//! Not here: the distributor, rings and HTTP.

mod attempt;
mod batch;
mod consumer;
mod error_log;
mod events;
mod mapping;
mod metrics;
mod monitor;
mod partition;
mod properties;
mod shared;
#[cfg(test)]
mod tests;

use std::{
    sync::{Arc, atomic::Ordering},
    thread,
    time::Duration,
};

use tokio::{sync::watch, time::timeout};

use crate::{consumer::Context, shared::Shared};
pub use crate::{
    mapping::Skip,
    properties::{SettingError, verify},
    shared::{KafkaParts, Sink},
};

/// Time that shutdown waits for the last commit. It expires only if the brokers are unreachable.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// A running consumer. Dropping it stops the consumer without waiting.
pub struct KafkaConsumer {
    shared: Arc<Shared>,
    /// Closed when the consumer's thread ends.
    running: watch::Receiver<()>,
}

impl KafkaConsumer {
    /// Starts consuming on a thread of its own, and does not wait for the brokers. Must be called within a runtime.
    ///
    /// # Errors
    /// If a setting is invalid or a certificate cannot be loaded.
    pub fn start(parts: KafkaParts<'_>) -> Result<Self, SettingError> {
        let properties = properties::of(&parts.config)?;
        let shared = Arc::new(Shared::new(parts));
        let client = properties.create_with_context(Context::new(Arc::clone(&shared)))?;
        let (alive, running) = watch::channel(());
        let (thread, own) = (thread::Builder::new().name("kafka".to_owned()), Arc::clone(&shared));
        thread
            .spawn(move || {
                consumer::run(client, &own, &properties);
                drop(alive);
            })
            .map_err(|error| SettingError(format!("cannot start the consumer's thread: {error}")))?;
        Ok(Self { shared, running })
    }

    /// Checks whether the brokers answer, and let this consumer join its group and read.
    ///
    /// # Errors
    /// The reason why it cannot consume.
    pub fn health(&self) -> Result<(), String> {
        self.shared.health.lock().clone()
    }

    /// Finishes the pushes in flight, commits their offsets and leaves the group.
    pub async fn shutdown(&self) {
        self.shared.is_stopping.store(true, Ordering::Relaxed);
        if timeout(SHUTDOWN_TIMEOUT, self.running.clone().changed()).await.is_err() {
            tracing::warn!("kafka: stopping without a last commit, so some records will be read again");
        }
    }
}

impl Drop for KafkaConsumer {
    fn drop(&mut self) {
        self.shared.is_stopping.store(true, Ordering::Relaxed);
    }
}
