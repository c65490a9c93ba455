//! Distributors with `distributor.send_quorum_only`.

use anyhow::{Result, ensure};
use skald_testkit::{Client, Cluster, Line, Service, Topology, load::now, until};

use crate::{TIMEOUT, cluster_of};

const SELECTOR: &str = r#"{app="quorum"}"#;

/// So many that every ingester owns some.
const STREAMS: usize = 36;

const SPARE_CALLS: &str = "skald_distributor_spare_calls_total";

/// The lines that were pushed, one in each push.
struct Pushed {
    client: Client,
    start: i64,
    lines: Vec<Line>,
}

impl Pushed {
    /// Pushes to each stream without a retry, and checks queries before and after that.
    async fn wave(&mut self, name: &str) -> Result<()> {
        for stream in 0..STREAMS {
            let lines = [Line { timestamp: now(), text: format!("{name} {stream}") }];
            let labels = [("app", "quorum"), ("stream", &stream.to_string())];
            let (status, text) = self.client.push_once(&labels, &lines).await?;
            ensure!(status == 204, "{name}: a push gets {status} {text}");
            self.lines.extend(lines);
            if stream == 0 || stream == STREAMS - 1 {
                self.check(name).await?;
            }
        }
        Ok(())
    }

    async fn check(&self, name: &str) -> Result<()> {
        let mut got = self.client.lines(SELECTOR, self.start, now(), 1000).await?;
        got.sort();
        ensure!(got == self.lines, "{name}: {} lines of {}, or others", got.len(), self.lines.len());
        let count = self.client.instant(&format!("sum(count_over_time({SELECTOR}[1h]))"), now()).await?;
        ensure!(count == self.lines.len() as f64, "{name}: a count of {count} for {} lines", self.lines.len());
        Ok(())
    }
}

async fn sum(cluster: &Cluster, service: Service, series: &str) -> Result<f64> {
    let mut sum = 0.0;
    for process in cluster.processes().iter().filter(|process| process.service() == service) {
        sum += process.metric(series).await?;
    }
    Ok(sum)
}

/// Lines reach only two of three zones. Pushes, queries and a tail still outlast a suspended ingester and a dead zone.
#[tokio::test(flavor = "multi_thread")]
async fn two_copies_outlast_a_suspended_ingester_and_the_loss_of_a_zone() -> Result<()> {
    let topology = Topology { ingesters: 6, zones: 3, rulers: 0, ..Topology::quick() };
    // Without flushes, the two copies are all that exists of a line.
    let topology = topology.with("distributor.send_quorum_only", "true").with("ingester.memtable_age", "1h");
    let mut cluster = cluster_of(topology).await;
    for observer in [Service::Distributor, Service::Querier].map(|service| cluster.names(service)).concat() {
        for ingester in cluster.names(Service::Ingester) {
            cluster.process(&observer)?.wait_for_ring_state(&ingester, "ACTIVE", TIMEOUT).await?;
        }
    }
    let mut pushed = Pushed { client: cluster.client("t")?, start: now(), lines: Vec::new() };
    let mut tail = pushed.client.tail(SELECTOR, pushed.start).await?;

    pushed.wave("healthy").await?;
    // A busy machine makes some calls late.
    let spare_calls = sum(&cluster, Service::Distributor, SPARE_CALLS).await?;
    ensure!(spare_calls < STREAMS as f64, "no copy was saved");
    until("the ingesters have two copies of each line, and one for each spare call", async || {
        let copies = sum(&cluster, Service::Ingester, "skald_ingester_rows_received_total").await?;
        Ok(copies == 2.0 * STREAMS as f64 + spare_calls)
    })
    .await?;

    cluster.process("ingester-1")?.pause()?;
    pushed.wave("suspended").await?;
    ensure!(sum(&cluster, Service::Distributor, SPARE_CALLS).await? > spare_calls, "no spare was called");
    cluster.process("ingester-1")?.resume()?;
    pushed.wave("resumed").await?;

    for name in ["ingester-1", "ingester-4"] {
        cluster.process(name)?.kill();
    }
    pushed.wave("killed").await?;

    let mut tailed = Vec::new();
    while tailed.len() < pushed.lines.len() {
        tailed.extend(tokio::time::timeout(TIMEOUT, tail.next()).await??);
    }
    tailed.sort();
    ensure!(tailed == pushed.lines, "the tail has {} lines of {}, or others", tailed.len(), pushed.lines.len());
    Ok(())
}
