//! Runs the all-in-one binary as a child process.

use std::{
    net::{Ipv4Addr, TcpListener},
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use reqwest::StatusCode;
use skald_testkit::s3;

/// The server's bucket.
pub(crate) const BUCKET: &str = "skald";
/// Timeout for startup and for shutdown.
const TIMEOUT: Duration = Duration::from_mins(1);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A server process, running or not. Dropping it kills the process and deletes its directory.
pub(crate) struct Process {
    pub(crate) url: String,
    program: PathBuf,
    arguments: Vec<String>,
    folder: tempfile::TempDir,
    child: Option<Child>,
    http: reqwest::Client,
}

impl Process {
    /// Configures `program` to use the object store at `endpoint`. The default program is the `skald` next to this
    /// executable. The settings in `more` come last and take precedence.
    pub(crate) fn new(program: Option<PathBuf>, endpoint: &str, more: &[(&str, String)]) -> Result<Self> {
        let beside = || std::env::current_exe().map(|own| own.with_file_name("skald"));
        // The server runs in another folder.
        let program = program.map_or_else(beside, std::path::absolute).context("where this program is")?;
        ensure!(program.exists(), "no {}: cargo build --release -p skald", program.display());
        let folder = tempfile::tempdir().context("a temporary folder")?;
        let [http, grpc, gossip] = free_ports()?;
        let settings = [
            ("common.path_prefix", folder.path().display().to_string()),
            ("cache.disk.directory", folder.path().join("cache").display().to_string()),
            ("server.http_listen_address", Ipv4Addr::LOCALHOST.to_string()),
            ("server.http_listen_port", http.to_string()),
            ("server.grpc_listen_port", grpc.to_string()),
            ("memberlist.bind_port", gossip.to_string()),
            ("storage_config.backend", "s3".to_owned()),
            ("storage_config.s3.endpoint", endpoint.to_owned()),
            ("storage_config.s3.bucketnames", BUCKET.to_owned()),
            ("storage_config.s3.region", "us-east-1".to_owned()),
            ("storage_config.s3.access_key_id", s3::ACCESS_KEY_ID.to_owned()),
            ("storage_config.s3.secret_access_key", s3::SECRET_ACCESS_KEY.to_owned()),
            ("storage_config.s3.s3forcepathstyle", "true".to_owned()),
            ("limits_config.ingestion_rate_mb", "4000".to_owned()),
            ("limits_config.ingestion_burst_size_mb", "4000".to_owned()),
            ("limits_config.per_stream_rate_limit", "4GB".to_owned()),
            ("limits_config.per_stream_rate_limit_burst", "4GB".to_owned()),
            ("limits_config.max_global_streams_per_user", "0".to_owned()),
        ];
        let settings = settings.iter().chain(more);
        let arguments = settings.map(|(path, value)| format!("-{path}={value}")).collect();
        let url = format!("http://127.0.0.1:{http}");
        Ok(Self { url, program, arguments, folder, child: None, http: reqwest::Client::new() })
    }

    /// Returns the process ID.
    pub(crate) fn id(&self) -> Result<u32> {
        Ok(self.child.as_ref().context("the server does not run")?.id())
    }

    /// Starts the server and waits until it is ready.
    pub(crate) async fn start(&mut self) -> Result<()> {
        let log = std::fs::File::create(self.folder.path().join("log")).context("a log file")?;
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).current_dir(self.folder.path());
        command.stdin(Stdio::null()).stdout(log.try_clone().context("a second handle on the log")?).stderr(log);
        let child = command.spawn().with_context(|| format!("starting {}", self.program.display()))?;
        let child = self.child.insert(child);
        let deadline = Instant::now() + TIMEOUT;
        let ready = format!("{}/ready", self.url);
        while !self.http.get(&ready).send().await.is_ok_and(|response| response.status().is_success()) {
            if child.try_wait().context("a look at the server")?.is_some() || Instant::now() > deadline {
                let log = std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
                bail!("the server does not start: {log}");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Shuts the server down gracefully.
    pub(crate) async fn stop(&mut self) -> Result<()> {
        let id = self.id()?.to_string();
        ensure!(Command::new("kill").arg(id).status().context("kill")?.success(), "the server takes no signal");
        let deadline = Instant::now() + TIMEOUT;
        while let Some(child) = &mut self.child {
            if child.try_wait().context("a look at the server")?.is_some() {
                self.child = None;
            }
            ensure!(Instant::now() < deadline, "the server does not stop");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Restarts the server with empty caches.
    pub(crate) async fn restart_cold(&mut self) -> Result<()> {
        self.stop().await?;
        match std::fs::remove_dir_all(self.folder.path().join("cache")) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error).context("the cache's folder"),
            _ => self.start().await,
        }
    }

    /// Sends `POST path` and returns the status. Fails on 4xx and 5xx.
    pub(crate) async fn post(&self, path: &str) -> Result<StatusCode> {
        let response = self.http.post(format!("{}{path}", self.url)).send().await.with_context(|| path.to_owned())?;
        Ok(response.error_for_status().with_context(|| path.to_owned())?.status())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Both calls fail only if the process has already exited.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Returns ports that are currently free.
pub(crate) fn free_ports<const N: usize>() -> Result<[u16; N]> {
    let (mut ports, mut listeners) = ([0; N], Vec::new());
    for port in &mut ports {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        *port = listener.local_addr()?.port();
        // Keep all listeners open until the end, so that the ports are distinct.
        listeners.push(listener);
    }
    Ok(ports)
}
