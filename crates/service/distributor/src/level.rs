//! Detection of a log line's level, stored as `detected_level`.
//!
//! The sources, in order, are: a label or metadata pair with a level name, OpenTelemetry's severity number, a JSON
//! field, a logfmt field, and the first level word in the text. This runs for every pushed line, so the last three scan
//! the line once and stop at the first match.

mod json;
mod keyword;
mod logfmt;

use skald_limits::Limits;
use skald_model::masks::find_map_byte;

/// Level of lines in which none is found.
const UNKNOWN: &str = "unknown";

/// Length of the longest spelling of a level.
const SPELLING_BYTES_MAX: usize = "informational".len();

/// Built-in level fields of .NET's JSON console and the systemd journal. Unlike the tenant's, they are case-sensitive.
const FIELDS: [&str; 2] = ["LogLevel", "PRIORITY"];

/// Maximum depth of nested JSON objects to search (Loki's `log_level_from_json_max_depth`).
const JSON_DEPTH_MAX: usize = 2;

/// Detects levels with one tenant's field names.
#[derive(Debug)]
pub(crate) struct LevelDetector<'n> {
    names: &'n [String],
    /// Bit `n` is set if some name has `n` bytes (`n` < 64). This alone rules out most keys of a line.
    lengths: u64,
    /// The last byte of each name, in upper and lower case.
    endings: [bool; 256],
}

impl<'n> LevelDetector<'n> {
    /// Creates a detector. `names` are the label, metadata and field names that may hold the level, in order of
    /// preference.
    pub(crate) fn new(names: &'n [String]) -> Self {
        let all = names.iter().map(String::as_str).chain(FIELDS);
        let lengths = all.fold(0, |mask, name| mask | 1u64.checked_shl(name.len() as u32).unwrap_or(0));
        let mut endings = [false; 256];
        for last in names.iter().map(String::as_str).chain(FIELDS).filter_map(|name| name.as_bytes().last()) {
            endings[usize::from(last.to_ascii_lowercase())] = true;
            endings[usize::from(last.to_ascii_uppercase())] = true;
        }
        Self { names, lengths, endings }
    }

    /// Creates the detector for a tenant, or returns `None` if level detection is off.
    pub(crate) fn of_tenant(limits: &'n Limits) -> Option<Self> {
        limits.discover_log_levels.then(|| Self::new(&limits.log_level_fields))
    }

    /// Returns the level from the pair with the most preferred name. An unrecognised value is returned unchanged.
    pub(crate) fn of_pairs<'p>(&self, pairs: impl Iterator<Item = (&'p str, &'p str)>) -> Option<&'p str> {
        // A single pass, in which the length of the name rules out most pairs.
        let possible = pairs.filter(|(name, value)| self.has_length(name.len()) && !value.is_empty());
        let rank = |name: &str| self.names.iter().position(|candidate| candidate == name);
        let ranked = possible.filter_map(|(name, value)| Some((rank(name)?, value)));
        let (_, value) = ranked.min_by_key(|(rank, _)| *rank)?;
        Some(of_value(value.as_bytes()).unwrap_or(value))
    }

    /// Detects the level from the content of a line. Returns `unknown` if there is none.
    pub(crate) fn of_line(&self, line: &[u8]) -> &'static str {
        let first = line.iter().find(|b| !b.is_ascii_whitespace());
        let is_level = |key: &[u8]| self.is_level_name(key);
        let field = match first {
            Some(b'{') if !self.may_have_key(line) => compact_serilog(line),
            Some(b'{') => json::find(line, JSON_DEPTH_MAX, is_level, of_value),
            Some(b'<') => logfmt::find(line, &self.endings, is_level, of_value).or_else(|| of_priority(line)),
            _ => logfmt::find(line, &self.endings, is_level, of_value),
        };
        field.or_else(|| keyword::find(line)).unwrap_or(UNKNOWN)
    }

    /// Returns false if no quoted level name precedes a colon. This rules out most JSON lines without a level, with no
    /// need to walk their structure.
    fn may_have_key(&self, line: &[u8]) -> bool {
        let level_key = |colon: usize| {
            let key = line[..colon].trim_ascii_end().strip_suffix(b"\"")?;
            if !self.endings[usize::from(*key.last()?)] {
                return None;
            }
            // The key starts after the previous quote.
            let quote = key.iter().rposition(|&byte| byte == b'"')?;
            self.is_level_name(&key[quote + 1..]).then_some(())
        };
        find_map_byte(line, b':', level_key).is_some()
    }

    /// Returns false if no name has `len` bytes.
    fn has_length(&self, len: usize) -> bool {
        len >= 64 || self.lengths & (1 << len) != 0
    }

    fn is_level_name(&self, key: &[u8]) -> bool {
        self.has_length(key.len())
            && (self.names.iter().any(|name| name.len() == key.len() && name.as_bytes().eq_ignore_ascii_case(key))
                || FIELDS.iter().any(|name| name.as_bytes() == key))
    }
}

