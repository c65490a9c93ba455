//! Printing of query results, with one child module per output mode.
//!
//! A [`Printer`] works with any writer and any source of lines. It never writes to stderr: it returns the common labels
//! for the caller to report.

mod default;
mod jsonl;
mod logcli;
mod raw;

use std::io::{self, BufWriter, IsTerminal, Stdout, Write};

use jiff::tz::TimeZone;
use skald_model::Labels;

use crate::{
    cli::OutputArgs,
    error,
    marks::Marks,
    paging::Line,
    palette::Palette,
    response::{Point, QueryResult},
    session::Session,
    terminal::{self, Escaping},
    values::{Mode, TimestampFormat},
};

/// Selection and padding of printed labels.
#[derive(Clone, Debug, Default)]
pub(crate) struct LabelView {
    /// Print no labels.
    pub(crate) hidden: bool,
    /// Print only these labels, unless the list is empty.
    pub(crate) include: Vec<String>,
    /// Labels to omit.
    pub(crate) exclude: Vec<String>,
    /// Also print the labels common to all lines.
    pub(crate) common: bool,
    /// Minimum width of the labels, in characters.
    pub(crate) length_min: usize,
}

impl LabelView {
    /// The labels to print, without those in `common`.
    fn select(&self, labels: &Labels, common: &Labels) -> Labels {
        let shown = |name: &str, value: &str| {
            (self.include.is_empty() || self.include.iter().any(|i| i == name))
                && !self.exclude.iter().any(|e| e == name)
                && common.get(name) != Some(value)
        };
        Labels::from_pairs(labels.iter().filter(|&(name, value)| shown(name, value)))
    }
}

/// Prints results to `out`.
pub(crate) struct Printer<W: Write> {
    mode: Mode,
    /// Selects the output formats of `logcli`.
    is_logcli: bool,
    palette: Palette,
    marks: Marks,
    /// Leaves out a column that has only `{}`. Scripts may count on it, so this is for terminals.
    drops_empty_labels: bool,
    zone: TimeZone,
    time_format: Option<TimestampFormat>,
    view: LabelView,
    common: Labels,
    /// Widest labels so far, which keeps successive lines aligned.
    labels_width: usize,
    out: W,
}

impl Printer<BufWriter<Escaping<Stdout>>> {
    /// A printer to stdout, configured by the options.
    pub(crate) fn to_stdout(session: &Session, args: &OutputArgs) -> Self {
        let out = BufWriter::new(terminal::stdout().unless(session.mode == Mode::Raw));
        Self {
            drops_empty_labels: !session.is_logcli && io::stdout().is_terminal(),
            ..Self::with_options(session, args, out)
        }
    }
}

impl<W: Write> Printer<W> {
    /// A printer to `out`, configured by the options.
    pub(crate) fn with_options(session: &Session, args: &OutputArgs, out: W) -> Self {
        let view = LabelView {
            hidden: args.no_labels,
            common: args.include_common_labels,
            include: args.include_labels.clone(),
            exclude: args.exclude_labels.clone(),
            length_min: args.labels_length,
        };
        let plain = Self::new(session.mode, session.palette, session.zone.clone(), view, out);
        Self { time_format: session.time_format, is_logcli: session.is_logcli, marks: session.marks.clone(), ..plain }
    }

    /// A printer with the default timestamp format.
    pub(crate) fn new(mode: Mode, palette: Palette, zone: TimeZone, view: LabelView, out: W) -> Self {
        Self {
            mode,
            is_logcli: false,
            palette,
            marks: Marks::default(),
            drops_empty_labels: false,
            zone,
            time_format: None,
            view,
            common: Labels::empty(),
            labels_width: 0,
            out,
        }
    }

    /// Returns the writer.
    pub(crate) fn into_inner(self) -> W {
        self.out
    }

