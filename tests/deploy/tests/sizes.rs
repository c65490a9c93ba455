//! Each production size takes its volume from one tenant, and requests what the live benchmark extrapolates to.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_deploy_tests::chart::{Object, cases, find, render};

const PRODUCTION: &str = "deploy/helm/skald/values-production-s3.yaml";

/// The sizes with their GB a day.
const SIZES: [(&str, f64); 4] = [("small", 100.0), ("medium", 1000.0), ("large", 5000.0), ("xlarge", 10_000.0)];

/// A role, its mean cores in `skald-bench live` at 100 and at 300 GB a day, and the multiple of them that it requests.
const CORES: [(&str, f64, f64, f64); 4] = [
    ("distributor", 0.037, 0.092, 3.0),
    ("ingester", 0.091, 0.187, 4.5),
    ("compactor", 0.027, 0.078, 2.0),
    ("querier", 0.045, 0.086, 3.0),
];

fn objects_of(size: &str) -> Result<&'static [Object]> {
    let case = cases()?.iter().find(|(name, _)| name.strip_prefix("production, ") == Some(size));
    Ok(&case.with_context(|| format!("no case for {size}"))?.1)
}

fn limits(all: &[Object]) -> Result<Value> {
    let mut config: Value = yaml_serde::from_str(find(all, "ConfigMap", "skald")?.text("/data/config.yaml"))?;
    Ok(config["limits_config"].take())
}

fn role(workload: &Object) -> &str {
    workload.text("/metadata/labels/app.kubernetes.io~1component")
}

/// The least number of pods of a workload.
fn pods(all: &[Object], workload: &Object) -> Result<f64> {
    let pods = match find(all, "HorizontalPodAutoscaler", workload.name()) {
        Ok(autoscaler) => &autoscaler.0["spec"]["minReplicas"],
        Err(_) => &workload.0["spec"]["replicas"],
    };
    pods.as_f64().with_context(|| format!("{} has no replicas", workload.name()))
}

/// The requests of a resource by the roles that `is_counted`, in cores or GiB.
fn requested(all: &[Object], resource: &str, is_counted: impl Fn(&str) -> bool) -> Result<f64> {
    let mut sum = 0.0;
    for workload in all.iter().filter(|object| object.is_workload() && is_counted(role(object))) {
        let text = workload.text(&format!("/spec/template/spec/containers/0/resources/requests/{resource}"));
        let mut units = [("m", 0.001), ("Mi", 1.0 / 1024.0), ("Gi", 1.0)].into_iter();
        let (number, unit) = units.find_map(|(it, unit)| Some((text.strip_suffix(it)?, unit))).unwrap_or((text, 1.0));
        sum += number.parse::<f64>()? * unit * pods(all, workload)?;
    }
    Ok(sum)
}

#[test]
fn one_tenant_may_push_the_peak_of_each_size_to_all_its_ingesters() -> Result<()> {
    for (size, gigabytes) in SIZES {
        let all = objects_of(size)?;
        let limits = limits(all)?;
        let rate = limits["ingestion_rate_mb"].as_f64().context("no rate")? * 1_048_576.0;
        ensure!(rate >= 4.0 * gigabytes * 1e9 / 86_400.0, "{size}: {rate} bytes a second");
        let sets = all.iter().filter(|object| object.is_workload() && role(object) == "ingester");
        let ingesters: f64 = sets.map(|set| pods(all, set)).sum::<Result<_>>()?;
        let default = f64::from(skald_config::Config::default().limits_config.ingestion_tenant_shard_size);
        let shard = limits["ingestion_tenant_shard_size"].as_f64().unwrap_or(default);
        ensure!(shard >= ingesters, "{size}: a tenant uses {shard} of {ingesters} ingesters");
    }
    Ok(())
}

#[test]
fn explicit_limits_override_those_of_the_size() -> Result<()> {
    let set = "size=medium,config.limits_config.ingestion_rate_mb=5,config.limits_config.max_global_streams_per_user=0";
    let limits = limits(&render(&["-f", PRODUCTION, "--set", set])?)?;
    let found = ["ingestion_rate_mb", "max_global_streams_per_user", "ingestion_burst_size_mb"].map(|key| &limits[key]);
    ensure!(found.map(Value::as_u64) == [Some(5), Some(0), Some(96)], "{limits}");
    Ok(())
}

#[test]
fn every_process_knows_its_zone_and_no_role_has_only_one() -> Result<()> {
    for (size, _) in SIZES {
        let all = objects_of(size)?;
        for workload in all.iter().filter(|object| object.is_workload() && role(object) != "gateway") {
            let zone = workload.text("/spec/template/metadata/labels/skald~1zone");
            let argument = Value::from(format!("-ingester.availability-zone={zone}"));
            let is_told = workload.list("/spec/template/spec/containers/0/args").contains(&argument);
            let is_pinned = !workload.labels("/spec/template/spec/nodeSelector").is_empty();
            let zones = all.iter().filter(|other| other.is_workload() && role(other) == role(workload)).count();
            ensure!(is_told && is_pinned && zones > 1, "{size}: {}", workload.name());
        }
    }
    Ok(())
}

/// The other components would stay in the zones of the first file, where no node could take them.
#[test]
fn moving_only_the_ingesters_to_another_region_is_refused() -> Result<()> {
    let zones = ["a", "b", "c"].map(
        |zone| json!({"name": zone, "nodeSelector": {"topology.kubernetes.io/zone": format!("eu-north-1{zone}")}}),
    );
    let set = format!("components.ingester.zones={}", json!(zones));
    let error = render(&["-f", PRODUCTION, "--set-json", &set]).err().context("accepted")?;
    ensure!(error.to_string().contains("but the ingesters are in eu-north-1a"), "{error}");
    Ok(())
}

#[test]
fn requests_cover_the_benchmark_with_headroom() -> Result<()> {
    for (size, gigabytes) in SIZES {
        for (name, at_100, at_300, multiple) in CORES {
            let needed = multiple * (at_100 + (at_300 - at_100) * (gigabytes - 100.0) / 200.0);
            let cores = requested(objects_of(size)?, "cpu", |role| role == name)?;
            ensure!((needed..2.1 * needed).contains(&cores), "{size}: {name}: {cores} cores for {needed}");
        }
    }
    Ok(())
}

/// A vCPU comes with 4 GiB, so memory can decide the bill too.
#[test]
fn a_terabyte_a_day_needs_few_machines() -> Result<()> {
    let all = objects_of("medium")?;
    let (cores, gibibytes) = (requested(all, "cpu", |_| true)?, requested(all, "memory", |_| true)?);
    ensure!(cores.max(gibibytes / 4.0) <= 5.5, "{cores} cores and {gibibytes} GiB");
    Ok(())
}
