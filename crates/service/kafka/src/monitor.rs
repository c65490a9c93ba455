//! Keeps the subscription equal to the matching topics, and measures the lag. Its requests block, so it has its own
//! thread.
//!
//! librdkafka could do both, but its patterns have another syntax than the rest of the configuration, and its lag stops
//! growing while a partition is paused.

use std::{
    collections::{BTreeSet, HashSet},
    sync::mpsc::{Receiver, RecvTimeoutError},
    time::{Duration, Instant},
};

use rdkafka::{
    Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer, ConsumerContext},
    error::KafkaResult,
};

use crate::{metrics::PartitionLabels, shared::Shared};

/// Interval between rounds.
const INTERVAL: Duration = Duration::from_secs(2);

/// Timeout of each request. Shutdown may wait for one.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The state of the monitor's thread.
pub(crate) struct Monitor<'a, C: ConsumerContext> {
    client: &'a BaseConsumer<C>,
    shared: &'a Shared,
    discovery_interval: Duration,
    /// Time of the last search that found topics.
    discovered: Option<Instant>,
    subscription: BTreeSet<String>,
    /// The partitions that have a lag series.
    measured: HashSet<PartitionLabels>,
}

impl<'a, C: ConsumerContext> Monitor<'a, C> {
    pub(crate) fn new(client: &'a BaseConsumer<C>, shared: &'a Shared, discovery_interval: Duration) -> Self {
        let (subscription, measured) = Default::default();
        Self { client, shared, discovery_interval, discovered: None, subscription, measured }
    }

    /// Runs rounds until the sender of `stopped` is dropped.
    pub(crate) fn run(mut self, stopped: &Receiver<()>) {
        loop {
            let discovery = self.discover().map_err(|error| format!("cannot list the topics: {error}"));
            let lag = self.measure().map_err(|error| format!("cannot measure the lag: {error}"));
            let health = discovery.and(lag);
            if let Err(text) = &health {
                self.shared.errors.warn("monitor", text);
            }
            self.report(health);
            if stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout) {
                return self.report(Err("the consumer has stopped".to_owned()));
            }
        }
    }

    fn report(&self, health: Result<(), String>) {
        self.shared.metrics.up.set(health.is_ok().into());
        *self.shared.health.lock() = health;
    }

    /// Subscribes to the topics that match, if a search is due.
    fn discover(&mut self) -> KafkaResult<()> {
        if self.discovered.is_some_and(|at| at.elapsed() < self.discovery_interval) {
            return Ok(());
        }
        let metadata = self.client.fetch_metadata(None, REQUEST_TIMEOUT)?;
        let mut topics = BTreeSet::new();
        for name in self.shared.config.topics.iter().map(|config| &config.name) {
            let mut matching = metadata.topics().iter().filter(|topic| name.matches(topic.name())).peekable();
            if matching.peek().is_none() {
                let text = format_args!("no topic matches '{name}' yet, or this user may not describe it");
                self.shared.errors.warn(format_args!("missing {name}"), text);
            }
            topics.extend(matching.map(|topic| topic.name().to_owned()));
        }
        if topics != self.subscription {
            let names: Vec<_> = topics.iter().map(String::as_str).collect();
            match names.is_empty() {
                true => self.client.unsubscribe(),
                false => self.client.subscribe(&names)?,
            }
            tracing::info!(topics = names.len(), "kafka: subscribed");
            self.subscription = topics;
        }
        self.discovered = (!self.subscription.is_empty()).then(Instant::now);
        Ok(())
    }

    /// Sets the lag of the assigned partitions, and removes that of the others.
    fn measure(&mut self) -> KafkaResult<()> {
        let (assigned, lag) = (self.client.assignment()?, &self.shared.metrics.lag);
        let partitions: Vec<_> = (assigned.elements().iter())
            .map(|element| PartitionLabels { topic: element.topic().to_owned(), partition: element.partition() })
            .collect();
        let current: HashSet<_> = partitions.iter().cloned().collect();
        self.measured.difference(&current).for_each(|revoked| _ = lag.remove(revoked));
        self.measured = current;
        if partitions.is_empty() {
            return Ok(());
        }
        let committed = self.client.committed_offsets(assigned.clone(), REQUEST_TIMEOUT)?;
        let (starts, ends) = (self.look_up(&assigned, Offset::Beginning)?, self.look_up(&assigned, Offset::End)?);
        for labels in &partitions {
            if let (Some(start), Some(end)) = (offset_of(&starts, labels), offset_of(&ends, labels)) {
                // Retention may have deleted records after the committed offset.
                let next = offset_of(&committed, labels).map_or(start, |committed| committed.max(start));
                lag.get_or_create(labels).set((end - next).max(0));
            }
        }
        Ok(())
    }

    /// Asks the leaders of `partitions` for the offset of their beginning or end.
    fn look_up(&self, partitions: &TopicPartitionList, position: Offset) -> KafkaResult<TopicPartitionList> {
        let mut partitions = partitions.clone();
        partitions.set_all_offsets(position)?;
        self.client.offsets_for_times(partitions, REQUEST_TIMEOUT)
    }
}

fn offset_of(list: &TopicPartitionList, labels: &PartitionLabels) -> Option<i64> {
    match list.find_partition(&labels.topic, labels.partition)?.offset() {
        Offset::Offset(offset) => Some(offset),
        _ => None,
    }
}
