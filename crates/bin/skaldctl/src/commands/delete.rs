//! `delete`: creates, lists and cancels delete requests.

mod count;
mod create;
mod spared;

use jiff::tz::TimeZone;
use reqwest::Method;
use serde_json::Value;

use crate::{
    cli::{DeleteCommand, ServerArgs},
    session::Session,
    values::{Mode, TimestampFormat},
};

const PATH: &str = "loki/api/v1/delete";

/// Runs `delete`.
///
/// # Errors
/// If a request fails, or writing to stdout fails.
pub(crate) async fn run(session: &Session, server: &ServerArgs, command: &DeleteCommand) -> anyhow::Result<()> {
    match command {
        DeleteCommand::Create(args) => create::create(session, server, args).await,
        DeleteCommand::List => list(session).await,
        DeleteCommand::Cancel { request_id, force } => {
            let mut params = vec![("request_id", request_id.clone())];
            params.extend(force.then(|| ("force", "true".to_owned())));
            session.client.call(Method::DELETE, PATH, params).await?;
            session.notes.print(&format!("the delete request {request_id} is cancelled"));
            Ok(())
        }
    }
}

async fn list(session: &Session) -> anyhow::Result<()> {
    let requests: Option<Vec<Value>> = session.client.get(PATH, Vec::new()).await?;
    let requests = requests.unwrap_or_default();
    let text: String = match session.mode {
        Mode::Default => requests.iter().map(|request| describe(request, &session.zone)).collect(),
        _ => format!("{:#}\n", Value::from(requests.as_slice())),
    };
    session.print(&requests, text)
}

fn describe(request: &Value, zone: &TimeZone) -> String {
    let [id, query, status] = ["request_id", "query", "status"].map(|name| request[name].as_str().unwrap_or_default());
    let [start, end] = ["start_time", "end_time"].map(|name| {
        let seconds = request[name].as_f64().unwrap_or_default() as i64;
        TimestampFormat::Rfc3339.show(seconds.saturating_mul(1_000_000_000), zone)
    });
    format!("Request ID: {id}\nQuery: {query}\nStart Time: {start}\nEnd Time: {end}\nStatus: {status}\n---\n")
}
