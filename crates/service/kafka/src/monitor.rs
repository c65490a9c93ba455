//! Keeps the subscription equal to the matching topics, and measures the lag and the health. Its requests block, so it
//! has its own thread.
//!
//! librdkafka has patterns and a lag too, but their syntax differs from the rest of the configuration, and its lag
//! stops growing while a partition is paused.

use std::{
    collections::{BTreeSet, HashSet},
    sync::mpsc::{Receiver, RecvTimeoutError},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use rdkafka::{
    Offset, TopicPartitionList,
    consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext},
    error::KafkaResult,
    metadata::Metadata,
};

use crate::{events::Events, metrics::PartitionLabels, properties, shared::Shared};

/// Interval between rounds.
const INTERVAL: Duration = Duration::from_secs(2);

/// Timeout of each request. Shutdown may wait for one.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The state of the monitor's thread.
pub(crate) struct Monitor<'a, C: ConsumerContext> {
    client: &'a BaseConsumer<C>,
    shared: &'a Shared,
    events: &'a Mutex<Events>,
    /// Whether the first search is still to come, and a new group starts at the end.
    starts_at_end: bool,
    discovery_interval: Duration,
    /// Time of the last search that found topics.
    discovered: Option<Instant>,
    subscription: BTreeSet<String>,
    /// The partitions that have a lag series.
    measured: HashSet<PartitionLabels>,
}

impl<'a, C: ConsumerContext> Monitor<'a, C> {
    pub(crate) fn new(
        client: &'a BaseConsumer<C>,
        shared: &'a Shared,
        events: &'a Mutex<Events>,
        discovery_interval: Duration,
    ) -> Self {
        let (subscription, measured) = Default::default();
        let starts_at_end = properties::starts_at_end(&shared.config);
        Self { client, shared, events, starts_at_end, discovery_interval, discovered: None, subscription, measured }
    }

    /// Runs rounds until the sender of `stopped` is dropped.
    pub(crate) fn run(mut self, stopped: &Receiver<()>) {
        loop {
            let discovery = self.discover().map_err(|error| format!("cannot subscribe: {error}"));
            let lag = self.measure().map_err(|error| format!("cannot measure the lag: {error}"));
            let health = discovery.and(lag);
            if let Err(text) = &health {
                self.shared.errors.warn("monitor", text);
            }
            // Not logged, because every rebalance passes through this state. The poll loop logs the errors.
            self.report(health.and_then(|lag| self.check_access(lag)).map_err(|text| self.with_cause(text)));
            if stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout) {
                return self.report(Err("the consumer has stopped".to_owned()));
            }
        }
    }

    fn report(&self, health: Result<(), String>) {
        self.shared.metrics.up.set(health.is_ok().into());
        *self.shared.health.lock() = health;
    }

    /// A failed request reports only a timeout, so the poll loop's last error is added.
    fn with_cause(&self, text: String) -> String {
        match &self.events.lock().last_error {
            Some(error) => format!("{text} (last error: {error})"),
            None => text,
        }
    }

    /// Checks that the client can consume. librdkafka retries a refused group or topic forever.
    fn check_access(&self, lag: i64) -> Result<(), String> {
        let config = &self.shared.config;
        let Some(topic) = self.subscription.first() else { return Err("no topic matches kafka.topics".to_owned()) };
        if self.measured.is_empty() {
            // Without partitions, no other request shows whether the group's coordinator answers.
            let mut any = TopicPartitionList::new();
            any.add_partition(topic, 0);
            let answer = self.client.committed_offsets(any, REQUEST_TIMEOUT);
            answer.map_err(|error| format!("cannot use the group '{}': {error}", config.group_id))?;
        }
        let events = self.events.lock();
        // With Kafka 4's protocol, an empty assignment causes no event, and a refusal is a fatal error.
        if !events.is_member && !properties::is_assigned_by_broker(config) {
            return Err(format!("not a member of the group '{}'", config.group_id));
        }
        if events.is_denied && lag > 0 {
            return Err("this user may describe a topic, but not read it".to_owned());
        }
        Ok(())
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
        if self.starts_at_end && !topics.is_empty() {
            self.skip_existing_records(&metadata, &topics)?;
        }
        self.starts_at_end = false;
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

    /// Commits the ends of `topics` if the group has no offset in them. If another process joins first, the broker
    /// refuses this commit, and the next round finds that process's offsets.
    fn skip_existing_records(&self, metadata: &Metadata, topics: &BTreeSet<String>) -> KafkaResult<()> {
        let mut partitions = TopicPartitionList::new();
        for topic in metadata.topics().iter().filter(|topic| topics.contains(topic.name())) {
            for partition in topic.partitions() {
                partitions.add_partition(topic.name(), partition.id());
            }
        }
        let committed = self.client.committed_offsets(partitions.clone(), REQUEST_TIMEOUT)?;
        committed.elements().iter().try_for_each(|element| element.error())?;
        if committed.elements().iter().any(|element| matches!(element.offset(), Offset::Offset(_))) {
            return Ok(());
        }
        let ends = self.look_up(&partitions, Offset::End)?;
        ends.elements().iter().try_for_each(|element| element.error())?;
        self.client.commit(&ends, CommitMode::Sync)
    }

    /// Sets the lag of the assigned partitions, and removes that of the others. Returns the total.
    fn measure(&mut self) -> KafkaResult<i64> {
        let (assigned, lag) = (self.client.assignment()?, &self.shared.metrics.lag);
        let partitions: Vec<_> = (assigned.elements().iter())
            .map(|element| PartitionLabels { topic: element.topic().to_owned(), partition: element.partition() })
            .collect();
        let current: HashSet<_> = partitions.iter().cloned().collect();
        self.measured.difference(&current).for_each(|revoked| _ = lag.remove(revoked));
        self.measured = current;
        if partitions.is_empty() {
            return Ok(0);
        }
        // Only these resets happened before the starts are read.
        let out_of_range = self.events.lock().out_of_range.clone();
        let mut total = 0;
        let committed = self.client.committed_offsets(assigned.clone(), REQUEST_TIMEOUT)?;
        let (starts, ends) = (self.look_up(&assigned, Offset::Beginning)?, self.look_up(&assigned, Offset::End)?);
        for labels in &partitions {
            if let (Some(start), Some(end)) = (offset_of(&starts, labels), offset_of(&ends, labels)) {
                // Retention may have deleted records after the committed offset.
                let next = offset_of(&committed, labels).map_or(start, |committed| committed.max(start));
                lag.get_or_create(labels).set((end - next).max(0));
                total += (end - next).max(0);
                if let Some(&wanted) = out_of_range.get(labels) {
                    self.count_expired(labels, wanted, start);
                }
            }
        }
        Ok(total)
    }

    /// Counts the offsets from `wanted` to the partition's `start`. There are none if its topic was recreated.
    fn count_expired(&self, labels: &PartitionLabels, wanted: i64, start: i64) {
        self.events.lock().out_of_range.remove(labels);
        if let Ok(count @ 1..) = usize::try_from(start - wanted) {
            let PartitionLabels { topic, partition } = labels;
            self.shared.metrics.records(topic, "expired", count);
            let text = format_args!(
                "{count} records of {topic}-{partition} were deleted before they were read, and are lost; raise the \
                 topic's retention, or add consumers"
            );
            self.shared.errors.warn(format_args!("expired {topic}"), text);
        }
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
