//! The JSON of Consul's `/v1/kv` and `/v1/txn`.

use base64::{Engine, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};

use crate::store::{Entry, Revision};

/// A key with its value.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Pair {
    key: String,
    /// Base64. It is null for an empty value, and in the result of a write.
    value: Option<String>,
    modify_index: u64,
}

impl Pair {
    /// The key relative to `namespace`, and its entry.
    pub(super) fn into_entry(self, namespace: &str) -> Option<(String, Entry)> {
        let value = STANDARD.decode(self.value.unwrap_or_default()).unwrap_or_default();
        Some((self.key.strip_prefix(namespace)?.to_owned(), Entry { revision: Revision(self.modify_index), value }))
    }
}

/// An operation or a result of a transaction that concerns a key.
#[derive(Serialize, Deserialize)]
pub(super) struct Kv<T> {
    #[serde(rename = "KV")]
    kv: T,
}

/// One operation of a transaction.
pub(super) type Operation = Kv<Conditional>;

/// A write that takes place only if the key has `index`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Conditional {
    verb: &'static str,
    key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    index: u64,
}

impl Operation {
    pub(super) fn put(key: String, value: &[u8], Revision(index): Revision) -> Self {
        Self { kv: Conditional { verb: "cas", key, value: Some(STANDARD.encode(value)), index } }
    }

    pub(super) fn delete(key: String, Revision(index): Revision) -> Self {
        Self { kv: Conditional { verb: "delete-cas", key, value: None, index } }
    }
}

/// The response to a transaction.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Outcome {
    results: Option<Vec<Kv<Pair>>>,
    errors: Option<Vec<Failure>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Failure {
    what: String,
}

impl Outcome {
    /// The index of the written key.
    pub(super) fn revision(self) -> Option<Revision> {
        self.results?.first().map(|result| Revision(result.kv.modify_index))
    }

    /// The reason for a rollback, unless it is a conflict.
    pub(super) fn failure(self) -> Option<String> {
        self.errors?.into_iter().map(|failure| failure.what).find(|what| !what.contains("index is stale"))
    }
}
