//! First steps after a build: the binary without a configuration, and the dev cluster.

use std::{
    fs,
    net::{Ipv4Addr, TcpStream},
    path::PathBuf,
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use skald_testkit::{Binaries, Client, Line, Redis, Service, Topology, cluster::own_address, load::now};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
    time::{sleep, timeout},
};

use crate::TIMEOUT;

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A program run as if in a terminal: its output is read, and SIGINT stops it.
pub(crate) struct Started(Child);

impl Started {
    pub(crate) fn new(command: &mut Command) -> Result<Self> {
        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
        child.spawn().map(Self).with_context(|| format!("starting {command:?}"))
    }

    pub(crate) fn pid(&self) -> Result<u32> {
        self.0.id().context("it has ended")
    }

    /// Returns the output up to the first line that contains `last`.
    pub(crate) async fn printed(&mut self, last: &str) -> Result<String> {
        let mut lines = BufReader::new(self.0.stdout.take().context("read before")?).lines();
        let mut text = String::new();
        let reading = async {
            while !text.contains(last) {
                let line = lines.next_line().await?.with_context(|| format!("ended after printing {text}"))?;
                text = format!("{text}{line}\n");
            }
            anyhow::Ok(())
        };
        timeout(TIMEOUT, reading).await.with_context(|| format!("no {last:?}"))??;
        // Keep draining the output, so that later writes do not fail.
        tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
        Ok(text)
    }

    pub(crate) async fn interrupt(mut self) -> Result<()> {
        let status = Command::new("kill").args(["-INT", &self.pid()?.to_string()]).status().await.context("kill")?;
        ensure!(status.success(), "no signal was sent");
        let status = timeout(TIMEOUT, self.0.wait()).await.context("it does not stop")??;
        ensure!(status.success(), "ended with {status}");
        Ok(())
    }
}

