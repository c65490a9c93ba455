//! Parses the requests of a comparison from a data file.
//!
//! `# name` starts a section. Every other line is a query. `$S` expands to matchers that select this run's data, and
//! `$J`, `$L`, `$K`, `$T` and `$O` to matchers for one format. A log query runs forward, backward and with categorized
//! labels. Any other query runs as a range query and an instant query. All are also sent to `format_query`. A line that
//! starts with a slash is a literal request, with each parameter after ` & `. Without a `start` parameter it covers the
//! time range of the data.

use anyhow::{Result, bail};

use super::data::Data;

/// One request.
pub(crate) struct Case {
    pub(crate) section: String,
    /// The line from the file, with placeholders expanded.
    pub(crate) query: String,
    /// Request kind, such as `forward` or `instant`.
    pub(crate) kind: &'static str,
    pub(crate) path: String,
    pub(crate) parameters: Vec<(String, String)>,
}

/// The request kind with categorized labels.
pub(crate) const CATEGORIZED: &str = "categorized";
/// Line limit of a log query.
const LIMIT: &str = "500";
/// Seconds between the points of a range.
const STEP: &str = "300";

const LOG: [&str; 4] = ["forward", "backward", CATEGORIZED, "format"];
const METRIC: [&str; 3] = ["range", "instant", "format"];

pub(crate) fn parse(text: &str, data: &Data) -> Result<Vec<Case>> {
    let mut cases = Vec::new();
    let mut section = String::new();
    for (number, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() {
            continue;
        }
        if let Some(name) = line.strip_prefix("# ") {
            name.clone_into(&mut section);
            continue;
        }
        if section.is_empty() {
            bail!("line {} of the queries stands before any section", number + 1);
        }
        let query = fill(line, &data.run);
        let kinds: &[&str] = match query.as_bytes()[0] {
            b'/' => &["request"],
            // Log queries start with a brace. Invalid queries may start with anything and are sent unchanged.
            b'{' => &LOG,
            _ => &METRIC,
        };
        for kind in kinds {
            let (path, parameters) = request(kind, &query, data);
            cases.push(Case { section: section.clone(), query: query.clone(), kind, path, parameters });
        }
    }
    Ok(cases)
}

fn fill(query: &str, run: &str) -> String {
    let all = format!(r#"run="{run}""#);
    let mut filled = query.replace("$S", &all);
    for (mark, format) in [("$J", "json"), ("$L", "logfmt"), ("$K", "klog"), ("$T", "text"), ("$O", "odd")] {
        filled = filled.replace(mark, &format!(r#"{all}, format="{format}""#));
    }
    filled
}

/// Path and parameters of a request.
fn request(kind: &str, query: &str, data: &Data) -> (String, Vec<(String, String)>) {
    let span = [("start", data.start.to_string()), ("end", data.end.to_string())];
    let (path, parameters) = match kind {
        "request" => {
            let mut parts = query.split(" & ");
            let path = parts.next().unwrap_or_default();
            let mut parameters: Vec<(&str, String)> =
                parts.map(|part| part.split_once('=').unwrap_or((part, ""))).map(|(n, v)| (n, v.to_owned())).collect();
            if !parameters.iter().any(|(name, _)| *name == "start") {
                parameters.extend(span);
            }
            (path, parameters)
        }
        "format" => ("/loki/api/v1/format_query", vec![("query", query.to_owned())]),
        "instant" => ("/loki/api/v1/query", vec![("query", query.to_owned()), ("time", data.end.to_string())]),
        _ => {
            let direction = if kind == "forward" { kind } else { "backward" };
            let mut parameters = vec![("query", query.to_owned()), ("limit", LIMIT.to_owned())];
            parameters.extend(span);
            parameters.extend([("step", STEP.to_owned()), ("direction", direction.to_owned())]);
            ("/loki/api/v1/query_range", parameters)
        }
    };
    (path.to_owned(), parameters.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::data;

    #[test]
    fn the_file_parses_and_every_mark_is_filled() {
        let data = data::generate(1, 1_700_000_000);
        let cases = parse(include_str!("../../compare/queries.txt"), &data).expect("the file is well formed");
        assert!(cases.len() >= 400, "{} requests", cases.len());
        assert!(cases.iter().all(|case| !case.query.contains("$S") && !case.query.contains("$J")));
    }

    #[test]
    fn parses_a_literal_request() {
        let data = data::generate(1, 1_700_000_000);
        let cases = parse("# x\n/loki/api/v1/series & match[]={$S} & match[]={a=\"b\"}", &data).expect("well formed");
        let [case] = &cases[..] else { panic!("{} requests", cases.len()) };
        assert_eq!(case.path, "/loki/api/v1/series");
        let names: Vec<&str> = case.parameters.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, ["match[]", "match[]", "start", "end"]);
        assert_eq!(case.parameters[1].1, "{a=\"b\"}");
    }
}
