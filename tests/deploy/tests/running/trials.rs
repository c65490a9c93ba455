//! The microservices of the two trials run on one shared directory, behind their gateways.
//!
//! Arguments and files are those of the chart and the Compose file. Only what a container provides is replaced: each
//! process gets a loopback address for its host name, and folders for its mounts.

use std::{collections::BTreeMap, fs, net::Ipv4Addr, path::Path};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_deploy_tests::{
    chart::{TRIAL, find, render},
    read,
};
use skald_testkit::{Binaries, Client, Line, cluster::own_address, load::now, until};
use tokio::process::{Child, Command};

use super::get;
use crate::gateway::Gateway;

/// Mount point of the shared volume, and of each container's own.
const STORE: &str = "/var/lib/skald-store";
const OWN: &str = "/var/lib/skald";

const QUERY: &str = r#"{app="trial"}"#;

/// A container that runs Skald.
struct Container {
    hostname: String,
    address: Ipv4Addr,
    arguments: Vec<String>,
    environment: BTreeMap<String, String>,
}

/// The containers of a trial, and the files that they mount in `/etc/skald`.
struct Trial {
    containers: Vec<Container>,
    files: Vec<(&'static str, String)>,
}

impl Trial {
    /// Starts all containers, with `store` as the shared volume and their own volumes below `volumes`.
    async fn start(&self, store: &Path, volumes: &Path) -> Result<Vec<Child>> {
        let mut children = Vec::new();
        for container in &self.containers {
            children.push(self.spawn(container, store, &volumes.join(&container.hostname))?);
        }
        for (container, child) in self.containers.iter().zip(&mut children) {
            until(&format!("{} is ready", container.hostname), async || {
                ensure!(child.try_wait()?.is_none(), "it has exited");
                Ok(matches!(get(format!("http://{}:3100/ready", container.address)).await, Ok((200, _))))
            })
            .await?;
        }
        Ok(children)
    }

    fn spawn(&self, container: &Container, store: &Path, own: &Path) -> Result<Child> {
        let mounted = |text: &str| {
            let (store, own) = (store.display().to_string(), own.display().to_string());
            text.replace(STORE, &store).replace(OWN, &own).replace("/etc/skald", &own)
        };
        fs::create_dir_all(own)?;
        for (name, text) in &self.files {
            fs::write(own.join(name), mounted(text))?;
        }
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.args(container.arguments.iter().map(|argument| mounted(argument))).envs(&container.environment);
        command.arg(format!("-common.ring.instance_id={}", container.hostname));
        command.arg(format!("-common.instance_addr={}", container.address));
        command.arg(format!("-server.http_listen_address={}", container.address));
        // The machine's disk may be nearly full.
        command.args(["-ingester.wal.disk_full_threshold=1", "-server.log_level=error"]);
        Ok(command.current_dir(own).kill_on_drop(true).spawn()?)
    }

