//! A timestamp as it is written. To the formats that servers accept, this adds those that only the rest of a file makes
//! safe to read: dates in any order, in other languages or without a year, times of day, and bare numbers.

use jiff::{civil, fmt::strtime::BrokenDownTime};
use skald_timestamps::{
    Time, exact, formats,
    scan::{number, optional},
    zone,
};

/// Names and abbreviations in English, German, French, Spanish, Portuguese, Italian, Dutch and Russian.
const MONTHS: [&[&str]; 12] = [
    &["jan", "january", "januar", "janv", "ene", "gen", "янв"],
    &["feb", "february", "februar", "févr", "fev", "фев"],
    &["mar", "march", "mär", "märz", "mrz", "mars", "mrt", "мар"],
    &["apr", "april", "avr", "avril", "abr", "апр"],
    &["may", "mai", "mag", "mei", "мая", "май"],
    &["jun", "june", "juni", "juin", "giu", "июн"],
    &["jul", "july", "juli", "juil", "lug", "июл"],
    &["aug", "august", "août", "ago", "авг"],
    &["sep", "september", "sept", "set", "сен"],
    &["oct", "october", "okt", "oktober", "out", "ott", "окт"],
    &["nov", "november", "ноя"],
    &["dec", "december", "dez", "dezember", "déc", "dic", "дек"],
];

/// The marks of the morning, and those of the afternoon.
const HALF_DAYS: [[&str; 11]; 2] = [
    ["AM", "am", "a.m.", "a. m.", "a.\u{a0}m.", "A. M.", "A.\u{a0}M.", "FM", "오전", "午前", "上午"],
    ["PM", "pm", "p.m.", "p. m.", "p.\u{a0}m.", "P. M.", "P.\u{a0}M.", "EM", "오후", "午後", "下午"],
];

/// The label of 1970 in TAI64, as daemontools and runit write it.
const TAI64_EPOCH: i64 = (1 << 62) + 10;

/// The kind of a timestamp's date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    YearFirst,
    /// With the name of the month, or as `31.01.2026`.
    YearLast,
    NoYear,
    /// `01/02/2026`
    Numbers,
    /// `01/02/26`
    ShortNumbers,
    /// `01-02`
    TwoNumbers,
    NoDate,
    Unix,
}

impl Form {
    pub(super) fn has_year(self) -> bool {
        !matches!(self, Self::NoYear | Self::TwoNumbers | Self::NoDate)
    }

    /// The orders in which its numbers may be read, the most common first.
    pub(super) fn orders(self) -> &'static [Order] {
        match self {
            Self::Numbers | Self::TwoNumbers => &[Order::Month, Order::Day],
            Self::ShortNumbers => &[Order::Year, Order::Month, Order::Day],
            _ => &[],
        }
    }

    pub(super) fn name(self, order: Option<Order>) -> &'static str {
        match (self, order) {
            (Self::YearFirst, _) => "year-month-day",
            (Self::YearLast, _) => "date, year last",
            (Self::NoYear, _) => "date, no year",
            (Self::NoDate, _) => "time of day",
            (Self::Unix, _) => "Unix time",
            (Self::TwoNumbers, Some(Order::Day)) => "day/month",
            (Self::TwoNumbers, _) => "month/day",
            (_, Some(Order::Year)) => "year/month/day",
            (_, Some(Order::Day)) => "day/month/year",
            _ => "month/day/year",
        }
    }
}

/// The meaning of the first number of a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Year,
    Month,
    Day,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Written<'a> {
    pub(super) form: Form,
    pub(super) time: Time<'a>,
    /// The date, if its order is open.
    numbers: [i16; 3],
    /// A half of the day that is not applied to `time`, since a message may begin with the same word.
    pub(super) is_afternoon: Option<bool>,
    /// True if other things look the same, such as an id or a duration.
    pub(super) is_weak: bool,
    /// True if it ends with a `Z` that may also be the first word of the message, as in `Z axis is homed`.
    pub(super) has_weak_zone: bool,
    pub(super) text: &'a str,
}

