//! A broker, a cluster with replication factor 3, and the lines that must arrive in it.

use anyhow::{Result, ensure};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use skald_testkit::{Cluster, Service, Topology, load::now, until};

use crate::broker::{Broker, PLAINTEXT, TIMEOUT, TOPIC};

/// Properties with which a classic group replaces a killed member within seconds.
pub(crate) const CLASSIC: &str = "session.timeout.ms=6000,heartbeat.interval.ms=500";

pub(crate) struct Pipeline {
    pub(crate) cluster: Cluster,
    pub(crate) broker: Broker,
    partitions: usize,
    start: i64,
    expected: Vec<String>,
}

impl Pipeline {
    pub(crate) async fn start(partitions: usize) -> Result<Self> {
        let broker = Broker::start(partitions as i32).await?;
        let topology = Topology { distributors: 1, queriers: 1, rulers: 0, redis: false, ..Topology::quick() };
        let mut cluster = Cluster::start(topology).await?;
        cluster.set("kafka.topics", &format!("[{{name: {TOPIC}, tenant: shop}}]"));
        let mut pipeline = Self { cluster, broker, partitions, start: now() - 1_000_000_000, expected: Vec::new() };
        pipeline.use_port(PLAINTEXT);
        Ok(pipeline)
    }

    /// Changes a setting in the block `kafka` for consumers that are added afterwards.
    pub(crate) fn set(&mut self, setting: &str, value: &str) {
        let path = format!("kafka.{setting}");
        self.cluster.unset(&path);
        self.cluster.set(&path, value);
    }

    pub(crate) fn use_port(&mut self, port: u16) {
        self.set("brokers", &self.broker.address(port));
    }

    /// Starts a consumer, and returns its name.
    pub(crate) async fn add_consumer(&mut self) -> Result<String> {
        let name = self.cluster.add(Service::Kafka)?;
        self.cluster.process(&name)?.wait_ready(TIMEOUT).await?;
        Ok(name)
    }

    pub(crate) async fn add_partitions(&mut self, count: usize) -> Result<()> {
        self.partitions += count;
        self.broker.grow_topic(self.partitions).await
    }

    pub(crate) fn producer(&self) -> Result<BaseProducer> {
        Ok(self.broker.client().set("enable.idempotence", "true").set("compression.type", "zstd").create()?)
    }

    /// Produces lines that must arrive.
    pub(crate) fn produce(&mut self, count: usize) -> Result<()> {
        self.produce_with(&self.producer()?, count)
    }

    pub(crate) fn produce_with(&mut self, producer: &BaseProducer, count: usize) -> Result<()> {
        let lines: Vec<_> = (0..count).map(|n| format!("line {:06}", self.expected.len() + n)).collect();
        self.send(producer, &lines)?;
        self.expected.extend(lines);
        Ok(())
    }

    /// Produces lines that must not arrive.
    pub(crate) fn produce_unwanted(&self, producer: &BaseProducer, count: usize) -> Result<()> {
        self.send(producer, &vec!["unwanted".to_owned(); count])
    }

    fn send(&self, producer: &BaseProducer, lines: &[String]) -> Result<()> {
        for (n, line) in lines.iter().enumerate() {
            let record = BaseRecord::<(), str>::to(TOPIC).partition((n % self.partitions) as i32).payload(line);
            producer.send(record).map_err(|(error, _)| error)?;
        }
        Ok(producer.flush(TIMEOUT)?)
    }

    /// Waits until a `page` of `consumer` contains `text`.
    pub(crate) async fn wait_for(&mut self, consumer: &str, page: &str, text: &str) -> Result<()> {
        self.wait_until(consumer, page, text, |content| content.contains(text)).await
    }

    /// Waits until `consumer` is healthy, and owns `partitions` without lag.
    pub(crate) async fn wait_caught_up(&mut self, consumer: &str, partitions: usize) -> Result<()> {
        self.wait_until(consumer, "metrics", &format!("{partitions} partitions without lag"), |metrics| {
            let lags: Vec<_> = metrics.lines().filter(|line| line.starts_with("skald_kafka_lag_records{")).collect();
            metrics.contains("skald_kafka_up 1")
                && lags.len() == partitions
                && lags.iter().all(|lag| lag.ends_with(" 0"))
        })
        .await
    }

    async fn wait_until(&mut self, consumer: &str, page: &str, what: &str, holds: impl Fn(&str) -> bool) -> Result<()> {
        let http = self.cluster.http()?;
        let process = self.cluster.process(consumer)?;
        let url = format!("{}/{page}", process.http_url());
        let description = format!("{consumer} shows {what}");
        let waited = until(&description, async || Ok(holds(&http.get(&url).send().await?.text().await?))).await;
        waited.map_err(|error| error.context(process.log_end()))
    }

    /// Checks that exactly the expected lines arrive, each once.
    pub(crate) async fn check(&self) -> Result<()> {
        let client = self.cluster.client("shop")?;
        let count = r#"sum(count_over_time({topic="logs"}[1h]))"#;
        until("all lines arrive", async || Ok(client.instant(count, now()).await? >= self.expected.len() as f64))
            .await?;
        let lines = client.page(r#"{topic="logs"}"#, self.start, now(), 5000, "forward").await?;
        let mut found: Vec<_> = lines.into_iter().map(|line| line.text).collect();
        found.sort();
        ensure!(found == self.expected, "{} lines came back, {} were expected", found.len(), self.expected.len());
        Ok(())
    }
}
