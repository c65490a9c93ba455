//! Rolls a cluster from one build of `skald` to another under load. `cargo xtask release-check` builds and starts this
//! binary.
//!
//! Every role runs at least twice, so that both versions work together for a while. Throughout, each answer must have
//! every acknowledged line once, and no deleted line.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use rand::{SeedableRng, rngs::SmallRng, seq::SliceRandom};
use skald_testkit::{
    Binaries, Client, Cluster, Line, Load, Process, Service, Topology, client::Refusal, load::now, until,
};
use tokio::process::Command;

/// Timeout for every wait. Waits take seconds unless something is broken.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Pause between two rounds of queries while a process restarts.
const QUERY_PAUSE: Duration = Duration::from_millis(500);

const BUCKET: &str = "skald";
const LOAD_TENANT: &str = "load";
const DELETING_TENANT: &str = "deleting";

#[derive(Parser)]
#[command(name = "skald-rollout", about = "Rolls a cluster to another version under load, and checks every line")]
struct Arguments {
    /// The program that starts the cluster.
    #[arg(long)]
    from: PathBuf,
    /// The newer `skald`. `skaldctl` and the programs of single roles, which replace the processes, are beside it.
    #[arg(long)]
    to: PathBuf,
    /// Roll back afterwards.
    #[arg(long)]
    back: bool,
    /// Chooses the order of the processes.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// A further setting of both versions, such as `distributor.send_frames=false`.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let (from, to) = (arguments.from.canonicalize()?, arguments.to.canonicalize()?);
    let mut rng = SmallRng::seed_from_u64(arguments.seed);
    let mut cluster = start(&from, &arguments.settings).await?;
    let mut names: Vec<String> = cluster.processes().iter().map(|process| process.name().to_owned()).collect();
    let mut checks = Checks::start(&cluster)?;

    println!("forward to {}", to.display());
    names.shuffle(&mut rng);
    for name in &names {
        checks.delete_a_line(&cluster).await?;
        checks.during(upgrade(cluster.process(name)?, &to)).await?;
    }
    settle(&mut cluster, &mut checks, &to).await?;
    cluster.processes().iter().try_for_each(ensure_no_panic)?;

    if arguments.back {
        println!("back to {}", from.display());
        names.shuffle(&mut rng);
        for name in &names {
            checks.delete_a_line(&cluster).await?;
            checks.during(roll_back(cluster.process(name)?, &from)).await?;
        }
        settle(&mut cluster, &mut checks, &to).await?;
    }
    checks.finish().await
}

async fn start(program: &Path, settings: &[String]) -> Result<Cluster> {
    let mut topology = Topology { rulers: 2, ..Topology::laptop() }
        .with("ingester.lifecycler.unregister_on_shutdown", "false")
        .with("ingester.memtable_age", "8s")
        .with("ingester.wal.disk_full_threshold", "1")
        .with("compactor.compaction_interval", "2s")
        .with("compactor.retention_enabled", "true")
        .with("compactor.delete_request_cancel_period", "5s")
        .with("limits_config.retention_period", "31d");
    for setting in settings {
        let (key, value) = setting.split_once('=').with_context(|| format!("--set {setting} lacks a value"))?;
        topology = topology.with(key, value);
    }
    let mut cluster = Cluster::start_with(topology, Binaries::of_program(program.to_owned())).await?;
    for service in [Service::IndexGateway, Service::QueryScheduler, Service::QueryFrontend, Service::Compactor] {
        cluster.add(service)?;
    }
    cluster.wait_ready().await?;
    Ok(cluster)
}

/// A fault of the last release cannot be fixed, so its exit status and its log do not count.
async fn upgrade(process: &mut Process, newest: &Path) -> Result<()> {
    if let Err(error) = process.stop().await {
        ensure!(!process.is_running(), error);
        println!("  {} of the last release has not ended cleanly", process.name());
    }
    std::fs::remove_file(process.log())?;
    start_as(process, &newest.with_file_name(process.service().program())).await
}

async fn roll_back(process: &mut Process, program: &Path) -> Result<()> {
    process.stop().await?;
    ensure_no_panic(process)?;
    start_as(process, program).await
}

async fn start_as(process: &mut Process, program: &Path) -> Result<()> {
    println!("  {} as {}", process.name(), program.file_name().unwrap_or_default().display());
    process.set_program(program.to_owned());
    process.start()?;
    process.wait_ready(TIMEOUT).await
}

fn ensure_no_panic(process: &Process) -> Result<()> {
    let log = std::fs::read_to_string(process.log())?;
    let panic = log.lines().find(|line| line.contains("panicked"));
    ensure!(panic.is_none(), "{}: {panic:?}", process.name());
    Ok(())
}

