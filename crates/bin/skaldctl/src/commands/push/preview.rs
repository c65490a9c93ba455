//! The table of `push --dry-run`, with a row for each file.

use anstyle::Style;
use jiff::tz::TimeZone;
use skald_files::{Assumption, Entries, Entry, LeftOut};

use super::summary::Remark;
use crate::{
    table::{self, Align, Cell},
    time,
};

const HEADINGS: [(&str, Align); 9] = [
    ("FILE", Align::Left),
    ("SERVICE", Align::Left),
    ("ENCODING", Align::Left),
    ("TIME FORMAT", Align::Left),
    ("ZONE", Align::Left),
    ("FROM", Align::Left),
    ("TO", Align::Left),
    ("RECORDS", Align::Right),
    ("NOTES", Align::Left),
];

const NOTHING: &str = "-";

#[derive(Default)]
pub(super) struct Preview {
    rows: Vec<Vec<Cell>>,
    /// The service, the entries and their range for the next row.
    pub(super) service: Option<String>,
    records: u64,
    range: Option<[i64; 2]>,
}

impl Preview {
    pub(super) fn count(&mut self, entries: &[Entry]) {
        self.records += entries.len() as u64;
        for &Entry { timestamp, .. } in entries {
            let [first, last] = self.range.unwrap_or([timestamp; 2]);
            self.range = Some([first.min(timestamp), last.max(timestamp)]);
        }
    }

    /// Adds the row of the entries that were counted. `remarks` are those beside their assumptions.
    pub(super) fn end_file(&mut self, name: &str, entries: &Entries, remarks: &[Remark], zone: &TimeZone) {
        let (format, assumptions) = (entries.time_format(), entries.assumptions());
        let shown_zone = if assumptions.contains(&Assumption::Zone) { zone_name(zone) } else { "stated" };
        let shown_zone = format.is_some().then(|| shown_zone.to_owned());
        let show = |nanos| Some(time::zoned(nanos, zone).strftime("%F %T").to_string());
        let [from, to] = self.range.take().map_or([None, None], |range| range.map(show));
        let assumed = assumptions.iter().filter(|assumption| **assumption != Assumption::Zone);
        let assumed = assumed.map(|assumption| Remark::assumed(assumption, zone_name(zone)).brief());
        let notes = Vec::from_iter(assumed.chain(remarks.iter().map(Remark::brief))).join("; ");
        let (encoding, records) = (entries.encoding().to_owned(), std::mem::take(&mut self.records).to_string());
        self.add(name, [self.service.clone(), Some(encoding), format, shown_zone, from, to, Some(records)], notes);
    }

    pub(super) fn leave_out(&mut self, file: &LeftOut) {
        self.add(&file.name, Default::default(), format!("not sent: {}", file.reason));
    }

    fn add(&mut self, name: &str, decisions: [Option<String>; 7], notes: String) {
        let cells =
            [Some(name.to_owned())].into_iter().chain(decisions).chain([Some(notes).filter(|notes| !notes.is_empty())]);
        self.rows.push(cells.map(|text| (text.unwrap_or_else(|| NOTHING.to_owned()), Style::new())).collect());
    }

    pub(super) fn render(&self, heading: Style) -> String {
        table::render(&HEADINGS, &self.rows, heading)
    }
}

pub(super) fn zone_name(zone: &TimeZone) -> &str {
    zone.iana_name().unwrap_or("local")
}
