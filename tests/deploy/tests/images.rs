//! Static checks of the Dockerfile and the Compose file.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::Value;
use skald_config::{Config, Program};
use skald_deploy_tests::{read, root};

const FOLDER: &str = "deploy/docker";

/// The subset of the Compose format that is in use. Any other key is an error.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Compose {
    name: String,
    services: BTreeMap<String, Service>,
    volumes: BTreeMap<String, Option<Value>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Service {
    image: String,
    build: Option<Build>,
    #[serde(default)]
    profiles: Vec<String>,
    entrypoint: Option<Vec<String>>,
    #[serde(default)]
    command: Vec<String>,
    #[serde(default)]
    environment: BTreeMap<String, String>,
    #[serde(default)]
    ports: Vec<String>,
    #[serde(default)]
    volumes: Vec<String>,
    #[serde(default)]
    read_only: bool,
    #[serde(default)]
    tmpfs: Vec<String>,
    #[serde(default)]
    cap_drop: Vec<String>,
    #[serde(default)]
    security_opt: Vec<String>,
    stop_grace_period: Option<String>,
    restart: Option<String>,
    depends_on: Option<DependsOn>,
    healthcheck: Option<HealthCheck>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Build {
    context: String,
    dockerfile: String,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum DependsOn {
    Started(Vec<String>),
    When(BTreeMap<String, Condition>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Condition {
    condition: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HealthCheck {
    test: Vec<String>,
    interval: String,
    retries: u32,
}

fn compose() -> Result<Compose> {
    yaml_serde::from_str(&read(&format!("{FOLDER}/docker-compose.yaml"))?).context("docker-compose.yaml")
}

fn yaml(name: &str) -> Result<Value> {
    yaml_serde::from_str(&read(&format!("{FOLDER}/{name}"))?).with_context(|| name.to_owned())
}

#[test]
fn the_compose_file_is_consistent() -> Result<()> {
    let compose = compose()?;
    ensure!(compose.name == "skald" && compose.volumes.values().all(Option::is_none));
    for (name, service) in &compose.services {
        let tag = service.image.rsplit('/').next().and_then(|last| last.split_once(':'));
        ensure!(tag.is_some_and(|(_, tag)| tag != "latest"), "{name}: {} is not pinned", service.image);
        if let Some(build) = &service.build {
            let context = root().join(FOLDER).join(&build.context);
            ensure!(context.join(&build.dockerfile).is_file(), "{name}: no {}", build.dockerfile);
        }
        for volume in &service.volumes {
            let (source, _) = volume.split_once(':').context("a volume without a target")?;
            let exists = match source.starts_with('.') {
                true => root().join(FOLDER).join(source).is_file(),
                false => compose.volumes.contains_key(source),
            };
            ensure!(exists, "{name}: no {source}");
        }
        for port in &service.ports {
            ensure!(port.rsplit(':').take(2).all(|number| number.parse::<u16>().is_ok()), "{name}: port {port}");
        }
        for (other, condition) in match &service.depends_on {
            None => Vec::new(),
            Some(DependsOn::Started(names)) => names.iter().map(|name| (name, "service_started")).collect(),
            Some(DependsOn::When(map)) => map.iter().map(|(name, when)| (name, &*when.condition)).collect(),
        } {
            let other = compose.services.get(other).with_context(|| format!("{name} waits for {other}"))?;
            // Skald's image has its own health check.
            let checked = other.healthcheck.is_some() || other.build.is_some();
            ensure!(condition != "service_healthy" || checked, "{name} waits for a check that is not there");
        }
        if let Some(check) = &service.healthcheck {
            ensure!(check.test[0] == "CMD" && check.retries > 0 && check.interval.ends_with('s'), "{name}: its check");
        }
    }
    let skald = &compose.services["skald"];
    ensure!(skald.read_only && skald.cap_drop == ["ALL"] && skald.tmpfs == ["/tmp"], "skald may do too much");
    ensure!(skald.security_opt == ["no-new-privileges:true"] && skald.stop_grace_period.is_some());
    ensure!(skald.restart.is_some() && skald.entrypoint.is_none() && skald.ports == ["127.0.0.1:3100:3100"]);
    let minio = &compose.services["minio"];
    ensure!(yaml("skald.yaml")?["storage_config"]["s3"]["bucketnames"] == minio.environment["BUCKET"]);
    let optional = compose.services.iter().filter(|(_, service)| !service.profiles.is_empty());
    ensure!(optional.map(|(name, _)| name).eq(["promtail"]), "only Promtail, which has ended, waits to be named");
    for (ours, theirs) in [
        ("S3_ACCESS_KEY", "MINIO_ROOT_USER"),
        ("S3_SECRET_KEY", "MINIO_ROOT_PASSWORD"),
        ("S3_ACCESS_KEY", "AWS_ACCESS_KEY_ID"),
        ("S3_SECRET_KEY", "AWS_SECRET_ACCESS_KEY"),
    ] {
        ensure!(skald.environment[ours] == minio.environment[theirs], "{ours} is not {theirs}");
    }
    ensure!(skald.command.contains(&"-config.file=/etc/skald/config.yaml".to_owned()), "{:?}", skald.command);
    Ok(())
}

/// Agents, Prometheus and Grafana use names and ports that the Compose file defines.
#[test]
fn clients_use_the_address_of_skald() -> Result<()> {
    let (promtail, fluent_bit) = (yaml("promtail.yaml")?, yaml("fluent-bit.yaml")?);
    ensure!(promtail["clients"][0]["url"] == "http://skald:3100/loki/api/v1/push");
    let output = &fluent_bit["pipeline"]["outputs"][0];
    ensure!(output["name"] == "loki" && output["host"] == "skald" && output["port"] == 3100);
    ensure!(yaml("prometheus.yaml")?["scrape_configs"][0]["static_configs"][0]["targets"][0] == "skald:3100");
    let sources = yaml("grafana/datasources.yaml")?;
    let urls = [("loki", "http://skald:3100"), ("prometheus", "http://prometheus:9090")];
    for (number, (kind, url)) in urls.into_iter().enumerate() {
        let source = &sources["datasources"][number];
        ensure!(source["type"] == kind && source["url"] == url, "{source}");
    }
    let compose = compose()?;
    let folder = yaml("grafana/dashboards.yaml")?["providers"][0]["options"]["path"].clone();
    let folder = folder.as_str().context("a folder")?;
    let mounts = &compose.services["grafana"].volumes;
    let shown = mounts.iter().find(|mount| mount.contains("helm/skald/files/dashboard.json"));
    ensure!(shown.is_some_and(|mount| mount.contains(folder)), "Grafana does not see the dashboard");
    let rules = yaml("prometheus.yaml")?["rule_files"][0].as_str().unwrap_or_default().to_owned();
    ensure!(compose.services["prometheus"].volumes.iter().any(|mount| mount.contains(&rules)), "no rules");
    Ok(())
}

/// The page on Tempo describes one of these files, and says that the others have the same links.
#[test]
fn data_sources_have_the_same_links_to_traces() -> Result<()> {
    let fields = |file: &Value| file["datasources"][0]["jsonData"]["derivedFields"].clone();
    let described = fields(&yaml("grafana/datasources.yaml")?);
    ensure!(described.as_array().is_some_and(|all| all.len() == 2), "{described}");
    ensure!(fields(&yaml("closed/datasources.yaml")?) == described, "with TLS");
    ensure!(fields(&yaml("../minikube/grafana.yaml")?["datasources"]["skald.yaml"]) == described, "on minikube");
    Ok(())
}

/// Instructions with continued lines joined, without comments.
fn instructions(dockerfile: &str) -> Vec<String> {
    let lines = dockerfile.lines().filter(|line| !line.starts_with('#'));
    let joined = lines.collect::<Vec<_>>().join("\n").replace("\\\n", " ");
    joined.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).filter(|l| !l.is_empty()).collect()
}

#[test]
fn the_image_has_pinned_bases_and_does_not_run_as_root() -> Result<()> {
    let all = instructions(&read(&format!("{FOLDER}/Dockerfile"))?);
    let mut last_stage = all.iter().rev().take_while(|line| !line.starts_with("FROM "));
    let user = last_stage.find_map(|line| line.strip_prefix("USER ")).context("no USER")?;
    // Kubernetes can verify `runAsNonRoot` only for a numeric user.
    let id: u32 = user.split(':').next().unwrap_or_default().parse()?;
    ensure!(id != 0, "the image runs as root");
    for argument in all.iter().filter_map(|line| line.strip_prefix("ARG ")).filter(|line| line.contains('/')) {
        let tag = argument.rsplit('/').next().and_then(|last| last.split_once(':'));
        ensure!(tag.is_some_and(|(_, tag)| tag != "latest"), "{argument} is not pinned");
    }
    Ok(())
}

#[test]
fn the_image_listens_on_all_addresses_and_is_published_on_loopback() -> Result<()> {
    let all = instructions(&read(&format!("{FOLDER}/Dockerfile"))?);
    let last_stage = all.iter().rev().take_while(|line| !line.starts_with("FROM "));
    let env: BTreeMap<_, _> = last_stage.filter_map(|line| line.strip_prefix("ENV ")?.split_once('=')).collect();
    let lookup = |name: &str| env.get(name).map(ToString::to_string);
    let loaded = Config::load_with(Program::Server, [], lookup, |path| std::fs::read_to_string(path))?;
    ensure!(loaded.config.server.http_listen_address.is_empty(), "a published port would not reach the server");

    for name in ["docker-compose.yaml", "docker-compose.cluster.yaml", "docker-compose.closed.yaml"] {
        let file = yaml(name)?;
        let services = file["services"].as_object().context("no services")?.values();
        for port in services.filter_map(|service| service["ports"].as_array()).flatten() {
            ensure!(port.as_str().is_some_and(|port| port.starts_with("127.0.0.1:")), "{name} publishes {port}");
        }
    }
    let guide = read("docs/docker-compose.md")?;
    let run = guide.lines().find(|line| line.starts_with("docker run ")).context("no docker run")?;
    ensure!(run.contains(" -p 127.0.0.1:3100:3100 ") && run.contains(" -server.allowed_hosts=localhost"), "{run}");
    // In a container, the server cannot see that only loopback reaches it.
    for name in ["skald.yaml", "cluster/skald.yaml"] {
        ensure!(yaml(name)?["server"]["allowed_hosts"][0] == "localhost", "{name} is open to DNS rebinding");
    }
    Ok(())
}

/// The build context must include every workspace member, because cargo reads all their manifests.
#[test]
fn the_context_holds_every_member_of_the_workspace() -> Result<()> {
    let ignore = read(&format!("{FOLDER}/Dockerfile.dockerignore"))?;
    let let_in: Vec<_> = ignore.lines().filter_map(|line| line.strip_prefix('!')).collect();
    let manifest = read("Cargo.toml")?;
    let (_, members) = manifest.split_once("members = [").context("members")?;
    let (members, _) = members.split_once(']').context("members")?;
    for member in members.split('"').skip(1).step_by(2) {
        let top = member.split('/').next().unwrap_or_default();
        ensure!(let_in.contains(&top), "{member} is not let in");
    }
    for needed in ["Cargo.toml", "Cargo.lock", "LICENSE", "deploy/release/notices.sh", "proto"] {
        ensure!(let_in.contains(&needed) && root().join(needed).exists(), "{needed}");
    }
    Ok(())
}
