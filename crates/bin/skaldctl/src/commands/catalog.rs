//! `catalog inspect`: prints any object of the bucket in readable form.

use std::fmt::Write as _;

use anstyle::Style;
use anyhow::{Context, anyhow};
use bytes::Bytes;
use serde_json::json;
use skald_catalog::{
    Catalog, Entry, Root, SHARD_ZERO, WatermarkRecord, decode_delete_archive, decode_seal, decode_seal_archive,
    is_seal, keys, read_page,
};
use skald_model::Timestamp;

use super::segment::{self, Depth};
use crate::{
    bucket::{self, Object},
    cli::CatalogInspectArgs,
    printout::NO_RECORDS,
    session::Session,
    table::{self, Align},
    time::rfc3339_millis,
};

/// Runs `catalog inspect`.
///
/// # Errors
/// If the object cannot be read or decoded, or writing to stdout fails.
pub(crate) async fn inspect(session: &Session, args: &CatalogInspectArgs) -> anyhow::Result<()> {
    let catalog = Catalog::new(bucket::open(&args.bucket)?, SHARD_ZERO);
    let Some(key) = &args.key else {
        let root = catalog.newest_root().await?.ok_or_else(|| {
            anyhow!(
                "the bucket has no catalog version (root): no \
                 compactor has written one yet, or this is the wrong bucket"
            )
        })?;
        return print_root(session, &root);
    };
    let mut object = Object::in_bucket(catalog.store().clone(), key).await?;
    let unreadable = || format!("cannot decode {key} as a catalog object");
    if keys::parse_root_key(SHARD_ZERO, key).is_some() || *key == keys::root_copy_key(SHARD_ZERO) {
        let root = Root::decode(&read_all(&mut object).await?).with_context(unreadable)?;
        return print_root(session, &root);
    }
    if key.starts_with(&keys::pages_prefix(SHARD_ZERO)) {
        let (generation, entries) = read_page(&read_all(&mut object).await?).with_context(unreadable)?;
        let text = format!("page of {} sections, written for root {generation}\n", entries.len());
        session.print([json!({"kind": "page", "sections": entries.len(), "generation": generation})], text)?;
        return print_sections(session, &entries);
    }
    if let Some(writer) = keys::parse_writer_key(key) {
        let text = format!("registration: {writer} writes a log below log/{writer}/\n");
        return session.print([json!({"kind": "registration", "writer": writer.to_string()})], text);
    }
    if let Some(writer) = keys::parse_watermark_key(key) {
        let watermark = WatermarkRecord::decode(&read_all(&mut object).await?).with_context(unreadable)?;
        let (cluster, seq) = (watermark.cluster.to_string(), watermark.seq);
        let record = json!({"kind": "head", "writer": writer.to_string(), "cluster": cluster, "seq": seq});
        return session
            .print([record], format!("head record: {writer} of cluster {cluster} has committed {seq} objects\n"));
    }
    if key == keys::SEALS_KEY {
        let seals = decode_seal_archive(&read_all(&mut object).await?).with_context(unreadable)?;
        let text = format!("archive of the SEALs of {} retired logs\n", seals.len());
        return session.print([json!({"kind": "seals", "logs": seals.len()})], text);
    }
    if key.starts_with(keys::DELETES_PREFIX)
        && let Some(requests) = decode_delete_archive(key, read_all(&mut object).await?)
    {
        let requests = requests.with_context(unreadable)?;
        let cancelled = requests.iter().filter(|(_, is_cancelled)| *is_cancelled).count();
        let text = format!("archive of {} delete requests, {cancelled} of them cancelled\n", requests.len());
        return session.print([json!({"kind": "deletes", "requests": requests.len(), "cancelled": cancelled})], text);
    }
    if key.starts_with(keys::FILTERS_PREFIX) {
        if !key.ends_with(skald_segment::UnitList::NAME) {
            let text = "part of a window filter; `skaldctl bucket verify` checks it\n";
            return session.print([json!({"kind": "window_filter"})], text);
        }
        let list = skald_segment::UnitList::decode(&read_all(&mut object).await?).with_context(unreadable)?;
        let sections: usize = list.units.iter().map(|unit| unit.sections().len()).sum();
        let text = format!("list of window filters: {} units of {sections} sections\n", list.units.len());
        return session
            .print([json!({"kind": "window_filters", "units": list.units.len(), "sections": sections})], text);
    }
    if key.starts_with(keys::SUMMARIES_PREFIX) {
        let summary = skald_segment::Summary::decode(&read_all(&mut object).await?).with_context(unreadable)?;
        let (sections, streams) = (summary.sections().len(), summary.streams().len());
        let text = format!("summary of {sections} sections with {streams} streams\n");
        return session.print([json!({"kind": "summary", "sections": sections, "streams": streams})], text);
    }
    let start = object.read(0..object.len.min(SEAL_BYTES_MAX)).await?;
    if is_seal(&start) {
        let position = decode_seal(&start).with_context(unreadable)?;
        let (writer, seq) = (position.writer, position.seq);
        let text = format!("SEAL: the log of {writer} has ended, {seq} is its last position and holds no rows\n");
        return session.print([json!({"kind": "seal", "writer": writer.to_string(), "seq": seq})], text);
    }
    segment::show(session, object, Depth::default()).await
}