impl<'a> Written<'a> {
    fn new(form: Form, time: Time<'a>) -> Self {
        Self { form, time, numbers: [0; 3], is_afternoon: None, is_weak: false, has_weak_zone: false, text: "" }
    }

    pub(super) fn of_instant(form: Form, nanos: i64) -> Option<Self> {
        Some(Self::new(form, Time::from_unix_nanos(nanos)?))
    }

    /// Parses the timestamp at the start of `text`.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        Self::standard(text)
            .or_else(|| klog(text))
            .or_else(|| by_parts(text))
            .or_else(|| unix(text))
            .or_else(|| clock_first(text))
    }

    /// Parses only the formats that servers accept.
    pub(super) fn standard(text: &'a str) -> Option<Self> {
        let (time, rest) = formats::with_zone(text.as_bytes()).filter(|(time, _)| is_valid(time))?;
        let form = match time.year {
            None => Form::NoYear,
            Some(_) if formats::year(text.as_bytes()).is_some() => Form::YearFirst,
            Some(_) => Form::YearLast,
        };
        if let Some((time, after)) = with_millis_and_zone(time, rest) {
            return Some(Self::new(form, time).ending(text, remainder(text, after)?));
        }
        let (written, rest) = (Self::new(form, time), remainder(text, rest)?);
        match half_day(rest) {
            Some(_) if form.has_year() => written.with_suffixes(text, rest),
            _ => Some(written.ending(text, rest)),
        }
    }

    /// Parses the start of `text` in a strptime format. A fraction and a zone may follow what that describes.
    pub(super) fn in_format(format: &str, text: &'a str) -> Option<Self> {
        let (parsed, len) = BrokenDownTime::parse_prefix(format, text).ok()?;
        let (nanos, rest) = optional(text.as_bytes().get(len..)?, formats::fraction);
        let (nanos, rest) = (i64::from(nanos.unwrap_or(0)), remainder(text, rest)?);
        if let Ok(instant) = parsed.to_timestamp() {
            let nanos = i64::try_from(instant.as_nanosecond()).ok()?.checked_add(nanos)?;
            return Some(Self::of_instant(Form::YearFirst, nanos)?.ending(text, rest));
        }
        let (form, year, month, day) = match (parsed.to_date(), parsed.year(), parsed.month(), parsed.day()) {
            (Ok(date), ..) => (Form::YearFirst, Some(date.year()), date.month(), date.day()),
            (_, None, Some(month), Some(day)) => (Form::NoYear, None, month, day),
            (_, None, None, None) if parsed.hour().is_some() => (Form::NoDate, None, 1, 1),
            _ => return None,
        };
        let clock = parsed.to_time().ok()?.saturating_add(jiff::SignedDuration::from_nanos(nanos));
        let time = Time { year, month, day, clock, offset: parsed.offset(), ..Time::default() };
        Self::new(form, time).with_suffixes(text, rest)
    }

    /// Returns the time with its date read in `order`, if there is such a date.
    pub(super) fn in_order(&self, order: Order) -> Option<Time<'a>> {
        let ((Order::Year, [year, month, day]) | (Order::Month, [month, day, year]) | (Order::Day, [day, month, year])) =
            (order, self.numbers);
        let year = self.form.has_year().then(|| full_year(year));
        Some(Time { year, month: month.try_into().ok()?, day: day.try_into().ok()?, ..self.time }).filter(is_valid)
    }

    /// Adds the half of the day and the zone that begin `rest`.
    fn with_suffixes(mut self, text: &'a str, mut rest: &'a str) -> Option<Self> {
        if let Some((is_afternoon, after)) = half_day(rest) {
            (self.is_afternoon, rest) = (Some(is_afternoon), after);
        }
        if let Some((time, after)) = with_millis_and_zone(self.time, rest.as_bytes()) {
            return Some(Self { time, ..self }.ending(text, remainder(text, after)?));
        }
        let (offset, rest) = optional(rest.as_bytes(), zone::offset);
        let (time, rest) = formats::suffixes(Time { offset: self.time.offset.or(offset), ..self.time }, rest, false);
        Some(Self { time, ..self }.ending(text, remainder(text, rest)?))
    }

    fn ending(self, text: &'a str, rest: &str) -> Self {
        let text = &text[..text.len() - rest.len()];
        let has_weak_zone = text.ends_with(" Z") && rest.starts_with([' ', ':']);
        Self { text, has_weak_zone, ..self }
    }
}

