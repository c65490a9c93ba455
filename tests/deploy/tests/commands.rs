//! Every command of `skaldctl` that takes a configuration works with every configuration that is shipped.

use std::{fs, net::SocketAddr, path::Path};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{CHART, Object, cases, find, render},
    read, root,
};
use skald_testkit::{
    Binaries,
    s3::{ACCESS_KEY_ID, S3Server, SECRET_ACCESS_KEY},
};
use tokio::process::Command;

use crate::platform::{example, render_with};

/// The configurations outside the chart.
const FILES: [&str; 5] = [
    "config/cluster.yaml",
    "config/single.yaml",
    "deploy/docker/cluster/skald.yaml",
    "deploy/docker/skald.yaml",
    "deploy/release/skald.yaml",
];

/// The cases of the chart that add settings which no values file has.
const CASES: [&str; 3] = ["every switch on", "closed, by cert-manager", "every source"];

/// The sample of Loki's volume has lines of a fixed date. The tenant keeps them, whatever the shipped retention.
const OVERRIDES: &str = "overrides: {shop: {retention_period: 0s}}";

/// The configurations of all values files of the chart, of [`CASES`] and of [`FILES`], each after its name.
fn configurations() -> Result<Vec<(String, String)>> {
    let config = |all: &[Object]| anyhow::Ok(find(all, "ConfigMap", "skald")?.text("/data/config.yaml").to_owned());
    let mut found = Vec::new();
    for entry in fs::read_dir(root().join(CHART))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.starts_with("values") && name.ends_with(".yaml") {
            found.push((name.clone(), config(&render(&["-f", &format!("{CHART}/{name}")])?)?));
        }
    }
    ensure!(found.iter().any(|(_, text)| text.contains("zone_awareness_enabled: true")), "no values file has zones");
    for name in CASES {
        let (_, all) = cases()?.iter().find(|(case, _)| *case == name).context(name)?;
        found.push((name.to_owned(), config(all)?));
    }
    for path in FILES {
        found.push((path.to_owned(), read(path)?));
    }
    Ok(found)
}

/// Changes only the places that this machine lacks: the bucket, and the file of overrides.
fn localised(text: &str, s3: &S3Server, objects: &Path) -> Result<String> {
    let mut config: Value = yaml_serde::from_str(text)?;
    let store = &mut config["storage_config"];
    if store["backend"] == "filesystem" || store["backend"].is_null() {
        fs::create_dir(objects)?;
        store["filesystem"]["directory"] = json!(objects);
    } else {
        store["s3"]["endpoint"] = json!(s3.endpoint);
        store["s3"]["access_key_id"] = json!(ACCESS_KEY_ID);
        store["s3"]["secret_access_key"] = json!(SECRET_ACCESS_KEY);
    }
    config["runtime_config"]["file"] = json!("overrides.yaml");
    Ok(config.to_string())
}

/// Runs `skaldctl` in `folder`, with the variables of a pod. Returns all that it prints.
async fn skaldctl(folder: &Path, arguments: &str) -> Result<String> {
    let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
    command.args(arguments.split(' ')).arg("--config.expand-env").current_dir(folder);
    let output = command.envs(crate::programs::ENVIRONMENT).env("STORE", "s3").output().await?;
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{arguments}: {text}");
    Ok(text.into_owned())
}

/// It also runs without the servers' variables, as in a restore.
#[tokio::test]
async fn skaldctl_warns_of_variables_without_a_value() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    fs::create_dir(folder.join("objects"))?;
    let config = "auth: {users_file: '${NO_USERS}'}\nstorage_config: {filesystem: {directory: objects}}";
    fs::write(folder.join("skald.yaml"), config)?;
    std::os::unix::fs::symlink(root().join("docs/example-loki"), folder.join("loki"))?;
    fs::write(folder.join("loki.yaml"), read("docs/example-loki/loki.yaml")? + "\nruler: {external_url: '${NO_URL}'}")?;
    let output =
        skaldctl(folder, "import loki --config loki.yaml --expand-env --no-wait --config.file=skald.yaml").await?;
    for warning in ["auth.users_file: ${NO_USERS} has no value", "ruler.external_url: ${NO_URL} has no value"] {
        ensure!(output.matches(warning).count() == 1, "{output}");
    }
    fs::write(folder.join("s3.yaml"), "storage_config: {backend: s3, s3: {bucketnames: '${NO_BUCKET:?ask Ann}'}}")?;
    let error = skaldctl(folder, "bucket verify --config.file=s3.yaml").await.err().context("there is no bucket")?;
    ensure!(format!("{error:#}").contains("${NO_BUCKET} has no value: ask Ann"), "{error:#}");
    Ok(())
}

/// The values of the migration guide, which has the import as a job.
fn migration_values() -> Result<String> {
    example("docs/migrating-from-loki.md", "From the simple scalable mode")
}

