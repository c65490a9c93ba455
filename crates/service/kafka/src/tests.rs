//! Tests against librdkafka's mock cluster, with a sink that keeps rows in memory.

mod formats;
mod front;
mod group;
mod recovery;
mod security;

use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use parking_lot::Mutex;
use prometheus_client::{encoding::text::encode, registry::Registry};
use rdkafka::{
    ClientConfig, Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer},
    mocking::MockCluster,
    producer::{BaseProducer, BaseRecord, DefaultProducerContext, Producer},
};
use skald_config::KafkaConfig;
use skald_http_formats::push::{Allowance, IngestError, Records};
use skald_limits::Limits;
use skald_model::{Labels, TenantId, Timestamp};
use skald_runtime::Clock;
use tokio::time::{Instant, sleep};

use crate::{KafkaConsumer, KafkaParts, Sink, Skip};

/// Timeout of every wait. Waits take seconds unless something is broken.
const TIMEOUT: Duration = Duration::from_secs(90);

/// The timestamp of records.
const MILLIS: i64 = 1_700_000_000_000;

/// A stored row. Equal rows are duplicates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    tenant: String,
    labels: String,
    /// Nanoseconds after [`MILLIS`].
    time: i64,
    line: String,
    metadata: String,
}

/// A sink that can reject or delay the pushes of tenants.
#[derive(Default)]
struct Store {
    /// All rows in order of arrival, including duplicates.
    rows: Mutex<Vec<Row>>,
    limited: Mutex<HashSet<&'static str>>,
    stalled: Mutex<HashSet<&'static str>>,
    burst_bytes: Option<usize>,
    skipped: Mutex<Vec<(Option<TenantId>, &'static str)>>,
}

#[async_trait]
impl Sink for Store {
    fn skipped(&self, tenant: Option<&TenantId>, reason: &Skip) {
        self.skipped.lock().push((tenant.cloned(), reason.label()));
    }

    async fn ingest(&self, tenant: &TenantId, _: &str, records: Arc<dyn Records>) -> Result<(), IngestError> {
        until("the stall ends", || !self.stalled.lock().contains(tenant.as_str())).await;
        if self.limited.lock().contains(tenant.as_str()) {
            return Err(IngestError::Retryable("limited".to_owned()));
        }
        if self.burst_bytes.is_some_and(|burst| records.bytes() > burst) {
            return Err(IngestError::TooLarge("burst".to_owned()));
        }
        // Rows must not depend on the clock, so a wrong one is passed.
        records.decode(&Limits::default(), Timestamp(0), Allowance::unlimited(), &mut |body| {
            for stream in &body.streams {
                let labels = Labels::from_pairs(stream.labels.iter().map(|(name, value)| (&**name, &**value)));
                self.rows.lock().extend(stream.entries.iter().map(|entry| {
                    let metadata = stream.metadata_of(entry).map(|(name, value)| format!("{name}={value}"));
                    Row {
                        tenant: tenant.to_string(),
                        labels: labels.to_string(),
                        time: entry.timestamp.as_nanos() - MILLIS * 1_000_000,
                        line: String::from_utf8_lossy(&entry.line).into_owned(),
                        metadata: metadata.collect::<Vec<_>>().join(" "),
                    }
                }));
            }
        });
        Ok(())
    }
}

impl Store {
    fn distinct(&self) -> BTreeSet<Row> {
        self.rows.lock().iter().cloned().collect()
    }

    /// Number of rows of `tenant`, including duplicates.
    fn count(&self, tenant: &str) -> usize {
        self.rows.lock().iter().filter(|row| row.tenant == tenant).count()
    }
}

async fn until(expectation: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting until {expectation}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// The value of a series, or `None` if it does not exist.
fn metric(registry: &Registry, series: &str) -> Option<i64> {
    let mut text = String::new();
    encode(&mut text, registry).unwrap();
    text.lines().find_map(|line| line.strip_prefix("skald_kafka_")?.strip_prefix(series)?.trim().parse().ok())
}

/// A mock cluster with one broker.
struct Kafka(MockCluster<'static, DefaultProducerContext>);

impl Kafka {
    fn with_topics(topics: &[(&str, i32)]) -> Self {
        let cluster = MockCluster::new(1).unwrap();
        topics.iter().for_each(|(name, partitions)| cluster.create_topic(name, *partitions, 1).unwrap());
        Self(cluster)
    }

    fn client(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", self.0.bootstrap_servers());
        config
    }

    /// Produces `count` equal records with equal timestamps.
    fn produce(&self, topic: &str, partition: i32, value: &str, count: usize, compression: &str) {
        let producer: BaseProducer = self.client().set("compression.type", compression).create().unwrap();
        for _ in 0..count {
            let record = BaseRecord::<(), str>::to(topic).partition(partition).payload(value).timestamp(MILLIS);
            producer.send(record).map_err(|(error, _)| error).unwrap();
        }
        producer.flush(TIMEOUT).unwrap();
    }

    fn committed(&self, topic: &str, partition: i32) -> Offset {
        let observer: BaseConsumer = self.client().set("group.id", "skald").create().unwrap();
        let mut list = TopicPartitionList::new();
        list.add_partition(topic, partition);
        observer.committed_offsets(list, TIMEOUT).unwrap().elements()[0].offset()
    }

    fn member(&self, yaml: &str, store: &Arc<Store>) -> Member {
        Member::start(&self.0.bootstrap_servers(), yaml, store)
    }
}

/// A consumer with its metrics.
struct Member {
    consumer: KafkaConsumer,
    registry: Registry,
}

impl Member {
    /// Starts a consumer with the settings in `yaml` and short timers.
    fn start(broker: &str, yaml: &str, store: &Arc<Store>) -> Self {
        let mut config: KafkaConfig = yaml_serde::from_str(&format!("{{brokers: ['{broker}'], {yaml}}}")).unwrap();
        let timers = ["session.timeout.ms=4000", "heartbeat.interval.ms=200", "reconnect.backoff.max.ms=500"];
        config.properties.extend(timers.map(|property| property.to_owned().try_into().unwrap()));
        let mut registry = Registry::default();
        let consumer = KafkaConsumer::start(KafkaParts {
            config,
            fixed_tenant: None,
            body_bytes_max: 1 << 20,
            sink: store.clone(),
            clock: Clock::system(),
            registry: &mut registry,
        });
        Self { consumer: consumer.unwrap(), registry }
    }

    fn metric(&self, series: &str) -> Option<i64> {
        metric(&self.registry, series)
    }

    fn lag(&self, topic: &str, partition: i32) -> Option<i64> {
        self.metric(&format!(r#"lag_records{{topic="{topic}",partition="{partition}"}}"#))
    }

    /// Returns whether an error was logged whose kind contains `text`.
    fn has_logged(&self, text: &str) -> bool {
        self.consumer.shared.errors.kinds().iter().any(|kind| kind.contains(text))
    }
}
