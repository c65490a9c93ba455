//! Measures a suite's graphs beside a pending delete request, relative to no request.
//!
//! Each of the suite's searches for an identifier becomes a request in turn, and is cancelled afterwards.

use std::ops::Range;

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::Value;

use super::{
    address::Product,
    answer::Answer,
    peer::Peer,
    querying::{self, Repetition},
    report::total,
    suite::{Form, Query},
};
use crate::{
    table::{self, number},
    url::escape,
};

const PATH: &str = "/loki/api/v1/delete";

/// Returns a table with a row for each request. A suite without graphs or such searches gives none.
pub(super) async fn measure(
    peer: &Peer,
    queries: Vec<Query>,
    range: &Range<i64>,
    repetition: Repetition,
) -> Result<String> {
    let (searches, graphs) = searches_and_graphs(queries);
    if searches.is_empty() || graphs.is_empty() {
        return Ok(String::new());
    }
    // Without retention, a server has no delete API.
    if let Err(error) = peer.call(Method::GET, PATH).await {
        return Ok(format!("\nDelete requests are not measured: {}\n", error.to_string().trim()));
    }
    let peers = std::slice::from_ref(peer);
    let costs = async || -> Result<Vec<f64>> {
        // This warms the caches, among them that of a request's matches.
        querying::compare(peers, &graphs, range).await?;
        Ok(querying::measure(peers, &graphs, range, repetition).await?.iter().map(|cost| total(cost, 0)).collect())
    };
    let title = format!("{} graphs beside a pending delete request, relative to none", graphs.len());
    let mut table = table::head(&title, &["hidden lines", "geometric mean", "highest"]);
    for search in &searches {
        eprintln!("measuring without and with a delete request for {}", search.title);
        let text = &search.texts[0];
        let shown = async || -> Result<usize> {
            Ok(Answer::read(Product::Skald, &search.form, &peer.query(text, &search.form, range).await?)?.len())
        };
        let (lines, before) = (shown().await?, costs().await?);
        let request = format!("{PATH}?query={}&start={}&end={}", escape(&text.logql), range.start, range.end);
        peer.call(Method::POST, &request).await?;
        ensure!(shown().await? == 0, "{}: the delete request leaves lines visible", search.title);
        let beside = costs().await?;
        cancel(peer).await?;
        ensure!(shown().await? == lines, "{}: lines stay hidden after the request is cancelled", search.title);

        let ratios: Vec<f64> = beside.iter().zip(before).map(|(beside, before)| beside / before).collect();
        let mean = (ratios.iter().map(|ratio| ratio.ln()).sum::<f64>() / ratios.len() as f64).exp();
        let highest = table::highest(graphs.iter().map(|graph| graph.title.as_str()).zip(ratios).collect());
        table += &table::row(&search.title, [lines.to_string(), number(mean), highest].into_iter());
    }
    Ok(format!("\n{table}"))
}

/// Only the first group's searches count, because that group covers all streams.
fn searches_and_graphs(queries: Vec<Query>) -> (Vec<Query>, Vec<Query>) {
    let group = queries.first().and_then(|query| query.group.clone());
    let (graphs, mut searches): (Vec<Query>, Vec<Query>) =
        queries.into_iter().partition(|query| matches!(query.form, Form::Range { .. }));
    searches.retain(|query| query.group == group && query.title.contains("identifier in "));
    (searches, graphs)
}

/// Cancels the server's only request.
async fn cancel(peer: &Peer) -> Result<()> {
    let requests: Value = serde_json::from_slice(&peer.call(Method::GET, PATH).await?)?;
    let id = requests[0]["request_id"].as_str().context("the server does not list the delete request")?;
    peer.call(Method::DELETE, &format!("{PATH}?request_id={id}")).await.map(drop)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::peers::{
        derive,
        folder::{Log, Names},
        suite,
    };

    #[test]
    fn the_mix_and_a_folder_give_two_requests_over_all_streams() {
        let lines = || (0..100).map(|number| format!("served ab{number:08}")).collect();
        let logs = ["a", "b"].map(|path| Log { names: Names::of(Path::new(path)), lines: lines() });
        for (file, selector) in [(suite::MIX, r#"{cluster="bench"}"#), (&derive::queries(&logs), r#"{log_kind=~".+"}"#)]
        {
            let (searches, graphs) = searches_and_graphs(suite::parse(file).unwrap());
            let selectors: Vec<_> = searches.iter().map(|search| search.texts[0].logql.split(" |= ").next()).collect();
            assert_eq!(selectors, [Some(selector); 2]);
            assert!(!graphs.is_empty());
        }
    }
}
