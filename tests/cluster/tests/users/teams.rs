//! Three teams share a cluster, each with its own tenant and login, while one of them overloads it in every way.

use std::{cell::Cell, ops::Range};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::{Service, Topology, load::now};

use super::{Caller, Tail, answer, lines, until, user, users_file};
use crate::start_unchanged;

const TEAMS: [&str; 3] = ["loud", "shop", "mail"];

/// All teams use the same labels.
const SELECTOR: &str = r#"{app="web"}"#;

/// The flood has pushes of half a megabyte. Together they exceed the tenant's burst, and the buffers of a tail.
const PUSHES: usize = 24;
const LINES_PER_PUSH: usize = 50;

const STALLED_TAILS: usize = 3;

/// The querier has one slot, and cannot answer so many costly queries within their short timeout.
const CROWD: usize = 40;
const COSTLY: &str = r#"{app="web"} | regexp `(?P<a>[a-f]+)[0-9]+(?P<b>\w+) took=(?P<t>\d+)` | unwrap t"#;
/// Each query reads the lines so many times, with windows that share no scan. With fewer, a fast machine answers the whole crowd.
const SCANS: usize = 4;
const SHORT_TIMEOUT: &str = r#"{"maxQueryTime":"4s"}"#;

struct Team {
    name: &'static str,
    distributor: Caller,
    frontend: Caller,
    start: String,
}

#[tokio::test(flavor = "multi_thread")]
async fn each_team_sees_exactly_its_own_lines_while_one_floods_stalls_its_tails_and_sends_a_crowd() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let users = TEAMS.map(|name| user(name, &[name], &["push", "query"], &json!({})));
    let topology = Topology { distributors: 1, queriers: 1, rulers: 0, redis: false, ..Topology::laptop() }
        .with("auth.users_file", &users_file(folder.path(), users.into())?)
        .with("ingester.wal.disk_full_threshold", "1")
        .with("querier.max_concurrent", "1");
    let mut cluster = start_unchanged(topology).await;
    let mut url = |service| anyhow::Ok(cluster.process(&cluster.names(service)[0])?.http_url());
    let (distributor, frontend) = (url(Service::Distributor)?, url(Service::QueryFrontend)?);
    let [loud, shop, mail] = TEAMS.map(|name| Team {
        name,
        distributor: Caller::new(&distributor, name, name),
        frontend: Caller::new(&frontend, name, name),
        start: now().to_string(),
    });
    let (status, text) = Caller::new(&frontend, "loud", "shop").get("/loki/api/v1/labels", &[]).await?;
    ensure!(status == 403, "another team's tenant: {status} {text}");

    let stalled = try_join_all((0..STALLED_TAILS).map(|_| loud.tail())).await?;
    let is_over = Cell::new(false);
    let overload = async {
        let mut flood = loud.flood(0..PUSHES / 2).await?;
        let (time, count, refusals) = (now(), flood.len(), Cell::new(0));
        let crowd = try_join_all((0..CROWD).map(|_| loud.ask_until_refused(time, count, &refusals)));
        flood.extend(tokio::try_join!(loud.flood(PUSHES / 2..PUSHES), crowd)?.0);
        is_over.set(true);
        anyhow::Ok(flood)
    };
    let (mut flood, (), ()) = tokio::try_join!(overload, shop.work(&is_over), mail.work(&is_over))?;

    flood.sort();
    let (status, text) = loud.read("/loki/api/v1/export", &[("format", "raw")]).await?;
    let mut exported: Vec<_> = text.lines().collect();
    exported.sort_unstable();
    ensure!(status == 200 && exported == flood, "{status}: {} lines of {}, or others", exported.len(), flood.len());
    for mut tail in stalled {
        let shown = tail.lines(flood.len()).await?;
        ensure!(shown == flood, "a stalled tail has {} lines of {}, or others", shown.len(), flood.len());
    }
    Ok(())
}

