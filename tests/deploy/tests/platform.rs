//! The values with which a platform extends the chart: containers, labels, objects, rules, autoscalers and jobs.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::symlink,
    path::Path,
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{Labels, Object, TRIAL, find, render, selects},
    read,
};
use skald_testkit::{Cluster, Topology};

/// Each mode, the key of the block for its rulers, and their StatefulSet.
const MODES: [(&str, &str, &str); 3] = [
    ("mode=microservices", "components.ruler", "skald-ruler"),
    ("mode=replicated", "replicated", "skald-all"),
    ("mode=single", "single", "skald"),
];

/// Renders the chart with `values` as one more file.
pub(crate) fn render_with(values: &str, arguments: &[&str]) -> Result<Vec<Object>> {
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, values)?;
    render(&[arguments, &["-f", file.path().to_str().context("a path")?]].concat())
}

/// The first YAML block below a heading of the manual.
pub(crate) fn example(page: &str, heading: &str) -> Result<String> {
    let text = read(page)?;
    let block = text.split_once(&format!("# {heading}\n")).and_then(|(_, rest)| rest.split("```yaml\n").nth(1));
    Ok(block.and_then(|block| block.split_once("```")).context(heading.to_owned())?.0.to_owned())
}

/// The pod of the workload or job `name`.
fn pod(all: &[Object], name: &str) -> Result<Object> {
    let found = all.iter().filter(|object| object.name() == name).find_map(Object::pod);
    Ok(Object(found.with_context(|| format!("no pod of {name}"))?.clone()))
}

fn names(entries: &[Value]) -> Vec<&str> {
    entries.iter().filter_map(|entry| entry["name"].as_str()).collect()
}

