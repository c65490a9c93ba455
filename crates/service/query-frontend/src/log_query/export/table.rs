//! The rows of a table, as CSV that is safe for spreadsheets or as JSON lines that change no value. Writing a row
//! allocates nothing.

use std::{
    fmt::{self, Write as _},
    net::{IpAddr, SocketAddr},
};

use jiff::fmt::temporal::DateTimePrinter;
use skald_http_formats::json;
use skald_model::{Timestamp, write_pairs};

/// The syntax of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Syntax {
    Csv,
    /// An object for each row. Its values are strings, because readers of JSON round numbers: `0.010` is not `0.01`.
    JsonLines,
}

/// The content of a cell.
#[derive(Clone, Copy)]
pub(super) enum Cell<'a> {
    Time(Timestamp),
    /// Text from a user. As in LogQL, an empty value is a missing one.
    Text(&'a str),
    /// The value of a sample, with which a spreadsheet must be able to calculate however long it is.
    Number(f64),
}

impl Syntax {
    /// Returns the text before the first row.
    pub(super) fn heading<'a>(self, names: impl Iterator<Item = &'a str>) -> Vec<u8> {
        let mut out = Vec::new();
        if self == Self::Csv {
            for (at, name) in names.enumerate() {
                out.extend((at > 0).then_some(b','));
                quoted(&mut out, name);
            }
            out.extend_from_slice(b"\r\n");
        }
        out
    }

    /// Begins a row.
    pub(super) fn row(self, out: &mut Vec<u8>) -> Row<'_> {
        out.extend((self == Self::JsonLines).then_some(b'{'));
        Row { out, syntax: self, is_empty: true }
    }
}

/// A row that is being written.
pub(super) struct Row<'a> {
    out: &'a mut Vec<u8>,
    syntax: Syntax,
    is_empty: bool,
}

impl Row<'_> {
    /// Adds the cell of the next column, which has this `name`.
    pub(super) fn push(&mut self, name: &str, cell: Cell<'_>) {
        let (out, is_json) = (&mut *self.out, self.syntax == Syntax::JsonLines);
        if is_json && matches!(cell, Cell::Text("")) {
            return;
        }
        if !std::mem::take(&mut self.is_empty) {
            out.push(b',');
        }
        if is_json {
            json::string(out, name.as_bytes());
            out.push(b':');
        }
        let quote = is_json.then_some(b'"');
        match cell {
            Cell::Text(text) if is_json => json::string(out, text.as_bytes()),
            Cell::Text(text) if is_exact_number(text) => out.extend_from_slice(text.as_bytes()),
            Cell::Text(text) => quoted(out, text),
            Cell::Time(at) => {
                out.extend(quote);
                time(out, at);
                out.extend(quote);
            }
            Cell::Number(number) if number.is_finite() => {
                out.extend(quote);
                json::plain(out, number);
                out.extend(quote);
            }
            Cell::Number(number) if is_json => json::string(out, skald_logql::format_value(number).as_bytes()),
            // A spreadsheet takes `+Inf` for a formula.
            Cell::Number(number) => quoted(out, &skald_logql::format_value(number)),
        }
    }

    pub(super) fn end(self) {
        self.out.extend_from_slice(if self.syntax == Syntax::Csv { b"\r\n" } else { b"}\n" });
    }
}

/// Writes a time in RFC 3339, with nine decimals.
pub(super) fn time(out: &mut Vec<u8>, at: Timestamp) {
    const PRINTER: DateTimePrinter = DateTimePrinter::new().precision(Some(9));
    let at = jiff::Timestamp::from_nanosecond(at.0.into()).expect("64 bits of nanoseconds are in range");
    PRINTER.print_timestamp(&at, out).expect("writing to memory cannot fail");
}

/// Returns whether a spreadsheet reads `text` as a number and shows it unchanged, so that a column of them can be added
/// up. `007`, `1.10` and long identifiers are none.
fn is_exact_number(text: &str) -> bool {
    const BYTES_MAX: usize = 11;
    if text.len() > BYTES_MAX {
        return false;
    }
    let unsigned = text.strip_prefix('-').unwrap_or(text).as_bytes();
    let (whole, rest) = unsigned.split_at(unsigned.iter().take_while(|byte| byte.is_ascii_digit()).count());
    matches!(whole, [_] | [b'1'..=b'9', ..])
        && match rest {
            [] => true,
            [b'.', decimals @ .., b'1'..=b'9'] => decimals.iter().all(u8::is_ascii_digit),
            _ => false,
        }
}

