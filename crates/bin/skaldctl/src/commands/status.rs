//! `status`: says what is wrong with the cluster.

use anstyle::Style;
use anyhow::Context;
use serde::Serialize;
use skald_health::{ClusterState, ClusterStatus, ProcessStatus};

use crate::{
    error::ClusterFails,
    palette::Palette,
    session::Session,
    table::{self, Align},
};

/// A line of JSON. The verdict comes first, and then each process.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Record<'a> {
    Cluster { state: ClusterState, verdict: &'a str, runbook: Option<&'a str>, missing_roles: &'a [String] },
    Process(&'a ProcessStatus),
}

/// Runs `status`.
///
/// # Errors
/// [`ClusterFails`] after a verdict of a fault. Others if the request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session) -> anyhow::Result<()> {
    let body = session.client.get_bytes("status", Vec::new()).await?;
    let status: ClusterStatus = serde_json::from_slice(&body).ok().context(
        "the server's /status has no verdict on the cluster. Skald 1.4 and Loki have none: use `skaldctl ring` with them",
    )?;
    let ClusterStatus { state, verdict, runbook, missing_roles, processes } = &status;
    let cluster = Record::Cluster { state: *state, verdict, runbook: runbook.as_deref(), missing_roles };
    let records = [cluster].into_iter().chain(processes.iter().map(Record::Process));
    let printed = session.print(records, text(&status, session.palette));
    // `skaldctl status | head -1` must not hide the fault from a script.
    if *state == ClusterState::Failing { Err(ClusterFails.into()) } else { printed }
}

fn text(status: &ClusterStatus, palette: Palette) -> String {
    let headings = ProcessStatus::HEADINGS.map(str::to_uppercase);
    let headings = headings.each_ref().map(|heading| (heading.as_str(), Align::Left));
    let row = |process: &ProcessStatus| {
        let style = if process.is_failing { palette.alarm() } else { Style::new() };
        Vec::from(process.cells().map(|text| (text, style)))
    };
    let table = table::render(&headings, &Vec::from_iter(status.processes.iter().map(row)), palette.heading());
    let missing = status.missing_roles_text().map_or_else(String::new, |text| format!("\n{text}\n"));
    format!("{}\n\n{table}{missing}", status.verdict)
}
