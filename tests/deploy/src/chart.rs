//! Renders the Helm chart for each test case of values, and provides accessors for the resulting objects.

use std::{
    collections::BTreeMap,
    env,
    fs::{self, File},
    sync::OnceLock,
};

use anyhow::{Context, Result};
use serde::Deserialize;
use serde_json::Value;

use crate::tools;

/// Path of the chart.
pub const CHART: &str = "deploy/helm/skald";

/// Values with every source of lines.
pub const SOURCES: &str = "tests/deploy/values-sources.yaml";

/// Values of the trial on a shared volume.
pub const TRIAL: &str = "deploy/helm/skald/values-trial.yaml";

/// A test case: its name and its helm arguments.
pub type Case = (&'static str, &'static [&'static str]);

/// A case's name, and the objects that it renders to.
pub type Rendered = (&'static str, Vec<Object>);

/// The test cases: every values file, every mode, and every switch on and off.
pub const CASES: [Case; 22] = [
    ("defaults", &[]),
    ("trial", &["-f", TRIAL]),
    ("trial, on SeaweedFS", &["-f", TRIAL, "-f", "deploy/helm/skald/values-seaweedfs.yaml"]),
    ("minikube", &["-f", "deploy/helm/skald/values-minikube.yaml"]),
    ("production, small", &["-f", "deploy/helm/skald/values-production-s3.yaml"]),
    ("production, medium", &["-f", "deploy/helm/skald/values-production-s3.yaml", "--set", "size=medium"]),
    ("production, large", &["-f", "deploy/helm/skald/values-production-s3.yaml", "--set", "size=large"]),
    ("production, xlarge", &["-f", "deploy/helm/skald/values-production-s3.yaml", "--set", "size=xlarge"]),
    ("on Google's store", &["--set", "storage.backend=gcs,config.storage_config.gcs.bucket_name=logs"]),
    ("on Azure's store", &["--set", "storage.backend=azure,config.storage_config.azure.account_name=logs"]),
    ("single, on a volume", &["--set", "mode=single,storage.backend=filesystem,authEnabled=false"]),
    (
        "single, on S3, without a gateway",
        &[
            "--set",
            "mode=single,gateway.enabled=false,ingress.enabled=true,allowWithoutLogin=true,monitoring.rules.enabled=true",
            "--set",
            "storage.s3.accessKeyId=id,storage.s3.secretAccessKey=secret,storage.s3.endpoint=http://ceph:7480",
        ],
    ),
    (
        "every switch on",
        &[
            "--set",
            "ingress.enabled=true,ingress.className=nginx,ingress.tls[0].secretName=tls,ingress.tls[0].hosts={a.example}",
            "--set",
            "monitoring.serviceMonitor.enabled=true,monitoring.rules.enabled=true,monitoring.dashboard.enabled=true",
            "--set",
            "redis.enabled=true,minio.enabled=true,cache.redisPassword=a b,image.registry=r.example,image.pullSecrets={r}",
            "--set",
            "gateway.basicAuthSecret=users,gateway.autoscaling.enabled=true,components.querier.autoscaling.enabled=true",
            "--set",
            "components.querier.extraArgs={-server.log_level=debug},components.querier.priorityClassName=high",
            "--set-json",
            r#"components.querier.extraEnv=[{"name":"OTEL_EXPORTER_OTLP_ENDPOINT","value":"http://otel:4317"}]"#,
            "--set-json",
            r#"components.ingester.zones=[{"name":"a"},{"name":"b","nodeSelector":{"zone":"b"}},{"name":"c"}]"#,
            "--set-json",
            r#"overrides={"team-a":{"ingestion_rate_mb":20}},defaultLimits={"ingestion_rate_mb":8}"#,
            "--set-json",
            r#"rules={"Team_A":{"a.yaml":"groups: []"}},jobs.verify.args=["bucket","verify"],commonLabels={"team":"a"}"#,
            "--set-json",
            r#"jobs.nightly={"args":["bucket","verify"],"schedule":"@daily"}"#,
            "--set-json",
            r#"components.querier.autoscaling.behavior={"enabled":true,"scaleDown":{"stabilizationWindowSeconds":600}}"#,
            "--set-json",
            r#"config={"limits_config":{"max_query_series":1000},"querier":{"max_concurrent":8}}"#,
        ],
    ),
    (
        "every switch off",
        &[
            "--set",
            "gateway.enabled=false,serviceAccount.create=false,existingSecret=mine,replicationFactor=1",
            "--set",
            "components.ingester.replicas=1,components.queryScheduler.replicas=1,authEnabled=false",
            "--set-json",
            "defaults.topologySpread=[]",
        ],
    ),
    (
        "closed, by cert-manager",
        &[
            "--set",
            "closed.enabled=true,closed.secret=users,closed.issuerRef.name=ca,closed.issuerRef.kind=Issuer",
            "--set",
            "ingress.enabled=true,monitoring.serviceMonitor.enabled=true",
        ],
    ),
    ("closing", &["--set", "closed.enabled=true,closed.secret=users,closed.tlsSecret=mine,closed.transition=accept"]),
    ("single, closed", &["--set", "mode=single,closed.enabled=true,closed.secret=users,closed.tlsSecret=mine"]),
    (
        "replicated",
        &["-f", SOURCES, "--set", "mode=replicated,dataSource.enabled=true,monitoring.serviceMonitor.enabled=true"],
    ),
    ("growing", &["-f", SOURCES, "--set", "mode=growing"]),
    ("every source", &["-f", SOURCES]),
    (
        "single, every source",
        &["-f", SOURCES, "--set", "mode=single,gateway.basicAuthSecret=users,config.server.otlp_listen_port=4317"],
    ),
    (
        "long names",
        &[
            "--set",
            "fullnameOverride=a-name-that-is-longer-than-names-may-ever-become,replicationFactor=1",
            "--set",
            "components.ingester.zones[0].name=us-east-1a",
        ],
    ),
];

/// A rendered Kubernetes object.
#[derive(Clone, Debug)]
pub struct Object(pub Value);

/// Labels, or a label selector.
pub type Labels = BTreeMap<String, String>;

impl Object {
    /// The object's kind.
    pub fn kind(&self) -> &str {
        self.text("/kind")
    }

    /// The object's name.
    pub fn name(&self) -> &str {
        self.text("/metadata/name")
    }

    /// The string at `pointer`, or an empty string.
    pub fn text(&self, pointer: &str) -> &str {
        self.0.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
    }

    /// The entries of the list at `pointer`.
    pub fn list(&self, pointer: &str) -> &[Value] {
        self.0.pointer(pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    /// The labels at `pointer`.
    pub fn labels(&self, pointer: &str) -> Labels {
        let map = self.0.pointer(pointer).and_then(Value::as_object);
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        map.into_iter().flatten().map(|(key, value)| (key.clone(), text(value))).collect()
    }

    /// Returns whether the object is a Deployment or a StatefulSet.
    pub fn is_workload(&self) -> bool {
        matches!(self.kind(), "Deployment" | "StatefulSet")
    }

    /// The labels of a workload's pods.
    pub fn pod_labels(&self) -> Labels {
        self.labels("/spec/template/metadata/labels")
    }

    /// The `metadata` and `spec` of the pods that the object describes, if any.
    pub fn pod(&self) -> Option<&Value> {
        match self.kind() {
            "Pod" => Some(&self.0),
            "CronJob" => self.0.pointer("/spec/jobTemplate/spec/template"),
            _ => self.0.pointer("/spec/template"),
        }
    }

    /// The containers of those pods.
    pub fn containers(&self) -> &[Value] {
        self.pod().and_then(|pod| pod["spec"]["containers"].as_array()).map_or(&[], Vec::as_slice)
    }
}

/// Returns the object of `kind` that is called `name`.
///
/// # Errors
/// If there is none.
pub fn find<'a>(all: &'a [Object], kind: &str, name: &str) -> Result<&'a Object> {
    all.iter().find(|o| o.kind() == kind && o.name() == name).with_context(|| format!("no {kind} {name}"))
}

/// Returns whether `selector` matches `labels`. An empty selector matches nothing.
pub fn selects(selector: &Labels, labels: &Labels) -> bool {
    !selector.is_empty() && selector.iter().all(|(key, value)| labels.get(key) == Some(value))
}

/// Every case, rendered once per test run.
///
/// # Errors
/// If helm rejects a case. The error names the case.
pub fn cases() -> Result<&'static [Rendered]> {
    static RENDERED: OnceLock<Result<Vec<Rendered>, String>> = OnceLock::new();
    let rendered = RENDERED.get_or_init(|| parse_cases().map_err(|error| format!("{error:#}")));
    rendered.as_deref().map_err(|error| anyhow::anyhow!("{error}"))
}

fn parse_cases() -> Result<Vec<Rendered>> {
    let texts = match env::var("NEXTEST_RUN_ID") {
        Ok(run) => render_cases_once(&run)?,
        Err(_) => render_cases()?,
    };
    CASES.into_iter().zip(texts).map(|((name, _), text)| Ok((name, objects(&text).context(name)?))).collect()
}

/// Shares helm's output through a file, because nextest gives each test of a `run` its own process.
fn render_cases_once(run: &str) -> Result<Vec<String>> {
    let path = tools::folder()?.with_file_name("rendered.json");
    let lock = File::create(path.with_extension("lock"))?;
    lock.lock()?;
    let saved = fs::read(&path).unwrap_or_default();
    if let Ok((saved_run, texts)) = serde_json::from_slice::<(String, _)>(&saved)
        && saved_run == run
    {
        return Ok(texts);
    }
    let texts = render_cases()?;
    fs::write(&path, serde_json::to_vec(&(run, &texts))?)?;
    Ok(texts)
}

fn render_cases() -> Result<Vec<String>> {
    CASES.into_iter().map(|(name, arguments)| render_text(arguments).context(name)).collect()
}

/// Renders the chart for the release `skald` in the namespace `logs`.
///
/// # Errors
/// If helm rejects the values or prints invalid YAML.
pub fn render(arguments: &[&str]) -> Result<Vec<Object>> {
    objects(&render_text(arguments)?)
}

/// Like [`render`], but returns helm's raw output.
///
/// # Errors
/// If helm rejects the values.
pub fn render_text(arguments: &[&str]) -> Result<String> {
    let mut all = vec!["template", "skald", CHART, "--namespace", "logs"];
    all.extend(arguments);
    tools::helm(&all)
}

/// Parses multi-document YAML into objects.
///
/// # Errors
/// If the text is not valid YAML.
pub fn objects(text: &str) -> Result<Vec<Object>> {
    let documents = yaml_serde::Deserializer::from_str(text).map(Value::deserialize);
    let documents: Vec<Value> = documents.collect::<Result<_, _>>().context("YAML")?;
    Ok(documents.into_iter().filter(|document| !document.is_null()).map(Object).collect())
}
