//! The notice that Loki's data lies in Skald's directory or bucket. Queries do not read it, and it never expires.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::Result;
use skald_blob::BlobStore;
use skald_config::{Backend, Loaded};
use skald_runtime::{Backoff, blocking};

use super::notice::Notice;
use crate::installation::quoted;

/// Loki's folder of index tables, and the file that it writes at its first start, before any table.
const INDEX: &str = "index/";
const SEED: &str = "loki_cluster_seed.json";

/// The journal of imports, see `docs/format/import.md`.
const JOURNAL: &str = "import/loki/";

/// Delays between searches while the bucket fails.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_mins(1);

/// The search for Loki's data.
pub(super) struct LokiData {
    store: Arc<dyn BlobStore>,
    /// The directories in which Loki may have kept its objects. Empty if the store is no directory.
    directories: Vec<PathBuf>,
    command: String,
    /// Keeps local paths out of responses, because not every user is an operator.
    hides_paths: bool,
    /// Set if the start has found data. Requests search again only then.
    was_found: AtomicBool,
}

struct Found {
    place: String,
    is_imported: bool,
}

impl LokiData {
    /// `address` is the scheme, host and port of this process, and `skaldctl` the command that starts the client.
    pub(super) fn new(loaded: &Loaded, store: Arc<dyn BlobStore>, address: &str, skaldctl: &str) -> Self {
        let config = &loaded.config;
        let directories = match config.storage_config.backend {
            // Without a named directory, Loki and Skald have different defaults.
            Backend::Filesystem => {
                let roots = [&config.storage_config.filesystem.directory, &config.common.path_prefix.join("chunks")];
                let prefix = Path::new(config.storage_config.object_prefix.trim_matches('/'));
                roots.iter().map(|root| root.components().chain(prefix.components()).collect()).collect()
            }
            _ => Vec::new(),
        };
        let (command, hides_paths) = (command(loaded, address, skaldctl), config.auth.has_users());
        Self { store, directories, command, hides_paths, was_found: AtomicBool::new(false) }
    }

    /// Searches until the bucket answers, and logs the result.
    pub(super) async fn announce(&self) {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        let found = loop {
            match self.find().await {
                Ok(found) => break found,
                // The check of the store reports its failures.
                Err(_) => backoff.sleep().await,
            }
        };
        let Some(found) = found else { return };
        self.was_found.store(true, Relaxed);
        let (text, command) = (found.text(), &self.command);
        match found.is_imported {
            true => tracing::info!(command, "{text}"),
            false => tracing::warn!(command, "{text}"),
        }
    }

    /// The notice for the page, as long as the data is there.
    pub(super) async fn notice(&self) -> Option<Notice> {
        if !self.was_found.load(Relaxed) {
            return None;
        }
        let mut found = self.find().await.ok()??;
        let mut remedy = self.command.clone();
        if self.hides_paths {
            found.place = "this server's store".to_owned();
            remedy = "skaldctl import loki … # the server's log has the whole command".to_owned();
        }
        let kind = if found.is_imported { "loki-imported" } else { "loki" };
        Some(Notice { kind, text: found.text(), remedy })
    }

    async fn find(&self) -> Result<Option<Found>> {
        let directories = self.directories.clone();
        let place = match directories.is_empty() {
            true => self.has_keys(INDEX).await?.then(|| "the bucket".to_owned()),
            false => {
                let found = blocking(move || directories.into_iter().find(|path| is_lokis(path))).await?;
                found.map(|path| path.display().to_string())
            }
        };
        let Some(place) = place else { return Ok(None) };
        Ok(Some(Found { place, is_imported: self.has_keys(JOURNAL).await? }))
    }

    async fn has_keys(&self, prefix: &str) -> Result<bool> {
        Ok(!self.store.list(prefix, None, 1).await?.is_empty())
    }
}

impl Found {
    fn text(&self) -> String {
        let place = &self.place;
        match self.is_imported {
            true => format!(
                "Loki's files are still in {place}, and never expire. Remove them once the import has ended with status 0."
            ),
            false => {
                format!("Loki's data is in {place}. Queries do not see it until it is imported, which works in place.")
            }
        }
    }
}

