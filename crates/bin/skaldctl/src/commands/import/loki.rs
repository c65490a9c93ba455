//! From Loki's configuration file to its opened stores.

use std::{
    collections::HashMap,
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, ensure};
use skald_config::{Config, Program, S3BucketLookup, expand_env};
use skald_import::{Bucket, Location, Source};
use skald_limits::LimitsTable;
use skald_loki_bucket::{IndexKind, LokiConfig, StoreSettings};

use crate::{bucket, cli::ImportLokiArgs, notes};

/// Reads Loki's configuration and opens its stores. Makes no request.
pub(super) fn source(args: &ImportLokiArgs) -> anyhow::Result<Source> {
    let mut text = fs::read_to_string(&args.config)?;
    if args.expand_env {
        let (expanded, warnings) = expand_env(&args.config.display().to_string(), &text, |name| env::var(name).ok())?;
        notes::warn(&warnings);
        text = expanded;
    }
    let config = LokiConfig::parse(&text)?;
    let mut stores: HashMap<String, Location> = HashMap::new();
    let mut open = |name: &str| {
        if !stores.contains_key(name) {
            let settings = config.store(name)?;
            if settings.depends_on_version && args.loki_folder.is_none() {
                let (version, switch) = if settings.is_object_store_block { (4, false) } else { (3, true) };
                notes::print(&format!(
                    "warning: Loki 3 and 4 look for the store '{name}' in different places, and the import reads that \
                     of Loki {version}. For the other, add storage_config.use_thanos_objstore: {switch} to --config"
                ));
            }
            let location = open_store(settings, args).with_context(|| format!("store '{name}'"))?;
            stores.insert(name.to_owned(), location);
        }
        anyhow::Ok(stores[name].clone())
    };
    let (deletes_store, deletes_directory) = config.delete_requests();
    let mut periods = Vec::new();
    for period in config.periods() {
        // The store of an unreadable period is often unsupported too, and must not stop an import of the others.
        let location = match period.index {
            IndexKind::Unsupported(_) => open(&period.object_store).or_else(|_| open(deletes_store)),
            IndexKind::Tsdb | IndexKind::BoltdbShipper => open(&period.object_store),
        };
        periods.push((period.clone(), location?));
    }
    let deletes = if args.ignore_delete_requests { None } else { Some((open(deletes_store)?, deletes_directory)) };
    let retention = config.retention_enabled().then(|| retention(&config, args)).transpose()?;
    Ok(Source { periods, deletes, retention })
}

fn open_store(settings: StoreSettings, args: &ImportLokiArgs) -> anyhow::Result<Location> {
    let StoreSettings { naming, directory, storage_yaml, is_object_store_block, .. } = settings;
    if let Some(folder) = args.loki_folder.clone().or(directory) {
        let hint = if folder.to_string_lossy().contains("${") { "--expand-env" } else { "--loki-folder" };
        ensure!(folder.is_dir(), "there is no folder {} (see {hint})", folder.display());
        return Ok(Location { bucket: Bucket::Directory(folder), naming });
    }
    // The servers' loader understands all of Loki's spellings of a store's settings.
    let flags = ["-config.file=storage_config".to_owned()];
    let loaded = Config::load_with(Program::Tool, flags, |_| None, |_| Ok(storage_yaml.clone()))?;
    let mut storage = loaded.config.storage_config;
    // Loki has written this bucket, so its form of URL is known to work.
    if is_object_store_block && storage.s3.differs_from_object_store_block() {
        storage.s3.bucket_lookup_type = S3BucketLookup::Path;
    }
    ensure!(
        storage.s3.bucketnames.len() <= 1,
        "bucketnames names several buckets, which is not supported: copy their objects to one bucket or folder"
    );
    Ok(Location { bucket: Bucket::Store(bucket::open_storage(&storage)?), naming })
}

fn retention(config: &LokiConfig, args: &ImportLokiArgs) -> anyhow::Result<LimitsTable> {
    let configured = || config.overrides_files().into_iter().map(PathBuf::from).collect();
    let files: Vec<PathBuf> = args.loki_overrides.clone().map_or_else(configured, |file| vec![file]);
    let read = |file: &Path| {
        let text = fs::read_to_string(file);
        text.with_context(|| format!("cannot read the overrides in {} (see --loki-overrides)", file.display()))
    };
    Ok(config.retention(&files.iter().map(|file| read(file)).collect::<Result<Vec<_>, _>>()?)?)
}
