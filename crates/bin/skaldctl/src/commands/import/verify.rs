//! `--verify`: sends the same queries to Loki and Skald for each tenant and day, and compares the results.
//!
//! The queries count all lines and their bytes, and fetch the first and last lines.

use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use skald_model::{SERVICE_NAME_LABEL, Stretch, Timestamp, is_label_name};

use super::{progress::date, report::ListedDay};
use crate::{
    cli::{ImportLokiArgs, ServerArgs},
    client::{Client, Params},
    notes,
    response::{Envelope, QueryData, QueryResult},
};

/// Lines compared at each end of a day.
const SAMPLE_LINES: usize = 100;

/// Uncompressed size from which a day is counted hour by hour, so that Loki does not time out.
const LARGE_DAY_BYTES: u64 = 4 << 30;

/// Time after which Skald's servers have seen a commit: index gateways probe for new roots once a minute.
const VISIBILITY_DELAY: Duration = Duration::from_secs(65);

/// Interval at which a query is repeated until then.
const REPEAT_INTERVAL: Duration = Duration::from_secs(2);

const HOUR_MS: i64 = 3_600_000;

/// Compares the servers for `days`, within `times`.
///
/// # Errors
/// If a query fails or results differ.
pub(super) async fn run(
    server: &ServerArgs,
    args: &ImportLokiArgs,
    days: &[ListedDay],
    times: Stretch,
) -> anyhow::Result<()> {
    let loki = ServerArgs {
        addr: args.loki_addr.clone(),
        headers: args.loki_headers.clone(),
        ca_cert: args.loki_ca_cert.clone(),
        timeout: server.timeout,
        retries: server.retries,
        ..ServerArgs::default()
    };
    let visible_at = Instant::now() + VISIBILITY_DELAY;
    let mut by_tenant: Vec<&ListedDay> = days.iter().collect();
    by_tenant.sort_by_key(|day| &day.tenant);
    let (mut queries, mut differences) = (0, 0);
    for days in by_tenant.chunk_by(|a, b| a.tenant == b.tenant) {
        let tenant = &days[0].tenant;
        let client =
            |server: &ServerArgs| Client::new(&ServerArgs { org_id: Some(tenant.to_string()), ..server.clone() });
        let (loki, skald) = (client(&loki)?, client(server)?);
        for day in days {
            let (name, times) =
                (format!("{tenant} {}", date(day.day)), (day.times.0.max(times.0), day.times.1.min(times.1)));
            let selectors = match &args.selector {
                Some(selector) => vec![selector.clone()],
                None => all_streams(&loki, times).await.with_context(|| format!("{name}: Loki's label names"))?,
            };
            for query in selectors.iter().flat_map(|selector| queries_of(selector, times, day.bytes)) {
                queries += 1;
                let compared = query.compare(&loki, &skald, visible_at).await;
                if let Some(difference) = compared.with_context(|| format!("{name}: {}", query.text))? {
                    differences += 1;
                    notes::print(&format!("{name}: {}: {difference}", query.text));
                }
            }
        }
    }
    ensure!(differences == 0, "Loki and Skald differ in {differences} of {queries} queries");
    notes::print(&format!("Verified: Loki and Skald agree in all {queries} queries."));
    Ok(())
}

/// Disjoint selectors that together match every stream. LogQL has no single one.
async fn all_streams(loki: &Client, (from, to): Stretch) -> anyhow::Result<Vec<String>> {
    let range = vec![("start", from.to_string()), ("end", to.to_string())];
    let mut names =
        loki.get::<Envelope<Option<Vec<String>>>>("loki/api/v1/labels", range).await?.data.unwrap_or_default();
    // Most streams have a service name, so the other selectors are usually empty and cheap. It is queried even if Loki
    // lists nothing, to notice a server that has lost its data.
    names.retain(|name| is_label_name(name) && !name.starts_with("__") && name != SERVICE_NAME_LABEL);
    names.insert(0, SERVICE_NAME_LABEL.to_owned());
    let selector = |(number, name): (usize, &String)| {
        let absent: String = names[..number].iter().map(|earlier| format!(", {earlier}=\"\"")).collect();
        format!("{{{name}=~\".+\"{absent}}}")
    };
    Ok(names.iter().enumerate().map(selector).collect())
}

