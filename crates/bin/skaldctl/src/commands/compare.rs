//! `compare`: sends the queries of Loki's log, of dashboards or of rules to Loki and to Skald, and reports on each.
//!
//! Requests go out one at a time, so that neither server's seconds include the other's work on a shared machine.

mod files;
mod report;

use std::{
    collections::HashSet,
    ops::Range,
    time::{Duration, Instant},
};

use anyhow::{Context, anyhow, ensure};
use serde_json::Value;
use skald_compare::{Dashboard, LokiLog, Lookup, Query};
use skald_tls::Refusal;

use crate::{
    cli::{CompareArgs, RangeArgs, ServerArgs},
    client::{self, Client, ServerError},
    error::Usage,
    notes,
    params::{nanos_param, path_segment},
    session::Session,
    values::Moment,
};
use report::{Answer, Report};

/// The default range. It ends before the present, because the newest lines may have reached only one server.
const LENGTH_DEFAULT: Duration = Duration::from_hours(1);
const AGE_DEFAULT: Duration = Duration::from_mins(1);

/// The tenant that Loki logs while it has no tenants.
const NO_TENANT: &str = "fake";

/// One of the two servers.
struct Server {
    args: ServerArgs,
    /// The tenant of all requests, if the user has named one.
    tenant: Option<String>,
    /// The client that was used last, and its tenant.
    current: Option<(Option<String>, Client)>,
}

/// Runs `compare`.
///
/// # Errors
/// If a file cannot be read, a server is unreachable, or a query fails or has different answers.
pub(crate) async fn run(session: &Session, server: &ServerArgs, args: &CompareArgs) -> anyhow::Result<()> {
    let (mut loki, mut skald) = servers(server, args)?;
    let range = range(session, args)?;
    let keeps_times = args.since.is_none() && args.from.is_none() && args.to.is_none();
    let mut log = LokiLog::new(range.clone(), keeps_times);
    let found = files::read(&args.files, &args.variables, &range, &mut log, session.notes)?;
    loki.connect().await.map_err(|error| match error.is::<Refusal>() {
        true => error.context("cannot connect to Loki, for which --loki-ca-cert takes the place of --ca-cert"),
        false => error.context("Loki"),
    })?;
    skald.connect().await.context("Skald")?;

    let mut report = Report::new(session);
    // Rules come first, so that --max-queries leaves out the queries that page nobody.
    let mut queries = found.rules;
    queries.extend(logged_queries(log, loki.tenant.as_deref(), session));
    for (file, mut dashboard) in found.dashboards {
        look_up_variables(&mut dashboard, &mut loki, &range).await?;
        for query in dashboard.queries(&range) {
            match query {
                Ok(query) => queries.push(Query { origin: format!("{file}: {}", query.origin), ..query }),
                Err(skipped) => report.skipped(&format!("{file}: {}", skipped.origin), &skipped.reason)?,
            }
        }
    }
    let mut seen = HashSet::new();
    queries.retain(|query| seen.insert((query.tenant.clone(), query.request())));
    queries.truncate(args.max_queries.map_or(usize::MAX, usize::from));
    ensure!(!queries.is_empty(), "nothing to compare: the files have no query for Loki that can be sent");
    for query in &queries {
        let answers = [loki.ask(query).await?, skald.ask(query).await?];
        report.compared(query, &answers)?;
    }
    report.finish()
}

fn servers(skald: &ServerArgs, args: &CompareArgs) -> anyhow::Result<(Server, Server)> {
    let tenant = skald.org_id();
    let loki = ServerArgs {
        addr: Some(args.loki_addr.clone()),
        headers: args.loki_headers.clone(),
        ca_cert: args.loki_ca_cert.clone(),
        timeout: skald.timeout,
        retries: skald.retries,
        min_backoff: skald.min_backoff,
        max_backoff: skald.max_backoff,
        nocache: skald.nocache,
        ..ServerArgs::default()
    };
    let loki_tenant = args.loki_org_id.clone().or(tenant.clone());
    // LOKI_ADDR is also the default of --addr, and a server always agrees with itself.
    if client::base(&args.loki_addr)? == client::base(&skald.addr())? && loki_tenant == tenant {
        return Err(anyhow!(Usage("--loki-addr and --addr name the same server; --addr must be Skald's".into())));
    }
    Ok((
        Server { args: loki, tenant: loki_tenant, current: None },
        Server { args: skald.clone(), tenant, current: None },
    ))
}

