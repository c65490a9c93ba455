//! The table of `push --dry-run`, with a row for each file.

use anstyle::Style;
use jiff::tz::TimeZone;
use serde::Serialize;
use skald_files::{Assumption, Entries, Entry, LeftOut};

use super::summary::Remark;
use crate::{
    session::Session,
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

/// A file. One that is left out has only notes.
#[derive(Default, Serialize)]
struct Row {
    file: String,
    service: Option<String>,
    encoding: Option<String>,
    time_format: Option<String>,
    zone: Option<String>,
    #[serde(skip)]
    shown_range: [Option<String>; 2],
    /// In RFC 3339, like `to`.
    from: Option<String>,
    to: Option<String>,
    records: Option<u64>,
    notes: Vec<String>,
}

#[derive(Default)]
pub(super) struct Preview {
    rows: Vec<Row>,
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
        let range = self.range.take().map_or([None; 2], |range| range.map(Some));
        let shown_range = range.map(|nanos| Some(time::zoned(nanos?, zone).strftime("%F %T").to_string()));
        let [from, to] = range.map(|nanos| Some(time::rfc3339_nanos(nanos?, zone)));
        let assumed = assumptions.iter().filter(|assumption| **assumption != Assumption::Zone);
        let assumed = assumed.map(|assumption| Remark::assumed(assumption, zone_name(zone)).brief());
        self.rows.push(Row {
            file: name.to_owned(),
            service: self.service.clone(),
            encoding: Some(entries.encoding().to_owned()),
            time_format: format,
            zone: shown_zone,
            shown_range,
            from,
            to,
            records: Some(std::mem::take(&mut self.records)),
            notes: assumed.chain(remarks.iter().map(Remark::brief)).collect(),
        });
    }

    pub(super) fn leave_out(&mut self, file: &LeftOut) {
        let notes = vec![format!("not sent: {}", file.reason)];
        self.rows.push(Row { file: file.name.clone(), notes, ..Row::default() });
    }

    pub(super) fn print(&self, session: &Session) -> anyhow::Result<()> {
        let rows = Vec::from_iter(self.rows.iter().map(cells));
        session.print(&self.rows, table::render(&HEADINGS, &rows, session.palette.heading()))
    }
}

fn cells(row: &Row) -> Vec<Cell> {
    let Row { file, service, encoding, time_format, zone, shown_range: [from, to], records, notes, .. } = row;
    let (file, records) = (Some(file.clone()), records.map(|count| count.to_string()));
    let notes = (!notes.is_empty()).then(|| notes.join("; "));
    let texts = [&file, service, encoding, time_format, zone, from, to, &records, &notes];
    texts.map(|text| (text.as_deref().unwrap_or(NOTHING).to_owned(), Style::new())).into()
}

pub(super) fn zone_name(zone: &TimeZone) -> &str {
    zone.iana_name().unwrap_or("local")
}
