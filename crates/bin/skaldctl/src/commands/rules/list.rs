//! `rules list` and `rules alerts`: show a ruler's rules, their state, their alerts, and whether those arrive.

use std::collections::BTreeMap;

use anstyle::Style;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use skald_model::Labels;

use crate::{
    cli::{RulesListArgs, RulesNameArgs},
    palette::Palette,
    response::Envelope,
    session::Session,
    table::{self, Align},
    time::rfc3339_millis,
};

#[derive(Debug, Default, Deserialize)]
struct Groups {
    groups: Vec<Group>,
    #[serde(default)]
    deliveries: Vec<Delivery>,
}

/// The last delivery of alerts to a receiver.
#[derive(Debug, Deserialize)]
struct Delivery {
    receiver: String,
    result: String,
    time: String,
}

#[derive(Debug, Deserialize)]
struct Group {
    name: String,
    file: String,
    #[serde(default)]
    rules: Vec<Rule>,
}

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all(deserialize = "camelCase"))]
struct Rule {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    query: String,
    /// Empty for a recording rule.
    state: String,
    health: String,
    last_error: String,
    warning: Option<String>,
    alerts: Vec<Alert>,
    mute: Option<Mute>,
    state_changes: Vec<serde_json::Value>,
    last_failure: Option<Failure>,
}

#[derive(Debug, Deserialize, Serialize)]
struct Failure {
    time: String,
    error: String,
}

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all(deserialize = "camelCase"))]
struct Alert {
    state: String,
    active_at: String,
    value: String,
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
}

/// A rule or an alert with its group, as a JSON line.
#[derive(Serialize)]
struct Record<'a, T> {
    namespace: &'a str,
    group: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule: Option<&'a str>,
    #[serde(flatten)]
    item: &'a T,
}

async fn fetch(session: &Session, namespace: Option<&str>) -> anyhow::Result<Groups> {
    let filter = namespace.iter().map(|&namespace| ("file", namespace.to_owned())).collect();
    Ok(session.client.get::<Envelope<Groups>>("prometheus/api/v1/rules", filter).await?.data)
}

fn rules(groups: &[Group]) -> impl Iterator<Item = (&Group, &Rule)> {
    groups.iter().flat_map(|group| group.rules.iter().map(move |rule| (group, rule)))
}

/// Returns the namespace and the name of each group that has the alerting rule of `args`.
pub(super) async fn groups_with(session: &Session, args: &RulesNameArgs) -> anyhow::Result<Vec<(String, String)>> {
    let mut groups = fetch(session, args.namespace.as_deref()).await?.groups;
    groups.retain(|group| args.group.as_ref().is_none_or(|name| *name == group.name));
    groups.retain(|group| group.rules.iter().any(|rule| rule.name == args.rule && !rule.state.is_empty()));
    Ok(groups.into_iter().map(|group| (group.file, group.name)).collect())
}

/// `rules list`.
pub(super) async fn run(session: &Session, args: &RulesListArgs) -> anyhow::Result<()> {
    let Groups { groups, deliveries } = fetch(session, args.namespace.as_deref()).await?;
    let records =
        rules(&groups).map(|(group, item)| Record { namespace: &group.file, group: &group.name, rule: None, item });
    session.print(records, text(&groups, session.palette, &session.zone))?;
    session.notes.print(&table::counted(groups.len(), "group"));
    for Delivery { receiver, result, time } in &deliveries {
        session.notes.print(&format!("last delivery to {receiver}, at {time}: {result}"));
    }
    Ok(())
}

/// `rules alerts`.
pub(super) async fn alerts(session: &Session, args: &RulesListArgs) -> anyhow::Result<()> {
    let groups = fetch(session, args.namespace.as_deref()).await?.groups;
    let mut records = Vec::new();
    for (group, rule) in rules(&groups) {
        let record = |item| Record { namespace: &group.file, group: &group.name, rule: Some(&rule.name), item };
        records.extend(rule.alerts.iter().map(record));
    }
    let headings = ["RULE", "STATE", "SINCE", "VALUE", "LABELS", "ANNOTATIONS"];
    let headings = headings.map(|head| (head, if head == "VALUE" { Align::Right } else { Align::Left }));
    let rows = Vec::from_iter(records.iter().map(|record| alert_row(session, record)));
    session.print(&records, table::render(&headings, &rows, session.palette.heading()))?;
    session.notes.print(&table::counted(records.len(), "alert"));
    for (_, rule) in rules(&groups).filter(|(_, rule)| !rule.alerts.is_empty()) {
        if let Some(mute) = &rule.mute {
            session.notes.print(&format!("{} is {}", rule.name, mute.describe(&session.zone)));
        }
    }
    // Without this, no alerts would pass for good news.
    let failing = rules(&groups).filter(|(_, rule)| !rule.last_error.is_empty()).count();
    if failing > 0 {
        let failing = table::counted(failing, "rule");
        session.notes.print(&format!("warning: {failing} cannot be evaluated, see `skaldctl rules list`"));
    }
    Ok(())
}

