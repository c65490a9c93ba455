//! Runs workloads against a server, as real clients would.

use std::fmt::Write;

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use skald_testkit::{Client, Line};

use super::workload::Workload;
use crate::{push, url::escape};

/// Tenant of single-tenant workloads.
const TENANT: &str = "fake";
/// Streams or entries in one body.
const BODY_ITEMS: u64 = 1000;
/// Lines per hour in the queried data.
const LINES_AN_HOUR: u64 = 2000;
/// Hours spanned by the queried data.
const HOURS: u64 = 100;
/// Number of streams whose labels are listed in the retention rules workload.
const STREAMS_WITH_RULES: u64 = 10_000;
/// Number and length of the lines that match every live tail.
const TAILED: (u64, usize) = (20_000, 500);

const SECOND: i64 = 1_000_000_000;

/// A client of the server, with the start time of the run in seconds.
pub(super) struct Server {
    url: String,
    client: Client,
    http: reqwest::Client,
    now: i64,
}

impl Server {
    pub(super) fn new(url: &str) -> Result<Self> {
        Ok(Self { url: url.to_owned(), client: client(url, TENANT)?, http: reqwest::Client::new(), now: push::now()? })
    }

    /// Pushes `streams`, a comma-separated list of JSON objects, and checks that the response has `status`.
    async fn push(&self, streams: &str, status: u16) -> Result<()> {
        let body = format!(r#"{{"streams":[{}]}}"#, streams.trim_end_matches(','));
        let (got, text) = self.client.push_body(body.into_bytes(), "application/json").await?;
        ensure!(got == status, "a push was answered with {got} instead of {status}: {}", truncated(&text));
        Ok(())
    }

    /// Pushes one line to each of `number` streams.
    async fn push_streams(&self, number: u64) -> Result<()> {
        let mut streams = String::new();
        for stream in 0..number {
            let at = self.now * SECOND;
            write!(
                streams,
                r#"{{"stream":{{"app":"app-{}","pod":"pod-{stream}"}},"values":[["{at}","request completed"]]}},"#,
                stream % 97
            )?;
            if (stream + 1) % BODY_ITEMS == 0 || stream + 1 == number {
                self.push(&streams, 204).await?;
                streams.clear();
            }
        }
        Ok(())
    }

    /// Pushes [`LINES_AN_HOUR`] lines for each of the last [`HOURS`] hours.
    async fn push_hours(&self) -> Result<()> {
        for hour in 0..HOURS as i64 {
            let begin = (self.now - 3600 * (hour + 1)) * SECOND;
            let step = 3600 * SECOND / LINES_AN_HOUR as i64;
            let line = |i: i64| Line {
                timestamp: begin + i * step,
                text: format!("level=info msg=\"request completed\" id={:016x}", (begin + i).wrapping_mul(0x9e37_79b9)),
            };
            let lines: Vec<Line> = (0..LINES_AN_HOUR as i64).map(line).collect();
            ensure!(self.client.push(&[("app", "hours")], &lines, 10).await?, "lines were not taken");
        }
        Ok(())
    }

    /// Counts the lines of the last `hours` that pass `filter`. Posts a form, because a filter may not fit in a URL.
    async fn count(&self, filter: &str, hours: u64) -> Result<f64> {
        let query = format!(r#"sum(count_over_time({{app="hours"}} {filter} [{hours}h]))"#);
        let form = format!("query={}&time={}", escape(&query), self.now * SECOND);
        let request = self.http.post(format!("{}/loki/api/v1/query", self.url)).body(form);
        let response = request.header("content-type", "application/x-www-form-urlencoded").send().await?;
        let (status, text) = (response.status(), response.text().await?);
        ensure!(status.is_success(), "a query was answered with {status}: {}", truncated(&text));
        let response: serde_json::Value = serde_json::from_str(&text).context("the answer is not JSON")?;
        // Without lines there is no series.
        let value = response["data"]["result"][0]["value"][1].as_str().unwrap_or("0");
        value.parse().context("a value that is no number")
    }
}

/// Truncates a response for an error message.
fn truncated(text: &str) -> &str {
    &text[..text.floor_char_boundary(300)]
}

fn client(url: &str, tenant: &str) -> Result<Client> {
    Client::new(vec![url.to_owned()], vec![url.to_owned()], tenant)
}

impl Workload {
    /// Pushes the data that the workload needs. This is not measured.
    pub(super) async fn prepare(self, server: &Server, number: u64) -> Result<()> {
        match self {
            Self::Alternatives | Self::Hours | Self::Panels => server.push_hours().await,
            Self::ListedStreams => server.push_streams(number).await,
            Self::RetentionRules => server.push_streams(STREAMS_WITH_RULES).await,
            _ => Ok(()),
        }
    }

    /// Runs one round with `number` items.
    pub(super) async fn run_round(self, server: &Server, number: u64) -> Result<()> {
        let at = server.now * SECOND;
        match self {
            Self::Streams => server.push_streams(number).await,
            Self::Tenants => {
                for tenant in 0..number {
                    let line = Line { timestamp: at, text: "request completed".to_owned() };
                    let client = client(&server.url, &format!("tenant-{tenant}"))?;
                    ensure!(client.push(&[("app", "a")], &[line], 10).await?, "a tenant's line was not taken");
                }
                Ok(())
            }
            Self::Entries => {
                let lines: Vec<Line> =
                    (0..number as i64).map(|i| Line { timestamp: at + i, text: format!("entry {i}") }).collect();
                ensure!(server.client.push(&[("app", "a")], &lines, 10).await?, "the entries were not taken");
                Ok(())
            }
            Self::LineKilobytes => {
                // Push many lines of that length to make the cost measurable.
                let text = "0123456789abcdef".repeat(64 * number as usize);
                for i in 0..200 {
                    let line = Line { timestamp: at + i, text: text.clone() };
                    ensure!(server.client.push(&[("app", "a")], &[line], 10).await?, "a line was not taken");
                }
                Ok(())
            }
            Self::MetadataNames => {
                let mut values = String::new();
                for i in 0..number as i64 {
                    write!(values, r#"["{}","x",{{"name{i}":"value"}}],"#, at + i)?;
                }
                let values = values.trim_end_matches(',');
                server.push(&format!(r#"{{"stream":{{"app":"a"}},"values":[{values}]}}"#), 204).await?;
                let found = server
                    .client
                    .instant(r#"sum(count_over_time({app="a"} | name7="value" [1h]))"#, at + SECOND)
                    .await?;
                ensure!(found == 1.0, "{found} lines have a name that one has");
                Ok(())
            }
            Self::RefusedLabels => {
                let mut labels = String::new();
                // These names cannot be demoted.
                (0..10 * number).try_for_each(|i| write!(labels, r#""__label{i}":"value","#))?;
                let labels = labels.trim_end_matches(',');
                server.push(&format!(r#"{{"stream":{{{labels}}},"values":[["{at}","x"]]}}"#), 400).await
            }
            Self::RefusedEntries => {
                let mut values = String::new();
                (0..number).try_for_each(|i| write!(values, r#"["{i}","x"],"#))?;
                let values = values.trim_end_matches(',');
                server.push(&format!(r#"{{"stream":{{"app":"a"}},"values":[{values}]}}"#), 400).await
            }
            Self::Alternatives => {
                let words: Vec<String> = (0..number).map(|i| format!("absent{i:05}")).collect();
                let found = server.count(&format!("|~ `{}`", words.join("|")), 1).await?;
                ensure!(found == 0.0, "{found} lines have words that none has");
                Ok(())
            }
            Self::Hours => {
                let found = server.count("|~ `completed. id=`", number).await?;
                ensure!(found > 0.9 * (number * LINES_AN_HOUR) as f64, "{found} lines were found in {number} hours");
                Ok(())
            }
            Self::Panels => {
                let panel = |i| async move { server.count(&format!("|~ `completed. id=` != `panel {i}`"), 1).await };
                let found = try_join_all((0..number).map(panel)).await?;
                ensure!(found.iter().all(|&lines| lines > 0.0), "a panel found nothing");
                Ok(())
            }
            Self::Tails => {
                let tails = try_join_all((0..number).map(|_| server.client.tail(r#"{app="a"}"#, at))).await?;
                let text = "x".repeat(TAILED.1);
                for body in 0..TAILED.0 / BODY_ITEMS {
                    let line = |i| Line { timestamp: at + (body * BODY_ITEMS + i) as i64, text: text.clone() };
                    let lines: Vec<Line> = (0..BODY_ITEMS).map(line).collect();
                    ensure!(server.client.push(&[("app", "a")], &lines, 10).await?, "tailed lines were not taken");
                }
                drop(tails);
                Ok(())
            }
            Self::ListedStreams | Self::RetentionRules => {
                let response = server.client.json("/loki/api/v1/label/app/values", &[]).await?;
                let values = response["data"].as_array().context("no values")?.len();
                ensure!(values == 97, "{values} values of a label that has 97");
                Ok(())
            }
            // The file was read at startup.
            Self::Overrides => Ok(()),
            Self::RuleGroups => {
                for group in 0..number {
                    let rules = format!(
                        "name: group-{group}\ninterval: 1m\nrules:\n  - record: lines:{group}\n    expr: sum(count_over_time({{app=\"a\"}}[1m]))\n"
                    );
                    let request = server.http.post(format!("{}/loki/api/v1/rules/grow", server.url)).body(rules);
                    request.send().await?.error_for_status().context("a rule group")?;
                }
                Ok(())
            }
        }
    }
}
