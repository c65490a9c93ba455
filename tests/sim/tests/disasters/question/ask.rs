//! The requests of a question, and the reading of their responses.

use anyhow::{Context, Result};
use axum::http::{Method, StatusCode};
use serde_json::Value;

use super::{Kind, Metric, Question, Tally};
use crate::{
    environment::SECOND,
    http::{Parameters, Server},
    line::{Label, describe, parser},
};

/// Lines of one page of a cursor.
const PAGE_LINES: usize = 150;

/// A response without an answer.
#[derive(Debug, thiserror::Error)]
#[error("{status}: {text}")]
pub(crate) struct Refusal {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
}

impl Question {
    /// Asks `server`, and returns its warning of missing lines too. The error is a [`Refusal`], unless the response is malformed.
    pub(crate) async fn ask(self, server: Server) -> Result<(Tally, Option<String>)> {
        let server = Server { header: self.header, warning: Default::default(), ..server };
        let mut tally = Tally::new();
        for (key, amount) in self.items(&server).await? {
            *tally.entry(key).or_default() += amount;
        }
        Ok((tally, server.warning.get().cloned()))
    }

    async fn items(&self, server: &Server) -> Result<Vec<(String, u64)>> {
        let query = self.filter.logql(self.tenant);
        let asked = |query: &str| {
            Parameters::default().with("query", query).with("start", self.times.start).with("end", self.times.end)
        };
        let json = async |path: &str, parameters: Parameters| self.json(server, path, &parameters).await;
        match self.kind {
            Kind::Lines { limit, is_forward } => {
                let parameters = asked(&query).with("limit", limit).with("direction", direction(is_forward));
                lines(&json("query_range", parameters).await?["data"]["result"])
            }
            Kind::Top { limit } => {
                let query = format!("{query} {} | top {limit} by took", parser(self.tenant));
                lines(&json("query_range", asked(&query)).await?["data"]["result"])
            }
            Kind::LastPer { limit } => {
                let query = format!("{query} {} | last 1 per n", parser(self.tenant));
                lines(&json("query_range", asked(&query).with("limit", limit)).await?["data"]["result"])
            }
            Kind::Inner => {
                let parsed = format!("{query} {}", parser(self.tenant));
                let parameters = asked(&format!("{parsed} | kind in ({parsed})")).with("limit", super::NO_LIMIT);
                lines(&json("query_range", parameters).await?["data"]["result"])
            }
            Kind::Context => {
                let parameters = asked(&format!("{query} | context 1")).with("limit", 10_000);
                lines(&json("query_range", parameters).await?["data"]["result"])
            }
            Kind::Cursor { is_forward } => {
                let parameters = asked(&query).with("limit", PAGE_LINES).with("direction", direction(is_forward));
                self.pages(server, parameters).await
            }
            Kind::Export => exported(&self.get(server, "export", &asked(&query).with("format", "jsonl")).await?),
            Kind::Tail => super::tail::follow(server, self.tenant, &query, self.times.start).await,
            Kind::Instant(metric, label) => {
                let query = self.metric_query(metric, label, self.times.end - self.times.start);
                let parameters = Parameters::default().with("query", query).with("time", self.times.end - 1);
                samples(&json("query", parameters).await?, label, false)
            }
            Kind::Graph(metric, label, step) => {
                let parameters = Parameters::default()
                    .with("query", self.metric_query(metric, label, step))
                    .with("start", self.times.start - 1 + step)
                    .with("end", self.times.end - 1)
                    .with("step", step / SECOND);
                samples(&json("query_range", parameters).await?, label, true)
            }
            Kind::LabelNames => Ok(of_streams(texts(&json("labels", asked(&query)).await?["data"])?)),
            Kind::LabelValues(label) => {
                texts(&json(&format!("label/{}/values", label.name()), asked(&query)).await?["data"])
            }
            Kind::Series => {
                let listed = json("series", asked(&query).with("match[]", &query)).await?;
                let key = |labels: &Value| Ok((format!("{} {}", text(&labels["app"])?, text(&labels["pod"])?), 1));
                list(&listed["data"]).map(key).collect()
            }
            Kind::Stats => {
                let entries = number(&json("index/stats", asked(&query)).await?["entries"])?;
                Ok(vec![("entries".to_owned(), entries)])
            }
            Kind::Volume(label) => {
                samples(&json("index/volume", asked(&query).with("targetLabels", label.name())).await?, label, false)
            }
            Kind::VolumeRange(label) => {
                let step = (self.times.end - self.times.start) / SECOND / 2;
                let parameters = asked(&query).with("targetLabels", label.name()).with("step", step);
                samples(&json("index/volume_range", parameters).await?, label, false)
            }
            Kind::DetectedLabels => {
                Ok(of_streams(cardinalities(&json("detected_labels", asked(&query)).await?["detectedLabels"])?))
            }
            Kind::DetectedFields => {
                let fields = cardinalities(&json("detected_fields", asked(&query)).await?["fields"])?;
                Ok(fields.into_iter().filter(|(name, _)| name == Label::Kind.name()).collect())
            }
            Kind::FieldValues => texts(&json("detected_field/kind/values", asked(&query)).await?["values"]),
            Kind::Patterns => patterns(&json("patterns", asked(&query)).await?["data"]),
        }
    }

