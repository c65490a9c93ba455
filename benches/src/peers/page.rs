//! Measures what Skald's web UI sends, each request beside LogQL over the same lines: a chart beside the same chart, and
//! whatever must read the lines beside a scan.
//!
//! The other products have no such requests, so only the first server runs them.

use std::ops::Range;

use anyhow::{Context, Result};

use super::{
    address::Product,
    answer::Answer,
    derive::{Action, Request},
    peer::Peer,
    querying::{Repetition, sample},
    suite::{Check, Form},
};
use crate::{
    table::{self, number},
    url::escape,
};

/// Seconds between the bars of a chart.
const STEP: i64 = 300;
/// A contrast selects this part of the range, as a drag over the chart does.
const DRAGGED_DIVISOR: i64 = 12;

/// Returns a table with the costs of `actions`.
pub(super) async fn measure(
    peer: &Peer,
    actions: &[Action],
    range: &Range<i64>,
    repetition: Repetition,
) -> Result<String> {
    eprintln!("sending the requests of the web UI");
    let mut table = table::head("The web UI", &["CPU-ms", "the same chart in LogQL, or a scan", "ratio"]);
    for Action { title, request, logql } in actions {
        let requests = [path(request, range), chart(logql, range)];
        // This also warms the caches.
        let (answer, expected) = (peer.get(&requests[0]).await?, peer.get(&requests[1]).await?);
        let read = |body| Answer::read(Product::Skald, &Form::Range { step: STEP }, body);
        // A search also reads labels, escapes and lines of other formats.
        let finds_others = matches!(request, Request::Chart(_))
            && read(&answer)?.difference(&read(&expected)?, Check::Exact).is_some();
        let title = if finds_others { format!("{title}, which finds other lines") } else { title.clone() };
        let mut costs = [0.0; 2];
        for _ in 0..repetition.rounds {
            for (request, cost) in requests.iter().zip(&mut costs) {
                let run = async |peer: &Peer| peer.get(request).await.map(drop);
                let sampled = sample(std::slice::from_ref(peer), run, repetition.sample, 0).await;
                *cost += sampled.with_context(|| title.clone())?[0] / f64::from(repetition.rounds);
            }
        }
        table += &table::row(&title, [costs[0], costs[1], costs[0] / costs[1]].into_iter().map(number));
    }
    Ok(table)
}

fn path(request: &Request, range: &Range<i64>) -> String {
    let Range { start, end } = *range;
    match request {
        Request::Chart(query) => chart(query, range),
        Request::Fields(query) => {
            format!("detected_fields?query={}&start={start}&end={end}&line_limit=10&fields=all", escape(query))
        }
        Request::Patterns(query) => format!("patterns?query={}&start={start}&end={end}&step={STEP}", escape(query)),
        Request::Contrast(query) => {
            let from = start.midpoint(end);
            let dragged = format!("start={from}&end={}", from + (end - start) / DRAGGED_DIVISOR);
            let baseline = format!("baseline_start={start}&baseline_end={end}");
            format!("contrast?query={}&{dragged}&{baseline}&order=causes&deep=true&limit=6", escape(query))
        }
    }
}

fn chart(query: &str, Range { start, end }: &Range<i64>) -> String {
    let count = format!("sum by (detected_level) (count_over_time({query} [{STEP}s]))");
    format!("query_range?query={}&start={start}&end={end}&step={STEP}", escape(&count))
}
