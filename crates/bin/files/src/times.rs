//! The time of each record. A sample of the file decides its format and its position.
//!
//! `written` parses timestamps. `position` finds them in text, and `fields` in JSON, whose names may have a `column_zone`.
//! `calendar` makes instants of them.

mod calendar;
pub(crate) mod column_zone;
mod fields;
mod position;
mod written;

use std::borrow::Cow;

use jiff::{civil::Date, tz::TimeZone};
use skald_timestamps::FIELDS;

use crate::{
    assumption::Assumption,
    bodies,
    options::EntryOptions,
    traces::{is_trace_line, without_container},
};
use calendar::{Calendar, Cursor, DAY_NS};
use fields::Fields;
use position::{Found, Position, without_colours};
use written::{Form, Written};

/// With more lines than this for each timestamp, not counting stack traces, the lines are records of their own.
const LINES_PER_RECORD_MAX: usize = 200;

/// The same for one or two timestamps, which may be those of a banner and a footer.
const LINES_PER_FIRST_RECORD_MAX: usize = 30;

/// A timestamp after an unusual number of words counts if it follows the previous one within this time.
const NEXT_NS_MAX: i64 = DAY_NS / 24;

/// The rule for timestamps that look like a record's, but are not in the file's format or position. Several programs
/// may write to one file, but a message may also list dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Others {
    /// The sample goes on from such times.
    All,
    /// The sample returns from such times, so only those within a day of the previous record count.
    Near,
    /// Those count that are not a day before the previous record, nor in the future.
    InOrder,
}

/// The time of a line. It counts only if the line begins a record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LineTime {
    /// Nanoseconds since the epoch.
    pub(crate) nanos: i64,
    cursor: Cursor,
    form: Form,
    is_json: bool,
    has_zone: bool,
}

/// Reads the times of one file, in order.
#[derive(Clone, Debug)]
pub(crate) struct Times {
    /// The user's format, which replaces the usual ones.
    format: Option<String>,
    fields: Fields,
    has_own_field: bool,
    /// True if the user says which lines begin a record.
    has_firstline: bool,
    position: Option<Position>,
    /// Without a sample, the first timestamp that begins a line sets the position.
    has_sample: bool,
    others: Others,
    /// True if most records of the sample are of another program, which writes its time further within the line.
    is_shared: bool,
    calendar: Calendar,
    cursor: Cursor,
    /// The form of the first timestamp, and whether it is in JSON.
    first: Option<(Form, bool)>,
    assumptions: Vec<Assumption>,
    /// True if every record begins with a timestamp, so that the lines without one continue it.
    pub(crate) starts_records: bool,
    /// True if, in addition, the sample has no more lines of JSON than records of text, which may then quote them.
    pub(crate) is_mostly_text: bool,
    /// A timestamp of the sample, if its day and its month cannot be told apart.
    pub(crate) ambiguous: Option<String>,
}

impl Times {
    /// Prepares for input of which there is no sample. `modified` is the time of its last change.
    pub(crate) fn new(options: &EntryOptions, modified: i64) -> Self {
        Self {
            format: options.time_format.clone(),
            fields: options.time_field.as_deref().map_or_else(Fields::usual, |field| Fields::of([field])),
            has_own_field: options.time_field.is_some(),
            has_firstline: options.firstline.is_some(),
            position: None,
            has_sample: false,
            others: Others::InOrder,
            is_shared: false,
            calendar: Calendar::new(options.zone.clone().unwrap_or(TimeZone::UTC), modified, options.year),
            cursor: Cursor::default(),
            first: None,
            assumptions: Vec::new(),
            starts_records: false,
            is_mostly_text: false,
            ambiguous: None,
        }
    }

