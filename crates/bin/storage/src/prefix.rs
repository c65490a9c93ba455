//! The check of `storage_config.object_prefix`.

use anyhow::{Result, bail, ensure};
use skald_blob::{BlobError, check_key};
use skald_config::StorageConfig;

/// Maximum length of a prefix. It leaves room for Skald's own keys within the 1024 bytes of a key.
const PREFIX_BYTES_MAX: usize = 128;

/// Folders whose content a cluster lists, and may collect. A cluster with a shorter prefix, or none, would take the
/// objects below a prefix with such a part for its own.
const LISTED_FOLDERS: [&str; 16] = [
    "cat",
    "deletes",
    "heads",
    "import",
    "log",
    "losses",
    "refusals",
    "ring",
    "rules",
    "rules-checkpoint",
    "rules-mutes",
    "rules-state",
    "seg",
    "sum",
    "usage",
    "writers",
];

/// The prefix of `storage` without slashes at its ends, or `None` if objects lie at the top of the bucket.
pub(crate) fn of(storage: &StorageConfig) -> Result<Option<&str>> {
    let prefix = storage.object_prefix.trim_matches('/');
    if prefix.is_empty() {
        return Ok(None);
    }
    let setting = format!("storage_config.object_prefix '{}'", storage.object_prefix);
    ensure!(prefix.len() <= PREFIX_BYTES_MAX, "{setting} is longer than {PREFIX_BYTES_MAX} bytes");
    if let Err(BlobError::InvalidKey { reason, .. }) = check_key(prefix) {
        bail!("{setting} cannot begin a key: {reason}; use letters, digits and -_. in parts that are joined by /");
    }
    if let Some(part) = prefix.split('/').find(|part| LISTED_FOLDERS.contains(part)) {
        bail!("{setting} has the part '{part}', a folder in which another cluster may delete objects: choose another");
    }
    Ok(Some(prefix))
}

#[cfg(test)]
mod tests {
    use skald_catalog::{SHARD_ZERO, keys};

    use super::*;

    fn check(prefix: &str) -> Result<Option<String>> {
        let storage = StorageConfig { object_prefix: prefix.to_owned(), ..StorageConfig::default() };
        Ok(of(&storage)?.map(str::to_owned))
    }

    #[test]
    fn slashes_at_the_ends_do_not_matter() {
        for (prefix, expect) in [
            ("", None),
            ("/", None),
            ("loki", Some("loki")),
            ("/loki/", Some("loki")),
            ("logs/eu-1/", Some("logs/eu-1")),
        ] {
            assert_eq!(check(prefix).unwrap().as_deref(), expect, "{prefix}");
        }
    }

    #[test]
    fn a_bad_prefix_is_refused_with_its_reason() {
        let long = "a".repeat(PREFIX_BYTES_MAX + 1);
        for (prefix, expect) in [
            ("a//b", "a part is empty"),
            ("../a", "a part is a dot or two"),
            ("${CLUSTER}", "a character is not portable"),
            (&long, "longer than 128 bytes"),
            ("a/seg/b", "has the part 'seg'"),
            (keys::LOGS_PREFIX, "has the part"),
            (keys::WRITERS_PREFIX, "has the part"),
            (keys::ROSTER_PREFIX, "has the part"),
            (keys::LOSSES_PREFIX, "has the part"),
            (keys::USAGE_PREFIX, "has the part"),
            (keys::REFUSALS_PREFIX, "has the part"),
            (keys::DELETES_PREFIX, "has the part"),
            (keys::SUMMARIES_PREFIX, "has the part"),
            (&keys::roots_prefix(SHARD_ZERO), "has the part"),
        ] {
            let error = check(prefix).unwrap_err().to_string();
            assert!(error.starts_with("storage_config.object_prefix '") && error.contains(expect), "{error}");
        }
    }
}
