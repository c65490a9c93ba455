//! `bucket verify`: checks that every object in the catalog exists and is intact, and summarises the rest of the
//! bucket.

use std::{
    fmt::Write as _,
    io::{self, Write as _},
    sync::Arc,
};

use anstyle::Style;
use anyhow::ensure;
use futures::{StreamExt, stream};
use indicatif::{ProgressBar, ProgressStyle};
use skald_blob::{BlobError, BlobStore};
use skald_catalog::{Audit, Catalog, GRACE, LiveObject, ObjectCheck, Role, SHARD_ZERO, check_object};

use crate::{
    bucket,
    cli::VerifyArgs,
    error::mark_closed_output,
    session::Session,
    table::{self, Align},
    time::rfc3339_millis,
};

/// Concurrent reads of whole objects. They hide the bucket's latency, and each takes up to 128 MB of memory.
const OBJECT_READS_MAX: usize = 4;

/// Concurrent reads with `--quick`, which reads only the end of each object.
const QUICK_READS_MAX: usize = 32;

/// Runs `bucket verify`.
///
/// # Errors
/// If the bucket cannot be read, an object is missing or damaged, or writing to stdout fails.
pub(crate) async fn verify(session: &Session, args: &VerifyArgs) -> anyhow::Result<()> {
    let catalog = Catalog::new(bucket::open(&args.bucket)?, SHARD_ZERO);
    let listing = progress(session, None);
    let audit = catalog.audit(GRACE).await?;
    listing.finish_and_clear();
    let bytes = audit.live.iter().map(|live| live.size).sum();
    let bar = progress(session, Some(bytes));
    let mut findings = Findings::default();
    let reads_max = if args.quick { QUICK_READS_MAX } else { OBJECT_READS_MAX };
    let mut checks = stream::iter(&audit.live)
        .map(async |live| {
            (live, if args.quick { check_footer(&catalog, live).await } else { check(&catalog, live).await })
        })
        .buffer_unordered(reads_max);
    while let Some((live, checked)) = checks.next().await {
        findings.add(live, checked?);
        bar.inc(live.size);
    }
    bar.finish_and_clear();
    let text =
        format!("{}{}{}", findings.text(&audit), inventory(&audit, session), conclusion(&audit, &findings, args.quick));
    io::stdout().write_all(text.as_bytes()).map_err(mark_closed_output)?;
    let (missing, damaged) = (audit.losses.len() + findings.missing.len(), findings.damaged.len());
    ensure!(
        missing + damaged == 0,
        "rows are lost: {missing} objects are missing or unreadable, {damaged} are damaged"
    );
    Ok(())
}

/// Results of reading the objects.
#[derive(Default)]
struct Findings {
    rows: u64,
    missing: Vec<String>,
    damaged: Vec<(String, Vec<String>)>,
}

impl Findings {
    fn add(&mut self, live: &LiveObject, checked: Option<ObjectCheck>) {
        match checked {
            None => self.missing.push(live.key.clone()),
            Some(checked) => {
                self.rows += checked.rows;
                if !checked.faults.is_empty() {
                    self.damaged.push((live.key.clone(), checked.faults));
                }
            }
        }
    }

    /// One line per problem.
    fn text(&self, audit: &Audit) -> String {
        let mut lines: Vec<String> = Vec::new();
        lines.extend(audit.losses.iter().map(|loss| format!("missing      {}: {}", loss.key, loss.reason)));
        lines.extend(self.missing.iter().map(|key| format!("missing      {key}: went away while it was to be read")));
        for (key, faults) in &self.damaged {
            lines.extend(faults.iter().map(|fault| format!("damaged      {key}: {fault}")));
        }
        let orphan = |meta: &skald_blob::BlobMeta| {
            format!("orphaned     {}: {} that no root names", meta.key, table::bytes(meta.size))
        };
        lines.extend(audit.orphans.iter().map(orphan));
        let overlap = |overlap: &skald_catalog::Overlap| {
            format!("overlapping  {}: {} sections may hold copies of rows", overlap.key, overlap.sections)
        };
        lines.extend(audit.overlaps.iter().map(overlap));
        lines.iter().map(|line| format!("{line}\n")).collect()
    }
}

