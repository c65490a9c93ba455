//! A third-party server on a loopback address, which a test can kill, pause and restart.

use std::{
    net::SocketAddr,
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use tokio::net::TcpStream;

use crate::{signal, wait::Wait};

/// A server process; dropping it kills it.
pub struct Daemon {
    command: Command,
    address: SocketAddr,
    child: Option<Child>,
}

impl Daemon {
    /// Runs `command`, and waits until it listens on `address`.
    pub async fn start(mut command: Command, address: SocketAddr) -> Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut daemon = Self { command, address, child: None };
        daemon.restart().await?;
        Ok(daemon)
    }

    /// Starts the server again, for example after [`Daemon::kill`].
    pub async fn restart(&mut self) -> Result<()> {
        self.kill();
        let (program, address) = (self.command.get_program().display().to_string(), self.address);
        let child = self.command.spawn().with_context(|| format!("no {program}; `cargo xtask test` installs it"))?;
        let child = self.child.insert(child);
        let wait = Wait::until(&format!("{program} listens on {address}"));
        while TcpStream::connect(address).await.is_err() {
            ensure!(child.try_wait()?.is_none(), "{program} has exited");
            wait.pause().await?;
        }
        Ok(())
    }

    /// Kills the server with SIGKILL.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Both calls fail only if the process has already exited.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Suspends the server with SIGSTOP. Its connections stay open and silent.
    pub fn pause(&self) -> Result<()> {
        signal::suspend(self.pid()?)
    }

    /// Resumes the server with SIGCONT.
    pub fn resume(&self) -> Result<()> {
        signal::send(self.pid()?, "CONT")
    }

    /// The listen address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    fn pid(&self) -> Result<u32> {
        Ok(self.child.as_ref().context("the server does not run")?.id())
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.kill();
    }
}
