//! `format`: has the server format a query. For the output of `logcli`, which needs no server, it does so itself.

use std::io::{self, Read};

use anyhow::{Context, anyhow};
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::json;

use crate::{cli::FormatArgs, client::ServerError, response::Envelope, session::Session};

/// Response to an invalid query.
#[derive(Deserialize)]
struct Rejection {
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
    let text = match session.is_logcli {
        true => skald_logql::pretty(&skald_logql::parse(query.trim_start_matches('\u{feff}'))?),
        false => ask_server(session, query).await?,
    };
    session.print([json!({"query": text})], format!("{text}\n"))
}

async fn ask_server(session: &Session, query: String) -> anyhow::Result<String> {
    let response: Envelope<String> =
        session.client.get("loki/api/v1/format_query", vec![("query", query)]).await.map_err(|error| {
            let bad_request =
                error.downcast_ref::<ServerError>().filter(|error| error.status == StatusCode::BAD_REQUEST);
            match bad_request.and_then(|error| serde_json::from_str::<Rejection>(&error.text).ok()) {
                Some(rejection) => anyhow!(rejection.error),
                None => error,
            }
        })?;
    Ok(response.data)
}
