//! `segment inspect`: describes and verifies a segment object, in a file or in the bucket.
//!
//! Without `--verify` it reads only the directory and the indexes, so it is fast even for large objects.

use std::{
    io::{self, Write},
    path::Path,
};

use anyhow::{Context, anyhow, ensure};
use skald_segment::{Directory, DirectoryRead, SUFFIX_BYTES, SectionIndex, describe, verify};

use crate::{
    bucket::{self, Object},
    cli::InspectArgs,
    error::mark_closed_output,
    session::Session,
    terminal,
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
    let directory = directory(&mut object).await.with_context(|| format!("{name} cannot be understood"))?;
    let mut faults = Vec::new();
    let mut indexes = Vec::new();
    for entry in &directory.sections {
        let bytes = object.read(entry.index.clone()).await?;
        match SectionIndex::decode(entry, &bytes) {
            Ok(index) => indexes.push(index),
            Err(fault) => faults.push(fault.to_string()),
        }
    }
    let mut out = io::BufWriter::new(terminal::stdout());
    write!(out, "{}", describe(&directory, &indexes)).map_err(mark_closed_output)?;
    if depth.streams {
        indexes.iter().try_for_each(|index| streams(&mut out, session, index)).map_err(mark_closed_output)?;
    }
    if depth.verify {
        let found = verify(&object.read(0..object.len).await?);
        writeln!(out, "verified: {} rows in {} pages can be read", found.rows, found.pages)
            .map_err(mark_closed_output)?;
        // Replace the list, because `verify` reports the damaged indexes again.
        faults = found.faults.iter().map(ToString::to_string).collect();
    }
    out.flush().map_err(mark_closed_output)?;
    ensure!(faults.is_empty(), "{name} is damaged: {}", faults.join("; "));
    Ok(())
}

fn streams(out: &mut impl Write, session: &Session, index: &SectionIndex) -> io::Result<()> {
    writeln!(out, "streams of section {}", index.key())?;
    for stream in index.streams().iter() {
        let labels = stream.labels();
        let style = session.palette.stream(&labels);
        let [from, to] = [stream.tmin, stream.tmax].map(|time| rfc3339_millis(time.as_nanos(), &session.zone));
        let (rows, raw) = (stream.rows, stream.raw_bytes);
        writeln!(out, "  {rows:>10} rows {raw:>12} B  {from} to {to}  {style}{labels}{style:#}")?;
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
            DirectoryRead::NeedMore(range) => return Err(anyhow!("its directory at {range:?} cannot be reached")),
        }
    }
}
