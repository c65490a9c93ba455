//! The time near the start of a line of text.

use crate::{formats, time::Time};

/// A time that begins later in a line is probably part of its message.
const START_BYTES_MAX: usize = 80;

/// Returns the times that begin near the start of `line`, in order.
pub fn in_line(line: &str) -> impl Iterator<Item = Time<'_>> {
    let written = word_starts(line).take_while(|&start| start <= START_BYTES_MAX);
    let written = written.filter_map(|start| Some(formats::with_zone(&line.as_bytes()[start..])?.0));
    klog(line.as_bytes()).or_else(|| unix(line)).into_iter().chain(written)
}

/// Parses the `I0301 12:00:00.123456` of Kubernetes and glog, which may have a year.
fn klog(line: &[u8]) -> Option<Time<'_>> {
    let [b'I' | b'W' | b'E' | b'F', rest @ ..] = line else { return None };
    let without_year = || {
        let (date, rest) = formats::month_and_day(rest)?;
        formats::with_clock(date, rest.strip_prefix(b" ")?)
    };
    formats::year_first(rest).or_else(without_year).map(|(time, _)| time)
}

/// Parses seconds since 1970 where Squid and auditd put them. Elsewhere such a number may be anything.
fn unix(line: &str) -> Option<Time<'_>> {
    let text = line.split_once("msg=audit(").map_or(line, |(_, rest)| rest);
    formats::unix(text.as_bytes()).map(|(time, _)| time).filter(|time| time.year.is_some_and(|year| year < 2100))
}

/// Returns the offsets at which a word or a sign begins.
pub fn word_starts(line: &str) -> impl Iterator<Item = usize> {
    let starts = line.char_indices().filter(|&(start, c)| c != ' ' && !ends_in_word(&line[..start]));
    starts.map(|(start, _)| start)
}

/// The `m` that ends a terminal's colour code belongs to no word.
fn ends_in_word(text: &str) -> bool {
    let code = text.strip_suffix('m').map(|code| code.trim_end_matches(|c: char| c == ';' || c.is_ascii_digit()));
    text.ends_with(char::is_alphanumeric) && !code.is_some_and(|code| code.ends_with("\x1b["))
}
