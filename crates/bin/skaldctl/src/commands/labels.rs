//! `labels`: lists label names, or the values of one label.

use std::io::Write;

use crate::{
    cli::LabelsArgs,
    error::mark_closed_output,
    params::{nanos_param, path_segment},
    response::Envelope,
    session::Session,
    terminal,
};

/// Runs `labels`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &LabelsArgs) -> anyhow::Result<()> {
    let range = args.range.resolve(session.now, &session.zone)?;
    let mut params = vec![("start", nanos_param(range.start)), ("end", nanos_param(range.end))];
    params.extend(args.query.iter().map(|query| ("query", query.clone())));
    let path = match &args.name {
        Some(name) => format!("loki/api/v1/label/{}/values", path_segment(name)),
        None => "loki/api/v1/labels".to_owned(),
    };
    let mut response: Envelope<Vec<String>> = session.client.get(&path, params).await?;
    session.report(&response.warnings, None);
    // A response merged from several parts is sorted only within each part.
    response.data.sort_unstable();
    let mut text = response.data.join("\n");
    text.extend((!text.is_empty()).then_some('\n'));
    terminal::stdout().write_all(text.as_bytes()).map_err(mark_closed_output)?;
    Ok(())
}
