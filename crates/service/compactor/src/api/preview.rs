//! Retention preview: applies the rules of all tenants to the catalog without changing it.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    Json,
    extract::{Query, State},
};
use serde::{Deserialize, Serialize};
use skald_catalog::{Catalog, Content, Cutoffs, Entry, kept_after};
use skald_memory::Memory;
use skald_model::{TenantId, Timestamp};
use skald_server::ApiError;

use super::common::{Api, Seconds, bad_request, bad_time, catalog_error, parse_time};
use crate::{
    disk::DiskSpace,
    error::CompactError,
    indexes::map_indexes,
    periods::Periods,
    rules::{Fate, fate},
    time::Now,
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
    #[serde(skip_serializing_if = "Option::is_none")]
    disk: Option<DiskSpace>,
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
}

/// Serves `GET /compactor/retention`.
pub(super) async fn retention(
    State(api): State<Arc<Api>>,
    Query(params): Query<Params>,
) -> Result<Json<Preview>, ApiError> {
    let now = match params.at.as_str() {
        "" => api.requests.time().await.map_err(catalog_error)?,
        at => Now::at(parse_time(at).ok_or_else(|| bad_request(bad_time("at")))?),
    };
    let at = now.reading;
    let content = api.requests.content().await.map_err(catalog_error)?;
    let catalog = api.requests.catalog();
    let cutoffs = api.sizes.cutoffs(catalog, &content, now).await.map_err(catalog_error)?;
    let disk = api.sizes.disk().await;
    let warning = disk.and_then(|disk| api.sizes.warning(disk, api.retention_enabled)).or_else(|| now.warning());
    let tenants =
        preview(catalog, &api.memory, &content, &cutoffs, &api.sizes.periods, at).await.map_err(catalog_error)?;
    Ok(Json(Preview { enabled: api.retention_enabled, at: Seconds(at), tenants, disk, warning }))
}

/// An amount of stored lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Amount {
    sections: u64,
    lines: u64,
    stored_bytes: u64,
}

/// One tenant's lines that retention removes (`goes`) and keeps (`stays`).
#[derive(Debug, Default, Serialize)]
struct TenantPreview {
    tenant: String,
    goes: Amount,
    stays: Amount,
    /// Time of the oldest line that stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    oldest: Option<Seconds>,
    /// Lines before this time go because of a size.
    #[serde(skip_serializing_if = "Option::is_none")]
    cutoff: Option<Seconds>,
}

/// Computes the effect of retention periods and `cutoffs` on `content` at `now`, even if retention is disabled.
///
/// Sections with streams of several periods are counted per stream, and their bytes in proportion to the lines.
async fn preview(
    catalog: &Catalog,
    memory: &Memory,
    content: &Content,
    cutoffs: &Cutoffs,
    periods: &Periods,
    now: Timestamp,
) -> Result<Vec<TenantPreview>, CompactError> {
    let mut tenants: BTreeMap<&TenantId, _> = BTreeMap::new();
    let mut unclear = Vec::new();
    for entry in content.entries() {
        let id = entry.tenant();
        let (rules, tenant) = tenants.entry(id).or_insert_with(|| {
            let cutoff = cutoffs.get(id).copied().map(Seconds);
            (periods.configured(id), TenantPreview { tenant: id.to_string(), cutoff, ..Default::default() })
        });
        let since = rules.longest().since(now);
        match fate(entry, rules, now) {
            Fate::Expired => tenant.add(entry, entry.section.rows, since),
            Fate::Kept => tenant.add(entry, 0, since),
            Fate::Unclear => unclear.push((entry, rules.clone())),
        }
    }
    let expired = map_indexes(catalog.store(), memory, &unclear, |_, rules, index| {
        let expired = index.streams().iter().filter(|stream| stream.tmax < rules.of(&stream.labels()).since(now));
        Ok(expired.map(|stream| stream.rows).sum::<u64>())
    });
    let expired = expired.await?;
    for ((entry, _), rows) in unclear.iter().zip(expired) {
        if let Some((rules, tenant)) = tenants.get_mut(entry.tenant()) {
            tenant.add(entry, rows.unwrap_or_default(), rules.longest().since(now));
        }
    }
    Ok(tenants.into_values().map(|(_, tenant)| tenant).collect())
}

impl TenantPreview {
    /// Adds a section of which `expired` rows are past their period. No period reaches further back than `since`.
    fn add(&mut self, entry: &Entry, expired: u64, since: Timestamp) {
        let cutoff = self.cutoff.map_or(Timestamp::MIN, |cutoff| cutoff.0);
        let kept = kept_after(&entry.section, entry.section.rows - expired, cutoff);
        self.goes.add(entry, entry.section.rows - kept);
        self.stays.add(entry, kept);
        let oldest = entry.section.tmin.max(cutoff).max(since);
        if kept > 0 && self.oldest.is_none_or(|known| oldest < known.0) {
            self.oldest = Some(Seconds(oldest));
        }
    }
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