/// Level of an OpenTelemetry severity number. Each level spans four numbers.
pub(crate) fn of_severity_number(text: &str) -> &'static str {
    match text.parse::<u8>() {
        Ok(1..=4) => "trace",
        Ok(5..=8) => "debug",
        Ok(9..=12) => "info",
        Ok(13..=16) => "warn",
        Ok(17..=20) => "error",
        Ok(21..=24) => "fatal",
        _ => UNKNOWN,
    }
}

/// Level of a field value, which may be a word, a number, or a word with colour codes.
fn of_value(text: &[u8]) -> Option<&'static str> {
    normalise(text).or_else(|| of_number(text)).or_else(|| keyword::find(text))
}

/// Level of a number: syslog's severities below 10, and pino's and bunyan's levels from 10.
fn of_number(text: &[u8]) -> Option<&'static str> {
    Some(match text {
        [b'0'..=b'2'] => "critical",
        [b'3'] => "error",
        [b'4'] => "warn",
        [b'5' | b'6'] => "info",
        [b'7'] => "debug",
        [b'1', b'0'..=b'9'] => "trace",
        [b'2', b'0'..=b'9'] => "debug",
        [b'3', b'0'..=b'9'] => "info",
        [b'4', b'0'..=b'9'] => "warn",
        [b'5', b'0'..=b'9'] => "error",
        [b'6', b'0'..=b'9'] => "fatal",
        _ => return None,
    })
}

/// Level of a syslog message. It starts with `<N>`, where `N` is eight times the facility plus the severity.
fn of_priority(line: &[u8]) -> Option<&'static str> {
    let number = line.trim_ascii_start().strip_prefix(b"<")?;
    let len = number.iter().take(4).take_while(|byte| byte.is_ascii_digit()).count();
    let priority: u8 = std::str::from_utf8(&number[..len]).ok()?.parse().ok()?;
    (number.get(len) == Some(&b'>') && priority < 192).then(|| of_number(&[b'0' + priority % 8]))?
}

/// Level of an event in Serilog's compact format, which omits the level `info`.
fn compact_serilog(line: &[u8]) -> Option<&'static str> {
    if !line.starts_with(b"{\"@t\":") {
        return None;
    }
    Some(json::find(line, 0, |key| key == b"@l", of_value).unwrap_or("info"))
}