/// Windows Update writes `22:17:58:914-0700`, and WebSphere `22:17:58:914 UTC`. Without a zone, such a number may be a part of
/// the message.
fn with_millis_and_zone<'a>(time: Time<'a>, rest: &'a [u8]) -> Option<(Time<'a>, &'a [u8])> {
    let (millis, after) = number::<i64>(rest.strip_prefix(b":")?, 3..=3)?;
    let (with_zone, after) = formats::suffixes(time, after, false);
    let clock = time.clock.saturating_add(jiff::SignedDuration::from_millis(millis));
    (with_zone.has_zone() && !time.has_zone()).then_some((Time { clock, ..with_zone }, after))
}

/// Returns whether `text` is a date and nothing else.
pub(super) fn is_date(text: &str) -> bool {
    dates(text).any(|(date, rest)| rest.is_empty() && date.form.has_year() && !date.is_weak)
}

fn remainder<'a>(text: &'a str, rest: &[u8]) -> Option<&'a str> {
    text.get(text.len() - rest.len()..)
}

fn is_valid(time: &Time<'_>) -> bool {
    const LEAP_YEAR: i16 = 2000;
    civil::Date::new(time.year.unwrap_or(LEAP_YEAR), time.month, time.day).is_ok()
}

/// Adds the century as POSIX does.
fn full_year(year: i16) -> i16 {
    match year {
        0..69 => year + 2000,
        69..100 => year + 1900,
        _ => year,
    }
}

fn half_day(text: &str) -> Option<(bool, &str)> {
    let text = text.strip_prefix([' ', '\u{a0}', '\u{202f}']).unwrap_or(text);
    let after = |half: usize| HALF_DAYS[half].iter().find_map(|mark| Some((half == 1, text.strip_prefix(mark)?)));
    after(0).or_else(|| after(1)).filter(|(_, rest)| !rest.starts_with(char::is_alphabetic))
}

/// Parses the `I0301 12:00:00.123456` of Kubernetes and glog, which may have a year.
fn klog(text: &str) -> Option<Written<'_>> {
    let rest = text.strip_prefix(['I', 'W', 'E', 'F'])?.as_bytes();
    let (time, rest) = formats::year_first(rest).or_else(|| {
        let (month, rest) = number(rest, 2..=2)?;
        let (day, rest) = number(rest, 2..=2)?;
        formats::with_clock(Time { month, day, ..Time::default() }, rest.strip_prefix(b" ")?)
    })?;
    let form = if time.year.is_some() { Form::YearFirst } else { Form::NoYear };
    is_valid(&time).then_some(Written::new(form, time).ending(text, remainder(text, rest)?))
}

/// Parses a Unix time from 2001 to 2065, or TAI64N.
fn unix(text: &str) -> Option<Written<'_>> {
    if text.starts_with("@4000") {
        let hex = |digits: std::ops::Range<usize>| i64::from_str_radix(text.get(digits)?, 16).ok();
        let nanos = (hex(1..17)? - TAI64_EPOCH).checked_mul(1_000_000_000)?.checked_add(hex(17..25)?)?;
        return Some(Written::of_instant(Form::Unix, nanos)?.ending(text, &text[25..]));
    }
    let rest = text.strip_prefix(['1', '2'])?.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let time = exact(&text[..text.len() - rest.len()])?;
    if rest.starts_with(char::is_alphanumeric) {
        return None;
    }
    Some(Written { is_weak: true, ..Written::of_instant(Form::Unix, time.as_nanos())? }.ending(text, rest))
}

