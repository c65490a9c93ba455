//! A local cluster: the real binaries on loopback addresses, with an S3 endpoint and Redis.
//!
//! - [`Binaries`]: locates the binaries and builds them if needed.
//! - [`Topology`]: the number of processes per service, and their settings.
//! - [`Cluster`]: the running processes.
//! - [`Process`]: one process, which can be started, killed, stopped, paused and restarted.
//! - [`Secrets`]: the files of a closed cluster.
//!
//! Each process has its own loopback address, so that all can use the same ports, and its own directory for data and
//! log. The cluster tests and `cargo xtask dev-cluster` use this module.

mod binaries;
mod network;
mod ports;
mod process;
mod receivers;
mod redis;
mod secrets;
mod service;
mod topology;
mod volume;

use std::{
    net::{Ipv4Addr, SocketAddr, SocketAddrV4},
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context, Result, ensure};

pub use binaries::{Binaries, installed, workspace_root};
pub use network::own_address;
pub use ports::own_socket;
pub use process::Process;
pub use receivers::{Receiver, ReceiverProcess};
pub use redis::Redis;
pub use secrets::Secrets;
pub use service::Service;
pub use topology::Topology;

use self::{network::Network, ports::Ports};
use crate::{
    Access,
    client::Client,
    s3::{S3Handle, S3Server},
};

/// Timeout for a process to become ready, which takes seconds unless something is broken.
const READY_TIMEOUT: Duration = Duration::from_secs(180);

/// Number of addresses that a cluster's certificate covers.
const ADDRESSES_MAX: u8 = 64;

/// A running cluster. Dropping it kills its processes and deletes its directory.
pub struct Cluster {
    topology: Topology,
    binaries: Binaries,
    network: Network,
    ports: Ports,
    folder: tempfile::TempDir,
    /// The object store.
    s3: S3Server,
    redis: Option<Redis>,
    secrets: Option<Secrets>,
    processes: Vec<Process>,
}

impl Cluster {
    /// Starts everything and waits until all processes are ready.
    pub async fn start(topology: Topology) -> Result<Self> {
        let binaries = Binaries::locate()?;
        Self::start_with(topology, binaries).await
    }

    /// Like [`Cluster::start`], with the given binaries.
    pub async fn start_with(topology: Topology, binaries: Binaries) -> Result<Self> {
        let mut network = Network::reserve();
        let ports = Ports::find(network.take())?;
        let folder = tempfile::Builder::new().prefix("skald-cluster-").tempdir().context("a temporary folder")?;
        let s3 = S3Server::start(SocketAddr::from((network.take(), ports.s3))).await?;
        let redis_address = SocketAddr::from((network.take(), ports.redis));
        let redis = match topology.redis {
            true => Some(Redis::start(redis_address, folder.path().join("redis"), topology.own_groups).await?),
            false => None,
        };
        let mut cluster =
            Self { topology, binaries, network, ports, folder, s3, redis, secrets: None, processes: Vec::new() };
        if cluster.topology.closed {
            cluster.close()?;
        }
        for service in Service::of_topologies() {
            for _ in 0..cluster.topology.count(service) {
                cluster.add(service)?;
            }
        }
        cluster.wait_ready().await?;
        Ok(cluster)
    }

    /// Starts an Alertmanager or a Prometheus for the rulers.
    pub async fn receiver(&mut self, receiver: Receiver) -> Result<ReceiverProcess> {
        let folder = self.folder.path().join(format!("{receiver:?}"));
        ReceiverProcess::start(receiver, self.network.take(), folder).await
    }

    /// Changes a setting for processes that are added or reconfigured later.
    pub fn set(&mut self, path: &str, value: &str) {
        self.topology.settings.push((path.to_owned(), value.to_owned()));
    }

    /// Undoes all changes of a setting, for processes that are added or reconfigured later.
    pub fn unset(&mut self, path: &str) {
        self.topology.settings.retain(|(other, _)| other != path);
    }

    /// Enables TLS and authentication for processes that are added or reconfigured later.
    pub fn close(&mut self) -> Result<()> {
        let addresses = (1..=ADDRESSES_MAX).map(|last| self.network.address(last).to_string()).collect();
        self.secrets = Some(Secrets::new(self.folder.path().join("secrets"), addresses)?);
        Ok(())
    }

    /// The files of a closed cluster.
    pub fn secrets(&self) -> Option<&Secrets> {
        self.secrets.as_ref()
    }

    /// Client credentials for this cluster.
    pub fn access(&self) -> Access {
        self.secrets.as_ref().map(Secrets::access).unwrap_or_default()
    }

    /// Creates an HTTP client with this cluster's credentials.
    pub fn http(&self) -> Result<reqwest::Client> {
        self.access().http()?.build().context("an HTTP client")
    }

