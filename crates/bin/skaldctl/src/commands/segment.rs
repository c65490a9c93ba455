//! `segment inspect`: describes and verifies a segment object, in a file or in the bucket.
//!
//! Without `--verify` it reads only the directory and the indexes, so it is fast even for large objects.

use std::{collections::BTreeMap, path::Path};

use anyhow::{Context, anyhow, ensure};
use serde_json::{Value, json};
use skald_segment::{
    Description, Directory, DirectoryRead, SUFFIX_BYTES, SectionEntry, SectionIndex, describe, verify,
};

use crate::{
    bucket::{self, Object},
    cli::InspectArgs,
    printout::NO_RECORDS,
    session::Session,
    time::rfc3339_millis,
};

/// Depth of an inspection.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Depth {
    /// List the streams of each section.
    pub(crate) streams: bool,
    /// Verify every page.
    pub(crate) verify: bool,
}

/// Runs `segment inspect`.
///
/// # Errors
/// If the object is unreadable, damaged or not a segment object, or writing to stdout fails.
pub(crate) async fn inspect(session: &Session, args: &InspectArgs) -> anyhow::Result<()> {
    let file = Path::new(&args.object);
    let is_key = ["log/", "seg/"].iter().any(|prefix| args.object.starts_with(prefix));
    let of_bucket = args.bucket.is_given() || (is_key && !file.exists());
    let object = match of_bucket {
        true => Object::in_bucket(bucket::open(&args.bucket)?, &args.object).await?,
        false => Object::in_file(file)?,
    };
    show(session, object, Depth { streams: args.streams, verify: args.verify }).await
}

/// Prints the contents of `object`.
///
/// # Errors
/// See [`inspect`].
pub(crate) async fn show(session: &Session, mut object: Object, depth: Depth) -> anyhow::Result<()> {
    let name = object.name.clone();
    let directory = directory(&mut object).await.with_context(|| format!("cannot read {name} as a segment"))?;
    let mut faults = Vec::new();
    let mut indexes = Vec::new();
    for entry in &directory.sections {
        let bytes = object.read(entry.index.clone()).await?;
        match SectionIndex::decode(entry, &bytes) {
            Ok(index) => indexes.push(index),
            Err(fault) => faults.push(fault.to_string()),
        }
    }
    let description = describe(&directory, &indexes);
    session.print(records(session, &description), description.to_string())?;
    if depth.streams {
        indexes.iter().try_for_each(|index| print_streams(session, index))?;
    }
    if depth.verify {
        let found = verify(&object.read(0..object.len).await?);
        let text = format!("verified: {} rows in {} pages can be read\n", found.rows, found.pages);
        session.print([json!({"kind": "verified", "rows": found.rows, "pages": found.pages})], text)?;
        // Replace the list, because `verify` reports the damaged indexes again.
        faults = found.faults.iter().map(ToString::to_string).collect();
    }
    ensure!(faults.is_empty(), "{name} is damaged: {}", faults.join("; "));
    Ok(())
}

/// One record for the object, and one for each section.
fn records(session: &Session, Description { commit, format, sections }: &Description) -> Vec<Value> {
    let log = commit.as_ref().map(|commit| format!("{}/{}", commit.position.writer, commit.position.seq));
    let format = format.map(|format| format as u8);
    let mut records = vec![json!({"kind": "segment", "log": log, "format": format, "sections": sections.len()})];
    for (entry, shares) in sections {
        let columns = shares
            .iter()
            .flatten()
            .map(|share| json!({"column": share.column, "stored_bytes": share.stored, "encodings": share.encodings}));
        let mut record = section_record(session, entry);
        record["columns"] = columns.collect();
        records.push(record);
    }
    records
}

pub(super) fn section_record(session: &Session, entry: &SectionEntry) -> Value {
    let [from, to] = [entry.tmin, entry.tmax].map(|time| rfc3339_millis(time.as_nanos(), &session.zone));
    json!({
        "kind": "section", "section": entry.key.to_string(), "tenant": entry.key.tenant.as_str(), "level": entry.level.0,
        "from": from, "to": to, "rows": entry.rows, "streams": entry.streams,
        "raw_bytes": entry.raw_bytes, "stored_bytes": entry.stored_bytes,
    })
}

fn print_streams(session: &Session, index: &SectionIndex) -> anyhow::Result<()> {
    let section = index.key().to_string();
    session.print(NO_RECORDS, format!("streams of section {section}\n"))?;
    for stream in index.streams().iter() {
        let labels = stream.labels();
        let style = session.palette.stream(&labels);
        let [from, to] = [stream.tmin, stream.tmax].map(|time| rfc3339_millis(time.as_nanos(), &session.zone));
        let (rows, raw) = (stream.rows, stream.raw_bytes);
        let record = json!({
            "kind": "stream", "section": section, "labels": BTreeMap::from_iter(labels.iter()),
            "from": from, "to": to, "rows": rows, "raw_bytes": raw,
        });
        session
            .print([record], format!("  {rows:>10} rows {raw:>12} B  {from} to {to}  {style}{labels}{style:#}\n"))?;
    }
    Ok(())
}

async fn directory(object: &mut Object) -> anyhow::Result<Directory> {
    let mut suffix = object.len.saturating_sub(SUFFIX_BYTES)..object.len;
    loop {
        let bytes = object.read(suffix.clone()).await?;
        match Directory::locate(&bytes, object.len)? {
            DirectoryRead::Directory(directory) => return Ok(directory),
            DirectoryRead::NeedMore(range) if range.start < suffix.start => suffix = range.start..object.len,
            DirectoryRead::NeedMore(range) => {
                return Err(anyhow!("its directory at bytes {range:?} cannot be located"));
            }
        }
    }
}
