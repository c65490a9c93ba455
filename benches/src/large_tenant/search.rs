//! `skald-bench large-tenant --search`: the requests for an absent identifier, without and with window filters.

use std::ops::Range;

use anyhow::{Result, ensure};
use serde_json::Value;

use super::{bucket_reads, generate, get};
use crate::{process::Process, server, table};

/// Number of absent identifiers. The pages that pass falsely double with each key that one lacks, so single ones differ widely.
const ABSENT: u64 = 20;

/// Searches for the first line's identifier, and for `absent` others.
async fn measure(title: &str, process: &mut Process, seconds: &Range<i64>, absent: u64) -> Result<()> {
    print!("\n{}", table::head(title, &["reads of the bucket: mean", "most", "memory, MiB", "CPU-s"]));
    let present = vec![generate::identifier(seconds.start, 0, 0)];
    let others = (0..absent).map(|row| generate::identifier(0, usize::MAX, row)).collect();
    for (name, identifiers, lines) in [("identifier in one line", present, 1), ("identifier in no line", others, 0)] {
        let mut costs = Vec::new();
        for identifier in identifiers {
            costs.push(search(process, seconds, &identifier, lines).await?);
        }
        let mean = |at: usize| costs.iter().map(|cost| cost[at]).sum::<f64>() / costs.len() as f64;
        let most = |at: usize| costs.iter().map(|cost| cost[at]).fold(0.0, f64::max);
        let totals = [mean(0), most(0), most(1)].map(|total| format!("{total:.0}"));
        print!("{}", table::row(name, totals.into_iter().chain([format!("{:.2}", mean(2))])));
    }
    Ok(())
}

/// Searches in a new process. Returns its reads of the bucket, MiB of memory and CPU-seconds.
async fn search(process: &mut Process, seconds: &Range<i64>, identifier: &str, lines: usize) -> Result<[f64; 3]> {
    process.start().await?;
    let id = process.id()?;
    let query = format!(r#"query={{cluster="eu"}} |= "{identifier}"&start={}&end={}"#, seconds.start, seconds.end);
    let before = [bucket_reads(process).await?, server::resident_mib(id)?.0, server::cpu_seconds(id)?];
    let answer: Value = serde_json::from_str(&get(&format!("{}/loki/api/v1/query_range?{query}", process.url)).await?)?;
    let after = [bucket_reads(process).await?, server::resident_mib(id)?.1, server::cpu_seconds(id)?];
    process.stop().await?;
    let found = answer["data"]["result"].as_array().map(Vec::len);
    ensure!(found == Some(lines), "{identifier} is found in {found:?} streams, and is in {lines}");
    Ok([0, 1, 2].map(|at| after[at] - before[at]))
}

pub(super) async fn without_filters(reader: &mut Process, seconds: &Range<i64>) -> Result<()> {
    measure("Without window filters", reader, seconds, 1).await
}

pub(super) async fn with_filters(reader: &mut Process, seconds: &Range<i64>) -> Result<()> {
    measure("With window filters", reader, seconds, ABSENT).await
}
