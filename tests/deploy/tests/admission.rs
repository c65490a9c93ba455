//! The chart's pods are admitted under the Kubernetes Pod Security Standard `restricted` and OpenShift's
//! `restricted-v2` constraints.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_deploy_tests::chart::{CASES, Object, cases, render, render_text};

/// Volume types allowed by both `restricted` and OpenShift.
const VOLUMES: [&str; 8] =
    ["configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "persistentVolumeClaim", "projected", "secret"];

/// Keys that make a pod share a namespace with its node.
const SHARED: [&str; 3] = ["hostNetwork", "hostPID", "hostIPC"];

/// Security context settings that `restricted` constrains and the chart does not need.
const UNUSED: [&str; 6] = ["privileged", "procMount", "seLinuxOptions", "sysctls", "windowsOptions", "appArmorProfile"];

/// Returns the pod spec of a workload, a job or a pod.
fn pod(object: &Object) -> Option<&Value> {
    object.pod()?.get("spec")
}

/// Checks a pod against the standard: <https://kubernetes.io/docs/concepts/security/pod-security-standards/>.
fn is_restricted(pod: &Value) -> Result<()> {
    let all = |list: &str| pod[list].as_array().cloned().unwrap_or_default();
    ensure!(SHARED.iter().all(|key| pod.get(key).is_none()), "it shares something with its node");
    for volume in all("volumes") {
        let kind = volume.as_object().context("a volume")?.keys().find(|key| *key != "name").context("its kind")?;
        ensure!(VOLUMES.contains(&kind.as_str()), "a volume is a {kind}");
    }
    let context = &pod["securityContext"];
    ensure!(context["runAsNonRoot"] == true && context["runAsUser"] != 0, "it may run as root");
    ensure!(context["seccompProfile"]["type"] == "RuntimeDefault", "it may call anything of the kernel");
    for container in [all("initContainers"), all("containers")].concat() {
        let own = &container["securityContext"];
        ensure!(own["allowPrivilegeEscalation"] == false, "a container may become more");
        ensure!(own["capabilities"]["drop"] == serde_json::json!(["ALL"]), "a container keeps capabilities");
        ensure!(own["capabilities"].get("add").is_none(), "a container gets capabilities");
        ensure!([context, own].iter().all(|c| UNUSED.iter().all(|key| c.get(key).is_none())), "a context has too much");
        ensure!(own.get("runAsUser").is_none() && own.get("runAsNonRoot").is_none(), "a container goes its own way");
        let ports = container["ports"].as_array().cloned().unwrap_or_default();
        ensure!(ports.iter().all(|port| port.get("hostPort").is_none()), "a port is one of its node");
    }
    Ok(())
}

#[test]
fn the_policy_restricted_lets_every_pod_in() -> Result<()> {
    for (case, objects) in cases()? {
        for object in objects {
            let Some(pod) = pod(object) else { continue };
            is_restricted(pod).with_context(|| format!("{case}: {}", object.name()))?;
        }
    }
    Ok(())
}

/// OpenShift assigns each namespace a range of user IDs and a volume group, and rejects pods that request others.
#[test]
fn openshift_chooses_the_ids_of_every_pod() -> Result<()> {
    for (case, arguments) in CASES {
        for switch in [["--set", "openshift.enabled=true"], ["--api-versions", "security.openshift.io/v1"]] {
            let all = render(&[arguments, &switch].concat()).with_context(|| format!("{case}, {switch:?}"))?;
            let pods: Vec<_> = all.iter().filter_map(|object| Some((object.name(), pod(object)?))).collect();
            ensure!(!pods.is_empty(), "{case}: no pods");
            for (name, pod) in pods {
                is_restricted(pod).with_context(|| format!("{case}, {switch:?}: {name}"))?;
                let ids = ["runAsUser", "runAsGroup", "fsGroup", "supplementalGroups"];
                let named: Vec<_> = ids.iter().filter(|id| pod["securityContext"].get(**id).is_some()).collect();
                ensure!(named.is_empty(), "{case}, {switch:?}: {name} names {named:?}");
            }
        }
    }
    Ok(())
}

/// All written paths are on volumes owned by the pod's group, so any user ID can write to them.
#[test]
fn written_paths_are_on_volumes() -> Result<()> {
    for (case, objects) in cases()? {
        for object in objects.iter().filter(|object| object.is_workload()) {
            for container in object.containers() {
                let mounts = container["volumeMounts"].as_array().context("mounts")?;
                let writable = |path: &str| mounts.iter().any(|m| m["mountPath"] == path && m["readOnly"] != true);
                let needed: &[&str] = match container["name"].as_str().unwrap_or_default() {
                    "skald" => &["/var/lib/skald", "/tmp"],
                    "nginx" => &["/tmp"],
                    "minio" => &["/data", "/tmp"],
                    "redis" => &["/data"],
                    other => anyhow::bail!("{other}: where does it write?"),
                };
                ensure!(needed.iter().all(|path| writable(path)), "{case}: {} cannot write", object.name());
            }
        }
    }
    Ok(())
}

/// Any key of the security context can be removed or set, for example to satisfy a custom policy.
#[test]
fn the_context_of_pods_is_a_value() -> Result<()> {
    let all = render(&["--set", "podSecurityContext.runAsUser=null,podSecurityContext.fsGroup=2000"])?;
    for context in all.iter().filter_map(pod).map(|pod| &pod["securityContext"]) {
        ensure!(context.get("runAsUser").is_none() && context["fsGroup"] == 2000, "{context}");
        ensure!(context["runAsGroup"] == 10001 && context["runAsNonRoot"] == true, "{context}");
    }
    Ok(())
}

/// `helm upgrade --reuse-values` renders with the previous chart's values, which lack these keys.
#[test]
fn values_of_an_older_chart_make_the_same_pods() -> Result<()> {
    let absent = [
        "openshift podSecurityContext closed commonLabels extraObjects rules ruleConfigMaps jobs image.rolePrograms",
        "defaults.extraEnvFrom defaults.extraContainers defaults.initContainers dataSource.tempoUid gateway.service",
        "defaults.autoscaling.customMetrics defaults.autoscaling.behavior defaults.autoscaling.external",
        "gateway.podAnnotations gateway.podLabels gateway.extraEnv gateway.extraEnvFrom gateway.extraContainers",
        "gateway.initContainers gateway.extraVolumes gateway.extraVolumeMounts",
    ];
    let absent = absent.join(" ").replace(' ', "=null,") + "=null";
    let on = "dataSource.enabled=true,components.querier.autoscaling.enabled=true";
    let now = render_text(&["--set", on])?;
    let older = render_text(&["--set", on, "--set", &absent])?;
    ensure!(now == older, "other objects");
    Ok(())
}
