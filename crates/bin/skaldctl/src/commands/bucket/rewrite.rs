//! `bucket rewrite`: makes a compactor rewrite older days in the segment format that it writes.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use crate::{
    cli::RewriteArgs, client::Params, error::Usage, printout::Printout, session::Session, table, time::rfc3339_nanos,
    values::Moment,
};

const PATH: &str = "compactor/rewrite";

/// Steps in a row that may rewrite nothing, because other jobs changed their sections or an object was damaged.
const LOST_STEPS_MAX: u32 = 20;

#[derive(Debug, Deserialize)]
struct Progress {
    format: u8,
    done: Amount,
    left: Amount,
    unfolded: Amount,
    unreadable: Amount,
    rewritten: Amount,
    is_lost: bool,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct Amount {
    sections: u64,
    stored_bytes: u64,
}

impl std::fmt::Display for Amount {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let noun = if self.sections == 1 { "section" } else { "sections" };
        write!(f, "{} {noun} ({})", self.sections, table::bytes(self.stored_bytes))
    }
}

/// Runs `bucket rewrite`.
///
/// # Errors
/// If the server is no compactor, writes another format or fails, or if sections of another format are left.
pub(crate) async fn rewrite(session: &Session, args: &RewriteArgs) -> anyhow::Result<()> {
    let params = params(session, args)?;
    let progress =
        if args.check { session.client.get(PATH, params).await? } else { run(session, args, &params).await? };
    let Progress { format, done, left, unfolded, unreadable, .. } = progress;
    let mut text = format!("in segment format {format}: {done}\n");
    let others = [("in another format", left), ("flushed in another format", unfolded), ("unreadable", unreadable)];
    for (name, amount) in others.iter().filter(|(_, amount)| amount.sections > 0) {
        text += &format!("{name}: {amount}\n");
    }
    let record = json!({"format": format, "done": done, "left": left, "unfolded": unfolded, "unreadable": unreadable});
    // A closed pipe must not hide the verdict.
    Printout::new(session.mode, [record], text).write()?;
    ensure!(unreadable.sections == 0, "some objects cannot be read; see `skaldctl bucket verify`");
    if left.sections + unfolded.sections > 0 {
        let remedy = if args.check {
            "without --check, this command rewrites them"
        } else {
            "does an ingester or compactor of an earlier release still write format 1?"
        };
        bail!("sections of another format are left; {remedy}");
    }
    session.notes.print("no section of another format is left");
    Ok(())
}

/// Requests steps until none makes progress, and returns the last answer.
async fn run(session: &Session, args: &RewriteArgs, params: &Params<'_>) -> anyhow::Result<Progress> {
    let mut lost = 0;
    let mut has_compacted = false;
    loop {
        let began = Instant::now();
        let answer = session.client.post_with(PATH, params).await?;
        let progress: Progress = serde_json::from_str(&answer).context(
            "cannot parse the response to /compactor/rewrite; check that --addr reaches a compactor of this release",
        )?;
        if progress.left.sections + progress.unfolded.sections == 0 {
            return Ok(progress);
        }
        if progress.rewritten.sections > 0 {
            lost = 0;
            session.notes.print(&format!("rewrote {}; left: {}", progress.rewritten, progress.left));
            sleep_until(began + time_for(progress.rewritten.stored_bytes, args.mb_per_second)).await;
        } else if progress.is_lost && lost < LOST_STEPS_MAX {
            lost += 1;
        } else if has_compacted {
            return Ok(progress);
        } else {
            session.notes.print("the remaining sections need compaction first; running a compaction cycle");
            session.client.post("compactor/run").await?;
            has_compacted = true;
        }
    }
}

/// Returns the time that `bytes` take at this rate.
fn time_for(bytes: u64, mb_per_second: u32) -> Duration {
    Duration::from_micros(bytes / u64::from(mb_per_second))
}

fn params(session: &Session, args: &RewriteArgs) -> anyhow::Result<Params<'static>> {
    let resolve =
        |moment: &Option<Moment>| moment.as_ref().map(|it| it.resolve(session.now, &session.zone)).transpose();
    let (from, to) = (resolve(&args.from)?, resolve(&args.to)?);
    ensure!(from.zip(to).is_none_or(|(from, to)| from < to), Usage("--from must be before --to".to_owned()));
    let mut params = Params::new();
    params.extend(args.format.map(|format| ("format", format.to_string())));
    params.extend(from.map(|from| ("start", rfc3339_nanos(from, &TimeZone::UTC))));
    params.extend(to.map(|to| ("end", rfc3339_nanos(to, &TimeZone::UTC))));
    Ok(params)
}
