//! `example`: writes the example logs as files.

use std::{
    fs,
    io::{self, Write},
    path::Path,
};

use anyhow::{Context, ensure};
use flate2::{Compression, write::GzEncoder};
use jiff::Timestamp;
use skald_example::Log;

pub(crate) fn run(folder: &Path) -> anyhow::Result<()> {
    // An existing folder may have real logs of the same names.
    ensure!(!folder.exists(), "{} exists already: name a new folder", folder.display());
    for log in skald_example::logs(Timestamp::now()) {
        let path = folder.join(log.path);
        write(&path, &log).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

fn write(path: &Path, log: &Log) -> io::Result<()> {
    let mut bytes = log.entries.iter().flat_map(|(_, text)| [text, "\n"]).collect::<String>().into_bytes();
    if log.path.ends_with(".gz") {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&bytes)?;
        bytes = encoder.finish()?;
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::File::create_new(path)?.write_all(&bytes)
}
