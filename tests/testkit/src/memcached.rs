//! A real Memcached on a loopback address.

use std::process::Command;

use anyhow::{Context, Result};
use percent_encoding::percent_decode_str;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
};

use crate::{Daemon, cluster::own_socket};

/// A running Memcached; dropping it kills it.
pub struct Memcached {
    /// The process. It is empty after a restart.
    pub daemon: Daemon,
}

impl Memcached {
    /// Starts a server with additional `arguments`.
    pub async fn start(arguments: &[&str]) -> Result<Self> {
        let address = own_socket(11211)?;
        let mut command = Command::new("memcached");
        // `-u` is required of root, and ignored for other users.
        command.args(["-l", &address.ip().to_string(), "-p", &address.port().to_string(), "-t", "1", "-u", "root"]);
        command.args(arguments);
        Ok(Self { daemon: Daemon::start(command, address).await? })
    }

    /// The address as `host:port`.
    pub fn address(&self) -> String {
        self.daemon.address().to_string()
    }

    /// Sends `commands` in the text protocol, and returns the responses.
    pub async fn run(&self, commands: &str) -> Result<String> {
        let mut stream = TcpStream::connect(self.daemon.address()).await?;
        stream.write_all(format!("{commands}\r\nquit\r\n").as_bytes()).await?;
        let mut responses = Vec::new();
        stream.read_to_end(&mut responses).await?;
        Ok(String::from_utf8_lossy_owned(responses))
    }

    /// The keys of all stored items.
    pub async fn keys(&self) -> Result<Vec<String>> {
        let mut stream = TcpStream::connect(self.daemon.address()).await?;
        // No other command may follow this one before its response has ended.
        stream.write_all(b"lru_crawler metadump hash\r\n").await?;
        let (mut lines, mut keys) = (BufReader::new(stream).lines(), Vec::new());
        while let Some(line) = lines.next_line().await?.filter(|line| line != "END") {
            let key = line.strip_prefix("key=").and_then(|rest| rest.split(' ').next()).context(line.clone())?;
            keys.push(percent_decode_str(key).decode_utf8()?.into_owned());
        }
        Ok(keys)
    }

    /// The number of stored items.
    pub async fn items(&self) -> Result<usize> {
        let stats = self.run("stats").await?;
        Ok(stats.lines().find_map(|line| line.strip_prefix("STAT curr_items ")).context("no curr_items")?.parse()?)
    }
}
