//! The rendered objects are consistent with each other.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_deploy_tests::chart::{Labels, Object, cases, render, selects};

/// Runs `check` on every case, naming the case and the object in errors.
fn every_case(check: impl Fn(&[Object]) -> Result<()>) -> Result<()> {
    cases()?.iter().try_for_each(|(name, rendered)| check(rendered).context(*name))
}

fn workloads(all: &[Object]) -> impl Iterator<Item = &Object> {
    all.iter().filter(|object| object.is_workload())
}

fn of_kind<'a>(all: &'a [Object], kind: &'a str) -> impl Iterator<Item = &'a Object> {
    all.iter().filter(move |object| object.kind() == kind)
}

fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

fn entries<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    value.pointer(pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Names of a container's ports.
fn ports(container: &Value) -> BTreeSet<&str> {
    entries(container, "/ports").iter().map(|port| text(port, "/name")).collect()
}

#[test]
fn names_are_unique_and_short_enough() -> Result<()> {
    every_case(|all| {
        let mut seen = BTreeSet::new();
        for object in all {
            // Pod labels append a number or a hash to the name of a StatefulSet.
            let longest = if object.kind() == "StatefulSet" { 52 } else { 63 };
            ensure!(object.name().len() <= longest, "{} {} is too long", object.kind(), object.name());
            ensure!(seen.insert((object.kind(), object.name())), "{} {} twice", object.kind(), object.name());
        }
        Ok(())
    })
}

#[test]
fn each_pod_belongs_to_one_workload() -> Result<()> {
    every_case(|all| {
        for one in workloads(all) {
            let selector = one.labels("/spec/selector/matchLabels");
            let chosen: Vec<_> = workloads(all).filter(|other| selects(&selector, &other.pod_labels())).collect();
            let names: Vec<_> = chosen.iter().map(|object| object.name()).collect();
            ensure!(names == [one.name()], "{} selects the pods of {names:?}", one.name());
        }
        Ok(())
    })
}

#[test]
fn services_reach_ports_that_are_open() -> Result<()> {
    every_case(|all| {
        for service in of_kind(all, "Service") {
            let selector = service.labels("/spec/selector");
            let chosen: Vec<_> = workloads(all).filter(|w| selects(&selector, &w.pod_labels())).collect();
            ensure!(!chosen.is_empty(), "{} selects nobody", service.name());
            let component = |w: &Object| w.pod_labels().get("app.kubernetes.io/component").cloned();
            let components: BTreeSet<_> = chosen.iter().map(|w| component(w)).collect();
            let gossip = service.name().ends_with("-gossip");
            ensure!(gossip || components.len() == 1, "{} selects {components:?}", service.name());
            for (port, workload) in service.list("/spec/ports").iter().flat_map(|p| chosen.iter().map(move |w| (p, w)))
            {
                let open: BTreeSet<_> = workload.containers().iter().flat_map(ports).collect();
                let target = text(port, "/targetPort");
                ensure!(open.contains(target), "{}: {} does not open {target}", service.name(), workload.name());
            }
        }
        // All Skald processes of a cluster take part in gossip.
        if let Some(gossip) = of_kind(all, "Service").find(|service| service.name().ends_with("-gossip")) {
            let selector = gossip.labels("/spec/selector");
            let members = workloads(all).filter(|w| selects(&selector, &w.pod_labels())).count();
            let skalds = workloads(all).filter(|w| w.containers().iter().any(|c| text(c, "/name") == "skald")).count();
            ensure!(members == skalds, "{members} of {skalds} workloads gossip");
        }
        Ok(())
    })
}

#[test]
fn stateful_sets_have_their_headless_service() -> Result<()> {
    every_case(|all| {
        for set in of_kind(all, "StatefulSet") {
            let name = set.text("/spec/serviceName");
            let service = of_kind(all, "Service").find(|s| s.name() == name).with_context(|| format!("no {name}"))?;
            // The development store has a single pod, so its Service need not be headless.
            let one = set.0.pointer("/spec/replicas") == Some(&1.into());
            ensure!(one || service.text("/spec/clusterIP") == "None", "{name} is not headless");
            ensure!(selects(&service.labels("/spec/selector"), &set.pod_labels()), "{name} selects others");
        }
        Ok(())
    })
}

#[test]
fn probes_use_open_ports() -> Result<()> {
    every_case(|all| {
        for workload in workloads(all) {
            for container in workload.containers() {
                for probe in ["readinessProbe", "livenessProbe", "startupProbe"] {
                    let Some(probe_of) = container.get(probe) else {
                        ensure!(probe == "startupProbe", "{} has no {probe}", workload.name());
                        continue;
                    };
                    let port = [text(probe_of, "/httpGet/port"), text(probe_of, "/tcpSocket/port")].concat();
                    ensure!(ports(container).contains(&*port), "{}: {probe} asks {port:?}", workload.name());
                }
            }
        }
        Ok(())
    })
}

#[test]
fn pods_run_with_least_privilege() -> Result<()> {
    every_case(|all| {
        for object in all.iter().filter(|object| object.is_workload() || object.kind() == "Pod") {
            let name = object.name();
            let pod = if object.kind() == "Pod" { "/spec" } else { "/spec/template/spec" };
            let of_pod = object.0.pointer(pod).context("a pod")?;
            let user = of_pod.pointer("/securityContext/runAsUser").and_then(Value::as_u64);
            ensure!(user == Some(10001), "{name} runs as {user:?}");
            ensure!(of_pod.pointer("/securityContext/runAsNonRoot") == Some(&true.into()), "{name} may run as root");
            ensure!(of_pod["automountServiceAccountToken"] == false, "{name} gets a token");
            for container in object.containers() {
                let may = |key: &str| container.pointer(&format!("/securityContext/{key}"));
                ensure!(may("readOnlyRootFilesystem") == Some(&true.into()), "{name} may write anywhere");
                ensure!(may("allowPrivilegeEscalation") == Some(&false.into()), "{name} may become more");
                ensure!(may("capabilities/drop/0") == Some(&"ALL".into()), "{name} has capabilities");
                for bound in ["/resources/requests/cpu", "/resources/requests/memory", "/resources/limits/memory"] {
                    ensure!(container.pointer(bound).is_some(), "{name} has no {bound}");
                }
                let image = text(container, "/image");
                let tag = image.rsplit('/').next().and_then(|last| last.split_once([':', '@']));
                ensure!(tag.is_some_and(|(_, tag)| tag != "latest"), "{name}: {image} is not pinned");
            }
        }
        Ok(())
    })
}

/// Node selectors, tolerations and image pull secrets apply to every pod.
#[test]
fn every_pod_finds_its_node_and_its_image() -> Result<()> {
    let all = render(&[
        "--set",
        "minio.enabled=true,redis.enabled=true,image.pullSecrets={r},defaults.nodeSelector.pool=logs",
        "--set-json",
        r#"defaults.tolerations=[{"key":"logs","operator":"Exists"}]"#,
    ])?;
    let mut pods = 0;
    for object in all.iter().filter(|object| object.is_workload() || object.kind() == "Pod") {
        let pod = if object.kind() == "Pod" { &object.0["spec"] } else { &object.0["spec"]["template"]["spec"] };
        for pointer in ["/nodeSelector/pool", "/tolerations/0/key", "/imagePullSecrets/0/name"] {
            ensure!(pod.pointer(pointer).is_some(), "{} has no {pointer}", object.name());
        }
        pods += 1;
    }
    // One workload for each role, nginx, MinIO, Redis, and the test.
    ensure!(pods == skald_config::Role::ALL.len() + 4, "{pods} kinds of pods");
    Ok(())
}

#[test]
fn volumes_configs_and_secrets_exist() -> Result<()> {
    every_case(|all| {
        let exists = |kind: &str, name: &str| of_kind(all, kind).any(|object| object.name() == name);
        // Secrets created by the user or by cert-manager.
        let given = |name: &str| {
            let is_issued = of_kind(all, "Certificate").any(|certificate| certificate.text("/spec/secretName") == name);
            is_issued || matches!(name, "mine" | "users" | "r" | "skald-credentials")
        };
        for workload in workloads(all) {
            let pod = workload.0.pointer("/spec/template/spec").context("a pod")?;
            let claims = workload.list("/spec/volumeClaimTemplates").iter().map(|claim| text(claim, "/metadata/name"));
            let volumes: BTreeSet<_> =
                entries(pod, "/volumes").iter().map(|v| text(v, "/name")).chain(claims).collect();
            for mount in workload.containers().iter().flat_map(|container| entries(container, "/volumeMounts")) {
                let volume = text(mount, "/name");
                ensure!(volumes.contains(volume), "{} mounts {volume}, which is not there", workload.name());
            }
            for volume in entries(pod, "/volumes") {
                let mut maps = vec![text(volume, "/configMap/name")];
                maps.extend(entries(volume, "/projected/sources").iter().map(|source| text(source, "/configMap/name")));
                // Kubernetes puts its CA into every namespace.
                for map in maps.into_iter().filter(|name| !matches!(*name, "" | "kube-root-ca.crt")) {
                    ensure!(exists("ConfigMap", map), "{}: no ConfigMap {map}", workload.name());
                }
                let secret = text(volume, "/secret/secretName");
                ensure!(secret.is_empty() || exists("Secret", secret) || given(secret), "no Secret {secret}");
            }
            for variable in workload.containers().iter().flat_map(|container| entries(container, "/env")) {
                let secret = text(variable, "/valueFrom/secretKeyRef/name");
                ensure!(secret.is_empty() || exists("Secret", secret) || given(secret), "no Secret {secret}");
            }
            let account = text(pod, "/serviceAccountName");
            ensure!(
                matches!(account, "" | "default") || exists("ServiceAccount", account),
                "{}: no ServiceAccount {account}",
                workload.name()
            );
        }
        Ok(())
    })
}

/// Disruption budgets and autoscalers refer to existing workloads, and a drain leaves at least one pod running.
#[test]
fn budgets_and_autoscalers_fit() -> Result<()> {
    every_case(|all| {
        for budget in of_kind(all, "PodDisruptionBudget") {
            let spares_unready = budget.text("/spec/unhealthyPodEvictionPolicy") == "IfHealthyBudget";
            let holds_copies = ["-ingester", "-all"].iter().any(|role| budget.name().ends_with(role));
            ensure!(spares_unready == holds_copies, "the policy of {}", budget.name());
            let selector: Labels = budget.labels("/spec/selector/matchLabels");
            let chosen: Vec<_> = workloads(all).filter(|w| selects(&selector, &w.pod_labels())).collect();
            let pods = |w: &&Object| w.0.pointer("/spec/replicas").and_then(Value::as_u64).unwrap_or(2);
            let (pods, away) = (chosen.iter().map(pods).sum::<u64>(), budget.0["spec"]["maxUnavailable"].as_u64());
            ensure!(away == Some(1) && pods > 1, "{}: {away:?} of {pods} may be away", budget.name());
        }
        for scaler in of_kind(all, "HorizontalPodAutoscaler") {
            let name = scaler.text("/spec/scaleTargetRef/name");
            let target = of_kind(all, "Deployment").find(|d| d.name() == name).with_context(|| format!("no {name}"))?;
            ensure!(target.0.pointer("/spec/replicas").is_none(), "{name}: two owners of the number of replicas");
        }
        Ok(())
    })
}

/// The gateway and the Ingress route each path to the same existing Service and port. If the gateway requires
/// authentication, the Ingress routes to the gateway.
#[test]
fn gateway_and_ingress_lead_to_services() -> Result<()> {
    every_case(|all| {
        let map = of_kind(all, "ConfigMap").find(|map| map.name().ends_with("-gateway"));
        let nginx = map.map_or("", |map| map.text("/data/nginx.conf"));
        let (of_gateway, guarded) = (routes(nginx), nginx.contains("auth_basic_user_file"));
        for (path, upstream) in &of_gateway {
            let (host, port) = upstream.split_once(':').context("an upstream")?;
            let name = host.strip_suffix(".logs.svc").with_context(|| format!("{path} leads to {host}"))?;
            let service = of_kind(all, "Service").find(|s| s.name() == name).with_context(|| format!("no {name}"))?;
            let number = |p: &Value| p["port"].to_string();
            ensure!(service.list("/spec/ports").iter().any(|p| number(p) == port), "{name} has no port {port}");
        }
        for ingress in of_kind(all, "Ingress") {
            for path in ingress.list("/spec/rules").iter().flat_map(|rule| entries(rule, "/http/paths")) {
                let name = text(path, "/backend/service/name");
                let service =
                    of_kind(all, "Service").find(|s| s.name() == name).with_context(|| format!("no {name}"))?;
                let port = text(path, "/backend/service/port/name");
                ensure!(service.list("/spec/ports").iter().any(|p| text(p, "/name") == port), "{name}: no port {port}");
                let path = text(path, "/path");
                ensure!(guarded == name.ends_with("-gateway"), "{path} leads to {name}");
                if let Some(upstream) = of_gateway.get(path).filter(|_| !guarded) {
                    ensure!(upstream.starts_with(&format!("{name}.")), "{path}: {upstream} and {name}");
                }
            }
        }
        Ok(())
    })
}

/// Maps the paths of a gateway configuration to their upstream `host:port`.
fn routes(nginx: &str) -> BTreeMap<String, String> {
    let blocks = nginx.split("location ").skip(1);
    let route = |block: &str| {
        let path = block.split_once('{')?.0.trim_start_matches('=').trim().to_owned();
        let upstream = block.split_once("proxy_pass ")?.1.split_once("://")?.1.split_once(';')?.0;
        let servers = nginx.split_once(&format!("upstream {upstream} {{"))?.1;
        Some((path, servers.split_once(" server ")?.1.split_once(' ')?.0.to_owned()))
    };
    blocks.filter_map(route).collect()
}

/// Each zone has its own StatefulSet with a share of the replicas, and zones are not updated concurrently.
#[test]
fn zones_have_a_set_each() -> Result<()> {
    let zones = r#"components.ingester={"replicas":7,"zones":[{"name":"a","nodeSelector":{"z":"1"}},{"name":"b"},{"name":"c"}]}"#;
    let all = render(&["--set-json", zones])?;
    let sets: Vec<_> = of_kind(&all, "StatefulSet").filter(|set| set.name().starts_with("skald-ingester")).collect();
    let names: Vec<_> = sets.iter().map(|set| set.name()).collect();
    ensure!(names == ["skald-ingester-a", "skald-ingester-b", "skald-ingester-c"], "{names:?}");
    for set in &sets {
        ensure!(set.0.pointer("/spec/replicas") == Some(&3.into()), "{} has too few or too many", set.name());
        ensure!(set.text("/spec/updateStrategy/type") == "OnDelete", "{} is updated beside others", set.name());
        let zone = set.name().trim_start_matches("skald-ingester-");
        let argument = Value::from(format!("-ingester.availability-zone={zone}"));
        ensure!(entries(&set.containers()[0], "/args").contains(&argument), "{} does not say its zone", set.name());
        // The rollout-operator finds the pods of a set by this label.
        ensure!(set.pod_labels().get("name").is_some_and(|name| name == set.name()), "{} hides its pods", set.name());
    }
    ensure!(sets[0].text("/spec/template/spec/nodeSelector/z") == "1", "the zone's nodes are not asked for");
    let config = of_kind(&all, "ConfigMap").find(|map| map.name() == "skald").context("the configuration")?;
    ensure!(config.text("/data/config.yaml").contains("zone_awareness_enabled: true"), "replicas ignore zones");
    Ok(())
}

/// `distributor.send_quorum_only` has no effect in a process that does not know its zone.
#[test]
fn distributors_can_send_only_a_quorum_of_copies() -> Result<()> {
    let production = ["-f", "deploy/helm/skald/values-production-s3.yaml"];
    let zones = r#"replicated.zones=[{"name":"a"},{"name":"b"},{"name":"c"}]"#;
    let replicated = ["--set", "mode=replicated", "--set-json", zones];
    for (values, prefix) in [(&production[..], "skald-distributor-"), (&replicated[..], "skald-all-")] {
        let all = render(&[values, &["--set", "config.distributor.send_quorum_only=true"]].concat())?;
        let config = of_kind(&all, "ConfigMap").find(|map| map.name() == "skald").context("the configuration")?;
        for setting in ["send_quorum_only: true", "zone_awareness_enabled: true"] {
            ensure!(config.text("/data/config.yaml").contains(setting), "{prefix} lacks {setting}");
        }
        let senders: Vec<_> = workloads(&all).filter(|object| object.name().starts_with(prefix)).collect();
        ensure!(senders.len() == 3, "{} workloads of {prefix}", senders.len());
        for sender in senders {
            let zone = sender.name().trim_start_matches(prefix);
            let argument = Value::from(format!("-ingester.availability-zone={zone}"));
            ensure!(entries(&sender.containers()[0], "/args").contains(&argument), "{} has no zone", sender.name());
        }
    }
    Ok(())
}
