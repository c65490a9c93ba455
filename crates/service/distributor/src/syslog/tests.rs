//! Tests of listeners, from real sockets to fake ingesters.

mod delivery;
mod rows;

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use prometheus_client::{encoding::text::encode, registry::Registry};
use skald_config::{LimitsHandle, SyslogListener};
use skald_limits::{Limits, LimitsTable};
use skald_memory::Memory;
use skald_model::StreamBatch;
use skald_runtime::Clock;
use tokio::{
    io::AsyncWriteExt,
    net::TcpStream,
    time::{Instant, sleep},
};

use super::Listeners;
use crate::{
    Distributor, DistributorParts,
    tests::fakes::{Behaviour, Stored, ingesters, ring},
};

/// The time at which each test starts: 2026-03-01T12:00:00Z.
const START: i64 = 1_772_366_400_000_000_000;

const SECOND: i64 = 1_000_000_000;

/// A stored row. Its metadata is written as sorted `name=value` pairs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    timestamp: i64,
    labels: String,
    metadata: Vec<String>,
    line: Vec<u8>,
}

/// A distributor with its listeners.
struct World {
    listeners: Option<Listeners>,
    registry: Registry,
    /// While this is set, only one of the three ingesters stores pushes.
    lacks_quorum: Arc<AtomicBool>,
    stored: [Stored; 2],
}

impl World {
    fn new(limits: Limits) -> Self {
        Self::with_fault(limits, Behaviour::Fail)
    }

    /// `fault` is the behaviour of the two other ingesters while the quorum is lacking.
    fn with_fault(limits: Limits, fault: Behaviour) -> Self {
        let (healthy, by_all) = ingesters([Behaviour::Store; 3]);
        let (broken, by_one) = ingesters([Behaviour::Store, fault, fault]);
        let (lacks_quorum, view, started) = (Arc::new(AtomicBool::new(false)), Arc::new(ring(3)), Instant::now());
        let (is_broken, mut registry) = (Arc::clone(&lacks_quorum), Registry::default());
        let distributor = Distributor::new(DistributorParts {
            workers: skald_server::Workers::new(1),
            id: "d".to_owned(),
            limits: LimitsHandle::new(LimitsTable::new(limits)),
            ingester_ring: Arc::new(move || Arc::clone(&view)),
            ring_position: Arc::new(Default::default),
            healthy_distributors: Arc::new(|| 1),
            ingesters: Arc::new(
                move |member| if is_broken.load(Ordering::Relaxed) { broken(member) } else { healthy(member) },
            ),
            remote_timeout: Duration::from_mins(1),
            quorum_only_zone: None,
            body_bytes_max: 1000,
            elasticsearch_labels: Vec::new(),
            retention_enabled: false,
            replication_factor: 3,
            memory: Memory::unlimited(),
            clock: Clock::new(move || START + started.elapsed().as_nanos() as i64),
            registry: &mut registry,
        });
        let listeners = Some(Listeners::new(distributor, &mut registry));
        Self { listeners, registry, lacks_quorum, stored: [by_all, by_one] }
    }

    fn open(&mut self, config: SyslogListener) -> SocketAddr {
        let config = SyslogListener { listen_address: "127.0.0.1:0".to_owned(), ..config };
        self.listeners.as_mut().unwrap().open(&config, None).unwrap()
    }

    async fn shutdown(&mut self) {
        self.listeners.take().unwrap().shutdown().await;
    }

    /// The rows as a query returns them: in the order of time, and without duplicates.
    fn rows(&self) -> Vec<Row> {
        let requests = self.stored.iter().flat_map(|stored| stored.lock().clone());
        let mut all = Vec::new();
        for bytes in requests.flat_map(|request| request.batches) {
            let batch = StreamBatch::decode(bytes).unwrap();
            let rows = batch.rows();
            for at in 0..rows.len() {
                let pair = |(name, value)| format!("{name}={}", String::from_utf8_lossy(value));
                let mut metadata: Vec<_> = rows.metadata.row(at).map(pair).collect();
                metadata.sort();
                let (timestamp, line) = (rows.timestamps[at], rows.lines.get(at).to_vec());
                all.push(Row { timestamp, labels: batch.labels().to_string(), metadata, line });
            }
        }
        all.sort();
        all.dedup();
        all
    }

    fn lines(&self) -> Vec<String> {
        self.rows().into_iter().map(|row| String::from_utf8(row.line).unwrap()).collect()
    }

    /// The sum of the series whose text contains `part`.
    fn metric(&self, part: &str) -> usize {
        let mut text = String::new();
        encode(&mut text, &self.registry).unwrap();
        let series = text.lines().filter(|line| line.starts_with("skald_syslog_") && line.contains(part));
        series.map(|line| line.rsplit(' ').next().unwrap().parse::<usize>().unwrap()).sum()
    }

    async fn until(&self, condition: impl Fn(&Self) -> bool) {
        let deadline = Instant::now() + Duration::from_mins(1);
        while !condition(self) {
            assert!(Instant::now() < deadline, "timed out with {} rows", self.rows().len());
            sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Opens a connection and writes `bytes`.
async fn send(address: SocketAddr, bytes: impl AsRef<[u8]>) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(bytes.as_ref()).await.unwrap();
    stream
}
