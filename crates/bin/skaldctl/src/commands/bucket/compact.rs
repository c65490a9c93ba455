//! `bucket compact`: makes a compactor fold and merge now.

use std::time::Duration;

use anstyle::Style;
use anyhow::Context;
use serde_json::{Value, value::RawValue};

use crate::{
    cli::CompactArgs,
    session::Session,
    table::{self, Align},
};

/// Without `--wait`, a request still pending after this time counts as delivered. The compactor continues on its own.
const DELIVERED_AFTER: Duration = Duration::from_secs(1);

/// The counts of the compactor's summary that the table has, and their names in it.
const COUNTS: [(&str, &str); 12] = [
    ("folds", "folds"),
    ("merges", "merges"),
    ("expirations", "removals by retention"),
    ("purges", "removals by delete requests"),
    ("repairs", "repairs"),
    ("lost", "jobs that another compactor overtook"),
    ("objects", "flushed objects folded"),
    ("rows", "lines read"),
    ("duplicates", "duplicates removed"),
    ("expired_rows", "expired lines removed"),
    ("deleted_rows", "deleted lines removed"),
    ("written_bytes", "bytes written"),
];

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
            let summary: &RawValue = serde_json::from_str(&done)
                .context("cannot parse the response to /compactor/run; check that --addr reaches a Skald compactor")?;
            session.print([summary], text(&serde_json::from_str(&done)?, session.palette.heading()))?;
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

fn text(summary: &Value, heading: Style) -> String {
    let row = |(key, name): (&str, &str)| {
        let count = summary[key].as_u64().filter(|&count| count > 0)?;
        Some(vec![(name.to_owned(), Style::new()), (count.to_string(), Style::new())])
    };
    let rows = Vec::from_iter(COUNTS.into_iter().filter_map(row));
    table::render(&[("WORK", Align::Left), ("COUNT", Align::Right)], &rows, heading)
}
