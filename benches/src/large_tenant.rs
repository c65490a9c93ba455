//! `skald-bench large-tenant`: listings and counts over the sections of 1 TB a day, without and with summaries.
//! With `--search`, searches without and with window filters.

mod generate;
mod search;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::Value;
use skald_catalog::keys;

use crate::{process::Process, push, server, table};

const HOUR: i64 = 3600;
const WITHOUT_COMPACTOR: &str = "distributor,ingester,index-gateway,query-scheduler,querier,query-frontend";

/// Names and paths of the queries. `RANGE` stands for the whole range.
const QUERIES: [(&str, &str); 5] = [
    ("label values", "label/service_name/values?"),
    ("series of a node", r#"series?match[]={node="node-1"}"#),
    ("count, instant", r#"query?query=sum by (node) (count_over_time({cluster="eu"}[RANGE]))"#),
    ("volume by service", r#"index/volume?query={cluster="eu"}&targetLabels=service_name"#),
    ("count by minute", r#"query_range?step=60&query=sum by (detected_level) (count_over_time({cluster="eu"}[1m]))"#),
];

#[derive(Args)]
pub(crate) struct Options {
    /// The all-in-one program; by default the one beside this program.
    #[arg(long)]
    skald: Option<PathBuf>,
    /// Windows of two hours to generate.
    #[arg(long, default_value_t = 12)]
    windows: u16,
    /// Search for identifiers instead. The sections get all their pages.
    #[arg(long)]
    search: bool,
    /// Bytes of lines in each of those pages. Real ones have 1048576.
    #[arg(long, default_value_t = 4096, requires = "search")]
    page_bytes: usize,
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let bucket = tempfile::tempdir()?;
    let end = push::now()? / (24 * HOUR) * 24 * HOUR;
    let start = end - i64::from(options.windows) * 2 * HOUR;
    let page_bytes = options.search.then_some(options.page_bytes);
    println!("{} sections", generate::fill(bucket.path(), start..end, page_bytes).await?);
    let mut settings = vec![
        ("storage_config.backend", "filesystem".to_owned()),
        ("storage_config.filesystem.directory", bucket.path().display().to_string()),
        ("limits_config.query_timeout", "10m".to_owned()),
        ("query_range.cache_results", "false".to_owned()),
        ("common.replication_factor", "1".to_owned()),
        ("common.memory_limit", "3GB".to_owned()),
        ("cache.disk.size", "0".to_owned()),
    ];
    let mut compactor = Process::new(options.skald.clone(), "", &settings)?;
    settings.push(("target", WITHOUT_COMPACTOR.to_owned()));
    let mut reader = Process::new(options.skald, "", &settings)?;

    if options.search {
        search::without_filters(&mut reader, &(start..end)).await?;
        compact(&mut compactor, &bucket.path().join("objects").join(keys::FILTERS_PREFIX)).await?;
        return search::with_filters(&mut reader, &(start..end)).await;
    }
    let expected = measure("Without summaries", &mut reader, start, end).await?;
    compact(&mut compactor, &bucket.path().join("objects").join(keys::SUMMARIES_PREFIX)).await?;
    ensure!(measure("With summaries", &mut reader, start, end).await? == expected, "summaries change an answer");
    Ok(())
}

/// Runs a round of the compactor. Prints its cost, and the size of the `folder` that it fills.
async fn compact(compactor: &mut Process, folder: &Path) -> Result<()> {
    compactor.start().await?;
    compactor.post("/compactor/run").await?;
    let (_, bytes) = server::stored(folder)?;
    let id = compactor.id()?;
    let (seconds, mib) = (table::number(server::cpu_seconds(id)?), server::resident_mib(id)?.1);
    println!("\ncompactor: {seconds} CPU-s, {mib:.0} MiB of memory, {bytes} bytes written");
    compactor.stop().await
}

/// Runs each query twice in a new process. Prints the costs and returns the results.
async fn measure(title: &str, process: &mut Process, start: i64, end: i64) -> Result<Vec<Value>> {
    print!("\n{}", table::head(title, &["reads of the bucket", "memory, MiB", "CPU-s", "again: CPU-s"]));
    let mut results = Vec::new();
    for (name, path) in QUERIES {
        process.start().await?;
        let id = process.id()?;
        let path = path.replace("RANGE", &format!("{}s", end - start));
        let url = format!("{}/loki/api/v1/{path}&start={start}&end={end}&time={end}", process.url);
        let reads_before = bucket_reads(process).await?;
        let (resident, _) = server::resident_mib(id)?;
        let mut seconds = Vec::new();
        for _ in 0..2 {
            let before = server::cpu_seconds(id)?;
            let answer: Value = serde_json::from_str(&get(&url).await?)?;
            seconds.push(format!("{:.2}", server::cpu_seconds(id)? - before));
            results.push(answer["data"].get("result").unwrap_or(&answer["data"]).clone());
        }
        let totals = [bucket_reads(process).await? - reads_before, server::resident_mib(id)?.1 - resident];
        print!("{}", table::row(name, totals.iter().map(|total| format!("{total:.0}")).chain(seconds)));
        process.stop().await?;
    }
    Ok(results)
}

async fn bucket_reads(process: &Process) -> Result<f64> {
    let metrics = get(&format!("{}/metrics", process.url)).await?;
    let count = metrics.lines().find_map(|line| line.strip_prefix("skald_querier_bucket_requests_total "));
    Ok(count.context("the server does not count its requests")?.parse()?)
}

async fn get(url: &str) -> Result<String> {
    let response = reqwest::Client::new().get(url).header("X-Scope-OrgID", generate::TENANT).send().await?;
    let status = response.status();
    let text = response.text().await?;
    ensure!(status.is_success(), "{url}: {text}");
    Ok(text)
}
