//! The tools `metrics` and `contrast`.

use skald_http_formats::params;
use skald_logql::{Expr, inner::times_of};

use super::{Call, Read, interval_ends, selector_of};
use crate::{answer::Answer, render};

impl Call<'_> {
    pub(super) async fn metrics(&self) -> Result<Answer, String> {
        let step_ms = self.step_ns()?.map(|step_ns| step_ns.div_ceil(1_000_000));
        let last_ns = self.range.end - 1;
        let steps = step_ms.map_or(last_ns..last_ns, |ms| interval_ends(&self.range, ms.saturating_mul(1_000_000)));
        let query = self.arguments.query.clone();
        let times = (steps.start, steps.end);
        self.check_reads(&self.api.work(move || metric_reads(&query, times)).await?).await?;
        let query = ("query", self.arguments.query.as_str());
        let time = render::timestamp(last_ns);
        let response = match step_ms {
            Some(ms) => self.api.get("query_range", &steps, &[query, ("step", &format!("{ms}ms"))]).await?,
            None => self.api.get("query", &steps, &[query, ("time", &time)]).await?,
        };
        let mut answer = self.render(response, render::metrics).await?;
        if step_ms.is_none() {
            // The last note is the range.
            answer.notes.pop();
            answer.notes.push(format!("at {time}; the query's own [range] says how far back it looks"));
        }
        Ok(answer)
    }

    pub(super) async fn contrast(&self) -> Result<Answer, String> {
        let query = self.query().await?;
        let (condition, against) = (self.arguments.condition.as_str(), self.arguments.against.as_str());
        let mut reads = query.reads(&self.range);
        if !against.is_empty() {
            let shift_ns = params::duration(against)?;
            reads.extend(
                query.reads(&(self.range.start.saturating_sub(shift_ns)..self.range.end.saturating_sub(shift_ns))),
            );
        }
        let pipe = if condition.trim_start().starts_with(['|', '!']) { "" } else { "|" };
        let filtered = format!("{} {pipe} {condition}", query.selector);
        // The endpoint reports an invalid condition.
        let inner_selectors = self.api.work(move || {
            let Ok(expr) = skald_logql::parse_allow_empty(&filtered) else { return Ok(Vec::new()) };
            Ok(expr.all_selectors().into_iter().skip(1).map(selector_of).collect())
        });
        reads.extend(inner_selectors.await?.into_iter().map(|selector| (selector, self.range.clone())));
        self.check_reads(&reads).await?;
        let limit = (self.limit + 1).to_string();
        let params = [("query", query.text.as_str()), ("where", condition), ("against", against), ("limit", &limit)];
        self.answer("contrast", &params, render::contrast).await
    }
}

/// Returns what a metric query reads for its first and last step.
fn metric_reads(query: &str, (start_ns, end_ns): (i64, i64)) -> Result<Vec<Read>, String> {
    let example = r#"a metric query looks like sum by (status) (rate({app="shop"} | json [5m]))"#;
    let expr = skald_logql::parse(query).map_err(|error| format!("{error}; {example}"))?;
    let Expr::Metric(metric) = &expr else { return Err(format!("this is a log query; {example}")) };
    let mut selectors = Vec::new();
    metric.for_each_range(&mut |aggregation| {
        selectors.push((selector_of(&aggregation.range.selector), Some(&aggregation.range)));
    });
    for (inner, range) in expr.inner_queries() {
        let inner = Expr::Log(inner.log.clone());
        selectors.extend(inner.all_selectors().into_iter().map(|log| (selector_of(log), range)));
    }
    let mut reads = Vec::new();
    for (selector, range) in selectors {
        let (from, to) = times_of(range, start_ns, end_ns);
        let read = (selector, from.0..to.0);
        if !reads.contains(&read) {
            reads.push(read);
        }
    }
    Ok(reads)
}
