//! `retention preview`: shows how much data each tenant's retention periods and sizes would remove.
//! `retention apply`: ends the delay of pending changes.

use std::{collections::BTreeSet, time::Duration};

use anstyle::Style;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    cli::{RetentionApplyArgs, RetentionPreviewArgs},
    palette::Palette,
    session::Session,
    table::{self, Align},
    time::rfc3339_millis,
};

/// Changes in one request, whose URL must pass proxies.
const CHANGES_PER_REQUEST: usize = 200;

#[derive(Debug, Deserialize)]
struct Preview {
    enabled: bool,
    tenants: Vec<Tenant>,
    warning: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Tenant {
    tenant: String,
    #[serde(rename = "goes")]
    removed: Amount,
    #[serde(rename = "stays")]
    kept: Amount,
    /// In seconds since the epoch, like `cutoff`.
    oldest: Option<f64>,
    cutoff: Option<f64>,
    #[serde(default)]
    pending: Vec<Pending>,
}

#[derive(Debug, Deserialize)]
struct Pending {
    change: String,
    removal_at: f64,
    cause: String,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
struct Amount {
    lines: u64,
    stored_bytes: u64,
}

/// Runs `retention preview`.
///
/// # Errors
/// If the request to the compactor fails, or writing to stdout fails.
pub(crate) async fn preview(session: &Session, args: &RetentionPreviewArgs) -> anyhow::Result<()> {
    let at = session.now.saturating_add(i64::try_from(args.after.as_nanos()).unwrap_or(i64::MAX));
    let params = vec![("at", (at / 1_000_000_000).to_string())];
    let preview: Preview = session.client.get("compactor/retention", params).await?;
    let records = preview.tenants.iter().map(|Tenant { tenant, removed, kept, oldest, cutoff, pending }| {
        let pending = Vec::from_iter(pending.iter().map(|Pending { change, removal_at, cause }| {
            json!({"change": change, "removal_at": time(Some(*removal_at), &session.zone), "cause": cause})
        }));
        let [oldest, cutoff] = [oldest, cutoff].map(|seconds| time(*seconds, &session.zone));
        json!({"tenant": tenant, "goes": removed, "stays": kept, "oldest": oldest, "cutoff": cutoff, "pending": pending})
    });
    session.print(records, text(&preview, session.palette, &session.zone))?;
    let removed: u64 = preview.tenants.iter().map(|tenant| tenant.removed.stored_bytes).sum();
    let when = if args.after == Duration::ZERO { "now".to_owned() } else { rfc3339_millis(at, &session.zone) };
    let off = if preview.enabled { "" } else { "; compactor.retention_enabled is false, so nothing does" };
    session.notes.print(&format!("{} would go by {when}{off}", table::bytes(removed)));
    let changes = BTreeSet::from_iter(pending(&preview).map(|(_, pending)| pending.change.as_str()));
    if !changes.is_empty() {
        session.notes.print(&format!(
            "the lines that a pending change hides come back if you undo it in time; to remove them now, run `skaldctl \
             retention apply {}`",
            Vec::from_iter(changes).join(" ")
        ));
    }
    if let Some(warning) = &preview.warning {
        session.notes.print(warning);
    }
    Ok(())
}

/// Runs `retention apply`.
///
/// # Errors
/// If a change is unknown, or a compactor fails.
pub(crate) async fn apply(session: &Session, args: &RetentionApplyArgs) -> anyhow::Result<()> {
    for changes in args.changes.chunks(CHANGES_PER_REQUEST) {
        session.client.post_with("compactor/retention", &vec![("changes", changes.join(","))]).await?;
    }
    session.notes.print("applied: the compactors remove the hidden lines in their next round");
    Ok(())
}

/// The pending changes, each with its tenant.
fn pending(preview: &Preview) -> impl Iterator<Item = (&str, &Pending)> {
    preview.tenants.iter().flat_map(|tenant| tenant.pending.iter().map(|pending| (tenant.tenant.as_str(), pending)))
}

fn time(seconds: Option<f64>, zone: &TimeZone) -> Option<String> {
    let nanos = seconds.map(|seconds| ((seconds * 1e3).round() as i64).saturating_mul(1_000_000));
    nanos.map(|nanos| rfc3339_millis(nanos, zone))
}

fn text(preview: &Preview, palette: Palette, zone: &TimeZone) -> String {
    let headings = [
        ("TENANT", Align::Left),
        ("LINES THAT GO", Align::Right),
        ("STORED", Align::Right),
        ("LINES THAT STAY", Align::Right),
        ("STORED", Align::Right),
        ("OLDEST THAT STAYS", Align::Right),
        ("CUT BY SIZE BEFORE", Align::Right),
    ];
    let plain = |text: String| (text, Style::new());
    let moment = |seconds| plain(time(seconds, zone).unwrap_or_else(|| "-".to_owned()));
    let row = |tenant: &Tenant| {
        vec![
            plain(tenant.tenant.clone()),
            plain(tenant.removed.lines.to_string()),
            plain(table::bytes(tenant.removed.stored_bytes)),
            plain(tenant.kept.lines.to_string()),
            plain(table::bytes(tenant.kept.stored_bytes)),
            moment(tenant.oldest),
            moment(tenant.cutoff),
        ]
    };
    let rows: Vec<_> = preview.tenants.iter().map(row).collect();
    let mut text = table::render(&headings, &rows, palette.heading());
    let row = |(tenant, pending): (&str, &Pending)| {
        let cause = match pending.cause.as_str() {
            "unrecorded" => "no record of earlier settings",
            "undone" => "a change was undone",
            _ => "the settings have changed",
        };
        let [tenant, change, cause] = [tenant, &pending.change, cause].map(|text| plain(text.to_owned()));
        vec![tenant, change, moment(Some(pending.removal_at)), cause]
    };
    let rows: Vec<_> = pending(preview).map(row).collect();
    if !rows.is_empty() {
        let headings = ["TENANT", "PENDING CHANGE", "REMOVES LINES AT", "CAUSE"].map(|name| (name, Align::Left));
        text += &format!("\n{}", table::render(&headings, &rows, palette.heading()));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preview_as_text() {
        let response = r#"{"enabled":true,"at":1700000000,"tenants":[
            {"tenant":"a","cutoff":1.5,"goes":{"sections":1,"lines":20,"stored_bytes":1500},"stays":{"sections":0,"lines":0,"stored_bytes":0}}]}"#;
        let preview: Preview = serde_json::from_str(response).unwrap();
        assert_eq!(
            text(&preview, Palette::new(false), &TimeZone::UTC),
            "TENANT  LINES THAT GO  STORED  LINES THAT STAY  STORED  OLDEST THAT STAYS        CUT BY SIZE BEFORE\n\
             a                  20  1.5 kB                0     0 B                  -  1970-01-01T00:00:01.500Z\n"
        );
    }
}
