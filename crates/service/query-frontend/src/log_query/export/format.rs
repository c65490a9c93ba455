//! The formats of an export.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use skald_http_formats::json;
use skald_logql_engine::LogEntry;
use skald_model::write_pairs;

use super::columns::{Columns, TIMESTAMP};
use crate::error::QueryError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// One object for each line, with the keys of `logcli`.
    JsonLines,
    /// The same with the categories of labels apart, as a push needs them.
    Categorized,
    /// The time, all labels in one cell, and the line.
    Csv,
    /// CSV with chosen columns.
    Table(Arc<Columns>),
    /// The bytes of each line, and a line feed.
    Raw,
}

impl Format {
    pub(crate) fn parse(name: &str, columns: &str) -> Result<Self, QueryError> {
        match name {
            "" | "csv" if !columns.is_empty() => Ok(Self::Table(Arc::new(Columns::parse(columns)?))),
            _ if !columns.is_empty() => Err(QueryError::bad_request("columns can be chosen only for the format csv")),
            "" | "jsonl" => Ok(Self::JsonLines),
            "categorized" => Ok(Self::Categorized),
            "csv" => Ok(Self::Csv),
            "raw" => Ok(Self::Raw),
            _ => Err(QueryError::bad_request("format must be jsonl, categorized, csv or raw")),
        }
    }

    /// Returns the headers of the response.
    pub(crate) fn headers(&self) -> [(&'static str, &'static str); 3] {
        let (content_type, disposition) = match self {
            Self::JsonLines | Self::Categorized => ("application/x-ndjson", "attachment; filename=\"logs.jsonl\""),
            Self::Csv | Self::Table(_) => ("text/csv; charset=utf-8", "attachment; filename=\"logs.csv\""),
            Self::Raw => ("text/plain; charset=utf-8", "attachment; filename=\"logs.txt\""),
        };
        [("content-type", content_type), ("content-disposition", disposition), ("x-content-type-options", "nosniff")]
    }

    /// Returns the text before the first line.
    pub(crate) fn heading(&self) -> Vec<u8> {
        match self {
            Self::Csv => b"timestamp,labels,line\r\n".to_vec(),
            Self::Table(columns) => {
                let mut out = Vec::new();
                cells(&mut out, columns.names(), cell);
                out.push(b'\n');
                out
            }
            Self::JsonLines | Self::Categorized | Self::Raw => Vec::new(),
        }
    }

    /// Returns the text after the last line. A proxy may pass on a transfer that broke off as a complete one.
    pub(crate) fn ending(&self) -> Vec<u8> {
        if *self == Self::Categorized { b"{\"end\":true}\n".to_vec() } else { Vec::new() }
    }

    /// Returns the last line of an export that has failed.
    pub(crate) fn failure(&self, error: &QueryError) -> Vec<u8> {
        let text = format!("export failed: {error}").replace('\n', " ");
        let mut out = Vec::new();
        match self {
            Self::JsonLines | Self::Categorized => json::pairs(&mut out, [("error", text.as_str())].into_iter()),
            Self::Csv | Self::Table(_) => cell(&mut out, &text),
            Self::Raw => out = text.into_bytes(),
        }
        out.push(b'\n');
        out
    }

    pub(super) fn write(&self, out: &mut Vec<u8>, entry: LogEntry<'_>) {
        match self {
            Self::JsonLines => {
                out.extend_from_slice(b"{\"labels\":");
                json::pairs(out, entry.labels());
                out.extend_from_slice(b",\"line\":");
                json::string(out, entry.line());
                json::plain(out, format_args!(",\"timestamp\":\"{:.9}\"}}", time_of(entry)));
            }
            Self::Categorized => {
                out.extend_from_slice(b"{\"stream\":");
                json::labels(out, entry.stream());
                out.extend_from_slice(b",\"value\":");
                let categories = [entry.structured_metadata(), entry.parsed()];
                json::log_entry(out, entry.timestamp().0, entry.line(), Some(categories), &[]);
                out.push(b'}');
            }
            Self::Csv => {
                let mut labels = String::new();
                write_pairs(&mut labels, entry.labels()).expect("writing to memory cannot fail");
                json::plain(out, format_args!("{:.9},", time_of(entry)));
                cell(out, &labels);
                out.push(b',');
                cell(out, &String::from_utf8_lossy(entry.line()));
                out.push(b'\r');
            }
            Self::Table(columns) => {
                cells(out, columns.names().zip(columns.values(entry)), |out, (name, value)| match name {
                    TIMESTAMP => json::plain(out, format_args!("{:.9}", time_of(entry))),
                    _ if is_exact_number(&value) => out.extend_from_slice(value.as_bytes()),
                    _ => cell(out, &value),
                })
            }
            Self::Raw => out.extend_from_slice(entry.line()),
        }
        out.push(b'\n');
    }
}

