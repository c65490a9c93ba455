//! The default mode: `time {labels that differ} line`, and series as columns under headings.

use std::io::{self, Write};

use jiff::tz::TimeZone;
use skald_model::Labels;

use crate::{
    marks::Marks,
    paging::Line,
    palette::Palette,
    response::{Point, QueryResult},
    time::rfc3339_millis,
    values::TimestampFormat,
};

/// Layout of a log line.
pub(super) struct Columns<'a> {
    /// Labels are padded to this many characters.
    pub(super) width: usize,
    pub(super) palette: &'a Palette,
    pub(super) marks: &'a Marks,
    pub(super) zone: &'a TimeZone,
    /// `None`: RFC 3339 with milliseconds.
    pub(super) time_format: Option<TimestampFormat>,
    /// Trims all white space around a line, and not only its line break.
    pub(super) trims: bool,
}

impl Columns<'_> {
    /// Prints a log line with the selected `labels`.
    pub(super) fn line(&self, out: &mut impl Write, line: &Line, labels: Option<&str>) -> io::Result<()> {
        let faint = self.palette.faint();
        let time = match self.time_format {
            Some(format) => format.show(line.timestamp, self.zone),
            None => rfc3339_millis(line.timestamp, self.zone),
        };
        write!(out, "{faint}{time}{faint:#} ")?;
        if let Some(labels) = labels {
            let style = self.palette.stream(&line.labels);
            let pad = self.width.saturating_sub(unicode_width::UnicodeWidthStr::width(labels));
            write!(out, "{style}{labels}{:pad$}{style:#} ", "")?;
        }
        let text = if self.trims { line.line.trim() } else { line.line.strip_suffix('\n').unwrap_or(&line.line) };
        writeln!(out, "{}", self.marks.paint(text, self.palette.found()))
    }
}

/// Prints each series under its labels. Instant results take one line each, with the aligned value first.
pub(super) fn metric(out: &mut impl Write, palette: &Palette, zone: &TimeZone, result: &QueryResult) -> io::Result<()> {
    match result {
        QueryResult::Streams(_) => Err(io::Error::other("expected a metric result, but the server returned log lines")),
        QueryResult::Matrix(all) => {
            for (i, series) in all.iter().enumerate() {
                if i > 0 {
                    writeln!(out)?;
                }
                let style = palette.stream(&series.metric);
                writeln!(out, "{style}{}{style:#}", series.metric)?;
                points(out, palette, zone, &series.values)?;
            }
            Ok(())
        }
        QueryResult::Vector(samples) => {
            let rows: Vec<(&Labels, &str)> = samples.iter().map(|s| (&s.metric, &*s.value.1)).collect();
            let width = rows.iter().map(|(_, value)| value.len()).max().unwrap_or(0);
            for (labels, value) in rows {
                let style = palette.stream(labels);
                writeln!(out, "{value:>width$}  {style}{labels}{style:#}")?;
            }
            Ok(())
        }
        QueryResult::Scalar(point) => writeln!(out, "{}", point.1),
    }
}

fn points(out: &mut impl Write, palette: &Palette, zone: &TimeZone, points: &[Point]) -> io::Result<()> {
    let width = points.iter().map(|point| point.1.len()).max().unwrap_or(0);
    let faint = palette.faint();
    for point in points {
        writeln!(out, "  {faint}{}{faint:#}  {:>width$}", rfc3339_millis(point.nanos(), zone), point.1)?;
    }
    Ok(())
}
