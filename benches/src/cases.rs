//! `skald-bench cases`: runs the LogQL worked cases against a server over HTTP.
//!
//! The cases specify the language, and this command checks a server against them. Each set of rows gets its own tenant.
//! The server must therefore read tenants from requests (`auth_enabled: true`), accept lines of any age
//! (`reject_old_samples: false`) and add no labels (`discover_service_name: []`, `discover_log_levels: false`).

mod response;

use std::{
    collections::BTreeMap,
    path::PathBuf,
    rc::Rc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, bail};
use clap::Args;
use serde_json::json;
use skald_logql::{parse_matchers_allow_empty, syntax::duration};
use skald_worked_cases::{Case, Command, Row, Shown};

use crate::url::escape;

#[derive(Args)]
pub(crate) struct Options {
    /// The server to ask.
    #[arg(long, default_value = "http://127.0.0.1:3100")]
    url: String,
    /// Folder of the cases.
    #[arg(long, default_value = "crates/core/logql-engine/tests/cases")]
    folder: PathBuf,
    /// Ask only cases whose file, title or command contains this.
    #[arg(long)]
    only: Option<String>,
}

const SECOND: i64 = 1_000_000_000;
/// Times before this one (in 2001) are offsets from a recent hour. Later times are absolute.
const DATES_FROM: i64 = 1_000_000_000 * SECOND;

/// Location of a case's data on the server.
struct Location {
    tenant: String,
    /// Nanoseconds added to the times of the case.
    shift: i64,
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let http = reqwest::Client::builder().timeout(Duration::from_secs(60)).build().context("an HTTP client")?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).context("the clock is before 1970")?.as_secs() as i64;
    let cases = skald_worked_cases::read(&options.folder)
        .with_context(|| format!("no cases in {}: name their folder with --folder", options.folder.display()))?;
    let is_selected = |case: &&Case| {
        options
            .only
            .as_ref()
            .is_none_or(|text| [&case.file, &case.title, &case.command].iter().any(|s| s.contains(text)))
    };
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    let mut pushed: Option<(Rc<[Row]>, Location)> = None;
    for (n, case) in cases.iter().filter(is_selected).enumerate() {
        let location = match pushed.take() {
            Some((rows, location)) if Rc::ptr_eq(&rows, &case.rows) => location,
            _ => push(&http, &options.url, &case.rows, format!("worked-{now}-{n}"), now).await?,
        };
        let got = execute(&http, &options.url, &location, &Command::read(&case.command)).await?;
        pushed = Some((case.rows.clone(), location));
        let (total, agreed) = counts.entry(&case.file).or_default();
        *total += 1;
        if agrees(&case.command, &got, &case.expected) {
            *agreed += 1;
        } else {
            println!("--- {}: {}\n  {}\nexpected:\n{}got:\n{got}", case.file, case.title, case.command, case.expected);
        }
    }
    crate::compare::summary("file", "cases", &counts);
    Ok(())
}

/// Compares two results. Whitespace in formatted queries is ignored, because servers break lines differently.
fn agrees(command: &str, got: &str, expected: &str) -> bool {
    let laid_out = command.starts_with("parse ") || command.starts_with("pretty ");
    let text = |text: &str| if laid_out { text.replace([' ', '\n'], "") } else { text.to_owned() };
    text(got) == text(expected)
}

fn nanos(text: &str) -> i64 {
    duration::parse_literal(text).unwrap_or_else(|| panic!("no duration: {text}"))
}

fn labels(text: &str) -> Result<serde_json::Value> {
    let matchers = parse_matchers_allow_empty(text).with_context(|| format!("labels {text}"))?;
    Ok(matchers.iter().map(|matcher| (matcher.name().to_owned(), json!(matcher.value()))).collect())
}

async fn push(http: &reqwest::Client, url: &str, rows: &[Row], tenant: String, now: i64) -> Result<Location> {
    let dated = rows.iter().any(|row| nanos(&row.at) >= DATES_FROM);
    let shift = if dated { 0 } else { (now / 3600 - 1) * 3600 * SECOND };
    let streams = rows
        .iter()
        .map(|row| {
            let time = (nanos(&row.at) + shift).to_string();
            Ok(json!({"stream": labels(&row.stream)?, "values": [[time, row.line, labels(&row.metadata)?]]}))
        })
        .collect::<Result<Vec<_>>>()?;
    if !streams.is_empty() {
        let body = json!({ "streams": streams }).to_string();
        let request = http.post(format!("{url}/loki/api/v1/push")).header("content-type", "application/json");
        let response = request.header("x-scope-orgid", &tenant).body(body).send().await?;
        if !response.status().is_success() {
            bail!("push to {url}: {}: {}", response.status(), response.text().await.unwrap_or_default());
        }
    }
    Ok(Location { tenant, shift })
}

/// Runs `command` and returns the result in the notation of the cases.
async fn execute(http: &reqwest::Client, url: &str, location: &Location, command: &Command<'_>) -> Result<String> {
    let time = |text: &str| (nanos(text) + location.shift).to_string();
    let (path, parameters) = match command {
        Command::Log(_, options, query) => {
            let direction = if options.backward { "backward" } else { "forward" };
            let parameters = vec![
                ("query", (*query).to_owned()),
                ("start", time(options.from)),
                ("end", time(options.to)),
                ("limit", options.limit.to_string()),
                ("interval", format!("{}", duration::seconds(nanos(options.interval)))),
                ("direction", direction.to_owned()),
            ];
            ("query_range", parameters)
        }
        Command::At(at, query) => ("query", vec![("query", (*query).to_owned()), ("time", time(at))]),
        Command::Range([start, end, step], query) => {
            let parameters = vec![
                ("query", (*query).to_owned()),
                ("start", time(start)),
                ("end", time(end)),
                ("step", format!("{}", duration::seconds(nanos(step)))),
            ];
            ("query_range", parameters)
        }
        Command::Parse(query) => ("format_query", vec![("query", query.clone())]),
        Command::Pretty(query) => ("format_query", vec![("query", (*query).to_owned())]),
    };
    let form: Vec<String> = parameters.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect();
    let mut request = http.get(format!("{url}/loki/api/v1/{path}?{}", form.join("&")));
    request = request.header("x-scope-orgid", &location.tenant);
    let shown = match command {
        Command::Log(shown, ..) => *shown,
        _ => Shown::Entries,
    };
    if shown == Shown::Parts {
        request = request.header("x-loki-response-encoding-flags", "categorize-labels");
    }
    // A server that cannot encode its response closes the connection. That counts as a result.
    let Ok(response) = request.send().await else { return Ok("no answer\n".to_owned()) };
    Ok(response::show(&response.text().await.unwrap_or_default(), shown, location.shift))
}