fn time_of(entry: LogEntry<'_>) -> jiff::Timestamp {
    jiff::Timestamp::from_nanosecond(entry.timestamp().0.into()).expect("64 bits of nanoseconds are in range")
}

/// Writes a row of CSV without its line feed.
fn cells<T>(out: &mut Vec<u8>, items: impl Iterator<Item = T>, write: impl Fn(&mut Vec<u8>, T)) {
    for (at, item) in items.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write(out, item);
    }
    out.push(b'\r');
}

/// Returns whether a spreadsheet reads `text` as a number and shows it unchanged, so that a column of them can be added
/// up. `007`, `1.10` and long identifiers are none.
fn is_exact_number(text: &str) -> bool {
    const DIGITS_MAX: usize = 11;
    text.len() <= DIGITS_MAX && text.parse::<f64>().is_ok_and(|number| number.is_finite() && number.to_string() == text)
}

/// Writes a quoted cell. An apostrophe keeps a spreadsheet from running it as a formula or converting it.
fn cell(out: &mut Vec<u8>, text: &str) {
    let trimmed = text.trim();
    out.push(b'"');
    if text.starts_with(['\t', '\r']) || trimmed.starts_with(['=', '+', '-', '@']) || is_value(trimmed) {
        out.push(b'\'');
    }
    out.extend_from_slice(text.replace('"', "\"\"").as_bytes());
    out.push(b'"');
}

