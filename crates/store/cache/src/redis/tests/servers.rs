//! Real servers for the tests: one `redis-server` process each, alone, as Sentinel or in a cluster.

use std::{
    net::{TcpListener, UdpSocket},
    ops::Range,
    process::{Child, Command, Stdio},
    time::Duration,
};

/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Below the kernel's ephemeral ports, so that a free port stays free until its server starts or restarts.
const PORTS: Range<u16> = 20_000..30_000;

/// Interval between checks of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A server process, killed on drop.
pub(super) struct Server {
    process: Child,
    pub(super) port: u16,
    /// Its certificate authority, if it uses TLS.
    pub(super) authorities: Option<Vec<u8>>,
}

/// A free port, different for every call in every process.
pub(super) fn free_port() -> u16 {
    // Processes begin far apart, so that a port is not reused at once.
    let first = std::process::id() as usize * 101 % PORTS.len();
    PORTS.cycle().skip(first).take(PORTS.len()).find(|port| reserve(*port).is_ok()).expect("a free port")
}

/// Reserves a TCP port by holding the UDP port of the same number until the process ends.
fn reserve(port: u16) -> std::io::Result<()> {
    std::mem::forget(UdpSocket::bind(("127.0.0.1", port))?);
    TcpListener::bind(("127.0.0.1", port)).map(drop)
}

impl Server {
    /// A standalone server on `port` or a free port.
    pub(super) fn start(port: Option<u16>) -> Server {
        Server::start_with(port.unwrap_or_else(free_port), &[])
    }

    /// A server with additional arguments. Persistence is off unless they enable it.
    pub(super) fn start_with(port: u16, arguments: &[&str]) -> Server {
        let text = port.to_string();
        let common = ["--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--port", &text];
        Server::spawn(port, &[&common, arguments].concat())
    }

    /// A server with exactly these arguments, which make it listen on `port`.
    pub(super) fn spawn(port: u16, arguments: &[&str]) -> Server {
        let process = Command::new("redis-server")
            .args(arguments)
            .stdout(Stdio::null())
            .spawn()
            .expect("redis-server is installed (Debian: apt-get install redis-server)");
        Server { process, port, authorities: None }
    }

    pub(super) fn kill(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }

    /// Sends a signal to stop or continue the process. A stopped server's connections stay open and silent.
    pub(super) fn signal(&self, name: &str) {
        let sent = Command::new("kill").arg(name).arg(self.process.id().to_string()).status().unwrap();
        assert!(sent.success());
    }

    pub(super) fn url(&self) -> String {
        let scheme = if self.authorities.is_some() { "rediss" } else { "redis" };
        format!("{scheme}://127.0.0.1:{}", self.port)
    }

    pub(super) async fn client(&self) -> redis::aio::MultiplexedConnection {
        self.open().get_multiplexed_async_connection().await.unwrap()
    }

    fn open(&self) -> redis::Client {
        let Some(authorities) = self.authorities.clone() else { return redis::Client::open(self.url()).unwrap() };
        let certificates = redis::TlsCertificates { client_tls: None, root_cert: Some(authorities) };
        redis::Client::build_with_tls(self.url(), certificates).unwrap()
    }

    /// Runs a command and returns its response, or `None` if it fails.
    pub(super) async fn command(&self, words: &[&str]) -> Option<redis::Value> {
        let mut connection = self.open().get_multiplexed_async_connection().await.ok()?;
        let mut command = redis::Cmd::new();
        words.iter().for_each(|word| _ = command.arg(word));
        command.query_async(&mut connection).await.ok()
    }

    /// Repeats a command until its response contains all of `expect`.
    pub(super) async fn wait_for_response(&self, words: &[&str], expect: &[&str]) {
        until(&format!("{words:?} on {} says {expect:?}", self.port), async || {
            let response = self.command(words).await.map(|response| text(&response));
            response.is_some_and(|response| expect.iter().all(|word| response.contains(word)))
        })
        .await;
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A response as text.
pub(super) fn text(value: &redis::Value) -> String {
    match value {
        redis::Value::BulkString(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        redis::Value::SimpleString(text) | redis::Value::VerbatimString { text, .. } => text.clone(),
        redis::Value::Array(values) => values.iter().map(text).collect::<Vec<_>>().join(" "),
        other => format!("{other:?}"),
    }
}

/// Polls until `done`. Panics with `description` after the timeout.
pub(super) async fn until(description: &str, done: impl AsyncFn() -> bool) {
    let polling = async {
        while !done().await {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    assert!(tokio::time::timeout(TIMEOUT, polling).await.is_ok(), "in vain: {description}");
}
