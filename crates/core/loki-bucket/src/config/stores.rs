//! The settings of one store, found among the several places where Loki accepts them.

use std::path::{Path, PathBuf};

use yaml_serde::{Mapping, Value};

use super::{ConfigError, at, directory, text};
use crate::{NameStyle, Naming};

/// Loki's names for the supported kinds of store, each with its canonical name.
const KINDS: [(&str, &str); 5] =
    [("s3", "s3"), ("aws", "s3"), ("gcs", "gcs"), ("azure", "azure"), ("filesystem", "filesystem")];

/// Blocks with the settings of Loki's older object clients, the more specific one last.
const LEGACY_BLOCKS: [&[&str]; 2] = [&["common", "storage"], &["storage_config"]];

/// Blocks with the settings of the clients that `use_thanos_objstore` selects.
const THANOS_BLOCKS: [&[&str]; 2] = [&["common", "storage", "object_store"], &["storage_config", "object_store"]];

/// Keys that name the folder or bucket of a store. The first that is set counts.
const LOCATION_KEYS: [&str; 7] =
    ["dir", "directory", "chunks_directory", "bucket_name", "bucketnames", "s3", "container_name"];

/// Location and key layout of one of Loki's stores. Not `Debug`, because it may hold credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct StoreSettings {
    /// Key layout.
    pub naming: Naming,
    /// Root directory of a filesystem store. `None` for an object store.
    pub directory: Option<PathBuf>,
    /// For an object store, a configuration file that has only its `storage_config`, with Loki's keys.
    pub storage_yaml: String,
    /// The keys are from Loki's `object_store` block, whose client has other defaults than the older ones.
    pub is_object_store_block: bool,
    /// The file lacks `use_thanos_objstore`, and Loki's two sets of clients would use different locations.
    pub depends_on_version: bool,
}

/// A store as one set of Loki's clients sees it.
struct Store {
    kind: &'static str,
    block: Mapping,
    prefix: String,
}

impl Store {
    fn legacy(file: &Value, name: &str) -> Option<Self> {
        let (kind, block) = find(file, LEGACY_BLOCKS, name)?;
        let prefix = text(file, &["storage_config", "object_prefix"]);
        Some(Self { kind, block, prefix: directory(prefix.unwrap_or_default()) })
    }

    fn thanos(file: &Value, name: &str) -> Option<Self> {
        let (kind, mut block) = find(file, THANOS_BLOCKS, name)?;
        // Loki 4.0 gives this one key of the older clients to the newer ones too.
        if name == "filesystem"
            && let Some(folder) = text(file, &["common", "storage", "filesystem", "chunks_directory"])
        {
            block.insert("chunks_directory".into(), folder.into());
        }
        let prefix = THANOS_BLOCKS.iter().rev().find_map(|path| text(at(file, path)?, &["storage_prefix"]));
        Some(Self { kind, block, prefix: directory(prefix.unwrap_or_default()) })
    }

    /// The folder or bucket, and the prefix in it.
    fn location(&self) -> Option<(&str, &str)> {
        let named = |key: &&str| self.block.get(*key)?.as_str().filter(|name| !name.is_empty());
        Some((LOCATION_KEYS.iter().find_map(named)?, self.prefix.as_str()))
    }

    /// Returns whether the file has a key that only the newer clients read.
    fn has_thanos_keys(&self) -> bool {
        let has_own_key = self.block.keys().any(|key| key != "chunks_directory");
        has_own_key || (!self.block.is_empty() && !self.prefix.is_empty())
    }
}

pub(super) fn settings(file: &Value, name: &str) -> Result<StoreSettings, ConfigError> {
    let (legacy, thanos) = (Store::legacy(file, name), Store::thanos(file, name));
    let switch = at(file, &["storage_config", "use_thanos_objstore"]).and_then(Value::as_bool);
    // The switch is off by default in Loki 3 and on in Loki 4, so without it the presence of keys decides.
    let use_thanos = switch.unwrap_or(thanos.as_ref().is_some_and(Store::has_thanos_keys));
    let locations = legacy.as_ref().and_then(Store::location).zip(thanos.as_ref().and_then(Store::location));
    let depends_on_version = switch.is_none() && locations.is_some_and(|(legacy, thanos)| legacy != thanos);
    let store = if use_thanos { thanos } else { legacy };
    let store = store.ok_or_else(|| {
        ConfigError(format!("object_store '{name}' is not supported: the import reads s3, gcs, azure and filesystem"))
    })?;
    let named = store.location().map(|(name, _)| PathBuf::from(name));
    let Store { kind, block, prefix } = store;
    let block = Value::Mapping(block);
    if kind == "filesystem" {
        let default = || Some(Path::new(text(file, &["common", "path_prefix"])?).join("chunks"));
        let directory = named.or_else(default).ok_or_else(|| {
            ConfigError("the filesystem store has no directory: set storage_config.filesystem.directory".to_owned())
        })?;
        let naming = Naming { prefix, style: NameStyle::Base64 };
        return Ok(StoreSettings {
            naming,
            directory: Some(directory),
            storage_yaml: String::new(),
            is_object_store_block: use_thanos,
            depends_on_version,
        });
    }
    let delimiter = text(&block, &["chunk_delimiter"]).unwrap_or(if kind == "azure" { "-" } else { ":" });
    let naming = Naming { prefix, style: NameStyle::Delimited(delimiter.to_owned()) };
    let storage = Mapping::from_iter([("backend".into(), kind.into()), (kind.into(), block)]);
    let reduced = Mapping::from_iter([("storage_config".into(), Value::Mapping(storage))]);
    let storage_yaml = yaml_serde::to_string(&reduced).map_err(|error| ConfigError(format!("{name}: {error}")))?;
    Ok(StoreSettings { naming, directory: None, storage_yaml, is_object_store_block: use_thanos, depends_on_version })
}

/// Returns the canonical kind and the merged keys of the store `name`, which is a named store or a kind.
fn find(file: &Value, blocks: [&[&str]; 2], name: &str) -> Option<(&'static str, Mapping)> {
    let blocks: Vec<&Value> = blocks.iter().filter_map(|path| at(file, path)).collect();
    for (spelling, kind) in KINDS {
        if let Some(named) = blocks.iter().find_map(|block| at(block, &["named_stores", spelling, name])) {
            return Some((kind, named.as_mapping()?.clone()));
        }
    }
    let (_, kind) = KINDS.into_iter().find(|(spelling, _)| *spelling == name)?;
    let mut merged = Mapping::new();
    for block in blocks {
        let spellings = KINDS.iter().filter(|(_, canonical)| *canonical == kind);
        let keys = spellings.filter_map(|(spelling, _)| block.get(*spelling)?.as_mapping()).flatten();
        merged.extend(keys.filter(|(_, value)| !value.is_null()).map(|(key, value)| (key.clone(), value.clone())));
    }
    Some((kind, merged))
}
