//! Parses the files of queries in `benches/peers`.
//!
//! A query is a paragraph, and `#` begins a comment line:
//!
//! ```text
//! group: name | range 60 | ranks
//! the query in LogQL
//! the query in LogsQL, whose result is called `value` or `hits`
//! $variable = first, second
//! ```
//!
//! The first line holds the name with an optional group, the [`Form`] and an optional [`Check`]. A form that ends with
//! `over 300` covers only the last 300 seconds. With variables, all
//! combinations of their values run as one query. In generated data, `$id` is an identifier that occurs in one line, or
//! the name of a pod. In a folder of logs, variables can be [picked](super::picks) from the lines.

use std::ops::Range;

use anyhow::{Context, Result, bail, ensure};

use super::address::Product;

pub(super) const MIX: &str = include_str!("../../peers/mix.txt");
pub(super) const DASHBOARDS: &str = include_str!("../../peers/dashboards.txt");
pub(super) const RECENT: &str = include_str!("../../peers/recent.txt");
pub(super) const PODS: &str = include_str!("../../peers/pods.txt");

pub(super) struct Query {
    pub(super) group: Option<String>,
    /// The group and the name.
    pub(super) title: String,
    pub(super) form: Form,
    /// The query covers only this many seconds at the end of the data.
    seconds: Option<i64>,
    pub(super) check: Check,
    pub(super) texts: Vec<Text>,
}

/// The same question in both languages.
pub(super) struct Text {
    pub(super) logql: String,
    pub(super) logsql: String,
}

/// The kind of request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// `lines 1000`: the latest lines.
    Lines { limit: u32 },
    /// `range 60`: a sample every `step` seconds.
    Range { step: i64 },
    /// `instant`: one sample at the end of the data.
    Instant,
    /// `labels`: the names of the labels of a selector's streams, or with `{}` of all.
    Labels,
    /// `values pod`: the values of a label.
    Values { label: String },
    /// `series`: the labels of each stream.
    Series,
    /// `volume`: the bytes by the selector's labels.
    Volume,
    /// `detected_labels`: the labels that Logs Drilldown offers.
    DetectedLabels,
    /// `detected_fields`: the fields that it offers.
    DetectedFields,
}

/// The part of two answers that must agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Check {
    /// The default: times, labels and values of samples, or times and text of lines.
    Exact,
    /// `ranks`: no labels, because `topk` may choose any of several equal series.
    Ranks,
    /// `totals`: between different products, only the sum at each time, because they detect levels differently.
    Totals,
    /// `series`: between the languages, no values, because they define quantiles and the size of a line differently.
    Series,
    /// `names`: between different products, no values, because they estimate them.
    Names,
    /// `unchecked`: between different products nothing, because each chooses what to list.
    Unchecked,
}

impl Query {
    /// Returns the range of a request to `product`, within `all` seconds of data.
    pub(super) fn range(&self, all: &Range<i64>, product: Product) -> Range<i64> {
        let Some(seconds) = self.seconds else { return all.clone() };
        // A step of LogQL counts the lines before its time, and a bucket of LogsQL the lines after it.
        let first_step = match self.form {
            Form::Range { step } if product != Product::VictoriaLogs => step,
            _ => 0,
        };
        all.end - seconds + first_step..all.end
    }
}

impl Text {
    fn with(&self, variable: &str, value: &str) -> Self {
        Self { logql: self.logql.replace(variable, value), logsql: self.logsql.replace(variable, value) }
    }
}

pub(super) fn parse(file: &str) -> Result<Vec<Query>> {
    let lines: Vec<&str> = file.lines().filter(|line| !line.starts_with('#')).collect();
    ensure!(lines.iter().any(|line| !line.trim().is_empty()), "the file has no query");
    let paragraphs = lines.split(|line| line.trim().is_empty()).filter(|paragraph| !paragraph.is_empty());
    paragraphs.map(|paragraph| query(paragraph).with_context(|| format!("query `{}`", paragraph[0]))).collect()
}

