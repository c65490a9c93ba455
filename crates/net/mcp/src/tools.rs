//! The queries of each tool, and the refusal of costly ones.

mod grouping;
mod numbers;
mod patterns;
mod plain;

use std::{cmp::Reverse, ops::Range};

use serde_json::Value;
use skald_http_formats::params;
use skald_logql::{
    Expr, LogExpr, MatchOp, Matcher,
    syntax::ast::{ResultStage, Stage},
};
use skald_model::{DETECTED_LEVEL, SERVICE_NAME_LABEL};

use self::grouping::Grouping;
use crate::{
    answer::Answer,
    api::{Api, encoded},
    arguments::{self, Arguments},
    render,
    schema::{Kind, Tool},
};

/// Time on each side of a line in which its context is looked for.
const CONTEXT_NS: i64 = 3_600_000_000_000;

/// Limit on the intervals of a count, so that a series fits into an answer.
const STEPS_MAX: u64 = 200;

/// Limit on the selectors of a call, since the size of each is asked for.
const READS_MAX: usize = 32;

/// Runs a tool. An error is the text for the assistant.
pub(crate) async fn run(api: &Api, tool: &Tool, arguments: &Value) -> Result<Answer, String> {
    let arguments = Arguments::parse(tool, arguments)?;
    let mut call = Call { api, range: arguments.range(api.parts.clock.now_ns())?, limit: arguments.limit(), arguments };
    let is_search = !matches!(tool.kind, Kind::Labels | Kind::Context);
    let is_log = is_search && !matches!(tool.kind, Kind::Metrics);
    let notes = if is_log { call.translate().await? } else { Vec::new() };
    let mut answer = match tool.kind {
        Kind::Labels => call.labels().await,
        Kind::Search => call.search().await,
        Kind::Count => call.count().await,
        Kind::Fields => call.fields().await,
        Kind::Patterns => call.patterns().await,
        Kind::Context => call.context().await,
        Kind::Metrics => call.metrics().await,
        Kind::Contrast => call.contrast().await,
    }?;
    if is_search {
        let reasons = call.reasons(&answer).await;
        // A search and its result have the same warnings.
        let notes = Vec::from_iter(notes.into_iter().filter(|note| !answer.notes.contains(note)));
        answer.notes.extend(reasons.into_iter().chain(notes));
    }
    Ok(answer)
}

struct Call<'a> {
    api: &'a Api,
    arguments: Arguments,
    range: Range<i64>,
    limit: usize,
}

/// A parsed log query.
struct Query {
    text: String,
    selector: String,
    /// The query for the lines around one of its lines.
    surroundings: String,
    /// The selectors of its inner queries.
    inner_selectors: Vec<String>,
    has_stages: bool,
    /// Whether `| top` or `| bottom` orders the lines.
    is_ranked: bool,
}

/// A selector, and the times at which its streams are read.
type Read = (String, Range<i64>);

impl Query {
    fn reads(&self, range: &Range<i64>) -> Vec<Read> {
        let selectors = std::iter::once(&self.selector).chain(&self.inner_selectors);
        selectors.map(|selector| (selector.clone(), range.clone())).collect()
    }
}

/// Returns the lines of every level in the streams of `log`, within the pod that it names.
fn surroundings_of(log: &LogExpr) -> String {
    let mut around = LogExpr { matchers: log.matchers.clone(), stages: log.pod_filters() };
    around.matchers.retain(|matcher| matcher.name() != DETECTED_LEVEL);
    if around.matchers.iter().all(Matcher::matches_empty) {
        around.matchers.extend(Matcher::new(SERVICE_NAME_LABEL, MatchOp::Re, ".+"));
    }
    around.to_string()
}

fn selector_of(log: &LogExpr) -> String {
    let matchers: Vec<String> = log.matchers.iter().map(Matcher::to_string).collect();
    format!("{{{}}}", matchers.join(","))
}

