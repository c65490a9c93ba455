//! One cluster of the benchmark: its processes, its faults and its meter.

use std::{collections::HashMap, ops::Range, path::PathBuf, rc::Rc, str::FromStr, time::Duration};

use anyhow::{Context, Result, ensure};
use reqwest::{Method, StatusCode};
use skald_testkit::{Binaries, Cluster, Process, Service, Topology, until};
use tokio::time::sleep;

use super::{clients::Clients, queries, traffic::Agent, usage::Usage};
use crate::{push, server, storage};

const TENANT: &str = "live";
const RULES_PATH: &str = "/loki/api/v1/rules/live";
const KILLED_INGESTER: &str = "ingester-1";
const SLOW_INGESTER: &str = "ingester-2";
/// The slow ingester stalls and runs in turn. The sum is no whole second, so that stalls hit all agents and refreshes.
const STALL: Duration = Duration::from_millis(250);
const BETWEEN_STALLS: Duration = Duration::from_millis(1050);
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// Polls cost the measured processes CPU time, so they are rare.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The differences from `config/cluster.yaml`.
const SETTINGS: [(&str, &str); 8] = [
    // A rule that hides no pushed line, but that every query and merge must take into account.
    ("compactor.retention_enabled", "true"),
    ("limits_config.retention_period", "8760h"),
    ("limits_config.retention_stream", r#"[{selector: '{namespace=~"legacy|team-7"}', priority: 1, period: 4380h}]"#),
    // Hours of history arrive in seconds.
    ("limits_config.max_global_streams_per_user", "0"),
    ("limits_config.ingestion_rate_mb", "4000"),
    ("limits_config.ingestion_burst_size_mb", "4000"),
    ("limits_config.per_stream_rate_limit", "4GB"),
    ("limits_config.per_stream_rate_limit_burst", "4GB"),
];

/// A cluster on the command line.
#[derive(Clone)]
pub(super) struct Build {
    pub(super) name: String,
    program: PathBuf,
    pub(super) layout: Layout,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    Cluster,
    /// A cluster in which an ingester is killed and restarted.
    ClusterWithKill,
    SingleProcess,
    /// Three processes with all roles.
    Replicated,
}

impl FromStr for Build {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (name, rest) =
            text.split_once('=').context("expected NAME=PROGRAM, and maybe ,kill ,single or ,replicated")?;
        let (path, layout) = match rest.rsplit_once(',') {
            Some((path, "kill")) => (path, Layout::ClusterWithKill),
            Some((path, "single")) => (path, Layout::SingleProcess),
            Some((path, "replicated")) => (path, Layout::Replicated),
            _ => (rest, Layout::Cluster),
        };
        let program = std::fs::canonicalize(path).with_context(|| format!("there is no program {path}"))?;
        Ok(Self { name: name.to_owned(), program, layout })
    }
}

pub(super) struct Contender {
    pub(super) build: Build,
    pub(super) clients: Rc<Clients>,
    /// Usage during the load.
    pub(super) load: Usage,
    /// Usage of the flush and fold after the load, so that deferred work counts too.
    pub(super) last_fold: Usage,
    /// Highest resident memory of a process, by the name of its role.
    pub(super) peak_mib: HashMap<&'static str, f64>,
    /// Growth of the bucket's lasting objects, from the history's fold to the last fold.
    pub(super) stored_bytes: u64,
    history_bytes: u64,
    cluster: Cluster,
    http: reqwest::Client,
    first_reading: Usage,
    last_reading: Usage,
}

impl Contender {
    pub(super) async fn start(build: &Build, settings: &[(String, String)]) -> Result<Self> {
        let topology = match build.layout {
            Layout::SingleProcess => Topology::single_process(),
            layout => Topology {
                all_in_one: layout == Layout::Replicated,
                redis: false,
                settings: Vec::new(),
                ..Topology::laptop()
            },
        };
        let mut topology = SETTINGS.iter().fold(topology, |topology, (path, value)| topology.with(path, value));
        // Repeating the flag of a list would append to it.
        topology.settings.retain(|(path, _)| settings.iter().all(|(chosen, _)| chosen != path));
        topology.settings.extend_from_slice(settings);
        let cluster = Cluster::start_with(topology, Binaries::of_program(build.program.clone())).await?;
        for distributor in processes(&cluster, Service::Distributor) {
            for ingester in cluster.names(Service::Ingester) {
                distributor.wait_for_ring_state(&ingester, "ACTIVE", START_TIMEOUT).await?;
            }
        }
        eprintln!("{} has its data and logs in {}.", build.name, cluster.folder().display());
        Ok(Self {
            build: build.clone(),
            clients: Rc::new(Clients::new(cluster.client(TENANT)?, cluster.client(TENANT)?)),
            load: Usage::default(),
            last_fold: Usage::default(),
            peak_mib: HashMap::new(),
            stored_bytes: 0,
            history_bytes: 0,
            http: cluster.http()?,
            cluster,
            first_reading: Usage::default(),
            last_reading: Usage::default(),
        })
    }

    /// Flushes and folds all lines, and merges their windows as if these were closed.
    pub(super) async fn fold(&self) -> Result<()> {
        self.call(Service::Ingester, Method::POST, "/flush", "").await?;
        until("the ingesters have flushed", async || {
            sleep(POLL_INTERVAL).await;
            let mut usage = Usage::default();
            for ingester in processes(&self.cluster, Service::Ingester) {
                usage.read_process(&self.http, ingester).await?;
            }
            let gauges = ["skald_ingester_memtable_bytes", "skald_ingester_frozen_memtables"];
            Ok(gauges.iter().all(|gauge| usage.sum(gauge, &[]) == 0.0))
        })
        .await?;
        let run = async || self.call(Service::Compactor, Method::POST, "/compactor/run", "").await;
        while run().await?.iter().any(|&status| status != StatusCode::NO_CONTENT) {}
        Ok(())
    }

