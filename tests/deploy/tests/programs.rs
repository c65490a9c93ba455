//! The binaries accept the arguments and files that the chart renders.

use std::{
    collections::BTreeSet,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use skald_config::{Config, Program, Role};
use skald_deploy_tests::{
    chart::{Object, cases, render},
    root, tools,
};
use skald_testkit::Binaries;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    time::timeout,
};

use crate::closed;

/// The pods' environment, with values that expose quoting mistakes.
pub(crate) const ENVIRONMENT: [(&str, &str); 5] = [
    ("POD_IP", "10.1.2.3"),
    ("S3_ACCESS_KEY", "0123"),
    ("S3_SECRET_KEY", "a#b: \"c'd"),
    ("REDIS_PASSWORD", "true"),
    ("KAFKA_PASSWORD", "1e3"),
];

/// Checks `arguments` with `-verify-config`. Any warning is a failure, except the one about a TLS transition.
pub(crate) fn verify(arguments: &[String]) -> Result<()> {
    let mut command = Command::new(Binaries::locate()?.all_in_one());
    command.args(arguments).arg("-verify-config").envs(ENVIRONMENT).current_dir(root());
    let output = command.output().context("running skald")?;
    let output_text = String::from_utf8_lossy(&output.stderr);
    let is_quiet = output_text.lines().all(|line| line.contains("server.tls_transition is set"));
    ensure!(output.status.success() && is_quiet, "{arguments:?}: {output_text}");
    Ok(())
}

/// The value of `key` in the ConfigMap `name`.
fn file<'a>(all: &'a [Object], name: &str, key: &str) -> Result<&'a str> {
    let map = all.iter().find(|object| object.kind() == "ConfigMap" && object.name() == name);
    map.and_then(|map| map.0["data"][key].as_str()).with_context(|| format!("no {key} in {name}"))
}

#[test]
fn rendered_arguments_and_files_are_accepted() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let path = |name: &str| folder.path().join(name).display().to_string();
    closed::secrets(folder.path(), &["skald.logs.svc"])?;
    for (case, all) in cases()? {
        let config = all.iter().find(|o| o.kind() == "ConfigMap" && o.0["data"]["config.yaml"].is_string());
        let name = config.context("no configuration")?.name().to_owned();
        std::fs::write(path("config.yaml"), closed::with_secrets(file(all, &name, "config.yaml")?, folder.path()))
            .context("a file")?;
        let overrides = file(all, &format!("{name}-overrides"), "overrides.yaml")?;
        std::fs::write(path("overrides.yaml"), overrides).context("a file")?;
        let mut roles = BTreeSet::new();
        for container in all.iter().flat_map(Object::containers).filter(|c| c["name"] == "skald") {
            let given = container["args"].as_array().context("no arguments")?;
            let mut arguments: Vec<String> = given.iter().filter_map(Value::as_str).map(str::to_owned).collect();
            roles.extend(arguments.iter().find_map(|a| a.strip_prefix("-target=")).map(str::to_owned));
            for argument in &mut arguments {
                *argument = argument.replace("/etc/skald/config.yaml", &path("config.yaml"));
            }
            arguments.push(format!("-runtime_config.file={}", path("overrides.yaml")));
            verify(&arguments).context(*case)?;
        }
        let every: BTreeSet<_> = match case.starts_with("single") || *case == "replicated" {
            true => BTreeSet::from(["all".to_owned()]),
            false => {
                let kafka = matches!(*case, "every source" | "growing").then_some(Role::Kafka);
                let equal_pods = (*case == "growing").then(|| "all".to_owned());
                Role::ALL.into_iter().chain(kafka).map(|role| role.name().to_owned()).chain(equal_pods).collect()
            }
        };
        ensure!(roles == every, "{case} starts {roles:?}");
    }
    Ok(())
}