/// Maximum size of a SEAL, which holds only a writer's id and a number.
const SEAL_BYTES_MAX: u64 = 1024;

async fn read_all(object: &mut Object) -> anyhow::Result<Bytes> {
    object.read(0..object.len).await
}

fn print_root(session: &Session, root: &Root) -> anyhow::Result<()> {
    let time = |at: Timestamp| rfc3339_millis(at.as_nanos(), &session.zone);
    let mut text = format!("root {} of shard {}, made {}\n", root.generation, root.shard, time(root.created_at));
    let mut line = |line: String| writeln!(text, "{line}").expect("writing to a String does not fail");
    line(format!("commit {:032x}, after {:032x}", root.commit.0, root.parent.0));
    if root.orphan_floor.0 > 0 {
        line(format!("whatever no root names and is older than {} may be deleted", time(root.orphan_floor)));
    }
    for closed in &root.closed_through {
        let hours = closed.window_ns as f64 / 3.6e12;
        line(format!("windows of {hours} h are closed through {}", time(closed.through)));
    }
    let pending = root.deletes.iter().filter(|request| request.is_pending()).count();
    if pending > 0 {
        line(format!("{pending} delete requests hide rows that are not all removed yet"));
    }
    if !root.unknown.is_empty() {
        line(format!("{} fields of a newer release", root.unknown.len()));
    }
    line(String::new());
    let record = json!({
        "kind": "root", "generation": root.generation, "shard": root.shard, "created_at": time(root.created_at),
        "pending_deletes": pending, "removed_sections": root.removed.len(),
    });
    session.print([record], text)?;
    print_logs(session, root)?;
    if !root.pages.is_empty() {
        session.print(NO_RECORDS, format!("\n{} pages\n", root.pages.len()))?;
        print_pages(session, root)?;
    }
    let text =
        format!("\n{} sections in the root itself, {} taken out of its pages\n", root.added.len(), root.removed.len());
    session.print(NO_RECORDS, text)?;
    print_sections(session, &root.added)
}

fn print_logs(session: &Session, root: &Root) -> anyhow::Result<()> {
    let headings =
        [("LOG", Align::Left), ("FOLDED UP TO", Align::Right), ("DELETED UP TO", Align::Right), ("", Align::Left)];
    let row = |(writer, seq): (&skald_model::Writer, u64)| {
        let ended = if root.ended.contains(writer) { "ended" } else { "" };
        row([writer.to_string(), seq.to_string(), root.collected.get(writer).to_string(), ended.to_owned()])
    };
    let rows: Vec<_> = root.consumed.iter().map(row).collect();
    let records = root.consumed.iter().map(|(writer, seq)| {
        json!({
            "kind": "log", "writer": writer.to_string(), "folded_up_to": seq,
            "deleted_up_to": root.collected.get(writer), "ended": root.ended.contains(writer),
        })
    });
    session.print(records, table::render(&headings, &rows, session.palette.heading()))
}

fn print_pages(session: &Session, root: &Root) -> anyhow::Result<()> {
    let headings = [
        ("PAGE", Align::Left),
        ("SECTIONS", Align::Right),
        ("SIZE", Align::Right),
        ("FROM", Align::Left),
        ("TO", Align::Left),
    ];
    let rows: Vec<_> = (root.pages.iter())
        .map(|page| {
            let [from, to] = [page.min, page.max].map(|at| rfc3339_millis(at.as_nanos(), &session.zone));
            let key = keys::page_key(root.shard, page.hash);
            row([key, page.entries.to_string(), table::bytes(page.bytes), from, to])
        })
        .collect();
    let records = root.pages.iter().map(|page| {
        let [from, to] = [page.min, page.max].map(|at| rfc3339_millis(at.as_nanos(), &session.zone));
        let key = keys::page_key(root.shard, page.hash);
        json!({"kind": "page", "key": key, "sections": page.entries, "bytes": page.bytes, "from": from, "to": to})
    });
    session.print(records, table::render(&headings, &rows, session.palette.heading()))
}

fn print_sections(session: &Session, entries: &[Entry]) -> anyhow::Result<()> {
    let headings = [
        ("TENANT", Align::Left),
        ("FROM", Align::Left),
        ("TO", Align::Left),
        ("ROWS", Align::Right),
        ("RAW", Align::Right),
        ("STORED", Align::Right),
        ("OBJECT", Align::Left),
    ];
    let rows: Vec<_> = (entries.iter())
        .map(|entry| {
            let section = &entry.section;
            let [from, to] = [section.tmin, section.tmax].map(|at| rfc3339_millis(at.as_nanos(), &session.zone));
            let [raw, stored] = [section.raw_bytes, section.stored_bytes].map(table::bytes);
            row([entry.tenant().to_string(), from, to, section.rows.to_string(), raw, stored, entry.object.to_string()])
        })
        .collect();
    let records = entries.iter().map(|entry| {
        let mut record = segment::section_record(session, &entry.section);
        record["object"] = entry.object.to_string().into();
        record
    });
    session.print(records, table::render(&headings, &rows, session.palette.heading()))
}

fn row<const N: usize>(cells: [String; N]) -> Vec<table::Cell> {
    cells.map(|text| (text, Style::new())).to_vec()
}