fn range(session: &Session, args: &CompareArgs) -> anyhow::Result<Range<i64>> {
    let range = RangeArgs {
        since: args.since.unwrap_or(LENGTH_DEFAULT),
        from: args.from.clone(),
        to: args.to.clone().unwrap_or(Moment::BeforeNow(AGE_DEFAULT)),
    };
    let range = range.resolve(session.now, &session.zone)?;
    Ok(range.start..range.end)
}

/// The queries of the log, without those of other tenants than `tenant`.
fn logged_queries(log: LokiLog, tenant: Option<&str>, session: &Session) -> Vec<Query> {
    if log.lines_left_out > 0 {
        notes::print(&format!(
            "warning: skipped {} lines of Loki's log: their query is missing, or the limit on distinct queries is \
             reached",
            log.lines_left_out
        ));
    }
    let is_wanted = |query: &Query| match (query.tenant.as_deref(), tenant) {
        (Some(logged), Some(named)) => logged == named || logged == NO_TENANT,
        _ => true,
    };
    let (wanted, others): (Vec<_>, Vec<_>) = log.finish().into_iter().partition(is_wanted);
    if !others.is_empty() {
        session.notes.print(&format!("{} queries of other tenants are left out", others.len()));
    }
    wanted
}

/// Gets the values of variables that were not saved from Loki, where the dashboard has got them so far.
async fn look_up_variables(dashboard: &mut Dashboard, loki: &mut Server, range: &Range<i64>) -> anyhow::Result<()> {
    while let Some(Lookup { label, selector }) = dashboard.lookup() {
        let mut params = vec![("start", nanos_param(range.start)), ("end", nanos_param(range.end))];
        params.extend((!selector.is_empty()).then_some(("query", selector)));
        let path = match label.as_str() {
            "" => "loki/api/v1/labels".to_owned(),
            label => format!("loki/api/v1/label/{}/values", path_segment(label)),
        };
        let response = loki.client(None)?.get::<Value>(&path, params).await.unwrap_or_else(|error| {
            notes::print(&format!("warning: cannot look up the values of a variable at {path}: {error:#}"));
            Value::Null
        });
        let values = response["data"].as_array().into_iter().flatten().filter_map(Value::as_str);
        // Grafana does not offer Loki's internal labels.
        let offered = values.filter(|value| !label.is_empty() || !value.starts_with("__"));
        dashboard.resolve(offered.map(str::to_owned).collect());
    }
    Ok(())
}

impl Server {
    /// The client for the named tenant, or else for the `logged` one.
    fn client(&mut self, logged: Option<&str>) -> anyhow::Result<&Client> {
        let tenant = self.tenant.as_deref().or(logged).map(str::to_owned);
        let client = match self.current.take() {
            Some((current, client)) if current == tenant => client,
            _ => Client::new(&ServerArgs { org_id: tenant.clone(), ..self.args.clone() })?,
        };
        Ok(&self.current.insert((tenant, client)).1)
    }

    /// Fails at once if the server is unreachable. Any status will do, since a gateway may hide the path.
    async fn connect(&mut self) -> anyhow::Result<()> {
        // This is no query, so the server would not confirm the option.
        let args = ServerArgs { org_id: self.tenant.clone(), no_optimizations: false, ..self.args.clone() };
        match Client::new(&args)?.get_bytes("loki/api/v1/status/buildinfo", Vec::new()).await {
            Err(error) if !error.is::<ServerError>() => Err(error),
            _ => Ok(()),
        }
    }

    async fn ask(&mut self, query: &Query) -> anyhow::Result<Answer> {
        let (path, params) = query.request();
        let client = self.client(query.tenant.as_deref())?;
        let started = Instant::now();
        let outcome = client.get_bytes(path, params).await;
        let seconds = started.elapsed().as_secs_f64();
        let response = match outcome {
            Ok(body) => query.read_response(200, &String::from_utf8_lossy(&body)),
            Err(error) => match error.downcast_ref::<ServerError>() {
                Some(refusal) => query.read_response(refusal.status.as_u16(), &refusal.text),
                None => query.read_response(0, &format!("{error:#}")),
            },
        };
        Ok(Answer { response, seconds })
    }
}