#[test]
fn containers_and_variables_reach_only_their_pods() -> Result<()> {
    let others = [
        ("mode=microservices", "gateway", "skald-gateway"),
        ("mode=replicated", "defaults", "skald-all"),
        ("mode=microservices", "components.querier", "skald-querier"),
    ];
    let block = json!({
        "extraContainers": [{"name": "side"}], "initContainers": [{"name": "first"}],
        "extraEnv": [{"name": "A"}], "extraEnvFrom": [{"secretRef": {"name": "env"}}],
        "extraVolumes": [{"name": "more"}], "extraVolumeMounts": [{"name": "more"}],
        "podAnnotations": {"mesh": "on"}, "podLabels": {"mesh": "on"},
    });
    for (mode, key, name) in [MODES, others].concat() {
        let values = key.rsplit('.').fold(block.clone(), |inner, key| json!({key: inner}));
        let all = render_with(&values.to_string(), &["--set", mode])?;
        let pod = pod(&all, name)?;
        for (list, expected) in [
            ("containers", "side"),
            ("initContainers", "first"),
            ("containers/0/env", "A"),
            ("containers/0/volumeMounts", "more"),
            ("volumes", "more"),
        ] {
            let found = names(pod.list(&format!("/spec/{list}")));
            ensure!(found.last() == Some(&expected), "{key}: {list} are {found:?}");
        }
        ensure!(pod.text("/spec/containers/0/envFrom/0/secretRef/name") == "env", "{key}");
        ensure!(pod.text("/metadata/annotations/mesh") == "on" && pod.text("/metadata/labels/mesh") == "on", "{key}");
        let changed = all.iter().filter(|object| object.0.to_string().contains(r#""mesh""#));
        let changed = Vec::from_iter(changed.map(Object::name));
        ensure!(changed == [name], "{key} changes {changed:?}");
    }
    Ok(())
}

#[test]
fn variables_and_volumes_are_joined_with_the_defaults() -> Result<()> {
    let secret = |name: &str| json!({"secretRef": {"name": name}});
    let defaults = json!({
        "extraEnv": [{"name": "A", "value": "common"}, {"name": "B", "value": "common"}],
        "extraEnvFrom": [secret("a"), secret("b"), {"configMapRef": {"name": "b"}}, {"prefix": "P", "secretRef": {"name": "b"}}],
        "extraVolumes": [{"name": "a", "emptyDir": {}}, {"name": "b", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "a", "mountPath": "/a"}, {"name": "b", "mountPath": "/b/"}],
        "tolerations": [{"key": "common"}],
    });
    // In each list, the first entry replaces the second of the defaults.
    let own = json!({
        "extraEnv": [{"name": "B", "value": "own"}, {"name": "C", "value": "own"}],
        "extraEnvFrom": [{"secretRef": {"name": "b", "optional": true}}, secret("c")],
        "extraVolumes": [{"name": "b", "secret": {}}, {"name": "c", "secret": {}}],
        "extraVolumeMounts": [{"name": "c", "mountPath": "/b"}, {"name": "a", "mountPath": "/c"}],
        "tolerations": [{"key": "own"}],
    });
    let others = [("size=s", "sizes.s.ruler", "skald-ruler"), ("jobs.a.args={ready}", "jobs.a", "skald-a")];
    for (set, key, name) in MODES.into_iter().chain(others) {
        let mut values = key.rsplit('.').fold(own.clone(), |inner, key| json!({key: inner}));
        values["defaults"] = defaults.clone();
        let pod = pod(&render_with(&values.to_string(), &["--set", set])?, name)?;
        for (list, pointer) in [
            ("extraEnv", "/spec/containers/0/env"),
            ("extraEnvFrom", "/spec/containers/0/envFrom"),
            ("extraVolumes", "/spec/volumes"),
            ("extraVolumeMounts", "/spec/containers/0/volumeMounts"),
        ] {
            let mut expected = defaults[list].as_array().context(list)?.clone();
            let (first, rest) = own[list].as_array().and_then(|own| own.split_first()).context(list)?;
            // A later variable may refer to it.
            let replaced = std::mem::replace(&mut expected[1], first.clone());
            expected.extend_from_slice(rest);
            let found = pod.list(pointer);
            ensure!(found.ends_with(&expected) && !found.contains(&replaced), "{key}: {list} are {found:?}");
        }
        ensure!(pod.0["spec"]["tolerations"] == own["tolerations"], "{key}: other lists are joined too");
    }
    Ok(())
}

#[test]
fn a_global_registry_replaces_that_of_every_image() -> Result<()> {
    let values = "{collector: {enabled: true}, minio: {enabled: true, image: 'minio:1'}, jobs: {a: {args: [ready]}},
        redis: {enabled: true, image: 'localhost:5000/a/redis:2'}, gateway: {image: 'nginxinc/nginx:1.3'},
        global: {imageRegistry: 'mirror.example/all/', ofTheParent: {a: 1}}}";
    let tags = "image.tag=v4,collector.image=docker.io/otel/collector:5,test.image=localhost/curl:6";
    let expected = ["a/redis:2", "curl:6", "minio:1", "nginxinc/nginx:1.3", "otel/collector:5", "skald:v4"];
    for own in ["", "image.registry=own.example/logs", "image.repository=own.example/skald"] {
        let all = render_with(values, &["--set", tags, "--set", own])?;
        let images = all.iter().flat_map(Object::containers).filter_map(|container| container["image"].as_str());
        let found = BTreeSet::from_iter(images.map(|image| image.strip_prefix("mirror.example/all/")));
        ensure!(found == expected.map(Some).into(), "{own}: {found:?}");
    }
    Ok(())
}

/// A value such as `a #b` or `0123` is a string only between quotes. With a default, a variable may hold a number.
#[test]
fn variables_without_a_default_are_quoted() -> Result<()> {
    let values = "config: {a: '${A}', b: '${B:-}', c: '${C:?set it}', d: '${D:-5}'}";
    let all = render_with(values, &["--set", "existingSecret=mine,cache.redisEndpoint=redis:6379"])?;
    let text = find(&all, "ConfigMap", "skald")?.text("/data/config.yaml");
    let optional = ["S3_ACCESS_KEY", "S3_SECRET_KEY", "REDIS_PASSWORD"].map(|name| format!(": '${{{name}:-}}'"));
    for part in
        ["a: '${A}'", "b: '${B:-}'", "c: '${C:?set it}'", "d: ${D:-5}"].map(str::to_owned).iter().chain(&optional)
    {
        ensure!(text.contains(part), "no {part} in {text}");
    }
    Ok(())
}

/// Kubernetes refuses an upgrade that changes a selector or a claim template.
#[test]
fn common_labels_are_everywhere_but_in_selectors_and_claims() -> Result<()> {
    let values =
        "{collector: {enabled: true}, minio: {enabled: true}, redis: {enabled: true}, ingress: {enabled: true},
        networkPolicy: {enabled: true}, jobs: {verify: {args: [bucket, verify]}}, rules: {a: {f: {groups: []}}},
        extraObjects: [{kind: Secret, metadata: {name: own}}], allowWithoutLogin: true}";
    let production = ["-f", "deploy/helm/skald/values-production-s3.yaml"];
    // The chart also sets all keys but the first.
    let labels =
        r#"commonLabels={"team":"a","app.kubernetes.io/part-of":"b","app.kubernetes.io/name":"c","release":"d"}"#;
    let before = render_with(values, &production)?;
    let after = render_with(values, &[production, ["--set-json", labels]].concat())?;
    for (old, new) in before.iter().zip(&after) {
        let name = format!("{} {}", new.kind(), new.name());
        for fixed in ["/spec/selector", "/spec/podSelector", "/spec/volumeClaimTemplates"] {
            ensure!(old.0.pointer(fixed) == new.0.pointer(fixed), "{name}: {fixed}");
        }
        for (old, new) in [(&old.0, &new.0)].into_iter().chain(old.pod().zip(new.pod())) {
            let [old, new] = [old, new].map(|it| Object(it.clone()).labels("/metadata/labels"));
            ensure!(new.get("team").is_some_and(|team| team == "a"), "{name}: {new:?}");
            ensure!(old.is_empty() || selects(&old, &new), "{name}: {old:?} become {new:?}");
        }
    }
    Ok(())
}

