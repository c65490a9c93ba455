//! `labels`: lists label names, or the values of one label.

use serde_json::json;

use crate::{
    cli::LabelsArgs,
    params::{nanos_param, path_segment},
    response::Envelope,
    session::Session,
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
    let key = if args.name.is_some() { "value" } else { "label" };
    let text: String = response.data.iter().map(|item| format!("{item}\n")).collect();
    session.print(response.data.iter().map(|item| json!({key: item})), text)
}
