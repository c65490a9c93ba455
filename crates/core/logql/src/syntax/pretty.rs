//! Pretty-printing of queries in Loki's layout. A part that fits stays on one line. Longer parts are split and indented
//! by two spaces.

use skald_go_compat::{duration::format_prometheus, literal::quote};

use super::{
    ast::{Binary, BinaryOp, Expr, Grouping, LogExpr, LogRange, MetricExpr, Stage},
    display::{GroupingText, Modifiers},
    separator::with_separators,
};

/// Maximum length in bytes of a part that stays on one line, excluding the indent.
const LINE_BYTES_MAX: usize = 100;

/// Pretty-prints a query.
pub fn pretty(expr: &Expr) -> String {
    match expr {
        Expr::Log(log) => log_lines(log, 0),
        Expr::Metric(metric) => metric_lines(metric, 0),
    }
}

fn indent(level: usize) -> String {
    "  ".repeat(level)
}

fn log_lines(log: &LogExpr, level: usize) -> String {
    let flat = log.to_string();
    if flat.len() <= LINE_BYTES_MAX {
        return indent(level) + &flat;
    }
    let selector = LogExpr { matchers: log.matchers.clone(), stages: Vec::new() };
    let mut lines = vec![selector.to_string()];
    // Consecutive line filters share a line until one does not fit.
    let (mut in_a_row, mut shares) = (false, false);
    for stage in with_separators(&log.stages) {
        let text = stage.to_string();
        let filters = matches!(stage, Stage::LineFilter(_));
        let last = lines.last_mut().expect("the selector is always the first line");
        shares = filters && (!in_a_row || (shares && last.len() + 1 + text.len() <= LINE_BYTES_MAX));
        if in_a_row && shares {
            *last += &format!(" {text}");
        } else {
            lines.push(text);
        }
        in_a_row = filters;
    }
    indent(level) + &lines.join(&format!("\n{}", indent(level + 1)))
}

fn range_lines(range: &LogRange, level: usize) -> String {
    let mut out = log_lines(&range.selector, level);
    if let Some(unwrap) = range.written_unwrap() {
        let pad = indent(level + 1);
        out += &format!("\n{pad}{}", unwrap.without_filters());
        out.extend(unwrap.filters.iter().map(|filter| format!("\n{pad}| {filter}")));
    }
    out += &format!(" [{}]", format_prometheus(range.range_ns));
    if range.offset_ns != 0 {
        out += &format!(" offset {}", format_prometheus(range.offset_ns));
    }
    out
}

fn metric_lines(metric: &MetricExpr, level: usize) -> String {
    let flat = metric.to_string();
    let pad = indent(level);
    if flat.len() <= LINE_BYTES_MAX {
        return pad + &flat;
    }
    let inside = indent(level + 1);
    match metric {
        MetricExpr::Range(range) => {
            let param = range.first_argument().map_or_else(String::new, |param| format!("{inside}{param},\n"));
            let lines = range_lines(&range.range, level + 1);
            format!("{pad}{}(\n{param}{lines}\n{pad}){}", range.op.name(), grouping_suffix(range.grouping.as_ref()))
        }
        MetricExpr::Vector(vector) => {
            let k = vector.k.map_or_else(String::new, |k| format!("{inside}{k},\n"));
            let lines = metric_lines(&vector.inner, level + 1);
            format!("{pad}{}{}(\n{k}{lines}\n{pad})", vector.op.name(), grouping_suffix(vector.grouping.as_ref()))
        }
        MetricExpr::Binary(binary) => {
            let Binary { op, left, right, .. } = &**binary;
            // `^` is the only right-associative operator.
            let left = operand_lines(left, op.precedence() + u8::from(*op == BinaryOp::Pow), level + 1);
            let right = operand_lines(right, op.precedence() + u8::from(*op != BinaryOp::Pow), level + 1);
            format!("{left}\n{pad}{}{}\n{right}", op.name(), Modifiers(binary, ", "))
        }
        MetricExpr::LabelReplace(replace) => {
            let lines = metric_lines(&replace.inner, level + 1);
            let texts = [&replace.dst, &replace.replacement, &replace.src, &replace.regex];
            let texts = texts.map(|text| format!(",\n{inside}{}", quote(text))).concat();
            format!("{pad}label_replace(\n{lines}{texts}\n{pad})")
        }
        MetricExpr::Literal(_) | MetricExpr::VectorLiteral(_) => pad + &flat,
    }
}

/// Returns the `by` or `without` clause with a leading space, or an empty string.
fn grouping_suffix(grouping: Option<&Grouping>) -> String {
    grouping.map_or_else(String::new, |grouping| format!(" {}", GroupingText(grouping, ", ")))
}

/// Prints an operand. A multi-line operation gets parentheses only if its precedence is below `min`, where omitting
/// them would change the meaning.
fn operand_lines(operand: &MetricExpr, min: u8, level: usize) -> String {
    match operand {
        MetricExpr::Binary(binary) if binary.op.precedence() < min && operand.to_string().len() > LINE_BYTES_MAX => {
            let pad = indent(level);
            format!("{pad}(\n{}\n{pad})", metric_lines(operand, level + 1))
        }
        _ => metric_lines(operand, level),
    }
}
