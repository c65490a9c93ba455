//! The common emulators of the Azure and Google object stores, with all data in memory. `cargo xtask test` and `cargo
//! xtask emulators` install them.

use std::{
    net::SocketAddr,
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use object_store::{
    azure::{AzureAccessKey, AzureAuthorizer, AzureCredential},
    client::HttpRequestBody,
};

use crate::cluster::{installed, own_address};

/// Timeout for startup, allowing for a concurrent build.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval between connection attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Azurite's default account. Its key is published in Azurite's documentation.
pub const ACCOUNT: &str = "devstoreaccount1";
/// See [`ACCOUNT`].
pub const ACCOUNT_KEY: &str =
    "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";

/// The bucket or container created in each emulator.
pub const BUCKET: &str = "logs";

/// A running emulator; dropping it kills it.
pub struct Emulator {
    child: Child,
    address: SocketAddr,
    folder: tempfile::TempDir,
}

impl Emulator {
    /// Azure Blob Storage: npm's `azurite`, with a container.
    pub async fn azure() -> Result<Self> {
        let program = installed("emulators", "azurite/node_modules/azurite/dist/src/azurite.js")?;
        let address = SocketAddr::from((own_address(), 10000));
        let mut command = Command::new("node");
        command.arg(program).args(["--inMemoryPersistence", "--silent", "--disableTelemetry"]);
        // By default it closes idle connections before the client does, and so resets a write now and then. Only the
        // program with all three services heeds this option.
        command.args(["--blobKeepAliveTimeout", "600", "--queuePort", "0", "--tablePort", "0"]);
        command.args(["--blobHost", &address.ip().to_string(), "--blobPort", &address.port().to_string()]);
        let emulator = Self::start(command, address).await?;
        emulator.create_container().await?;
        Ok(emulator)
    }

    /// Google Cloud Storage: PyPI's `gcp-storage-emulator`, with a bucket.
    pub async fn google() -> Result<Self> {
        let program = installed("emulators", "google/bin/gcp-storage-emulator")?;
        let address = SocketAddr::from((own_address(), 9023));
        let mut command = Command::new(program);
        command.args(["start", "--quiet", "--in-memory", "--default-bucket", BUCKET]);
        command.args(["--host", &address.ip().to_string(), "--port", &address.port().to_string()]);
        Self::start(command, address).await
    }

    async fn start(mut command: Command, address: SocketAddr) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("skald-emulator-").tempdir().context("a folder")?;
        command.current_dir(&folder).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().with_context(|| format!("{command:?} cannot be started"))?;
        let mut emulator = Self { child, address, folder };
        let deadline = Instant::now() + START_TIMEOUT;
        while tokio::net::TcpStream::connect(address).await.is_err() {
            ensure!(emulator.child.try_wait()?.is_none(), "{command:?} has ended");
            ensure!(Instant::now() < deadline, "{command:?} does not listen");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(emulator)
    }

    /// The base URL.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// A temporary directory that is deleted with the emulator.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The account's connection string, in the format of the Azure portal.
    pub fn connection_string(&self) -> String {
        let endpoint = format!("{}/{ACCOUNT}", self.url());
        format!("DefaultEndpointsProtocol=http;AccountName={ACCOUNT};AccountKey={ACCOUNT_KEY};BlobEndpoint={endpoint};")
    }

    async fn create_container(&self) -> Result<()> {
        let url = format!("{}/{ACCOUNT}/{BUCKET}?restype=container", self.url());
        let mut request = http::Request::put(&url).header("content-length", 0).body(HttpRequestBody::empty())?;
        let credential = AzureCredential::AccessKey(AzureAccessKey::try_new(ACCOUNT_KEY)?);
        AzureAuthorizer::new(&credential, ACCOUNT).try_authorize(&mut request)?;
        let response = reqwest::Client::new().put(url).headers(request.headers().clone()).send().await?;
        ensure!(response.status() == 201, "no container: {response:?}");
        Ok(())
    }
}

impl Drop for Emulator {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