impl Call<'_> {
    async fn labels(&self) -> Result<Answer, String> {
        let path = match self.arguments.name.as_str() {
            "" => "labels".to_owned(),
            name => format!("label/{}/values", encoded(name)),
        };
        self.answer(&path, &[("query", &self.arguments.query)], render::labels).await
    }

    async fn search(&self) -> Result<Answer, String> {
        let query = self.query().await?;
        // Without stages, a query stops after its first lines.
        if query.has_stages {
            self.check_cost(&query).await?;
        }
        let direction = self.arguments.direction.as_str();
        let is_forward = direction.eq_ignore_ascii_case("forward");
        // One more line tells whether the answer is complete.
        let limit = (self.limit + 1).to_string();
        let params = [("query", self.arguments.query.as_str()), ("limit", &limit), ("direction", direction)];
        self.answer("query_range", &params, move |response, limit| {
            let mut entries = render::entries(response);
            match is_forward {
                _ if query.is_ranked => {}
                true => entries.sort_by_key(|entry| entry.time_ns),
                false => entries.sort_by_key(|entry| Reverse(entry.time_ns)),
            }
            // The limit counts matches, not their context.
            let first_cut = (0..entries.len()).filter(|index| entries[*index].is_match()).nth(limit);
            render::lines(&entries, first_cut.unwrap_or(usize::MAX))
        })
        .await
    }

    async fn count(&self) -> Result<Answer, String> {
        let query = self.query().await?;
        let by = Grouping::parse(&self.arguments.by)?;
        let step_ns = self.step_ns()?;
        // A plain total comes from the index.
        if query.has_stages || !by.labels.is_empty() {
            self.check_cost(&query).await?;
        }
        // Lines on which a parser fails count, too.
        let lenient = if query.has_stages { " | drop __error__, __error_details__" } else { "" };
        let window_ms = step_ns.unwrap_or(self.range.end.abs_diff(self.range.start)).div_ceil(1_000_000);
        let window = format!("{window_ms}ms");
        let lines = format!("{}{}{lenient}", query.text, by.stages);
        let sum = format!("sum by ({}) (count_over_time({lines} [{window}]))", by.labels.join(","));
        let counts = move |response: &Value, limit| render::counts(&by.with_names(response), limit);
        if step_ns.is_some() {
            let ends = interval_ends(&self.range, window_ms.saturating_mul(1_000_000));
            let response = self.api.get("query_range", &ends, &[("query", &sum), ("step", &window)]).await?;
            let mut answer = self.render(response, counts).await?;
            answer.notes.push("the first and the last interval may reach beyond the range".to_owned());
            return Ok(answer);
        }
        let largest = format!("topk({}, {sum})", self.limit + 1);
        let time = render::timestamp(self.range.end - 1);
        self.answer("query", &[("query", &largest), ("time", &time)], counts).await
    }

    async fn fields(&self) -> Result<Answer, String> {
        self.check_cost(&self.query().await?).await?;
        let path = match self.arguments.name.as_str() {
            "" => "detected_fields".to_owned(),
            name => format!("detected_field/{}/values", encoded(name)),
        };
        self.answer(&path, &[("query", &self.arguments.query), ("fields", "all")], render::fields).await
    }

    async fn context(&self) -> Result<Answer, String> {
        let selector = self.query().await?.surroundings;
        let time_ns = arguments::time(&self.arguments.time, 0)?;
        let half = self.limit.div_ceil(2);
        let before = self.lines(&selector, time_ns.saturating_sub(CONTEXT_NS)..time_ns, half, "backward").await?;
        let after = self.lines(&selector, time_ns..time_ns.saturating_add(CONTEXT_NS), half + 1, "forward").await?;
        let rendering = self.api.work(move || {
            let mut entries = render::entries(&before);
            entries.reverse();
            entries.extend(render::entries(&after));
            entries.sort_by_key(|entry| entry.time_ns);
            let mut answer = render::lines(&entries, usize::MAX);
            if entries.iter().filter(|entry| entry.time_ns == time_ns).count() > half {
                answer.notes.push(r#"more lines may have this very time: search for |= "text" | context 5"#.to_owned());
            }
            Ok(answer)
        });
        rendering.await
    }

    async fn lines(&self, selector: &str, range: Range<i64>, limit: usize, direction: &str) -> Result<Value, String> {
        let limit = limit.to_string();
        self.api.get("query_range", &range, &[("query", selector), ("limit", &limit), ("direction", direction)]).await
    }

    /// Sends one query and renders its response, with its warnings and its range.
    async fn answer(
        &self,
        path: &str,
        params: &[(&str, &str)],
        to_answer: impl FnOnce(&Value, usize) -> Answer + Send + 'static,
    ) -> Result<Answer, String> {
        let response = self.api.get(path, &self.range, params).await?;
        self.render(response, to_answer).await
    }

    async fn render(
        &self,
        response: Value,
        to_answer: impl FnOnce(&Value, usize) -> Answer + Send + 'static,
    ) -> Result<Answer, String> {
        let limit = self.limit;
        let range = format!("range: {} to {}", render::timestamp(self.range.start), render::timestamp(self.range.end));
        let rendering = self.api.work(move || {
            let mut answer = to_answer(&response, limit);
            answer.notes.extend(render::warnings(&response).chain([range]));
            Ok(answer)
        });
        rendering.await
    }

    async fn query(&self) -> Result<Query, String> {
        let text = self.arguments.query.clone();
        let parsing = self.api.work(move || match &skald_logql::parse(&text).map_err(|error| error.with_hint(&text)) {
            Ok(expr @ Expr::Log(log)) => {
                let selector = selector_of(log);
                let inner_selectors = expr.all_selectors().into_iter().skip(1).map(selector_of).collect();
                let is_ranked = matches!(
                    log.stages.last(),
                    Some(Stage::Result(ResultStage::Ranked(ranking))) if ranking.order.label().is_some()
                );
                Ok(Query {
                    text: log.to_string(),
                    selector,
                    surroundings: surroundings_of(log),
                    inner_selectors,
                    has_stages: !log.stages.is_empty(),
                    is_ranked,
                })
            }
            Ok(Expr::Metric(_)) => Err("query must be a log query; the tool metrics runs metric queries".to_owned()),
            Err(error) => Err(format!(r#"{error}; a query looks like {{service_name="shop"}} |= "text""#)),
        });
        parsing.await
    }

    fn step_ns(&self) -> Result<Option<u64>, String> {
        if self.arguments.step.is_empty() {
            return Ok(None);
        }
        let step_ns = params::duration(&self.arguments.step)?.unsigned_abs();
        match self.range.end.abs_diff(self.range.start).checked_div(step_ns) {
            Some(1..=STEPS_MAX) => Ok(Some(step_ns)),
            _ => Err(format!("step must divide the range into 1 to {STEPS_MAX} intervals")),
        }
    }

    /// Refuses a query whose streams are too large, before it runs.
    async fn check_cost(&self, query: &Query) -> Result<(), String> {
        self.check_reads(&query.reads(&self.range)).await
    }

    /// Refuses to read `reads` if their streams are too large together.
    async fn check_reads(&self, reads: &[Read]) -> Result<(), String> {
        let bytes_max = self.api.parts.query_bytes_max;
        if bytes_max == 0 {
            return Ok(());
        }
        if reads.len() > READS_MAX {
            return Err(format!("refused: the query has more than {READS_MAX} different selectors"));
        }
        let mut bytes = 0;
        let mut streams = 0;
        for (selector, range) in reads {
            let stats = self.api.get("index/stats", range, &[("query", selector)]).await?;
            bytes += stats["bytes"].as_u64().unwrap_or(0);
            streams += stats["streams"].as_u64().unwrap_or(0);
        }
        if bytes <= bytes_max {
            return Ok(());
        }
        Err(format!(
            "refused: the query would read up to {bytes} bytes in {streams} streams, {:.1} times the limit \
             (frontend.mcp_max_query_bytes_read). Shorten the range or add labels to the selector; filters and retries \
             do not help",
            bytes as f64 / bytes_max as f64
        ))
    }
}

/// The ends of the first and the last interval that overlap `range`.
///
/// Both are multiples of the step. `query_range.align_queries_with_step` would round any other end down, which loses the
/// newest lines.
fn interval_ends(range: &Range<i64>, step_ns: u64) -> Range<i64> {
    let step_ns = i64::try_from(step_ns).unwrap_or(i64::MAX);
    let round_up = |time_ns: i64| time_ns.saturating_add((step_ns - time_ns.rem_euclid(step_ns)) % step_ns);
    round_up(range.start)..round_up(range.end - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_cover_the_range() {
        for (range, expect) in
            [(3..27, (10, 30)), (10..30, (10, 30)), (11..31, (20, 30)), (11..32, (20, 40)), (-13..-3, (-10, 0))]
        {
            let ends = interval_ends(&range, 10);
            assert_eq!((ends.start, ends.end), expect, "{range:?}");
        }
    }

    #[test]
    fn context_has_every_level_of_the_named_pod() {
        for (query, expect) in [
            (r#"{app="a", detected_level="error"} |= "x""#, r#"{app="a"}"#),
            (r#"{app="a"} |= "x" | pod="p""#, r#"{app="a"} | pod="p""#),
            (r#"{detected_level="error"}"#, r#"{service_name=~".+"}"#),
        ] {
            assert_eq!(surroundings_of(&skald_logql::parse_log_selector(query).unwrap()), expect);
        }
    }
}
