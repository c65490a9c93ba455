//! Rules and dashboard are well-formed. `running` checks that their metrics exist.

use std::{collections::BTreeSet, process::Command};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{Labels, Object, find, render, selects},
    promql, read, root,
    tools::output,
};

const PRODUCTION: &str = "deploy/helm/skald/values-production-s3.yaml";

/// `spec` of a PrometheusRule, as far as it is used.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rules {
    pub(crate) groups: Vec<Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    name: String,
    #[serde(default)]
    pub(crate) interval: String,
    pub(crate) rules: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    pub(crate) alert: String,
    pub(crate) expr: String,
    #[serde(default, rename = "for")]
    pub(crate) wait: String,
    pub(crate) labels: Labels,
    annotations: Labels,
}

/// `spec` of a ServiceMonitor, as far as it is used.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Monitor {
    selector: Selector,
    endpoints: Vec<Endpoint>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Selector {
    match_labels: Labels,
    match_expressions: Vec<Expression>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Expression {
    key: String,
    operator: String,
    values: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Endpoint {
    port: String,
    path: String,
    interval: String,
    relabelings: Vec<Relabeling>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Relabeling {
    source_labels: Vec<String>,
    separator: String,
    target_label: String,
}

/// The rules of the chart.
pub(crate) fn rules() -> Result<Rules> {
    yaml_serde::from_str(&read("deploy/helm/skald/files/rules.yaml")?).context("rules.yaml")
}

/// All files and objects with alerts: the chart's, those of its templates, and Compose's.
pub(crate) fn shipped_rules() -> Result<Vec<Rules>> {
    let rendered = render(&["-f", PRODUCTION, "--set", "jobs.a.args={ready},jobs.a.schedule=@daily"])?;
    let of_chart = rendered.iter().filter(|object| object.kind() == "PrometheusRule");
    let mut all: Vec<_> = of_chart.map(|object| Rules::deserialize(&object.0["spec"])).collect::<Result<_, _>>()?;
    all.push(yaml_serde::from_str(&read("deploy/docker/cluster/rules.yaml")?)?);
    Ok(all)
}

/// The dashboard of the chart.
pub(crate) fn dashboard() -> Result<Value> {
    serde_json::from_str(&read("deploy/helm/skald/files/dashboard.json")?).context("dashboard.json")
}

/// Returns every expression of the rules and the dashboard, with the name of its alert or panel.
pub(crate) fn expressions() -> Result<Vec<(String, String)>> {
    let mut out = Vec::new();
    for rule in rules()?.groups.into_iter().flat_map(|group| group.rules) {
        out.push((rule.alert, rule.expr));
    }
    for panel in dashboard()?["panels"].as_array().context("no panels")? {
        let title = panel["title"].as_str().context("a panel without a title")?;
        for target in panel["targets"].as_array().into_iter().flatten() {
            out.push((title.to_owned(), target["expr"].as_str().context("a target without an expression")?.to_owned()));
        }
    }
    Ok(out)
}

fn spec<T: DeserializeOwned>(all: &[Object], kind: &str) -> Result<T> {
    let object = all.iter().find(|object| object.kind() == kind).with_context(|| format!("no {kind}"))?;
    serde_json::from_value(object.0["spec"].clone()).context(kind.to_owned())
}

fn is_duration(text: &str) -> bool {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_lowercase());
    !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit()) && ["s", "m", "h"].contains(&&text[digits.len()..])
}

#[test]
fn expressions_are_closed_and_name_metrics() -> Result<()> {
    let all = expressions()?;
    ensure!(all.len() > 40, "{} expressions", all.len());
    for (location, expression) in all {
        let mut open = Vec::new();
        for c in expression.chars() {
            match c {
                '(' | '[' | '{' => open.push(c),
                ')' => ensure!(open.pop() == Some('('), "{location}: {expression}"),
                ']' => ensure!(open.pop() == Some('['), "{location}: {expression}"),
                '}' => ensure!(open.pop() == Some('{'), "{location}: {expression}"),
                _ => {}
            }
        }
        ensure!(open.is_empty(), "{location}: {expression}");
        ensure!(!promql::selectors(&expression).is_empty(), "{location} names no metric: {expression}");
    }
    Ok(())
}

#[test]
fn alerts_say_what_to_do() -> Result<()> {
    let mut seen = BTreeSet::new();
    for group in rules()?.groups {
        ensure!(group.interval.is_empty() || is_duration(&group.interval), "{}: {}", group.name, group.interval);
        for rule in group.rules {
            let alert = &rule.alert;
            let is_new = seen.insert((alert.clone(), rule.labels.get("severity").cloned()));
            ensure!(is_new && alert.starts_with("Skald"), "{}: {alert}", group.name);
            ensure!(rule.wait.is_empty() || is_duration(&rule.wait), "{alert}: for {}", rule.wait);
            let severity = rule.labels.get("severity").map_or("", String::as_str);
            ensure!(["critical", "warning", "info"].contains(&severity), "{alert}: severity {severity:?}");
            for text in ["summary", "description"] {
                ensure!(rule.annotations.get(text).is_some_and(|t| t.len() > 20), "{alert} has no {text}");
            }
            // An annotation may use only labels that the expression preserves.
            for label in rule.annotations.values().flat_map(|text| text.split("$labels.").skip(1)) {
                let label: String = label.chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '_').collect();
                let kept = rule.expr.split("by (").skip(1).filter_map(|rest| rest.split_once(')'));
                let mut kept = kept.flat_map(|(list, _)| list.split(',').map(str::trim));
                ensure!(kept.any(|name| name == label), "{alert}: the expression has no label {label}");
            }
        }
    }
    ensure!(seen.len() >= 12, "{} alerts", seen.len());
    Ok(())
}