/// Parses a time of day, which a date may follow.
fn clock_first(text: &str) -> Option<Written<'_>> {
    let (clock, rest) = formats::clock(text.as_bytes())?;
    let time = Time { month: 1, day: 1, clock, ..Time::default() };
    let alone =
        Written { is_weak: true, ..Written::new(Form::NoDate, time) }.with_suffixes(text, remainder(text, rest)?)?;
    let after = text[alone.text.len()..].trim_start_matches([' ', ',', '\t']);
    let Some((date, rest)) =
        dates(after).find(|(date, _)| date.form.has_year() && !date.is_weak && Written::standard(after).is_none())
    else {
        return Some(alone);
    };
    let time = Time { year: date.time.year, month: date.time.month, day: date.time.day, ..alone.time };
    Some(Written { time, is_afternoon: alone.is_afternoon, ..date }.ending(text, rest))
}

/// Parses a date, a few signs, and a time of day.
fn by_parts(text: &str) -> Option<Written<'_>> {
    const GAP_BYTES_MAX: usize = 4;
    dates(text).find_map(|(mut date, after)| {
        let is_compact = text[..text.len() - after.len()].bytes().all(|byte| byte.is_ascii_digit());
        let signs = after.trim_start_matches(|c| " \u{a0}\t,;|@\"[]-_:./T".contains(c));
        let gap = &after[..after.len() - signs.len()];
        let mut rest = ["time=\"", "time=", "at "].iter().find_map(|word| signs.strip_prefix(word)).unwrap_or(signs);
        if let Some((is_afternoon, after)) = half_day(rest) {
            (date.is_afternoon, rest) = (Some(is_afternoon), after.trim_start());
        }
        if gap.len() > GAP_BYTES_MAX || (gap == "." && !is_compact) {
            return None;
        }
        let (clock, is_usual, rest) = clock(rest, is_compact || gap == "T")?;
        date.time.clock = clock;
        date.is_weak = !is_usual || date.form == Form::TwoNumbers;
        if is_usual || date.form.has_year() { date.with_suffixes(text, rest) } else { None }
    })
}

/// Parses a time of day after a date. Also returns whether it has both separators and seconds.
fn clock(text: &str, may_be_compact: bool) -> Option<(civil::Time, bool, &str)> {
    fn digits(text: &str) -> Option<(i8, &str)> {
        number(text.as_bytes(), 1..=2).and_then(|(value, rest)| Some((value, remainder(text, rest)?)))
    }
    let (hour, rest) = digits(text)?;
    let (minute, second, is_usual, rest) = match rest.chars().next()? {
        '0'..='9' if may_be_compact => {
            let (both, rest) = number::<i16>(rest.as_bytes(), 4..=4)?;
            ((both / 100).try_into().ok()?, (both % 100).try_into().ok()?, false, remainder(text, rest)?)
        }
        sign @ (':' | '.' | '-') => {
            let (minute, rest) = digits(&rest[1..])?;
            match rest.strip_prefix(sign).and_then(digits) {
                Some((second, rest)) => (minute, second, true, rest),
                None if sign == ':' => (minute, 0, false, rest),
                None => return None,
            }
        }
        _ => {
            let (minute, rest) = digits(rest.strip_prefix(['시', '時', '时'])?.trim_start())?;
            let (second, rest) = digits(rest.strip_prefix(['분', '分'])?.trim_start())?;
            (minute, second, true, rest.strip_prefix(['초', '秒'])?)
        }
    };
    let has_seconds = is_usual || may_be_compact;
    let (nanos, rest) = optional(rest.as_bytes(), |rest| if has_seconds { formats::fraction(rest) } else { None });
    let clock = civil::Time::new(hour, minute, second, nanos.unwrap_or(0)).ok()?;
    (!rest.first().is_some_and(u8::is_ascii_digit)).then_some((clock, is_usual, remainder(text, rest)?))
}

#[derive(Clone, Copy)]
enum Token {
    /// One or two digits.
    Small(i16),
    Year(i16),
    Month(i16),
}

/// Returns the dates with which `text` may begin, the longest first.
fn dates(text: &str) -> impl Iterator<Item = (Written<'_>, &str)> {
    fn next(text: &str) -> Option<(&str, Token, &str)> {
        let rest = text.strip_prefix(['-', '/', '.', ',']).unwrap_or(text).trim_start_matches(' ');
        part(rest).map(|(part, after)| (&text[..text.len() - rest.len()], part, after))
    }
    let separated = part(text).and_then(|(first, rest)| {
        let (sign, second, rest) = next(rest)?;
        let long =
            next(rest).and_then(|(other, third, rest)| Some((date(&[first, second, third], [sign, other])?, rest)));
        Some([long, date(&[first, second], [sign; 2]).map(|date| (date, rest))])
    });
    separated.into_iter().flatten().flatten().chain(compact_date(text))
}

