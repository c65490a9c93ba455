//! The lifecycle of one cluster process.

use std::{
    fs::{File, OpenOptions},
    io::{Read, Seek, SeekFrom},
    net::{Ipv4Addr, SocketAddrV4, TcpStream},
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};

use super::{Service, volume::Volume};
use crate::{Access, signal};

/// Timeout from SIGTERM to exit, longer than all waits of a graceful shutdown combined.
const STOP_TIMEOUT: Duration = Duration::from_secs(180);

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Number of log bytes that a failed test shows.
const LOG_TAIL_BYTES: u64 = 6000;

/// A process of a cluster, running or not.
pub struct Process {
    name: String,
    service: Service,
    http: SocketAddrV4,
    program: PathBuf,
    arguments: Vec<String>,
    folder: PathBuf,
    own_group: bool,
    access: Access,
    /// A separate file system for the data, if any.
    volume: Option<Volume>,
    child: Option<Child>,
}

impl Process {
    pub(super) fn new(name: String, service: Service, http: SocketAddrV4, program: PathBuf, folder: PathBuf) -> Self {
        Self {
            name,
            service,
            http,
            program,
            arguments: Vec::new(),
            folder,
            own_group: false,
            access: Access::default(),
            volume: None,
            child: None,
        }
    }

    /// Sets whether the process gets its own process group, which the terminal's Ctrl-C does not reach.
    pub(super) fn set_own_group(&mut self, own_group: bool) {
        self.own_group = own_group;
    }

    /// Sets the arguments for the next start, and the credentials to use from now on.
    pub(super) fn configure(&mut self, arguments: Vec<String>, access: Access) {
        (self.arguments, self.access) = (arguments, access);
    }

    /// Sets the program for the next start.
    pub fn set_program(&mut self, program: PathBuf) {
        self.program = program;
    }

    /// Puts the data on a small file system. Call this before the first start.
    pub(super) fn set_volume(&mut self, bytes: u64) -> Result<()> {
        self.volume = Some(Volume::new(&self.data(), bytes)?);
        Ok(())
    }

    /// The process name, such as `ingester-1`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The service that the process runs.
    pub fn service(&self) -> Service {
        self.service
    }

    /// The loopback address.
    pub fn address(&self) -> Ipv4Addr {
        *self.http.ip()
    }

    /// The base URL of the HTTP server.
    pub fn http_url(&self) -> String {
        format!("{}://{}", self.access.scheme(), self.http)
    }

    /// The directory with the data and the log.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The data directory.
    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// The process ID, if running.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Returns whether the process was started and has not been stopped or killed.
    pub fn is_running(&self) -> bool {
        self.child.is_some()
    }

    /// Starts the process, keeping any data from earlier runs.
    pub fn start(&mut self) -> Result<()> {
        ensure!(self.child.is_none(), "{} runs already", self.name);
        std::fs::create_dir_all(&self.folder).context("a folder for a process")?;
        let log = OpenOptions::new().create(true).append(true).open(self.log()).context("a log file")?;
        let mut command = match &self.volume {
            Some(volume) => volume.program(&self.program),
            None => Command::new(&self.program),
        };
        if !self.program.ends_with(self.service.program()) {
            command.arg(format!("-target={}", self.service.name()));
        }
        if self.own_group {
            command.process_group(0);
        }
        let child = command
            .args(&self.arguments)
            .current_dir(&self.folder)
            .stdin(Stdio::null())
            .stdout(log.try_clone().context("a second handle on the log")?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("starting {}", self.program.display()))?;
        self.child = Some(child);
        Ok(())
    }

    /// Returns whether the process has exited on its own.
    pub fn has_ended(&self) -> bool {
        // An exited process is a zombie until it is reaped. The name before the state may contain parentheses.
        let stat = self.pid().map(|pid| std::fs::read_to_string(format!("/proc/{pid}/stat")));
        stat.is_some_and(|stat| stat.map_or(true, |stat| stat.rsplit(") ").next().is_some_and(|s| s.starts_with('Z'))))
    }

