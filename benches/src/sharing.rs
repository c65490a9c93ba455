//! `skald-bench sharing`: how servers that this command starts share their queriers between large and small queries.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use futures::future::try_join_all;
use reqwest::StatusCode;
use skald_testkit::s3::S3Server;
use tokio::time::sleep;

use crate::{
    process::Process,
    push::{self, Plan},
    server, table,
    url::escape,
};

#[derive(Args)]
pub(crate) struct Options {
    /// The all-in-one programs to compare. They are measured one after the other.
    #[arg(required = true)]
    programs: Vec<PathBuf>,
    /// The lines of each of the twenty tenants. From about 35 MB on, a large query has several tasks.
    #[arg(long, default_value_t = 50, value_parser = value_parser!(u64).range(1..=1000))]
    megabytes: u64,
}

const TENANTS: usize = 20;
const PANELS: usize = 12;
const CLIENTS: usize = 200;
const SMALL_QUERIES: usize = 100;

/// The lines lie in the last day.
const HOUR: i64 = 3600;
const HOURS: i64 = 24;

/// No index or column can answer this.
const COSTLY: &str = r#"sum(count_over_time({cluster="bench"} | regexp `(?P<a>[a-f]+)[0-9]+(?P<b>\w+)` | line_format "{{.a}}{{.b}}" |~ "a.*b" [1h]))"#;
const SMALL: &str = r#"{app="checkout"}"#;

/// Outlasts every query that runs alone.
const LONG_TIMEOUT: Duration = Duration::from_mins(10);

/// The pause of a client after an error, and between small queries.
const PAUSE: Duration = Duration::from_millis(100);

const ROWS: [&str; 6] = [
    "a large query alone, s",
    "twenty tenants at once: answered / 429 / 504",
    "twelve panels at once: answered / 429 / 504",
    "a small query beside another tenant's twelve panels, ms",
    "a small query beside its own tenant's twelve panels, ms",
    "200 clients: answers per CPU second",
];

