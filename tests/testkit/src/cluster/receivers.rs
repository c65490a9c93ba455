//! A real Alertmanager and a real Prometheus with remote write, as targets for rulers. Both require TLS, a client
//! certificate and a password.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

/// Timeout for startup.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Interval between readiness checks.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Web configuration of both receivers. The hash is [`ReceiverProcess::PASSWORD`] at the lowest bcrypt cost.
const WEB_CONFIG: &str = r#"
tls_server_config:
  cert_file: certificate.pem
  key_file: key.pem
  client_auth_type: RequireAndVerifyClientCert
  client_ca_file: certificate.pem
basic_auth_users:
  ruler: "$2b$04$1gBAOJS8FM3bcDf8E5a.7uliDwmz4eAsrmbA2LXFykDH2Z5RMS.eW"
"#;

/// The kind of receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receiver {
    /// Lists received alerts at `/api/v2/alerts`.
    Alertmanager,
    /// Stores received series and serves queries on them.
    Prometheus,
}

impl Receiver {
    fn program(self) -> &'static str {
        match self {
            Self::Alertmanager => "prometheus-alertmanager",
            Self::Prometheus => "prometheus",
        }
    }

    fn port(self) -> u16 {
        match self {
            Self::Alertmanager => 9093,
            Self::Prometheus => 9090,
        }
    }

    /// Content of the configuration file.
    fn config(self) -> &'static str {
        match self {
            Self::Alertmanager => "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n",
            Self::Prometheus => "global: {}\n",
        }
    }

    fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Alertmanager => &["--storage.path=data", "--cluster.listen-address="],
            Self::Prometheus => &["--storage.tsdb.path=data", "--web.enable-remote-write-receiver"],
        }
    }
}

/// A running receiver; dropping it kills it.
pub struct ReceiverProcess {
    address: SocketAddr,
    folder: PathBuf,
    client: reqwest::Client,
    child: Child,
}

impl ReceiverProcess {
    /// The user name for basic authentication.
    pub const USER: &str = "ruler";

    /// The password for basic authentication.
    pub const PASSWORD: &str = "let-me-in";

    /// Starts `receiver` on `address` with its data in `folder`, and waits until it is ready.
    pub async fn start(receiver: Receiver, address: Ipv4Addr, folder: PathBuf) -> Result<Self> {
        std::fs::create_dir_all(&folder).context("a folder")?;
        let write = |name: &str, text: &str| std::fs::write(folder.join(name), text).context(name.to_owned());
        write("config.yaml", receiver.config())?;
        write("web.yaml", WEB_CONFIG)?;
        write("password", Self::PASSWORD)?;
        make_certificate(&folder, address)?;
        let (program, address) = (receiver.program(), SocketAddr::from((address, receiver.port())));
        let log = std::fs::File::create(folder.join("log")).context("a log")?;
        let child = Command::new(program)
            .args(["--config.file=config.yaml", "--web.config.file=web.yaml"])
            .arg(format!("--web.listen-address={address}"))
            .args(receiver.arguments())
            .current_dir(&folder)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .with_context(|| format!("{program} cannot be started; `cargo xtask test` installs it"))?;
        let client = client(&folder)?;
        let started = Self { address, folder, client, child };
        let deadline = Instant::now() + START_TIMEOUT;
        while !started.get("/-/ready").await.is_ok_and(|response| response.status().is_success()) {
            ensure!(Instant::now() < deadline, "{program} does not answer on {address}");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(started)
    }

    /// The base URL.
    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    /// Path of the certificate, which both the server and its clients present.
    pub fn certificate(&self) -> String {
        self.folder.join("certificate.pem").display().to_string()
    }

    /// Path of the certificate's private key.
    pub fn key(&self) -> String {
        self.folder.join("key.pem").display().to_string()
    }

    /// Path of a file with the password.
    pub fn password_file(&self) -> String {
        self.folder.join("password").display().to_string()
    }

    /// Sends a GET and parses the response as JSON.
    pub async fn json(&self, path_and_query: &str) -> Result<Value> {
        let response = self.get(path_and_query).await.with_context(|| path_and_query.to_owned())?;
        response.json().await.with_context(|| path_and_query.to_owned())
    }

    async fn get(&self, path_and_query: &str) -> reqwest::Result<reqwest::Response> {
        let url = format!("{}{path_and_query}", self.url());
        self.client.get(url).basic_auth(Self::USER, Some(Self::PASSWORD)).send().await
    }
}

impl Drop for ReceiverProcess {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Generates a self-signed certificate for `address`, and its key.
fn make_certificate(folder: &Path, address: Ipv4Addr) -> Result<()> {
    let request = format!(
        "[req]\nprompt = no\ndistinguished_name = name\nx509_extensions = extensions\n[name]\nCN = receiver\n\
         [extensions]\nbasicConstraints = critical, CA:FALSE\nsubjectAltName = IP:{address}\n"
    );
    std::fs::write(folder.join("request.conf"), request).context("a request")?;
    let made = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"])
        .args(["-config", "request.conf", "-keyout", "key.pem", "-out", "certificate.pem"])
        .current_dir(folder)
        .output()
        .context("openssl cannot be started; `cargo xtask test` installs it")?;
    ensure!(made.status.success(), "no certificate: {}", String::from_utf8_lossy(&made.stderr));
    Ok(())
}

/// Creates a client that presents the certificate.
fn client(folder: &Path) -> Result<reqwest::Client> {
    let read = |name: &str| std::fs::read(folder.join(name)).context(name.to_owned());
    let certificate = read("certificate.pem")?;
    let identity = reqwest::Identity::from_pem(&[certificate.clone(), read("key.pem")?].concat())?;
    let builder = reqwest::Client::builder().tls_certs_only([reqwest::Certificate::from_pem(&certificate)?]);
    builder.identity(identity).build().context("a client")
}