fn is_lokis(directory: &Path) -> bool {
    let has_index = fs::read_dir(directory.join(INDEX)).is_ok_and(|mut tables| tables.next().is_some());
    has_index || directory.join(SEED).is_file()
}

/// The command that imports in place. Relative paths are those of the server's working directory.
fn command(loaded: &Loaded, address: &str, skaldctl: &str) -> String {
    let (config, traits) = (&loaded.config, loaded.file_traits);
    let file = loaded.file.as_deref().map(quoted);
    let source = file.as_deref().filter(|_| traits.has_schema).unwrap_or("LOKI_CONFIG_FILE");
    let destination = match &file {
        Some(file) => format!("--config.file {file}"),
        None => {
            let folder = format!("--folder {}", quoted(&config.storage_config.filesystem.directory));
            match config.storage_config.object_prefix.as_str() {
                "" => folder,
                prefix => format!("{folder} --object-prefix {}", quoted(Path::new(prefix))),
            }
        }
    };
    let expand = if traits.is_expanded { " --expand-env --config.expand-env" } else { "" };
    let prefix = &config.server.http_path_prefix;
    format!("{skaldctl} import loki --config {source} {destination}{expand} --to now --addr {address}{prefix}")
}

#[cfg(test)]
mod tests {
    use skald_blob::MemoryStore;
    use skald_config::Config;

    use super::*;

    fn load(flags: &[&str], file: &str) -> Result<Loaded> {
        Ok(Config::load_with(
            skald_config::Program::Server,
            flags.iter().map(ToString::to_string),
            |_| None,
            |_| Ok(file.to_owned()),
        )?)
    }

    #[test]
    fn the_command_fits_the_way_of_the_start() -> Result<()> {
        const LOKIS: &str = "schema_config: {configs: [{object_store: filesystem}]}";
        for (flags, file, expect) in [
            (&["-config.file=/l.yaml"][..], LOKIS, "/l.yaml --config.file /l.yaml"),
            (
                &["-config.file=a b", "-config.expand-env"],
                LOKIS,
                "'a b' --config.file 'a b' --expand-env --config.expand-env",
            ),
            (&["-config.file=s.yaml"], "", "LOKI_CONFIG_FILE --config.file s.yaml"),
            (&[], "", "LOKI_CONFIG_FILE --folder data/objects"),
            (&["-store.object-prefix=a/"], "", "LOKI_CONFIG_FILE --folder data/objects --object-prefix a/"),
        ] {
            let expect = format!("skaldctl import loki --config {expect} --to now --addr http://h:1");
            assert_eq!(command(&load(flags, file)?, "http://h:1", "skaldctl"), expect);
        }
        Ok(())
    }

    #[test]
    fn lokis_files_are_looked_for_below_the_object_prefix() -> Result<()> {
        let loaded = load(&["-common.path_prefix=/l", "-store.object-prefix=/a/"], "")?;
        let data = LokiData::new(&loaded, Arc::new(MemoryStore::new()), "http://h:1", "skaldctl");
        assert_eq!(data.directories, [Path::new("/l/objects/a"), Path::new("/l/chunks/a")]);
        Ok(())
    }

    #[tokio::test]
    async fn the_notice_follows_the_import_and_the_removal() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let (prefix, index) =
            (format!("-common.path_prefix={}", folder.path().display()), folder.path().join("chunks/index"));
        let table = "index/index_20759/a.tsdb.gz".to_owned();
        for flag in [prefix.as_str(), "-common.storage.s3.buckets=logs"] {
            let store = Arc::new(MemoryStore::new());
            fs::create_dir_all(index.join("index_20759"))?;
            store.put(&table, "".into()).await?;
            let data = LokiData::new(&load(&[flag], "")?, store.clone(), "http://h:1", "skaldctl");
            let kind = async || data.notice().await.map(|notice| notice.kind);
            data.announce().await;
            assert_eq!(kind().await, Some("loki"), "{flag}");
            store.put("import/loki/20759/i-1", "".into()).await?;
            assert_eq!(kind().await, Some("loki-imported"), "{flag}");
            fs::remove_dir_all(&index)?;
            store.delete(std::slice::from_ref(&table)).await?;
            assert_eq!(kind().await, None, "{flag}");
        }
        Ok(())
    }
}
