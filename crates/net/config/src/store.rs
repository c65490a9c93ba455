//! The object store that a Loki configuration selects in its newest schema period. The rest of `schema_config` is
//! ignored.

use yaml_serde::Value;

use crate::Backend;

/// The store named by the newest schema period.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) enum StoreChoice {
    /// There is no `schema_config`, or it names no store.
    #[default]
    Unset,
    /// A supported backend.
    Kind(Backend),
    /// An entry of `named_stores`.
    Named(NamedStore),
    /// An unsupported store.
    Unsupported(String),
}

/// An entry of `named_stores`, which lets Loki have several stores of one backend.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NamedStore {
    kind: &'static str,
    backend: Backend,
    /// Path of its settings in the file.
    pub(crate) written: Vec<String>,
}

impl NamedStore {
    /// Path of the block whose keys it has.
    pub(crate) fn canonical(&self) -> Vec<String> {
        path(&["storage_config", self.kind])
    }
}

/// Loki's names of the supported backends, with the names of our blocks.
const KINDS: [(&str, &str, Backend); 5] = [
    ("s3", "s3", Backend::S3),
    ("aws", "s3", Backend::S3),
    ("gcs", "gcs", Backend::Gcs),
    ("azure", "azure", Backend::Azure),
    ("filesystem", "filesystem", Backend::Filesystem),
];

/// The blocks that contain named stores.
const NAMED: [&[&str]; 2] = [&["storage_config", "named_stores"], &["storage_config", "object_store", "named_stores"]];

impl StoreChoice {
    /// Finds the store that `file` selects.
    pub(crate) fn of(file: &Value) -> Self {
        let periods = at(file, &["schema_config", "configs"]).and_then(Value::as_sequence);
        let newest = periods.and_then(|periods| periods.last());
        let Some(name) = newest.and_then(|period| period.get("object_store")).and_then(Value::as_str) else {
            return Self::Unset;
        };
        for block in NAMED {
            for (loki, kind, backend) in KINDS {
                let written = [block, &[loki, name]].concat();
                if at(file, &written).is_some() {
                    return Self::Named(NamedStore { kind, backend, written: path(&written) });
                }
            }
        }
        match KINDS.iter().find(|(loki, ..)| *loki == name) {
            Some((_, _, backend)) => Self::Kind(*backend),
            None => Self::Unsupported(name.to_owned()),
        }
    }

    /// The store's backend, if it is supported.
    pub(crate) fn backend(&self) -> Option<Backend> {
        match self {
            Self::Kind(backend) | Self::Named(NamedStore { backend, .. }) => Some(*backend),
            Self::Unset | Self::Unsupported(_) => None,
        }
    }

    /// The store, if it is a named one.
    pub(crate) fn named(&self) -> Option<NamedStore> {
        match self {
            Self::Named(store) => Some(store.clone()),
            _ => None,
        }
    }
}

fn at<'a>(file: &'a Value, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(file, |node, key| node.get(*key))
}

fn path(keys: &[&str]) -> Vec<String> {
    keys.iter().map(|key| (*key).to_owned()).collect()
}
