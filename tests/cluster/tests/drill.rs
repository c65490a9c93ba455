//! The drill of `/status`: each kind of fault is caused in a random process, and the verdict must name that process and the
//! cause. It must clear after the repair, and raise no alarm under load and during a rolling restart.
//!
//! `SKALD_TEST_SEED` chooses other processes. With `SKALD_TEST_LONG`, the cluster has the default heartbeat timeout.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use rand::prelude::*;
use serde_json::Value;
use skald_testkit::{Binaries, Cluster, Load, Service, Topology, cluster::own_address};

use crate::{TIMEOUT, cluster_of};

/// The limit that the manual states for the default heartbeat timeout.
const NAMED_WITHIN: Duration = Duration::from_secs(90);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Nothing listens on this port of the test's own address.
const CLOSED_PORT: u16 = 9;

/// A library that sets the wall clock of a process back by 12 minutes.
const SLOW_CLOCK: &str = "#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    long failed = syscall(SYS_clock_gettime, clock, time);
    if (!failed && clock == CLOCK_REALTIME) time->tv_sec -= 12 * 60;
    return (int)failed;
}
";

/// A library that moves the listener on `PORT` to `ADDRESS`, which has the effect of a firewall.
const MOVED_PORT: &str = "#include <arpa/inet.h>
#include <sys/syscall.h>
#include <unistd.h>
int bind(int socket, const struct sockaddr *address, socklen_t size) {
    if (address->sa_family != AF_INET) return (int)syscall(SYS_bind, socket, address, size);
    struct sockaddr_in moved = *(const struct sockaddr_in *)address;
    if (ntohs(moved.sin_port) == PORT) moved.sin_addr.s_addr = inet_addr(\"ADDRESS\");
    return (int)syscall(SYS_bind, socket, &moved, size);
}
";

struct Drill {
    cluster: Cluster,
    random: StdRng,
    /// The time at which the first processes are a heartbeat timeout old.
    aged_at: tokio::time::Instant,
}

impl Drill {
    async fn start() -> Result<Self> {
        let timeout = if std::env::var_os("SKALD_TEST_LONG").is_some() { 60 } else { 20 };
        let topology = Topology { volume_bytes: Some(64 << 20), redis: false, ..Topology::quick() };
        let seed = std::env::var("SKALD_TEST_SEED").map_or(Ok(1), |seed| seed.parse())?;
        let cluster = cluster_of(topology.with("common.ring.heartbeat_timeout", &format!("{timeout}s"))).await;
        let aged_at = tokio::time::Instant::now() + Duration::from_secs(timeout);
        let mut drill = Self { cluster, aged_at, random: StdRng::seed_from_u64(seed) };
        drill.expect_ok().await?;
        Ok(drill)
    }

    fn any(&mut self, services: &[Service]) -> String {
        let names: Vec<_> = services.iter().flat_map(|service| self.cluster.names(*service)).collect();
        names.choose(&mut self.random).cloned().unwrap_or_default()
    }

    /// The address of a random process other than `victim`.
    fn observer(&mut self, victim: &str) -> Result<String> {
        let others = self.cluster.processes().iter().filter(|process| process.is_running() && process.name() != victim);
        Ok(others.choose(&mut self.random).context("a process")?.http_url())
    }

    async fn status(&self, url: &str) -> Result<Value> {
        let request = self.cluster.http()?.get(format!("{url}/status")).header("accept", "application/json");
        Ok(serde_json::from_str(&request.send().await?.error_for_status()?.text().await?)?)
    }

    async fn wait(&self, url: &str, limit: Duration, is_right: impl Fn(&Value) -> bool) -> Result<Value> {
        let began = Instant::now();
        loop {
            let status = self.status(url).await?;
            if is_right(&status) {
                println!("{:>5.1} s  {}", began.elapsed().as_secs_f64(), status["verdict"]);
                return Ok(status);
            }
            if began.elapsed() > limit {
                bail!("{url} says {status}");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for a verdict that begins with `subject` and contains `cause`.
    async fn expect(&mut self, subject: &str, cause: &str) -> Result<()> {
        let url = self.observer(subject)?;
        let is_named = |status: &Value| {
            let verdict = status["verdict"].as_str().unwrap_or_default();
            status["state"] == "failing" && verdict.starts_with(subject) && verdict.contains(cause)
        };
        self.wait(&url, NAMED_WITHIN, is_named).await.with_context(|| format!("{subject}: {cause}"))?;
        Ok(())
    }

    async fn expect_ok(&mut self) -> Result<()> {
        self.cluster.wait_ready().await?;
        let (url, count) = (self.observer("")?, self.cluster.processes().iter().filter(|it| it.is_running()).count());
        let is_ok =
            |status: &Value| status["state"] == "ok" && status["processes"].as_array().map(Vec::len) == Some(count);
        self.wait(&url, TIMEOUT, is_ok).await.context("after the repair").map(drop)
    }

    /// Restarts `name` with a wrong setting, and then with the right one.
    async fn misconfigure(&mut self, name: &str, path: &str, value: &str, cause: &str) -> Result<()> {
        self.cluster.process(name)?.stop().await?;
        self.cluster.set(path, value);
        self.cluster.reconfigure(name)?.start()?;
        self.cluster.unset(path);
        self.expect(name, cause).await?;
        self.cluster.process(name)?.kill();
        self.cluster.reconfigure(name)?.start()?;
        self.expect_ok().await
    }

    /// Restarts `name` with a library from the C `code`, and then without it.
    async fn preload(&mut self, name: &str, code: &str, cause: &str) -> Result<()> {
        let [source, library, script] = ["fault.c", "fault.so", "faulty"].map(|file| self.cluster.folder().join(file));
        fs::write(&source, code)?;
        ensure!(Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&library, &source]).status()?.success());
        let skald = Binaries::locate()?.all_in_one();
        fs::write(
            &script,
            format!("#!/bin/sh\nLD_PRELOAD='{}' exec '{}' \"$@\"\n", library.display(), skald.display()),
        )?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755))?;
        let process = self.cluster.process(name)?;
        process.stop().await?;
        process.set_program(script);
        process.start()?;
        self.expect(name, cause).await?;
        let process = self.cluster.process(name)?;
        process.kill();
        process.set_program(skald);
        process.start()?;
        self.expect_ok().await
    }

    /// Returns the exit status and the output of `skaldctl status -o FORMAT`.
    fn skaldctl(&mut self, format: &str) -> Result<(Option<i32>, String)> {
        let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
        command.env_clear().args(["status", "-o", format, "--addr", &self.observer("")?]);
        let access = self.cluster.access();
        command.args(access.ca_file.iter().flat_map(|file| ["--ca-cert".as_ref(), file.as_os_str()]));
        command.args(access.token.iter().flat_map(|token| ["--bearer-token", token]));
        let output = command.output()?;
        Ok((output.status.code(), String::from_utf8(output.stdout)?))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_of_processes_are_named() -> Result<()> {
    let mut drill = Drill::start().await?;
    ensure!(drill.skaldctl("default")?.0 == Some(0));

    // A crash of an ingester, and of a process without a WAL.
    for services in [&[Service::Ingester][..], &[Service::Distributor, Service::Compactor, Service::Ruler]] {
        let name = drill.any(services);
        drill.cluster.process(&name)?.kill();
        drill.expect(&name, "no heartbeat").await?;
        drill.cluster.process(&name)?.start()?;
        drill.expect_ok().await?;
    }

    // A process that hangs.
    let name = drill.any(&[Service::Querier]);
    drill.cluster.process(&name)?.pause()?;
    drill.expect(&name, "cannot ").await?;
    drill.cluster.process(&name)?.resume()?;
    drill.expect_ok().await?;

    // An ingester that was stopped, and does not come back.
    let name = drill.any(&[Service::Ingester]);
    drill.cluster.process(&name)?.stop().await?;
    drill.expect("The ring has 2 of the 3 ingesters", &name).await?;
    drill.cluster.process(&name)?.start()?;
    drill.expect_ok().await?;

    // A wrong clock.
    let name = drill.any(&[Service::Distributor, Service::Querier]);
    drill.preload(&name, SLOW_CLOCK, "its clock is 12m behind").await?;

    // A process that gossips, and whose gRPC port others cannot reach.
    let name = drill.any(&[Service::Distributor, Service::Compactor]);
    let code = MOVED_PORT.replace("PORT", &drill.cluster.grpc_port().to_string());
    drill.preload(&name, &code.replace("ADDRESS", &own_address().to_string()), "gRPC port").await?;

    // A role without a process.
    drill.cluster.process("compactor-0")?.stop().await?;
    drill.expect("No process runs the compactor", "compaction waits").await?;
    let (exit_status, lines) = drill.skaldctl("jsonl")?;
    let first: Value = serde_json::from_str(lines.lines().next().context("a line")?)?;
    ensure!(exit_status == Some(3) && first["missing_roles"][0] == "compactor" && lines.lines().count() > 9, "{lines}");
    drill.cluster.process("compactor-0")?.start()?;
    drill.expect_ok().await
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_dependencies_are_named() -> Result<()> {
    let mut drill = Drill::start().await?;
    let load = Load::start(drill.cluster.client("t")?);

    let name = drill.any(&[Service::Ingester]);
    drill.cluster.process(&name)?.fill_disk()?;
    drill.expect(&name, "WAL disk").await?;
    drill.cluster.process(&name)?.free_disk()?;
    drill.expect_ok().await?;

    // The page must open although no process can use the bucket.
    drill.cluster.s3().pause();
    drill.expect("", "the object store").await?;
    let (url, began) = (drill.observer("")?, Instant::now());
    let page = drill.cluster.http()?.get(format!("{url}/status")).send().await?.text().await?;
    ensure!(page.contains("the object store") && page.contains("ingester-2"), "after {:?}: {page}", began.elapsed());
    drill.cluster.s3().resume();
    drill.expect_ok().await?;
    load.finish().await?;

    let name = drill.any(&[Service::Querier, Service::IndexGateway, Service::Compactor]);
    drill.misconfigure(&name, "storage_config.s3.secret_access_key", "wrong", "object store").await?;

    let name = drill.any(&[Service::Ingester]);
    let closed = format!("{}:{CLOSED_PORT}", drill.cluster.process(&name)?.address());
    drill.misconfigure(&name, "storage_config.s3.endpoint", &format!("http://{closed}"), "object store").await?;

    let rules = "{name: g, interval: 1s, rules: [{alert: Silence, expr: 'absent_over_time({app=\"none\"} [1m])'}]}";
    let url = format!("{}/loki/api/v1/rules/drill", drill.cluster.process("ruler-0")?.http_url());
    drill.cluster.http()?.post(url).header("X-Scope-OrgID", "t").body(rules).send().await?.error_for_status()?;
    let path = "ruler.evaluation.query_frontend.address";
    drill.misconfigure("ruler-0", path, &closed, "query frontend").await?;
    drill
        .misconfigure("ruler-0", "ruler.alertmanager_url", &format!("http://{closed}"), "cannot deliver alerts")
        .await?;

    // A broken overrides file.
    let (name, file) =
        (drill.any(&[Service::Distributor, Service::Querier]), drill.cluster.folder().join("drill.yaml"));
    fs::write(&file, "overrides: {}")?;
    drill.cluster.set("runtime_config.file", &file.display().to_string());
    drill.cluster.set("runtime_config.period", "1s");
    drill.cluster.reconfigure(&name)?.restart(TIMEOUT).await?;
    fs::write(&file, "overrides: {t: {no_such_limit: 1}}")?;
    drill.expect(&name, "runtime_config.file").await?;
    fs::write(&file, "overrides: {}")?;
    drill.expect_ok().await
}

#[tokio::test(flavor = "multi_thread")]
async fn load_and_a_rolling_restart_raise_no_alarm() -> Result<()> {
    let mut drill = Drill::start().await?;
    // A restart of the only process of these roles is an outage.
    for service in [Service::QueryFrontend, Service::QueryScheduler, Service::IndexGateway] {
        drill.cluster.add(service)?;
    }
    // A ruler of a test knows one frontend, and no Service.
    drill.cluster.process("ruler-0")?.stop().await?;
    let names =
        Vec::from_iter(drill.cluster.processes().iter().filter(|it| it.is_running()).map(|it| it.name().to_owned()));
    for name in &names {
        drill.cluster.process(name)?.wait_ready(TIMEOUT).await?;
    }
    let load = Load::start(drill.cluster.client("t")?);
    // Young processes get more patience.
    load.wait_for(100, TIMEOUT).await?;
    tokio::time::sleep_until(drill.aged_at).await;
    for name in &names {
        let (url, http) = (drill.observer(name)?, drill.cluster.http()?);
        let watching = async {
            loop {
                let status = http.get(format!("{url}/status")).header("accept", "application/json").send().await?;
                let status: Value = serde_json::from_str(&status.text().await?)?;
                ensure!(status["state"] != "failing", "while {name} restarts: {status:#}");
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let restarting = async {
            drill.cluster.process(name)?.restart(TIMEOUT).await?;
            load.wait_for(100, TIMEOUT).await
        };
        tokio::select! {
            alarm = watching => return alarm,
            restarted = restarting => restarted?,
        }
    }
    load.finish().await?.check_lines(&drill.cluster.client("t")?).await
}