/// Ports and paths appear twice in the chart, in the configuration and in the pods, and must agree.
#[test]
fn pods_open_the_ports_of_the_configuration() -> Result<()> {
    let all = render(&[])?;
    let config: Value = yaml_serde::from_str(file(&all, "skald", "config.yaml")?).context("YAML")?;
    for container in all.iter().flat_map(Object::containers).filter(|c| c["name"] == "skald") {
        let open = |name: &str| {
            let ports = container["ports"].as_array().into_iter().flatten();
            ports.filter(|port| port["name"] == name).map(|port| port["containerPort"].clone()).next()
        };
        ensure!(open("http-metrics").as_ref() == Some(&config["server"]["http_listen_port"]));
        ensure!(open("grpc").as_ref() == Some(&config["server"]["grpc_listen_port"]));
        ensure!(open("gossip").as_ref() == Some(&config["memberlist"]["bind_port"]));
        let mounts = container["volumeMounts"].as_array().into_iter().flatten();
        let writable: Vec<_> = mounts.filter(|m| m["readOnly"] != true).map(|m| m["mountPath"].clone()).collect();
        ensure!(writable.contains(&config["common"]["path_prefix"]), "the data folder is not writable: {writable:?}");
    }
    let join = config["memberlist"]["join_members"][0].as_str().context("join_members")?;
    let gossip =
        all.iter().find(|o| o.kind() == "Service" && o.name() == "skald-gossip").context("no gossip service")?;
    ensure!(join == format!("dns+{}.logs.svc:{}", gossip.name(), gossip.0["spec"]["ports"][0]["port"]), "{join}");
    Ok(())
}

#[test]
fn files_of_the_images_are_accepted() -> Result<()> {
    verify(&["-config.file=deploy/docker/skald.yaml".to_owned(), "-config.expand-env".to_owned()])
}

#[tokio::test]
async fn a_start_on_loopback_by_default_names_the_setting_that_opens_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let file = "auth_enabled: false\nserver: {http_listen_port: 0, grpc_listen_port: 0, log_level: warn}";
    std::fs::write(folder.path().join("skald.yaml"), file)?;
    let mut command = tokio::process::Command::new(Binaries::locate()?.all_in_one());
    command.arg("-config.file=skald.yaml").env_remove("SKALD_ALL_ADDRESSES").current_dir(folder.path());
    let mut skald = command.stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut lines = BufReader::new(skald.stderr.take().context("no stderr")?).lines();
    while let Some(line) = timeout(Duration::from_mins(1), lines.next_line()).await?? {
        if line.contains("set server.http_listen_address to 0.0.0.0") {
            ensure!(line.contains("address=127.0.0.1:"), "{line}");
            return Ok(());
        }
    }
    bail!("the server has ended")
}

/// Probes and Services do not reach a pod's loopback, and a custom image may lack the variable that opens the ports.
#[test]
fn pods_listen_on_all_addresses_with_any_image() -> Result<()> {
    for (case, all) in cases()? {
        let config = all.iter().find_map(|object| object.0["data"]["config.yaml"].as_str()).context(*case)?;
        for container in all.iter().flat_map(Object::containers).filter(|c| c["name"] == "skald") {
            let variables = container["env"].as_array().context("no variables")?;
            let lookup = |name: &str| {
                let variable = variables.iter().find(|variable| variable["name"] == name)?;
                Some(variable["value"].as_str().unwrap_or("10.1.2.3").to_owned())
            };
            let arguments = container["args"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let loaded =
                Config::load_with(Program::Server, arguments.map(str::to_owned), lookup, |_| Ok(config.to_owned()));
            ensure!(loaded.context(*case)?.config.server.http_listen_address.is_empty(), "{case}");
        }
    }
    Ok(())
}

/// The image's health check is a valid command. Exit code 1 means not ready, and 2 means a usage error.
#[test]
fn the_health_check_is_understood() -> Result<()> {
    let dockerfile = skald_deploy_tests::read("deploy/docker/Dockerfile")?;
    let line = dockerfile.lines().find_map(|line| line.trim().strip_prefix("CMD ")).context("no health check")?;
    let words: Vec<String> = serde_json::from_str(line).context("the health check")?;
    ensure!(words[0] == "/usr/bin/skaldctl", "{words:?}");
    let skaldctl = Binaries::locate()?.all_in_one().with_file_name("skaldctl");
    // Nothing listens on port 1.
    let arguments = words[1..].iter().map(|word| word.replace(":3100", ":1"));
    let output = Command::new(skaldctl).args(arguments).output().context("running skaldctl")?;
    ensure!(output.status.code() == Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// The `helm test` script fails if it cannot push.
#[test]
fn the_roundtrip_fails_without_a_server() -> Result<()> {
    let script = Path::new("deploy/helm/skald/files/roundtrip.sh");
    let mut command = Command::new("sh");
    command.arg(script).current_dir(root()).envs([("TENANT", "t"), ("PUSH_ATTEMPTS", "2")]);
    command.envs([("PUSH_URL", "http://127.0.0.1:1"), ("QUERY_URL", "http://127.0.0.1:1")]);
    ensure!(tools::output(command).is_err(), "a push to nobody succeeds");
    Ok(())
}
