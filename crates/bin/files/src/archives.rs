//! The members of tar and zip archives.

use std::{
    io::{self, BufReader, Read, Seek},
    path::{Component, Path, PathBuf},
};

use anyhow::Result;
use flate2::CrcReader;
use jiff::{civil, tz::Offset};
use zip::{CompressionMethod, ZipArchive};

/// A regular file in an archive.
pub(crate) struct Member<'a> {
    /// A relative path without `..`.
    pub(crate) path: PathBuf,
    pub(crate) modified_seconds: Option<i64>,
    /// True if the archive is known to have no other.
    pub(crate) is_alone: bool,
    pub(crate) content: Result<Box<dyn Read + 'a>>,
}

type Visit<'a> = &'a mut dyn FnMut(Member<'_>) -> Result<()>;

pub(crate) fn each_of_tar(input: impl Read, visit: Visit<'_>) -> Result<()> {
    let mut archive = tar::Archive::new(input);
    // The checksum of the compression comes after the zeros that end an archive, and so may another archive.
    archive.set_ignore_zeros(true);
    for entry in archive.entries()? {
        let entry = entry?;
        let kind = entry.header().entry_type();
        if kind.is_file() || kind.is_gnu_sparse() {
            let modified_seconds = entry.header().mtime().ok().and_then(|seconds| seconds.try_into().ok());
            let (path, size) = (relative(&entry.path()?), entry.size());
            let content = Checked { input: entry.take(size), is_intact: |rest: &io::Take<_>| rest.limit() == 0 };
            visit(Member { path, modified_seconds, is_alone: false, content: Ok(Box::new(content)) })?;
        }
    }
    Ok(())
}

/// Returns false for office documents and Java's libraries, which are zip archives too.
pub(crate) fn each_of_zip(input: impl Read + Seek, visit: Visit<'_>) -> Result<bool> {
    let mut zip = ZipArchive::new(BufReader::new(input))?;
    if ["[Content_Types].xml", "mimetype", "META-INF/MANIFEST.MF"].iter().any(|name| zip.index_for_name(name).is_some())
    {
        return Ok(false);
    }
    let is_alone = zip.len() == 1;
    for index in 0..zip.len() {
        let entry = zip.by_index_raw(index)?;
        if entry.is_file() {
            let path = relative(Path::new(&String::from_utf8_lossy(entry.name_raw()).replace('\\', "/")));
            let modified_seconds = entry.last_modified().and_then(seconds_of);
            drop(entry);
            visit(Member { path, modified_seconds, is_alone, content: unzip(&mut zip, index) })?;
        }
    }
    Ok(true)
}

fn unzip<'a>(zip: &'a mut ZipArchive<impl Read + Seek>, index: usize) -> Result<Box<dyn Read + 'a>> {
    let entry = zip.by_index_raw(index)?;
    let (method, sum) = ((!entry.encrypted()).then_some(entry.compression()), entry.crc32());
    drop(entry);
    // Windows uses Deflate64 for files above 2 GB.
    let input: Box<dyn Read + 'a> = if method == Some(CompressionMethod::DEFLATE64) {
        Box::new(deflate64::Deflate64Decoder::new(zip.by_index_raw(index)?))
    } else if method == Some(CompressionMethod::BZIP2) {
        Box::new(bzip2::read::BzDecoder::new(zip.by_index_raw(index)?))
    } else {
        return Ok(Box::new(zip.by_index(index)?));
    };
    Ok(Box::new(Checked {
        input: CrcReader::new(input),
        is_intact: move |read: &CrcReader<_>| read.crc().sum() == sum,
    }))
}

/// A reader that fails at its end, unless `is_intact`.
struct Checked<R, F> {
    input: R,
    is_intact: F,
}

impl<R: Read, F: Fn(&R) -> bool> Read for Checked<R, F> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        match self.input.read(out)? {
            0 if !out.is_empty() && !(self.is_intact)(&self.input) => Err(io::Error::other("it is damaged or cut off")),
            length => Ok(length),
        }
    }
}

fn relative(path: &Path) -> PathBuf {
    path.components().filter(|part| matches!(part, Component::Normal(_))).collect()
}

/// Zip stores local times without their zone, which is taken to be UTC.
fn seconds_of(time: zip::DateTime) -> Option<i64> {
    let [month, day, hour, minute, second] =
        [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(u8::cast_signed);
    let local = civil::DateTime::new(time.year().cast_signed(), month, day, hour, minute, second, 0).ok()?;
    Some(Offset::UTC.to_timestamp(local).ok()?.as_second())
}
