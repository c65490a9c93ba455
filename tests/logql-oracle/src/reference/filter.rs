//! Label filters.

use skald_logql::{
    MatchOp, Matcher,
    syntax::ast::{CompareOp, LabelFilter, LogRange, Stage},
};

use super::{go_regex, quantity, record::Record, text};

/// Applies a matcher of a selector, `drop` or `keep`. Patterns are anchored, and `.` matches newlines.
pub(super) fn matches(matcher: &Matcher, value: &str) -> bool {
    compare(matcher, value, "(?s)")
}

/// Returns whether any matcher on `__error__` in `range` passes a kind of error.
pub(crate) fn asks_for_errors(range: &LogRange) -> bool {
    const KINDS: [&str; 5] =
        ["JSONParserErr", "LogfmtParserErr", "LabelFilterErr", "TemplateFormatErr", "SampleExtractionErr"];
    fn asks(filter: &LabelFilter) -> bool {
        match filter {
            LabelFilter::Matcher(it) => it.name() == "__error__" && KINDS.iter().any(|kind| matches(it, kind)),
            LabelFilter::And(parts) | LabelFilter::Or(parts) => parts.iter().any(asks),
            _ => false,
        }
    }
    range.selector.stages.iter().any(|stage| matches!(stage, Stage::LabelFilter(filter) if asks(filter)))
        || range.unwrap.iter().any(|unwrap| unwrap.filters.iter().any(asks))
}

fn compare(matcher: &Matcher, value: &str, flags: &str) -> bool {
    let whole = || go_regex(&format!("{flags}^(?:{})$", matcher.value())).is_match(value);
    match matcher.op() {
        MatchOp::Eq => value == matcher.value(),
        MatchOp::Ne => value != matcher.value(),
        MatchOp::Re => whole(),
        MatchOp::NotRe => !whole(),
    }
}

/// Returns whether a record passes. May set its error.
pub(super) fn label_filter(filter: &LabelFilter, record: &mut Record) -> bool {
    if !matches!(filter, LabelFilter::And(_) | LabelFilter::Or(_))
        && let [name] = filter.names()[..]
        && let Some(elements) = record.arrays.get(name)
        && !(elements.values.is_empty() && matches!(filter, LabelFilter::Matcher(_) | LabelFilter::Ip { .. }))
    {
        return any_element(filter, name, &elements.values.clone(), record);
    }
    match filter {
        LabelFilter::Matcher(matcher) => {
            // Only a lone wildcard matches newlines.
            let flags = if matches!(matcher.value(), ".*" | ".+") { "(?s)" } else { "" };
            compare(matcher, &record.get(matcher.name()).unwrap_or_default(), flags)
        }
        LabelFilter::Number(c) => quantity(record, &c.name, c.op, c.value, quantity::number),
        LabelFilter::Duration(c) => quantity(record, &c.name, c.op, c.value as f64, quantity::duration),
        LabelFilter::Bytes(c) => quantity(record, &c.name, c.op, c.value as f64, quantity::bytes),
        LabelFilter::Ip { name, negative, pattern } => {
            record.get(name).is_some_and(|value| text::has_address(pattern, &value) != *negative)
        }
        LabelFilter::In(_) => panic!("inner queries are resolved first"),
        LabelFilter::And(filters) => {
            // No short-circuiting, since each filter may set the record's error.
            let passed: Vec<bool> = filters.iter().map(|filter| label_filter(filter, record)).collect();
            passed.into_iter().all(|passed| passed)
        }
        LabelFilter::Or(filters) => filters.iter().any(|filter| label_filter(filter, record)),
    }
}

/// Returns whether the last of `stages` compares a quantity after `__error__=""`, without `or`. It passes no error.
pub(crate) fn ends_with_checked_comparison(stages: &[Stage]) -> bool {
    use LabelFilter::{And, Bytes, Duration, Number, Or};
    fn parts(filter: &LabelFilter) -> Vec<&LabelFilter> {
        if let And(filters) = filter { filters.iter().flat_map(parts).collect() } else { vec![filter] }
    }
    let Some((Stage::LabelFilter(last), earlier)) = stages.split_last() else { return false };
    let own = parts(last);
    let Some(at) = own.iter().rposition(|part| matches!(part, Number(_) | Duration(_) | Bytes(_))) else {
        return false;
    };
    let earlier = earlier.iter().flat_map(|stage| if let Stage::LabelFilter(it) = stage { parts(it) } else { vec![] });
    let mut before = earlier.chain(own[..at].iter().copied());
    !own.iter().any(|part| matches!(part, Or(_))) && before.any(|part| part.to_string() == r#"__error__="""#)
}

/// Applies a comparison to each element. One that cannot be converted is an error only if no other passes.
fn any_element(filter: &LabelFilter, name: &str, elements: &[String], record: &mut Record) -> bool {
    let mut has_failed = false;
    for element in elements {
        let mut one = record.clone();
        one.error = None;
        one.set(name, element);
        if label_filter(filter, &mut one) && one.error.is_none() {
            return true;
        }
        has_failed |= one.error.is_some() && !element.is_empty();
    }
    if has_failed {
        record.fail("LabelFilterErr");
    }
    has_failed
}

fn quantity(record: &mut Record, name: &str, op: CompareOp, target: f64, read: impl Fn(&str) -> Option<f64>) -> bool {
    let Some(text) = record.get(name) else { return false };
    let Some(value) = read(&text) else {
        record.fail("LabelFilterErr");
        return true;
    };
    match op {
        CompareOp::Eq => value == target,
        CompareOp::Ne => value != target,
        CompareOp::Gt => value > target,
        CompareOp::Gte => value >= target,
        CompareOp::Lt => value < target,
        CompareOp::Lte => value <= target,
    }
}
