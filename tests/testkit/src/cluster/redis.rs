//! A real Redis on a loopback address.

use std::{net::SocketAddr, os::unix::process::CommandExt, path::PathBuf, process::Command};

use anyhow::{Context, Result};

use crate::Daemon;

/// A running Redis; dropping it kills it.
pub struct Redis(Daemon);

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
        let (bind, port) = (address.ip().to_string(), address.port().to_string());
        let mut command = Command::new("redis-server");
        command.args(["--bind", &bind, "--port", &port, "--save", "", "--appendonly", "no"]).current_dir(folder);
        if own_group {
            command.process_group(0);
        }
        Daemon::start(command, address).await.map(Self)
    }

    /// Restarts Redis, for example after [`Redis::kill`].
    pub async fn restart(&mut self) -> Result<()> {
        self.0.restart().await
    }

    /// Kills Redis with SIGKILL.
    pub fn kill(&mut self) {
        self.0.kill();
    }

    /// The listen address.
    pub fn address(&self) -> SocketAddr {
        self.0.address()
    }
}
