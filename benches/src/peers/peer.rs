//! One measured server or cluster: the requests of its API, and its CPU use at rest.

use std::{
    ops::Range,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use reqwest::{Client, Method};
use serde_json::Value;

use super::{
    address::{Address, Product},
    meter::Meter,
    suite::{Form, Text},
};
use crate::{load::Pusher, query::escape};

/// Longest wait for a response, and for the end of background work.
const TIMEOUT: Duration = Duration::from_secs(600);
/// A server is at rest if its processes use less than this share of a core each.
const REST_CORES_MAX: f64 = 0.04;
const REST_WINDOW: Duration = Duration::from_secs(1);
/// Number of windows whose median is the CPU use at rest.
const CALIBRATION_WINDOWS: usize = 3;

pub(super) struct Peer {
    pub(super) address: Address,
    pub(super) pusher: Arc<Pusher>,
    http: Client,
    idle_cores: f64,
}

impl Peer {
    pub(super) fn new(address: Address) -> Result<Self> {
        // The servers compress responses at different levels, which would hide the cost of short queries.
        let http = Client::builder().timeout(TIMEOUT).no_gzip().no_proxy().build().context("an HTTP client")?;
        let path = match address.product {
            Product::Skald | Product::Loki => "/loki/api/v1/push",
            // VictoriaLogs splits JSON lines into fields, and is told which of them is the message.
            Product::VictoriaLogs => "/insert/loki/api/v1/push?_msg_field=msg,message,log",
        };
        let endpoint = format!("{}{path}", address.push.as_ref().unwrap_or(&address.url));
        Ok(Self { address, pusher: Arc::new(Pusher::to_endpoint(http.clone(), endpoint)), http, idle_cores: 0.0 })
    }

    /// Starts counting the CPU time beyond that at rest.
    pub(super) fn meter(&self) -> Result<Meter> {
        Meter::start(&self.address.pids, self.idle_cores)
    }

    pub(super) async fn version(&self) -> Result<String> {
        if self.address.product == Product::VictoriaLogs {
            let metrics = self.call(Method::GET, "/metrics").await?;
            let line = std::str::from_utf8(&metrics)?.lines().find(|line| line.starts_with("vm_app_version{"));
            return Ok(line.and_then(|line| line.split('"').nth(1)).context("metrics without a version")?.to_owned());
        }
        let build: Value = serde_json::from_slice(&self.call(Method::GET, "/loki/api/v1/status/buildinfo").await?)?;
        let parts = ["version", "revision"].map(|key| build[key].as_str().unwrap_or_default());
        Ok(parts.join(" ").trim().to_owned())
    }

    /// Flushes the lines in memory, and waits until the server is at rest.
    pub(super) async fn flush(&self) -> Result<()> {
        let path = match self.address.product {
            Product::Skald => "/flush/tenant",
            Product::Loki => "/flush",
            Product::VictoriaLogs => "/internal/force_flush",
        };
        self.call(Method::POST, path).await?;
        self.rest().await.map(drop)
    }

    /// Folds or merges the lines of the day that contains `second`, and waits for the end.
    pub(super) async fn compact(&self, second: i64) -> Result<()> {
        match self.address.product {
            // The response is empty once there is nothing left to do.
            Product::Skald => while !self.call(Method::POST, "/compactor/run").await?.is_empty() {},
            // Loki does not merge chunks.
            Product::Loki => {}
            Product::VictoriaLogs => {
                let day = jiff::Timestamp::from_second(second)?.strftime("%Y%m%d");
                self.call(Method::POST, &format!("/internal/force_merge?partition_prefix={day}")).await?;
                self.rest().await?;
            }
        }
        Ok(())
    }

    /// Runs a query in the server's own language over `range`, in seconds.
    pub(super) async fn query(&self, text: &Text, form: Form, range: &Range<i64>) -> Result<Bytes> {
        let span = format!("start={}&end={}", range.start, range.end);
        let logql = escape(&text.logql);
        let logsql = escape(&text.logsql);
        let path = match (self.address.product, form) {
            // With the parameter `limit`, VictoriaLogs looks for the latest lines without sorting all of them.
            (Product::VictoriaLogs, Form::Lines { limit }) => {
                format!("/select/logsql/query?query={logsql}&{span}&limit={limit}")
            }
            (Product::VictoriaLogs, _) => format!("/select/logsql/query?query={logsql}&{span}"),
            (_, Form::Lines { limit }) => format!("/loki/api/v1/query_range?query={logql}&{span}&limit={limit}"),
            (_, Form::Range { step }) => format!("/loki/api/v1/query_range?query={logql}&{span}&step={step}"),
            (_, Form::Instant) => format!("/loki/api/v1/query?query={logql}&time={}", range.end),
        };
        self.call(Method::GET, &path).await
    }

    async fn call(&self, method: Method, path: &str) -> Result<Bytes> {
        let Address { name, url, .. } = &self.address;
        let request = self.http.request(method, format!("{url}{path}")).header("cache-control", "no-cache");
        // Grafana asks for this encoding.
        let request = request.header("x-loki-response-encoding-flags", "categorize-labels");
        let response = request.send().await.with_context(|| name.clone())?;
        let status = response.status();
        let body = response.bytes().await.with_context(|| name.clone())?;
        ensure!(status.is_success(), "{name}: {status}: {}", String::from_utf8_lossy(&body));
        Ok(body)
    }

    /// Waits until the server is at rest, and returns the number of cores that it still uses.
    async fn rest(&self) -> Result<f64> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let meter = Meter::start(&self.address.pids, 0.0)?;
            tokio::time::sleep(REST_WINDOW).await;
            let cores = meter.cores()?;
            if cores < REST_CORES_MAX * self.address.pids.len() as f64 {
                return Ok(cores);
            }
            ensure!(Instant::now() < deadline, "{} stays busy without requests", self.address.name);
        }
    }

    async fn calibrate(&mut self) -> Result<()> {
        let mut windows = [0.0; CALIBRATION_WINDOWS];
        for cores in &mut windows {
            *cores = self.rest().await?;
        }
        windows.sort_by(f64::total_cmp);
        self.idle_cores = windows[CALIBRATION_WINDOWS / 2];
        Ok(())
    }
}

/// Measures each server's CPU use at rest: heartbeats, gossip and timers.
pub(super) async fn calibrate(peers: &mut [Peer]) -> Result<()> {
    futures::future::try_join_all(peers.iter_mut().map(Peer::calibrate)).await.map(drop)
}

/// Returns the servers with their indexes, beginning with another one in each turn.
pub(super) fn in_turn(peers: &[Peer], turn: usize) -> impl Iterator<Item = (usize, &Peer)> {
    peers.iter().enumerate().cycle().skip(turn % peers.len()).take(peers.len())
}