/// Sets only the listen address, to leave the port free for others, and the disk threshold.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_configuration_nothing_is_lost_by_a_restart() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let address = own_address();
    let url = format!("http://{address}:3100");
    let client = Client::new(vec![url.clone()], vec![url.clone()], "ignored")?;
    let begun = now();
    let mut pushed = Vec::new();
    for life in 0..3 {
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        // The test must not depend on how full the host's disk is.
        command.args([&format!("-server.http_listen_address={address}"), "-ingester.wal.disk_full_threshold=1"]);
        command.current_dir(&folder);
        let mut skald = Started::new(&mut command)?;
        let text = skald.printed("Ctrl-C").await?;
        for place in [
            format!("push      {url}/loki/api/v1/push"),
            format!("query     {url}/loki/api/v1/query_range"),
            format!("open      {url}/  to search your logs, or to load an example\n"),
            format!("data      {}\n", folder.path().join("data").display()),
            format!("listens   on {address}:3100. Nobody must log in, but only this machine reaches it.\n"),
            "-server.http_listen_address=0.0.0.0 opens it to other machines\n".to_owned(),
            format!("gRPC      on {address}:9095, for OpenTelemetry exporters\n"),
        ] {
            ensure!(text.contains(&place), "{place} is not in {text}");
        }
        let found = client.lines(r#"{app=~".+"}"#, begun, now(), 1000).await?;
        ensure!(found == pushed, "life {life}: {} lines of {}", found.len(), pushed.len());
        for app in ["a", "b", "c"] {
            let lines: Vec<_> = (0..50).map(|n| Line { timestamp: now(), text: format!("{life} {app} {n}") }).collect();
            let (status, response) = client.push_once(&[("app", app)], &lines).await?;
            ensure!(status == 204, "life {life}, {app}: {status} {response}");
            pushed.extend(lines);
        }
        skald.interrupt().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_of_the_banner_work_as_printed() -> Result<()> {
    for flag in ["-auth_enabled=false", "-auth_enabled=true", "-server.http_path_prefix=/logs"] {
        let folder = tempfile::tempdir().context("a folder")?;
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.arg(format!("-server.http_listen_address={}", own_address()));
        command.args([flag, "-ingester.wal.disk_full_threshold=1"]).env("PATH", folder.path()).current_dir(&folder);
        let mut skald = Started::new(&mut command)?;
        let banner = skald.printed("Ctrl-C").await?;
        let (_, steps) = banner.split_once("in another terminal:").context("no commands")?;
        let script: Vec<_> =
            steps.lines().filter(|line| line.starts_with("  ")).chain(["skaldctl --version"]).collect();
        let mut shell = Command::new("/bin/sh");
        let done = shell.args(["-ec", &script.join("\n")]).env_clear().current_dir(&folder).output().await?;
        ensure!(
            done.status.success() && String::from_utf8_lossy(&done.stdout).contains("hello, skald"),
            "{banner}{done:?}"
        );
        skald.interrupt().await?;
    }
    Ok(())
}

/// Loki's simple scalable deployment: one process for each group of roles.
#[tokio::test(flavor = "multi_thread")]
async fn read_write_and_backend_are_a_cluster() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let addresses = [own_address(), own_address(), own_address()];
    let [read, write, backend] = addresses.map(|address| format!("http://{address}:3100"));
    // Each port is bound to a different address, so each process must advertise the right one.
    let beside = |address: Ipv4Addr, step| Ipv4Addr::from_bits(address.to_bits() + step);
    let mut processes = Vec::new();
    for (target, address) in ["read", "write", "backend"].into_iter().zip(addresses) {
        let settings = [
            ("target", target.to_owned()),
            ("server.http_listen_address", address.to_string()),
            ("server.grpc_listen_address", beside(address, 1).to_string()),
            ("memberlist.bind_addr", beside(address, 2).to_string()),
            ("common.ring.instance_id", target.to_owned()),
            ("common.path_prefix", folder.path().join(target).display().to_string()),
            ("memberlist.join_members", format!("{}:7946", beside(addresses[1], 2))),
            ("storage_config.filesystem.directory", folder.path().join("objects").display().to_string()),
            ("ruler.evaluation.query_frontend.address", read.clone()),
            ("ingester.wal.disk_full_threshold", "1".to_owned()),
        ];
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.args(settings.map(|(path, value)| format!("-{path}={value}"))).current_dir(&folder);
        // Calls within a cluster bypass an outbound proxy. Nothing listens at this one.
        command.env("HTTP_PROXY", format!("http://{address}:3128")).env_remove("NO_PROXY").env_remove("no_proxy");
        processes.push(Started::new(&mut command)?);
    }
    for process in &mut processes {
        process.printed("Ctrl-C").await?;
    }
    for (step, own) in (0..).zip([3100, 9095, 7946]) {
        for port in [3100, 9095, 7946] {
            let at = (beside(addresses[0], step), port);
            ensure!(TcpStream::connect(at).is_ok() == (port == own), "{at:?}");
        }
    }

    let rule = r#"{name: g, interval: 1s, rules: [{alert: A, expr: 'sum(count_over_time({app="a"}[1h])) > 2'}]}"#;
    let client = Client::new(vec![write], vec![read.clone()], "ignored")?;
    let posted = reqwest::Client::new().post(format!("{backend}/loki/api/v1/rules/n")).body(rule).send().await?;
    ensure!(posted.status() == 202, "{posted:?}");
    let (begun, rules) = (now(), Client::new(Vec::new(), vec![backend], "ignored")?);
    let lines: Vec<_> = (0..3).map(|n| Line { timestamp: now(), text: format!("line {n}") }).collect();
    let evaluated = async {
        // Pushes and queries are rejected until the three processes have discovered each other.
        ensure!(client.push(&[("app", "a")], &lines, 100).await?, "pushes are refused");
        while !rules.get("/prometheus/api/v1/alerts", &[]).await?.1.contains("firing") {
            sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(())
    };
    timeout(TIMEOUT, evaluated).await.context("no alert")??;
    let found = client.lines(r#"{app="a"}"#, begun, now(), 10).await?;
    ensure!(found == lines, "{found:?}");
    for process in processes {
        process.interrupt().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_on_a_laptop_leaves_nothing_behind() -> Result<()> {
    let program = Binaries::locate()?.all_in_one().with_file_name("skald-dev-cluster");
    let mut command = Command::new(&program);
    command.env("SKALD_BIN_DIR", program.parent().context("a folder")?);
    let mut cluster = Started::new(&mut command)?;
    let text = cluster.printed("stops the cluster").await?;
    let rows = |words: [&str; 2]| text.lines().filter(|line| words.iter().all(|word| line.contains(word))).count();
    ensure!(rows(["127.", " ready "]) == Topology::laptop().processes(), "{text}");
    ensure!(rows([Service::Ingester.name(), " ACTIVE "]) == Topology::laptop().ingesters, "{text}");
    let data = text.lines().find_map(|line| line.strip_prefix("data ")).context("no data")?;
    let data = PathBuf::from(data.split_whitespace().next().context("no folder")?);
    ensure!(data.exists(), "{} is not there", data.display());

    let children = children(cluster.pid()?)?;
    let expected = Topology::laptop().processes() + usize::from(Redis::is_installed());
    ensure!(children.len() == expected, "{} children, expected {expected}", children.len());
    cluster.interrupt().await?;
    let left: Vec<_> = children.iter().filter(|child| child.exists()).collect();
    ensure!(left.is_empty() && !data.exists(), "left behind: {left:?} {}", data.display());
    Ok(())
}

/// Returns the `/proc` directories of the children of `parent`.
fn children(parent: u32) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir("/proc").context("/proc")?.filter_map(|entry| Some(entry.ok()?.path()));
    let is_child = |path: &PathBuf| {
        // The program name may contain parentheses. It is followed by the state and the parent's ID.
        let stat = fs::read_to_string(path.join("stat")).unwrap_or_default();
        let fields = stat.rsplit_once(')').map(|(_, fields)| fields.to_owned()).unwrap_or_default();
        fields.split_whitespace().nth(1) == Some(&parent.to_string())
    };
    Ok(entries.filter(is_child).collect())
}
