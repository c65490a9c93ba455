//! `bucket compact`: makes a compactor fold and merge now.

use std::time::Duration;

use crate::{cli::CompactArgs, session::Session};

/// Without `--wait`, a request still pending after this time counts as delivered. The compactor continues on its own.
const DELIVERED_AFTER: Duration = Duration::from_secs(1);

/// Runs `bucket compact`.
///
/// # Errors
/// If the server is unreachable, is not a compactor, or fails.
pub(crate) async fn compact(session: &Session, args: &CompactArgs) -> anyhow::Result<()> {
    let run = session.client.post("compactor/run");
    if args.wait {
        let done = run.await?;
        session.notes.print(if done.is_empty() { "there was nothing to do" } else { "done" });
        if !done.is_empty() {
            println!("{done}");
        }
        return Ok(());
    }
    match tokio::time::timeout(DELIVERED_AFTER, run).await {
        Ok(done) => done.map(|_| ()),
        Err(_) => {
            session.notes.print("the compactor is at work; --wait waits for it");
            Ok(())
        }
    }
}