#[test]
fn the_import_job_is_given_a_server_unless_it_names_one() -> Result<()> {
    let closed = "closed.enabled=true,closed.secret=users,closed.tlsSecret=tls";
    for (settings, expected) in [
        ("mode=replicated", "--addr=http://skald-all.logs.svc:3100"),
        ("mode=single,gateway.enabled=false", "--addr=http://skald.logs.svc:3100"),
        ("mode=microservices", "--addr=http://skald-query-frontend.logs.svc:3100"),
        (closed, "--addr=https://skald-all.logs.svc:3100 --ca-cert=/etc/skald-tls/ca.crt"),
        (&*format!("{closed},jobs.import.args={{import,loki,--addr=https://logs}}"), ""),
    ] {
        let all = render_with(&migration_values()?, &["--set", settings])?;
        let container = &find(&all, "CronJob", "skald-import")?.containers()[0];
        let args = Vec::from_iter(container["args"].as_array().into_iter().flatten().filter_map(Value::as_str));
        let line = args.join(" ");
        let added = line.split_once("--config.expand-env").map(|(_, rest)| rest.trim());
        ensure!(added == Some(expected), "{settings}: {line}");
    }
    Ok(())
}

/// Runs the job with its mounts below a folder. Loki's ConfigMaps have the names and paths of Loki's chart.
#[tokio::test(flavor = "multi_thread")]
async fn the_import_job_of_the_migration_guide_runs_and_notices_a_shorter_retention() -> Result<()> {
    let s3 = S3Server::start(SocketAddr::from(([127, 0, 0, 1], 0))).await?;
    for (settings, code, expected) in
        [("mode=replicated", 0, "Lines imported: 48."), ("overrides.shop.retention_period=30d", 1, "(tenants: shop)")]
    {
        let all = render_with(&migration_values()?, &["--set", settings])?;
        let pod = Object(find(&all, "CronJob", "skald-import")?.pod().context("no pod")?.clone());
        let folder = tempfile::tempdir()?;
        let folder = folder.path();
        let config = localised(find(&all, "ConfigMap", "skald")?.text("/data/config.yaml"), &s3, folder)?;
        fs::write(
            folder.join("overrides.yaml"),
            find(&all, "ConfigMap", "skald-overrides")?.text("/data/overrides.yaml"),
        )?;
        let loki = read("docs/example-loki/loki.yaml")?
            .replace("loki/chunks", "${LOKI_CHUNKS}")
            .replace("loki/overrides.yaml", "etc/loki/runtime-config/runtime-config.yaml")
            + "compactor: {retention_enabled: true}\nlimits_config: {retention_period: 30d}\n";
        for volume in pod.list("/spec/volumes") {
            let (name, text) = match (volume["name"].as_str(), volume["configMap"]["name"].as_str()) {
                (Some("config"), _) => ("config.yaml", config.as_str()),
                (_, Some("loki")) => ("config.yaml", loki.as_str()),
                (_, Some("loki-runtime")) => ("runtime-config.yaml", OVERRIDES),
                _ => continue,
            };
            let mount = pod.list("/spec/containers/0/volumeMounts").iter().find(|it| it["name"] == volume["name"]);
            let path = mount.and_then(|mount| mount["mountPath"].as_str()?.strip_prefix('/')).context("no mount")?;
            fs::create_dir_all(folder.join(path))?;
            fs::write(folder.join(path).join(name), text)?;
        }
        let args = pod.list("/spec/containers/0/args").iter().filter_map(Value::as_str);
        let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
        // There is no server to wait for.
        command.args(args.map(|arg| arg.replace("/etc/", "etc/"))).arg("--no-wait").current_dir(folder);
        command.envs(crate::programs::ENVIRONMENT).env("LOKI_CHUNKS", root().join("docs/example-loki/chunks"));
        let output = command.output().await?;
        let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.code() == Some(code) && text.contains(expected), "{settings}: {text}");
    }
    Ok(())
}

async fn run_commands(text: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
    let servers = [S3Server::start(loopback).await?, S3Server::start(loopback).await?];
    for (name, s3) in ["first", "second"].into_iter().zip(&servers) {
        fs::write(folder.join(name).with_extension("yaml"), localised(text, s3, &folder.join(name))?)?;
    }
    fs::write(folder.join("overrides.yaml"), OVERRIDES)?;
    fs::write(
        folder.join("rules.yaml"),
        "overrides: {fake: {ingestion_rules: [{name: quiet, action: drop, selector: '{app=\"a\"}'}]}}",
    )?;
    fs::write(folder.join("lines.txt"), "a\nb\n")?;
    std::os::unix::fs::symlink(root().join("docs/example-loki"), folder.join("loki"))?;

    for (command, expect) in [
        ("import loki --config loki/loki.yaml --no-wait --config.file=first.yaml", "Lines imported: 48."),
        ("bucket verify --config.file=first.yaml", "48 lines"),
        ("bucket repair --apply --config.file=first.yaml", "there is nothing to repair"),
        ("catalog inspect --config.file=first.yaml", "2 sections in the root"),
        ("backup create --repo backups --config.file=first.yaml", "copied and verified"),
        ("backup restore --repo backups --config.file=second.yaml", "restored "),
        ("bucket verify --config.file=second.yaml", "48 lines"),
        ("try-rules lines.txt --labels app=a --overrides rules.yaml --config.file=first.yaml", "quiet"),
    ] {
        let output = skaldctl(folder, command).await?;
        ensure!(output.contains(expect), "{command}: {output}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_shipped_configuration_serves_import_repair_and_backup() -> Result<()> {
    for (name, text) in configurations()? {
        run_commands(&text).await.context(name)?;
    }
    Ok(())
}
