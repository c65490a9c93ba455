//! Instants in the formats that lines use. Most equal their row's timestamp and then take no space.

use skald_model::{
    ByteSet,
    calendar::{checked_days_from_civil, civil_from_days},
    varint::{Reader, unzigzag, zigzag},
};

use super::decimal::{decimal, last_digits, parse_digits};
use crate::encoding::buffer::OutputBuffer;

const DAY: i64 = 86_400;
const NANOS: i64 = 1_000_000_000;
/// Numbers further than this from their row's timestamp are not treated as instants.
const FAR_SECONDS: i64 = 400 * DAY;
const MONTHS: [&[u8; 3]; 12] =
    [b"Jan", b"Feb", b"Mar", b"Apr", b"May", b"Jun", b"Jul", b"Aug", b"Sep", b"Oct", b"Nov", b"Dec"];

/// Format of the date before the time of day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
enum Date {
    /// No date or time of day: the instant is a number of units since the epoch.
    Epoch = 0,
    /// Only the time of day.
    Missing = 1,
    /// `2026-12-22`.
    Iso = 2,
    /// `22/Dec/2026`.
    Log = 3,
}

/// Flags in the stored number of digits, which only format 2 sets.
const TRIMS: u8 = 0x40;
const ABSOLUTE: u8 = 0x80;

/// Format of the instants in a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeFormat {
    date: Date,
    /// Separator between date and time.
    between: u8,
    /// Separator before the fraction of the second.
    point: u8,
    /// Digits of the fraction, at most 9.
    digits: u8,
    /// True if the fraction is printed without its trailing zeros, and without the point if it is zero.
    trims: bool,
    /// True if the instants are stored as they are, and not as differences from the timestamps of their rows.
    is_absolute: bool,
}

impl TimeFormat {
    /// Detects the format of the instant at the start of `text`, and returns it with the instant's length. `timestamp`
    /// is the time of the row.
    pub(crate) fn of(text: &[u8], timestamp: i64) -> Option<(Self, usize)> {
        let numeric = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
        // Seconds, milliseconds, microseconds or nanoseconds since the epoch.
        if numeric == text.len() && matches!(numeric, 10 | 13 | 16 | 19) {
            let format = Self {
                date: Date::Epoch,
                between: 0,
                point: 0,
                digits: numeric as u8 - 10,
                trims: false,
                is_absolute: false,
            };
            let distance = format.read(text)?.checked_sub(format.to_units(timestamp))?;
            return (distance.unsigned_abs() < (FAR_SECONDS * format.units()) as u64).then_some((format, numeric));
        }
        // The punctuation only suggests a format. Reading the text with it, below, confirms it.
        let (date, between, len) = match text {
            [_, _, _, _, b'-', _, _, b'-', _, _, between, ..] => (Date::Iso, *between, 11),
            [_, _, b'/', _, _, _, b'/', _, _, _, _, between, ..] => (Date::Log, *between, 12),
            _ => (Date::Missing, 0, 0),
        };
        let mut format = Self { date, between, point: 0, digits: 0, trims: false, is_absolute: false };
        let mut len = len + 8;
        if let Some([point @ (b'.' | b','), fraction @ ..]) = text.get(len..) {
            let digits = fraction.iter().take_while(|byte| byte.is_ascii_digit()).count();
            if (1..=9).contains(&digits) {
                format.point = *point;
                format.digits = digits as u8;
                len += 1 + digits;
            }
        }
        format.read(text.get(..len)?).map(|_| (format, len))
    }

    /// Returns the format that leaves out the trailing zeros of fractions, if this one has a fraction.
    pub(crate) fn trimmed(self) -> Option<Self> {
        (!self.is_number() && self.digits > 0).then_some(Self { trims: true, ..self })
    }

    /// Returns the format that stores instants without regard to the timestamps of their rows.
    pub(crate) fn absolute(self) -> Self {
        Self { is_absolute: true, ..self }
    }