#[test]
fn extra_objects_are_templates_in_any_form() -> Result<()> {
    let object = json!({"kind": "Own", "metadata": {"name": "{{ .Release.Name }}-a"}});
    let text = "{{- range list 1 2 }}\n---\nkind: Own\nmetadata: {name: n{{ . }}}\n{{- end }}";
    for (objects, expected) in [
        (json!([object]), &["skald-a"][..]),
        (json!({"key": object}), &["skald-a"]),
        (json!([text]), &["n1", "n2"]),
        (json!([text.replace("---", "--- # next")]), &["n1", "n2"]),
        (json!([text.replace('\n', "\r\n")]), &["n1", "n2"]),
    ] {
        let all = render_with(&json!({"extraObjects": objects}).to_string(), &[])?;
        let found = Vec::from_iter(all.iter().filter(|object| object.kind() == "Own").map(Object::name));
        ensure!(found == expected, "{objects}: {found:?}");
    }
    Ok(())
}

#[test]
fn the_gateway_can_have_an_internal_load_balancer() -> Result<()> {
    let values = example("docs/production-s3.md", "Sidecars, labels and other objects")?;
    let all = render_with(&values, &["--set", "gateway.service.labels.exposed=inside"])?;
    let service = find(&all, "Service", "skald-gateway")?;
    ensure!(service.labels("/metadata/annotations").into_values().eq(["internal"]), "{service:?}");
    ensure!(service.text("/metadata/labels/exposed") == "inside", "{service:?}");
    Ok(())
}

/// Writes a volume as the kubelet does: each file is a link into `..data`, which is a link to the current version.
fn mount(folder: &Path, files: &Labels) -> Result<()> {
    fs::create_dir_all(folder.join("..1"))?;
    symlink("..1", folder.join("..data"))?;
    for (name, text) in files {
        fs::write(folder.join("..1").join(name), text)?;
        symlink(Path::new("..data").join(name), folder.join(name))?;
    }
    Ok(())
}

/// The files of each folder below a ruler's `rules_directory`.
fn rule_folders(all: &[Object], ruler: &Object) -> Result<BTreeMap<String, Labels>> {
    let mut arguments = ruler.list("/spec/containers/0/args").iter().filter_map(Value::as_str);
    let directory = arguments.find_map(|it| it.strip_prefix("-ruler.rules_directory=")).context("no directory")?;
    let mut folders = BTreeMap::<String, Labels>::new();
    for mount in ruler.list("/spec/containers/0/volumeMounts") {
        let Some(folder) = mount["mountPath"].as_str().and_then(|path| path.strip_prefix(directory)) else { continue };
        let volume = ruler.list("/spec/volumes").iter().find(|volume| volume["name"] == mount["name"]);
        for source in Object(volume.context("no volume")?.clone()).list("/projected/sources") {
            let map = find(all, "ConfigMap", source["configMap"]["name"].as_str().context("no name")?)?;
            folders.entry(folder.trim_start_matches('/').to_owned()).or_default().extend(map.labels("/data"));
        }
    }
    Ok(folders)
}

