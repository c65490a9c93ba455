//! Operations on lines: line filters, IP addresses, patterns, logfmt and escape sequences.

use std::net::IpAddr;

use skald_logql::syntax::ast::{LineFilter, LineFilterOp, LineFilterText};

use super::{go_regex, regex};
use crate::raw_bytes;

pub(crate) fn line_filter(filter: &LineFilter, line: &str) -> bool {
    let one = |text: &LineFilterText| match text {
        LineFilterText::Ip(pattern) => has_address(pattern, line),
        LineFilterText::Text(text) => match filter.op {
            LineFilterOp::Contains | LineFilterOp::NotContains => raw_bytes::as_read(line).contains(text.as_str()),
            LineFilterOp::Regex | LineFilterOp::NotRegex => go_regex(text).is_match(&raw_bytes::as_read(line)),
            LineFilterOp::Pattern | LineFilterOp::NotPattern => fits(&pieces(text), &raw_bytes::to_bytes(line)),
        },
    };
    filter.alternatives.iter().any(one) != filter.op.is_negative()
}

/// Returns whether any IPv4 address in `text` matches `target`, which is an address, network or range.
pub(crate) fn has_address(target: &str, text: &str) -> bool {
    let number = |text: &str| {
        text.parse::<IpAddr>().ok().map(|ip| match ip {
            IpAddr::V4(v4) => u128::from(u32::from(v4)),
            IpAddr::V6(v6) => u128::from(v6),
        })
    };
    let (low, high) = if let Some((base, bits)) = target.split_once('/') {
        let host = (1u128 << (32 - bits.parse::<u32>().unwrap())) - 1;
        (number(base).unwrap() & !host, number(base).unwrap() | host)
    } else if let Some((low, high)) = target.split_once('-') {
        (number(low).unwrap(), number(high).unwrap())
    } else {
        (number(target).unwrap(), number(target).unwrap())
    };
    let addresses = regex(r"[0-9]+\.[0-9]+\.[0-9]+\.[0-9]+");
    addresses.find_iter(text).filter_map(|found| number(found.as_str())).any(|ip| low <= ip && ip <= high)
}

/// A piece of a pattern.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum PatternToken {
    Literal(String),
    /// A capture. Its name is `_` if it is unnamed.
    Capture(String),
}

pub(crate) fn pieces(pattern: &str) -> Vec<PatternToken> {
    let mut out = Vec::new();
    let mut end = 0;
    for found in regex("<([A-Za-z_][A-Za-z0-9_]*)>").captures_iter(pattern) {
        let whole = found.get(0).unwrap();
        if whole.start() > end {
            out.push(PatternToken::Literal(pattern[end..whole.start()].to_owned()));
        }
        out.push(PatternToken::Capture(found[1].to_owned()));
        end = whole.end();
    }
    if end < pattern.len() {
        out.push(PatternToken::Literal(pattern[end..].to_owned()));
    }
    out
}

/// Returns whether the pieces match the whole line. Each capture takes at least one byte.
fn fits(pieces: &[PatternToken], line: &[u8]) -> bool {
    match pieces {
        [] => line.is_empty(),
        [PatternToken::Literal(text), rest @ ..] => {
            line.strip_prefix(text.as_bytes()).is_some_and(|line| fits(rest, line))
        }
        [PatternToken::Capture(_), rest @ ..] => (1..=line.len()).any(|gap| fits(rest, &line[gap..])),
    }
}

/// Returns the captures of `| pattern`. Each extends to the next literal or to the end of the line.
pub(crate) fn captures(pattern: &str, line: &str) -> Vec<(String, String)> {
    let pieces = pieces(pattern);
    let mut rest = line;
    let mut out = Vec::new();
    if line.is_empty() {
        return out;
    }
    for (i, piece) in pieces.iter().enumerate() {
        match piece {
            PatternToken::Literal(text) if i == 0 => match rest.strip_prefix(text.as_str()) {
                Some(behind) => rest = behind,
                None => return out,
            },
            PatternToken::Literal(_) => {}
            PatternToken::Capture(name) => {
                let until = match pieces.get(i + 1) {
                    Some(PatternToken::Literal(text)) => rest.split_once(text.as_str()),
                    _ => None,
                };
                if name != "_" {
                    out.push((name.clone(), until.map_or(rest, |(value, _)| value).to_owned()));
                }
                match until {
                    Some((_, behind)) => rest = behind,
                    None => return out,
                }
            }
        }
    }
    out
}

/// Returns the pairs of a logfmt line, with `Err` for each malformed pair.
pub(crate) fn logfmt(line: &str) -> Vec<Result<(String, String), ()>> {
    let mut out = Vec::new();
    let mut rest = line;
    let quoted = regex("^([^\u{0}-\u{20}=\"]+)=\"((?:[^\"\\\\]|\\\\.)*)\"");
    let plain = regex("^([^\u{0}-\u{20}=\"]+)(=([^\u{0}-\u{20}=\"]*))?([\u{0}-\u{20}]|$)");
    loop {
        rest = rest.trim_start_matches(|c: char| c <= ' ');
        if rest.is_empty() {
            return out;
        }
        if let Some(found) = quoted.captures(rest) {
            out.push(super::json::unescape(&found[2]).map(|value| (found[1].to_owned(), value)).ok_or(()));
            rest = &rest[found[0].len()..];
        } else if let Some(found) = plain.captures(rest) {
            out.push(Ok((found[1].to_owned(), found.get(3).map_or("", |value| value.as_str()).to_owned())));
            rest = &rest[found[0].len()..];
        } else {
            out.push(Err(()));
            let opened = regex("^[^\u{0}-\u{20}=\"]+=\"").is_match(rest);
            // After an unclosed quote, the rest of the line belongs to the malformed pair.
            let end = if opened { rest.len() } else { rest.find(|c: char| c <= ' ').unwrap_or(rest.len()) };
            rest = &rest[end..];
        }
    }
}

pub(crate) fn decolorize(line: &str) -> String {
    regex("\u{1b}\\[[0-9;]*[a-zA-Z]").replace_all(line, "").into_owned()
}