fn query(paragraph: &[&str]) -> Result<Query> {
    let &[head, logql, logsql, ref variables @ ..] = paragraph else { bail!("LogQL or LogsQL is missing") };
    let mut head = head.splitn(3, " | ");
    let title = head.next().unwrap_or_default();
    let form = head.next().unwrap_or_default();
    let (form, seconds) = match form.split_once(" over ") {
        Some((form, seconds)) => (form, Some(seconds.parse::<u32>()?.into())),
        None => (form, None),
    };
    let form = match form.split(' ').collect::<Vec<_>>()[..] {
        ["lines", limit] => Form::Lines { limit: limit.parse()? },
        ["range", step] => Form::Range { step: step.parse()? },
        ["instant"] => Form::Instant,
        ["labels"] => Form::Labels,
        ["values", label] => Form::Values { label: label.to_owned() },
        ["series"] => Form::Series,
        ["volume"] => Form::Volume,
        ["detected_labels"] => Form::DetectedLabels,
        ["detected_fields"] => Form::DetectedFields,
        _ => {
            bail!("unknown form: the name is followed by ` | ` and, for example, `lines 100`, `range 60` or `instant`")
        }
    };
    let check = match head.next() {
        None => Check::Exact,
        Some("ranks") => Check::Ranks,
        Some("totals") => Check::Totals,
        Some("series") => Check::Series,
        Some("names") => Check::Names,
        Some("unchecked") => Check::Unchecked,
        Some(_) => bail!("the check is none of ranks, totals, series, names and unchecked"),
    };
    let mut texts = vec![Text { logql: logql.to_owned(), logsql: logsql.to_owned() }];
    for line in variables {
        let (variable, values) = line.split_once(" = ").context("a variable without values")?;
        texts = texts.iter().flat_map(|text| values.split(", ").map(|value| text.with(variable, value))).collect();
    }
    let group = title.split_once(": ").map(|(group, _)| group.to_owned());
    Ok(Query { group, title: title.to_owned(), form, seconds, check, texts })
}

/// Checks that the LogQL parses, and that both languages ask in the query's form.
#[cfg(test)]
pub(super) fn assert_fits_its_form(query: &Query) {
    for Text { logql, logsql } in query.texts.iter().filter(|text| text.logql != "{}") {
        skald_logql::parse(logql).unwrap_or_else(|error| panic!("{logql}: {error}"));
        let is_log_query = skald_logql::parse_log_selector(logql).is_ok();
        assert_eq!(is_log_query, !matches!(query.form, Form::Range { .. } | Form::Instant), "{logql}");
        // LogsQL's buckets equal LogQL's windows only if both are as long as the step.
        if let Form::Range { step } = query.form {
            assert!(logql.contains(&format!("[{}m]", step / 60)), "{logql}");
            assert!(logsql.contains(&format!("_time:{}m", step / 60)), "{logsql}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_logql_parses_and_fits_its_form() {
        let real =
            crate::peers::picks::replace(include_str!("../../peers/real.txt"), |_, _| Ok("x".to_owned())).unwrap();
        for file in [MIX, DASHBOARDS, RECENT, PODS, &real] {
            parse(file).unwrap().iter().for_each(assert_fits_its_form);
        }
    }

    #[test]
    fn expands_all_combinations_of_variables() {
        let queries = parse("# note\n\ng: n | instant | ranks\n$a$b\n$b\n$a = 1, 2\n$b = x, y\n").unwrap();
        let texts: Vec<String> =
            queries[0].texts.iter().map(|text| format!("{} {}", text.logql, text.logsql)).collect();
        assert_eq!(texts, ["1x x", "1y y", "2x x", "2y y"]);
        assert_eq!(queries[0].group.as_deref(), Some("g"));
        assert_eq!(queries[0].check, Check::Ranks);
    }

    #[test]
    fn both_languages_cover_the_same_lines_of_a_short_range() {
        for (form, starts) in
            [("range 60 over 300", [760, 700]), ("lines 9 over 300", [700, 700]), ("range 60", [0, 0])]
        {
            let query = &parse(&format!("n | {form}\na\nb")).unwrap()[0];
            assert_eq!([Product::Skald, Product::VictoriaLogs].map(|it| query.range(&(0..1000), it).start), starts);
        }
    }

    #[test]
    fn rejects_malformed_queries() {
        for file in [
            "# n\n",
            "n | values\na\nb",
            "n | instant\na",
            "n\na\nb",
            "n | range x\na\nb",
            "n | instant | x\na\nb",
            "n | instant\na\nb\nc",
        ] {
            assert!(parse(file).is_err(), "{file}");
        }
    }
}
