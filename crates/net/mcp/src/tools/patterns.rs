//! The tool `patterns`: each pattern with its services and, on request, with its count in the range before.

use std::{collections::BTreeSet, ops::Range};

use skald_logql::syntax::quote;
use skald_model::SERVICE_NAME_LABEL;

use super::{Call, Query};
use crate::{answer::Answer, render};

/// Number of patterns that get these details. Each takes a query or two.
const DETAILED_MAX: usize = 20;
/// Number of a pattern's newest lines whose services are named.
const SAMPLE_LINES: &str = "20";

impl Call<'_> {
    pub(super) async fn patterns(&self) -> Result<Answer, String> {
        let query = self.query().await?;
        self.check_cost(&query).await?;
        let before = self.range.start.saturating_sub(self.range.end.saturating_sub(self.range.start))..self.range.start;
        if self.arguments.compare {
            Call { range: before.clone(), arguments: Default::default(), ..*self }.check_cost(&query).await?;
        }
        let response = self.api.get("patterns", &self.range, &[("query", &self.arguments.query)]).await?;
        let mut details = Vec::new();
        for pattern in render::items(&response["data"]).take(self.limit.min(DETAILED_MAX)) {
            let lines = lines_of(&query, render::text(&pattern["pattern"]));
            let mut detail = self.services(&lines).await?;
            if self.arguments.compare {
                detail += &format!(" before: {}", self.count_in(&lines, &before).await?);
            }
            details.push(detail);
        }
        self.render(response, move |response, limit| render::patterns(response, &details, limit)).await
    }

    async fn services(&self, lines: &str) -> Result<String, String> {
        let response = self.api.get("query_range", &self.range, &[("query", lines), ("limit", SAMPLE_LINES)]).await?;
        let streams = render::items(&response["data"]["result"]);
        let names: BTreeSet<&str> =
            streams.filter_map(|result| result["stream"][SERVICE_NAME_LABEL].as_str()).collect();
        let names: Vec<String> = names.into_iter().map(quote).collect();
        Ok(if names.is_empty() { String::new() } else { format!(" from {}", names.join(", ")) })
    }

    async fn count_in(&self, lines: &str, range: &Range<i64>) -> Result<String, String> {
        let window_ms = range.end.abs_diff(range.start).div_ceil(1_000_000);
        let query = format!("sum(count_over_time({lines} | drop __error__, __error_details__ [{window_ms}ms]))");
        let time = render::timestamp(range.end.saturating_sub(1));
        let response = self.api.get("query", range, &[("query", &query), ("time", &time)]).await?;
        Ok(response["data"]["result"][0]["value"][1].as_str().unwrap_or("0").to_owned())
    }
}

fn lines_of(query: &Query, pattern: &str) -> String {
    format!("{} |> {}", query.text, quote(pattern))
}