    /// The gRPC port of all processes.
    pub fn grpc_port(&self) -> u16 {
        self.ports.grpc
    }

    /// Applies the current settings to the process `name`, effective at its next start.
    pub fn reconfigure(&mut self, name: &str) -> Result<&mut Process> {
        let process = self.process(name)?;
        let (address, folder) = (process.address(), process.folder().to_owned());
        let (arguments, access) = (self.topology.arguments(self, name, address, &folder), self.access());
        let process = self.process(name)?;
        process.configure(arguments, access);
        Ok(process)
    }

    /// Starts another process of `service` and returns its name.
    pub fn add(&mut self, service: Service) -> Result<String> {
        let number = self.processes.iter().filter(|p| p.service() == service).count();
        let name = format!("{}-{number}", service.name());
        let address = self.network.take();
        let folder = self.folder.path().join(&name);
        let arguments = self.topology.arguments(self, &name, address, &folder);
        let program = self.binaries.path(service);
        let http = SocketAddrV4::new(address, self.ports.http);
        let mut process = Process::new(name.clone(), service, http, program, folder);
        process.configure(arguments, self.access());
        process.set_own_group(self.topology.own_groups);
        if let (Service::Ingester, Some(bytes)) = (service, self.topology.volume_bytes) {
            process.set_volume(bytes)?;
        }
        process.start()?;
        self.processes.push(process);
        Ok(name)
    }

    /// Waits until every running process is ready.
    pub async fn wait_ready(&self) -> Result<()> {
        for process in self.processes.iter().filter(|p| p.is_running()) {
            process.wait_ready(READY_TIMEOUT).await?;
        }
        Ok(())
    }

    /// All processes, in start order.
    pub fn processes(&self) -> &[Process] {
        &self.processes
    }

    /// The process `name`, such as `ingester-1`.
    pub fn process(&mut self, name: &str) -> Result<&mut Process> {
        self.processes.iter_mut().find(|p| p.name() == name).with_context(|| format!("no process {name}"))
    }

    /// Names of all processes of `service`.
    pub fn names(&self, service: Service) -> Vec<String> {
        self.processes.iter().filter(|p| p.service() == service).map(|p| p.name().to_owned()).collect()
    }

    /// A client that pushes to the distributors and queries the frontend, for one tenant.
    pub fn client(&self, tenant: &str) -> Result<Client> {
        let urls = |service| -> Vec<String> {
            self.processes.iter().filter(|p| p.service().runs(service)).map(Process::http_url).collect()
        };
        let (distributors, frontends) = (urls(Service::Distributor), urls(Service::QueryFrontend));
        ensure!(!distributors.is_empty() && !frontends.is_empty(), "a client needs a distributor and a frontend");
        Client::with_access(distributors, frontends, tenant, self.access())
    }

    /// Faults and contents of the object store.
    pub fn s3(&self) -> &S3Handle {
        &self.s3.handle
    }

    /// Address of the object store.
    pub fn s3_address(&self) -> SocketAddr {
        self.s3.address()
    }

    /// The cluster's Redis, if any.
    pub fn redis(&mut self) -> Option<&mut Redis> {
        self.redis.as_mut()
    }

    /// Address of Redis, if any.
    pub fn redis_address(&self) -> Option<SocketAddr> {
        self.redis.as_ref().map(Redis::address)
    }

    /// The folder of all processes' data and logs.
    pub fn folder(&self) -> PathBuf {
        self.folder.path().to_owned()
    }

    /// Returns the gossip seeds: the addresses of the first two processes. A single seed would have no peer to join
    /// after its own restart, and would wait a minute for the others to find it.
    pub(crate) fn seeds(&self, own: Ipv4Addr) -> [Ipv4Addr; 2] {
        let first = self.processes.first().map_or(own, Process::address);
        // Addresses are handed out in order.
        [first, Ipv4Addr::from_bits(first.to_bits() + 1)]
    }

    /// Addresses of all processes of `service`.
    pub(crate) fn addresses(&self, service: Service) -> Vec<Ipv4Addr> {
        self.processes.iter().filter(|p| p.service() == service).map(Process::address).collect()
    }

    /// Stops all processes in an order that loses no data, starting with those that accept work. Continues after a
    /// failure and returns the first error.
    pub async fn stop(&mut self) -> Result<()> {
        let mut outcome = Ok(());
        for service in Service::STOP_ORDER {
            for process in self.processes.iter_mut().filter(|p| p.service() == service && p.is_running()) {
                let stopped = process.stop().await;
                outcome = outcome.and(stopped);
            }
        }
        outcome
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in &mut self.processes {
            process.kill();
        }
        // Show the end of each log when a test fails.
        if std::thread::panicking() {
            for process in &self.processes {
                eprintln!("--- {}\n{}", process.name(), process.log_end());
            }
        }
    }
}