/// Writes a quoted cell of CSV. An apostrophe keeps a spreadsheet from running it as a formula or converting it.
pub(super) fn quoted(out: &mut Vec<u8>, text: &str) {
    let trimmed = text.trim();
    out.push(b'"');
    if text.starts_with(['\t', '\r']) || trimmed.starts_with(['=', '+', '-', '@']) || is_value(trimmed) {
        out.push(b'\'');
    }
    DoubledQuotes(out).write_str(text).expect("writing to memory cannot fail");
    out.push(b'"');
}

/// Writes a cell of CSV with all `labels`. It begins with a brace, and so is text to a spreadsheet.
pub(super) fn quoted_labels<'a>(out: &mut Vec<u8>, labels: impl Iterator<Item = (&'a str, &'a str)>) {
    out.push(b'"');
    write_pairs(&mut DoubledQuotes(out), labels).expect("writing to memory cannot fail");
    out.push(b'"');
}

/// Writes the inside of a quoted cell.
struct DoubledQuotes<'a>(&'a mut Vec<u8>);

impl fmt::Write for DoubledQuotes<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for (at, part) in text.as_bytes().split(|byte| *byte == b'"').enumerate() {
            if at > 0 {
                self.0.extend_from_slice(b"\"\"");
            }
            self.0.extend_from_slice(part);
        }
        Ok(())
    }
}

/// Returns whether `text` looks like a number, a date, a time or a truth value.
fn is_value(text: &str) -> bool {
    if text.contains(char::is_alphabetic) {
        return text.parse::<f64>().is_ok() || ["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word));
    }
    text.contains(char::is_numeric) && !is_address(text)
}

/// Returns whether `text` is an IP address, perhaps with a port or the length of a prefix.
fn is_address(text: &str) -> bool {
    let address = text.split_once('/').map_or(text, |(address, _)| address);
    address.parse::<IpAddr>().is_ok() || text.parse::<SocketAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(syntax: Syntax, cell: Cell<'_>) -> String {
        let mut out = Vec::new();
        let mut row = syntax.row(&mut out);
        row.push("a", cell);
        row.end();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn cells_stay_text() {
        for (text, expect) in [
            ("a,\"b\"\nc", "a,\"\"b\"\"\nc"),
            (" =1+1", "' =1+1"),
            ("@a", "'@a"),
            ("007", "'007"),
            ("0.010", "'0.010"),
            ("1e5", "'1e5"),
            ("1/2", "'1/2"),
            ("1.2.3", "'1.2.3"),
            ("203.0.113.7", "203.0.113.7"),
            ("203.0.113.7:22", "203.0.113.7:22"),
            ("TRUE", "'TRUE"),
            ("", ""),
        ] {
            assert_eq!(row(Syntax::Csv, Cell::Text(text)), format!("\"{expect}\"\r\n"));
        }
    }

    /// Tries all texts of up to five of these characters.
    #[test]
    fn json_keeps_every_text_and_csv_leaves_only_exact_numbers_bare() {
        let mut texts = vec![String::new()];
        for _ in 0..5 {
            texts = texts.iter().flat_map(|text| "019.-+e\" ".chars().map(move |c| format!("{text}{c}"))).collect();
            for text in &texts {
                let object: serde_json::Value =
                    serde_json::from_str(&row(Syntax::JsonLines, Cell::Text(text))).unwrap();
                assert_eq!(object, serde_json::json!({ "a": text }));
                let csv = row(Syntax::Csv, Cell::Text(text));
                match text.parse::<f64>() {
                    Ok(number) if number.is_finite() && number.to_string() == *text => assert_eq!(csv.trim_end(), text),
                    Ok(_) => assert!(csv.starts_with("\"'"), "{csv}"),
                    Err(_) => assert!(csv.starts_with('"') && !csv[1..].starts_with(['+', '-']), "{csv}"),
                }
            }
        }
        assert!(is_exact_number("-1234.56789") && !is_exact_number("123456789012"));
    }

    #[test]
    fn samples_are_numbers_however_long() {
        for (number, csv, json) in [
            (1.0 / 3.0, "0.3333333333333333", "0.3333333333333333"),
            (-2.0, "-2", "-2"),
            (f64::INFINITY, "\"'+Inf\"", "+Inf"),
        ] {
            assert_eq!(row(Syntax::Csv, Cell::Number(number)), format!("{csv}\r\n"));
            assert_eq!(row(Syntax::JsonLines, Cell::Number(number)), format!("{{\"a\":\"{json}\"}}\n"));
        }
    }
}
