//! `bucket verify`: checks that every object in the catalog exists and is intact, and summarises the rest of the
//! bucket.

use std::{collections::HashSet, fmt::Write as _};

use anstyle::Style;
use anyhow::{bail, ensure};
use serde_json::json;
use skald_catalog::{Audit, Catalog, Extent, Loss, LossKind, Role, SHARD_ZERO};

use super::{
    erasure,
    examine::{Findings, examine},
    text::{finding, loss_lines, repair_command},
    window_filters,
};
use crate::{
    bucket,
    cli::VerifyArgs,
    error::Usage,
    printout::Printout,
    session::Session,
    table::{self, Align},
    time::rfc3339_millis,
};

/// Runs `bucket verify`.
///
/// # Errors
/// If the bucket cannot be read, needs repair, or writing to stdout fails.
pub(crate) async fn verify(session: &Session, VerifyArgs { tenant, check: args }: &VerifyArgs) -> anyhow::Result<()> {
    if let Some(tenant) = tenant {
        return erasure::verify(session, &args.bucket, tenant).await;
    }
    // The success of the ordinary check must not pass for that of an erasure.
    ensure!(!session.stdin, Usage("a query on stdin needs --tenant".to_owned()));
    let catalog = Catalog::new(bucket::open(&args.bucket)?, SHARD_ZERO);
    let findings = examine(session, &catalog, args.quick).await?;
    let audit = &findings.audit;
    let filters = if args.quick { Printout::default() } else { window_filters::remarks(session, &catalog).await? };
    let parts = [
        problems(&findings, session),
        remarks(audit, session),
        filters,
        inventory(audit, session),
        conclusion(&findings, args.quick, session),
    ];
    Printout::from_iter(parts).print()?;
    let missing = objects(&audit.losses);
    let damaged = objects(&findings.damaged);
    if missing + damaged == 0 {
        return Ok(());
    }
    let verdict = if !findings.is_damage_harmless || audit.losses.iter().any(Loss::costs_rows) {
        "lines are lost unless they have copies"
    } else if missing > 0 {
        "the catalog is damaged, but all lines can be read"
    } else {
        "some queries are slower, but all lines can be read"
    };
    let command = repair_command(&args.bucket);
    bail!("{verdict}: {missing} objects are missing or unreadable, {damaged} are damaged. For a plan, run: {command}")
}

/// Number of different objects among `losses`.
fn objects(losses: &[Loss]) -> usize {
    losses.iter().map(|loss| &loss.key).collect::<HashSet<_>>().len()
}

/// Findings that need repair.
fn problems(findings: &Findings, session: &Session) -> Printout {
    let missing = findings.audit.losses.iter().map(|loss| {
        let (word, extents) = match &loss.kind {
            LossKind::Folded(sections) => ("missing", sections.iter().map(Extent::of_section).collect()),
            LossKind::Recorded(record) => ("open", record.extents.clone()),
            _ => ("missing", Vec::new()),
        };
        finding(session, word, &loss.key, &loss.reason, &extents)
    });
    let damaged = findings.damaged.iter().map(|loss| finding(session, "damaged", &loss.key, &loss.reason, &[]));
    missing.chain(damaged).collect()
}

/// Findings that do not fail the verification.
fn remarks(audit: &Audit, session: &Session) -> Printout {
    let history = audit.history.iter().map(|record| loss_lines(record, session));
    let unread = audit.unread.iter().map(|key| {
        finding(
            session,
            "unread",
            key,
            "no query or compactor reads this flushed object; `skaldctl bucket repair` requeues it",
            &[],
        )
    });
    let orphans = audit.orphans.iter().map(|meta| {
        finding(
            session,
            "orphaned",
            &meta.key,
            format!("{} that no catalog version refers to", table::bytes(meta.size)),
            &[],
        )
    });
    let overlaps = audit.overlaps.iter().map(|overlap| {
        finding(
            session,
            "overlapping",
            &overlap.key,
            format!("{} sections may hold copies of lines", overlap.sections),
            &[],
        )
    });
    history.chain(unread).chain(orphans).chain(overlaps).collect()
}

fn inventory(audit: &Audit, session: &Session) -> Printout {
    let headings = [("OBJECTS", Align::Left), ("COUNT", Align::Right), ("SIZE", Align::Right), ("", Align::Left)];
    let row = |(role, (count, bytes)): (&Role, &(u64, u64))| {
        let (name, meaning) = describe(*role);
        let cells = [name.to_owned(), count.to_string(), table::bytes(*bytes), meaning.to_owned()];
        cells.map(|text| (text, Style::new())).to_vec()
    };
    let rows: Vec<_> = audit.roles.iter().map(row).collect();
    let mut text = table::render(&headings, &rows, session.palette.heading());
    if let Some(root) = audit.root.as_ref().filter(|root| !root.is_recovered()) {
        let at = rfc3339_millis(root.created_at.as_nanos(), &session.zone);
        writeln!(text, "by root {} of {at}", root.generation).expect("writing to a String does not fail");
    }
    let records = audit.roles.iter().map(
        |(role, (count, bytes))| json!({"kind": "objects", "role": describe(*role).0, "count": count, "bytes": bytes}),
    );
    Printout::new(session.mode, records, text)
}

fn describe(role: Role) -> (&'static str, &'static str) {
    match role {
        Role::Folded => ("folded", "merged: no copies within a run"),
        Role::Flushed => ("flushed", "not folded yet: copies of lines are not merged"),
        Role::Superseded => ("superseded", "kept for readers of older roots, then deleted"),
        Role::Unreferenced => ("unnamed", "of a fold or merge under way, or of one that did not commit"),
        Role::Catalog => ("catalog", "roots, pages, seals, registrations, records"),
        Role::Foreign => ("others", "not of the catalog"),
    }
}

fn conclusion(findings: &Findings, quick: bool, session: &Session) -> Printout {
    let Findings { audit, rows, .. } = findings;
    let unmerged = audit.roles.get(&Role::Flushed).map_or(0, |(count, _)| *count);
    let (live, missing, damaged) = (audit.live.len(), objects(&audit.losses), objects(&findings.damaged));
    let (orphaned, overlaps) = (audit.orphans.len(), audit.overlaps.len());
    let read = if quick { "are named by whole directories" } else { "can be read" };
    let text = format!(
        "{rows} lines in {live} objects {read}; {missing} missing, {damaged} damaged, {orphaned} orphaned, {overlaps} windows overlap, {unmerged} not folded yet\n"
    );
    let record = json!({
        "kind": "summary", "lines": rows, "objects": live, "missing": missing, "damaged": damaged,
        "orphaned": orphaned, "overlapping": overlaps, "not_folded": unmerged,
    });
    Printout::new(session.mode, [record], text)
}