/// Returns whether `text` looks like a number, a date, a time or a truth value.
fn is_value(text: &str) -> bool {
    let is_numeric = !text.contains(char::is_alphabetic) && text.contains(char::is_numeric) && !is_address(text);
    is_numeric || text.parse::<f64>().is_ok() || ["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Returns whether `text` is an IP address, perhaps with a port or the length of a prefix.
fn is_address(text: &str) -> bool {
    let address = text.split_once('/').map_or(text, |(address, _)| address);
    address.parse::<IpAddr>().is_ok() || text.parse::<SocketAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use skald_logql_engine::LogEntries;

    use super::*;

    fn encode(format: &Format, entries: &LogEntries) -> String {
        let mut out = Vec::new();
        entries.iter().for_each(|entry| format.write(&mut out, entry));
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn categories_stay_apart() {
        let rows = [("x", 7, "a=1", &[("trace", "t")][..])];
        let entries = crate::tests::answer("{app=`x`} | logfmt", skald_model::Direction::Forward, &rows);
        let expect =
            r#"{"stream":{"app":"x"},"value":["7","a=1",{"structuredMetadata":{"trace":"t"},"parsed":{"a":"1"}}]}"#;
        assert_eq!(encode(&Format::parse("categorized", "").unwrap(), &entries), format!("{expect}\n"));
    }

    #[test]
    fn chosen_columns() {
        let mut rows = skald_model::RowsBuilder::new();
        let line = br#"{"app":"own","user":"=1+1","http":{"status":502},"id":"007","tags":["a","b"]}"#;
        let labels = skald_model::Labels::from_pairs([("app", "shop")]);
        rows.push(&labels, skald_model::Timestamp(1), 0, line, [("took", &b"-1.5"[..])]);
        let (start, end) = (skald_model::Timestamp(0), skald_model::Timestamp(2));
        let params = skald_logql_engine::LogParams {
            start,
            end,
            direction: skald_model::Direction::Forward,
            limit: 1,
            interval_ns: 0,
        };
        let log = skald_logql::parse_log_selector(r#"{app="shop"}"#).unwrap();
        let mut evaluator = skald_logql_engine::LogEvaluator::new(&log, params).unwrap();
        evaluator.push(&rows.finish()).unwrap();
        let format = Format::parse("csv", "app, app_extracted,user,http.status,took,id,tags,@none").unwrap();
        let text = String::from_utf8(format.heading()).unwrap() + &encode(&format, &evaluator.finish());
        let expect = [
            r#""timestamp","app","app_extracted","user","http.status","took","id","tags","'@none""#,
            r#"1970-01-01T00:00:00.000000001Z,"shop","own","'=1+1",502,-1.5,"'007","a, b","""#,
        ];
        assert_eq!(text, expect.join("\r\n") + "\r\n");
        assert!(Format::parse("raw", "a").is_err() && Format::parse("csv", "a,,b").is_err());
    }

    #[test]
    fn fields_named_like_the_time_or_the_line_have_a_suffix() {
        let format = Format::parse("csv", "timestamp_extracted,line_extracted").unwrap();
        let metadata = &[("line", "42"), ("timestamp", "noon")][..];
        for (stages, line, metadata) in [
            ("", "timestamp=noon line=42", &[][..]),
            ("", "text", metadata),
            ("| logfmt | line_format `text`", "timestamp=noon line=42", &[][..]),
        ] {
            let query = format!("{{app=`x`}} {stages}");
            let entries = crate::tests::answer(&query, skald_model::Direction::Forward, &[("x", 7, line, metadata)]);
            assert_eq!(encode(&format, &entries), "1970-01-01T00:00:00.000000007Z,\"noon\",42\r\n", "{line} {stages}");
        }
    }

    #[test]
    fn columns_in_any_script() {
        let mut rows = skald_model::RowsBuilder::new();
        let line = r#"{"결과":"실패","\uc9c0\uc5ed":"부산","주문":{"번호":7},"größe":9}"#;
        let labels = skald_model::Labels::from_pairs([("app", "shop")]);
        rows.push(&labels, skald_model::Timestamp(1), 0, line.as_bytes(), [("код", &b"5"[..])]);
        let rows = rows.finish();
        for (stages, expect) in [
            ("", r#""실패","부산","",7,9,"",9,5"#),
            ("| json", r#""실패","부산","",7,9,"",9,5"#),
            ("| json | line_format `x`", r#""","","","",9,9,9,5"#),
        ] {
            let (start, end) = (skald_model::Timestamp(0), skald_model::Timestamp(2));
            let direction = skald_model::Direction::Forward;
            let params = skald_logql_engine::LogParams { start, end, direction, limit: 1, interval_ns: 0 };
            let log = skald_logql::parse_log_selector(&format!("{{app=`shop`}} {stages}")).unwrap();
            let mut evaluator = skald_logql_engine::LogEvaluator::new(&log, params).unwrap();
            evaluator.push(&rows).unwrap();
            let format = Format::parse("csv", "결과,지역,상태,주문.번호,größe,grüße,gr__e,код").unwrap();
            let text = encode(&format, &evaluator.finish());
            assert_eq!(text.trim_end().split_once(',').unwrap().1, expect, "{stages}");
        }
    }

    #[test]
    fn cells_stay_text() {
        for (text, expect) in [
            ("a,\"b\"\nc", "a,\"\"b\"\"\nc"),
            (" =1+1", "' =1+1"),
            ("@a", "'@a"),
            ("007", "'007"),
            ("1/2", "'1/2"),
            ("1.2.3", "'1.2.3"),
            ("203.0.113.7", "203.0.113.7"),
            ("203.0.113.7:22", "203.0.113.7:22"),
            ("TRUE", "'TRUE"),
            ("", ""),
        ] {
            let mut out = Vec::new();
            cell(&mut out, text);
            assert_eq!(String::from_utf8(out).unwrap(), format!("\"{expect}\""));
        }
    }
}