    /// Opens the dashboard, and forgets the memory that the history took.
    pub(super) async fn warm_up(&self) -> Result<()> {
        self.clients.refresh(push::now()?, false).await?;
        for pid in self.cluster.processes().iter().filter_map(Process::pid) {
            server::reset_peak(pid)?;
        }
        Ok(())
    }

    /// Starts the meter, and only then the rules, so that their first evaluations count in every cluster.
    pub(super) async fn begin_load(&mut self) -> Result<()> {
        self.history_bytes = storage::live_bytes_in(self.cluster.s3()).await?;
        self.start_meter().await?;
        for group in queries::rule_groups() {
            self.call(Service::Ruler, Method::POST, RULES_PATH, &group).await?;
        }
        Ok(())
    }

    async fn start_meter(&mut self) -> Result<()> {
        self.read_meter().await?;
        self.first_reading = self.last_reading.clone();
        Ok(())
    }

    /// Returns the usage since the start of the meter.
    async fn read_meter(&mut self) -> Result<Usage> {
        self.last_reading.read(&self.cluster).await?;
        for process in self.cluster.processes() {
            let Some(pid) = process.pid() else { continue };
            let peak = self.peak_mib.entry(process.service().name()).or_default();
            *peak = peak.max(server::resident_mib(pid)?.1);
        }
        Ok(self.last_reading.since(&self.first_reading))
    }

    pub(super) async fn load(&mut self, agents: Vec<Agent>, seconds: Range<i64>) -> Result<()> {
        let clients = self.clients.clone();
        let outcome = tokio::try_join!(clients.run(agents, seconds.clone()), self.disturb(seconds));
        outcome.with_context(|| self.build.name.clone())?;
        Ok(())
    }

    /// Keeps one ingester slow. If the build says so, another is dead for a tenth of the time, from the middle on.
    async fn disturb(&mut self, seconds: Range<i64>) -> Result<()> {
        if matches!(self.build.layout, Layout::SingleProcess | Layout::Replicated) {
            return Ok(());
        }
        if self.build.layout == Layout::ClusterWithKill {
            let duration = seconds.end - seconds.start;
            let middle = seconds.start + duration / 2;
            self.stall_until(middle).await?;
            self.read_meter().await?;
            self.cluster.process(KILLED_INGESTER)?.kill();
            self.stall_until(middle + duration / 10).await?;
            self.cluster.process(KILLED_INGESTER)?.start()?;
        }
        self.stall_until(seconds.end).await?;
        self.cluster.process(KILLED_INGESTER)?.wait_ready(START_TIMEOUT).await
    }

    async fn stall_until(&mut self, second: i64) -> Result<()> {
        let slow = self.cluster.process(SLOW_INGESTER)?;
        while push::now()? < second {
            slow.pause()?;
            sleep(STALL).await;
            slow.resume()?;
            sleep(BETWEEN_STALLS).await;
        }
        Ok(())
    }

    pub(super) async fn end_load(&mut self) -> Result<()> {
        self.load = self.read_meter().await?;
        self.call(Service::Ruler, Method::DELETE, RULES_PATH, "").await.map(drop)
    }

    /// Measures the last flush and fold, and checks the dashboard at `end` before and after them.
    pub(super) async fn finish(&mut self, end: i64) -> Result<()> {
        self.clients.refresh(end, true).await?;
        self.start_meter().await?;
        self.fold().await?;
        self.last_fold = self.read_meter().await?;
        self.stored_bytes = storage::live_bytes_in(self.cluster.s3()).await?.saturating_sub(self.history_bytes);
        self.clients.refresh(end, true).await?;
        Ok(())
    }

    /// Returns the first panic in the log of each process. A retry may have hidden it from the clients.
    pub(super) fn panics(&self) -> Vec<String> {
        let panics = self.cluster.processes().iter().filter_map(|process| {
            let log = std::fs::read_to_string(process.log()).ok()?;
            let lines: Vec<&str> = log[log.find("panicked at")?..].lines().take(2).collect();
            Some(format!("{} {}", process.name(), lines.join(" ")))
        });
        panics.collect()
    }

    /// Sends a request to all processes of `service` at once, and returns their statuses.
    async fn call(&self, service: Service, method: Method, path: &str, body: &str) -> Result<Vec<StatusCode>> {
        // Rulers share their rules.
        let count = if service == Service::Ruler { 1 } else { usize::MAX };
        let requests = processes(&self.cluster, service).take(count).map(|process| {
            let request = self.http.request(method.clone(), format!("{}{path}", process.http_url()));
            request.header("x-scope-orgid", TENANT).body(body.to_owned()).send()
        });
        let mut statuses = Vec::new();
        for response in futures::future::try_join_all(requests).await? {
            let status = response.status();
            let text = response.text().await?;
            ensure!(status.is_success(), "{}: {method} {path}: {status} {text}", self.build.name);
            statuses.push(status);
        }
        Ok(statuses)
    }
}

fn processes(cluster: &Cluster, service: Service) -> impl Iterator<Item = &Process> {
    cluster.processes().iter().filter(move |process| process.service().runs(service))
}
