//! Tells damage from a write that a crash interrupted, and finds the rows that the damage cost. No I/O.

use std::ops::Range;

use bytes::Bytes;

use crate::{
    index::{Entry, Summary},
    record::{self, Record},
    scan::{Found, HEADER_BYTES, Scan},
};

/// A damaged or missing file of the WAL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Name of the file.
    pub file: String,
    /// What is wrong with it.
    pub cause: &'static str,
    /// The lost records, or `None` if there may be some that no index describes.
    pub lost: Option<Vec<Summary>>,
}

/// Outcome of replaying one file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileReport {
    /// Intact records.
    pub records: u64,
    /// Damaged regions that were skipped.
    pub skipped: u64,
    /// Total size of those regions.
    pub skipped_bytes: u64,
    /// Size of the torn write that was truncated.
    pub torn_bytes: u64,
    /// Set unless the file is whole, apart from a torn write.
    pub damage: Option<Damage>,
}

/// The report of a file that should exist and does not.
pub(crate) fn missing(file: String, index: Vec<Entry>) -> FileReport {
    let lost = (!index.is_empty()).then(|| index.into_iter().map(|entry| entry.summary).collect());
    let damage = Damage { file, cause: "the file is missing", lost };
    FileReport { damage: Some(damage), ..FileReport::default() }
}

/// Returns the intact records of a file with their bytes, and a report on the rest.
pub(crate) fn examine(
    file: String,
    content: &Bytes,
    salt: u32,
    index: Vec<Entry>,
) -> (Vec<(Record, Range<usize>)>, FileReport) {
    let indexed_end = index.last().map_or(0, |entry| entry.bytes.end);
    let mut report = FileReport::default();
    let mut records = Vec::new();
    let mut damaged: Vec<Range<usize>> = Vec::new();
    let mut scan = Scan::new(content.clone(), salt);
    loop {
        let start = scan.offset();
        let Some(found) = scan.next() else { break };
        match found {
            Found::Record(record) => records.push((record, start..scan.offset())),
            Found::TornWrite(range) if range.start >= indexed_end && !record::was_whole(content, range.start) => {
                report.torn_bytes = range.len() as u64;
            }
            Found::TornWrite(range) | Found::Skipped(range) | Found::Unknown { range, .. } => damaged.push(range),
        }
    }
    report.records = records.len() as u64;
    report.skipped = damaged.len() as u64;
    report.skipped_bytes = damaged.iter().map(|range| range.len() as u64).sum();
    let is_cut = content.len() < indexed_end;
    if is_cut || !damaged.is_empty() {
        let cause = if is_cut { "the file is cut short" } else { "the file is damaged" };
        let is_described = damaged.iter().all(|range| range.end <= indexed_end.max(HEADER_BYTES));
        let unreadable = index.into_iter().filter(|entry| record::decode(content, entry.bytes.start, salt).is_err());
        let lost = is_described.then(|| unreadable.map(|entry| entry.summary).collect());
        report.damage = Some(Damage { file, cause, lost });
    }
    (records, report)
}
