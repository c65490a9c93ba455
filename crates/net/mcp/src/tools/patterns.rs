//! The tool `patterns`: each pattern with its services and, on request, with its count in the range before.

use std::collections::BTreeSet;

use skald_logql::syntax::quote;
use skald_model::SERVICE_NAME_LABEL;

use super::{Call, Query};
use crate::{answer::Answer, render};

/// Number of patterns whose services are named. Each takes a query.
const DETAILED_MAX: usize = 20;
/// Number of a pattern's newest lines whose services are named.
const SAMPLE_LINES: &str = "20";

impl Call<'_> {
    pub(super) async fn patterns(&self) -> Result<Answer, String> {
        let query = self.query().await?;
        self.check_cost(&query).await?;
        let before = self.range.start.saturating_sub(self.range.end.saturating_sub(self.range.start))..self.range.start;
        let baseline_start = render::timestamp(before.start);
        let mut params = vec![("query", self.arguments.query.as_str())];
        if self.arguments.compare {
            Call { range: before, arguments: Default::default(), ..*self }.check_cost(&query).await?;
            params.push(("baseline_start", &baseline_start));
        }
        let mut response = self.api.get("patterns", &self.range, &params).await?;
        // New patterns come first, so that no limit cuts them.
        response["data"].as_array_mut().into_iter().for_each(|all| all.sort_by_key(|pattern| pattern["new"] != true));
        let mut details = Vec::new();
        for pattern in render::items(&response["data"]).take(self.limit.min(DETAILED_MAX)) {
            details.push(self.services(&lines_of(&query, render::text(&pattern["pattern"]))).await?);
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
}

fn lines_of(query: &Query, pattern: &str) -> String {
    format!("{} |> {}", query.text, quote(pattern))
}
