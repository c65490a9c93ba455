//! `skald-bench compare`: sends the same data and queries to two Loki-compatible URLs and prints every difference
//! between their responses.
//!
//! The generated data covers all line formats, malformed lines and structured metadata. A unique label separates each
//! run from older data on the servers. The queries come from `benches/compare/queries.txt`. Two responses agree if
//! their statuses are equal and so are their error texts, or their result types and results. Streams and series must be
//! in the same order, and numbers are compared to nine digits.

mod data;
mod queries;

use std::{
    collections::BTreeMap,
    time::{SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, bail};
use clap::Args;
use skald_compare::Response;

use self::queries::Case;

#[derive(Args)]
pub(crate) struct Options {
    /// One server.
    #[arg(long, default_value = "http://127.0.0.1:3100")]
    url: String,
    /// The other server.
    #[arg(long)]
    against: String,
    /// Seed of the generated data.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Show only queries whose text contains this.
    #[arg(long)]
    only: Option<String>,
    /// Characters shown of each side of a difference.
    #[arg(long, default_value_t = 600)]
    show: usize,
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let http =
        reqwest::Client::builder().timeout(std::time::Duration::from_mins(1)).build().context("an HTTP client")?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).context("the clock is before 1970")?.as_secs() as i64;
    let data = data::generate(options.seed, now);
    for url in [&options.url, &options.against] {
        for body in &data.bodies {
            let response = http
                .post(format!("{url}/loki/api/v1/push"))
                .header("content-type", "application/json")
                .body(body.clone())
                .send()
                .await
                .with_context(|| format!("pushing to {url}"))?;
            if !response.status().is_success() {
                bail!("push to {url}: {}: {}", response.status(), response.text().await.unwrap_or_default());
            }
        }
    }
    let cases = queries::parse(include_str!("../compare/queries.txt"), &data)?;
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for case in cases.iter().filter(|case| options.only.as_ref().is_none_or(|text| case.query.contains(text))) {
        let left = execute(&http, &options.url, case).await;
        let right = execute(&http, &options.against, case).await;
        let (total, agreed) = counts.entry(&case.section).or_default();
        *total += 1;
        if left.agrees(&right) {
            *agreed += 1;
            continue;
        }
        println!("--- {} [{}] {}", case.section, case.kind, case.query);
        println!("  {}: {}", options.url, shorten(&left.to_string(), options.show));
        println!("  {}: {}", options.against, shorten(&right.to_string(), options.show));
    }
    summary(&counts);
    Ok(())
}

/// Prints the number of requests and of agreeing responses, per section and in total.
fn summary(counts: &BTreeMap<&str, (usize, usize)>) {
    println!("\n{:<40} {:>8} {:>8}", "section", "requests", "agree");
    for (section, (total, agreed)) in counts {
        println!("{section:<40} {total:>8} {agreed:>8}");
    }
    let (total, agreed) = counts.values().fold((0, 0), |sum, (total, agreed)| (sum.0 + total, sum.1 + agreed));
    println!("{:<40} {total:>8} {agreed:>8}", "all");
}

async fn execute(http: &reqwest::Client, url: &str, case: &Case) -> Response {
    let form: Vec<String> =
        case.parameters.iter().map(|(name, value)| format!("{name}={}", crate::url::escape(value))).collect();
    let mut request = http.get(format!("{url}{}?{}", case.path, form.join("&")));
    if case.kind == queries::CATEGORIZED {
        request = request.header("x-loki-response-encoding-flags", "categorize-labels");
    }
    let response = match request.send().await {
        Ok(response) => response,
        // A server that cannot encode its response closes the connection. That counts as a result.
        Err(error) if !error.is_connect() => return Response::read(0, "the connection was closed without an answer"),
        Err(error) => return Response::read(0, &format!("no connection: {error}")),
    };
    let status = response.status().as_u16();
    Response::read(status, &response.text().await.unwrap_or_default())
}

fn shorten(text: &str, characters: usize) -> String {
    let mut short: String = text.chars().take(characters).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    short
}
