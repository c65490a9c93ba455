//! Loads files at startup and reloads them when they change.
//!
//! An invalid file leaves the last good value in use. Metrics show the failure, and one log line gives the reason.

use std::{
    fs::File,
    io::{self, Read},
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use jiff::Timestamp;
use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use skald_runtime::blocking;
use tokio::sync::watch;

use crate::{Authorities, Identity};

/// Polling interval. A change is applied once two polls agree, so that a half-written bundle is not mistaken for a
/// shorter one.
const PERIOD: Duration = Duration::from_secs(1);

/// Limit on the file size. The CA bundles of operating systems take a few hundred kilobytes.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// A value that is reloaded from its files as long as a clone of it exists.
pub type Live<T> = watch::Receiver<T>;

/// The source of PEM data or keys.
#[derive(Clone)]
pub enum Source {
    /// The name of a setting, and the file that it points to.
    File(String, PathBuf),
    /// The name of a setting, and its inline content.
    Text(String, String),
}

impl Source {
    /// The file `path` that `setting` names, or `None` if the setting is empty.
    pub fn file(setting: &str, path: impl AsRef<Path>) -> Option<Self> {
        let path = path.as_ref();
        (!path.as_os_str().is_empty()).then(|| Self::File(setting.to_owned(), path.to_owned()))
    }

    fn setting(&self) -> &str {
        let (Self::File(setting, _) | Self::Text(setting, _)) = self;
        setting
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Self::File(setting, path) => format!("{setting} ({})", path.display()),
            Self::Text(setting, _) => setting.clone(),
        }
    }

    pub(crate) fn read(&self) -> Result<Vec<u8>, TlsError> {
        let path = match self {
            Self::File(_, path) => path,
            Self::Text(_, text) => return Ok(text.clone().into_bytes()),
        };
        let mut bytes = Vec::new();
        let reason = match File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)) {
            Ok(read) if read as u64 <= FILE_BYTES_MAX => return Ok(bytes),
            Ok(_) => format!("it is larger than {FILE_BYTES_MAX} bytes"),
            Err(error) => error.to_string(),
        };
        Err(TlsError { location: self.describe(), reason })
    }
}

/// Failure to load a source.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{location}: {reason}")]
pub struct TlsError {
    /// The settings involved, with their files.
    pub location: String,
    /// The cause.
    pub reason: String,
}

type BySetting<M> = Family<[(&'static str, String); 1], M>;

/// Loads [`Live`] values and records their metrics. Clones share the metrics.
#[derive(Clone, Default)]
pub struct Reloader {
    successful: BySetting<Gauge>,
    failures: BySetting<Counter>,
    expiry: BySetting<Gauge>,
    poller: Poller,
}

impl Reloader {
    /// Adds the reload metrics to `registry`.
    pub fn register(&self, registry: &mut Registry) {
        let help = "1 if the certificates or keys of a setting were valid when last read";
        registry.register("skald_tls_last_reload_successful", help, self.successful.clone());
        let help = "Changes of certificates or keys that could not be used";
        registry.register("skald_tls_reload_failures", help, self.failures.clone());
        let help = "Expiry of the certificate in use; for a CA bundle, the latest expiry";
        registry.register("skald_tls_certificate_expiry_timestamp_seconds", help, self.expiry.clone());
    }

    /// Loads a certificate chain and its key.
    ///
    /// # Errors
    /// If they cannot be read or do not match.
    pub async fn identity(&self, chain: Source, key: Source) -> Result<Live<Identity>, TlsError> {
        self.load(vec![chain, key], |pem| Identity::parse(&pem[0], &pem[1]), |identity| identity.expiry).await
    }

    /// Loads a bundle of CA certificates.
    ///
    /// # Errors
    /// If it cannot be read or contains no certificate.
    pub async fn authorities(&self, bundle: Source) -> Result<Live<Authorities>, TlsError> {
        self.load(vec![bundle], |pem| Authorities::parse(&pem[0]), |authorities| authorities.expiry).await
    }

    /// Loads the operating system's CA certificates, without reloading. Returns `None` if there are none.
    pub async fn system_authorities(&self) -> Option<Live<Authorities>> {
        Some(watch::channel(blocking(Authorities::from_system).await.ok()??).1)
    }

    /// Loads any other secret, such as the gossip keys.
    ///
    /// # Errors
    /// If it cannot be read, or `parse` rejects it.
    pub async fn other<T: Send + Sync + 'static>(
        &self,
        source: Source,
        parse: fn(&[u8]) -> Result<T, String>,
    ) -> Result<Live<T>, TlsError> {
        self.load(vec![source], move |contents| parse(&contents[0]), |_| None).await
    }

    /// Calls `poll` once a second until it returns false, on the thread that reads the other files. It may block.
    ///
    /// # Errors
    /// If that thread cannot be started.
    pub fn poll(&self, poll: impl FnMut() -> bool + Send + 'static) -> io::Result<()> {
        self.poller.add(Box::new(poll))
    }

    async fn load<T: Send + Sync + 'static>(
        &self,
        sources: Vec<Source>,
        parse: impl Fn(&[Vec<u8>]) -> Result<T, String> + Send + 'static,
        expiry: fn(&T) -> Option<Timestamp>,
    ) -> Result<Live<T>, TlsError> {
        let location = sources.iter().map(Source::describe).collect::<Vec<_>>().join(" and ");
        let has_files = sources.iter().any(|source| matches!(source, Source::File(..)));
        let metrics = self.clone();
        let watcher = Watcher { location: location.clone(), sources, parse: Box::new(parse), expiry, metrics };
        let first = blocking(move || {
            let contents = watcher.read();
            watcher.value(&contents).map(|value| (watcher, contents, value))
        });
        let fail = |reason: String| TlsError { location: location.clone(), reason };
        let (watcher, contents, value) = first.await.map_err(|error| fail(error.to_string()))??;
        let (sender, live) = watch::channel(value);
        if has_files {
            let added = self.poller.add(watcher.into_poll(contents, sender));
            added.map_err(|error| fail(format!("no thread can watch it: {error}")))?;
        }
        Ok(live)
    }
}