    /// Decides from the first records of a file. If their dates are incomplete, `later` is asked for some of those that
    /// follow. `named` is the date in the file's name.
    pub(crate) fn fit(mut self, first: &[String], later: impl FnOnce() -> Vec<String>, named: Option<Date>) -> Self {
        self.has_sample = true;
        let first: Vec<_> = first.iter().map(|record| without_colours(record)).collect();
        let (json, text): (Vec<&str>, Vec<&str>) =
            first.iter().map(|record| &**record).partition(|record| self.fields.values(record).is_some());
        if !self.has_own_field {
            self.fields = Fields::choose(&json, self.format.as_deref());
        }
        let lines = self.outside_traces(&text);
        self.position = Position::choose(&lines);
        let dated = lines.iter().flatten().filter(|found| self.is_in_position(found)).count();
        let leading = lines.iter().flatten().find(|found| self.is_in_position(found));
        self.starts_records = leading.is_some_and(|leading| {
            // A single sentence with a time is a banner.
            let is_banner = dated == 1 && !leading.is_clear() && !leading.is_labelled();
            !is_banner
                && lines.len()
                    <= if dated <= 2 { dated * LINES_PER_FIRST_RECORD_MAX } else { dated * LINES_PER_RECORD_MAX }
        });

        self.is_mostly_text = self.starts_records && self.has_mostly_text(&first);

        let is_json = json.len() > dated;
        let has_unusual_field = !self.has_own_field && !FIELDS.contains(&self.fields.first());
        if (has_unusual_field || self.fields.is_fallback()) && !is_json {
            // Among records of text, such JSON is the body of a request, and its times are not the record's.
            // The few records of JSON beside it have a usual field.
            self.fields = Fields::usual();
        }
        let is_in_order = self.fit_calendar(if is_json { &json } else { &text }, is_json, later, named);
        if self.fields.has_rivals && !is_in_order {
            self.assume(Assumption::Position(format!("field {}", self.fields.first())));
        } else if let Some(leading) = leading
            && self.position.as_ref().is_some_and(|position| position.is_assumed)
            && !is_in_order
        {
            self.assume(Assumption::Position(leading.written.text.to_owned()));
        }
        self.others = self.judge_others(&lines);
        self.is_shared = self.is_mostly_of_others(&lines);
        self
    }

