//! Tables with named columns: CSV, and the extended log format of the W3C.

use std::{
    io::{BufRead, Read},
    path::Path,
};

use anyhow::{Result, ensure};
use csv::{ByteRecord, ReaderBuilder};
use skald_timestamps::FIELDS;

use super::{lookahead::Lookahead, object::object};
use crate::{
    lines::{Chunks, LINE_BYTES_MAX, Lines, without_ending},
    times::column_zone,
};

const DELIMITERS: [u8; 4] = *b"|\t;,";

/// The lines that Excel and PowerShell put before the header.
const PREAMBLES: [&[u8]; 2] = [b"sep=", b"#TYPE "];

/// A file whose name does not say so is a table only with this many columns.
const UNNAMED_COLUMNS_MIN: usize = 3;

/// Reports have up to this many lines of title above their header.
const TITLES_MAX: usize = 10;

/// Returns the delimiter if `text` is CSV with a header.
pub(super) fn csv_delimiter(text: &mut Lookahead<'_>, path: &Path) -> Option<u8> {
    let is_named = path.extension().is_some_and(|end| ["csv", "tsv"].iter().any(|own| end.eq_ignore_ascii_case(own)));
    let lines = text.replay().split(b'\n').map_while(Result::ok).filter(|line| !is_preamble(line));
    let titles_max = if is_named { TITLES_MAX } else { 0 };
    let (delimiter, names) = lines.take(titles_max + 1).find_map(|line| header(&line))?;
    if is_named {
        let has_value = names.iter().any(|name| name.first().is_some_and(u8::is_ascii_digit));
        return (!has_value).then_some(delimiter);
    }
    if names.len() < UNNAMED_COLUMNS_MIN || !names.iter().all(is_identifier) {
        return None;
    }
    let row = csv_reader(text.replay(), delimiter).into_byte_records().nth(1)?.ok()?;
    (row.len() == names.len() && !row.iter().all(is_identifier)).then_some(delimiter)
}

/// Returns the delimiter and the cells of `line`, unless it is a title.
fn header(line: &[u8]) -> Option<(u8, ByteRecord)> {
    let delimiter = DELIMITERS.into_iter().max_by_key(|mark| line.iter().filter(|byte| *byte == mark).count())?;
    let names = csv_reader(line, delimiter).into_byte_records().next()?.ok()?;
    (!is_title(&names)).then_some((delimiter, names))
}

fn is_title(row: &ByteRecord) -> bool {
    row.as_slice().starts_with(b"# ") || row.iter().filter(|cell| !cell.is_empty()).count() < 2
}

fn is_preamble(line: &[u8]) -> bool {
    line.trim_ascii().is_empty() || PREAMBLES.iter().any(|start| line.starts_with(start))
}

fn is_identifier(cell: &[u8]) -> bool {
    let has_only_letters = cell.iter().all(|byte| byte.is_ascii_alphanumeric() || b"_-.@".contains(byte));
    has_only_letters && cell.first().is_some_and(|first| !first.is_ascii_digit())
}

fn csv_reader<R: Read>(text: R, delimiter: u8) -> csv::Reader<R> {
    ReaderBuilder::new().delimiter(delimiter).has_headers(false).flexible(true).from_reader(text)
}

pub(super) fn split_csv(text: impl Read, delimiter: u8, out: &mut Chunks<'_>) -> Result<()> {
    let mut reader = csv_reader(text.take(LINE_BYTES_MAX as u64), delimiter);
    let mut row = ByteRecord::new();
    let mut columns: Option<Columns> = None;
    loop {
        let line = reader.position().line();
        let has_row = reader.read_byte_record(&mut row)?;
        ensure!(reader.get_ref().limit() > 0, "the row in line {line} is longer than {LINE_BYTES_MAX} bytes");
        reader.get_mut().set_limit(LINE_BYTES_MAX as u64);
        match &mut columns {
            _ if !has_row => return Ok(()),
            Some(_) if row.as_slice().trim_ascii().is_empty() => {}
            Some(columns) => out.add(columns.record(&Vec::from_iter(row.iter().map(<[u8]>::trim_ascii))))?,
            None if is_preamble(row.as_slice()) => {}
            None if is_title(&row) => out.add(Vec::from_iter(&row).join(&delimiter))?,
            None => columns = Some(Columns::new(row.iter(), "")),
        }
    }
}

pub(super) fn split_extended(text: impl Read, out: &mut Chunks<'_>) -> Result<()> {
    let mut lines = Lines::new(text);
    let mut columns = Columns::default();
    while let Some(line) = lines.next(out)? {
        let text = without_ending(&line).trim_ascii_end();
        let delimiter = if text.contains(&b'\t') { b'\t' } else { b' ' };
        let cells: Vec<&[u8]> = text.split(|byte| *byte == delimiter).collect();
        match cells[0] {
            // The format prescribes UTC.
            b"#Fields:" | b"#fields" => columns = Columns::new(cells[1..].iter().copied(), "Z"),
            [b'#', ..] => {}
            _ if cells.len() == columns.names.len() => out.add(columns.record(&cells))?,
            _ => out.add(line)?,
        }
    }
    Ok(())
}

#[derive(Default)]
struct Columns {
    names: Vec<Vec<u8>>,
    /// The columns that make up the time, unless it is in one of the usual fields.
    time: Vec<usize>,
    /// The suffix that the format gives each time.
    zone: &'static str,
    /// The zone that the name of the time's column states.
    named_zone: Option<String>,
}

impl Columns {
    fn new<'a>(header: impl Iterator<Item = &'a [u8]>, zone: &'static str) -> Self {
        let name = |(at, cell): (usize, &[u8])| match cell.trim_ascii() {
            [] => unnamed(at),
            name => name.to_vec(),
        };
        let names: Vec<Vec<u8>> = header.enumerate().map(name).collect();
        let texts = Vec::from_iter(names.iter().map(|name| String::from_utf8_lossy(name)));
        let named = |wanted: &str| texts.iter().position(|name| name.eq_ignore_ascii_case(wanted));
        let time = match (named("date"), named("time")) {
            (Some(date), Some(clock)) => vec![date, clock],
            _ if texts.iter().any(|name| FIELDS.contains(&&**name)) => Vec::new(),
            _ => Vec::from_iter(texts.iter().position(|name| is_time(name))),
        };
        let named_zone = time.iter().find_map(|at| column_zone::of_name(&texts[*at]));
        Self { names, time, zone, named_zone }
    }

    fn record(&mut self, cells: &[&[u8]]) -> Vec<u8> {
        self.names.extend((self.names.len()..cells.len()).map(unnamed));
        let parts: Vec<&[u8]> = self.time.iter().filter_map(|at| cells.get(*at).copied()).collect();
        let time = [&parts.join(&b' '), self.zone.as_bytes()].concat();
        let with_zone = self.named_zone.as_ref().and_then(|zone| column_zone::added(str::from_utf8(&time).ok()?, zone));
        let time = with_zone.map_or(time, String::into_bytes);
        let time = (!parts.is_empty()).then_some((FIELDS[0].as_bytes(), &*time));
        object(self.names.iter().map(Vec::as_slice).zip(cells.iter().copied()).chain(time))
    }
}

fn unnamed(index: usize) -> Vec<u8> {
    format!("column_{}", index + 1).into_bytes()
}

fn is_time(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["time", "date", "created", "event time", "event_time", "log_time"].iter().any(|start| name.starts_with(start))
}
