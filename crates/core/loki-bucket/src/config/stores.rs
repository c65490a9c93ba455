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
}

pub(super) fn settings(file: &Value, name: &str) -> Result<StoreSettings, ConfigError> {
    let thanos = find(file, THANOS_BLOCKS, name);
    // The default of the switch depends on Loki's version, so without it the presence of the block decides.
    let use_thanos = at(file, &["storage_config", "use_thanos_objstore"]).and_then(Value::as_bool);
    let use_thanos = use_thanos.unwrap_or(thanos.as_ref().is_some_and(|(_, block)| !block.is_empty()));
    let found = if use_thanos { thanos } else { find(file, LEGACY_BLOCKS, name) };
    let (kind, block) = found.ok_or_else(|| {
        ConfigError(format!("object_store '{name}' is not supported: the import reads s3, gcs, azure and filesystem"))
    })?;
    let block = Value::Mapping(block);
    let prefix = match use_thanos {
        true => THANOS_BLOCKS.iter().rev().find_map(|path| text(at(file, path)?, &["storage_prefix"])),
        false => text(file, &["storage_config", "object_prefix"]),
    };
    let prefix = directory(prefix.unwrap_or_default());
    if kind == "filesystem" {
        let named = ["dir", "directory", "chunks_directory"].into_iter().find_map(|key| text(&block, &[key]));
        let default = || Some(Path::new(text(file, &["common", "path_prefix"])?).join("chunks"));
        let directory = named.map(PathBuf::from).or_else(default).ok_or_else(|| {
            ConfigError("the filesystem store has no directory: set storage_config.filesystem.directory".to_owned())
        })?;
        let naming = Naming { prefix, style: NameStyle::Base64 };
        return Ok(StoreSettings {
            naming,
            directory: Some(directory),
            storage_yaml: String::new(),
            is_object_store_block: use_thanos,
        });
    }
    let delimiter = text(&block, &["chunk_delimiter"]).unwrap_or(if kind == "azure" { "-" } else { ":" });
    let naming = Naming { prefix, style: NameStyle::Delimited(delimiter.to_owned()) };
    let storage = Mapping::from_iter([("backend".into(), kind.into()), (kind.into(), block)]);
    let reduced = Mapping::from_iter([("storage_config".into(), Value::Mapping(storage))]);
    let storage_yaml = yaml_serde::to_string(&reduced).map_err(|error| ConfigError(format!("{name}: {error}")))?;
    Ok(StoreSettings { naming, directory: None, storage_yaml, is_object_store_block: use_thanos })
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
