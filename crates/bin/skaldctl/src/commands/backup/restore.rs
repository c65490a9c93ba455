//! `backup restore`.

use anstyle::Style;
use anyhow::{Context, ensure};
use serde_json::json;
use skald_backup::{LineCounts, Merged, Repository, Restored, Selection};
use skald_catalog::DeleteRequest;
use skald_model::{TenantId, Timestamp};

use super::console::Console;
use crate::{
    bucket,
    cli::BackupRestoreArgs,
    error::Usage,
    session::Session,
    table::{self, Align, Cell},
    values::Moment,
};

const HEADINGS: [(&str, Align); 5] = [
    ("TENANT", Align::Left),
    ("RESTORED", Align::Right),
    ("PRESENT", Align::Right),
    ("DELETED", Align::Right),
    ("EXPIRED", Align::Right),
];

pub(super) async fn run(
    session: &Session,
    console: &Console,
    repository: &Repository,
    args: &BackupRestoreArgs,
) -> anyhow::Result<()> {
    let selection = selection(session, args)?;
    let config = bucket::config(&args.bucket)?;
    let id = repository.resolve(args.backup.as_deref()).await?;
    let open = if selection.is_some() { bucket::open_storage } else { bucket::create_storage };
    let store = open(&config.storage_config).context("Skald's bucket (see --config.file and --folder)")?;
    let destination = bucket::destination(store, &config).await?;
    if args.bucket.config_file.is_none() {
        console.summary("Without --config.file, nothing checks whether retention will remove the lines again.");
    }
    if let Some(selection) = selection {
        let merged = skald_backup::merge(repository, &id, &destination, &selection).await?;
        return report_merge(session, console, &id, &selection, &merged);
    }
    let restored = skald_backup::restore(repository, &id, &destination, &args.undo_delete, args.skip_damaged).await?;
    report_whole(console, &id, &restored)
}

/// The part to restore into a running cluster, or `None` for a whole restore.
fn selection(session: &Session, args: &BackupRestoreArgs) -> anyhow::Result<Option<Selection>> {
    if !args.merge && args.tenants.is_empty() && args.from.is_none() && args.to.is_none() {
        return Ok(None);
    }
    let from = resolve(session, args.from.as_ref())?.unwrap_or(Timestamp::MIN);
    let to = resolve(session, args.to.as_ref())?.unwrap_or(Timestamp::MAX);
    ensure!(from < to, Usage("--from must be before --to".to_owned()));
    let tenants = args.tenants.iter().cloned().collect();
    Ok(Some(Selection { tenants, times: (from, to), rules: args.rules, undo: args.undo_delete.clone() }))
}

fn resolve(session: &Session, moment: Option<&Moment>) -> anyhow::Result<Option<Timestamp>> {
    moment.map(|moment| moment.resolve(session.now, &session.zone).map(Timestamp)).transpose()
}

fn report_whole(console: &Console, id: &str, restored: &Restored) -> anyhow::Result<()> {
    let Restored { manifest, skipped, deletes, expiring } = restored;
    let (objects, bytes) = (manifest.object_count() - skipped.len(), manifest.bytes());
    let record = json!({"kind": "backup", "id": id, "objects": objects, "bytes": bytes});
    console.result([record], format!("restored {id}: {objects} objects, {}\n", table::bytes(bytes)))?;
    deletes.iter().for_each(|request| report_delete(console, request));
    for tenant in expiring {
        console.warning(&format!(
            "Tenant {tenant} has lines older than one of its retention periods. The servers hide them, and remove them a \
             day after their start. To keep them, change retention_period or retention_stream by then."
        ));
    }
    console.faults(&manifest.faults);
    console.faults(skipped);
    ensure!(
        manifest.faults.is_empty() && skipped.is_empty(),
        "the objects above are missing or damaged; everything else is restored: see `skaldctl bucket repair`"
    );
    Ok(())
}

fn report_merge(
    session: &Session,
    console: &Console,
    id: &str,
    selection: &Selection,
    merged: &Merged,
) -> anyhow::Result<()> {
    let rows: Vec<_> = merged.lines.iter().map(row).collect();
    let records = merged.lines.iter().map(|(tenant, lines)| {
        json!({
            "kind": "tenant", "tenant": tenant.as_str(), "restored": lines.restored, "present": lines.present,
            "deleted": lines.deleted, "expired": lines.expired,
        })
    });
    console.result(records, table::render(&HEADINGS, &rows, session.palette.heading()))?;
    for key in &merged.cured {
        console.result([json!({"kind": "cured", "key": key})], format!("cured {key}\n"))?;
    }
    if selection.rules {
        let (groups, searches) = (merged.rule_groups, merged.searches);
        let record = json!({"kind": "rules", "rule_groups": groups, "searches": searches});
        console.result([record], format!("rule groups added: {groups}\nsaved searches added: {searches}\n"))?;
    }
    merged.deletes.values().for_each(|request| report_delete(console, request));
    for tenant in selection.tenants.iter().filter(|tenant| !merged.lines.contains_key(*tenant)) {
        console.warning(&format!("The backup has no lines of tenant {tenant} in this range."));
    }
    for (tenant, lines) in merged.lines.iter().filter(|(_, lines)| lines.expired > 0) {
        console.warning(&format!(
            "{} lines of tenant {tenant} were left out, because retention would remove them again. Change retention_period \
             or retention_stream in all servers, then restore again.",
            lines.expired
        ));
    }
    console.faults(&merged.faults);
    ensure!(merged.faults.is_empty(), "the lines of these objects may be missing; everything else is restored");
    if merged.lines.values().any(|lines| lines.restored > 0)
        || !merged.cured.is_empty()
        || merged.rule_groups + merged.searches > 0
    {
        console.summary("The servers see the result within a minute, or at once after `skaldctl bucket compact`.");
        return Ok(());
    }
    ensure!(!merged.lines.is_empty(), "backup {id} has no such lines: see --backup, --tenants, --from and --to");
    ensure!(
        merged.lines.values().all(|lines| lines.expired == 0),
        "nothing was restored, because retention would remove the lines again; raise retention_period first"
    );
    Ok(())
}

fn report_delete(console: &Console, request: &DeleteRequest) {
    let DeleteRequest { tenant, query, .. } = request;
    console.summary(&format!("Lines of tenant {tenant} stay deleted: {query} (see --undo-delete {})", request.id()));
}

fn row((tenant, lines): (&TenantId, &LineCounts)) -> Vec<Cell> {
    let counts = [lines.restored, lines.present, lines.deleted, lines.expired].map(|count| count.to_string());
    [tenant.to_string()].into_iter().chain(counts).map(|text| (text, Style::new())).collect()
}
