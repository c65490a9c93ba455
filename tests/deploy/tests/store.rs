//! The chart's shared volume, and the S3 servers that replace it. `running::trials` runs the processes on it.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_deploy_tests::chart::{Labels, Object, TRIAL, find, render, selects};

fn config(all: &[Object]) -> Result<Value> {
    Ok(yaml_serde::from_str(find(all, "ConfigMap", "skald")?.text("/data/config.yaml"))?)
}

/// Host paths give each node a directory of its own, so the pin must hold beside a user's affinity, too.
#[test]
fn all_pods_see_one_directory() -> Result<()> {
    let required = "/spec/template/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution";
    let own = json!({"topologyKey": "rack", "labelSelector": {"matchLabels": {"a": "b"}}});
    let own = json!({"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [own]}});
    let all = render(&["-f", TRIAL, "--set-json", &format!("components.querier.affinity={own}")])?;
    let claim = find(&all, "PersistentVolumeClaim", "skald-store")?;
    ensure!(claim.text("/metadata/annotations/helm.sh~1resource-policy") == "keep", "an uninstall deletes the lines");
    let config = config(&all)?;
    let directory = config["storage_config"]["filesystem"]["directory"].as_str().context("a directory")?;
    let workloads = all.iter().filter(|object| object.is_workload() && object.name() != "skald-gateway");
    let workloads: Vec<_> = workloads.collect();
    ensure!(workloads.len() == skald_config::Role::ALL.len(), "the trial runs more than Skald and its gateway");
    for workload in &workloads {
        let name = workload.name();
        let mut volumes = workload.list("/spec/template/spec/volumes").iter();
        let volume = volumes.find(|volume| volume["persistentVolumeClaim"]["claimName"] == claim.name());
        let volume = volume.with_context(|| format!("{name} lacks the volume"))?;
        let mut mounts = workload.list("/spec/template/spec/containers/0/volumeMounts").iter();
        let mount = mounts.find(|mount| mount["name"] == volume["name"]).context("a mount")?;
        let path = mount["mountPath"].as_str().context("a path")?;
        ensure!(
            directory.starts_with(&format!("{path}/")) && config["common"]["path_prefix"] != path,
            "{name}: {path}"
        );

        let terms = workload.list(required);
        ensure!(terms.len() == 1 + usize::from(name == "skald-querier"), "{name}: {terms:?}");
        let pin = terms.last().context("a term")?;
        let selector: Labels = serde_json::from_value(pin["labelSelector"]["matchLabels"].clone())?;
        ensure!(pin["topologyKey"] == "kubernetes.io/hostname", "{name}: {pin}");
        ensure!(workloads.iter().all(|other| selects(&selector, &other.pod_labels())), "{name}: {pin}");
    }
    Ok(())
}

#[test]
fn an_s3_server_is_one_value_away() -> Result<()> {
    let (minikube, guide) = ("deploy/helm/skald/values-minikube.yaml", "deploy/minikube/skald.yaml");
    for (arguments, image) in [
        (&["-f", minikube][..], "/seaweedfs:"),
        (&["-f", minikube, "-f", guide], "skald-minio:"),
        (&["-f", minikube, "-f", guide, "-f", "deploy/helm/skald/values-seaweedfs.yaml"], "/seaweedfs:"),
        (&["-f", TRIAL, "--set", "minio.enabled=true"], "/seaweedfs:"),
        (&["-f", TRIAL, "-f", "deploy/helm/skald/values-seaweedfs.yaml"], "/seaweedfs:"),
    ] {
        let all = render(arguments)?;
        let storage = &config(&all)?["storage_config"];
        ensure!(storage["backend"] == "s3" && storage["s3"]["endpoint"] == "http://skald-minio:9000", "{storage}");
        let server = find(&all, "StatefulSet", "skald-minio")?;
        ensure!(server.text("/spec/template/spec/containers/0/image").contains(image), "{arguments:?}");
        ensure!(
            all.iter().all(|object| !object.0.to_string().contains("skald-store")),
            "{arguments:?} shares a volume"
        );
    }
    Ok(())
}