    pub(crate) fn is_absolute(self) -> bool {
        self.is_absolute
    }

    /// Returns whether the instants are printed as plain numbers.
    pub(crate) fn is_number(self) -> bool {
        self.date == Date::Epoch
    }

    /// Returns the number that is stored for `instant` in a row with `timestamp`.
    #[inline]
    pub(crate) fn to_stored(self, instant: i64, timestamp: i64) -> u64 {
        if self.is_absolute { instant as u64 } else { zigzag(instant.wrapping_sub(self.to_units(timestamp))) }
    }

    /// The inverse of [`TimeFormat::to_stored`].
    #[inline(always)]
    pub(crate) fn to_instant(self, stored: u64, timestamp: i64) -> i64 {
        if self.is_absolute { stored as i64 } else { self.to_units(timestamp).wrapping_add(unzigzag(stored)) }
    }

    /// Returns the number of units per second.
    fn units(self) -> i64 {
        [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 100_000_000, NANOS][usize::from(self.digits)]
    }

    /// Converts a row's timestamp to the units of this format.
    #[inline]
    pub(crate) fn to_units(self, timestamp: i64) -> i64 {
        let unit = 9 - self.digits;
        match self.date {
            Date::Missing => shifted(timestamp.rem_euclid(DAY * NANOS), unit),
            _ => shifted(timestamp, unit),
        }
    }

    /// Parses an instant. The inverse of [`TimeFormat::write`].
    pub(crate) fn read(self, text: &[u8]) -> Option<i64> {
        let (days, time) = match self.date {
            Date::Epoch => {
                let right = text.len() == 10 + usize::from(self.digits) && text[0] != b'0';
                return if right { number(text) } else { None };
            }
            Date::Missing => (0, text),
            Date::Iso => {
                let (date, time) = text.split_first_chunk::<11>()?;
                let between = [date[4], date[7], date[10]] == [b'-', b'-', self.between];
                (between.then(|| day(&date[..4], number(&date[5..7])?, &date[8..10]))??, time)
            }
            Date::Log => {
                let (date, time) = text.split_first_chunk::<12>()?;
                let between = [date[2], date[6], date[11]] == [b'/', b'/', self.between];
                let month = MONTHS.iter().position(|month| **month == date[3..6])? as i64 + 1;
                (between.then(|| day(&date[7..11], month, &date[..2]))??, time)
            }
        };
        let (&[h1, h2, b':', m1, m2, b':', s1, s2], fraction) = time.split_first_chunk::<8>()? else { return None };
        // A leap second would be printed as the next minute, so it is not accepted.
        let second = two_digits([h1, h2], 23)? * 3600 + two_digits([m1, m2], 59)? * 60 + two_digits([s1, s2], 59)?;
        let seconds = days * DAY + second;
        match fraction {
            [] if self.trims => seconds.checked_mul(self.units()),
            [point, digits @ .., b'1'..=b'9'] if self.trims && *point == self.point => {
                let zeros = usize::from(self.digits).checked_sub(digits.len() + 1)?;
                seconds.checked_mul(self.units())?.checked_add(number(&fraction[1..])? * 10i64.pow(zeros as u32))
            }
            _ if self.trims => None,
            [] if self.digits == 0 => Some(seconds),
            [point, digits @ ..] if *point == self.point && digits.len() == usize::from(self.digits) => {
                seconds.checked_mul(self.units())?.checked_add(number(digits)?)
            }
            _ => None,
        }
    }

    /// Prints an instant. Accepts any number.
    #[inline(always)]
    pub(crate) fn write(self, instant: i64, out: &mut OutputBuffer) -> Option<()> {
        match self.date {
            Date::Epoch => decimal(instant as u64, 0, out),
            _ => self.write_civil(instant, out),
        }
    }

