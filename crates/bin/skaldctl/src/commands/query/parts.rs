//! `query` over a long range in parts. The parts are read concurrently, optionally into files, and printed in order.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::Context;
use futures::{StreamExt, TryStreamExt, stream};
use jiff::tz::TimeZone;

use crate::{
    cli::{OutputArgs, PartsArgs, QueryArgs},
    error::{Usage, mark_closed_output},
    output::Printer,
    session::Session,
    terminal,
    time::{self, Range},
};

/// Reads and prints all lines of `range`.
///
/// # Errors
/// If a request fails, or writing to a file or stdout fails.
pub(crate) async fn run(session: &Session, args: &QueryArgs, range: Range) -> anyhow::Result<()> {
    let PartsArgs { part_path_prefix: prefix, merge_parts, keep_parts, .. } = &args.parts;
    anyhow::ensure!(!args.parts.parallel_duration.is_zero(), Usage("--parallel-duration must not be 0".into()));
    // With one worker, `logcli` writes the result of an ordinary query into one file.
    let (parts, limit) = match session.is_logcli && args.parts.parallel_max_workers.get() == 1 {
        true => (vec![range], args.limit),
        false => (split(range, &args.parts, args.forward), 0),
    };
    let parts = stream::iter(parts);
    let read = parts.map(|part| async move {
        let file = prefix.as_ref().map(|prefix| part_file(prefix, part));
        anyhow::Ok((read(session, args, part, limit, file.as_deref()).await?, file))
    });
    let mut read = read.buffered(args.parts.parallel_max_workers.get());
    while let Some((text, file)) = read.try_next().await? {
        if file.is_none() || *merge_parts {
            terminal::stdout().write_all(&text).map_err(mark_closed_output)?;
        }
        if let Some(file) = file
            && *merge_parts
            && !keep_parts
        {
            fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display()))?;
        }
    }
    Ok(())
}

/// Returns the text of one part, reusing its file if that exists.
async fn read(
    session: &Session,
    args: &QueryArgs,
    part: Range,
    limit: u64,
    file: Option<&Path>,
) -> anyhow::Result<Vec<u8>> {
    if let Some(file) = file.filter(|file| file.exists() && !args.parts.overwrite_completed_parts) {
        return fs::read(file).with_context(|| format!("cannot read {}", file.display()));
    }
    // Common labels can differ between parts, so every line gets all its labels, except in the output of `logcli`.
    let include_common_labels = args.output.include_common_labels || !session.is_logcli;
    let output = OutputArgs { include_common_labels, ..args.output.clone() };
    let mut printer = Printer::with_options(session, &output, Vec::new());
    super::print_pages(session, args, part, limit, &mut printer).await?;
    let text = printer.into_inner();
    if let Some(file) = file {
        // Renaming ensures that a file with the final name is complete.
        let temporary = file.with_extension("part.tmp");
        let written = fs::write(&temporary, &text).and_then(|()| fs::rename(&temporary, file));
        written.with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(text)
}

/// Splits `range` into parts, in output order.
fn split(range: Range, args: &PartsArgs, forward: bool) -> Vec<Range> {
    let step = i64::try_from(args.parallel_duration.as_nanos()).unwrap_or(i64::MAX).max(1);
    let mut parts = Vec::new();
    let mut rest = range;
    while rest.start < rest.end {
        let part = match forward {
            true => Range { end: rest.start.saturating_add(step).min(rest.end), ..rest },
            false => Range { start: rest.end.saturating_sub(step).max(rest.start), ..rest },
        };
        match forward {
            true => rest.start = part.end,
            false => rest.end = part.start,
        }
        parts.push(part);
    }
    parts
}

fn part_file(prefix: &str, part: Range) -> PathBuf {
    let [start, end] = [part.start, part.end].map(|at| time::compact(at, &TimeZone::UTC));
    format!("{prefix}_{start}_{end}.part").into()
}
