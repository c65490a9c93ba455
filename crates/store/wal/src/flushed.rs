//! The file `flushed`, which names the files of committed objects that the bucket may still forget.

use std::fmt::Write;

use skald_model::{LogPosition, Writer};

use crate::{
    manifest::ArrivalRange,
    text::{self, TextError},
};

/// A committed object whose rows are still in the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlushedObject {
    /// Its place in the bucket.
    pub position: LogPosition,
    /// The id in its footer.
    pub flush_id: u128,
    /// The rows in `files` that belong to the object.
    pub part: ArrivalRange,
    /// Number and salt of each file, ascending. Numbers begin again if the manifest and all files are lost.
    pub files: Vec<(u64, u32)>,
}

impl FlushedObject {
    /// The numbers of its files.
    pub fn numbers(&self) -> impl Iterator<Item = u64> {
        self.files.iter().map(|&(number, _)| number)
    }
}

pub(crate) fn encode(objects: &[FlushedObject]) -> String {
    let mut out = "skald-flushed 1\n".to_owned();
    for FlushedObject { position: LogPosition { writer, seq }, flush_id, part, files } in objects {
        write!(out, "object {writer} {seq} {flush_id:032x} {} {}", part.first, part.last)
            .expect("writing to a String cannot fail");
        for (number, salt) in files {
            write!(out, " {number} {salt:08x}").expect("writing to a String cannot fail");
        }
        out.push('\n');
    }
    text::seal(&out)
}

pub(crate) fn decode(file: &[u8]) -> Result<Vec<FlushedObject>, TextError> {
    text::decode(file, |text| text.strip_prefix("skald-flushed 1\n")?.lines().map(parse_object).collect())
}

fn parse_object(line: &str) -> Option<FlushedObject> {
    let words: Vec<&str> = line.split(' ').collect();
    let ["object", writer, seq, flush_id, first, last, files @ ..] = words.as_slice() else { return None };
    Some(FlushedObject {
        position: LogPosition { writer: Writer::new(writer)?, seq: seq.parse().ok()? },
        flush_id: u128::from_str_radix(flush_id, 16).ok()?,
        part: ArrivalRange { first: first.parse().ok()?, last: last.parse().ok()? },
        files: files.chunks(2).map(parse_file).collect::<Option<_>>()?,
    })
}

fn parse_file(words: &[&str]) -> Option<(u64, u32)> {
    let [number, salt] = words else { return None };
    Some((number.parse().ok()?, u32::from_str_radix(salt, 16).ok()?))
}