/// The canonical name of a level in any spelling and case.
fn normalise(text: &[u8]) -> Option<&'static str> {
    let mut lower = [0; SPELLING_BYTES_MAX];
    let lower = lower.get_mut(..text.len())?;
    lower.copy_from_slice(text);
    lower.make_ascii_lowercase();
    Some(match &*lower {
        b"trace" | b"trc" | b"trce" | b"verbose" | b"vrb" => "trace",
        b"debug" | b"dbg" | b"dbug" => "debug",
        b"info" | b"inf" | b"information" | b"informational" | b"notice" => "info",
        b"warn" | b"wrn" | b"warning" => "warn",
        b"error" | b"err" | b"fail" => "error",
        b"critical" | b"crit" | b"alert" | b"emerg" | b"emergency" | b"panic" => "critical",
        b"fatal" | b"ftl" => "fatal",
        b"unknown" => UNKNOWN,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> Vec<String> {
        ["level", "severity", "lvl"].map(str::to_owned).to_vec()
    }

    #[test]
    fn lines() {
        let names = names();
        let detector = LevelDetector::new(&names);
        let cases: &[(&str, &str)] = &[
            (r#"{"level":"warn","msg":"error"}"#, "warn"),
            (r#"{"msg":"level","log":{"LEVEL":"ERR"}}"#, "error"),
            (r#"{"a":{"b":{"level":"fatal"}}}"#, "fatal"),
            (r#"{"a":"x\"level\":\"info\"","severity":"Information"}"#, "info"),
            (r#"{"level":null,"msg":"x"}"#, "unknown"),
            (r#"{"msg":"an error occurred"}"#, "error"),
            ("ts=1 level=dbg msg=\"error\"", "debug"),
            ("ts=1 lvl=\"WARNING\" msg=x", "warn"),
            ("level=", "unknown"),
            ("2024-01-01 ERROR failed, then info", "error"),
            ("[info] fine, no error", "info"),
            ("terrors and informational", "unknown"),
            ("", "unknown"),
            ("plain text", "unknown"),
        ];
        for (line, level) in cases {
            assert_eq!(detector.of_line(line.as_bytes()), *level, "{line}");
        }
    }

    /// Level formats other than plain words.
    #[test]
    fn dialects() {
        let names = names();
        let detector = LevelDetector::new(&names);
        let cases: &[(&str, &str)] = &[
            // pino, bunyan
            (r#"{"level":40,"time":1700000000000,"msg":"no error"}"#, "warn"),
            (r#"{"name":"api","pid":7,"level":60,"msg":"x"}"#, "fatal"),
            (r#"{"level":"20","msg":"x"}"#, "debug"),
            (r#"{"level":1700,"msg":"x","severity":"info"}"#, "info"),
            // syslog: numeric fields, priorities and names
            (r#"{"version":"1.1","short_message":"x","level":3}"#, "error"),
            (r#"{"PRIORITY":"4","MESSAGE":"x"}"#, "warn"),
            (r#"{"priority":1,"message":"x"}"#, "unknown"),
            ("severity=notice msg=\"error 5\"", "info"),
            ("severity=emerg", "critical"),
            ("<11>Dec 22 13:00:00 host app[1]: cannot open", "error"),
            ("<190>1 2026-12-22T13:00:00Z host app - - - no error", "info"),
            ("<15>1 2026-12-22T13:00:00Z host app - - - level=warn", "warn"),
            ("<html> <body>", "unknown"),
            ("<999>x", "unknown"),
            ("2026/12/22 13:00:00 [notice] 1#1: error log reopened", "info"),
            ("2026/12/22 13:00:00 [emerg] 1#1: bind() failed", "critical"),
            ("a notice of an alert for the crit", "unknown"),
            // .NET and Serilog
            ("fail: Shop.Cart[3]", "error"),
            ("dbug: Shop.Cart[0]", "debug"),
            ("2 tests fail here", "unknown"),
            (r#"{"EventId":3,"LogLevel":"Warning","Message":"an error"}"#, "warn"),
            (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"an error","@l":"Verbose"}"#, "trace"),
            (r#"{"@t":"2026-12-22T13:00:00Z","@mt":"an error"}"#, "info"),
            ("[13:00:00 WRN] error rate", "warn"),
            ("2026-12-22 13:00:00 [FTL] x", "fatal"),
            ("it goes to inf or +Inf", "unknown"),
            // colours, with the raw escape character and as agents encode it
            ("\u{1b}[1;31mFATAL\u{1b}[0m: error", "fatal"),
            ("13:00 \u{1b}[35mdebug\u{1b}[0m an error", "debug"),
            ("\u{1b}[90m13:00\u{1b}[0m \u{1b}[32mINF\u{1b}[0m an error", "info"),
            (r"#033[33mwarning#033[0m an error", "warn"),
            (r#"{"level":"\u001b[33mwarn\u001b[39m","message":"an error"}"#, "warn"),
            (r#"{"log":"\u001b[34mdebug\u001b[39m: an error"}"#, "debug"),
            ("level=\u{1b}[31merror\u{1b}[0m info", "error"),
            ("[farmerror [0;xmerror", "unknown"),
        ];
        for (line, level) in cases {
            assert_eq!(detector.of_line(line.as_bytes()), *level, "{line}");
        }
    }

    #[test]
    fn severity_numbers() {
        for (text, level) in [("1", "trace"), ("8", "debug"), ("12", "info"), ("24", "fatal"), ("25", "unknown")] {
            assert_eq!(of_severity_number(text), level);
        }
    }

    #[test]
    fn the_first_configured_name_wins() {
        let names = names();
        let detector = LevelDetector::new(&names);
        type Pairs<'a> = &'a [(&'a str, &'a str)];
        let cases: [(Pairs<'_>, Option<&str>); 6] = [
            (&[("lvl", "info"), ("severity", "WARN"), ("other", "fatal")], Some("warn")),
            (&[("severity", "WARN"), ("level", "")], Some("warn")),
            (&[("level", "notice")], Some("info")),
            (&[("level", "50")], Some("error")),
            (&[("level", "loud")], Some("loud")),
            (&[("levels", "info"), ("lv", "info")], None),
        ];
        for (pairs, expect) in cases {
            assert_eq!(detector.of_pairs(pairs.iter().copied()), expect, "{pairs:?}");
        }
    }
}
