//! Helm upgrades of an existing cluster, and the changes that the chart rejects.

use anyhow::{Result, ensure};
use axum::{Json, Router, extract::Path, http::StatusCode, routing::get};
use serde_json::{Value, json};
use skald_deploy_tests::chart::{Object, TRIAL, render, render_text};

/// A StatefulSet as the Kubernetes API returns it.
fn set(name: &str, release: &str, component: &str, replicas: u32) -> Value {
    let labels = json!({"app.kubernetes.io/instance": release, "app.kubernetes.io/component": component});
    let size = if component == "ingester" { "10Gi" } else { "1Gi" };
    let claim = json!({"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}});
    json!({
        "kind": "StatefulSet", "apiVersion": "apps/v1",
        "metadata": {"name": name, "namespace": "logs", "labels": labels},
        "spec": {"replicas": replicas, "volumeClaimTemplates": [claim]},
    })
}

/// Deployments with seven replicas, which differ in who has written that number.
async fn deployment(Path(name): Path<String>) -> Result<Json<Value>, StatusCode> {
    let autoscaler = json!({"manager": "kube-controller-manager", "operation": "Update", "subresource": "scale"});
    let metadata = match name.as_str() {
        "skald-querier" => json!({"managedFields": [{"manager": "helm", "operation": "Update"}, autoscaler]}),
        "skald-distributor" => json!({"managedFields": [{"manager": "helm", "operation": "Apply"}, autoscaler]}),
        "skald-query-frontend" => json!({"annotations": {"skald/replicas": "omitted"}}),
        _ => return Err(StatusCode::NOT_FOUND),
    };
    Ok(Json(json!({"kind": "Deployment", "apiVersion": "apps/v1", "metadata": metadata, "spec": {"replicas": 7}})))
}

/// Starts a mock of the Kubernetes API calls that the chart makes, and returns its URL. The mock serves `sets` and the
/// [`deployment`]s.
async fn api(sets: Value) -> Result<String> {
    let kinds = json!({
        "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "apps/v1",
        "resources": [
            {"name": "statefulsets", "namespaced": true, "kind": "StatefulSet", "verbs": ["get", "list"]},
            {"name": "deployments", "namespaced": true, "kind": "Deployment", "verbs": ["get", "list"]},
        ],
    });
    let named = sets.as_array().cloned().unwrap_or_default();
    let one = move |Path(name): Path<String>| async move {
        let found = named.into_iter().find(|set| set["metadata"]["name"] == *name);
        found.map(Json).ok_or(StatusCode::NOT_FOUND)
    };
    let list = json!({"kind": "StatefulSetList", "apiVersion": "apps/v1", "metadata": {}, "items": sets});
    let router = Router::new()
        .route("/apis/apps/v1", get(move || async move { Json(kinds) }))
        .route("/apis/apps/v1/namespaces/logs/deployments/{name}", get(deployment))
        .route("/apis/apps/v1/namespaces/logs/statefulsets/{name}", get(one))
        .route("/apis/apps/v1/namespaces/logs/statefulsets", get(move || async move { Json(list) }));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move { axum::serve(listener, router).await });
    Ok(format!("http://{address}"))
}

/// Ingesters with unflushed lines must be prepared before removal, which an upgrade does not do. Kubernetes would
/// reject changed volumes only after half of the objects had been updated.
#[tokio::test(flavor = "multi_thread")]
async fn unsafe_upgrades_are_rejected() -> Result<()> {
    let there = [
        set("skald-ingester", "skald", "ingester", 3),
        set("skald-ruler", "skald", "ruler", 9),
        set("other-ingester", "other", "ingester", 9),
    ];
    let api = api(there.into()).await?;
    let leave = "skald-ingester has 3 ingesters and would keep";
    let volumes = "skald-ingester has volumes of 10Gi ReadWriteOnce, not ";
    for (values, reason) in [
        ("components.ingester.replicas=3", ""),
        ("components.ingester.replicas=4", ""),
        ("replicationFactor=1,components.ingester.replicas=2", leave),
        ("replicationFactor=1,components.ingester.zones[0].name=a", leave),
        ("fullnameOverride=another", leave),
        ("mode=single", leave),
        ("mode=replicated", leave),
        ("components.ingester.volume.size=10240Mi", ""),
        ("components.ingester.volume.size=20Gi", volumes),
        ("components.ingester.volume.storageClass=fast", volumes),
        ("components.ingester.volume.accessModes={ReadWriteOncePod}", volumes),
    ] {
        // Run helm on another thread, so that the mock API can respond.
        let server = api.clone();
        let arguments = move || render_text(&["--dry-run=server", "--kube-apiserver", &server, "--set", values]);
        let output_text =
            skald_runtime::blocking(arguments).await?.map_or_else(|error| error.to_string(), |_| String::new());
        ensure!(output_text.contains(reason) && output_text.is_empty() == reason.is_empty(), "{values}: {output_text}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_pods_are_removed_only_once_both_shapes_are_ready() -> Result<()> {
    for (equal_pods, ingesters, is_accepted) in [(3, 0, false), (2, 3, false), (3, 3, true)] {
        let sets = [("all", equal_pods), ("ingester", ingesters)].map(|(role, ready)| {
            let mut set = set(&format!("skald-{role}"), "skald", role, 3);
            set["status"] = json!({"readyReplicas": ready});
            set
        });
        let server = api(sets.into()).await?;
        let upgraded =
            skald_runtime::blocking(move || render_text(&["--dry-run=server", "--kube-apiserver", &server])).await?;
        match upgraded {
            Ok(_) => ensure!(is_accepted, "{equal_pods} and {ingesters} ready pods are enough"),
            Err(error) => ensure!(!is_accepted && error.to_string().contains("skald-all has 3 ingesters"), "{error}"),
        }
    }
    Ok(())
}

/// The stored lines would stay behind in the old store.
#[tokio::test(flavor = "multi_thread")]
async fn an_installation_keeps_its_store() -> Result<()> {
    let installations = [
        (&["-f", TRIAL][..], "shared"),
        (&["-f", "deploy/helm/skald/values-minikube.yaml"], "s3"),
        (&["-f", TRIAL, "--set", "minio.enabled=true"], "s3"),
    ];
    for (installed, old_store) in installations {
        let sets = render(installed)?.into_iter().filter(|object| object.name() == "skald-ingester");
        let api = api(sets.filter(Object::is_workload).map(|set| set.0).collect()).await?;
        for (upgrade, new_store) in installations {
            let server = api.clone();
            let upgraded = move || render_text(&[&["--dry-run=server", "--kube-apiserver", &server], upgrade].concat());
            match skald_runtime::blocking(upgraded).await? {
                Ok(_) => ensure!(old_store == new_store, "{installed:?} becomes {upgrade:?}"),
                Err(error) => {
                    let says_why = error.to_string().contains("an upgrade cannot move them");
                    ensure!(old_store != new_store && says_why, "{installed:?} to {upgrade:?}: {error}");
                }
            }
        }
    }
    Ok(())
}

/// Neither server reads the other's files. One that is not ready, as after a failed pull, may be replaced.
#[tokio::test(flavor = "multi_thread")]
async fn a_running_s3_server_keeps_its_kind() -> Result<()> {
    let (minio, seaweedfs) = ("quay.io/minio/minio:1", "docker.io/chrislusf/seaweedfs:1");
    for (running, ready, values, advice) in [
        (minio, 1, "", Some(minio)),
        (minio, 0, "", None),
        (minio, 1, "minio.image=skald-minio:2", None),
        (seaweedfs, 1, "", None),
        (seaweedfs, 1, "minio.image=skald-minio:2", Some(seaweedfs)),
        ("mirror.example/all/minio/minio:1", 1, "global.imageRegistry=mirror.example/all", Some("minio/minio:1")),
    ] {
        let mut set = set("skald-minio", "skald", "minio", 1);
        set["spec"]["template"] = json!({"spec": {"containers": [{"image": running}]}});
        set["status"] = json!({"readyReplicas": ready});
        let server = api(json!([set])).await?;
        let upgraded = move || {
            let store = "minio.enabled=true,minio.volume.size=1Gi";
            render_text(&["--dry-run=server", "--kube-apiserver", &server, "--set", store, "--set", values])
        };
        let error = skald_runtime::blocking(upgraded).await?.err().map(|error| error.to_string());
        let is_right = match (&error, advice) {
            (Some(error), Some(image)) => error.contains(&format!("add --set minio.image={image}")),
            (error, advice) => error.is_none() && advice.is_none(),
        };
        ensure!(is_right, "{running} with {values}: {error:?}");
    }
    Ok(())
}

/// If a revision drops `replicas`, Kubernetes scales to one pod until the autoscaler acts. If it keeps the line, a
/// rollback with Helm 4 conflicts with the autoscaler.
#[tokio::test(flavor = "multi_thread")]
async fn autoscaled_pods_stay_over_an_upgrade() -> Result<()> {
    let api = api(json!([])).await?;
    let on = "components.querier.autoscaling.enabled=true,gateway.autoscaling.enabled=true";
    for (component, more, expected) in [
        ("querier", "", Some(7)),
        ("querier", "components.querier.autoscaling.minReplicas=9", Some(7)),
        ("querier", "components.querier.autoscaling.enabled=false,components.querier.replicas=4", Some(4)),
        ("gateway", "", None),
        ("distributor", "components.distributor.autoscaling.enabled=true", None),
        ("query-frontend", "components.queryFrontend.autoscaling.enabled=true", None),
    ] {
        let server = api.clone();
        let arguments = move || render(&["--dry-run=server", "--kube-apiserver", &server, "--set", on, "--set", more]);
        let objects = skald_runtime::blocking(arguments).await??;
        let name = format!("skald-{component}");
        let found = objects.iter().find(|object| object.kind() == "Deployment" && object.name() == name);
        let replicas = found.and_then(|object| object.0.pointer("/spec/replicas")).and_then(Value::as_u64);
        ensure!(found.is_some() && replicas == expected, "{component}, {more}: {replicas:?}");
    }
    Ok(())
}