#[tokio::test(flavor = "multi_thread")]
async fn rulers_load_the_mounted_rules() -> Result<()> {
    let values = example("docs/rules.md", "With the Helm chart")?;
    let file = |group: &str| json!({"groups": [{"name": group, "rules": [{"alert": "A", "expr": "vector(1)"}]}]});
    let own =
        json!({"kind": "ConfigMap", "metadata": {"name": "checkout-rules"}, "data": {"own": file("own").to_string()}});
    // The second tenant's name differs only in case, which names in Kubernetes cannot express.
    let more = format!("rules.Shop.f={}", file("other"));
    let mut of_modes = Vec::new();
    for (mode, _, name) in MODES {
        let mut all = render_with(&values, &["--set", mode, "--set-json", &more])?;
        all.push(Object(own.clone()));
        of_modes.push(rule_folders(&all, &pod(&all, name)?).context(mode)?);
    }
    of_modes.dedup();
    ensure!(of_modes.len() == 1, "{of_modes:#?}");

    let directory = tempfile::tempdir()?;
    of_modes[0].iter().try_for_each(|(tenant, files)| mount(&directory.path().join(tenant), files))?;
    let topology = Topology::single_process().with("ruler.rules_directory", &directory.path().to_string_lossy());
    let cluster = Cluster::start(topology).await?;
    for (tenant, expected) in [
        ("shop", json!([["errors.yaml", "errors", "{{ $labels.app }} logs errors"], ["own", "own", null]])),
        ("Shop", json!([["f", "other", null]])),
    ] {
        let (status, text) = cluster.client(tenant)?.get("/loki/api/v1/rules", &[]).await?;
        ensure!(status == 200, "{tenant}: {status} {text}");
        let files: BTreeMap<String, Value> = yaml_serde::from_str(&text)?;
        let found =
            files.iter().map(|(file, it)| json!([file, it[0]["name"], it[0]["rules"][0]["annotations"]["summary"]]));
        ensure!(Value::from_iter(found) == expected, "{tenant}: {text}");
    }
    Ok(())
}

