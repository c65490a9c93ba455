//! Saved searches in the bucket. Each object `saved-searches/<tenant>/<name>` is one of them, as JSON.

use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use skald_access::Bound;
use skald_blob::{BlobError, BlobStore};
use skald_model::TenantId;

use crate::names::segment;

/// Limits on a tenant's searches, and on the size of each. A list reads all of them.
pub(crate) const SEARCHES_MAX: usize = 200;
pub(crate) const SEARCH_BYTES_MAX: usize = 16 << 10;

const READS_MAX: usize = 16;

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SavedSearch {
    pub(crate) name: String,
    /// A log query, with its author's selector.
    pub(crate) query: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) range: Option<SavedRange>,
    /// The web UI's presentation of the lines, by the names in [`LAYOUT`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) layout: BTreeMap<String, String>,
}

/// The parameters of the web UI's address that a search keeps.
pub(crate) const LAYOUT: [&str; 4] = ["view", "columns", "split", "order"];

/// A time range as the web UI writes it: each end is milliseconds since the epoch, or relative, such as `now-7d/d`.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SavedRange {
    pub(crate) from: String,
    pub(crate) to: String,
}

impl SavedRange {
    pub(crate) fn is_valid(&self) -> bool {
        let millis = |text: &str| text.parse::<u64>().ok().filter(|_| text.len() == 13 && !text.starts_with('+'));
        match (millis(&self.from), millis(&self.to)) {
            (Some(from), Some(to)) => from < to,
            _ => [&self.from, &self.to].into_iter().all(|end| millis(end).is_some() || is_relative(end)),
        }
    }
}

/// Returns whether `text` is `now`, then any shifts such as `-7d`, and at most one rounding such as `/d`.
fn is_relative(text: &str) -> bool {
    const UNITS: [char; 7] = ['s', 'm', 'h', 'd', 'w', 'M', 'y'];
    let Some(rest) = text.strip_prefix("now") else { return false };
    let shifts = rest.strip_suffix(UNITS).and_then(|rest| rest.strip_suffix('/')).unwrap_or(rest);
    shifts.split_inclusive(UNITS).all(|shift| {
        let number = shift.strip_circumfix(['+', '-'], UNITS);
        number.is_some_and(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
    })
}

impl SavedSearch {
    /// A query quotes lines and labels, so only those who may see all of its streams may see it.
    pub(crate) fn is_within(&self, bound: &Bound) -> bool {
        bound.is_open() || skald_logql::parse_allow_empty(&self.query).is_ok_and(|expr| bound.covers(&expr))
    }

    pub(crate) fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("only strings")
    }
}

pub(crate) struct SearchStore(pub(crate) Arc<dyn BlobStore>);

impl SearchStore {
    pub(crate) async fn keys(&self, tenant: &TenantId) -> Result<Vec<String>, BlobError> {
        // Concurrent saves, and a restore, can go beyond the limit.
        let listed = self.0.list(&prefix(tenant), None, 2 * SEARCHES_MAX).await?;
        Ok(listed.into_iter().filter(|meta| meta.size <= SEARCH_BYTES_MAX as u64).map(|meta| meta.key).collect())
    }

    pub(crate) async fn all(&self, tenant: &TenantId) -> Result<Vec<SavedSearch>, BlobError> {
        let reads = stream::iter(self.keys(tenant).await?).map(|key| self.read(key)).buffered(READS_MAX);
        Ok(reads.try_collect::<Vec<_>>().await?.into_iter().flatten().collect())
    }

    pub(crate) async fn get(&self, tenant: &TenantId, name: &str) -> Result<Option<SavedSearch>, BlobError> {
        self.read(key(tenant, name)).await
    }

    pub(crate) async fn put(&self, tenant: &TenantId, search: &SavedSearch) -> Result<(), BlobError> {
        self.0.put(&key(tenant, &search.name), search.to_json().into()).await
    }

    pub(crate) async fn delete(&self, tenant: &TenantId, name: &str) -> Result<(), BlobError> {
        self.0.delete(&[key(tenant, name)]).await
    }

    async fn read(&self, key: String) -> Result<Option<SavedSearch>, BlobError> {
        let body = match self.0.get(&key).await {
            Err(BlobError::NotFound { .. }) => return Ok(None),
            Err(error @ BlobError::NotServed { .. }) => {
                tracing::warn!(%error, "a saved search cannot be read from the object store; omitting it");
                return Ok(None);
            }
            body => body?,
        };
        Ok(serde_json::from_slice(&body)
            .inspect_err(|_| {
                tracing::warn!(key, "a saved search cannot be decoded; omitting it until it is saved again")
            })
            .ok())
    }
}

fn prefix(tenant: &TenantId) -> String {
    format!("saved-searches/{}/", segment(tenant.as_str()))
}

fn key(tenant: &TenantId, name: &str) -> String {
    prefix(tenant) + &segment(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_sample_is_read_and_written() {
        let sample = br#"{"name":"Failed payments","query":"{app=\"shop\"} |= \"failed\""}"#;
        let search: SavedSearch = serde_json::from_slice(sample).unwrap();
        assert_eq!(search.query, r#"{app="shop"} |= "failed""#);
        assert_eq!(search.to_json(), sample);
        assert_eq!(key(&TenantId::new("a").unwrap(), &search.name), "saved-searches/a/Failed=20payments");
    }

    #[test]
    fn the_stored_sample_with_a_range_is_read_and_written() {
        let sample = br#"{"name":"Week","query":"{app=\"shop\"}","range":{"from":"now-7d","to":"now"}}"#;
        let search: SavedSearch = serde_json::from_slice(sample).unwrap();
        assert_eq!(search.range.as_ref().unwrap().from, "now-7d");
        assert_eq!(search.to_json(), sample);
    }

    #[test]
    fn the_ends_of_a_range_are_milliseconds_or_relative() {
        for (from, to, expect) in [
            ("1800000000000", "1800000000001", true),
            ("1800000000000", "now", true),
            ("now-1M+2d/d", "now/w", true),
            ("1800000000001", "1800000000000", false),
            ("18", "now", false),
            ("now-d", "now", false),
            ("now-1", "now", false),
            ("now/d-1h", "now", false),
            ("now", "", false),
        ] {
            assert_eq!(SavedRange { from: from.into(), to: to.into() }.is_valid(), expect, "{from} {to}");
        }
    }
}