    /// Waits until `/ready` returns 200. Fails as soon as the process exits, so that another server on the same port
    /// cannot be mistaken for it.
    pub async fn wait_ready(&self, timeout: Duration) -> Result<()> {
        let url = format!("{}/ready", self.http_url());
        let client = self.access.http()?.build()?;
        let deadline = Instant::now() + timeout;
        let mut last = String::new();
        while Instant::now() < deadline {
            ensure!(!self.has_ended(), "{} ended while it started\n{}", self.name, self.log_end());
            match client.get(&url).send().await {
                Ok(response) if response.status().is_success() && !self.has_ended() => return Ok(()),
                Ok(response) => last = response.text().await.unwrap_or_default(),
                Err(error) => last = error.to_string(),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        bail!("{} is not ready after {timeout:?}: {last}\n{}", self.name, self.log_end())
    }

    /// Returns the value of a `series` of this process's metrics, which is 0 before its first use.
    pub async fn metric(&self, series: &str) -> Result<f64> {
        let text = self.access.http()?.build()?.get(self.http_url() + "/metrics").send().await?.text().await?;
        let value = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.map_or(Ok(0.0), |value| value.parse().context("not a number"))
    }

    /// Waits until this process's ring page shows the ingester or index gateway `id` in `state`. A ready process is
    /// usable only after gossip has announced it. While an ingester counts as missing because it lost its log, its
    /// state is `ACTIVE (lost its log)`.
    pub async fn wait_for_ring_state(&self, id: &str, state: &str, timeout: Duration) -> Result<()> {
        let page = if id.starts_with(Service::IndexGateway.name()) { "/indexgateway/ring" } else { "/ring" };
        let request =
            self.access.http()?.build()?.get(format!("{}{page}", self.http_url())).header("accept", "application/json");
        let deadline = Instant::now() + timeout;
        let mut last = String::new();
        while Instant::now() < deadline {
            let request = request.try_clone().context("a request without a body")?;
            let text = request.send().await.context("asking for the ring")?.text().await.unwrap_or_default();
            let ring: serde_json::Value = serde_json::from_str(&text).with_context(|| format!("not JSON: {text}"))?;
            let shards = ring["shards"].as_array().context("a ring without members")?;
            let member = shards.iter().find(|s| s["id"] == id);
            last = member.and_then(|s| s["state"].as_str()).unwrap_or_default().to_owned();
            if member.is_some_and(|s| s["lost_rows"] == true) {
                last += " (lost its log)";
            }
            if last == state {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        bail!("{} sees {id} {last} after {timeout:?}, not {state}", self.name)
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Both calls fail only if the process has already exited.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Sends SIGTERM and waits for a successful exit.
    pub async fn stop(&mut self) -> Result<()> {
        self.signal("TERM")?;
        let deadline = Instant::now() + STOP_TIMEOUT;
        let name = self.name.clone();
        loop {
            let Some(child) = self.child.as_mut() else { bail!("{name} does not run") };
            if let Some(status) = child.try_wait().context("waiting for a process")? {
                self.child = None;
                ensure!(status.success(), "{name} ended with {status}\n{}", self.log_end());
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "{name} does not stop\n{}", self.log_end());
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Stops the process, starts it again and waits until it is ready.
    pub async fn restart(&mut self, ready: Duration) -> Result<()> {
        self.stop().await?;
        self.start()?;
        self.wait_ready(ready).await
    }

    /// Suspends the process with SIGSTOP.
    pub fn pause(&self) -> Result<()> {
        signal::suspend(self.running_pid()?)
    }

    /// Resumes the process with SIGCONT.
    pub fn resume(&self) -> Result<()> {
        self.signal("CONT")
    }

    /// Fills the data volume completely. Requires [`super::Topology::volume_bytes`].
    pub fn fill_disk(&self) -> Result<()> {
        self.volume.as_ref().context("it has no volume of its own")?.fill()
    }

    /// Undoes [`Process::fill_disk`].
    pub fn free_disk(&self) -> Result<()> {
        self.volume.as_ref().context("it has no volume of its own")?.free()
    }

    fn signal(&self, name: &str) -> Result<()> {
        signal::send(self.running_pid()?, name)
    }

    fn running_pid(&self) -> Result<u32> {
        self.pid().with_context(|| format!("{} does not run", self.name))
    }

    /// Returns whether the HTTP port accepts connections.
    pub fn listens(&self) -> bool {
        TcpStream::connect_timeout(&self.http.into(), POLL_INTERVAL).is_ok()
    }

    /// Path of the log file.
    pub fn log(&self) -> PathBuf {
        self.folder.join("log")
    }

    /// Returns the end of the log.
    pub fn log_end(&self) -> String {
        let read = || -> std::io::Result<String> {
            let mut file = File::open(self.log())?;
            let len = file.metadata()?.len();
            file.seek(SeekFrom::Start(len.saturating_sub(LOG_TAIL_BYTES)))?;
            let mut text = Vec::new();
            file.read_to_end(&mut text)?;
            Ok(String::from_utf8_lossy_owned(text))
        };
        read().unwrap_or_else(|e| format!("(no log: {e})"))
    }
}