fn alert_row(session: &Session, record: &Record<'_, Alert>) -> Vec<table::Cell> {
    let Alert { state, active_at, value, labels, annotations } = record.item;
    let plain = |text: String| (text, Style::new());
    vec![
        plain(record.rule.unwrap_or_default().to_owned()),
        (state.clone(), if state == "firing" { session.palette.alarm() } else { Style::new() }),
        plain(in_zone(active_at, &session.zone)),
        // The API writes 3 as `3e+00`.
        plain(value.parse::<f64>().map_or_else(|_| value.clone(), |number| number.to_string())),
        plain(Labels::from_pairs(labels).to_string()),
        plain(Labels::from_pairs(annotations).to_string()),
    ]
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Mute {
    by: Option<String>,
    until: String,
}

impl Mute {
    pub(super) fn describe(&self, zone: &TimeZone) -> String {
        let by = self.by.as_ref().map(|user| format!(" by {user}")).unwrap_or_default();
        format!("muted{by} until {}", in_zone(&self.until, zone))
    }
}

/// Writes a time of the API in `zone`.
fn in_zone(time: &str, zone: &TimeZone) -> String {
    let nanos = time.parse::<jiff::Timestamp>().ok().and_then(|time| i64::try_from(time.as_nanosecond()).ok());
    nanos.map_or_else(|| time.to_owned(), |nanos| rfc3339_millis(nanos, zone))
}

/// One line for each rule.
fn text(groups: &[Group], palette: Palette, zone: &TimeZone) -> String {
    let headings = ["NAMESPACE", "GROUP", "RULE", "STATE", "ALERTS", "HEALTH"];
    let headings = headings.map(|head| (head, if head == "ALERTS" { Align::Right } else { Align::Left }));
    let plain = Style::new();
    let marked = |on: bool| if on { palette.alarm() } else { plain };
    let row = |group: &Group, rule: &Rule| {
        let state = if rule.state.is_empty() { "records" } else { &rule.state };
        let mute = rule.mute.as_ref().map(|mute| format!(", {}", mute.describe(zone))).unwrap_or_default();
        let problem = match (rule.last_error.as_str(), &rule.warning, &rule.last_failure) {
            ("", None, None) => String::new(),
            ("", Some(warning), _) => format!(", but {warning}"),
            ("", None, Some(Failure { time, error })) => format!(", but failed at {}: {error}", in_zone(time, zone)),
            (error, ..) => format!(": {error}"),
        };
        vec![
            (group.file.clone(), plain),
            (group.name.clone(), plain),
            (rule.name.clone(), plain),
            (format!("{state}{mute}"), marked(rule.state == "firing")),
            (if rule.state.is_empty() { "-".to_owned() } else { rule.alerts.len().to_string() }, plain),
            (format!("{}{problem}", rule.health), marked(!problem.is_empty())),
        ]
    };
    let rows: Vec<_> = rules(groups).map(|(group, rule)| row(group, rule)).collect();
    table::render(&headings, &rows, palette.heading())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_as_lines() {
        let groups: Groups = serde_json::from_str(
            r#"{"groups":[{"name":"g","file":"web","interval":60,"rules":[
                {"name":"Errors","state":"firing","health":"ok","lastError":"","alerts":[{"value":"1"}],"type":"alerting"},
                {"name":"Gaps","state":"pending","health":"ok","warning":"the result may lack lines"},
                {"name":"Slow","state":"inactive","health":"ok","lastFailure":{"time":"2024-01-01T00:00:00Z","error":"bad value"}},
                {"name":"app:lines","health":"err","lastError":"no frontend","type":"recording"}]}]}"#,
        )
        .unwrap();
        assert_eq!(
            text(&groups.groups, Palette::new(false), &TimeZone::UTC),
            "NAMESPACE  GROUP  RULE       STATE     ALERTS  HEALTH\n\
             web        g      Errors     firing         1  ok\n\
             web        g      Gaps       pending        0  ok, but the result may lack lines\n\
             web        g      Slow       inactive       0  ok, but failed at 2024-01-01T00:00:00.000Z: bad value\n\
             web        g      app:lines  records        -  err: no frontend\n"
        );
    }
}