/// In Kubernetes `instance` is an address, and elsewhere there is no `pod`.
#[test]
fn an_alert_about_one_process_names_it() -> Result<()> {
    for Rule { alert, expr, annotations, .. } in rules()?.groups.into_iter().flat_map(|group| group.rules) {
        let lists = expr.split("by (").skip(1).filter_map(|rest| rest.split_once(')'));
        for (list, _) in lists {
            let has = |label| list.split(',').any(|name| name.trim() == label);
            ensure!(has("instance") == has("pod"), "{alert} must keep both instance and pod, or neither");
            let names_it = annotations["summary"].contains("{{ or $labels.pod $labels.instance }}");
            ensure!(names_it || !has("instance"), "the summary of {alert} does not name its process");
        }
    }
    Ok(())
}

#[test]
fn every_alert_links_to_a_runbook_and_every_runbook_has_an_alert() -> Result<()> {
    let mut alerts = BTreeSet::new();
    for rule in shipped_rules()?.into_iter().flat_map(|rules| rules.groups).flat_map(|group| group.rules) {
        let link = format!("docs/runbooks.md#{}", rule.alert.to_lowercase());
        ensure!(rule.annotations.get("runbook") == Some(&link), "{} lacks the annotation runbook: {link}", rule.alert);
        alerts.insert(rule.alert);
    }
    let page = read("docs/runbooks.md")?;
    let runbooks: BTreeSet<String> =
        page.lines().filter_map(|line| line.strip_prefix("### ")).map(str::to_owned).collect();
    ensure!(alerts == runbooks, "{:?}", Vec::from_iter(alerts.symmetric_difference(&runbooks)));
    Ok(())
}

#[test]
fn every_alert_of_the_chart_links_to_the_published_runbooks() -> Result<()> {
    let with_url = |url: &str| {
        let url = format!("monitoring.rules.runbookUrl={url}");
        render(&["-f", PRODUCTION, "--set", "jobs.a.args={ready},jobs.a.schedule=@daily", "--set", &url])
    };
    let url = "https://git.example.com/skald/docs/runbooks.md?plain=0&at=$1";
    let rendered = with_url(url)?;
    for name in ["skald", "skald-components", "skald-jobs"] {
        let rules = Rules::deserialize(&find(&rendered, "PrometheusRule", name)?.0["spec"])?;
        for Rule { alert, annotations, .. } in rules.groups.into_iter().flat_map(|group| group.rules) {
            let link = format!("{url}#{}", alert.to_lowercase());
            ensure!(annotations.get("runbook_url") == Some(&link), "{alert}: {annotations:?}");
        }
    }
    for wrong in ["docs/runbooks.md", "https://git.example.com/runbooks.md#top"] {
        ensure!(with_url(wrong).is_err(), "{wrong} is accepted");
    }
    Ok(())
}

#[test]
fn alerts_fire_only_when_they_should() -> Result<()> {
    let mut promtool = Command::new("promtool");
    promtool.args(["test", "rules", "tests/deploy/alerts.yaml"]).current_dir(root());
    output(promtool).map(drop)
}

