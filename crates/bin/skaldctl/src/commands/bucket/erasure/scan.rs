//! Counts the matching lines in the bytes of one object. No I/O; blocks while it decodes.

use std::convert::Infallible;

use anyhow::bail;
use bytes::Bytes;
use skald_logql::{LogExpr, Matcher, Pipeline};
use skald_model::{DEMOTED_VALUE, Labels, Rows, TenantId, Timestamp};
use skald_segment::{DamagedRows, Directory, DirectoryRead, Finding, SectionEntry, Walk};

/// The lines to look for.
#[derive(Clone)]
pub(super) struct Search {
    pub(super) tenant: TenantId,
    pub(super) log: LogExpr,
    /// The value of `now` in templates.
    pub(super) now: Timestamp,
}

/// The findings in one object.
#[derive(Debug, Default)]
pub(super) struct Scan {
    /// The tenant's lines that were read.
    pub(super) lines: u64,
    /// Those that match.
    pub(super) matches: u64,
    /// The reason why not all of them could be read.
    pub(super) fault: Option<String>,
}

impl Search {
    /// Reads every page of the tenant in `object`, whether a root names it or not. It trusts no filter and no index of words.
    pub(super) fn scan(&self, object: &Bytes) -> Scan {
        let mut scan = Scan::default();
        if let Err(fault) = self.scan_into(object, &mut scan) {
            scan.fault = Some(fault.to_string());
        }
        scan
    }

    /// The tenant's sections in `directory`.
    pub(super) fn sections<'a>(&'a self, directory: &'a Directory) -> impl Iterator<Item = &'a SectionEntry> {
        directory.sections.iter().filter(|section| section.key.tenant == self.tenant)
    }

    fn scan_into(&self, object: &Bytes, scan: &mut Scan) -> anyhow::Result<()> {
        let mut pipeline = Pipeline::compile(&self.log, self.now)?;
        let DirectoryRead::Directory(directory) = Directory::locate(object, object.len() as u64)? else {
            bail!("its directory lies outside the object");
        };
        let walk = Walk { object, holes: &[], checks_indexes: false };
        for section in self.sections(&directory) {
            let Ok(()) = walk.section::<Infallible>(section, |finding| {
                match finding {
                    Finding::Rows(rows) => {
                        let mut selection = select(&self.log.matchers, &rows);
                        // The rows on which a template reaches a limit stay selected.
                        pipeline.narrow(&rows, &mut selection);
                        scan.lines += rows.len() as u64;
                        scan.matches += selection.len() as u64;
                    }
                    Finding::DamagedRows(DamagedRows { error, .. }) | Finding::NewerRows(error) => {
                        scan.fault.get_or_insert_with(|| error.to_string());
                    }
                    Finding::UnreadableIndex { .. } => {}
                }
                Ok(())
            });
        }
        Ok(())
    }
}

/// Returns the rows that may satisfy all `matchers`, in ascending order.
fn select(matchers: &[Matcher], rows: &Rows) -> Vec<u32> {
    let mut selection = Vec::new();
    for (stream, range) in rows.streams() {
        let selected = range.filter(|&row| matchers.iter().all(|matcher| may_match(matcher, stream, rows, row)));
        selection.extend(selected.map(|row| row as u32));
    }
    selection
}

/// A tenant's settings decide whether metadata stands in for a label that a stream lacks, and they may have changed. So
/// a row matches if it does either way.
fn may_match(matcher: &Matcher, stream: &Labels, rows: &Rows, row: usize) -> bool {
    let matches_metadata = || matcher.matches_bytes(rows.metadata.value(matcher.name(), row));
    match stream.get(matcher.name()) {
        Some(DEMOTED_VALUE) => matches_metadata(),
        Some(value) => matcher.matches_value(value),
        None => matcher.matches_empty() || matches_metadata(),
    }
}
