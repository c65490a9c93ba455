//! `ready`: checks whether a process is ready. It serves health checks in containers without a shell, and scripts that
//! wait for startup.

use std::time::{Duration, Instant};

use anyhow::Context;
use serde_json::json;

use crate::{cli::ReadyArgs, session::Session};

/// Delay between two requests.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Timeout of one request, so that a hanging process is polled again.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs `ready`.
///
/// # Errors
/// The last error, if the process is still unready or unreachable after `--wait`.
pub(crate) async fn run(session: &Session, args: &ReadyArgs) -> anyhow::Result<()> {
    let start = Instant::now();
    loop {
        match session.client.text("ready", REQUEST_TIMEOUT).await {
            Ok(text) => return session.print([json!({"ready": true})], text),
            Err(error) if start.elapsed() >= args.wait => return Err(error).context("not ready"),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}
