//! The S3 server of the chart and of Compose never starts on another server's volume.

use std::{collections::BTreeMap, fs, os::unix::fs::symlink, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use regex::Regex;
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{find, render},
    read,
};

const SCRIPT: &str = "deploy/helm/skald/files/s3-server.sh";
const MINIKUBE: &str = "deploy/helm/skald/values-minikube.yaml";

/// Files on a volume, as the real servers leave them. A name that ends with `/` is an empty folder.
const NEW: &[&str] = &["lost+found/1", "filerldb2/"];
const MINIO: &[&str] = &[".minio.sys/format.json", "skald/log/xl.meta"];
const SEAWEEDFS: &[&str] = &["m9333/log", "filerldb2/00/LOG", "vol_dir.uuid", "skald_1.dat"];
const OF_ANOTHER_SERVER: &[&str] = &["skald/log/1"];

/// A container's script and its variables.
struct Container {
    script: String,
    environment: BTreeMap<String, String>,
}

impl Container {
    fn of_chart() -> Result<Self> {
        let all = render(&["-f", MINIKUBE])?;
        let set = find(&all, "StatefulSet", "skald-minio")?;
        let variables = set.list("/spec/template/spec/containers/0/env").iter();
        let variable = |it: &Value| Some((it["name"].as_str()?.to_owned(), it["value"].as_str()?.to_owned()));
        let script = set.text("/spec/template/spec/containers/0/command/2").to_owned();
        Ok(Self { script, environment: variables.filter_map(variable).collect() })
    }

    fn of_compose() -> Result<Self> {
        let compose: Value = yaml_serde::from_str(&read("deploy/docker/docker-compose.yaml")?)?;
        let service = &compose["services"]["minio"];
        let target = service["entrypoint"][1].as_str().context("no script")?;
        ensure!(service["volumes"][0] == format!("{}:{target}:ro", SCRIPT.replace("deploy", "..")), "{service}");
        Ok(Self { script: read(SCRIPT)?, environment: serde_json::from_value(service["environment"].clone())? })
    }

    /// Runs the script in an image whose `program` only prints its arguments. Returns the output, or the refusal.
    fn start(&self, program: &str, command: &str, files: &[&str]) -> Result<Result<String, String>> {
        let (image, volume) = (tempfile::tempdir()?, tempfile::tempdir()?);
        for (name, real) in [("sh", "sh"), ("ls", "ls"), ("mkdir", "mkdir"), ("grep", "true"), (program, "echo")] {
            symlink(Path::new("/bin").join(real), image.path().join(name))?;
        }
        for name in files {
            let (folder, file) = name.rsplit_once('/').unwrap_or(("", name));
            fs::create_dir_all(volume.path().join(folder))?;
            if !file.is_empty() {
                fs::write(volume.path().join(name), "")?;
            }
        }
        let path = volume.path().to_str().context("a path")?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &self.script.replace("/data", path)]).envs(&self.environment);
        let output = shell.env("PATH", image.path()).env("S3_COMMAND", command).output()?;
        if !output.status.success() {
            return Ok(Err(String::from_utf8(output.stderr)?));
        }
        Ok(Ok(String::from_utf8(output.stdout)?.replace(path, "/data")))
    }
}

#[test]
fn a_server_starts_only_on_a_new_volume_or_its_own() -> Result<()> {
    let both = [MINIO, SEAWEEDFS].concat();
    for (container, setting) in [(Container::of_chart()?, "minio.image"), (Container::of_compose()?, "S3_IMAGE")] {
        for (program, command, files, expected) in [
            ("weed", "", &[][..], Ok("-dir=/data")),
            ("weed", "", NEW, Ok("-dir=/data")),
            ("weed", "", SEAWEEDFS, Ok("-dir=/data")),
            ("weed", "", MINIO, Err("To keep MinIO")),
            ("weed", "", &both[..], Err("To keep MinIO")),
            ("weed", "weed own", MINIO, Err("To keep MinIO")),
            ("weed", "weed own", SEAWEEDFS, Ok("own")),
            ("weed", "", OF_ANOTHER_SERVER, Err("SeaweedFS did not write")),
            ("minio", "", NEW, Ok("--certs-dir")),
            ("minio", "", MINIO, Ok("--certs-dir")),
            ("minio", "", &both[..], Ok("--certs-dir")),
            ("minio", "", SEAWEEDFS, Err("To keep SeaweedFS")),
            ("minio", "", OF_ANOTHER_SERVER, Err("MinIO did not write")),
            ("another", "another $BUCKET", OF_ANOTHER_SERVER, Ok("skald")),
            ("another", "", NEW, Err("neither weed nor minio")),
        ] {
            let found = container.start(program, command, files)?;
            let is_right = match (&found, expected) {
                (Ok(output), Ok(part)) => output.contains(part),
                (Err(refusal), Err(part)) => refusal.contains(part) && refusal.contains(setting),
                _ => false,
            };
            ensure!(is_right, "{setting}: {program} `{command}` on {files:?}: {found:?}");
        }
    }
    Ok(())
}

/// `seaweedfs.env` repeats the defaults, as the example for other servers.
#[test]
fn all_files_name_the_same_seaweedfs() -> Result<()> {
    let example = read("deploy/docker/seaweedfs.env")?;
    let arguments = Container::of_compose()?.start("weed", "", NEW)?.map_err(anyhow::Error::msg)?;
    ensure!(example.contains(&format!("exec weed {}'", arguments.trim())), "{arguments}");
    for flag in ["-master.telemetry=false", "-s3.port.iceberg=0"] {
        ensure!(arguments.contains(flag), "{arguments}");
    }
    let image = Regex::new("S3_IMAGE=(.+)")?.captures(&example).context("no image")?[1].to_owned();
    for name in ["docker/docker-compose.yaml", "helm/skald/values.yaml", "helm/skald/values-seaweedfs.yaml"] {
        ensure!(read(&format!("deploy/{name}"))?.contains(&image), "{name} lacks {image}");
    }
    Ok(())
}

/// Its gRPC port has no login.
#[test]
fn only_the_s3_port_of_seaweedfs_is_reachable() -> Result<()> {
    let all = render(&["-f", MINIKUBE])?;
    let policy = find(&all, "NetworkPolicy", "skald-minio")?;
    let [rule] = policy.list("/spec/ingress") else { anyhow::bail!("not one rule: {}", policy.0) };
    ensure!(rule["ports"] == json!([{"port": "s3"}]) && rule["from"].is_array(), "{rule}");
    ensure!(policy.0["spec"]["podSelector"] == find(&all, "StatefulSet", "skald-minio")?.0["spec"]["selector"]);
    Ok(())
}