    /// Prints an instant as a time of day, after its date if the format has one.
    fn write_civil(self, instant: i64, out: &mut OutputBuffer) -> Option<()> {
        let (seconds, fraction) = self.split(instant);
        let days = seconds.div_euclid(DAY);
        let second = seconds.rem_euclid(DAY);
        // The digits are written in place: copying them right after such small writes would stall the processor.
        out.put_with(|room| {
            let text = room.get_mut(..self.len())?;
            let time = match self.date {
                Date::Iso | Date::Log => self.write_date(days, text)?,
                Date::Epoch | Date::Missing => text,
            };
            let (clock, after) = time.split_first_chunk_mut()?;
            let ([h1, h2], [m1, m2], [s1, s2]) = (pair(second / 3600), pair(second / 60 % 60), pair(second % 60));
            *clock = [h1, h2, b':', m1, m2, b':', s1, s2];
            if let [point, digits @ ..] = after {
                *point = self.point;
                last_digits(fraction.unsigned_abs(), digits);
            }
            Some(self.len() - self.trimmed_len(fraction))
        })
    }

    /// Writes a date and the separator after it to the start of `text`. Returns the rest.
    #[inline(always)]
    fn write_date(self, days: i64, text: &mut [u8]) -> Option<&mut [u8]> {
        let (year, month, day) = civil_from_days(days);
        let ([y1, y2], [y3, y4], [d1, d2]) = (pair(year / 100), pair(year), pair(day));
        if self.date == Date::Iso {
            let (date, rest) = text.split_first_chunk_mut()?;
            let [m1, m2] = pair(month);
            *date = [y1, y2, y3, y4, b'-', m1, m2, b'-', d1, d2, self.between];
            return Some(rest);
        }
        let (date, rest) = text.split_first_chunk_mut()?;
        let [m1, m2, m3] = **MONTHS.get(month as usize - 1)?;
        *date = [d1, d2, b'/', m1, m2, m3, b'/', y1, y2, y3, y4, self.between];
        Some(rest)
    }

    /// Returns the number of bytes that are left out at the end of a `fraction`.
    #[inline(always)]
    fn trimmed_len(self, fraction: i64) -> usize {
        match (self.trims, fraction) {
            (false, _) => 0,
            (true, 0) => usize::from(self.digits > 0) + usize::from(self.digits),
            (true, _) => {
                std::iter::successors(Some(fraction), |rest| Some(rest / 10)).take_while(|rest| rest % 10 == 0).count()
            }
        }
    }

    /// Returns the length of a printed instant, if it is the same for all.
    pub(crate) fn fixed_len(self) -> Option<usize> {
        (!self.trims).then(|| self.len())
    }

    /// Returns the length of `instant` when it is printed.
    pub(crate) fn len_of(self, instant: i64) -> usize {
        self.len() - self.trimmed_len(instant.rem_euclid(self.units()))
    }

    /// Returns the length of a printed instant with all its digits.
    fn len(self) -> usize {
        let digits = usize::from(self.digits);
        let time = 8 + usize::from(digits > 0) + digits;
        match self.date {
            Date::Epoch => 10 + digits,
            Date::Missing => time,
            Date::Iso => 11 + time,
            Date::Log => 12 + time,
        }
    }

    /// Returns the bytes that instants may have, in either case.
    pub(super) fn bytes(self) -> ByteSet {
        let digits = const { ByteSet::of(b"0123456789") };
        let civil = digits.or(ByteSet::of(&[self.between, self.point, b':', b'-', b'/'])).in_any_case();
        match self.date {
            Date::Epoch => digits,
            Date::Missing | Date::Iso => civil,
            Date::Log => civil.or(ByteSet::LETTERS),
        }
    }

