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
    DAY,
    address::{Address, Product},
    meter::Meter,
    suite::{Form, Text},
};
use crate::{load::Pusher, url::escape};

/// Longest wait for a response, and for the end of background work.
const TIMEOUT: Duration = Duration::from_mins(10);
/// A server is at rest if its processes use less than this share of a core each.
const REST_CORES_MAX: f64 = 0.04;
const REST_WINDOW: Duration = Duration::from_secs(1);
/// Number of windows whose median is the CPU use at rest.
const CALIBRATION_WINDOWS: usize = 3;
const VOLUME_SERIES_MAX: u32 = 1000;

/// VictoriaLogs splits JSON lines into fields, and is told to take the first of these as the message.
pub(super) const MESSAGE_FIELDS: [&str; 3] = ["msg", "message", "log"];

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
            Product::Skald | Product::Loki => "/loki/api/v1/push".to_owned(),
            Product::VictoriaLogs => format!("/insert/loki/api/v1/push?_msg_field={}", MESSAGE_FIELDS.join(",")),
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
        match self.address.product {
            Product::Skald => {}
            // Both may seem at rest meanwhile: Loki paces its flush, and VictoriaLogs writes by a timer.
            Product::Loki => self.await_zero("loki_ingester_flush_queue_length").await?,
            Product::VictoriaLogs => self.await_zero(r#"vl_storage_parts{type="storage/inmemory"}"#).await?,
        }
        self.rest().await.map(drop)
    }

    /// Folds and merges the lines of the days of `seconds`, and waits for the end.
    pub(super) async fn compact(&self, seconds: Range<i64>) -> Result<()> {
        match self.address.product {
            // The response is empty once there is nothing left to do.
            Product::Skald => while !self.call(Method::POST, "/compactor/run?final=true").await?.is_empty() {},
            // Loki does not merge chunks.
            Product::Loki => {}
            Product::VictoriaLogs => {
                for day in seconds.start / DAY..=(seconds.end - 1) / DAY {
                    let day = jiff::Timestamp::from_second(day * DAY)?.strftime("%Y%m%d");
                    self.call(Method::POST, &format!("/internal/force_merge?partition_prefix={day}")).await?;
                    self.await_zero("vl_active_force_merges").await?;
                }
                self.rest().await?;
            }
        }
        Ok(())
    }

    /// Runs a query in the server's own language over `range`, in seconds.
    pub(super) async fn query(&self, text: &Text, form: &Form, range: &Range<i64>) -> Result<Bytes> {
        let path = match self.address.product {
            Product::Skald | Product::Loki => format!("/loki/api/v1/{}", logql_request(&text.logql, form, range)),
            Product::VictoriaLogs => format!("/select/logsql/{}", logsql_request(&text.logsql, form, range)),
        };
        self.call(Method::GET, &path).await
    }

    /// Sends a request to a path below Loki's API.
    pub(super) async fn get(&self, request: &str) -> Result<Bytes> {
        self.call(Method::GET, &format!("/loki/api/v1/{request}")).await
    }

    /// Waits until the gauge `series` is zero, or absent.
    async fn await_zero(&self, series: &str) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            tokio::time::sleep(REST_WINDOW).await;
            let metrics = self.call(Method::GET, "/metrics").await?;
            let mut samples = std::str::from_utf8(&metrics)?.lines().filter_map(|line| line.rsplit_once(' '));
            if samples.all(|(name, value)| name != series || value == "0") {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "{}: {series} stays above zero", self.address.name);
        }
    }

    pub(super) async fn call(&self, method: Method, path: &str) -> Result<Bytes> {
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

fn logql_request(logql: &str, form: &Form, &Range { start, end }: &Range<i64>) -> String {
    let query = escape(logql);
    let span = format!("start={start}&end={end}");
    match form {
        Form::Lines { limit } => format!("query_range?query={query}&{span}&limit={limit}"),
        Form::Range { step } => format!("query_range?query={query}&{span}&step={step}"),
        Form::Instant => format!("query?query={query}&time={end}"),
        Form::Labels if logql == "{}" => format!("labels?{span}"),
        Form::Labels => format!("labels?query={query}&{span}"),
        Form::Values { label } => format!("label/{}/values?query={query}&{span}", escape(label)),
        Form::Series => format!("series?match%5B%5D={query}&{span}"),
        Form::Volume => format!("index/volume?query={query}&{span}&limit={VOLUME_SERIES_MAX}"),
        Form::DetectedLabels => format!("detected_labels?query={query}&{span}"),
        Form::DetectedFields => format!("detected_fields?query={query}&{span}"),
    }
}

fn logsql_request(logsql: &str, form: &Form, &Range { start, end }: &Range<i64>) -> String {
    let parameters = format!("query={}&start={start}&end={end}", escape(logsql));
    match form {
        // With the parameter `limit`, VictoriaLogs looks for the latest lines without sorting all of them.
        Form::Lines { limit } => format!("query?{parameters}&limit={limit}"),
        Form::Range { .. } | Form::Instant | Form::Volume | Form::DetectedFields => format!("query?{parameters}"),
        Form::Labels | Form::DetectedLabels => format!("stream_field_names?{parameters}"),
        Form::Values { label } => format!("stream_field_values?{parameters}&field={}", escape(label)),
        Form::Series => format!("streams?{parameters}"),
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
