//! Brings answers in LogQL and LogsQL to one form, and compares them.

use anyhow::{Context, Result};
use serde_json::{Map, Value};
use skald_compare::numbers_agree;
use skald_logql::label_names::sanitize;

use super::{
    address::Product,
    suite::{Check, Form},
};

pub(super) struct Answer {
    product: Product,
    has_lines: bool,
    rows: Vec<Row>,
}

/// A sample, a line or an item of a list.
#[derive(Clone, Debug)]
struct Row {
    /// Nanoseconds for a line, and seconds for a sample of a range query.
    time: Option<i64>,
    /// The labels of a sample, or the text of a line or item.
    key: String,
    value: f64,
}

impl Answer {
    pub(super) fn read(product: Product, form: &Form, body: &[u8]) -> Result<Self> {
        let rows = match product {
            Product::Skald | Product::Loki => logql_rows(form, &serde_json::from_slice(body)?),
            Product::VictoriaLogs => logsql_rows(form, std::str::from_utf8(body)?),
        };
        let rows = rows.with_context(|| format!("{product:?}'s answer has an unknown form"))?;
        Ok(Self { product, has_lines: matches!(form, Form::Lines { .. }), rows })
    }

    /// Sums the samples whose only label is `name` with `value`.
    pub(super) fn value_of(&self, name: &str, value: &str) -> f64 {
        let key = labels(&Map::from_iter([(name.to_owned(), value.into())]));
        self.rows.iter().filter(|row| row.key == key).fold(0.0, |sum, row| sum + row.value)
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Describes the first difference from `expected`.
    pub(super) fn difference(&self, expected: &Self, check: Check) -> Option<String> {
        let ours = self.comparable(expected.product, check);
        let theirs = expected.comparable(self.product, check);
        for (our, their) in ours.iter().zip(&theirs) {
            if our.time != their.time || our.key != their.key || !numbers_agree(our.value, their.value) {
                return Some(format!("{our:?} instead of {their:?}"));
            }
        }
        (ours.len() != theirs.len()).then(|| format!("{} rows instead of {}", ours.len(), theirs.len()))
    }

    /// Returns the rows in order, without the parts that may differ in an answer of `other`.
    fn comparable(&self, other: Product, check: Check) -> Vec<Row> {
        let across_languages = (self.product == Product::VictoriaLogs) != (other == Product::VictoriaLogs);
        let across_products = self.product != other;
        if across_products && check == Check::Unchecked {
            return Vec::new();
        }
        let only_totals = across_products && check == Check::Totals;
        // VictoriaLogs keeps the fields of a JSON line, but not its text.
        let only_times = across_languages && self.has_lines;
        let mut rows = self.rows.clone();
        for row in &mut rows {
            if only_totals || only_times || check == Check::Ranks {
                row.key.clear();
            }
            if (across_languages && check == Check::Series) || (across_products && check == Check::Names) {
                row.value = 1.0;
            }
        }
        if across_languages {
            // LogsQL counts zero where LogQL has no sample.
            rows.retain(|row| row.value != 0.0);
        }
        rows.sort_by(|a, b| a.time.cmp(&b.time).then_with(|| a.key.cmp(&b.key)).then(a.value.total_cmp(&b.value)));
        if only_totals {
            return rows.chunk_by(|a, b| a.time == b.time).map(total).collect();
        }
        rows
    }
}

fn total(rows: &[Row]) -> Row {
    Row { value: rows.iter().map(|row| row.value).sum(), ..rows[0].clone() }
}

fn item(text: &str) -> Row {
    Row { time: None, key: text.to_owned(), value: 1.0 }
}

fn logql_rows(form: &Form, body: &Value) -> Option<Vec<Row>> {
    // Loki leaves out an empty list.
    let list = |name: &str| body[name].as_array().into_iter().flatten();
    let label = |detected: &Value| detected["label"].as_str().map(item);
    match form {
        Form::Labels | Form::Values { .. } => list("data").map(|name| name.as_str().map(item)).collect(),
        Form::Series => list("data").map(|series| Some(item(&labels(series.as_object()?)))).collect(),
        Form::DetectedLabels => list("detectedLabels").map(label).collect(),
        Form::DetectedFields => list("fields").map(label).collect(),
        Form::Lines { .. } | Form::Range { .. } | Form::Instant | Form::Volume => logql_result(form, body),
    }
}

fn logql_result(form: &Form, body: &Value) -> Option<Vec<Row>> {
    let mut rows = Vec::new();
    for series in body["data"]["result"].as_array()? {
        let key = series["metric"].as_object().map(labels).unwrap_or_default();
        let points = series["values"].as_array().map_or(std::slice::from_ref(&series["value"]), Vec::as_slice);
        for point in points {
            let text = point[1].as_str()?;
            rows.push(match form {
                Form::Lines { .. } => {
                    Row { time: Some(point[0].as_str()?.parse().ok()?), key: text.to_owned(), value: 1.0 }
                }
                Form::Range { .. } => {
                    Row { time: Some(point[0].as_f64()? as i64), key: key.clone(), value: text.parse().ok()? }
                }
                _ => Row { time: None, key: key.clone(), value: text.parse().ok()? },
            });
        }
    }
    Some(rows)
}

fn logsql_rows(form: &Form, body: &str) -> Option<Vec<Row>> {
    if !matches!(form, Form::Labels | Form::Values { .. } | Form::Series | Form::DetectedLabels) {
        return body.lines().map(|line| logsql_row(form, line)).collect();
    }
    let body: Value = body.parse().ok()?;
    let texts = body["values"].as_array()?.iter().map(|listed| listed["value"].as_str());
    // A stream is written as a selector, with its labels in order.
    let braces: &[char] = if *form == Form::Series { &['{', '}'] } else { &[] };
    texts.map(|text| Some(item(text?.trim_matches(braces)))).collect()
}

fn logsql_row(form: &Form, line: &str) -> Option<Row> {
    let mut fields: Map<String, Value> = serde_json::from_str(line).ok()?;
    let stamp = fields.remove("_time").and_then(|time| time.as_str()?.parse::<jiff::Timestamp>().ok());
    let time = match form {
        Form::Lines { .. } => {
            return Some(Row { time: Some(stamp?.as_nanosecond() as i64), key: labels(&fields), value: 1.0 });
        }
        // LogsQL names a bucket by its start, and LogQL a window by its end.
        Form::Range { step } => Some(stamp?.as_second() + step),
        _ => None,
    };
    let value = fields.remove("value").or_else(|| fields.remove("hits"))?.as_str()?.parse().ok()?;
    Some(Row { time, key: labels(&fields), value })
}

/// Joins labels under their names in LogQL. An empty label equals a missing one.
fn labels(fields: &Map<String, Value>) -> String {
    let present = fields.iter().filter(|(_, value)| value.as_str() != Some(""));
    let mut pairs: Vec<String> = present.map(|(name, value)| format!("{}={value}", sanitize(name))).collect();
    pairs.sort();
    pairs.join(",")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Check::*, Product::*, *};

