//! The labels that a metric query expects its lines to have.

use crate::{
    label_names,
    syntax::ast::{Grouping, MetricExpr},
};

/// Returns the labels after `by` that must come from lines, each of them once.
pub fn grouped_labels(expr: &MetricExpr) -> Vec<&str> {
    fn listed(grouping: Option<&Grouping>) -> Vec<&str> {
        let by = grouping.into_iter().filter(|grouping| !grouping.without);
        by.flat_map(|by| &by.labels).map(String::as_str).filter(|name| !label_names::is_reserved(name)).collect()
    }
    fn collect<'a>(expr: &'a MetricExpr, labels: &mut Vec<&'a str>) {
        match expr {
            MetricExpr::Range(range) => labels.extend(listed(range.grouping.as_ref())),
            MetricExpr::Vector(vector) => {
                labels.extend(listed(vector.grouping.as_ref()));
                collect(&vector.inner, labels);
            }
            MetricExpr::Binary(binary) => {
                collect(&binary.left, labels);
                collect(&binary.right, labels);
            }
            MetricExpr::LabelReplace(replace) => {
                labels.retain(|name| *name != replace.dst);
                collect(&replace.inner, labels);
            }
            MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => {}
        }
    }
    let mut labels = Vec::new();
    collect(expr, &mut labels);
    labels.sort_unstable();
    labels.dedup();
    labels
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Expr, parse};

    #[test]
    fn only_labels_of_lines_count() {
        for (query, expect) in [
            ("sum by (b, a) (R) / sum by (a, __error__) (R)", "a b"),
            ("sum without (a) (R)", ""),
            (r#"sum by (a, b) (label_replace(R, "a", "x", "c", ".*"))"#, "b"),
        ] {
            let Ok(Expr::Metric(expr)) = parse(&query.replace('R', "rate({x=`y`}[1m])")) else { panic!("{query}") };
            assert_eq!(grouped_labels(&expr).join(" "), expect);
        }
    }
}
