//! The poll loop, and the callbacks that librdkafka runs from it.

use std::{
    collections::HashMap,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, atomic::Ordering, mpsc},
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use rdkafka::{
    ClientConfig, ClientContext, Message, Offset, TopicPartitionList,
    config::RDKafkaLogLevel,
    consumer::{BaseConsumer, Consumer, ConsumerContext, Rebalance, RebalanceProtocol},
    error::{KafkaError, KafkaResult, RDKafkaErrorCode},
};

use crate::{
    events::Events,
    mapping::Mapping,
    monitor::Monitor,
    partition::{BATCH_BYTES, Partition},
    properties,
    shared::Shared,
};

/// Maximum size of the records that are buffered or in flight, for all partitions together. At this size the loop stops
/// polling until pushes finish. They time out long before the group would evict this member.
const BUFFERED_BYTES_MAX: usize = 32 << 20;

/// Interval at which partitions check their timers and pushes.
const TICK: Duration = Duration::from_millis(50);

/// The same interval while the buffers are full, when it limits the throughput.
const FULL_TICK: Duration = Duration::from_millis(5);

/// Time that revoked partitions wait for their pushes. The whole group waits with them.
const REVOKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Interval at which idle partitions look for offsets without records.
const SKIP_INTERVAL: Duration = Duration::from_secs(1);

/// Delay before a failed client is replaced. Each new one makes the group rebalance.
const REPLACE_DELAY: Duration = Duration::from_secs(5);

/// The state that the poll loop shares with the callbacks. Both run on the same thread.
pub(crate) struct Context {
    shared: Arc<Shared>,
    /// The assigned partitions, by topic and number.
    partitions: Mutex<HashMap<String, HashMap<i32, Partition>>>,
    events: Mutex<Events>,
}

/// Consumes until the consumer is stopped. After a fatal error, librdkafka needs a new client.
pub(crate) fn run(first: BaseConsumer<Context>, shared: &Arc<Shared>, settings: &ClientConfig) {
    let discovery_interval = properties::discovery_interval(settings);
    let mut outcome = consume_or_fail(first, shared, discovery_interval);
    while let Err(reason) = outcome {
        shared.errors.warn("fatal", format_args!("the consumer failed, and restarts with a new client: {reason}"));
        *shared.health.lock() = Err(reason);
        shared.metrics.lag.clear();
        let failed = Instant::now();
        while failed.elapsed() < REPLACE_DELAY {
            if shared.is_stopping.load(Ordering::Relaxed) {
                return;
            }
            thread::sleep(TICK);
        }
        outcome = match settings.create_with_context(Context::new(Arc::clone(shared))) {
            Ok(client) => consume_or_fail(client, shared, discovery_interval),
            Err(error) => Err(properties::SettingError::from(error).to_string()),
        };
    }
}

/// Like [`consume`], but a panic is a fatal error of the client, which is then replaced.
fn consume_or_fail(client: BaseConsumer<Context>, shared: &Shared, discovery_interval: Duration) -> Result<(), String> {
    let consuming = AssertUnwindSafe(|| consume(client, shared, discovery_interval));
    catch_unwind(consuming).unwrap_or_else(|_| Err("the consumer has panicked".to_owned()))
}

/// Polls until a stop or a fatal error. Dropping `client` then revokes its partitions, commits and leaves the group.
fn consume(client: BaseConsumer<Context>, shared: &Shared, discovery_interval: Duration) -> Result<(), String> {
    thread::scope(|scope| {
        // The monitor stops when the sender is dropped.
        let (_polling, stopped) = mpsc::sync_channel(0);
        let monitor = Monitor::new(&client, shared, &client.context().events, discovery_interval);
        let monitor = scope.spawn(move || monitor.run(&stopped));
        let mut skipped = Instant::now();
        // The monitor ends early only by a panic, which the scope passes on.
        while !shared.is_stopping.load(Ordering::Relaxed) && !monitor.is_finished() {
            if let Some((_, reason)) = client.client().fatal_error() {
                return Err(reason);
            }
            if skipped.elapsed() >= SKIP_INTERVAL {
                client.context().skip_gaps(&client);
                skipped = Instant::now();
            }
            match client.context().advance(&client) < BUFFERED_BYTES_MAX {
                true => receive(&client),
                false => thread::sleep(FULL_TICK),
            }
        }
        Ok(())
    })
}

