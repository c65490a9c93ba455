//! `format`: has the server format a query.

use std::io::{self, Read, Write};

use anyhow::{Context, anyhow};
use reqwest::StatusCode;
use serde::Deserialize;

use crate::{cli::FormatArgs, client::ServerError, error::of_output, response::Envelope, session::Session};

/// Response to an invalid query.
#[derive(Deserialize)]
struct Refusal {
    error: String,
}

/// Runs `format`.
///
/// # Errors
/// If the query is invalid, the request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, args: &FormatArgs) -> anyhow::Result<()> {
    let mut query = args.query.clone();
    if query == "-" {
        query.clear();
        io::stdin().read_to_string(&mut query).context("cannot read stdin")?;
    }
    let answer: Envelope<String> =
        session.client.get("loki/api/v1/format_query", vec![("query", query)]).await.map_err(|error| {
            let refused = error.downcast_ref::<ServerError>().filter(|error| error.status == StatusCode::BAD_REQUEST);
            match refused.and_then(|error| serde_json::from_str::<Refusal>(&error.text).ok()) {
                Some(refusal) => anyhow!(refusal.error),
                None => error,
            }
        })?;
    io::stdout().write_all(format!("{}\n", answer.data).as_bytes()).map_err(of_output)?;
    Ok(())
}