struct Query {
    text: String,
    path: &'static str,
    params: Params<'static>,
}

fn queries_of(selector: &str, (from, to): Stretch, day_bytes: u64) -> Vec<Query> {
    let mut queries = Vec::new();
    // A range is open at its start and closed at its end, and has whole milliseconds. The lines that this leaves out at
    // the ends of the day are among the samples.
    let (mut start_ms, last_ms) = (from.saturating_add(999_999).as_millis(), to.as_millis() - 1);
    while start_ms < last_ms {
        let end_ms = if day_bytes < LARGE_DAY_BYTES { last_ms } else { last_ms.min(start_ms + HOUR_MS) };
        for function in ["count_over_time", "bytes_over_time"] {
            let text = format!("sum({function}({selector}[{}ms]))", end_ms - start_ms);
            let params = vec![("time", Timestamp::from_millis(end_ms).to_string())];
            queries.push(Query { text, path: "loki/api/v1/query", params });
        }
        start_ms = end_ms;
    }
    for direction in ["forward", "backward"] {
        let (start, end, limit) = (from.to_string(), to.to_string(), SAMPLE_LINES.to_string());
        let params = vec![("start", start), ("end", end), ("limit", limit), ("direction", direction.to_owned())];
        queries.push(Query { text: selector.to_owned(), path: "loki/api/v1/query_range", params });
    }
    queries
}

impl Query {
    /// Returns the first difference. Before `visible_at` a difference may be an unseen commit, so Skald is asked again.
    async fn compare(&self, loki: &Client, skald: &Client, visible_at: Instant) -> anyhow::Result<Option<String>> {
        let expected = self.run(loki).await.context("on Loki")?;
        loop {
            let is_final = Instant::now() >= visible_at;
            match difference(&expected, &self.run(skald).await.context("on Skald")?) {
                Some(_) if !is_final => tokio::time::sleep(REPEAT_INTERVAL).await,
                difference => return Ok(difference),
            }
        }
    }

    /// The result as sorted texts.
    async fn run(&self, client: &Client) -> anyhow::Result<Vec<String>> {
        let params = self.params.iter().cloned().chain([("query", self.text.clone())]).collect();
        let mut items: Vec<String> = match client.get::<Envelope<QueryData>>(self.path, params).await?.data.result {
            QueryResult::Vector(samples) => samples.into_iter().map(|sample| sample.value.1).collect(),
            QueryResult::Streams(streams) => {
                let mut entries: Vec<_> = streams.into_iter().flat_map(|stream| stream.values).collect();
                if entries.len() >= SAMPLE_LINES {
                    // Among lines with the timestamp at which the limit cuts, each server may return different ones.
                    let times = entries.iter().map(|entry| entry.timestamp);
                    let cut =
                        if self.params.iter().any(|(_, value)| value == "forward") { times.max() } else { times.min() };
                    entries.retain(|entry| Some(entry.timestamp) != cut);
                }
                entries.into_iter().map(|entry| format!("{} {:?}", entry.timestamp, entry.line)).collect()
            }
            QueryResult::Matrix(_) | QueryResult::Scalar(_) => bail!("unexpected type of result"),
        };
        items.sort_unstable();
        Ok(items)
    }
}

/// Describes the first difference between two results.
fn difference(loki: &[String], skald: &[String]) -> Option<String> {
    let at = (0..loki.len().max(skald.len())).find(|&at| loki.get(at) != skald.get(at))?;
    let item = |items: &[String]| items.get(at).map_or("nothing".to_owned(), |item| item.chars().take(200).collect());
    Some(format!("Loki has {}, Skald has {}", item(loki), item(skald)))
}
