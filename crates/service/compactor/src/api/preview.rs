//! Retention preview: applies the rules of all tenants to the catalog without changing it.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    Json,
    extract::{Query, State},
};
use serde::{Deserialize, Serialize};
use skald_catalog::{Catalog, Content, Entry};
use skald_memory::Memory;
use skald_model::{TenantId, Timestamp};
use skald_retention::Visible;
use skald_server::ApiError;

use super::common::{Api, Seconds, bad_request, bad_time, catalog_error, parse_time};
use crate::{
    disk::DiskSpace,
    error::CompactError,
    kept_rows::{self, Kept},
    pending,
    rule_sets::RuleSets,
    rules::{Fate, fate, keeps_all},
    sizes::{LIMIT_SUSPENDED, Plan},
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
    api.recorder.tick().await;
    let now = match params.at.as_str() {
        "" => api.requests.time().await.map_err(catalog_error)?,
        at => Now::at(parse_time(at).ok_or_else(|| bad_request(bad_time("at")))?),
    };
    let at = now.reading;
    let content = api.requests.content().await.map_err(catalog_error)?;
    let catalog = api.requests.catalog();
    let plan = api.sizes.cutoffs(catalog, &content, Plan::of(content.root()), now).await.map_err(catalog_error)?;
    let disk = api.sizes.disk().await;
    let (mut tenants, unreadable) =
        preview(catalog, &api.memory, &content, &plan, &api.sizes.rule_sets, at).await.map_err(catalog_error)?;
    let record = api.sizes.rule_sets.record();
    let changes = pending::find(&api.sizes.kept_rows, record, content, plan.pending).await;
    for change in changes.map_err(catalog_error)? {
        if let Some(tenant) = tenants.get_mut(&change.tenant) {
            let (removal_at, cause) = (Seconds(change.removal_at), change.cause.name());
            tenant.pending.push(Pending { change: change.id, removal_at, cause });
        }
    }
    let (tenants, policy) = (tenants.into_values().collect(), api.sizes.disk_policy);
    let is_suspended =
        policy.limit > 0 && api.sizes.is_full_of_other_files(catalog, policy).await.map_err(catalog_error)?;
    let warnings = [
        (unreadable > 0).then(|| {
            format!("{unreadable} lines cannot be read, and are counted as staying; run skaldctl bucket verify")
        }),
        is_suspended.then(|| LIMIT_SUSPENDED.to_owned()),
        disk.and_then(|disk| api.sizes.warning(disk, api.retention_enabled)),
        now.warning(),
    ];
    let warning = warnings.into_iter().flatten().reduce(|all, next| format!("{all}; {next}"));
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
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pending: Vec<Pending>,
}

/// A change of the settings that may hide lines of a tenant, and removes none yet.
#[derive(Debug, Serialize)]
struct Pending {
    change: String,
    removal_at: Seconds,
    cause: &'static str,
}

/// Computes the effect of the configured periods and of `plan` on `content` at `now`, even if retention is disabled or a
/// change is pending. Also returns the number of rows that could not be decided.
///
/// Rows count as soon as queries hide them, although the compactor may remove them later. The bytes of a section are
/// divided in proportion to its rows.
async fn preview(
    catalog: &Catalog,
    memory: &Memory,
    content: &Content,
    plan: &Plan,
    rule_sets: &RuleSets,
    now: Timestamp,
) -> Result<(BTreeMap<TenantId, TenantPreview>, u64), CompactError> {
    let mut tenants: BTreeMap<&TenantId, _> = BTreeMap::new();
    let mut unclear = Vec::new();
    for entry in content.entries() {
        let id = entry.tenant();
        let cutoff = plan.hidden_before(id);
        let since = cutoff.unwrap_or(Timestamp::MIN);
        let (rules, visible, tenant) = tenants.entry(id).or_insert_with(|| {
            let rules = rule_sets.configured(id);
            let visible = Arc::new(Visible::new(rules.clone(), now, Vec::new()).cut_off(since));
            (
                rules,
                visible,
                TenantPreview { tenant: id.to_string(), cutoff: cutoff.map(Seconds), ..Default::default() },
            )
        });
        if entry.section.tmax < since || fate(entry, rules, now) == Fate::Expired {
            tenant.add(entry, Kept::NONE);
        } else if entry.section.tmin >= since && keeps_all(entry, rules, now) {
            tenant.add(entry, Kept::all_of(entry));
        } else {
            unclear.push((entry, visible.clone()));
        }
    }
    let mut unreadable = 0;
    for ((entry, _), kept) in unclear.iter().zip(kept_rows::kept(catalog.store(), memory, &unclear).await?) {
        unreadable += if kept.is_none() { entry.section.rows } else { 0 };
        if let Some((.., tenant)) = tenants.get_mut(entry.tenant()) {
            tenant.add(entry, kept.unwrap_or(Kept::all_of(entry)));
        }
    }
    Ok((tenants.into_iter().map(|(id, (.., tenant))| (id.clone(), tenant)).collect(), unreadable))
}

impl TenantPreview {
    fn add(&mut self, entry: &Entry, kept: Kept) {
        self.goes.add(entry, entry.section.rows.saturating_sub(kept.rows));
        self.stays.add(entry, kept.rows);
        if kept.rows > 0 && self.oldest.is_none_or(|known| kept.oldest < known.0) {
            self.oldest = Some(Seconds(kept.oldest));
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
