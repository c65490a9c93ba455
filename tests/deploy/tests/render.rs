//! Every case of values is valid for helm and for Kubernetes, and invalid values are rejected.

use std::{collections::HashSet, path::PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_deploy_tests::{
    chart::{CASES, CHART, Rendered, cases, find, objects, render_text},
    tools,
};

const PRODUCTION: &str = "deploy/helm/skald/values-production-s3.yaml";

/// Kinds whose schemas come with an operator; their shape is checked in `monitoring` and `closed`.
const OPERATOR_KINDS: [&str; 3] = ["ServiceMonitor", "PrometheusRule", "Certificate"];

/// Validates `rendered` cases against the schemas of a Kubernetes version, by default the newest.
fn validate(rendered: &[Rendered], version: Option<&str>) -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let mut files: Vec<PathBuf> = Vec::new();
    // The validator is slow, and most objects are the same in several cases.
    let mut seen = HashSet::new();
    for (number, (name, objects)) in rendered.iter().enumerate() {
        ensure!(objects.len() > 5, "{name}: {} objects", objects.len());
        // JSON is YAML, too.
        let core = objects.iter().filter(|object| !OPERATOR_KINDS.contains(&object.kind()));
        let documents = core.map(|object| format!("---\n{}\n", object.0));
        let text: String = documents.filter(|document| seen.insert(document.clone())).collect();
        let file = folder.path().join(format!("{number}.yaml"));
        std::fs::write(&file, text).context("a file")?;
        files.push(file);
    }
    let output_text = tools::validate(&files, version)?;
    ensure!(!output_text.contains("ERROR"), "{output_text}");
    Ok(())
}

#[test]
fn every_case_is_valid_kubernetes() -> Result<()> {
    validate(cases()?, None)
}

#[test]
fn every_case_passes_lint() -> Result<()> {
    for (name, arguments) in CASES {
        let mut all = vec!["lint", "--strict", CHART];
        all.extend(arguments);
        tools::helm(&all).context(name)?;
    }
    Ok(())
}