    fn metric_query(&self, metric: Metric, label: Label, range_ns: i64) -> String {
        let needs_fields = label == Label::Kind || matches!(metric, Metric::Took | Metric::Kinds);
        let lines =
            format!("{} {}", self.filter.logql(self.tenant), if needs_fields { parser(self.tenant) } else { "" });
        let (by, range) = (label.name(), range_ns / SECOND);
        match metric {
            Metric::Count => format!("sum by ({by}) (count_over_time({lines} [{range}s]))"),
            Metric::Bytes => format!("sum by ({by}) (bytes_over_time({lines} [{range}s]))"),
            Metric::Took => format!("sum by ({by}) (sum_over_time({lines} | unwrap took [{range}s]))"),
            Metric::Kinds => format!("approx_count_distinct(kind, {lines} [{range}s]) by ({by})"),
        }
    }

    async fn pages(&self, server: &Server, parameters: Parameters) -> Result<Vec<(String, u64)>> {
        let mut all = Vec::new();
        let mut cursor = Some("new".to_owned());
        while let Some(at) = cursor {
            let page = self.json(server, "query_range", &parameters.clone().with("cursor", at)).await?;
            all.extend(lines(&page["data"]["result"])?);
            cursor = page["data"]["cursor"].as_str().map(str::to_owned);
        }
        Ok(all)
    }

    async fn json(&self, server: &Server, path: &str, parameters: &Parameters) -> Result<Value> {
        let text = self.get(server, path, parameters).await?;
        serde_json::from_str(&text).with_context(|| format!("no JSON: {text}"))
    }

    async fn get(&self, server: &Server, path: &str, parameters: &Parameters) -> Result<String> {
        let (status, text) = server.request(Method::GET, path, parameters, self.tenant, String::new()).await;
        if status == StatusCode::OK { Ok(text) } else { Err(Refusal { status, text }.into()) }
    }
}

fn direction(is_forward: bool) -> &'static str {
    if is_forward { "forward" } else { "backward" }
}

/// The lines of a list of streams.
pub(super) fn lines(streams: &Value) -> Result<Vec<(String, u64)>> {
    let mut lines = Vec::new();
    for stream in list(streams) {
        for entry in list(&stream["values"]) {
            lines.push(line(number(&entry[0])? as i64, &stream["stream"], &entry[1])?);
        }
    }
    Ok(lines)
}

fn exported(body: &str) -> Result<Vec<(String, u64)>> {
    let record = |record: &str| {
        let record: Value = serde_json::from_str(record)?;
        let time: jiff::Timestamp = text(&record["timestamp"])?.parse()?;
        line(time.as_nanosecond() as i64, &record["labels"], &record["line"])
    };
    body.lines().map(record).collect()
}

fn line(timestamp: i64, labels: &Value, line: &Value) -> Result<(String, u64)> {
    Ok((describe(timestamp, text(&labels["app"])?, text(&labels["pod"])?, text(line)?), 1))
}

/// The samples of a vector or a matrix by `label`, and by time if `is_graph`.
fn samples(response: &Value, label: Label, is_graph: bool) -> Result<Vec<(String, u64)>> {
    let mut samples = Vec::new();
    for series in list(&response["data"]["result"]) {
        let value = text(&series["metric"][label.name()])?;
        for sample in list(&series["values"]).chain(series.get("value")) {
            let key = if is_graph { format!("{value} at {}", number(&sample[0])?) } else { value.to_owned() };
            samples.push((key, number(&sample[1])?));
        }
    }
    Ok(samples)
}

fn patterns(patterns: &Value) -> Result<Vec<(String, u64)>> {
    let mut counts = Vec::new();
    for pattern in list(patterns) {
        let key = format!("{} {}", text(&pattern["level"])?, text(&pattern["pattern"])?);
        for sample in list(&pattern["samples"]) {
            counts.push((key.clone(), number(&sample[1])?));
        }
    }
    Ok(counts)
}

fn cardinalities(labels: &Value) -> Result<Vec<(String, u64)>> {
    list(labels).map(|label| Ok((text(&label["label"])?.to_owned(), number(&label["cardinality"])?))).collect()
}

/// Leaves out the labels that all streams share, and those that the distributor adds.
fn of_streams(mut labels: Vec<(String, u64)>) -> Vec<(String, u64)> {
    labels.retain(|(name, _)| Label::OF_STREAMS.iter().any(|label| label.name() == name));
    labels
}

fn texts(values: &Value) -> Result<Vec<(String, u64)>> {
    list(values).map(|value| Ok((text(value)?.to_owned(), 1))).collect()
}

/// Responses omit empty lists.
fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> Result<&str> {
    value.as_str().with_context(|| format!("{value} is no text"))
}

fn number(value: &Value) -> Result<u64> {
    let quoted = || value.as_str()?.parse().ok();
    value.as_u64().or_else(quoted).with_context(|| format!("{value} is no whole number"))
}
