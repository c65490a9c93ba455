//! Supplies what timestamps leave out: the order of a date's numbers, the year, the day, and which of two equal hours is
//! meant. A sample fixes the start, and the rest follows from line to line.

use jiff::{
    SignedDuration, Span,
    civil::{Date, DateTime},
    tz::TimeZone,
};
use skald_model::Timestamp;
use skald_timestamps::Time;

use super::written::{Form, Order, Written};
use crate::assumption::Assumption;

const MINUTE_NS: i64 = 60_000_000_000;
pub(super) const DAY_NS: i64 = 24 * 60 * MINUTE_NS;

/// Lines may be this far out of order without a change of the clocks.
const DISORDER_NS_MAX: i64 = 2 * MINUTE_NS;

/// A file begins at most this far from the date in its name.
const FROM_NAME_DAYS_MAX: i64 = 32;

/// The state after the timestamps so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cursor {
    pub(super) last: Option<i64>,
    pub(super) order: Option<Order>,
    years: Wraps,
    days: Wraps,
}

/// Counts how often a cyclic value has started over.
#[derive(Clone, Copy, Debug, Default)]
struct Wraps {
    previous: Option<i32>,
    count: i16,
}

impl Wraps {
    /// A late line from before a wrap takes that wrap back.
    fn advance(&mut self, value: i32, forward_min: i32, back_min: i32) -> i16 {
        match self.previous.replace(value).map_or(0, |previous| value - previous) {
            step if step <= -forward_min => self.count = self.count.saturating_add(1),
            step if step >= back_min && self.count > 0 => self.count -= 1,
            _ => {}
        }
        self.count
    }
}

#[derive(Clone, Debug)]
pub(super) struct Calendar {
    zone: TimeZone,
    /// The file's last change. Its times may be a day later, because of their zone or their clock.
    modified: i64,
    /// Dates without a year lie in the twelve months up to this time, less `years_back` and plus their wraps.
    year_end: DateTime,
    years_back: i16,
    /// The year of the first date without one, if the user or the file's name gives it.
    first_year: Option<i16>,
    first_day: Date,
    has_half_days: bool,
    has_zones: bool,
    is_descending: bool,
    pub(super) start: Cursor,
}

impl Calendar {
    pub(super) fn new(zone: TimeZone, modified: i64, first_year: Option<i16>) -> Self {
        Self {
            year_end: local(&zone, modified.saturating_add(DAY_NS)),
            first_day: local(&zone, modified).date(),
            zone,
            modified,
            years_back: 0,
            first_year,
            has_half_days: true,
            has_zones: true,
            is_descending: false,
            start: Cursor::default(),
        }
    }

    pub(super) fn is_future(&self, time: i64) -> bool {
        time > self.modified.saturating_add(DAY_NS)
    }

    /// Returns the year of `time`, unless the user has given it.
    pub(super) fn assumed_year(&self, time: i64) -> Option<i16> {
        self.first_year.is_none().then(|| local(&self.zone, time).year())
    }

    /// Returns the instant of the timestamp that follows `cursor`, and advances that.
    pub(super) fn resolve(&self, written: &Written<'_>, cursor: &mut Cursor) -> Option<i64> {
        let mut time = ordered(written, cursor)?;
        if let Some(is_afternoon) = written.is_afternoon
            && self.has_half_days
            && time.clock.hour() <= 12
        {
            time.clock = time.clock.with().hour(time.clock.hour() % 12 + 12 * i8::from(is_afternoon)).build().ok()?;
        }
        if written.has_weak_zone && !self.has_zones {
            time.offset = None;
        }
        if written.form == Form::NoDate {
            let days = cursor.days.advance(time.clock.hour().into(), 3, 23);
            let date = self.first_day.checked_add(Span::new().days(days)).ok()?;
            (time.year, time.month, time.day) = (Some(date.year()), date.month(), date.day());
        } else if time.year.is_none() {
            time.year = Some(self.year(&time, &mut cursor.years));
        }
        let first = time.resolve_past(&self.zone, Timestamp(self.modified))?.as_nanos();
        // It differs only in the hour that comes twice when daylight saving time ends.
        let second = || time.resolve(&self.zone, Timestamp(first.saturating_add(DAY_NS))).map(Timestamp::as_nanos);
        let instant = match cursor.last {
            Some(last) if self.is_descending => {
                second().filter(|second| second.saturating_sub(last) <= DISORDER_NS_MAX)
            }
            Some(last) if last.saturating_sub(first) > DISORDER_NS_MAX => second(),
            _ => None,
        };
        cursor.last = instant.or(Some(first));
        cursor.last
    }

