//! The queries of alerting and recording rules: in rule files, in responses of the rules API, and in manifests for
//! Kubernetes.

use std::ops::Range;

use serde_json::Value;
use skald_go_compat::duration::parse_literal;
use skald_logql::{Expr, MetricExpr};

use crate::{
    documents::documents,
    query::{LIMIT_DEFAULT, POINTS_MAX, Query, round_step_ns},
};

/// The default of `ruler.evaluation_interval`.
const INTERVAL_DEFAULT_NS: i64 = 60_000_000_000;

/// The queries of all rules in the JSON or YAML of a file. Each has a point for every evaluation within `range`.
///
/// # Errors
/// If the text is malformed.
pub fn rule_queries(text: &str, range: &Range<i64>) -> Result<Vec<Query>, String> {
    let mut queries = Vec::new();
    for document in documents(text)? {
        find(&document, "", range, &mut queries)?;
    }
    Ok(queries)
}

/// Searches `value`, which is the member `name` of its parent.
fn find(value: &Value, name: &str, range: &Range<i64>, out: &mut Vec<Query>) -> Result<(), String> {
    match value {
        Value::Object(_) if value["rules"].is_array() && !value["name"].is_null() => add_group(value, range, out),
        Value::Object(members) => members.iter().try_for_each(|(name, member)| find(member, name, range, out))?,
        Value::Array(items) => items.iter().try_for_each(|item| find(item, name, range, out))?,
        // ConfigMaps and Helm's values hold rule files as text. A document that is only text would be parsed for ever.
        Value::String(text) if !name.is_empty() && text.lines().any(|line| line.starts_with("groups:")) => {
            out.extend(rule_queries(text, range).map_err(|cause| format!("{name}: {cause}"))?);
        }
        _ => {}
    }
    Ok(())
}

fn add_group(group: &Value, range: &Range<i64>, out: &mut Vec<Query>) {
    let interval_ns = group["interval"].as_str().and_then(parse_literal).filter(|nanos| *nanos > 0);
    let step_ns = interval_ns.unwrap_or(INTERVAL_DEFAULT_NS).max(round_step_ns(range, POINTS_MAX));
    let query = |text: String, origin: String| Query {
        text,
        origin,
        tenant: None,
        is_instant: false,
        range: range.clone(),
        step_ns,
        limit: LIMIT_DEFAULT,
        is_forward: false,
    };
    for rule in group["rules"].as_array().into_iter().flatten() {
        let Some(expr) = rule["expr"].as_str().map(str::trim) else { continue };
        let names = [group["name"].as_str(), rule["alert"].as_str().or(rule["record"].as_str())];
        let origin = Vec::from_iter(names.into_iter().flatten()).join(" / ");
        out.push(query(expr.to_owned(), origin.clone()));
        // An alert that does not fire has an empty result, which proves little.
        out.extend(without_threshold(expr).map(|text| query(text, format!("{origin}, without its threshold"))));
    }
}

/// The value that `expr` compares with a number: `rate(…)` for `rate(…) > 5`.
fn without_threshold(expr: &str) -> Option<String> {
    let Ok(Expr::Metric(MetricExpr::Binary(binary))) = skald_logql::parse(expr) else { return None };
    binary.op.comparison()?;
    match (&binary.left, &binary.right) {
        (value, MetricExpr::Literal(_)) | (MetricExpr::Literal(_), value) => Some(value.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Range<i64> = 0..3_600_000_000_000;

    const FILE: &str = "groups:
- name: shop
  interval: 5m
  rules:
  - alert: Errors
    expr: |
      rate({a=`b`}[1m]) > 5
- name: cost
  rules: [{record: 'lines:rate', expr: 'rate({c=`d`}[1m]) * 60'}]
";

    #[test]
    fn rules_are_found_in_every_wrapping() {
        let expected = [
            ("shop / Errors", "rate({a=`b`}[1m]) > 5", 300),
            ("shop / Errors, without its threshold", "rate({a=\"b\"}[1m])", 300),
            ("cost / lines:rate", "rate({c=`d`}[1m]) * 60", 60),
        ];
        let indented = |width| FILE.replace('\n', &format!("\n{:width$}", ""));
        for text in [
            FILE.to_owned(),
            FILE.replace("groups:", "a-namespace:"),
            format!("kind: AlertingRule\nspec:\n  {}", indented(2)),
            format!("kind: Service\n---\nkind: ConfigMap\ndata:\n  rules.yaml: |\n    {}", indented(4)),
            serde_json::json!({"items": [{"data": {"rules.yaml": FILE}}]}).to_string(),
        ] {
            let queries = rule_queries(&text, &HOUR).unwrap();
            let found = queries.iter().map(|query| (&*query.origin, &*query.text, query.step_ns / 1_000_000_000));
            assert_eq!(Vec::from_iter(found), expected, "{text}");
        }
    }

    #[test]
    fn other_files_have_no_rules_and_malformed_ones_are_named() {
        for text in ["kind: Role\nrules: [{verbs: [get]}]", "groups:none", "note: groups:none"] {
            assert_eq!(rule_queries(text, &HOUR), Ok(Vec::new()), "{text}");
        }
        let error = rule_queries("data: {a.yaml: 'groups: ['}", &HOUR).unwrap_err();
        assert!(error.starts_with("a.yaml: invalid YAML"), "{error}");
    }

    #[test]
    fn only_a_comparison_with_a_number_is_a_threshold() {
        for (expr, expected) in [
            ("3 <= sum(rate({a=`b`}[1m]))", Some("sum(rate({a=\"b\"}[1m]))")),
            ("rate({a=`b`}[1m]) > rate({c=`d`}[1m])", None),
            ("absent_over_time({a=`b`}[1m])", None),
            ("not LogQL > 1", None),
        ] {
            assert_eq!(without_threshold(expr).as_deref(), expected, "{expr}");
        }
    }
}
