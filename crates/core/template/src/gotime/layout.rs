//! Go's time layouts. A layout is the reference time, Monday, 2 January 2006, 15:04:05 -0700, in the desired format.

/// A placeholder in a layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Chunk {
    LongMonth,
    Month,
    NumMonth,
    ZeroMonth,
    LongWeekday,
    Weekday,
    Day,
    UnderDay,
    ZeroDay,
    UnderYearDay,
    ZeroYearDay,
    Hour,
    Hour12,
    ZeroHour12,
    Minute,
    ZeroMinute,
    Second,
    ZeroSecond,
    LongYear,
    Year,
    UpperPm,
    LowerPm,
    ZoneName,
    /// `-0700` and its variants.
    Offset(OffsetForm),
    /// `.000`: a fixed number of digits. The separator is a point or comma.
    Fraction {
        digits: usize,
        separator: char,
    },
    /// `.999`: up to this number of digits, without trailing zeros.
    TrimmedFraction {
        digits: usize,
        separator: char,
    },
}

/// Format of a zone offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OffsetForm {
    /// `Z` for UTC.
    pub(super) zulu: bool,
    pub(super) colon: bool,
    pub(super) minutes: bool,
    pub(super) seconds: bool,
}

const fn offset(zulu: bool, colon: bool, minutes: bool, seconds: bool) -> Chunk {
    Chunk::Offset(OffsetForm { zulu, colon, minutes, seconds })
}

/// The placeholders. Each comes before any other that is its prefix.
const CHUNKS: &[(&str, Chunk)] = &[
    ("January", Chunk::LongMonth),
    ("Jan", Chunk::Month),
    ("Monday", Chunk::LongWeekday),
    ("Mon", Chunk::Weekday),
    ("MST", Chunk::ZoneName),
    ("002", Chunk::ZeroYearDay),
    ("01", Chunk::ZeroMonth),
    ("02", Chunk::ZeroDay),
    ("03", Chunk::ZeroHour12),
    ("04", Chunk::ZeroMinute),
    ("05", Chunk::ZeroSecond),
    ("06", Chunk::Year),
    ("15", Chunk::Hour),
    ("1", Chunk::NumMonth),
    ("2006", Chunk::LongYear),
    ("2", Chunk::Day),
    ("__2", Chunk::UnderYearDay),
    ("_2", Chunk::UnderDay),
    ("3", Chunk::Hour12),
    ("4", Chunk::Minute),
    ("5", Chunk::Second),
    ("PM", Chunk::UpperPm),
    ("pm", Chunk::LowerPm),
    ("-070000", offset(false, false, true, true)),
    ("-07:00:00", offset(false, true, true, true)),
    ("-0700", offset(false, false, true, false)),
    ("-07:00", offset(false, true, true, false)),
    ("-07", offset(false, false, false, false)),
    ("Z070000", offset(true, false, true, true)),
    ("Z07:00:00", offset(true, true, true, true)),
    ("Z0700", offset(true, false, true, false)),
    ("Z07:00", offset(true, true, true, false)),
    ("Z07", offset(true, false, false, false)),
];

/// Splits `layout` into the text before its first chunk, the chunk, and the rest.
pub(super) fn next(layout: &str) -> Option<(&str, Chunk, &str)> {
    for (i, c) in layout.char_indices() {
        let rest = &layout[i..];
        if let Some((chunk, len)) = chunk_here(rest, c) {
            return Some((&layout[..i], chunk, &rest[len..]));
        }
        // An underscore before the year is literal, not the padding of `_2`.
        if let Some(after) = rest.strip_prefix("_2006") {
            return Some((&layout[..i + 1], Chunk::LongYear, after));
        }
    }
    None
}

fn chunk_here(rest: &str, first: char) -> Option<(Chunk, usize)> {
    if matches!(first, '.' | ',') {
        return fraction(rest, first);
    }
    if rest.starts_with("_2006") {
        return None;
    }
    let (text, chunk) = CHUNKS.iter().find(|(text, _)| rest.starts_with(text))?;
    // `Jan` and `Mon` are literal at the start of other words, such as `Janet` and `Month`.
    let inside_word = matches!(chunk, Chunk::Month | Chunk::Weekday)
        && rest[text.len()..].starts_with(|c: char| c.is_ascii_lowercase());
    (!inside_word).then_some((*chunk, text.len()))
}

/// Recognizes `.000` or `.999`, unless another digit follows.
fn fraction(rest: &str, separator: char) -> Option<(Chunk, usize)> {
    let digit = rest[1..].chars().next().filter(|c| matches!(c, '0' | '9'))?;
    let digits = rest[1..].chars().take_while(|c| *c == digit).count();
    if rest[1 + digits..].starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let chunk =
        if digit == '0' { Chunk::Fraction { digits, separator } } else { Chunk::TrimmedFraction { digits, separator } };
    Some((chunk, 1 + digits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits() {
        assert_eq!(next("2006-01"), Some(("", Chunk::LongYear, "-01")));
        assert_eq!(next("x_2006"), Some(("x_", Chunk::LongYear, "")));
        assert_eq!(next("_2"), Some(("", Chunk::UnderDay, "")));
        assert_eq!(next("Month"), None);
        assert_eq!(next("Mon, 2"), Some(("", Chunk::Weekday, ", 2")));
        assert_eq!(next(".000x"), Some(("", Chunk::Fraction { digits: 3, separator: '.' }, "x")));
        assert_eq!(next("T"), None);
    }
}