type Contents = Result<Vec<Vec<u8>>, TlsError>;
type Parse<T> = Box<dyn Fn(&[Vec<u8>]) -> Result<T, String> + Send>;

/// Reads the files of one value again. Returns false once nobody uses the value.
type Poll = Box<dyn FnMut() -> bool + Send>;

/// Runs all polls on one thread, which wakes up once a period. A task for each would wake three threads.
#[derive(Clone, Default)]
struct Poller {
    /// The polls that the thread has yet to take, or `None` while there is no thread.
    new: Arc<Mutex<Option<Vec<Poll>>>>,
}

impl Poller {
    fn add(&self, poll: Poll) -> io::Result<()> {
        let mut new = self.lock();
        if new.is_none() {
            let this = self.clone();
            std::thread::Builder::new().name("reload".to_owned()).spawn(move || this.run())?;
        }
        new.get_or_insert_default().push(poll);
        Ok(())
    }

    /// Returns once no value is in use.
    fn run(&self) {
        let mut polls: Vec<Poll> = Vec::new();
        loop {
            std::thread::sleep(PERIOD);
            polls.extend(self.lock().iter_mut().flat_map(std::mem::take));
            polls.retain_mut(|poll| poll());
            if polls.is_empty() && self.lock().take_if(|new| new.is_empty()).is_some() {
                return;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Vec<Poll>>> {
        self.new.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Watches the files of one value.
struct Watcher<T> {
    location: String,
    sources: Vec<Source>,
    parse: Parse<T>,
    expiry: fn(&T) -> Option<Timestamp>,
    metrics: Reloader,
}

impl<T: Send + Sync + 'static> Watcher<T> {
    /// Returns the poll of the files. `parsed` is the content that was last parsed.
    fn into_poll(self, mut parsed: Contents, sender: watch::Sender<T>) -> Poll {
        let mut seen = parsed.clone();
        Box::new(move || {
            let now = self.read();
            if now == seen && now != parsed {
                // After a panic the old value stays, as after any content that does not parse.
                let _ = catch_unwind(AssertUnwindSafe(|| self.replace(&now, &sender)));
                parsed = now.clone();
            }
            seen = now;
            !sender.is_closed()
        })
    }

    fn read(&self) -> Contents {
        self.sources.iter().map(Source::read).collect()
    }

    fn replace(&self, contents: &Contents, sender: &watch::Sender<T>) {
        match self.value(contents) {
            Ok(value) => {
                sender.send_replace(value);
                tracing::info!(setting = self.sources[0].setting(), "reloaded");
            }
            Err(error) => tracing::error!(
                %error,
                "TLS certificates or keys not reloaded; the last good version stays in use"
            ),
        }
    }

    /// Parses `contents` and records the outcome in the metrics.
    fn value(&self, contents: &Contents) -> Result<T, TlsError> {
        let value = contents.as_ref().map_err(Clone::clone).and_then(|contents| {
            (self.parse)(contents).map_err(|reason| TlsError { location: self.location.clone(), reason })
        });
        let labels = [("setting", self.sources[0].setting().to_owned())];
        self.metrics.successful.get_or_create(&labels).set(value.is_ok().into());
        self.metrics.failures.get_or_create(&labels).inc_by(value.is_err().into());
        if let Some(end) = value.as_ref().ok().and_then(self.expiry) {
            self.metrics.expiry.get_or_create(&labels).set(end.as_second());
        }
        value
    }
}
