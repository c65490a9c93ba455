//! Removes the stages that change no row: empty search boxes, variables at "All", and checks for impossible errors.

use skald_model::LineCondition;

use crate::{
    label_names::{self, ERROR_NAME},
    matcher::{MatchOp, Matcher},
    required::decided_by,
    stage::wildcard_bytes_min,
    syntax::ast::{LabelFilter, NameOrMatcher, Stage},
};

/// Removes the stages, and parts of stages, that change no row.
pub(super) fn remove(stages: &mut Vec<Stage>) {
    let mut may_have_error = false;
    stages.retain_mut(|stage| {
        may_have_error |= may_fail(stage);
        match stage {
            Stage::LineFilter(filter) => filter.op.is_negative() || decided_by(filter) != Some(LineCondition::Always),
            Stage::Search(search) => !search.conditions().is_empty(),
            Stage::LabelFilter(filter) => reduce(filter, may_have_error),
            Stage::Drop(items) if !may_have_error => {
                items.retain(|item| !matches!(item, NameOrMatcher::Name(name) if label_names::is_reserved(name)));
                !items.is_empty()
            }
            _ => true,
        }
    });
}

/// Returns whether a stage may mark a row with an error.
pub(crate) fn may_fail(stage: &Stage) -> bool {
    match stage {
        Stage::Json(_) | Stage::Unpack | Stage::LineFormat(_) | Stage::LabelFormat(_) => true,
        Stage::Logfmt { strict, .. } => *strict,
        Stage::LabelFilter(filter) => converts(filter),
        Stage::LineFilter(_)
        | Stage::Search(_)
        | Stage::Regexp(_)
        | Stage::Pattern(_)
        | Stage::Fields(_)
        | Stage::Decolorize
        | Stage::Drop(_)
        | Stage::Keep(_)
        | Stage::Result(_) => false,
    }
}

fn converts(filter: &LabelFilter) -> bool {
    match filter {
        LabelFilter::Matcher(_) | LabelFilter::Ip { .. } | LabelFilter::In(_) => false,
        LabelFilter::Number(_) | LabelFilter::Duration(_) | LabelFilter::Bytes(_) => true,
        LabelFilter::And(filters) | LabelFilter::Or(filters) => filters.iter().any(converts),
    }
}

/// Removes the parts of `filter` that pass every row. Returns whether any part is left.
fn reduce(filter: &mut LabelFilter, may_have_error: bool) -> bool {
    match filter {
        LabelFilter::Matcher(matcher) if matcher.name() == ERROR_NAME && !may_have_error => !matcher.matches_empty(),
        LabelFilter::Matcher(matcher) if matcher.op() == MatchOp::Re => {
            let bytes_min = wildcard_bytes_min(matcher.value());
            if bytes_min == Some(1) {
                *matcher = Matcher::new(matcher.name(), MatchOp::Ne, "").expect("only regular expressions are invalid");
            }
            bytes_min != Some(0)
        }
        LabelFilter::And(parts) => {
            parts.retain_mut(|part| reduce(part, may_have_error));
            let Some(left) = std::mem::take(parts).into_iter().reduce(LabelFilter::and) else { return false };
            *filter = left;
            true
        }
        _ => true,
    }
}