    /// Pushes, tails and saves a rule through `gateway`. Then replaces all processes and their own volumes, so that only
    /// the shared directory can have the lines and the rule.
    async fn check(&self, gateway: &str) -> Result<()> {
        let folder = tempfile::tempdir()?;
        let store = folder.path().join("store");
        let first = self.start(&store, &folder.path().join("first")).await?;
        let client = Client::new(vec![gateway.to_owned()], vec![gateway.to_owned()], "deploy")?;
        let time = now();
        let lines: Vec<_> = (0..100).map(|i| Line { timestamp: time + i, text: format!("n={i}") }).collect();
        ensure!(client.push(&[("app", "trial")], &lines, 20).await?, "not acknowledged");
        ensure!(client.lines(QUERY, time, time + 100, 500).await? == lines, "other lines");
        ensure!(!client.tail(QUERY, time).await?.next().await?.is_empty(), "the tail is empty");

        let http = skald_testkit::Access::default().http()?.build()?;
        let rules = format!("name: g\ninterval: 1s\nrules: [{{alert: A, expr: 'count_over_time({QUERY}[1h]) > 0'}}]");
        let saved = http.post(format!("{gateway}/loki/api/v1/rules/n")).body(rules).send().await?;
        ensure!(saved.status() == 202, "the rule: {}", saved.status());
        for ingester in self.containers.iter().filter(|container| container.hostname.contains("ingester")) {
            let shutdown =
                format!("http://{}:3100/ingester/shutdown?flush=true&delete_ring_tokens=true", ingester.address);
            http.post(shutdown).send().await?.error_for_status()?;
        }
        for mut child in first {
            if child.try_wait()?.is_none() {
                child.kill().await?;
            }
        }

        let _second = self.start(&store, &folder.path().join("second")).await?;
        ensure!(client.lines(QUERY, time, time + 100, 500).await? == lines, "other lines from the store");
        let alerts = format!("{gateway}/prometheus/api/v1/alerts");
        until("the alert fires", async || Ok(get(alerts.clone()).await?.1.contains("firing"))).await
    }
}

fn words(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_chart_runs_on_a_shared_directory() -> Result<()> {
    let all = render(&["-f", TRIAL])?;
    let mut config = find(&all, "ConfigMap", "skald")?.text("/data/config.yaml").to_owned();
    let (mut containers, mut services) = (Vec::new(), Vec::new());
    for workload in all.iter().filter(|object| object.is_workload() && object.containers()[0]["name"] == "skald") {
        for number in 0..workload.0["spec"]["replicas"].as_u64().context("replicas")? {
            let address = own_address();
            config = config.replace(&format!("{}.logs.svc", workload.name()), &address.to_string());
            services.push((workload.name().to_owned(), format!("{address}:3100")));
            containers.push(Container {
                hostname: format!("{}-{number}", workload.name()),
                address,
                arguments: words(&workload.containers()[0]["args"]),
                environment: [("POD_IP".to_owned(), address.to_string())].into(),
            });
        }
    }
    let members: Vec<_> = containers.iter().map(|container| format!("{}:7946", container.address)).collect();
    let config = config.replace("dns+skald-gossip.logs.svc:7946", &members.join("\n  - "));
    let overrides = find(&all, "ConfigMap", "skald-overrides")?.text("/data/overrides.yaml").to_owned();
    let trial = Trial { containers, files: vec![("config.yaml", config), ("overrides.yaml", overrides)] };
    let gateway = Gateway::at(own_address(), &services, &["-f", TRIAL], None).await?;
    trial.check(&gateway.url).await
}

/// The Compose file with its anchors resolved and the default of its variable.
fn compose() -> Result<Value> {
    let text = read("deploy/docker/docker-compose.cluster.yaml")?.replace("${STORE:-filesystem}", "filesystem");
    let mut compose: yaml_serde::Value = yaml_serde::from_str(&text)?;
    compose.apply_merge()?;
    Ok(serde_json::to_value(compose)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_compose_file_runs_on_a_shared_directory() -> Result<()> {
    let compose = compose()?;
    let mut config = read("deploy/docker/cluster/skald.yaml")?;
    let mut nginx = read("deploy/docker/cluster/nginx.conf")?;
    let scraped = read("deploy/docker/cluster/prometheus.yaml")?;
    let mut containers = Vec::new();
    for (name, service) in compose["services"].as_object().context("services")? {
        if service["image"] != compose["x-skald"]["image"] {
            continue;
        }
        let mounts =
            ["./cluster/skald.yaml:/etc/skald/config.yaml:ro", &format!("store:{STORE}"), &format!("{name}:{OWN}")];
        ensure!(words(&service["volumes"]) == mounts && service["hostname"] == **name, "{name}: {service}");
        ensure!(scraped.contains(&format!("- {name}:3100")), "{name} is not scraped");
        let address = own_address();
        for port in [3100, 7946] {
            config = config.replace(&format!("{name}:{port}"), &format!("{address}:{port}"));
        }
        nginx = nginx.replace(&format!("{name}:3100"), &format!("{address}:3100"));
        let environment = serde_json::from_value(service["environment"].clone())?;
        containers.push(Container {
            hostname: name.clone(),
            address,
            arguments: words(&service["command"]),
            environment,
        });
    }

    let (folder, front) = (tempfile::tempdir()?, own_address());
    let file = folder.path().join("nginx.conf");
    // No names are left to resolve, and nginx before 1.27.3 lacks the parameter.
    let nginx = nginx.replace(" resolve;", ";").replace("listen 3100", &format!("listen {front}:3100"));
    fs::write(&file, nginx.replace(" /tmp/", &format!(" {}/", folder.path().display())))?;
    let mut gateway = Command::new("nginx");
    // Workers would outlive a killed master.
    gateway.arg("-c").arg(file).args(["-e", "stderr", "-g", "daemon off; master_process off;"]);
    let _gateway = gateway.kill_on_drop(true).spawn().context("nginx")?;
    let url = format!("http://{front}:3100");
    until("nginx listens", async || Ok(get(format!("{url}/none")).await.is_ok())).await?;
    Trial { containers, files: vec![("config.yaml", config)] }.check(&url).await
}

/// The paths of the two gateways are listed twice, and must agree.
#[test]
fn both_gateways_route_alike() -> Result<()> {
    let all = render(&["-f", TRIAL])?;
    let routes = |nginx: &str| -> BTreeMap<String, String> {
        let route = |block: &str| {
            let upstream = block.split_once("proxy_pass http://")?.1.split_once(';')?.0;
            // Compose knows no readiness, and so needs no Service for the status page.
            let role = upstream.trim_start_matches("skald-").trim_end_matches("-1").trim_end_matches("-status");
            Some((block.split_once(" {")?.0.to_owned(), role.to_owned()))
        };
        nginx.split("location ").skip(1).filter_map(route).collect()
    };
    let of_chart = routes(find(&all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf"));
    let of_compose = routes(&read("deploy/docker/cluster/nginx.conf")?);
    ensure!(of_chart.len() > 20 && of_compose == of_chart, "{of_compose:#?}\n{of_chart:#?}");
    Ok(())
}
