//! `| __error__=""` also covers the comparisons after it, so `| __error__="" | status >= 500` drops a line with `"-"`.
//!
//! Loki runs such comparisons early, and alerts rely on that. The parser repeats the check where it expands
//! [aliases](super::alias). So the stages keep their meaning in stored delete requests and in every querier.

use super::ast::{LabelFilter, Stage};
use crate::{
    label_names::ERROR_NAME,
    matcher::{MatchOp, Matcher},
};

/// Repeats `| __error__=""` after each later comparison of numbers, durations or sizes, unless it follows already.
/// Filters with `or` are left alone, since Loki reports their errors too.
pub(crate) fn with_repeated_checks(written: Vec<Stage>) -> Vec<Stage> {
    let check = Matcher::new(ERROR_NAME, MatchOp::Eq, "").expect("only regular expressions are invalid");
    let check = LabelFilter::Matcher(check);
    let mut stages = Vec::with_capacity(written.len());
    let mut is_checked = false;
    let mut rest = written.into_iter().peekable();
    while let Some(stage) = rest.next() {
        let (mut compares, mut has_or) = (false, false);
        if let Stage::LabelFilter(filter) = &stage {
            for part in filter.conjuncts() {
                match part {
                    LabelFilter::Number(_) | LabelFilter::Duration(_) | LabelFilter::Bytes(_) => compares |= is_checked,
                    LabelFilter::Or(_) => has_or = true,
                    _ => is_checked |= *part == check,
                }
            }
        }
        stages.push(stage);
        if compares && !has_or && !matches!(rest.peek(), Some(Stage::LabelFilter(next)) if *next == check) {
            stages.push(Stage::LabelFilter(check.clone()));
        }
    }
    stages
}