    /// Returns the product's answer with one sample for each label, all for the first minute.
    fn samples(product: Product, samples: &[(&str, &str)]) -> Answer {
        let body = if product == VictoriaLogs {
            let rows =
                samples.iter().map(|(label, n)| json!({"_time": "1970-01-01T00:00:00Z", "a.b": label, "value": n}));
            rows.map(|row| row.to_string() + "\n").collect()
        } else {
            let series = samples.iter().map(|(label, n)| json!({"metric": {"a_b": label}, "values": [[60, n]]}));
            json!({"data": {"result": series.collect::<Vec<_>>()}}).to_string()
        };
        Answer::read(product, &Form::Range { step: 60 }, body.as_bytes()).unwrap()
    }

    fn line(product: Product, nanos: u8, text: &str) -> Answer {
        let body = match product {
            VictoriaLogs => json!({"_time": format!("1970-01-01T00:00:00.{nanos:09}Z"), "_msg": text}),
            _ => json!({"data": {"result": [{"stream": {}, "values": [[nanos.to_string(), text, {}]]}]}}),
        };
        Answer::read(product, &Form::Lines { limit: 1 }, body.to_string().as_bytes()).unwrap()
    }

    #[test]
    fn a_check_allows_only_its_own_differences() {
        let expected = samples(Skald, &[("x", "1"), ("y", "2")]);
        let cases: [(Product, &[(&str, &str)], Check, bool); 19] = [
            (Loki, &[("y", "2.0000000000001"), ("x", "1")], Exact, true),
            (Loki, &[("x", "1")], Exact, false),
            (Loki, &[("x", "1"), ("z", "2")], Exact, false),
            (Loki, &[("x", "1"), ("y", "2"), ("z", "0")], Exact, false),
            (VictoriaLogs, &[("x", "1"), ("y", "2"), ("z", "0")], Exact, true),
            (VictoriaLogs, &[("x", "1"), ("y", "3")], Exact, false),
            (Loki, &[("z", "1"), ("y", "2")], Ranks, true),
            (Loki, &[("x", "1"), ("y", "3")], Ranks, false),
            (Loki, &[("z", "3")], Totals, true),
            (Loki, &[("z", "4")], Totals, false),
            (Skald, &[("z", "3")], Totals, false),
            (VictoriaLogs, &[("x", "1"), ("y", "3")], Series, true),
            (VictoriaLogs, &[("x", "1"), ("z", "2")], Series, false),
            (Loki, &[("x", "1"), ("y", "3")], Series, false),
            (Loki, &[("x", "1"), ("y", "3")], Names, true),
            (Loki, &[("x", "1")], Names, false),
            (Skald, &[("x", "1"), ("y", "3")], Names, false),
            (Loki, &[], Unchecked, true),
            (Skald, &[], Unchecked, false),
        ];
        for (product, rows, check, agrees) in cases {
            let difference = samples(product, rows).difference(&expected, check);
            assert_eq!(difference.is_none(), agrees, "{product:?} {rows:?} {check:?}: {difference:?}");
        }
    }

