//! `rules list`: shows a ruler's rules, their state, and whether their alerts arrive.

use std::io::Write;

use anstyle::Style;
use serde::Deserialize;

use crate::{
    cli::RulesListArgs,
    error::mark_closed_output,
    palette::Palette,
    response::Envelope,
    session::Session,
    table::{self, Align},
    terminal,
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

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    name: String,
    state: String,
    health: String,
    last_error: String,
    warning: Option<String>,
    alerts: Vec<serde::de::IgnoredAny>,
}

pub(super) async fn run(session: &Session, args: &RulesListArgs) -> anyhow::Result<()> {
    let filter = args.namespace.iter().map(|namespace| ("file", namespace.clone())).collect();
    let response: Envelope<Groups> = session.client.get("prometheus/api/v1/rules", filter).await?;
    terminal::stdout()
        .write_all(text(&response.data.groups, session.palette).as_bytes())
        .map_err(mark_closed_output)?;
    session.notes.print(&table::counted(response.data.groups.len(), "group"));
    for Delivery { receiver, result, time } in &response.data.deliveries {
        session.notes.print(&format!("last delivery to {receiver}, at {time}: {result}"));
    }
    Ok(())
}

/// One line for each rule.
fn text(groups: &[Group], palette: Palette) -> String {
    let headings = ["NAMESPACE", "GROUP", "RULE", "STATE", "ALERTS", "HEALTH"];
    let headings = headings.map(|head| (head, if head == "ALERTS" { Align::Right } else { Align::Left }));
    let plain = Style::new();
    let marked = |on: bool| if on { palette.alarm() } else { plain };
    let row = |group: &Group, rule: &Rule| {
        let state = if rule.state.is_empty() { "records" } else { &rule.state };
        let health = match (rule.last_error.as_str(), &rule.warning) {
            ("", None) => rule.health.clone(),
            ("", Some(warning)) => format!("{}, but {warning}", rule.health),
            (error, _) => format!("{}: {error}", rule.health),
        };
        vec![
            (group.file.clone(), plain),
            (group.name.clone(), plain),
            (rule.name.clone(), plain),
            (state.to_owned(), marked(rule.state == "firing")),
            (if rule.state.is_empty() { "-".to_owned() } else { rule.alerts.len().to_string() }, plain),
            (health, marked(!rule.last_error.is_empty() || rule.warning.is_some())),
        ]
    };
    let rows: Vec<_> = groups.iter().flat_map(|group| group.rules.iter().map(move |rule| row(group, rule))).collect();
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
                {"name":"app:lines","health":"err","lastError":"no frontend","type":"recording"}]}]}"#,
        )
        .unwrap();
        assert_eq!(
            text(&groups.groups, Palette::new(false)),
            "NAMESPACE  GROUP  RULE       STATE    ALERTS  HEALTH\n\
             web        g      Errors     firing        1  ok\n\
             web        g      Gaps       pending       0  ok, but the result may lack lines\n\
             web        g      app:lines  records       -  err: no frontend\n"
        );
    }
}