/// Passes records to their partitions, for one tick or up to the size of one batch.
fn receive(client: &BaseConsumer<Context>) {
    let (context, deadline) = (client.context(), Instant::now() + TICK);
    let mut bytes = 0;
    while bytes < BATCH_BYTES
        && let Some(remaining) = deadline.checked_duration_since(Instant::now())
    {
        match client.poll(remaining) {
            Some(Ok(message)) => {
                context.events.lock().is_denied = false;
                let mut partitions = context.partitions.lock();
                let topic = partitions.get_mut(message.topic());
                if let Some(partition) = topic.and_then(|topic| topic.get_mut(&message.partition())) {
                    bytes += partition.push(&message, client);
                }
            }
            // librdkafka retries by itself, unless the error is fatal.
            Some(Err(error)) => {
                context.report(&error, "cannot consume");
                let mut events = context.events.lock();
                events.is_denied |= error.rdkafka_error_code() == Some(RDKafkaErrorCode::TopicAuthorizationFailed);
                // This error follows each failed login, and would hide it.
                if error.rdkafka_error_code() != Some(RDKafkaErrorCode::AllBrokersDown) {
                    events.last_error = Some(error.to_string());
                }
            }
            None => return,
        }
    }
}

impl Context {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, partitions: Mutex::default(), events: Mutex::default() }
    }

    /// Advances every partition, and returns the size of the records that they hold.
    fn advance(&self, client: &BaseConsumer<Self>) -> usize {
        let (mut bytes, mut paused) = (0, 0);
        for partition in self.partitions.lock().values_mut().flat_map(HashMap::values_mut) {
            partition.advance(client);
            bytes += partition.bytes();
            paused += i64::from(partition.is_paused());
        }
        self.shared.metrics.paused.set(paused);
        bytes
    }

    /// Moves idle partitions past aborted transactions and the markers of transactions, which would count as lag.
    fn skip_gaps(&self, client: &BaseConsumer<Self>) {
        let Ok(positions) = client.position() else { return };
        let mut partitions = self.partitions.lock();
        for element in positions.elements() {
            let topic = partitions.get_mut(element.topic());
            if let Some(partition) = topic.and_then(|topic| topic.get_mut(&element.partition()))
                && let Offset::Offset(position) = element.offset()
            {
                partition.skip_to(position, client);
            }
        }
    }

    fn assign(&self, assigned: &TopicPartitionList) {
        let mut partitions = self.partitions.lock();
        for element in assigned.elements() {
            let (topic, number) = (element.topic(), element.partition());
            // The subscription has only topics that match.
            if let Some(config) = self.shared.config.topics.iter().find(|config| config.name.matches(topic)) {
                let mapping = Mapping::new(config, topic, number, self.shared.fixed_tenant.as_ref());
                let partition = Partition::new(Arc::clone(&self.shared), mapping);
                partitions.entry(topic.to_owned()).or_default().insert(number, partition);
            }
        }
    }

    fn revoke(&self, revoked: &TopicPartitionList, client: &BaseConsumer<Self>) {
        let (mut partitions, deadline) = (self.partitions.lock(), Instant::now() + REVOKE_TIMEOUT);
        for element in revoked.elements() {
            let topic = partitions.get_mut(element.topic());
            if let Some(partition) = topic.and_then(|topic| topic.remove(&element.partition())) {
                partition.revoke(deadline, client);
            }
        }
        partitions.retain(|_, topic| !topic.is_empty());
    }

    /// Logs an error of librdkafka. Errors with the same code are one kind, regardless of how they are delivered.
    fn report(&self, error: &KafkaError, context: &str) {
        match error.rdkafka_error_code() {
            Some(code) => self.shared.errors.warn(code, format_args!("{context}: {code}")),
            None => self.shared.errors.warn("client", format_args!("{context}: {error}")),
        }
    }
}

impl ClientContext for Context {
    fn log(&self, _: RDKafkaLogLevel, facility: &str, text: &str) {
        self.events.lock().record_reset(text);
        // Failures of connections are also delivered as errors.
        if facility != "FAIL" {
            self.shared.errors.warn(facility, text);
        }
    }

    fn error(&self, error: KafkaError, reason: &str) {
        self.report(&error, reason);
    }
}

impl ConsumerContext for Context {
    /// Runs before librdkafka applies the change, so it commits the offsets that revoked partitions store here.
    fn pre_rebalance(&self, client: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        match rebalance {
            Rebalance::Assign(assigned) => {
                tracing::info!(partitions = assigned.count(), "kafka: partitions assigned");
                self.assign(assigned);
                let mut events = self.events.lock();
                events.is_member = true;
                events.last_error = None;
            }
            Rebalance::Revoke(revoked) => {
                tracing::info!(partitions = revoked.count(), "kafka: partitions revoked");
                self.revoke(revoked, client);
                let stays =
                    matches!(client.rebalance_protocol(), RebalanceProtocol::Cooperative) && !client.assignment_lost();
                self.events.lock().is_member = stays;
            }
            Rebalance::Error(error) => self.report(error, "cannot rebalance"),
        }
    }

    fn commit_callback(&self, result: KafkaResult<()>, _: &TopicPartitionList) {
        match result {
            Ok(()) | Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::NoOffset)) => {}
            Err(error) => self.report(&error, "cannot commit offsets, so records may be read again"),
        }
    }
}