    #[test]
    fn lines_agree_in_time_and_within_a_language_in_text() {
        let cases =
            [(Loki, 7, "a", true), (Loki, 7, "b", false), (VictoriaLogs, 7, "b", true), (VictoriaLogs, 8, "a", false)];
        for (product, nanos, text, agrees) in cases {
            let difference = line(product, nanos, text).difference(&line(Skald, 7, "a"), Exact);
            assert_eq!(difference.is_none(), agrees, "{product:?} {nanos} {text}");
        }
    }

    #[test]
    fn lists_agree_in_any_order() {
        let values = Form::Values { label: "a".to_owned() };
        let cases = [
            (Form::Labels, json!(["a", "b"]), ["b", "a"], true),
            (values.clone(), json!(["a", "b"]), ["a", "c"], false),
            (values, json!(["a", "b"]), ["a", "{b}"], false),
            (Form::Series, json!([{"b": "2", "a": "1"}, {"a": "3"}]), [r#"{a="3"}"#, r#"{a="1",b="2"}"#], true),
            (Form::Series, json!([{"a": "1"}, {"a": "3"}]), [r#"{a="3"}"#, r#"{a="1",b="2"}"#], false),
        ];
        for (form, data, listed, agrees) in cases {
            let expected = Answer::read(Skald, &form, json!({"data": data}).to_string().as_bytes()).unwrap();
            let body = json!({"values": listed.map(|value| json!({"value": value, "hits": 7}))}).to_string();
            let answer = Answer::read(VictoriaLogs, &form, body.as_bytes()).unwrap();
            assert_eq!(answer.difference(&expected, Exact).is_none(), agrees, "{listed:?}");
        }
    }

    #[test]
    fn an_unknown_form_is_an_error_and_not_an_empty_answer() {
        for product in [Skald, VictoriaLogs] {
            assert!(Answer::read(product, &Form::Instant, br#"{"n":"1"}"#).is_err());
        }
    }
}