impl Team {
    async fn tail(&self) -> Result<Tail> {
        self.frontend.tail(&[("query", SELECTOR), ("start", &self.start), ("limit", "5000")]).await
    }

    async fn read(&self, path: &str, more: &[(&str, &str)]) -> Result<(u16, String)> {
        self.frontend.get(path, &[&[("query", SELECTOR), ("start", &self.start)], more].concat()).await
    }

    /// Pushes line after line, and finds each in a tail and in a query, until the overload is over.
    async fn work(&self, is_over: &Cell<bool>) -> Result<()> {
        let (mut tail, mut pushed) = (self.tail().await?, Vec::new());
        while !is_over.get() {
            let line = format!("{} {:04}", self.name, pushed.len());
            self.distributor.push(&[stream(std::slice::from_ref(&line))]).await?;
            let shown = tail.lines(1).await?;
            ensure!(shown == [&*line], "the tail of {} has {shown:.100?}", self.name);
            pushed.push(line);
            let (status, text) = self.read("/loki/api/v1/query_range", &[("limit", "5000")]).await?;
            ensure!(status == 200, "a query of {}: {status} {text}", self.name);
            let found = lines(&serde_json::from_str::<Value>(&text)?["data"]["result"]);
            ensure!(found == pushed, "{} finds {} lines of {}, or others", self.name, found.len(), pushed.len());
        }
        Ok(())
    }

    /// Pushes as fast as the rate limit allows, and returns the lines.
    async fn flood(&self, pushes: Range<usize>) -> Result<Vec<String>> {
        let mut all = Vec::new();
        for push in pushes {
            let line = |number| format!("{} {push} {number} {} took=1", self.name, "fade2bed".repeat(1250));
            let lines: Vec<_> = (0..LINES_PER_PUSH).map(line).collect();
            let body = json!({"streams": [stream(&lines)]});
            until("a push is within the rate limit", async || {
                let request = self.distributor.request(Method::POST, "/loki/api/v1/push", &[])?;
                let (status, text) = answer(request.json(&body)).await?;
                ensure!(matches!(status, 204 | 429), "a push of the flood: {status} {text}");
                Ok(status == 204)
            })
            .await?;
            all.extend(lines);
        }
        Ok(all)
    }

    /// Repeats a query that counts the lines up to `time`, until the crowd has had as many refusals as it has clients.
    async fn ask_until_refused(&self, time: i64, count: usize, refusals: &Cell<usize>) -> Result<()> {
        let sums = Vec::from_iter((1..=SCANS).map(|hours| format!("sum(sum_over_time({COSTLY} [{hours}h]))")));
        let query = format!("({}) / {SCANS}", sums.join(" + "));
        until("the crowd is refused", async || {
            let params = [("query", &*query), ("time", &time.to_string())];
            let request = self.frontend.request(Method::GET, "/loki/api/v1/query", &params)?;
            let request = request.header("x-loki-query-limits", SHORT_TIMEOUT).header("cache-control", "no-cache");
            let response = request.send().await?;
            let (status, headers) = (response.status().as_u16(), response.headers().clone());
            let text = response.text().await?;
            match status {
                200 => {
                    let result = &serde_json::from_str::<Value>(&text)?["data"]["result"];
                    ensure!(result[0]["value"][1] == json!(count.to_string()), "{result} in place of {count}");
                }
                429 => {
                    let code = headers.get("x-skald-error-code").context("no error code")?;
                    ensure!(code == "overloaded" && headers.contains_key("retry-after"), "{headers:?} {text}");
                    refusals.set(refusals.get() + 1);
                }
                // On a slow machine, even the few queries that begin do not finish.
                _ => ensure!(status == 504, "a query of the crowd: {status} {text}"),
            }
            Ok(refusals.get() >= CROWD)
        })
        .await
    }
}

fn stream(lines: &[String]) -> Value {
    let values: Vec<_> = (now()..).zip(lines).map(|(time, line)| json!([time.to_string(), line])).collect();
    json!({"stream": {"app": "web"}, "values": values})
}