#[test]
fn autoscalers_take_metrics_and_behavior() -> Result<()> {
    let cpu = json!({"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}}});
    let queue = json!({"type": "External"});
    let slowly = json!({"stabilizationWindowSeconds": 600});
    for (mut autoscaling, metrics, behavior) in [
        (json!({"customMetrics": [queue]}), json!([cpu, queue]), json!(null)),
        (json!({"customMetrics": [queue], "targetCPU": 0}), json!([queue]), json!(null)),
        (json!({"behavior": {"scaleDown": slowly}}), json!([cpu]), json!({"scaleDown": slowly})),
        (json!({"behavior": {"enabled": true, "scaleUp": slowly}}), json!([cpu]), json!({"scaleUp": slowly})),
        (json!({"behavior": {"enabled": false, "scaleUp": slowly}}), json!([cpu]), json!(null)),
    ] {
        autoscaling["enabled"] = true.into();
        let block = json!({"autoscaling": autoscaling});
        let all = render_with(&json!({"gateway": block, "components": {"querier": block}}).to_string(), &[])?;
        for name in ["skald-querier", "skald-gateway"] {
            let spec = &find(&all, "HorizontalPodAutoscaler", name)?.0["spec"];
            ensure!(spec["metrics"] == metrics && spec["behavior"] == behavior, "{name}, {autoscaling}: {spec}");
        }
    }
    Ok(())
}

#[test]
fn keda_alone_owns_the_replicas() -> Result<()> {
    let values = example("docs/production-s3.md", "Scale queriers by the queue")?;
    for (size, zone) in [("size=small", "a"), ("size=medium", "b"), ("size=xlarge", "c")] {
        let all = render_with(&values, &["-f", "deploy/helm/skald/values-production-s3.yaml", "--set", size])?;
        let scaler = find(&all, "ScaledObject", &format!("skald-querier-zone-{zone}"))?;
        let query =
            r#"sum(max_over_time(loki_query_scheduler_inflight_requests{namespace="logs", quantile="0.75"}[2m]))"#;
        ensure!(scaler.text("/spec/triggers/0/metadata/query") == query, "{scaler:?}");
        let target = find(&all, "Deployment", scaler.text("/spec/scaleTargetRef/name"))?;
        ensure!(target.0.pointer("/spec/replicas").is_none(), "{size}: an upgrade resets the replicas");
        ensure!(find(&all, "HorizontalPodAutoscaler", target.name()).is_err(), "{size}: two autoscalers");
        find(&all, "PodDisruptionBudget", "skald-querier")?;
        for scaler in all.iter().filter(|object| object.kind() == "ScaledObject") {
            find(&all, "Deployment", scaler.text("/spec/scaleTargetRef/name")).context(size)?;
        }
    }
    Ok(())
}

/// In the upgrade that adds a ScaledObject, KEDA's webhook still sees the chart's autoscaler.
#[test]
fn keda_may_take_over_from_the_charts_autoscalers() -> Result<()> {
    let all = render(&["-f", "deploy/helm/skald/values-production-s3.yaml", "--set", "size=medium"])?;
    let annotations = find(&all, "HorizontalPodAutoscaler", "skald-querier-zone-a")?.labels("/metadata/annotations");
    ensure!(annotations.get("validations.keda.sh/hpa-ownership").is_some_and(|it| it == "false"), "{annotations:?}");
    Ok(())
}

#[test]
fn only_pods_with_scratch_volumes_may_be_evicted() -> Result<()> {
    let key = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";
    let own = "components.querier.extraVolumes[0].name=more,components.querier.extraVolumes[0].emptyDir.medium=Memory";
    let all = render(&["--set", own, "--set", "components.ingester.volume.size="])?;
    for (name, expected) in [
        ("skald-distributor", Some("data,tmp")),
        ("skald-querier", Some("data,tmp,more")),
        ("skald-gateway", Some("tmp")),
        ("skald-ruler", None),
        ("skald-ingester", None),
    ] {
        let annotations = pod(&all, name)?.labels("/metadata/annotations");
        ensure!(annotations.get(key).map(String::as_str) == expected, "{name}: {annotations:?}");
    }
    Ok(())
}

#[test]
fn roles_can_run_their_own_programs() -> Result<()> {
    for (programs, name, command, target) in [
        (false, "skald-query-frontend", "", Some("query-frontend")),
        (true, "skald-query-frontend", "/usr/bin/skald-query-frontend", None),
        (true, "skald-ingester", "/usr/bin/skald-ingester", None),
        (true, "skald-all", "", Some("all")),
    ] {
        let pod = pod(&render(&["--set", &format!("mode=growing,image.rolePrograms={programs}")])?, name)?;
        let found = pod.list("/spec/containers/0/args").iter().find_map(|it| it.as_str()?.strip_prefix("-target="));
        ensure!(
            pod.text("/spec/containers/0/command/0") == command && found == target,
            "{name}, {programs}: {found:?}"
        );
    }
    Ok(())
}

#[test]
fn jobs_have_their_arguments_and_schedule() -> Result<()> {
    let values = example("docs/backup-and-repair.md", "On Kubernetes")?;
    let all = render_with(
        &values,
        &["--set", "jobs.prune.args={backup,prune,--keep-last,7},jobs.compact.args={bucket,compact}"],
    )?;
    let config = "--config.file=/etc/skald/config.yaml --config.expand-env";
    for (name, arguments, schedule) in [
        ("skald-verify", format!("bucket verify {config}"), None),
        ("skald-dismiss", format!("bucket dismiss --apply {config}"), None),
        ("skald-backup", format!("backup create --repo-config /etc/backup/repo.yaml {config}"), Some("0 3 * * *")),
        ("skald-prune", "backup prune --keep-last 7".to_owned(), None),
        ("skald-compact", "bucket compact".to_owned(), None),
    ] {
        let job = find(&all, "CronJob", name)?;
        let container = &job.containers()[0];
        let is_right = container["args"] == Value::from_iter(arguments.split(' '));
        ensure!(is_right && container["command"] == json!(["/usr/bin/skaldctl"]), "{container}");
        let found = (job.0["spec"]["suspend"] == false).then(|| job.text("/spec/schedule"));
        ensure!(found == schedule, "{name}: {found:?}");
    }
    Ok(())
}

#[test]
fn neither_a_hanging_run_nor_an_eviction_ends_a_schedule() -> Result<()> {
    let values = "jobs: {manual: {args: [ready]}, daily: {args: [ready], schedule: '@daily'},
        long: {args: [ready], schedule: '@daily', activeDeadlineSeconds: 2592000},
        endless: {args: [ready], schedule: '@daily', activeDeadlineSeconds: 0}}";
    let all = render_with(values, &[])?;
    let evicted = json!([{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]);
    for (name, days) in [("manual", None), ("daily", Some(7)), ("long", Some(30)), ("endless", None)] {
        let spec = &find(&all, "CronJob", &format!("skald-{name}"))?.0["spec"]["jobTemplate"]["spec"];
        ensure!(spec["activeDeadlineSeconds"] == json!(days.map(|days| days * 86_400)), "{name}: {spec}");
        ensure!(spec["backoffLimit"] == 0 && spec["podFailurePolicy"]["rules"] == evicted, "{name}: {spec}");
    }
    Ok(())
}

#[test]
fn jobs_have_the_servers_access_but_are_no_servers() -> Result<()> {
    let values = "{jobs: {a: {args: [bucket, verify], extraVolumes: [{name: own}], extraVolumeMounts: [{name: own}]}},
        serviceAccount: {name: account}, closed: {enabled: true, secret: users, tlsSecret: tls},
        defaults: {extraEnv: [{name: A}], extraEnvFrom: [{secretRef: {name: env}}], extraContainers: [{name: side}],
            extraVolumes: [{name: ca}], extraVolumeMounts: [{name: ca}]}}";
    for (arguments, server, claim) in [
        (["-f", "deploy/helm/skald/values-production-s3.yaml"], "skald-compactor-zone-a", None),
        (["-f", TRIAL], "skald-compactor", Some("skald-store")),
        (["--set", "mode=replicated"], "skald-all", None),
        (["--set", "mode=single,storage.backend=filesystem"], "skald", Some("data-skald-0")),
    ] {
        let all = render_with(values, &arguments)?;
        let (job, server) = (pod(&all, "skald-a")?, pod(&all, server)?);
        ensure!(names(job.list("/spec/containers")) == ["skaldctl"], "{arguments:?}: a sidecar never ends");
        ensure!(job.text("/spec/serviceAccountName") == "account", "{arguments:?}");
        for list in ["volumes", "containers/0/volumeMounts", "containers/0/env", "containers/0/envFrom"] {
            let pointer = format!("/spec/{list}");
            let missing = server.list(&pointer).iter().filter(|entry| !job.list(&pointer).contains(entry));
            let for_servers = ["ZONE", "SKALD_KUBERNETES_DIR", "skald-kubernetes"];
            let missing =
                Vec::from_iter(missing.filter(|entry| !for_servers.iter().any(|name| entry["name"] == *name)));
            ensure!(missing.is_empty(), "{arguments:?}: the job lacks {missing:?}");
        }
        let volumes = job.list("/spec/volumes");
        ensure!(names(volumes).ends_with(&["ca", "own"]), "{arguments:?}: {volumes:?}");
        let found = volumes.iter().find_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str());
        let node = job.text("/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution/0/topologyKey");
        ensure!(found == claim && node.is_empty() == claim.is_none(), "{arguments:?}: {found:?} on {node:?}");
        let labels = job.labels("/metadata/labels");
        for object in all.iter().filter(|object| object.kind() != "ServiceMonitor") {
            let selector = if object.kind() == "Service" { "/spec/selector" } else { "/spec/selector/matchLabels" };
            ensure!(!selects(&object.labels(selector), &labels), "{} {} selects the job", object.kind(), object.name());
        }
    }
    Ok(())
}