#[test]
fn wrong_values_are_refused_with_a_reason() -> Result<()> {
    for (set, reason) in [
        ("mode=cluster", "mode"),
        ("route.enabled=true,allowWithoutLogin=true", "needs route.parentRefs"),
        ("components.querier.replicass=3", "replicass"),
        ("replicationFactor=2", "replicationFactor"),
        ("storage.backend=filesystem", "needs mode single"),
        (
            "storage.backend=filesystem,storage.sharedVolume.size=1Gi,components.querier.zones[0].name=a",
            "zones need an object store",
        ),
        ("size=huge", "size huge is not among sizes"),
        ("mode=replicated,replicated.replicas=2", "replicated: 2 replicas are too few"),
        ("mode=growing,replicationFactor=1,components.ingester.zones[0].name=a", "both must have zones"),
        ("collector.enabled=true,closed.enabled=true,closed.secret=s,closed.tlsSecret=t", "collector.tokenSecret"),
        ("single.replicas=2", "replicas"),
        ("components.ingester.autoscaling.enabled=true", "scaled by hand"),
        ("components.ruler.autoscaling.external=true", "scaled by hand"),
        ("gateway.autoscaling.enabled=true,gateway.autoscaling.targetCPU=0", "needs targetCPU or customMetrics"),
        ("rules.a.f=x,config.ruler.storage.type=s3", "config.ruler.storage names a store"),
        ("ruleConfigMaps.a={m},config.ruler.storage.local.directory=/r", "config.ruler.storage names a store"),
        ("rules.a.f=x,mode=single,config.ruler_storage.backend=gcs", "config.ruler_storage names a store"),
        ("rules.a.f=x,components.ruler.extraArgs={-ruler.storage.local.directory=/r}", "with the flag -ruler.storage"),
        ("rules.a.f=x,config.ruler.rules_directory=/r", "move the rules of /r"),
        ("rules.a.f=x,config.common.storage.filesystem.rules_directory=/r", "move the rules of /r"),
        ("rules.a.f=x,authEnabled=false", "the only tenant is fake"),
        ("rules.a.f=x,components.ruler=null", "need components.ruler"),
        ("jobs.a.args={ready},components.compactor=null", "need components.compactor"),
        ("rules.a/b.f=x", "a/b"),
        ("rules.a.f.name=x", "groups"),
        ("jobs.verify.schedule=@daily", "args"),
        ("overrides.overrides.shop.retention_period=1y", "list the tenants directly below overrides"),
        ("jobs.a.args={ready},mode=single,storage.backend=filesystem,single.volume.size=", "set single.volume.size"),
        ("extraObjects={text}", "extraObjects: "),
        ("image.digest=latest", "digest"),
        ("components.ingester.replicas=2", "2 replicas are too few"),
        ("components.ingester.zones[0].name=a", "fewer zones than replicationFactor 3"),
        ("defaults.maxUnavailable=2", "does not survive maxUnavailable 2"),
        ("closed.enabled=true", "closed.secret must name"),
        ("closed.enabled=true,closed.secret=s", "needs closed.tlsSecret or closed.issuerRef"),
        ("closed.enabled=true,closed.secret=s,closed.tlsSecret=t,closed.issuerRef.name=i", "exclude each other"),
        ("closed.enabled=true,closed.secret=s,closed.tlsSecret=t,gateway.basicAuthSecret=u", "basicAuthSecret"),
        ("config.server.admin_listen_port=3101", "Services and probes"),
        ("config.server.http_path_prefix=/logs", "Services and probes"),
        ("config.syslog.listeners[0].listen_address=127.0.0.1:1514", "cannot reach the listen_address 127.0.0.1:1514"),
        ("config.syslog.listeners[0].listen_address=1514", "use one like :1514"),
        ("syslog.ports.udp=514", "syslog.ports"),
        ("networkPolicy.httpFrom[0].namespace=a", "networkPolicy.httpFrom"),
        ("ingress.enabled=true,ingress.otlp.enabled=true,gateway.basicAuthSecret=u,gateway.otlpPort=0", "otlpPort"),
    ] {
        let error = render_text(&["--set", set]).err().with_context(|| format!("{set} is accepted"))?;
        ensure!(error.to_string().contains(reason), "{set}: {error}");
    }
    Ok(())
}

/// Older clusters get no fields that they do not support. The oldest supported version is 1.27.
#[test]
fn fields_follow_the_version_of_the_cluster() -> Result<()> {
    for (version, sleeps) in [("1.27.0", false), ("1.30.0", true)] {
        let text = render_text(&["-f", PRODUCTION, "--kube-version", version])?;
        ensure!(text.contains("preStop") == sleeps, "{version}");
        validate(&[("production", objects(&text)?)], Some(version))?;
    }
    ensure!(render_text(&["--kube-version", "1.26.0"]).is_err(), "a cluster from before the chart is accepted");
    Ok(())
}

/// Credentials appear only in the Secret.
#[test]
fn secrets_are_in_secrets() -> Result<()> {
    let keys =
        "storage.s3.accessKeyId=very-secret,storage.s3.secretAccessKey=very-secret,cache.redisPassword=very-secret";
    for mode in ["single", "microservices"] {
        let text = render_text(&["--set", &format!("mode={mode},redis.enabled=true,{keys}")])?;
        let holders: Vec<_> = objects(&text)?.into_iter().filter(|o| o.0.to_string().contains("very-secret")).collect();
        let kinds: Vec<_> = holders.iter().map(|object| object.kind()).collect();
        ensure!(kinds == ["Secret"], "{mode}: {kinds:?}");
    }
    let own = render_text(&["--set", &format!("existingSecret=mine,{keys}")])?;
    ensure!(!own.contains("very-secret") && !own.contains("kind: Secret"), "a Secret beside the existing one");
    Ok(())
}

#[test]
fn traffic_can_stay_in_its_zone() -> Result<()> {
    let zones = "size=medium,components.querier.zones[0].name=a,components.querier.zones[1].name=b";
    for (version, expected) in [("1.30.0", None), ("1.31.0", Some("PreferClose")), ("1.34.0", Some("PreferSameZone"))] {
        let text = render_text(&["-f", PRODUCTION, "--set", zones, "--kube-version", version])?;
        ensure!(text.lines().find_map(|line| line.strip_prefix("  trafficDistribution: ")) == expected, "{version}");
        for part in ["-querier-b\n", "-querier-b}", "-ingester.availability-zone=b", "{name: ZONE, value: \"b\"}"] {
            ensure!(text.contains(part), "{part}");
        }
    }
    Ok(())
}

