//! Retention preview: applies the rules of all tenants to the catalog without changing it.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    Json,
    extract::{Query, State},
};
use serde::{Deserialize, Serialize};
use skald_catalog::{Catalog, Content, Entry};
use skald_model::{TenantId, Timestamp};
use skald_retention::Retention;
use skald_server::ApiError;

use super::common::{Api, Seconds, bad_request, bad_time, catalog_error, parse_time};
use crate::{
    error::CompactError,
    indexes::map_indexes,
    rules::{self, Fate, LimitsOf, fate},
};

/// Query parameters. `at` is the time to evaluate; if empty, the bucket's time is used.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Params {
    at: String,
}

/// The rows that retention removes, or would remove if it were enabled.
#[derive(Debug, Serialize)]
pub(super) struct Preview {
    enabled: bool,
    at: Seconds,
    tenants: Vec<TenantPreview>,
}

/// Serves `GET /compactor/retention`.
pub(super) async fn retention(
    State(api): State<Arc<Api>>,
    Query(params): Query<Params>,
) -> Result<Json<Preview>, ApiError> {
    let at = match params.at.as_str() {
        "" => api.requests.now().await.map_err(catalog_error)?,
        at => parse_time(at).ok_or_else(|| bad_request(bad_time("at")))?,
    };
    let content = api.requests.content().await.map_err(catalog_error)?;
    let tenants = preview(api.requests.catalog(), &content, &api.limits, at).await.map_err(catalog_error)?;
    Ok(Json(Preview { enabled: api.retention_enabled, at: Seconds(at), tenants }))
}

/// An amount of stored lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Amount {
    sections: u64,
    lines: u64,
    stored_bytes: u64,
}

/// One tenant's lines that retention removes (`goes`) and keeps (`stays`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct TenantPreview {
    tenant: String,
    goes: Amount,
    stays: Amount,
}

/// Computes the effect of the tenants' retention periods on `content` at `now`, even if retention is disabled.
///
/// Sections with streams of several periods are counted per stream, and their bytes in proportion to the lines.
async fn preview(
    catalog: &Catalog,
    content: &Content,
    limits: &LimitsOf,
    now: Timestamp,
) -> Result<Vec<TenantPreview>, CompactError> {
    let mut tenants: BTreeMap<&TenantId, (Retention, Amount, Amount)> = BTreeMap::new();
    let mut unclear = Vec::new();
    for entry in content.entries() {
        let (rules, goes, stays) = tenants
            .entry(entry.tenant())
            .or_insert_with(|| (rules::retention(limits, true, entry.tenant()), Amount::default(), Amount::default()));
        match fate(entry, rules, now) {
            Fate::Expired => goes.add(entry, entry.section.rows),
            Fate::Kept => stays.add(entry, entry.section.rows),
            Fate::Unclear => unclear.push((entry, rules.clone())),
        }
    }
    let expired = map_indexes(catalog.store(), &unclear, |_, rules, index| {
        let expired = index.streams().iter().filter(|stream| stream.tmax < rules.of(&stream.labels).since(now));
        Ok(expired.map(|stream| stream.rows).sum::<u64>())
    });
    let expired = expired.await?;
    for ((entry, _), rows) in unclear.iter().zip(expired) {
        if let Some((_, goes, stays)) = tenants.get_mut(entry.tenant()) {
            let rows = rows.unwrap_or_default();
            goes.add(entry, rows);
            stays.add(entry, entry.section.rows - rows);
        }
    }
    Ok(tenants
        .into_iter()
        .map(|(tenant, (_, goes, stays))| TenantPreview { tenant: tenant.to_string(), goes, stays })
        .collect())
}

impl Amount {
    /// Adds `rows` of a section.
    fn add(&mut self, entry: &Entry, rows: u64) {
        if rows > 0 {
            self.sections += 1;
            self.lines += rows;
            let share = u128::from(entry.section.stored_bytes) * u128::from(rows) / u128::from(entry.section.rows);
            self.stored_bytes += share as u64;
        }
    }
}
