//! Recognises the format of a text, and cuts it into records. Those of a structured format become one line of JSON each.

mod containers;
mod journal;
mod json;
mod lookahead;
mod object;
mod tables;

use std::{
    io::{BufRead, Read},
    path::Path,
};

use anyhow::Result;

use crate::{
    lines::{self, Chunks},
    zeros::RUN_BYTES_MIN,
};
pub(crate) use lookahead::Lookahead;

/// Length of the start of a file that decides whether it is binary.
const SAMPLE_BYTES: u64 = 64 << 10;
/// A file is binary if more than one in this many bytes are control characters. Logs have a few, as after a crash.
const BYTES_PER_CONTROL_MIN: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Lines,
    /// Lines in the wrapper of CRI or Docker.
    Container,
    /// Arrays of records, or records that take several lines.
    Json,
    Csv {
        delimiter: u8,
    },
    /// A table whose columns a comment names, as IIS, CloudFront and Zeek write it.
    Extended,
    Journal,
}

impl Format {
    pub(crate) fn split(self, text: impl Read, is_pipe: bool, out: &mut Chunks<'_>) -> Result<()> {
        match self {
            Self::Lines => lines::split(text, out),
            Self::Container => containers::split(text, is_pipe, out),
            Self::Json => json::split(text, out),
            Self::Csv { delimiter } => tables::split_csv(text, delimiter, out),
            Self::Extended => tables::split_extended(text, out),
            Self::Journal => journal::split(text, out),
        }
    }
}

/// Recognises only a text that is one JSON array.
pub(crate) fn array_or_lines(text: &mut Lookahead<'_>) -> Format {
    if json::is_one_array(text) { Format::Json } else { Format::Lines }
}

/// A pipe is read no further than a decision needs.
fn start_of(text: &mut Lookahead<'_>, is_pipe: bool) -> Vec<u8> {
    let mut start = Vec::new();
    let mut sample = text.replay().take(SAMPLE_BYTES);
    // A replay ends in place of failing.
    let _ = if is_pipe { sample.read_until(b'\n', &mut start) } else { sample.read_to_end(&mut start) };
    start
}

fn begins_with(start: &[u8], marks: &[&str]) -> bool {
    marks.iter().any(|mark| start.starts_with(mark.as_bytes()))
}

/// Returns the format of binary data, or the reason why it is no log. Text gives `None`.
pub(crate) fn detect_binary(text: &mut Lookahead<'_>, is_pipe: bool) -> Result<Option<Format>, &'static str> {
    let start = start_of(text, is_pipe);
    if begins_with(&start, &["__CURSOR=", "__REALTIME_TIMESTAMP="]) {
        Ok(Some(Format::Journal))
    } else if begins_with(&start, &["LPKSHHRH"]) {
        Err("it is a binary journal; push the output of journalctl --output export --file with its name")
    } else if begins_with(&start, &["%PDF-"]) || is_binary(&start) {
        Err("it is binary")
    } else {
        Ok(None)
    }
}

/// Returns the format of `text`.
pub(crate) fn detect(text: &mut Lookahead<'_>, path: &Path, is_pipe: bool) -> Format {
    let start = start_of(text, is_pipe);
    if begins_with(&start, &["#Software:", "#Version:", "#Fields:", "#separator "]) {
        Format::Extended
    } else if containers::is_wrapped(&start) {
        Format::Container
    } else if json::has_records(text) {
        Format::Json
    } else {
        tables::csv_delimiter(text, path).map_or(Format::Lines, |delimiter| Format::Csv { delimiter })
    }
}

/// A log may have runs of zeros, but fewer than lines. Records of a fixed size are padded with many.
fn is_binary(start: &[u8]) -> bool {
    // Colours begin with the escape character, and progress bars use backspaces.
    let is_control =
        |byte: &&u8| byte.is_ascii_control() && !byte.is_ascii_whitespace() && !matches!(byte, 0x08 | 0x1b);
    let controls = start.iter().filter(is_control).count();
    if controls * BYTES_PER_CONTROL_MIN <= start.len() {
        return false;
    }
    let runs = start.split(|byte| *byte != 0).map(<[u8]>::len).filter(|zeros| *zeros as u64 >= RUN_BYTES_MIN);
    let (runs, zeros) = runs.fold((0, 0), |(runs, all), zeros| (runs + 1, all + zeros));
    runs > memchr::memchr_iter(b'\n', start).count()
        || (controls - zeros + runs) * BYTES_PER_CONTROL_MIN > start.len() - zeros
}
