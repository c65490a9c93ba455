//! The body that Alertmanager would post to a webhook.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
    sync::Arc,
};

use serde_json::{Value, json};
use skald_model::{Labels, TenantId};

use super::{
    WireAlert,
    chat::{for_slack, slack_links},
    digest::{cut, links},
};

/// Limit on the `text` of a message. Slack splits longer ones.
const TEXT_BYTES_MAX: usize = 3500;

/// Number of alerts that share the `text`.
const TEXT_ALERTS_MAX: usize = 20;

/// Fewer alerts share it if long links leave each less room than this.
const ALERT_BYTES_MIN: usize = 150;

/// The `endsAt` of a firing alert.
const NEVER: &str = "0001-01-01T00:00:00Z";

pub(super) fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Version 4 of Alertmanager's message, with a `text` for chat services.
pub(super) fn message(tenant: &TenantId, alerts: &[Arc<WireAlert>]) -> Value {
    json!({
        "version": "4",
        "receiver": tenant.as_str(),
        "status": if alerts.iter().all(|alert| alert.is_resolved) { "resolved" } else { "firing" },
        "groupKey": "{}:{}",
        "groupLabels": {},
        "commonLabels": common(alerts.iter().map(|alert| &alert.labels)),
        "commonAnnotations": common(alerts.iter().map(|alert| &alert.annotations)),
        "externalURL": "",
        "truncatedAlerts": 0,
        "alerts": alerts.iter().map(|alert| entry(alert)).collect::<Vec<_>>(),
        "text": text(alerts),
    })
}

fn entry(alert: &WireAlert) -> Value {
    json!({
        "status": alert.status(),
        "labels": alert.labels,
        "annotations": alert.annotations,
        "startsAt": alert.starts_at,
        "endsAt": if alert.is_resolved { alert.ends_at.as_str() } else { NEVER },
        "generatorURL": alert.generator_url,
        "fingerprint": format!("{:016x}", hash(&alert.labels)),
    })
}

fn common<'a>(mut maps: impl Iterator<Item = &'a BTreeMap<String, String>>) -> BTreeMap<String, String> {
    let mut common = maps.next().cloned().unwrap_or_default();
    for map in maps {
        common.retain(|name, value| map.get(name) == Some(value));
    }
    common
}

/// Describes the alerts in a block of code, in which a log line can neither mention anyone nor disguise a link. The
/// links of their rules follow.
fn text(alerts: &[Arc<WireAlert>]) -> String {
    let links = slack_links(&links(alerts, TEXT_BYTES_MAX));
    let room = TEXT_BYTES_MAX - links.len();
    let shown = &alerts[..alerts.len().min(room / ALERT_BYTES_MIN).min(TEXT_ALERTS_MAX)];
    let share = room / shown.len().max(1);
    let mut text: String = shown.iter().map(|alert| describe(alert, share)).collect();
    if shown.len() < alerts.len() {
        let _ = writeln!(text, "and {} more", alerts.len() - shown.len());
    }
    format!("```\n{text}```{links}")
}

fn describe(alert: &WireAlert, bytes_max: usize) -> String {
    let mut text = format!("{}: {}\n", alert.status(), Labels::from_pairs(alert.labels_for_text()));
    for (name, value) in alert.annotations_for_text() {
        let _ = writeln!(text, "{name}: {value}");
    }
    // Escaping can make a text five times as long.
    cut(for_slack(text.trim_end()), bytes_max - 1) + "\n"
}