/// The kubelet evicts pods when a node's disk fills, which has 20 GiB by default on EKS.
#[test]
fn disk_caches_are_requested_and_fit_a_small_node() -> Result<()> {
    for (case, all) in cases()?.iter().filter(|(name, _)| name.starts_with("production")) {
        let config: Value = yaml_serde::from_str(find(all, "ConfigMap", "skald")?.text("/data/config.yaml"))?;
        let size = config["cache"]["disk"]["size"].as_str().and_then(|size| size.strip_suffix("GB"));
        let cache_mib = size.context("a size in GB")?.parse::<u64>()? * 1024;
        for name in ["skald-querier", "skald-query-frontend"] {
            let request = "/spec/template/spec/containers/0/resources/requests/ephemeral-storage";
            let request = find(all, "Deployment", &format!("{name}-zone-a"))?.text(request).strip_suffix("Mi");
            let request_mib: u64 = request.with_context(|| format!("{case}: {name} requests no disk"))?.parse()?;
            ensure!(cache_mib < request_mib && 3 * request_mib < 16 * 1024, "{case}: {name}: {request_mib} MiB");
        }
    }
    Ok(())
}

/// It is no case of the others, because it breaks the policy `restricted`.
#[test]
fn grafana_reads_the_tenant_that_the_collector_writes() -> Result<()> {
    let on = "mode=replicated,collector.enabled=true,dataSource.enabled=true,collector.tenant=shop";
    let closed = "closed.enabled=true,closed.secret=users,closed.tlsSecret=mine,collector.tokenSecret=agent";
    let all = objects(&render_text(&["--set", on, "--set", closed])?)?;
    let file = |name, pointer| anyhow::Ok(yaml_serde::from_str::<Value>(find(&all, "ConfigMap", name)?.text(pointer))?);
    let exporter = &file("skald-collector", "/data/collector.yaml")?["exporters"]["otlp_http"];
    ensure!(exporter["endpoint"] == "https://skald-all.logs.svc:3100/otlp", "{exporter}");
    ensure!(
        exporter["headers"]["X-Scope-OrgID"] == "shop" && exporter["auth"]["authenticator"] == "bearertokenauth",
        "{exporter}"
    );
    let source = &file("skald-data-source", "/data/skald.yaml")?["datasources"][0];
    ensure!(
        source["url"] == "https://skald-gateway.logs.svc" && source["secureJsonData"]["httpHeaderValue1"] == "shop",
        "{source}"
    );
    validate(&[("collector", all)], None)
}

#[test]
fn the_collector_labels_workloads() -> Result<()> {
    let config: Value = yaml_serde::from_str(&skald_deploy_tests::read("deploy/helm/skald/files/collector.yaml")?)?;
    let operators = config["receivers"]["file_log"]["operators"].as_array().into_iter().flatten();
    let parsers = operators.filter(|operator| operator["type"] == "regex_parser");
    let pattern: String = parsers.filter_map(|operator| operator["regex"].as_str()).collect();
    let pattern = regex::Regex::new(&pattern)?;
    for (pod, expect) in [
        ("cart-api-7d9f8b6c54-x2k9p", Some("cart-api")),
        ("a-long-name-7d9fx2k9p", Some("a-long-name")),
        ("kube-proxy-x2k9p", Some("kube-proxy")),
        ("backup-29540160-x2k9p", Some("backup")),
        ("postgres-15-0", Some("postgres-15")),
        ("build-step-1234567890", None),
        ("debug-shell", None),
    ] {
        // The operator logs an error for each line that does not match.
        let found = pattern.captures(pod).map(|groups| groups.name("workload").map(|name| name.as_str()));
        ensure!(found == Some(expect), "{pod}: {found:?}");
    }
    Ok(())
}