fn inventory(audit: &Audit, session: &Session) -> String {
    let headings = [("OBJECTS", Align::Left), ("COUNT", Align::Right), ("SIZE", Align::Right), ("", Align::Left)];
    let row = |(role, (count, bytes)): (&Role, &(u64, u64))| {
        let (name, meaning) = describe(*role);
        let cells = [name.to_owned(), count.to_string(), table::bytes(*bytes), meaning.to_owned()];
        cells.map(|text| (text, Style::new())).to_vec()
    };
    let rows: Vec<_> = audit.roles.iter().map(row).collect();
    let mut text = table::render(&headings, &rows, session.palette.heading());
    if let Some(root) = &audit.root {
        let at = rfc3339_millis(root.created_at.as_nanos(), &session.zone);
        writeln!(text, "by root {} of {at}", root.generation).expect("writing to a String does not fail");
    }
    text
}

fn describe(role: Role) -> (&'static str, &'static str) {
    match role {
        Role::Folded => ("folded", "merged: no copies within a run"),
        Role::Flushed => ("flushed", "not folded yet: copies of rows are not merged"),
        Role::Superseded => ("superseded", "kept for readers of older roots, then deleted"),
        Role::Unreferenced => ("unnamed", "of a fold or merge under way, or of one that did not commit"),
        Role::Catalog => ("catalog", "roots, pages, seals, registrations"),
        Role::Foreign => ("others", "not of the catalog"),
    }
}

fn conclusion(audit: &Audit, findings: &Findings, quick: bool) -> String {
    let unmerged = audit.roles.get(&Role::Flushed).map_or(0, |(count, _)| *count);
    let read = if quick { "are named by whole directories" } else { "can be read" };
    format!(
        "{} rows in {} objects {read}; {} missing, {} damaged, {} orphaned, {} windows overlap, {unmerged} not folded yet\n",
        findings.rows,
        audit.live.len(),
        audit.losses.len() + findings.missing.len(),
        findings.damaged.len(),
        audit.orphans.len(),
        audit.overlaps.len(),
    )
}

/// Checks a whole object. Returns `None` if it no longer exists.
async fn check(catalog: &Catalog, live: &LiveObject) -> anyhow::Result<Option<ObjectCheck>> {
    let store: &Arc<dyn BlobStore> = catalog.store();
    let body = match store.get(&live.key).await {
        Err(BlobError::NotFound { .. }) => return Ok(None),
        body => body?,
    };
    let live = live.clone();
    Ok(Some(skald_runtime::blocking(move || check_object(&live, &body)).await?))
}

/// Checks the end of an object. Returns `None` if it no longer exists.
async fn check_footer(catalog: &Catalog, live: &LiveObject) -> anyhow::Result<Option<ObjectCheck>> {
    Ok(catalog.check_footer(live).await?)
}

/// A progress bar on stderr, drawn only on a terminal.
fn progress(session: &Session, bytes: Option<u64>) -> ProgressBar {
    if session.notes.quiet {
        return ProgressBar::hidden();
    }
    let (bar, template) = match bytes {
        Some(bytes) => (
            ProgressBar::new(bytes),
            "{bar:30} {percent:>3}%  {decimal_bytes} of {decimal_total_bytes}  {decimal_bytes_per_sec}  {eta} left",
        ),
        None => (ProgressBar::new_spinner(), "{spinner} reading the catalog and listing the bucket  {elapsed}"),
    };
    let bar = bar.with_style(ProgressStyle::with_template(template).expect("a constant template"));
    bar.enable_steady_tick(std::time::Duration::from_millis(200));
    bar
}
