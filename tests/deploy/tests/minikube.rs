//! The values that the minikube guide gives to the charts of Alloy, Fluent Bit and Grafana.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use regex::Regex;
use serde_json::Value;
use skald_deploy_tests::read;
use skald_limits::Limits;

use crate::platform::example;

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
    let values: Value = yaml_serde::from_str(&example("docs/minikube.md", "Send logs")?)?;
    let input = &values["config"]["pipeline"]["inputs"][0];
    let db = input["db"].as_str().context("no db")?;
    ensure!(db.starts_with("${STORAGE_PATH}/") && values["storage"]["enabled"] == true, "{values}");
    ensure!(input["storage.type"] == "filesystem", "a restart loses the lines behind the position: {input}");
    Ok(())
}

#[test]
fn grafana_keeps_its_own_loki_plugin() -> Result<()> {
    let values: Value = yaml_serde::from_str(&read("deploy/minikube/grafana.yaml")?)?;
    ensure!(values["grafana.ini"]["plugins"]["preinstall_auto_update"] == false, "{values}");
    Ok(())
}
