//! Extracts the selectors from a PromQL expression. A tokenizer is enough to find the metrics and labels that must
//! exist, so there is no parser.

/// A metric with its label matchers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selector {
    /// The metric's name.
    pub metric: String,
    /// `(label, value)` for `=`, `(label, "")` for every other operator.
    pub labels: Vec<(String, String)>,
}

/// Keywords followed by a list of labels.
const GROUPINGS: [&str; 6] = ["by", "without", "on", "ignoring", "group_left", "group_right"];

/// Keywords between two operands.
const OPERATORS: [&str; 6] = ["and", "or", "unless", "bool", "offset", "atan2"];

/// Returns the selectors of `expression` in order.
pub fn selectors(expression: &str) -> Vec<Selector> {
    let tokens = tokens(expression);
    let mut found: Vec<Selector> = Vec::new();
    let mut at = 0;
    while at < tokens.len() {
        let next = tokens.get(at + 1).map_or("", String::as_str);
        let token = tokens[at].as_str();
        at += 1;
        if token == "[" {
            at = skip_to(&tokens, at, "]");
        } else if GROUPINGS.contains(&token) {
            at = if next == "(" { skip_to(&tokens, at + 1, ")") } else { at };
        } else if is_name(token) && !OPERATORS.contains(&token) && next != "(" && !GROUPINGS.contains(&next) {
            let end = if next == "{" { skip_to(&tokens, at + 1, "}") } else { at };
            let inside = tokens.get(at + 1..end.saturating_sub(1)).unwrap_or_default();
            found.push(Selector { metric: token.to_owned(), labels: matchers(inside) });
            at = end;
        }
    }
    found
}

/// Parses comma-separated `label operator value` matchers.
fn matchers(tokens: &[String]) -> Vec<(String, String)> {
    let matcher = |part: &[String]| {
        let [label, operator, value] = part else { return None };
        let value = if operator == "=" { value.trim_matches(['"', '\'']).to_owned() } else { String::new() };
        Some((label.clone(), value))
    };
    tokens.split(|token| token == ",").filter_map(matcher).collect()
}

/// Returns the index after the first `end` at or after `at`.
fn skip_to(tokens: &[String], at: usize, end: &str) -> usize {
    tokens[at..].iter().position(|token| token == end).map_or(tokens.len(), |found| at + found + 1)
}

fn is_name(token: &str) -> bool {
    token.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_' || c == ':')
}

/// Splits `text` into names, numbers with units, strings and operators.
fn tokens(text: &str) -> Vec<String> {
    let mut out = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let len = match first {
            '"' | '\'' | '`' => rest[1..].find(first).map_or(rest.len(), |end| end + 2),
            c if is_word(c) => rest.find(|c| !is_word(c)).unwrap_or(rest.len()),
            '=' | '!' if rest[1..].starts_with(['=', '~']) => 2,
            c => c.len_utf8(),
        };
        out.push(rest[..len].to_owned());
        rest = rest[len..].trim_start();
    }
    out
}

/// `$` and `.` belong to Grafana's variables and to numbers.
fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | ':' | '.' | '$')
}

#[cfg(test)]
mod tests {
    use super::selectors;

    #[test]
    fn finds_metrics_and_labels() {
        for (expression, expect) in [
            ("up", "up"),
            ("sum by (a, b) (rate(x_total{a=\"1\",b=~\"2, {3}\",c!=\"\"}[5m])) > 10", "x_total{a=1,b=,c=}"),
            (
                "histogram_quantile(0.99, sum by (le) (rate(x_bucket{ws=\"false\"}[$__rate_interval])))",
                "x_bucket{ws=false}",
            ),
            ("100 * sum without (q) (a:b) / on (x) group_left (y) max(c offset 5m) and count(d)", "a:b c d"),
            ("1 + 2", ""),
        ] {
            let found = selectors(expression).into_iter().map(|s| {
                let labels: Vec<_> = s.labels.iter().map(|(label, value)| format!("{label}={value}")).collect();
                if labels.is_empty() { s.metric } else { format!("{}{{{}}}", s.metric, labels.join(",")) }
            });
            assert_eq!(found.collect::<Vec<_>>().join(" "), expect, "{expression}");
        }
    }
}
