//! Formats responses in the notation of the worked cases.

use std::fmt::Write as _;

use serde_json::Value;
use skald_logql::syntax::duration;
use skald_model::LabelsBuilder;
use skald_worked_cases::Shown;

/// Formats the response `body`, with times relative to `shift` nanoseconds.
pub(super) fn show(body: &str, shown: Shown, shift: i64) -> String {
    let Ok(response) = serde_json::from_str::<Value>(body) else { return error(body) };
    match (&response["data"], response["error"].as_str()) {
        (_, Some(text)) => error(text),
        (Value::String(query), _) => format!("{query}\n"),
        (data, _) => result(data, shown, shift),
    }
}

fn error(text: &str) -> String {
    format!("error {}\n", text.replace('\n', "\\n"))
}

fn result(data: &Value, shown: Shown, shift: i64) -> String {
    let mut out = String::new();
    let items = data["result"].as_array().map_or(&[][..], Vec::as_slice);
    match data["resultType"].as_str().unwrap_or_default() {
        "streams" => items.iter().for_each(|item| stream(&mut out, item, shown, shift)),
        "scalar" => out = format!("{}\n", text(&items[1])),
        "vector" => items.iter().for_each(|item| {
            let _ = writeln!(out, "{} {}", labels(&item["metric"]), text(&item["value"][1]));
        }),
        _ => items.iter().for_each(|item| {
            let points: Vec<String> = array(&item["values"]).iter().map(|pair| point(pair, shift)).collect();
            let _ = writeln!(out, "{} {}", labels(&item["metric"]), points.join(" "));
        }),
    }
    out
}

fn stream(out: &mut String, item: &Value, shown: Shown, shift: i64) {
    for entry in array(&item["values"]) {
        let line = text(&entry[1]).replace('\n', "␤");
        let at = text(&entry[0]).parse().unwrap_or(0) - shift;
        let _ = match shown {
            Shown::Entries => writeln!(out, "{} {} | {line}", labels(&item["stream"]), time(at)),
            Shown::Lines if line.is_empty() => writeln!(out, "∅"),
            Shown::Lines => writeln!(out, "{line}"),
            Shown::Parts => {
                let category = |name: &str| labels(&entry[2][name]);
                writeln!(out, "{} {} {}", labels(&item["stream"]), category("structuredMetadata"), category("parsed"))
            }
        };
    }
}

fn point(pair: &Value, shift: i64) -> String {
    let millis = (pair[0].as_f64().unwrap_or(0.0) * 1e3).round() as i64;
    format!("{}@{}", text(&pair[1]), time(millis * 1_000_000 - shift))
}

fn time(nanos: i64) -> String {
    duration::format_go(nanos).replace("m0s", "m")
}

fn labels(object: &Value) -> String {
    let mut labels = LabelsBuilder::new();
    for (name, value) in object.as_object().into_iter().flatten() {
        labels.push_even_empty(name, text(value));
    }
    labels.build().to_string()
}

fn array(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_answer() {
        let cases = [
            (r#"{"status":"success","data":"{a=\"b\"}"}"#, Shown::Entries, "{a=\"b\"}\n"),
            (r#"{"status":"invalid-query","error":"no"}"#, Shown::Entries, "error no\n"),
            ("plain\ntext", Shown::Entries, "error plain\\ntext\n"),
            (r#"{"data":{"resultType":"scalar","result":[5,"2"]}}"#, Shown::Entries, "2\n"),
            (
                r#"{"data":{"resultType":"vector","result":[{"metric":{"a":"b"},"value":[5,"2"]}]}}"#,
                Shown::Entries,
                "{a=\"b\"} 2\n",
            ),
            (
                r#"{"data":{"resultType":"matrix","result":[{"metric":{},"values":[[65,"2"],[66.5,"3"]]}]}}"#,
                Shown::Entries,
                "{} 2@1m 3@1m1.5s\n",
            ),
            (
                r#"{"data":{"resultType":"streams","result":[{"stream":{"a":""},"values":[["5000000001","x\ny"]]}]}}"#,
                Shown::Entries,
                "{a=\"\"} 1ns | x␤y\n",
            ),
            (
                r#"{"data":{"resultType":"streams","result":[{"stream":{"a":"b"},"values":[["5000000001","",{"parsed":{"c":"d"}}]]}]}}"#,
                Shown::Parts,
                "{a=\"b\"} {} {c=\"d\"}\n",
            ),
        ];
        for (body, shown, expect) in cases {
            assert_eq!(show(body, shown, 5_000_000_000), expect, "{body}");
        }
    }
}