    fn has_mostly_text(&self, sample: &[Cow<'_, str>]) -> bool {
        let (objects, text): (Vec<&str>, Vec<&str>) =
            sample.iter().map(|line| &**line).partition(|line| bodies::is_object(without_container(line)));
        self.outside_traces(&text).iter().flatten().filter(|found| self.is_in_position(found)).count() >= objects.len()
    }

    /// Returns the timestamp of each line that may begin a record.
    fn outside_traces<'a>(&self, lines: &[&'a str]) -> Vec<Option<Found<'a>>> {
        // Some loggers indent all of their lines, or pad the level before the time.
        let is_indented = lines.iter().find(|line| !line.is_empty()).is_some_and(|first| first.starts_with(' '));
        let judged = lines.iter().filter_map(|line| match is_trace_line(line) {
            false => Some(self.in_text(line, true)),
            true if line.starts_with(' ') && is_indented => Some(self.in_text(line, true)),
            true if line.starts_with(' ') && !line.starts_with("  ") => self.in_text(line, false).map(Some),
            true => None,
        });
        // A number that would lie in the future is an id.
        let is_id = |Found { written, .. }: &Found<'_>| {
            let time = || self.calendar.resolve(written, &mut Cursor::default());
            written.is_weak && written.form == Form::Unix && time().is_none_or(|time| self.calendar.is_future(time))
        };
        judged.map(|found| found.filter(|found| !is_id(found))).collect()
    }

    /// Returns whether the times are in order.
    fn fit_calendar(
        &mut self,
        first: &[&str],
        is_json: bool,
        later: impl FnOnce() -> Vec<String>,
        named: Option<Date>,
    ) -> bool {
        let form = first.iter().find_map(|record| Some(self.parse(&self.holder(record, is_json)?, is_json)?.form));
        self.first = form.map(|form| (form, is_json));
        let later =
            if form.is_some_and(|form| !form.has_year() || !form.orders().is_empty()) { later() } else { Vec::new() };
        let records = first.iter().copied().chain(later.iter().map(String::as_str));
        let holders: Vec<_> = records.filter_map(|record| self.holder(record, is_json)).collect();
        let sample: Vec<_> = holders.iter().filter_map(|holder| self.parse(holder, is_json)).collect();
        if !self.calendar.fit(&sample, named, &mut self.assumptions) {
            self.ambiguous =
                sample.iter().find(|written| !written.form.orders().is_empty()).map(|written| written.text.to_owned());
        }
        self.cursor = self.calendar.start;
        self.calendar.is_in_order(&sample)
    }

    /// Returns the part of `record` that has its time: the value of a field, or the line.
    fn holder<'a>(&self, record: &'a str, is_json: bool) -> Option<Cow<'a, str>> {
        match is_json {
            true => self.fields.values(record)?.find(|value| self.parse(value, true).is_some()),
            false => Some(without_colours(record)),
        }
    }

    fn parse<'a>(&self, holder: &'a str, is_json: bool) -> Option<Written<'a>> {
        if !is_json {
            let found = self.in_text(holder, !self.position.as_ref()?.begins_line());
            return found.filter(|found| self.is_in_position(found)).map(|found| found.written);
        }
        let may_lack_date = self.has_sample && self.first.is_none_or(|(form, _)| form == Form::NoDate);
        fields::parse(holder, self.format.as_deref()).filter(|written| written.form != Form::NoDate || may_lack_date)
    }

    fn judge_others(&self, lines: &[Option<Found<'_>>]) -> Others {
        let (mut cursor, mut is_away) = (self.cursor, false);
        let (mut departures, mut returns) = (0, 0);
        for found in lines.iter().flatten() {
            let mut next = cursor;
            let Some(time) = self.calendar.resolve(&found.written, &mut next) else { continue };
            let is_near = cursor.last.is_none_or(|last| last.abs_diff(time) <= DAY_NS.unsigned_abs());
            if self.is_in_position(found) {
                returns += usize::from(is_away && is_near);
                (cursor, is_away) = (next, false);
            } else if found.is_clear() && !is_near && !is_away {
                (departures, is_away) = (departures + 1, true);
            }
        }
        match departures {
            0 => Others::InOrder,
            _ if returns * 2 >= departures => Others::Near,
            _ => Others::All,
        }
    }

    fn is_mostly_of_others(&self, lines: &[Option<Found<'_>>]) -> bool {
        let Some(position) = &self.position else { return false };
        let (mut cursor, mut usual, mut others) = (self.cursor, 0, 0);
        for found in lines.iter().flatten() {
            if position.is_usual(found) {
                usual += 1;
            } else if position.is_further(found) && found.follows_name() {
                others += usize::from(self.is_next(found, cursor));
            } else {
                continue;
            }
            self.calendar.resolve(&found.written, &mut cursor);
        }
        others > usual
    }

    /// Returns the time of the next line, if that may begin a record.
    pub(crate) fn find(&mut self, record: &str) -> Option<LineTime> {
        if let Some(mut values) = self.fields.values(record) {
            return values.find_map(|value| self.resolve(&self.parse(&value, true)?, true));
        }
        let line = without_colours(record);
        let found = self.in_line(&line)?;
        if !self.has_sample && self.position.is_none() && !found.written.is_weak {
            self.position = (found.is_clear() && found.begins_line()).then(|| Position::of(&found));
        } else if self.is_quoted(&found) || !self.begins_record(&found) {
            return None;
        }
        self.resolve(&found.written, false)
    }

    /// Returns whether `record`, in which [`Self::find`] has found no time, looks as if it had one of its own.
    pub(crate) fn may_have_time(&self, record: &str) -> bool {
        if self.fields.values(record).is_some() {
            let is_among_json = self.first.is_some_and(|(_, is_json)| is_json);
            return is_among_json && has_any_time(record);
        }
        let line = without_colours(record);
        let Some(found) = self.in_line(&line) else { return false };
        if found.is_early_clock() {
            return true;
        }
        if self.is_quoted(&found) {
            return (found.is_in_head() || found.precedes_level()) && self.may_be_of_another_program(&found);
        }
        found.is_in_head() || self.is_in_position(&found)
    }

    /// Returns whether `line` has a time that the next record might have, in whatever position.
    pub(crate) fn has_next_time(&self, line: &str) -> bool {
        self.in_line(&without_colours(line)).is_some_and(|found| self.may_be_of_another_program(&found))
    }

    /// Returns whether `time` is later than that of the last record, and near enough for the next one.
    pub(crate) fn follows_soon(&self, time: LineTime) -> bool {
        self.cursor.last.is_some_and(|last| (1..NEXT_NS_MAX).contains(&time.nanos.saturating_sub(last)))
    }

    fn may_be_of_another_program(&self, found: &Found<'_>) -> bool {
        found.follows_name() && self.is_next(found, self.cursor)
    }

    fn in_line<'a>(&self, line: &'a str) -> Option<Found<'a>> {
        self.in_text(line, self.position.as_ref().is_some_and(|position| !position.begins_line()))
    }

    fn in_text<'a>(&self, line: &'a str, looks_far: bool) -> Option<Found<'a>> {
        match self.has_own_field {
            true => Some(Found::named(line, fields::in_logfmt(line, self.fields.first(), self.format.as_deref())?)),
            false => position::find(line, self.format.as_deref(), self.position.as_ref(), looks_far),
        }
    }

    fn is_in_position(&self, found: &Found<'_>) -> bool {
        self.has_own_field || self.position.as_ref().is_some_and(|position| position.matches(found))
    }

    /// A message may quote any time, even the present one, as in a database's row. So where records begin with their time,
    /// one further within a line is no record's, however well it fits.
    fn is_quoted(&self, found: &Found<'_>) -> bool {
        let Some(position) = self.position.as_ref().filter(|position| position.leads) else { return false };
        // Nothing shows in advance whether other programs write to a pipe.
        let applies = if self.has_sample { self.starts_records && !self.is_shared } else { !found.is_in_head() };
        applies && !self.has_own_field && !self.has_firstline && position.is_further(found)
    }

    /// Returns whether `found` comes soon after the timestamp before `cursor`.
    fn is_next(&self, found: &Found<'_>, mut cursor: Cursor) -> bool {
        let Some(last) = cursor.last else { return false };
        let time = self.calendar.resolve(&found.written, &mut cursor);
        time.is_some_and(|time| (0..NEXT_NS_MAX).contains(&time.saturating_sub(last)))
    }

    /// The less a timestamp is like those of the sample, the better its time has to fit.
    fn begins_record(&self, found: &Found<'_>) -> bool {
        if self.has_own_field || self.position.as_ref().is_some_and(|position| position.is_usual(found)) {
            return true;
        }
        if self.has_firstline && found.is_in_head() {
            return true;
        }
        if !found.is_clear() && !self.is_in_position(found) {
            let is_like = self.position.as_ref().is_some_and(|position| position.is_like(found));
            return is_like && self.is_next(found, self.cursor);
        }
        let Some(time) = self.calendar.resolve(&found.written, &mut { self.cursor }) else { return false };
        let Some(last) = self.cursor.last else {
            // A banner may name the date of a build.
            return found.begins_line() || self.first.is_some() && (found.is_in_head() || self.is_in_position(found));
        };
        // An assumed year says nothing about the distance.
        let has_years = found.written.form.has_year() && self.first.is_some_and(|(form, _)| form.has_year());
        match self.others {
            Others::All => true,
            _ if last.abs_diff(time) <= DAY_NS.unsigned_abs() => true,
            _ if found.is_in_head() && !(self.has_sample && has_years) => true,
            Others::Near => false,
            Others::InOrder => time > last && !self.calendar.is_future(time),
        }
    }

    fn resolve(&self, written: &Written<'_>, is_json: bool) -> Option<LineTime> {
        let mut cursor = self.cursor;
        let nanos = self.calendar.resolve(written, &mut cursor)?;
        Some(LineTime { nanos, cursor, form: written.form, is_json, has_zone: written.time.has_zone() })
    }

    /// Goes on from `time`, whose line has begun a record.
    pub(crate) fn accept(&mut self, time: LineTime) {
        self.cursor = time.cursor;
        if self.first.is_none() && !time.form.has_year() {
            self.assumptions.extend(self.calendar.assumed_year(time.nanos).map(Assumption::Year));
        }
        self.first.get_or_insert((time.form, time.is_json));
        if !time.has_zone {
            self.assume(Assumption::Zone);
        }
    }

    pub(crate) fn assume(&mut self, assumption: Assumption) {
        if !self.assumptions.contains(&assumption) {
            self.assumptions.push(assumption);
        }
    }

    pub(crate) fn assumptions(&self) -> &[Assumption] {
        &self.assumptions
    }

    /// Describes the format of the timestamps, if there are any.
    pub(crate) fn format(&self) -> Option<String> {
        let (form, is_json) = self.first?;
        let format = self.format.as_deref().unwrap_or(form.name(self.cursor.order));
        Some(if is_json && self.has_sample {
            format!("{format} in {}", self.fields.first())
        } else {
            format.to_owned()
        })
    }
}

