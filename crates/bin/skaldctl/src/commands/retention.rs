//! `retention preview`: shows how much data each tenant's retention periods and sizes would remove.

use std::time::Duration;

use anstyle::Style;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    cli::RetentionPreviewArgs,
    palette::Palette,
    session::Session,
    table::{self, Align},
    time::rfc3339_millis,
};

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
    let records = preview.tenants.iter().map(|Tenant { tenant, removed, kept, oldest, cutoff }| {
        let [oldest, cutoff] = [oldest, cutoff].map(|seconds| time(*seconds, &session.zone));
        json!({"tenant": tenant, "goes": removed, "stays": kept, "oldest": oldest, "cutoff": cutoff})
    });
    session.print(records, text(&preview, session.palette, &session.zone))?;
    let removed: u64 = preview.tenants.iter().map(|tenant| tenant.removed.stored_bytes).sum();
    let when = if args.after == Duration::ZERO { "now".to_owned() } else { rfc3339_millis(at, &session.zone) };
    let off = if preview.enabled { "" } else { "; compactor.retention_enabled is false, so nothing does" };
    session.notes.print(&format!("{} would go by {when}{off}", table::bytes(removed)));
    if let Some(warning) = &preview.warning {
        session.notes.print(warning);
    }
    Ok(())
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
    table::render(&headings, &rows, palette.heading())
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
