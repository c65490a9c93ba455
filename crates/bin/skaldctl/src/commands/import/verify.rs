//! `--verify`: sends the same queries to Loki and Skald for each tenant and day, and compares the results.
//!
//! The queries count all lines and their bytes, and fetch the first and last lines.

mod query;

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use skald_model::{SERVICE_NAME_LABEL, TimeRange, is_label_name};

use super::report::{ListedDay, date};
use crate::{
    cli::{ImportLokiArgs, ServerArgs},
    client::Client,
    notes,
    response::Envelope,
};
use query::{Query, difference};

/// Time after which Skald's servers have seen a commit: index gateways probe for new roots once a minute.
const VISIBILITY_DELAY: Duration = Duration::from_secs(65);

/// Interval at which a query is repeated until then.
const REPEAT_INTERVAL: Duration = Duration::from_secs(2);

/// Compares the servers for `days`, within `times`.
///
/// # Errors
/// If a query fails or results differ.
pub(super) async fn run(
    server: &ServerArgs,
    args: &ImportLokiArgs,
    days: &[ListedDay],
    times: TimeRange,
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
                None => all_streams(&loki, times)
                    .await
                    .with_context(|| format!("{name}: cannot fetch Loki's label names"))?,
            };
            for query in selectors.iter().flat_map(|selector| Query::all(selector, times, day.bytes)) {
                queries += 1;
                let found = query.find_difference(async |query| compare(query, &loki, &skald, visible_at).await).await;
                if let Some((query, difference)) = found.with_context(|| format!("{name}: {query}"))? {
                    differences += 1;
                    notes::print(&format!("{name}: {query}: {difference}"));
                }
            }
        }
    }
    ensure!(differences == 0, "Loki and Skald differ in {differences} of {queries} queries");
    notes::print(&format!("Verified: Loki and Skald agree in all {queries} queries."));
    Ok(())
}

/// Disjoint selectors that together match every stream. LogQL has no single one.
async fn all_streams(loki: &Client, (from, to): TimeRange) -> anyhow::Result<Vec<String>> {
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

/// Returns the first difference. Before `visible_at` it may be due to an unseen commit, so Skald is asked again.
async fn compare(
    query: Query<'_>,
    loki: &Client,
    skald: &Client,
    visible_at: Instant,
) -> anyhow::Result<Option<String>> {
    let expected = query.run(loki).await.context("on Loki")?;
    loop {
        let is_final = Instant::now() >= visible_at;
        match difference(&expected, &query.run(skald).await.context("on Skald")?) {
            Some(_) if !is_final => tokio::time::sleep(REPEAT_INTERVAL).await,
            difference => return Ok(difference),
        }
    }
}