/// Returns whether `line` has a timestamp, in whatever field or position.
pub(crate) fn has_any_time(line: &str) -> bool {
    position::find(line, None, None, true).is_some_and(|found| !found.written.is_weak)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_lines() {
        // (format, field, line, milliseconds after 2023-11-14T22:13:20Z)
        for (format, field, line, expect) in [
            (None, None, "2023-11-14T22:13:20.5Z up", Some(500)),
            (None, None, "\x1b[32m2023-11-14 23:13:20 up", Some(0)),
            (None, None, "INFO [2023-11-14 23:13:20,123] up", Some(123)),
            (None, None, "ts=2023-11-15T03:43:20+05:30", Some(0)),
            (None, None, "2023-11-14 22:13:20 UTC [7] LOG", Some(0)),
            (None, None, "2023-11-15 00:13:20+02 up", Some(0)),
            (None, None, "2023/11/14 23:13:20 - up", Some(0)),
            (None, None, "::1 - - [14/Nov/2023:17:13:20 -0500] GET", Some(0)),
            (None, None, "[Tue Nov 14 23:13:20.250000 2023] [core]", Some(250)),
            (None, None, "Nov 14 23:13:20 host app: up", Some(0)),
            (None, None, r#"{"due":"2030-01-01T00:00:00Z","time":1700000000007}"#, Some(7)),
            (None, Some("a.t"), r#"{"a":{"t":"2023-11-14 23:13:20"}}"#, Some(0)),
            (None, Some("t"), "at=2030-01-01T00:00:00Z t=1700000001 up", Some(1000)),
            (Some("%d.%m.%Y %H:%M:%S"), None, "ü 14.11.2023 23:13:20,5 up", Some(500)),
            (None, None, "1:M 14 Nov 2023 23:13:20.123 * Ready", Some(123)),
            (None, None, "2023-11-14 17:13:20 EST up", Some(0)),
            (None, None, "level=info ts=1700000000.25 msg=up", Some(250)),
            (None, None, r#"{"__REALTIME_TIMESTAMP":"1700000000007000","MESSAGE":"up"}"#, Some(7)),
            (Some("%m/%d %H:%M:%S"), None, "11/14 17:13:20 EST up", Some(0)),
            (Some("%d.%m.%Y"), None, "15.11.2023 up", Some(2_800_000)),
            (None, None, "01/02/2023 23:13:20 up", None),
            (None, None, "01/02/23 23:13:20 up", None),
            (None, None, "\tat main", None),
        ] {
            let options = EntryOptions {
                time_format: format.map(str::to_owned),
                time_field: field.map(str::to_owned),
                zone: Some(TimeZone::fixed(jiff::tz::offset(1))),
                ..EntryOptions::default()
            };
            let mut times = Times::new(&options, 1_704_412_800_000_000_000);
            assert_eq!(times.find(line).map(|time| time.nanos / 1_000_000 - 1_700_000_000_000), expect, "{line}");
        }
    }
}