pub(crate) async fn run(options: Options) -> Result<()> {
    let mut columns = Vec::new();
    for program in &options.programs {
        let store = S3Server::start(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await?;
        let settings = [
            ("auth_enabled", "true"),
            ("query_range.cache_results", "false"),
            ("limits_config.catch_up.enabled", "false"),
            ("limits_config.query_timeout", "10m"),
        ];
        let settings = settings.map(|(path, value)| (path, value.to_owned()));
        let mut process = Process::new(Some(program.clone()), &store.endpoint, &settings)?;
        process.start().await?;
        let server = Server { process, http: reqwest::Client::new(), end: push::now()? - HOUR };
        server.fill(options.megabytes).await?;
        columns.push(server.measure().await?);
    }
    let names = Vec::from_iter(options.programs.iter().map(|program| program.display().to_string()));
    print!("{}", table::head("", &Vec::from_iter(names.iter().map(String::as_str))));
    for (row, title) in ROWS.into_iter().enumerate() {
        print!("{}", table::row(title, columns.iter().map(|column| column[row].clone())));
    }
    Ok(())
}

struct Server {
    process: Process,
    http: reqwest::Client,
    /// The time of the newest lines, in seconds.
    end: i64,
}

impl Server {
    async fn fill(&self, bodies: u64) -> Result<()> {
        let (start, span) = (self.end - HOURS * HOUR, HOURS * HOUR);
        let plan = Plan { streams: 8, streams_per_body: 8, body_bytes: 1_000_000, start, span, bodies };
        for index in 0..bodies {
            let body = push::body(&plan, index)?;
            for tenant in 0..TENANTS {
                let request = self.http.post(format!("{}/loki/api/v1/push", self.process.url));
                let request = request.header("x-scope-orgid", tenant).header("content-type", "application/x-protobuf");
                request.body(body.bytes.clone()).send().await?.error_for_status().context("a push")?;
            }
        }
        self.process.post("/flush").await?;
        while self.process.post("/compactor/run?final=true").await? != StatusCode::NO_CONTENT {}
        Ok(())
    }

    /// Returns a cell for each of [`ROWS`].
    async fn measure(&self) -> Result<[String; 6]> {
        // The first run fills the caches.
        self.time(0, COSTLY, HOURS).await?;
        let alone = (self.time(0, COSTLY, HOURS).await? + self.time(1, COSTLY, HOURS).await?) / 2;
        Ok([
            table::number(alone.as_secs_f64()),
            self.at_once(0..TENANTS, 4 * alone).await?,
            self.at_once([0; PANELS], 4 * alone).await?,
            self.small_beside_panels(1).await?,
            self.small_beside_panels(0).await?,
            self.overload(4 * alone).await?,
        ])
    }

    /// Sends one large query for each of `tenants`, and counts the statuses.
    async fn at_once(&self, tenants: impl IntoIterator<Item = usize>, timeout: Duration) -> Result<String> {
        let statuses = try_join_all(tenants.into_iter().map(|tenant| self.ask(tenant, COSTLY, HOURS, timeout))).await?;
        let count = |status| statuses.iter().filter(|other| **other == status).count();
        Ok(format!("{} / {} / {}", count(200), count(429), count(504)))
    }

    /// Returns the median latency of the small queries of `tenant`, while the first tenant repeats its panels.
    async fn small_beside_panels(&self, tenant: usize) -> Result<String> {
        let panels = try_join_all((0..PANELS).map(|_| self.repeat(HOURS, LONG_TIMEOUT, LONG_TIMEOUT)));
        let small = async {
            let mut times = Vec::new();
            for _ in 0..SMALL_QUERIES {
                sleep(PAUSE).await;
                times.push(self.time(tenant, SMALL, 1).await?);
            }
            times.sort();
            Ok(table::number(times[SMALL_QUERIES / 2].as_secs_f64() * 1000.0))
        };
        tokio::select! {
            median = small => median,
            ended = panels => ended.and(Err(anyhow::anyhow!("the small queries took over ten minutes"))),
        }
    }

    /// Returns the answers per CPU second for far more clients than the server can answer in time.
    async fn overload(&self, timeout: Duration) -> Result<String> {
        let (pid, hours) = (self.process.id()?, HOURS / 6);
        let before = server::cpu_seconds(pid)?;
        let answers = try_join_all((0..CLIENTS).map(|_| self.repeat(hours, timeout, 2 * timeout))).await?;
        Ok(table::number(f64::from(answers.iter().sum::<u32>()) / (server::cpu_seconds(pid)? - before)))
    }

    /// Repeats the first tenant's costly query for `duration`, and returns the number of answers.
    async fn repeat(&self, hours: i64, timeout: Duration, duration: Duration) -> Result<u32> {
        let (start, mut answers) = (Instant::now(), 0);
        while start.elapsed() < duration {
            match self.ask(0, COSTLY, hours, timeout).await? {
                200 => answers += 1,
                _ => sleep(PAUSE).await,
            }
        }
        Ok(answers)
    }

    async fn time(&self, tenant: usize, query: &str, hours: i64) -> Result<Duration> {
        let start = Instant::now();
        let status = self.ask(tenant, query, hours, LONG_TIMEOUT).await?;
        ensure!(status == 200, "{query} gets {status}");
        Ok(start.elapsed())
    }

    /// Runs `query` over the newest `hours` of lines, and returns 200, 429 or 504.
    async fn ask(&self, tenant: usize, query: &str, hours: i64, timeout: Duration) -> Result<u16> {
        let (url, start, end) = (&self.process.url, self.end - hours * HOUR, self.end);
        let url = format!("{url}/loki/api/v1/query_range?query={}&start={start}&end={end}&step={HOUR}", escape(query));
        let limits = format!(r#"{{"maxQueryTime":"{}ms"}}"#, timeout.as_millis());
        let response = self.http.get(url).header("x-scope-orgid", tenant).header("x-loki-query-limits", limits);
        let response = response.send().await?;
        let (status, text) = (response.status().as_u16(), response.text().await?);
        ensure!(matches!(status, 200 | 429 | 504), "{query} gets {status}: {text}");
        Ok(status)
    }
}