#[test]
fn lines_link_to_their_traces() -> Result<()> {
    let fields = |values: &str| {
        let all = render(&["--set", "dataSource.enabled=true", "--set", values])?;
        let file: Value = yaml_serde::from_str(find(&all, "ConfigMap", "skald-data-source")?.text("/data/skald.yaml"))?;
        anyhow::Ok(Object(file).list("/datasources/0/jsonData/derivedFields").to_vec())
    };
    ensure!(fields("dataSource.tempoUid=")?.is_empty(), "links to nowhere");
    for (values, uid) in [("authEnabled=false", "tempo"), ("dataSource.tempoUid=traces", "traces")] {
        let links = Vec::from_iter(fields(values)?.into_iter().map(|it| json!([it["datasourceUid"], it["url"]])));
        ensure!(links == vec![json!([uid, "$${__value.raw}"]); 2], "{values}: {links:?}");
    }
    let fields = fields("")?;
    ensure!(fields[0]["matcherType"] == "label" && fields[0]["matcherRegex"] == "^trace_id$$", "{fields:?}");
    let pattern = regex::Regex::new(fields[1]["matcherRegex"].as_str().context("no pattern")?)?;
    let id = "4bf92f3577b34da6a3ce929d0e0e4736";
    for (line, is_linked) in
        [("traceID=… a=b", true), (r#"{"trace_id": "…"}"#, true), ("TraceId: …", true), ("span_id=…", false)]
    {
        let line = line.replace('…', id);
        let found = pattern.captures(&line).and_then(|groups| groups.get(1)).map(|group| group.as_str());
        ensure!(found == is_linked.then_some(id), "{line}: {found:?}");
    }
    Ok(())
}
