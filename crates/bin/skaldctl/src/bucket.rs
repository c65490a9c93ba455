//! Direct access to a bucket and its objects, without a server.

mod object;

use std::{fs, sync::Arc};

use anyhow::{Context, anyhow, ensure};
use skald_blob::BlobStore;
use skald_catalog::{Catalog, SHARD_ZERO};
use skald_config::{Backend, Config, Program, StorageConfig, overrides};
use skald_import::Destination;
use skald_limits::LimitsTable;
use skald_retention::RetentionRecord;
use skald_runtime::{Clock, MonotonicClock};

pub(crate) use object::Object;

use crate::{cli::BucketArgs, error::Usage, notes};

/// Opens the bucket named by `args`, in the same way as the servers.
///
/// # Errors
/// If the configuration is invalid or names a folder that does not exist.
pub(crate) fn open(args: &BucketArgs) -> anyhow::Result<Arc<dyn BlobStore>> {
    open_storage(&config(args)?.storage_config)
}

/// Opens the bucket of a `storage_config`.
///
/// # Errors
/// If the settings are invalid or name a folder that does not exist.
pub(crate) fn open_storage(storage: &StorageConfig) -> anyhow::Result<Arc<dyn BlobStore>> {
    if matches!(storage.backend, Backend::Filesystem | Backend::Auto) {
        let folder = &storage.filesystem.directory;
        // Opening would create the folder, and a typo would then look like an empty bucket.
        ensure!(folder.is_dir(), "there is no bucket in {}: no such folder", folder.display());
    }
    create_storage(storage)
}

/// Like [`open_storage`], but creates a folder that does not exist.
///
/// # Errors
/// If the settings are invalid.
pub(crate) fn create_storage(storage: &StorageConfig) -> anyhow::Result<Arc<dyn BlobStore>> {
    ensure!(
        storage.backend != Backend::InMemory,
        "storage_config.backend is in memory, so only the server itself can read this bucket"
    );
    skald_storage::open(storage)
}

/// Loads the servers' configuration that `args` names.
///
/// # Errors
/// If the configuration is invalid.
pub(crate) fn config(args: &BucketArgs) -> anyhow::Result<Config> {
    let mut flags = Vec::new();
    if let Some(file) = &args.config_file {
        let file = file.to_str().ok_or_else(|| anyhow!(Usage(format!("{} is not UTF-8", file.display()))))?;
        flags.push(format!("-config.file={file}"));
    }
    if args.expand_env {
        flags.push("-config.expand-env".to_owned());
    }
    // A variable without a value is only a warning, but may be the cause of the error.
    let loaded = Config::load(Program::Tool, flags).inspect_err(|error| notes::warn(&error.warnings));
    let loaded = loaded.context("cannot load the configuration")?;
    // The other warnings are about the servers, but a missing variable may name the bucket.
    notes::warn(&loaded.variable_warnings);
    let mut config = loaded.config;
    if let Some(folder) = &args.folder {
        config.storage_config.backend = Backend::Filesystem;
        config.storage_config.filesystem.directory.clone_from(folder);
    }
    if let Some(prefix) = &args.object_prefix {
        config.storage_config.object_prefix.clone_from(prefix);
    }
    Ok(config)
}

/// The cluster with this `store` and `config`, for adding rows to it.
///
/// # Errors
/// If its overrides cannot be read, or the bucket fails.
pub(crate) async fn destination(store: Arc<dyn BlobStore>, config: &Config) -> anyhow::Result<Destination> {
    let file = &config.runtime_config.file;
    let limits = if file.as_os_str().is_empty() {
        LimitsTable::new(config.limits_config.clone())
    } else {
        let name = file.display().to_string();
        let text =
            fs::read_to_string(file).with_context(|| format!("cannot read Skald's runtime_config.file {name}"))?;
        overrides::parse(&name, &text, config)?.0
    };
    let catalog = Catalog::new(store, SHARD_ZERO);
    let record = catalog.retention_record().await?.and_then(|body| RetentionRecord::decode(&body));
    Ok(Destination {
        retention_record: record.unwrap_or_default(),
        catalog,
        ingesters: None,
        limits,
        retention_enabled: config.compactor.retention_enabled,
        field_columns: config.compactor.field_columns,
        clock: Clock::system(),
        monotonic: MonotonicClock::system(),
        seed: rand::random(),
    })
}
