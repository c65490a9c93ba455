//! `bucket verify --tenant`: checks that no object holds a line of a query.
//!
//! The query may quote what was erased. So it comes from stdin and goes to no server, and neither it nor a line is printed.

mod objects;
mod scan;

use std::io::{self, IsTerminal, Read};

use anyhow::{Context, anyhow, bail, ensure};
use serde_json::json;
use skald_catalog::{Catalog, DeleteLedger, SHARD_ZERO};
use skald_logql::{Pipeline, parse_log_selector_allow_empty};
use skald_model::{TenantId, Timestamp};

use self::scan::Search;
use super::text::finding;
use crate::{bucket, cli::BucketArgs, error::Usage, printout::Printout, session::Session, table::counted};

/// More than the parser accepts, so that a longer input is refused rather than cut.
const INPUT_BYTES_MAX: u64 = 1 << 20;

const NOT_CHECKED: &str = "not checked: WALs, caches, backups, the bucket's versions, and the labels and lines that \
                           the catalog, summaries, usage and alerts quote\n";

/// Runs `bucket verify --tenant`.
///
/// # Errors
/// Unless every object was read and none has a matching line.
pub(super) async fn verify(session: &Session, bucket: &BucketArgs, tenant: &TenantId) -> anyhow::Result<()> {
    let catalog = Catalog::new(bucket::open(bucket)?, SHARD_ZERO);
    let search = read_search(session, tenant)?;
    let scans = objects::scan_all(session.notes, &catalog, &search).await.context("the erasure is not proven")?;

    let mut parts = Vec::new();
    let (mut lines, mut matches, mut holding, mut unreadable) = (0, 0, 0, 0);
    for (key, scan) in &scans {
        lines += scan.lines;
        matches += scan.matches;
        if scan.matches > 0 {
            holding += 1;
            parts.push(finding(session, "found", key, counted(scan.matches, "line"), &[]));
        }
        if let Some(fault) = &scan.fault {
            unreadable += 1;
            parts.push(finding(session, "unreadable", key, fault, &[]));
        }
    }
    let (stored, objects) = (counted(lines, "stored line"), counted(scans.len(), "object"));
    let text = format!("the query matches {matches} of {stored} of {tenant}, in {holding} of {objects}\n{NOT_CHECKED}");
    let record = json!({
        "kind": "summary", "tenant": tenant.as_str(), "lines": lines, "matches": matches, "objects": scans.len(),
        "objects_with_matches": holding, "unreadable": unreadable,
    });
    parts.push(Printout::new(session.mode, [record], text));
    // A closed pipe must not pass for an erasure.
    Printout::from_iter(parts).write().context("the result cannot be printed")?;

    if matches > 0 {
        bail!("the bucket still holds {} of the query", counted(matches, "line"));
    }
    ensure!(unreadable == 0, "the erasure is not proven: {} cannot be read", counted(unreadable, "object"));
    // A mistyped tenant or prefix must not pass for an erasure either.
    if lines == 0 && DeleteLedger::load(&catalog).await?.requests().all(|request| request.tenant != *tenant) {
        bail!("this bucket has neither lines nor delete requests of {tenant}: check the tenant and the bucket");
    }
    Ok(())
}

/// Reads the query from stdin. The messages of its errors would quote it, so they are left out.
fn read_search(session: &Session, tenant: &TenantId) -> anyhow::Result<Search> {
    if io::stdin().is_terminal() {
        session.notes.print("Type the log query, and then Enter and Ctrl-D.");
    }
    let mut query = String::new();
    io::stdin().take(INPUT_BYTES_MAX).read_to_string(&mut query).context("cannot read the query from stdin")?;
    let refuse = |problem: &str| anyhow!(Usage(format!("the query on stdin {problem}")));
    if query.trim().is_empty() {
        return Err(refuse(r#"is missing; it is LogQL, such as {} | search "text""#));
    }
    let log = parse_log_selector_allow_empty(&query).map_err(|error| match error.col {
        0 => refuse("must be a valid log query that tests each line on its own"),
        column => refuse(&format!("is not a valid log query, at line {}, column {column}", error.line.max(1))),
    })?;
    // A stored delete request names such a parser's fields differently, so its text would find nothing here.
    if log.parses_after_removal() {
        return Err(refuse("has a parser after a stage that removes a label; put the parser first"));
    }
    let now = Timestamp(session.now);
    Pipeline::compile(&log, now).map_err(|_| refuse("has an invalid pattern, template or regular expression"))?;
    Ok(Search { tenant: tenant.clone(), log, now })
}
