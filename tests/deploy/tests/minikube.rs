//! The values that the minikube guide gives to the charts of Alloy, Fluent Bit and Grafana.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use regex::Regex;
use serde_json::Value;
use skald_deploy_tests::read;
use skald_limits::Limits;

#[test]
fn each_container_is_a_service_with_alloy() -> Result<()> {
    let values = read("deploy/minikube/alloy.yaml")?;
    let rule = Regex::new(r#"source_labels = \["(\w+)"\]\s+target_label += "(\w+)""#)?;
    let rules = rule.captures_iter(&values).map(|groups| groups.extract().1);
    let mut sources = BTreeMap::from_iter(rules.map(|[source, label]| (label, source)));
    // Alloy adds these itself.
    sources.extend([("job", "Alloy's component"), ("instance", "Alloy's target")]);
    let service = Limits::default().discover_service_name.iter().find_map(|name| sources.get(name.as_str()).copied());
    ensure!(service == Some("__meta_kubernetes_pod_container_name"), "the service is {service:?}");
    ensure!(sources.get("pod") == Some(&"__meta_kubernetes_pod_name"), "{sources:?}");
    Ok(())
}

/// Its chart removes `db` unless it has storage.
#[test]
fn fluent_bit_keeps_its_position() -> Result<()> {
    let values: Value = yaml_serde::from_str(&read("deploy/minikube/fluent-bit.yaml")?)?;
    let input = &values["config"]["pipeline"]["inputs"][0];
    let db = input["db"].as_str().context("no db")?;
    ensure!(db.starts_with("${STORAGE_PATH}/") && values["storage"]["enabled"] == true, "{values}");
    ensure!(input["storage.type"] == "filesystem", "a restart loses the lines behind the position: {input}");
    Ok(())
}

/// Skald refuses a line above its limit, and one tag or group would join the lines of several writers.
#[test]
fn fluent_bit_joins_traces_within_bounds() -> Result<()> {
    let values: Value = yaml_serde::from_str(&read("deploy/minikube/fluent-bit.yaml")?)?;
    let config = &values["config"];
    let limit = config["service"]["multiline_buffer_limit"].as_str().and_then(|limit| limit.strip_suffix("KB"));
    ensure!(limit.context("no limit in KB")?.parse::<u64>()? * 1024 < Limits::default().max_line_size.0);
    let (input, parser) = (&config["pipeline"]["inputs"][0], &config["multilineParsers"][0]);
    ensure!(input["tag"].as_str().is_some_and(|tag| tag.ends_with('*')) && parser["key_group"] == "stream");
    let rules = parser["rules"].as_array().context("no rules")?;
    ensure!(rules.iter().all(|rule| rule["next_state"] != "start_state"), "such a rule sends its line twice");
    let joining = &input["processors"]["logs"][0];
    ensure!(joining["multiline.parser"] == parser["name"] && joining["flush_ms"] == 1000, "{joining}");
    Ok(())
}

#[test]
fn grafana_keeps_its_own_loki_plugin() -> Result<()> {
    let values: Value = yaml_serde::from_str(&read("deploy/minikube/grafana.yaml")?)?;
    ensure!(values["grafana.ini"]["plugins"]["preinstall_auto_update"] == false, "{values}");
    Ok(())
}
