//! Normalizes responses for comparison.

use std::fmt;

use serde_json::Value;

/// Relative tolerance for sample values, because the two servers sum in different orders.
const TOLERANCE: f64 = 1e-9;

/// A server's normalized response.
pub(crate) enum Response {
    /// A query result: its type, and its streams or series in order, each with its labels.
    Result { kind: String, parts: Vec<(String, Vec<Point>)> },
    /// Any other JSON. Its lists are sorted, because the API does not guarantee their order.
    Document(Value),
    /// An error status and its text.
    Error { status: u16, text: String },
}

/// A line or a sample, with its timestamp as text.
#[derive(Debug, PartialEq)]
pub(crate) enum Point {
    Line(String, String),
    Sample(String, f64),
}

impl Response {
    pub(crate) fn read(status: u16, text: &str) -> Self {
        let body: Option<Value> = serde_json::from_str(text).ok();
        match body {
            Some(body) if status == 200 => match body["data"]["resultType"].as_str() {
                Some(kind) => Self::Result { kind: kind.to_owned(), parts: parts(kind, &body["data"]["result"]) },
                None => Self::Document(sorted(body)),
            },
            _ => Self::Error { status, text: text.trim().to_owned() },
        }
    }

    pub(crate) fn agrees(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Result { kind, parts }, Self::Result { kind: other_kind, parts: other_parts }) => {
                kind == other_kind
                    && parts.len() == other_parts.len()
                    && parts.iter().zip(other_parts).all(|((labels, points), (other_labels, other_points))| {
                        labels == other_labels
                            && points.len() == other_points.len()
                            && points.iter().zip(other_points).all(|(a, b)| a.agrees(b))
                    })
            }
            (Self::Document(a), Self::Document(b)) => a == b,
            (Self::Error { status, text }, Self::Error { status: other_status, text: other_text }) => {
                status == other_status && text == other_text
            }
            _ => false,
        }
    }
}

impl Point {
    fn agrees(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Sample(time, a), Self::Sample(other_time, b)) => time == other_time && numbers_agree(*a, *b),
            _ => self == other,
        }
    }
}

/// Whether two sample values differ by rounding at most.
pub(crate) fn numbers_agree(a: f64, b: f64) -> bool {
    a == b || (a.is_nan() && b.is_nan()) || (a - b).abs() <= TOLERANCE * a.abs().max(b.abs())
}

fn parts(kind: &str, result: &Value) -> Vec<(String, Vec<Point>)> {
    let items = result.as_array().map_or(&[][..], Vec::as_slice);
    // A scalar is a bare pair.
    if kind == "scalar" {
        return vec![(String::new(), vec![sample(items)])];
    }
    let part = |item: &Value| {
        let labels = if item["stream"].is_object() { &item["stream"] } else { &item["metric"] };
        let points = match (&item["values"], &item["value"]) {
            (Value::Array(values), _) => values.iter().map(|value| point(kind, value)).collect(),
            (_, value) => vec![point(kind, value)],
        };
        (labels.to_string(), points)
    };
    items.iter().map(part).collect()
}

fn sorted(value: Value) -> Value {
    match value {
        Value::Array(items) => {
            let mut items: Vec<Value> = items.into_iter().map(sorted).collect();
            items.sort_by_cached_key(Value::to_string);
            Value::Array(items)
        }
        Value::Object(fields) => fields.into_iter().map(|(name, value)| (name, sorted(value))).collect(),
        other => other,
    }
}

fn point(kind: &str, value: &Value) -> Point {
    match value.as_array() {
        Some(pair) if kind != "streams" => sample(pair),
        // An optional third element holds the categorized labels.
        Some(parts) => {
            let text: Vec<String> = parts
                .iter()
                .skip(1)
                .map(|part| part.as_str().map_or_else(|| part.to_string(), str::to_owned))
                .collect();
            Point::Line(parts.first().map(text_of).unwrap_or_default(), text.join(" "))
        }
        None => Point::Line(String::new(), value.to_string()),
    }
}

fn sample(pair: &[Value]) -> Point {
    let time = pair.first().and_then(Value::as_f64).unwrap_or(f64::NAN);
    let value = pair.get(1).map(text_of).unwrap_or_default();
    Point::Sample(format!("{time:.3}"), value.replace("Inf", "inf").parse().unwrap_or(f64::NAN))
}

fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Error { status, text } => write!(f, "{status} {text}"),
            Self::Document(body) => write!(f, "{body}"),
            Self::Result { kind, parts } => {
                write!(f, "{kind}")?;
                for (labels, points) in parts {
                    write!(f, "\n    {labels}")?;
                    for point in points {
                        match point {
                            Point::Line(time, text) => write!(f, " [{time} {text}]")?,
                            Point::Sample(time, value) => write!(f, " {value}@{time}")?,
                        }
                    }
                }
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matrix(labels: &str, value: &str) -> Response {
        Response::read(
            200,
            &format!(
                r#"{{"data":{{"resultType":"matrix","result":[{{"metric":{labels},"values":[[1,"{value}"]]}}]}}}}"#
            ),
        )
    }

    #[test]
    fn equal_answers_agree_and_others_do_not() {
        let cases = [
            (matrix(r#"{"a":"1"}"#, "0.1"), matrix(r#"{"a":"1"}"#, "0.10000000000000001"), true),
            (matrix(r#"{"a":"1"}"#, "NaN"), matrix(r#"{"a":"1"}"#, "NaN"), true),
            (matrix(r#"{"a":"1"}"#, "+Inf"), matrix(r#"{"a":"1"}"#, "+Inf"), true),
            (matrix(r#"{"a":"1"}"#, "1"), matrix(r#"{"a":"1"}"#, "1.001"), false),
            (matrix(r#"{"a":"1"}"#, "1"), matrix(r#"{"a":"2"}"#, "1"), false),
            (Response::read(400, "parse error"), Response::read(400, "parse error\n"), true),
            (Response::read(400, "parse error"), Response::read(422, "parse error"), false),
            (Response::read(400, "parse error"), matrix(r#"{"a":"1"}"#, "1"), false),
            (Response::read(200, r#"{"data":["a","b"]}"#), Response::read(200, r#"{"data":["b","a"]}"#), true),
            (Response::read(200, r#"{"data":["a","b"]}"#), Response::read(200, r#"{"data":["b"]}"#), false),
            (Response::read(200, r#"{"data":"a\n  | b"}"#), Response::read(200, r#"{"data":"a | b"}"#), false),
            (Response::read(200, r#"{"data":"a | b"}"#), Response::read(200, r#"{"data":"a | c"}"#), false),
        ];
        for (n, (a, b, agree)) in cases.iter().enumerate() {
            assert_eq!(a.agrees(b), *agree, "case {n}: {a} and {b}");
        }
    }
}