#[test]
fn the_dashboard_can_be_imported() -> Result<()> {
    let dashboard = dashboard()?;
    for key in ["uid", "title"] {
        ensure!(dashboard[key].as_str().is_some_and(|text| !text.is_empty()), "no {key}");
    }
    ensure!(dashboard["id"].is_null(), "an id belongs to one Grafana");
    let variables = dashboard["templating"]["list"].as_array().context("no variables")?;
    let variables: BTreeSet<_> = variables.iter().filter_map(|variable| variable["name"].as_str()).collect();
    let (mut ids, mut cells) = (BTreeSet::new(), BTreeSet::new());
    for panel in dashboard["panels"].as_array().context("no panels")? {
        let title = panel["title"].as_str().unwrap_or_default();
        ensure!(ids.insert(panel["id"].as_u64().context("an id")?), "{title}: an id twice");
        let side = |key: &str| panel["gridPos"][key].as_u64().with_context(|| format!("{title}: no {key}"));
        let (x, y, w, h) = (side("x")?, side("y")?, side("w")?, side("h")?);
        ensure!(w > 0 && h > 0 && x + w <= 24, "{title}: wider than the page");
        for cell in (x..x + w).flat_map(|x| (y..y + h).map(move |y| (x, y))) {
            ensure!(cells.insert(cell), "{title} lies over another panel");
        }
        if panel["type"] == "row" {
            continue;
        }
        ensure!(["timeseries", "stat"].iter().any(|t| panel["type"] == *t), "{title}: {}", panel["type"]);
        ensure!(panel["datasource"]["uid"] == "${datasource}", "{title}: another data source");
        let mut references = BTreeSet::new();
        for target in panel["targets"].as_array().context("no targets")? {
            ensure!(references.insert(target["refId"].as_str()), "{title}: a refId twice");
            let expression = target["expr"].as_str().context("no expression")?;
            let used = expression.split('$').skip(1);
            let used = used.map(|rest| rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next());
            for variable in used.flatten() {
                ensure!(variables.contains(variable) || variable == "__rate_interval", "{title}: ${variable}");
            }
        }
    }
    Ok(())
}

#[test]
fn objects_of_the_operator_have_its_shape() -> Result<()> {
    let all = render(&[
        "--set",
        "monitoring.serviceMonitor.enabled=true,monitoring.rules.enabled=true,monitoring.dashboard.enabled=true",
        "--set",
        "monitoring.rules.labels.release=prometheus,minio.enabled=true,redis.enabled=true",
    ])?;
    let rendered: Rules = spec(&all, "PrometheusRule")?;
    let alerts = |rules: &Rules| rules.groups.iter().map(|group| group.rules.len()).sum::<usize>();
    ensure!(alerts(&rendered) == alerts(&rules()?), "alerts were lost on the way");
    let map = all.iter().find(|object| object.name() == "skald-dashboard").context("no dashboard")?;
    ensure!(map.text("/metadata/labels/grafana_dashboard") == "1", "Grafana's sidecar does not see it");
    let shown: Value = serde_json::from_str(map.text("/data/skald-overview.json")).context("the dashboard")?;
    ensure!(shown == dashboard()?, "the dashboard changed on the way");

    let monitor: Monitor = spec(&all, "ServiceMonitor")?;
    ensure!(monitor.endpoints.len() == 1, "one endpoint");
    let endpoint = &monitor.endpoints[0];
    ensure!(endpoint.path == "/metrics" && is_duration(&endpoint.interval), "{}", endpoint.interval);
    let [job] = endpoint.relabelings.as_slice() else { anyhow::bail!("one relabeling") };
    ensure!(job.target_label == "job" && job.separator == "/" && job.source_labels.len() == 2, "the job's name");
    let [except] = monitor.selector.match_expressions.as_slice() else { anyhow::bail!("one expression") };
    ensure!(except.operator == "NotIn", "{}", except.operator);
    // Exactly one Service of each component is scraped, at a port that it has.
    let services = all.iter().filter(|object| object.kind() == "Service");
    let scraped = services.filter(|service| {
        let labels = service.labels("/metadata/labels");
        selects(&monitor.selector.match_labels, &labels)
            && !labels.get(&except.key).is_some_and(|value| except.values.contains(value))
    });
    let mut components = BTreeSet::new();
    for service in scraped {
        let component = service.text("/metadata/labels/app.kubernetes.io~1component").to_owned();
        ensure!(components.insert(component), "{} is scraped besides", service.name());
        let has = service.list("/spec/ports").iter().any(|port| port["name"] == endpoint.port.as_str());
        ensure!(has, "{} has no port {}", service.name(), endpoint.port);
    }
    let roles: BTreeSet<_> = skald_config::Role::ALL.map(|role| role.name().to_owned()).into();
    ensure!(components == roles, "{components:?} are scraped");
    Ok(())
}