    /// Prints a page of lines without their common labels. Returns those labels if they differ from the previous
    /// page's.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn page(&mut self, lines: &[Line]) -> io::Result<Option<Labels>> {
        let mut changed = None;
        let omits_common = self.mode == Mode::Default || (self.mode == Mode::Jsonl && self.is_logcli);
        if omits_common && !self.view.hidden && !self.view.common && !lines.is_empty() {
            let mut common = common(lines);
            if self.is_logcli {
                // It prints a label that `--include-label` names, even if all lines have it.
                common =
                    Labels::from_pairs(common.iter().filter(|(name, _)| !self.view.include.iter().any(|i| i == name)));
            }
            if common != self.common {
                changed = Some(self.view.select(&common, &Labels::empty()));
                self.common = common;
            }
        }
        self.lines(lines).map_err(error::mark_closed_output)?;
        Ok(changed.filter(|labels| !labels.is_empty()))
    }

    /// Prints lines as they arrive, each with all its labels.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn live_lines(&mut self, lines: &[Line]) -> io::Result<()> {
        self.lines(lines).map_err(error::mark_closed_output)
    }

    /// Prints series.
    ///
    /// # Errors
    /// If writing fails, or for [`QueryResult::Streams`], whose lines must be sorted first.
    pub(crate) fn metric(&mut self, result: &QueryResult) -> io::Result<()> {
        match self.mode {
            _ if self.is_logcli => logcli::metric(&mut self.out, result),
            Mode::Default => default::metric(&mut self.out, &self.palette, &self.zone, result),
            Mode::Raw => raw::metric(&mut self.out, result),
            Mode::Jsonl => jsonl::metric(&mut self.out, result),
        }
        .and_then(|()| self.out.flush())
        .map_err(error::mark_closed_output)
    }

    fn lines(&mut self, lines: &[Line]) -> io::Result<()> {
        match self.mode {
            Mode::Default => {
                let mut labels: Vec<String> = match self.view.hidden {
                    true => Vec::new(),
                    false => lines.iter().map(|l| self.view.select(&l.labels, &self.common).to_string()).collect(),
                };
                if self.drops_empty_labels && labels.iter().all(|text| text == "{}") {
                    labels.clear();
                }
                let longest =
                    labels.iter().map(|text| unicode_width::UnicodeWidthStr::width(text.as_str())).max().unwrap_or(0);
                let earlier = if self.is_logcli { 0 } else { self.labels_width };
                self.labels_width = earlier.max(longest).max(self.view.length_min);
                let columns = default::Columns {
                    width: self.labels_width,
                    palette: &self.palette,
                    marks: &self.marks,
                    zone: &self.zone,
                    time_format: self.time_format,
                    trims: self.is_logcli,
                };
                for (i, line) in lines.iter().enumerate() {
                    columns.line(&mut self.out, line, labels.get(i).map(String::as_str))?;
                }
            }
            Mode::Raw => lines.iter().try_for_each(|line| raw::line(&mut self.out, line))?,
            Mode::Jsonl => lines.iter().try_for_each(|line| {
                let labels = (!self.view.hidden).then(|| self.view.select(&line.labels, &self.common));
                match self.is_logcli {
                    true => jsonl::line(&mut logcli::HtmlSafe(&mut self.out), &self.zone, line, labels.as_ref()),
                    false => jsonl::line(&mut self.out, &self.zone, line, labels.as_ref()),
                }
            })?,
        }
        self.out.flush()
    }
}

/// Labels that have the same value in all lines.
fn common(lines: &[Line]) -> Labels {
    let Some(first) = lines.first() else { return Labels::empty() };
    let everywhere =
        |name: &str, value: &str| lines.iter().all(|l| l.labels == first.labels || l.labels.get(name) == Some(value));
    Labels::from_pairs(first.labels.iter().filter(|&(name, value)| everywhere(name, value)))
}

/// A series in the API's JSON format, for the `raw` and `jsonl` modes.
fn series_json(labels: &Labels, values: &[Point], at_instant: bool) -> serde_json::Value {
    let metric: serde_json::Map<_, _> = labels.iter().map(|(n, v)| (n.to_owned(), v.into())).collect();
    let (name, points) = match (at_instant, values) {
        (true, [point]) => ("value", point_json(point)),
        _ => ("values", values.iter().map(point_json).collect()),
    };
    serde_json::json!({ "metric": metric, name: points })
}

fn point_json(point: &Point) -> serde_json::Value {
    let seconds = point.0;
    // Whole seconds are printed without a fraction, as the server does.
    let time = if seconds.fract() == 0.0 { serde_json::json!(seconds as i64) } else { serde_json::json!(seconds) };
    serde_json::json!([time, point.1])
}

#[cfg(test)]
mod tests;