    /// Returns false if no instant can contain `part`, ignoring case.
    pub(crate) fn may_write(self, part: &[u8]) -> bool {
        let mut words =
            part.split(|&byte| byte.is_ascii_digit() || self.is_separator(byte)).filter(|word| !word.is_empty());
        let is_in_month = |word: &[u8]| {
            MONTHS.iter().flat_map(|month| month.windows(word.len())).any(|letters| letters.eq_ignore_ascii_case(word))
        };
        // Addresses and identifiers have the same bytes, but more points or longer numbers.
        let points_max = usize::from(self.point == b'.') + usize::from(self.between == b'.');
        let digits_max = match self.is_number() || self.between.is_ascii_digit() {
            true => usize::MAX,
            false => usize::from(self.digits).max(4),
        };
        part.iter().filter(|&&byte| byte == b'.').count() <= points_max
            && part.split(|byte| !byte.is_ascii_digit()).all(|number| number.len() <= digits_max)
            && words.all(|word| self.date == Date::Log && is_in_month(word))
    }

    /// Returns the only number in a printed `instant` that can have more than four digits: all of it, or its fraction.
    /// Returns `None` if a digit joins its date and its time.
    #[inline]
    pub(crate) fn long_number(self, instant: i64) -> Option<u64> {
        if self.is_number() {
            return Some(instant as u64);
        }
        (!self.between.is_ascii_digit()).then(|| self.split(instant).1.unsigned_abs())
    }

    /// Returns the seconds of `instant`, and its fraction.
    #[inline(always)]
    fn split(self, instant: i64) -> (i64, i64) {
        let seconds = shifted(instant, self.digits);
        (seconds, instant.wrapping_sub(seconds.wrapping_mul(self.units())))
    }

    /// Returns whether `byte` may separate the numbers of an instant, ignoring case.
    fn is_separator(self, byte: u8) -> bool {
        let separators = [self.between, self.point, b':', b'-', b'/'];
        self.date != Date::Epoch && separators.iter().any(|separator| separator.eq_ignore_ascii_case(&byte))
    }

    pub(crate) fn encode(self, out: &mut Vec<u8>) {
        let flags = u8::from(self.trims) * TRIMS + u8::from(self.is_absolute) * ABSOLUTE;
        out.extend([self.date as u8, self.between, self.point, self.digits | flags]);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let date = match reader.u8()? {
            0 => Date::Epoch,
            1 => Date::Missing,
            2 => Date::Iso,
            3 => Date::Log,
            _ => return None,
        };
        let between = reader.u8()?;
        let point = reader.u8()?;
        let flagged = reader.u8()?;
        let digits = Some(flagged & !(TRIMS | ABSOLUTE)).filter(|&digits| digits <= 9)?;
        Some(Self { date, between, point, digits, trims: flagged & TRIMS != 0, is_absolute: flagged & ABSOLUTE != 0 })
    }
}

/// Drops the last `digits` digits of `number`, rounding down. Common divisors are constants to avoid a division.
#[inline(always)]
fn shifted(number: i64, digits: u8) -> i64 {
    match digits {
        0 => number,
        3 => number.div_euclid(1_000),
        6 => number.div_euclid(1_000_000),
        9 => number.div_euclid(NANOS),
        _ => number.div_euclid(10i64.pow(digits.into())),
    }
}

/// Parses a number of at most 19 digits.
#[inline]
fn number(text: &[u8]) -> Option<i64> {
    parse_digits(text)?.try_into().ok()
}

/// Parses a number of two digits that is at most `max`.
#[inline]
fn two_digits(digits: [u8; 2], max: i64) -> Option<i64> {
    number(&digits).filter(|&number| number <= max)
}

/// Converts a date to days since the epoch, or returns `None` if it does not exist.
fn day(year: &[u8], month: i64, day: &[u8]) -> Option<i64> {
    let year = number(year)?;
    let day = number(day)?;
    checked_days_from_civil(year, month, day)
}

/// Returns the last two digits of `number`.
#[inline(always)]
fn pair(number: i64) -> [u8; 2] {
    let mut digits = [0; 2];
    last_digits(number.unsigned_abs(), &mut digits);
    digits
}

#[cfg(test)]
mod tests;