    fn year(&self, time: &Time<'_>, wraps: &mut Wraps) -> i16 {
        if let Some(first) = self.first_year {
            let (month, direction) = (i32::from(time.month), if self.is_descending { -1 } else { 1 });
            return first.saturating_add(direction * wraps.advance(i32::from(direction) * month, 6, 10));
        }
        let end = self.year_end;
        let year = end.year() - i16::from((time.month, time.day, time.clock) > (end.month(), end.day(), end.time()));
        let wraps = wraps.advance(i32::from(year) * 12 + i32::from(time.month), 7, 7);
        year - (self.years_back - wraps).max(0)
    }

    /// Fits the calendar to the timestamps of a sample. `named` is the date in the file's name. Returns false if nothing
    /// speaks for the chosen order of day and month.
    pub(super) fn fit(&mut self, sample: &[Written<'_>], named: Option<Date>, assumed: &mut Vec<Assumption>) -> bool {
        let marked = sample.iter().filter(|written| written.is_afternoon.is_some()).count();
        self.has_half_days = marked * 2 > sample.len();
        self.has_zones = sample.iter().filter(|written| written.time.has_zone()).count() * 2 >= sample.len();
        let is_settled = self.fit_order(sample, named, assumed);
        self.is_descending = self.steps(sample).iter().sum::<i64>() < -1;
        match sample.first().map(|first| first.form) {
            Some(Form::NoDate) => {
                self.fit_day(sample, named);
                if named != Some(self.first_day) {
                    assumed.push(Assumption::Date(self.first_day));
                }
            }
            Some(form) if !form.has_year() && self.first_year.is_none() => {
                assumed.extend(self.fit_year(sample, named).map(Assumption::Year));
            }
            _ => {}
        }
        is_settled
    }

    /// Returns whether three in four steps of the sample go in one direction, as the times of records do.
    pub(super) fn is_in_order(&self, sample: &[Written<'_>]) -> bool {
        let steps = self.steps(sample);
        steps.len() > 1 && steps.iter().sum::<i64>().unsigned_abs() * 2 >= steps.len() as u64
    }

    /// Returns 1 for each step forward in time, and -1 for each step back.
    fn steps(&self, sample: &[Written<'_>]) -> Vec<i64> {
        let times = self.run(sample).0;
        times.windows(2).map(|pair| pair[1].saturating_sub(pair[0]).signum()).filter(|step| *step != 0).collect()
    }

    fn run(&self, sample: &[Written<'_>]) -> (Vec<i64>, Cursor) {
        let mut cursor = self.start;
        (sample.iter().filter_map(|written| self.resolve(written, &mut cursor)).collect(), cursor)
    }

    fn fit_order(&mut self, sample: &[Written<'_>], named: Option<Date>, assumed: &mut Vec<Assumption>) -> bool {
        let Some(form) = sample.iter().map(|written| written.form).find(|form| !form.orders().is_empty()) else {
            return true;
        };
        let read = |order: &Order| {
            self.start.order = Some(*order);
            (*order, self.run(sample).0)
        };
        let mut readings: Vec<_> = form.orders().iter().map(read).collect();
        readings.dedup_by(|a, b| a.1 == b.1);
        keep_least(&mut readings, |times| sample.len() - times.len());
        let is_proven = readings.len() == 1;

        keep_least(&mut readings, |times| times.iter().any(|time| self.is_future(*time)));
        let days = [named, Some(self.first_day)];
        keep_least(&mut readings, |times| {
            !times.iter().any(|time| days.contains(&Some(local(&self.zone, *time).date())))
        });
        // In a wrong order, the next day is a month or a year away.
        let weeks = |pair: &[i64]| pair[0].abs_diff(pair[1]) / (7 * DAY_NS).unsigned_abs();
        keep_least(&mut readings, |times| times.windows(2).map(weeks).sum::<u64>());
        if form == Form::ShortNumbers {
            keep_least(&mut readings, |times| times.first().map(|time| -local(&self.zone, *time).year()));
        }
        self.start.order = readings.first().map(|(order, _)| *order);
        if !is_proven {
            assumed.push(Assumption::Order(form.name(self.start.order)));
        }
        // Without a year, the month nearly always comes first.
        readings.len() == 1 || form == Form::TwoNumbers
    }

    /// Chooses the latest year in which the sample ends before the file's last change, and begins by the date in its name.
    /// Returns the year, unless the name gives it.
    fn fit_year(&mut self, sample: &[Written<'_>], named: Option<Date>) -> Option<i16> {
        self.years_back = if self.is_descending { 0 } else { self.run(sample).1.years.count };
        let first = ordered(sample.first()?, &mut { self.start })?;
        let by_change = self.year(&first, &mut Wraps::default());
        let by_name = named.map(|date| date.saturating_add(Span::new().days(FROM_NAME_DAYS_MAX)));
        let by_name = by_name.map(|end| end.year() - i16::from((first.month, first.day) > (end.month(), end.day())));
        let latest = by_name.map_or(by_change, |year| year.min(by_change));
        // The 29th of February needs a leap year.
        for year in (latest - 3..=latest).rev().chain([latest]) {
            self.first_year = Some(year).filter(|year| *year != by_change);
            if self.run(sample).0.len() == sample.len() {
                break;
            }
        }
        let year = self.first_year.unwrap_or(by_change);
        (by_name != Some(year)).then_some(year)
    }

    /// Chooses the date in the name, or the latest day on which the sample ends before the file's last change.
    fn fit_day(&mut self, sample: &[Written<'_>], named: Option<Date>) {
        let ahead = self.run(sample).1.last.map_or(0, |last| last.saturating_sub(self.modified) - DISORDER_NS_MAX);
        let days = ahead.div_euclid(DAY_NS) + 1;
        let by_change = self.first_day.saturating_sub(SignedDuration::from_hours(24 * days));
        // logrotate names a file after the day of its rotation. A last change at the time of the last line shows that.
        let ends_at_change = DAY_NS - ahead.rem_euclid(DAY_NS) <= 2 * DISORDER_NS_MAX;
        let rotation_days = by_change..=by_change.saturating_add(Span::new().days(FROM_NAME_DAYS_MAX));
        self.first_day = named.filter(|named| !(ends_at_change && rotation_days.contains(named))).unwrap_or(by_change);
    }
}

/// Reads the date in the cursor's order. Without one, the first date that has only one reading sets it.
fn ordered<'a>(written: &Written<'a>, cursor: &mut Cursor) -> Option<Time<'a>> {
    let orders = written.form.orders();
    if orders.is_empty() {
        return Some(written.time);
    }
    if let Some(order) = cursor.order.filter(|order| orders.contains(order)) {
        return written.in_order(order);
    }
    let mut readings = orders.iter().filter_map(|order| Some((*order, written.in_order(*order)?)));
    let (order, time) = readings.next()?;
    if readings.next().is_some() {
        return None;
    }
    cursor.order.get_or_insert(order);
    Some(time)
}

fn keep_least<K: Ord>(readings: &mut Vec<(Order, Vec<i64>)>, key: impl Fn(&[i64]) -> K) {
    let least = readings.iter().map(|(_, times)| key(times)).min();
    readings.retain(|(_, times)| Some(key(times)) == least);
}

fn local(zone: &TimeZone, nanos: i64) -> DateTime {
    zone.to_datetime(jiff::Timestamp::from_nanosecond(nanos.into()).expect("64 bits of nanoseconds are in range"))
}
