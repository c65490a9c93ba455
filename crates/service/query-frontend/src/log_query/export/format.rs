//! The formats of an export.

use std::sync::Arc;

use skald_http_formats::json;
use skald_logql_engine::LogEntry;

use super::{
    columns::{Columns, TIMESTAMP},
    table::{self, Cell, Syntax},
};
use crate::error::QueryError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// One object for each line, with the keys of `logcli`.
    JsonLines,
    /// The same with the categories of labels apart, as a push needs them.
    Categorized,
    /// The time, all labels in one cell, and the line.
    Csv,
    /// Chosen columns.
    Table(Arc<Columns>, Syntax),
    /// The bytes of each line, and a line feed.
    Raw,
}

impl Format {
    pub(crate) fn parse(name: &str, columns: &str) -> Result<Self, QueryError> {
        let table = |syntax| Ok(Self::Table(Arc::new(Columns::parse(columns)?), syntax));
        match name {
            "" | "csv" if !columns.is_empty() => table(Syntax::Csv),
            "jsonl" if !columns.is_empty() => table(Syntax::JsonLines),
            _ if !columns.is_empty() => {
                Err(QueryError::bad_request("columns can be chosen only for the formats csv and jsonl"))
            }
            "" | "jsonl" => Ok(Self::JsonLines),
            "categorized" => Ok(Self::Categorized),
            "csv" => Ok(Self::Csv),
            "raw" => Ok(Self::Raw),
            _ => Err(QueryError::bad_request("format must be jsonl, categorized, csv or raw")),
        }
    }

    /// Returns the syntax of the text, unless it is raw.
    pub(crate) fn syntax(&self) -> Option<Syntax> {
        match self {
            Self::JsonLines | Self::Categorized => Some(Syntax::JsonLines),
            Self::Csv => Some(Syntax::Csv),
            Self::Table(_, syntax) => Some(*syntax),
            Self::Raw => None,
        }
    }

    /// Returns the headers of a response with this `syntax`.
    pub(crate) fn headers(syntax: Option<Syntax>) -> [(&'static str, &'static str); 3] {
        let (content_type, disposition) = match syntax {
            Some(Syntax::JsonLines) => ("application/x-ndjson", "attachment; filename=\"logs.jsonl\""),
            Some(Syntax::Csv) => ("text/csv; charset=utf-8", "attachment; filename=\"logs.csv\""),
            None => ("text/plain; charset=utf-8", "attachment; filename=\"logs.txt\""),
        };
        [("content-type", content_type), ("content-disposition", disposition), ("x-content-type-options", "nosniff")]
    }

    /// Returns the text before the first line.
    pub(crate) fn heading(&self) -> Vec<u8> {
        match self {
            Self::Csv => b"timestamp,labels,line\r\n".to_vec(),
            Self::Table(columns, syntax) => syntax.heading(columns.names()),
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
        match self.syntax() {
            Some(Syntax::JsonLines) => json::pairs(&mut out, [("error", text.as_str())].into_iter()),
            Some(Syntax::Csv) => table::quoted(&mut out, &text),
            None => out = text.into_bytes(),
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
                out.extend_from_slice(b",\"timestamp\":\"");
                table::time(out, entry.timestamp());
                out.extend_from_slice(b"\"}");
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
                table::time(out, entry.timestamp());
                out.push(b',');
                table::quoted_labels(out, entry.labels());
                out.push(b',');
                table::quoted(out, &String::from_utf8_lossy(entry.line()));
                out.push(b'\r');
            }
            Self::Table(columns, syntax) => {
                let mut row = syntax.row(out);
                for (name, value) in columns.names().zip(columns.values(entry)) {
                    row.push(name, if name == TIMESTAMP { Cell::Time(entry.timestamp()) } else { Cell::Text(&value) });
                }
                return row.end();
            }
            Self::Raw => out.extend_from_slice(entry.line()),
        }
        out.push(b'\n');
    }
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
        let entries = evaluator.finish();
        let text = |name| {
            let format = Format::parse(name, "app, app_extracted,user,http.status,took,id,tags,@none").unwrap();
            String::from_utf8(format.heading()).unwrap() + &encode(&format, &entries)
        };
        let expect = [
            r#""timestamp","app","app_extracted","user","http.status","took","id","tags","'@none""#,
            r#"1970-01-01T00:00:00.000000001Z,"shop","own","'=1+1",502,-1.5,"'007","a, b","""#,
        ];
        assert_eq!(text("csv"), expect.join("\r\n") + "\r\n");
        let expect = concat!(
            r#"{"timestamp":"1970-01-01T00:00:00.000000001Z","app":"shop","app_extracted":"own","user":"=1+1","#,
            r#""http.status":"502","took":"-1.5","id":"007","tags":"a, b"}"#,
        );
        assert_eq!(text("jsonl"), format!("{expect}\n"));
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
}
