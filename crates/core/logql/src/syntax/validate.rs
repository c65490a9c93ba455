//! Semantic checks that run during parsing, with the error messages that Loki's clients expect.

use skald_go_compat::literal::format_number;

use super::{
    ParseError,
    ast::{Grouping, LabelReplace, RangeAggregation, RangeOp, VectorOp},
};

pub(super) fn range_aggregation(aggregation: &RangeAggregation) -> Result<(), ParseError> {
    use RangeOp::*;
    let RangeAggregation { op, param, range, grouping } = aggregation;
    let name = op.name();
    let unwraps = range.unwrap.is_some();
    let allowed = match op {
        CountOverTime | BytesOverTime | BytesRate => !unwraps,
        Rate | AbsentOverTime => true,
        _ => unwraps,
    };
    if !allowed {
        let with = if unwraps { "with" } else { "without" };
        return Err(ParseError::general(format!("invalid aggregation {name} {with} unwrap")));
    }
    if grouping.is_some() {
        let groups = matches!(
            op,
            AvgOverTime
                | StddevOverTime
                | StdvarOverTime
                | QuantileOverTime
                | MaxOverTime
                | MinOverTime
                | FirstOverTime
                | LastOverTime
        );
        if !groups {
            return Err(ParseError::general(format!("grouping not allowed for {name} aggregation")));
        }
    }
    match (op, param) {
        (QuantileOverTime, None) => Err(ParseError::general(format!("parameter required for operation {name}"))),
        (QuantileOverTime, Some(_)) | (_, None) => Ok(()),
        (_, Some(param)) => {
            Err(ParseError::general(format!("parameter {} not supported for operation {name}", format_number(*param))))
        }
    }
}

/// Validates the parameter and grouping of a vector aggregation, and returns its `k`.
pub(super) fn vector_param(
    op: VectorOp,
    param: Option<f64>,
    grouping: Option<&Grouping>,
) -> Result<Option<usize>, ParseError> {
    let name = op.name();
    let error = |message: String| Err(ParseError::general(message));
    let k = match (op, param) {
        (VectorOp::Topk | VectorOp::Bottomk | VectorOp::ApproxTopk, None) => {
            return error(format!("parameter required for operation {name}"));
        }
        (VectorOp::Topk | VectorOp::Bottomk | VectorOp::ApproxTopk, Some(k)) => {
            if k.fract() != 0.0 || k.abs() > 1e15 {
                return error(format!("invalid parameter {name}({},", format_number(k)));
            }
            if k < 1.0 {
                return error(format!("invalid parameter (must be greater than 0) {name}({}", format_number(k)));
            }
            Some(k as usize)
        }
        (_, Some(param)) => {
            return error(format!("unsupported parameter for operation {name}({},", format_number(param)));
        }
        (_, None) => None,
    };
    match (op, grouping) {
        (VectorOp::Sort | VectorOp::SortDesc, Some(_)) => {
            error("sort and sort_desc doesn't allow grouping by ".to_owned())
        }
        (VectorOp::ApproxTopk, Some(_)) => error("grouping not allowed for approx_topk aggregation".to_owned()),
        _ => Ok(k),
    }
}

/// Validates the regular expression and the destination label.
///
/// # Errors
/// Either of them is invalid.
pub(super) fn label_replace(replace: &LabelReplace) -> Result<(), String> {
    replace.compile_regex()?;
    let valid = replace.dst.starts_with(|c: char| c == '_' || c.is_ascii_alphabetic())
        && replace.dst.chars().all(|c| c == '_' || c.is_ascii_alphanumeric());
    if valid { Ok(()) } else { Err(format!("invalid destination label name in label_replace: {}", replace.dst)) }
}