fn part(text: &str) -> Option<(Token, &str)> {
    let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let digits = &text[..text.len() - rest.len()];
    match digits.len() {
        0 => {
            let rest = text.trim_start_matches(char::is_alphabetic);
            let name = Some(&text[..text.len() - rest.len()]).filter(|name| (3..=9).contains(&name.len()))?;
            let month = MONTHS.iter().position(|names| names.iter().any(|known| known.eq_ignore_ascii_case(name)))?;
            let rest = rest.strip_prefix('.').filter(|rest| rest.starts_with(['/', '-'])).unwrap_or(rest);
            Some((Token::Month(i16::try_from(month).ok()? + 1), rest))
        }
        1 | 2 => Some(match rest.strip_prefix(['월', '月']) {
            Some(rest) => (Token::Month(digits.parse().ok()?), rest),
            None => {
                let after = ["일", "日", "st", "nd", "rd", "th"].iter().find_map(|unit| rest.strip_prefix(unit));
                (Token::Small(digits.parse().ok()?), after.unwrap_or(rest))
            }
        }),
        4 => Some((Token::Year(formats::year(digits.as_bytes())?.0), rest.strip_prefix(['년', '年']).unwrap_or(rest))),
        _ => None,
    }
}

fn date(parts: &[Token], signs: [&str; 2]) -> Option<Written<'static>> {
    use Token::{Month, Small, Year};
    let is_joined = signs[0] == signs[1] && signs[0].starts_with(['-', '/', '.']);
    let open = |form: Form, numbers| {
        let date = Written { numbers, ..Written::new(form, Time::default()) };
        form.orders().iter().any(|order| date.in_order(*order).is_some()).then_some(date)
    };
    match *parts {
        [Year(year), Month(month), Small(day)] => known(Form::YearFirst, Some(year), month, day),
        [Month(month), Small(day), Year(year)] | [Small(day), Month(month), Year(year)] => {
            known(Form::YearLast, Some(year), month, day)
        }
        [Month(month), Small(day)] | [Small(day), Month(month)] => known(Form::NoYear, None, month, day),
        _ if !is_joined => None,
        [Year(year), Small(month), Small(day)] => known(Form::YearFirst, Some(year), month, day),
        [Small(day), Month(month), Small(year)] | [Month(month), Small(day), Small(year)] => {
            known(Form::YearLast, Some(year), month, day)
        }
        [Small(day), Small(month @ ..=12), Year(year)] if signs[0].starts_with('.') => {
            known(Form::YearLast, Some(year), month, day)
        }
        [Small(first), Small(second), Year(year)] => open(Form::Numbers, [first, second, year]),
        [Small(first), Small(second), Small(third)] => open(Form::ShortNumbers, [first, second, third]),
        [Small(first), Small(second)] => open(Form::TwoNumbers, [first, second, 0]),
        _ => None,
    }
}

/// Parses `260131` or `20260131`. The latter may run on into the time of day.
fn compact_date(text: &str) -> Option<(Written<'_>, &str)> {
    let (year, rest) = match text.bytes().take_while(u8::is_ascii_digit).count() {
        6 => number(text.as_bytes(), 2..=2)?,
        8 | 14 => formats::year(text.as_bytes())?,
        _ => return None,
    };
    let (month, rest) = number(rest, 2..=2)?;
    let (day, rest) = number(rest, 2..=2)?;
    Some((Written { is_weak: true, ..known(Form::YearFirst, Some(year), month, day)? }, remainder(text, rest)?))
}

fn known(form: Form, year: Option<i16>, month: i16, day: i16) -> Option<Written<'static>> {
    let time =
        Time { year: year.map(full_year), month: month.try_into().ok()?, day: day.try_into().ok()?, ..Time::default() };
    is_valid(&time).then(|| Written::new(form, time))
}
