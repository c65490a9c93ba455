//! The patterns with the most bytes, each with the ingestion rules that would drop or sample its lines.

use std::collections::BTreeMap;

use skald_logql::{LogExpr, MatchOp, Matcher, syntax::quote};
use skald_logql_engine::LogEntry;
use skald_patterns::{Line, Pattern, find};
use skald_usage::CostlyPattern;
use xxhash_rust::xxh3::xxh3_64;

use super::sample::take_sample;
use crate::{
    dispatch::check_size,
    engine::Engine,
    error::QueryError,
    request::{RangeRequest, RequestContext, inspect},
};

const SERVICE: &str = "service_name";

const SCALED: &str =
    "patterns were measured in a sample of the lines; check a rule's selector in a query before using it";

/// Returns the `range.limit` largest patterns in the streams of `expr`, and warnings.
pub(crate) async fn costly_patterns(
    engine: &Engine,
    request: &RequestContext,
    range: &RangeRequest,
    expr: LogExpr,
) -> Result<(Vec<CostlyPattern>, Vec<String>), QueryError> {
    check_size(&engine.dispatcher, request, vec![inspect::log_selection(&expr, range.start_ns, range.end_ns)]).await?;
    let sample = take_sample(engine, request, range, &expr).await?;
    let limit = range.limit as usize;
    // A rule must not reach beyond the lines that were measured.
    let mut measured = expr;
    request.scope.sources().iter().for_each(|source| source.bound.apply_to(&mut measured));
    // The matchers of an ingestion rule test only labels.
    let measured = request.scope.with_label_matchers(measured);
    engine
        .dispatcher
        .work_cancellable(move |time_slice| {
            let entries = sample.entries();
            let total = entries.iter().map(weighted_bytes).sum();
            // Each service has its own patterns, so that no rule reaches a service that the sample has missed.
            let mut services = BTreeMap::<&str, Vec<(LogEntry<'_>, f64)>>::new();
            for (entry, weight) in entries {
                services.entry(entry.stream().get(SERVICE).unwrap_or_default()).or_default().push((entry, weight));
            }
            let mut patterns = Vec::new();
            for (service, entries) in services {
                let streams = narrowed(&measured, service);
                let lines: Vec<Line<'_>> = entries.iter().map(|(entry, _)| Line::of(*entry)).collect();
                let mut found = find(&lines, || time_slice.check())?;
                // A pattern without a word, such as `<_>`, would drop nearly everything.
                found.retain(|pattern| pattern.text.contains(char::is_alphabetic));
                patterns.extend(found.into_iter().map(|pattern| measure(pattern, &entries, total, &streams)));
            }
            patterns.sort_by_key(|pattern| std::cmp::Reverse(pattern.bytes));
            patterns.truncate(limit);
            let is_scaled = sample.parts.iter().any(|(_, weight)| *weight > 1.0);
            Ok((patterns, Vec::from_iter(is_scaled.then(|| SCALED.to_owned()))))
        })
        .await
}

fn weighted_bytes((entry, weight): &(LogEntry<'_>, f64)) -> f64 {
    entry.line().len() as f64 * weight
}

fn measure(pattern: Pattern, entries: &[(LogEntry<'_>, f64)], total_bytes: f64, streams: &str) -> CostlyPattern {
    let matched = pattern.lines.iter().map(|line| &entries[*line as usize]);
    let bytes: f64 = matched.clone().map(weighted_bytes).sum();
    let selector = format!("{streams} |> {}", quote(&pattern.text));
    CostlyPattern {
        lines: matched.map(|(_, weight)| weight).sum::<f64>().round() as u64,
        bytes: bytes.round() as u64,
        share: bytes / total_bytes.max(1.0),
        drop_rule: rule("drop", &selector),
        sample_rule: rule("sample, ratio: 0.1", &selector),
        selector,
        pattern: pattern.text,
    }
}

/// Formats `log`, restricted to a `service` that it includes.
fn narrowed(log: &LogExpr, service: &str) -> String {
    let mut log = log.clone();
    log.matchers.retain(|matcher| matcher.name() != SERVICE);
    log.matchers.extend(Matcher::new(SERVICE, MatchOp::Eq, service));
    log.to_string()
}

fn rule(action: &str, selector: &str) -> String {
    let id = xxh3_64(selector.as_bytes()) as u32;
    // The text comes from log lines, and `-config.expand-env` would replace a `${…}` in it.
    let selector = selector.replace('\'', "''").replace('$', "\\x24");
    format!("- {{name: pattern-{id:08x}, action: {action}, selector: '{selector}'}}")
}
