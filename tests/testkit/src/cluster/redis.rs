//! A real Redis on a loopback address.

use std::{
    net::SocketAddr,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

/// Timeout for startup.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval between connection attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running Redis; dropping it kills it.
pub struct Redis {
    address: SocketAddr,
    folder: PathBuf,
    own_group: bool,
    child: Option<Child>,
}

impl Redis {
    /// Returns whether `redis-server` is on the `PATH`.
    pub fn is_installed() -> bool {
        let path = std::env::var_os("PATH").unwrap_or_default();
        std::env::split_paths(&path).any(|folder| folder.join("redis-server").is_file())
    }

    /// Starts Redis at `address` without persistence. For `own_group`, see [`Topology::own_groups`].
    ///
    /// [`Topology::own_groups`]: super::Topology::own_groups
    pub async fn start(address: SocketAddr, folder: PathBuf, own_group: bool) -> Result<Self> {
        std::fs::create_dir_all(&folder).context("a folder for Redis")?;
        let mut redis = Self { address, folder, own_group, child: None };
        redis.restart().await?;
        Ok(redis)
    }

    /// Restarts Redis, for example after [`Redis::kill`].
    pub async fn restart(&mut self) -> Result<()> {
        self.kill();
        let (bind, port) = (self.address.ip().to_string(), self.address.port().to_string());
        let mut command = Command::new("redis-server");
        if self.own_group {
            command.process_group(0);
        }
        let child = command
            .args(["--bind", &bind, "--port", &port, "--save", "", "--appendonly", "no"])
            .current_dir(&self.folder)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .context("redis-server cannot be started; `cargo xtask test` installs it")?;
        self.child = Some(child);
        let deadline = Instant::now() + START_TIMEOUT;
        while tokio::net::TcpStream::connect(self.address()).await.is_err() {
            ensure!(Instant::now() < deadline, "redis-server does not listen on {}", self.address());
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Kills Redis with SIGKILL.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Both calls fail only if the process has already exited.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// The listen address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        self.kill();
    }
}