/// Its Prometheus selects monitors and rules by the name of its release.
#[test]
fn kube_prometheus_stack_takes_the_production_values() -> Result<()> {
    let all = render(&["-f", PRODUCTION])?;
    let selector = Labels::from([("release".to_owned(), "kube-prometheus-stack".to_owned())]);
    let of_operator = all.iter().filter(|object| object.text("/apiVersion") == "monitoring.coreos.com/v1");
    let selected: Vec<_> = of_operator.map(|object| selects(&selector, &object.labels("/metadata/labels"))).collect();
    ensure!(selected == [true; 3], "{selected:?}");
    Ok(())
}

/// The compactor's target disappears, both rulers fail their scrapes, and one of two pods of each other role does.
#[test]
fn an_alert_fires_for_each_component_that_is_down() -> Result<()> {
    let all = render(&["-f", PRODUCTION])?;
    let mut series = Vec::new();
    for role in skald_config::Role::ALL.map(|role| role.name()) {
        let pods: &[&str] = match role {
            "compactor" => &["1 stale"],
            "ruler" => &["1 0x20", "1 0x20"],
            _ => &["1x20", "1 0x20"],
        };
        for (pod, values) in pods.iter().enumerate() {
            series.push(json!({"series": format!(r#"up{{job="logs/skald-{role}",pod="{pod}"}}"#), "values": values}));
        }
    }
    let firing = |role| json!({"labels": format!(r#"{{component="{role}"}}"#), "value": 1});
    let expr = r#"sum by (component) (ALERTS{alertname="SkaldComponentDown", alertstate="firing"})"#;
    let checks = json!([
        {"expr": expr, "eval_time": "4m", "exp_samples": []},
        {"expr": expr, "eval_time": "10m", "exp_samples": [firing("compactor"), firing("ruler")]},
    ]);
    let test = json!({"interval": "1m", "input_series": series, "promql_expr_test": checks});
    test_rules(find(&all, "PrometheusRule", "skald-components")?, &test)
}

/// Each job was last started at second 2000. kube-state-metrics is down for ten minutes in the sixth hour.
#[test]
fn an_alert_fires_for_each_scheduled_job_that_does_not_succeed() -> Result<()> {
    let (mut jobs, mut series) = (json!({}), Vec::new());
    for (job, schedule, successes) in [
        ("fine", "@daily", "3000x160"),
        ("slow", "@daily", "1000x120 3000x40"),
        ("stuck", "@daily", "1000x160"),
        ("never", "@daily", "_x160"),
        ("manual", "", "1000x160"),
    ] {
        jobs[job] = json!({"args": ["ready"], "schedule": schedule});
        for (metric, values) in [("schedule", "2000x65 stale _ 2000x92"), ("successful", successes)] {
            let name = format!(r#"kube_cronjob_status_last_{metric}_time{{namespace="logs",cronjob="skald-{job}"}}"#);
            series.push(json!({"series": name, "values": values}));
        }
    }
    let all = render(&["-f", PRODUCTION, "--set-json", &format!("jobs={jobs}")])?;
    let firing = |job| json!({"labels": format!(r#"{{cronjob="skald-{job}"}}"#), "value": 1});
    let expr = r#"sum by (cronjob) (ALERTS{alertname="SkaldJobOverdue", alertstate="firing"})"#;
    let checks = json!([
        {"expr": expr, "eval_time": "11h", "exp_samples": []},
        {"expr": expr, "eval_time": "13h", "exp_samples": [firing("stuck"), firing("never")]},
    ]);
    let test = json!({"interval": "5m", "input_series": series, "promql_expr_test": checks});
    test_rules(find(&all, "PrometheusRule", "skald-jobs")?, &test)
}

/// Runs a `test` of promtool on a PrometheusRule.
fn test_rules(rules: &Object, test: &Value) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let write = |name: &str, content: &Value| std::fs::write(folder.path().join(name), content.to_string());
    write("rules.yaml", &rules.0["spec"])?;
    write("test.yaml", &json!({"rule_files": ["rules.yaml"], "tests": [test]}))?;
    let mut promtool = Command::new("promtool");
    promtool.args(["test", "rules", "test.yaml"]).current_dir(folder.path());
    output(promtool).map(drop)
}
