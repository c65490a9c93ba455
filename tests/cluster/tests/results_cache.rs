//! Cached results against computed ones, while the lines beneath them change.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::Value;
use skald_testkit::{Cluster, Line, Service, Topology};

const SECOND: i64 = 1_000_000_000;
/// Three splits.
const RANGE_SECONDS: i64 = 900;
const TIMEOUT: Duration = Duration::from_secs(120);
const QUERIES: [&str; 3] = [
    r#"count_over_time({app=~"a|b|c"} |= "line" [10s])"#,
    r#"sum(bytes_over_time({app="a"} [45s] offset 20s))"#,
    r#"sum(count_over_time({app=~"a|b"} [20s] offset -30s))"#,
];

struct Dashboard {
    cluster: Cluster,
    http: reqwest::Client,
    /// The second at which its range begins.
    start: i64,
    lines: u64,
}

/// Cached steps hold only for the ingesters that answered, and a query does not wait for a late third one. With two of
/// three replicas, every push and every query needs both, so the cost of a refresh does not depend on their speed.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_line_costs_only_its_own_step() -> Result<()> {
    let mut dashboard = Dashboard::start(2).await?;
    dashboard.push_until_cached().await?;
    dashboard.push("a", 90 * SECOND).await?;
    assert_eq!(dashboard.lines_read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn cached_results_equal_computed_ones() -> Result<()> {
    let mut dashboard = Dashboard::start(3).await?;
    dashboard.push_until_cached().await?;

    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(Ok(1), |seed| seed.parse())?;
    let mut random = StdRng::seed_from_u64(seed);
    for round in 0..40 {
        match round {
            15 => dashboard.cluster.process("ingester-1")?.kill(),
            22 => {
                dashboard.cluster.process("ingester-1")?.start()?;
                dashboard.cluster.wait_ready().await?;
            }
            _ => dashboard.change(&mut random).await?,
        }
        let first = random.random_range(0..100);
        for query in QUERIES {
            let cached = dashboard.ask(query, first, "max-age=60").await?;
            let computed = dashboard.ask(query, first, "no-cache").await?;
            assert_eq!(cached["result"], computed["result"], "seed {seed}, round {round}: {query}");
        }
    }
    Ok(())
}

impl Dashboard {
    async fn start(ingesters: usize) -> Result<Self> {
        let topology =
            Topology { ingesters, distributors: 1, queriers: 1, rulers: 0, redis: false, ..Topology::laptop() }
                .with("ingester.wal.disk_full_threshold", "1")
                .with("limits_config.split_queries_by_interval", "5m")
                .with("compactor.retention_enabled", "true")
                .with("compactor.delete_request_cancel_period", "0s");
        let mut cluster = Cluster::start(topology).await?;
        for ingester in cluster.names(Service::Ingester) {
            for observer in ["distributor-0", "querier-0"] {
                cluster.process(observer)?.wait_for_ring_state(&ingester, "ACTIVE", TIMEOUT).await?;
            }
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() as i64;
        Ok(Self { http: cluster.http()?, cluster, start: (now / 3600 - 1) * 3600, lines: 0 })
    }

    async fn change(&mut self, random: &mut StdRng) -> Result<()> {
        let second = random.random_range(0..RANGE_SECONDS / 5) * 5;
        match random.random_range(0..10) {
            0 => self.post("ingester-0", "/flush").await,
            1 => self.post("ingester-2", "/flush").await,
            2 => self.post("compactor-0", "/compactor/run").await,
            3 => {
                let start = self.start + second;
                let path = format!(r#"/loki/api/v1/delete?query={{app="a"}}&start={start}&end={}"#, start + 60);
                self.post("compactor-0", &path).await
            }
            // On and beside the edges of steps.
            app => {
                self.push(["a", "b", "c"][app as usize % 3], second * SECOND + random.random_range(-1..=1_i64)).await
            }
        }
    }

    async fn push(&mut self, app: &str, nanos: i64) -> Result<()> {
        self.lines += 1;
        let line = Line { timestamp: self.start * SECOND + nanos, text: format!("line {}", self.lines) };
        ensure!(self.cluster.client("t")?.push(&[("app", app)], &[line], 20).await?, "the push was not acknowledged");
        Ok(())
    }

    /// Pushes a line in each of ten minutes, and refreshes the first query until the cache answers all of it.
    async fn push_until_cached(&mut self) -> Result<()> {
        for minute in 0..10 {
            self.push("a", minute * 60 * SECOND).await?;
        }
        skald_testkit::until("unflushed lines are served from the cache", async || Ok(self.lines_read().await? == 0))
            .await
    }

    async fn post(&mut self, process: &str, path: &str) -> Result<()> {
        let url = self.cluster.process(process)?.http_url() + path;
        self.http.post(url).header("x-scope-orgid", "t").send().await?.error_for_status()?;
        Ok(())
    }

    /// Refreshes the first query, and returns the number of lines that this read.
    async fn lines_read(&mut self) -> Result<u64> {
        let data = self.ask(QUERIES[0], 0, "max-age=60").await?;
        Ok(serde_json::from_value(data["stats"]["summary"]["totalLinesProcessed"].clone())?)
    }

    /// Returns the `data` of a query from the second `first` of the range.
    async fn ask(&mut self, query: &str, first: i64, cache_control: &str) -> Result<Value> {
        let frontend = self.cluster.process("query-frontend-0")?.http_url();
        let range = format!("start={}&end={}&step=10", self.start + first, self.start + RANGE_SECONDS);
        let request = self.http.get(format!("{frontend}/loki/api/v1/query_range?query={query}&{range}"));
        let response = request.header("x-scope-orgid", "t").header("cache-control", cache_control).send().await?;
        let status = response.status();
        let text = response.text().await?;
        ensure!(status.is_success(), "{query}: {status} {text}");
        Ok(text.parse::<Value>()?["data"].take())
    }
}
