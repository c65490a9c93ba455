//! A running cluster provides the metrics and paths that rules, dashboard, gateway and probes refer to. All checks
//! share one cluster, because it takes seconds to start.

mod source_metrics;
mod trials;

use std::{
    collections::{BTreeMap, BTreeSet},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use skald_deploy_tests::{promql, root, tools};
use skald_testkit::{Cluster, Line, Service, Topology, load::now};

use crate::{gateway, monitoring, references};

/// Timeout for every wait. Waits take seconds unless something is broken.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Interval between scrapes.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Labels that Prometheus and the operator add.
const SCRAPED: [&str; 3] = ["namespace", "job", "instance"];

#[tokio::test(flavor = "multi_thread")]
async fn a_running_cluster_matches_the_deployment() -> Result<()> {
    // Retention enables the delete API.
    let topology = Topology::quick()
        .with("compactor.retention_enabled", "true")
        .with("ruler.remote_write.enabled", "true")
        .with("ruler.remote_write.clients", "{nobody: {url: 'http://127.0.0.1:9/api/v1/write'}}");
    let mut cluster = Cluster::start(topology).await?;
    let client = cluster.client("deploy")?;
    let time = now();
    let lines: Vec<_> = (0..100).map(|i| Line { timestamp: time + i, text: format!("level=info n={i}") }).collect();
    ensure!(client.push(&[("app", "deploy")], &lines, 20).await?, "not acknowledged");
    let got = client.lines(r#"{app="deploy"}"#, time, time + 100, 500).await?;
    ensure!(got == lines, "{} lines", got.len());
    ensure!(client.instant(r#"sum(count_over_time({app="deploy"}[5m]))"#, time + 100).await? == 100.0);

    probes_are_answered(&cluster).await?;
    gateway::the_gateway_is_all_that_clients_need(&cluster).await?;
    gateway::users_are_tenants(&cluster).await?;
    the_script_of_helm_test_succeeds(&cluster)?;
    references::examples_are_answered(&cluster).await?;
    metrics_exist(&mut cluster).await
}

/// Sends a GET as this test's tenant and returns the status and body.
pub(crate) async fn get(url: String) -> Result<(u16, String)> {
    let client = skald_testkit::Access::default().http()?.build()?;
    let response = client.get(&url).header("x-scope-orgid", "deploy").send().await.with_context(|| url.clone())?;
    let status = response.status().as_u16();
    Ok((status, response.text().await.context(url)?))
}

async fn probes_are_answered(cluster: &Cluster) -> Result<()> {
    for process in cluster.processes() {
        for path in ["/services", "/ready"] {
            let (status, text) = get(format!("{}{path}", process.http_url())).await?;
            ensure!(status == 200, "{}: {path} answers {status} {text}", process.name());
        }
    }
    Ok(())
}

fn the_script_of_helm_test_succeeds(cluster: &Cluster) -> Result<()> {
    let url = |service| -> Result<String> {
        let process = cluster.processes().iter().find(|process| process.service() == service);
        Ok(process.context("a process")?.http_url())
    };
    let mut command = Command::new("sh");
    command.arg("deploy/helm/skald/files/roundtrip.sh").current_dir(root()).env("TENANT", "helm-test");
    command.env("PUSH_URL", url(Service::Distributor)?).env("QUERY_URL", url(Service::QueryFrontend)?);
    let output_text = tools::output(command)?;
    ensure!(output_text.contains("queried back"), "{output_text}");
    Ok(())
}

/// A metric family has no series until its event occurs, so this provokes rejections, timeouts and queueing.
async fn metrics_exist(cluster: &mut Cluster) -> Result<()> {
    let client = cluster.client("deploy")?;
    let mut exposed: Exposed = BTreeMap::new();

    read_exposition(&source_metrics::of_syslog().await?, &mut exposed);
    read_exposition(&source_metrics::of_kafka().await?, &mut exposed);
    read_exposition(&source_metrics::of_retention_by_size().await?, &mut exposed);

    // A line from 1970 is rejected and counted.
    let old = Line { timestamp: 1, text: "old".to_owned() };
    ensure!(client.push_once(&[("app", "deploy")], &[old]).await?.0 == 400, "an old line is taken");

    // An alert that fires, and a series that is recorded.
    let ruler = cluster.processes().iter().find(|process| process.service() == Service::Ruler).context("a ruler")?;
    let expr = r#"sum(count_over_time({app="deploy"}[1h]))"#;
    let rules =
        format!("name: g\ninterval: 1s\nrules: [{{alert: A, expr: '{expr} > 0'}}, {{record: r, expr: '{expr}'}}]");
    let request = reqwest::Client::new().post(format!("{}/loki/api/v1/rules/n", ruler.http_url())).body(rules);
    ensure!(request.header("x-scope-orgid", "deploy").send().await?.status() == 202, "rules are refused");
    let counted = "loki_ruler_wal_prometheus_remote_storage_samples_failed_total";
    wait_for(cluster, Service::Ruler, counted, &mut exposed).await?;
    wait_for(cluster, Service::Ruler, "loki_prometheus_notifications_dropped_total", &mut exposed).await?;

    // Writes to a paused ingester time out.
    cluster.process("ingester-0")?.pause()?;
    let line = Line { timestamp: now(), text: "with one hanging".to_owned() };
    for stream in 0..20 {
        let stream = stream.to_string();
        let labels = [("app", "deploy"), ("stream", &*stream)];
        ensure!(client.push(&labels, std::slice::from_ref(&line), 20).await?, "not acknowledged");
    }
    let counted = "loki_distributor_ingester_append_timeouts_total";
    wait_for(cluster, Service::Distributor, counted, &mut exposed).await?;
    cluster.process("ingester-0")?.resume()?;

    // SkaldIngesterAppendsFail finds the name of an ingester by the address in the distributors' metrics.
    scrape(cluster, None, &mut exposed).await?;
    let mut ingesters = exposed.get("skald_ingester_info").into_iter().flatten();
    let paused = ingesters.find(|labels| labels["member"] == "ingester-0").context("ingester-0 has no name")?;
    ensure!(exposed[counted].iter().any(|labels| labels["ingester"] == paused["ingester"]), "{paused:?}");

    // Without queriers, query tasks stay queued.
    for name in cluster.names(Service::Querier) {
        cluster.process(&name)?.stop().await?;
    }
    let waiting = tokio::spawn(async move { client.lines(r#"{app="deploy"}"#, line.timestamp, now(), 10).await });
    wait_for(cluster, Service::QueryScheduler, "loki_query_scheduler_queue_length", &mut exposed).await?;
    waiting.abort();

    // The remaining metrics appear unprompted, some with the first flush or fold.
    let rest = async {
        while !missing(&exposed)?.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            scrape(cluster, None, &mut exposed).await?;
        }
        Ok(())
    };
    match tokio::time::timeout(TIMEOUT, rest).await {
        Ok(outcome) => outcome,
        Err(_) => bail!("no process exposes\n{}", missing(&exposed)?.join("\n")),
    }
}

/// The label sets of a metric's series.
type Series = BTreeSet<BTreeMap<String, String>>;

/// All series seen so far, by metric.
type Exposed = BTreeMap<String, Series>;

/// Scrapes all running processes, or only those of `service`, into `exposed`.
async fn scrape(cluster: &Cluster, service: Option<Service>, exposed: &mut Exposed) -> Result<()> {
    let running = cluster.processes().iter().filter(|process| process.is_running());
    for process in running.filter(|process| service.is_none_or(|service| process.service() == service)) {
        let (status, text) = get(format!("{}/metrics", process.http_url())).await?;
        ensure!(status == 200, "{} shows no metrics", process.name());
        references::metrics_are_listed(&text)?;
        read_exposition(&text, exposed);
    }
    Ok(())
}

/// Polls until a process of `service` exposes `metric`.
async fn wait_for(cluster: &Cluster, service: Service, metric: &str, exposed: &mut Exposed) -> Result<()> {
    let seen = async {
        while !exposed.contains_key(metric) {
            tokio::time::sleep(POLL_INTERVAL).await;
            scrape(cluster, Some(service), exposed).await?;
        }
        Ok(())
    };
    tokio::time::timeout(TIMEOUT, seen).await.with_context(|| format!("no {metric} within {TIMEOUT:?}"))?
}

/// Returns the metrics and labels that rules and dashboard use but no process has exposed.
fn missing(exposed: &Exposed) -> Result<Vec<String>> {
    let mut missing = Vec::new();
    for (location, expression) in monitoring::expressions()? {
        for selector in promql::selectors(&expression) {
            let Some(series) = exposed.get(&selector.metric) else {
                missing.push(format!("{location}: {}", selector.metric));
                continue;
            };
            let required = selector.labels.iter().filter(|(label, _)| !SCRAPED.contains(&label.as_str()));
            for (label, value) in required {
                let has = |series: &BTreeMap<String, String>| match value.as_str() {
                    "" => series.contains_key(label),
                    value => series.get(label).is_some_and(|found| found == value),
                };
                if !series.iter().any(has) {
                    missing.push(format!("{location}: {}{{{label}={value:?}}}", selector.metric));
                }
            }
        }
    }
    Ok(missing)
}

/// Adds the samples of an exposition to `exposed`.
fn read_exposition(text: &str, exposed: &mut Exposed) {
    for line in text.lines().filter(|line| !line.starts_with('#') && !line.is_empty()) {
        let name = line.split(['{', ' ']).next().unwrap_or_default();
        exposed.entry(name.to_owned()).or_default().insert(labels(line));
    }
}

/// The labels of a sample; values in these metrics hold no quotes.
fn labels(sample: &str) -> BTreeMap<String, String> {
    let Some((inside, _)) = sample.split_once('{').and_then(|(_, rest)| rest.rsplit_once('}')) else {
        return BTreeMap::new();
    };
    let pairs = inside.split("\",").filter_map(|pair| pair.split_once("=\""));
    pairs.map(|(label, value)| (label.to_owned(), value.trim_end_matches('"').to_owned())).collect()
}

#[test]
fn expositions_are_read() {
    let text = "# HELP a A\n# TYPE a counter\na_total{x=\"1\",y=\"b c\"} 3\n# TYPE g gauge\ng 1\n# EOF\n";
    let mut exposed = BTreeMap::new();
    read_exposition(text, &mut exposed);
    assert_eq!(exposed.keys().map(String::as_str).collect::<Vec<_>>(), ["a_total", "g"]);
    assert_eq!(exposed["a_total"].first().map(|labels| labels["y"].as_str()), Some("b c"));
    assert!(exposed["g"].first().is_some_and(BTreeMap::is_empty));
}