/// Lets the running version flush and rewrite all that it can, then checks the answers and the bucket.
async fn settle(cluster: &mut Cluster, checks: &mut Checks, newest: &Path) -> Result<()> {
    for (service, path) in [(Service::Ingester, "/flush"), (Service::Compactor, "/compactor/run")] {
        for name in cluster.names(service) {
            let url = cluster.process(&name)?.http_url() + path;
            cluster.http()?.post(url).send().await?.error_for_status()?;
        }
    }
    until("all queries are answered", async || checks.ask().await).await?;

    let mut verify = Command::new(newest.with_file_name("skaldctl"));
    verify.args(["bucket", "verify", "--config.file"]).arg(write_store_config(cluster)?);
    let verified = verify.output().await.context("skaldctl cannot be started")?;
    let report = String::from_utf8_lossy(&verified.stdout) + String::from_utf8_lossy(&verified.stderr);
    ensure!(verified.status.success(), "the bucket is damaged:\n{report}");
    Ok(())
}

fn write_store_config(cluster: &Cluster) -> Result<PathBuf> {
    let s3 = serde_json::json!({
        "endpoint": format!("http://{}", cluster.s3_address()),
        "bucketnames": BUCKET,
        "region": "us-east-1",
        "s3forcepathstyle": true,
        "access_key_id": skald_testkit::s3::ACCESS_KEY_ID,
        "secret_access_key": skald_testkit::s3::SECRET_ACCESS_KEY,
    });
    let path = cluster.folder().join("store.yaml");
    std::fs::write(&path, serde_json::json!({"storage_config": {"backend": "s3", "s3": s3}}).to_string())?;
    Ok(path)
}

/// The load, the deleted lines, and the queries that check both.
struct Checks {
    load: Load,
    reader: Client,
    deleter: Client,
    /// The lines of the deleting tenant that no request covers.
    kept: Vec<Line>,
    answered: usize,
    failed: usize,
}

impl Checks {
    fn start(cluster: &Cluster) -> Result<Self> {
        Ok(Self {
            load: Load::start(cluster.client(LOAD_TENANT)?),
            reader: cluster.client(LOAD_TENANT)?,
            deleter: cluster.client(DELETING_TENANT)?,
            kept: Vec::new(),
            answered: 0,
            failed: 0,
        })
    }

    /// Pushes two lines and deletes one, through each compactor in turn.
    async fn delete_a_line(&mut self, cluster: &Cluster) -> Result<()> {
        let number = self.kept.len();
        let timestamp = self.load.start_time() - 60_000_000_000 + number as i64;
        let kept = Line { timestamp, text: format!("kept {number}") };
        let secret = Line { timestamp, text: format!("secret {number} of many") };
        ensure!(self.deleter.push(&[("app", "shop")], &[kept.clone(), secret], 40).await?, "a push is refused");
        self.kept.push(kept);

        let compactors = cluster.processes().iter().filter(|process| process.service() == Service::Compactor);
        let compactor = compactors.cycle().nth(number).context("a compactor")?;
        let mut url = reqwest::Url::parse(&(compactor.http_url() + "/loki/api/v1/delete"))?;
        let query = format!(r#"{{app="shop"}} |= "secret {number} ""#);
        url.query_pairs_mut().append_pair("query", &query).append_pair("start", "1700000000");
        cluster.http()?.post(url).header("x-scope-orgid", DELETING_TENANT).send().await?.error_for_status()?;
        Ok(())
    }

    /// Queries while `change` runs, and afterwards until there are answers.
    async fn during(&mut self, change: impl Future<Output = Result<()>>) -> Result<()> {
        let querying = async {
            loop {
                self.ask().await?;
                tokio::time::sleep(QUERY_PAUSE).await;
            }
        };
        tokio::select! {
            changed = change => changed?,
            wrong = querying => return wrong,
        }
        self.load.wait_for(100, TIMEOUT).await?;
        until("all queries are answered", async || self.ask().await).await
    }

    /// Fails if an answer is wrong. Returns false if there is none, as while a frontend restarts.
    async fn ask(&mut self) -> Result<bool> {
        let Err(error) = self.compare().await else {
            self.answered += 1;
            return Ok(true);
        };
        let is_server_error = error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.status >= 500);
        if is_server_error {
            println!("    {error}");
            self.failed += 1;
        }
        if is_server_error || error.is::<reqwest::Error>() { Ok(false) } else { Err(error) }
    }

    async fn compare(&self) -> Result<()> {
        let lines = self.deleter.lines(r#"{app="shop"}"#, self.kept[0].timestamp, now(), 1000).await?;
        ensure!(lines == self.kept, "after {} delete requests, the lines are {lines:?}", self.kept.len());
        self.load.snapshot().check_counts(&self.reader).await
    }

    async fn finish(self) -> Result<()> {
        let oracle = self.load.finish().await?;
        oracle.check_lines(&self.reader).await?;
        oracle.check_counts(&self.reader).await?;
        println!(
            "{} lines are there once and {} deleted ones are not; {} rounds of queries were right, {} got a server error",
            oracle.len(),
            self.kept.len(),
            self.answered,
            self.failed
        );
        Ok(())
    }
}
