//! Reorders and merges line filters, since each remaining filter costs a search through all lines.
//!
//! Filters before the first line-changing stage move ahead of parsers and label filters. Dropping rows early does not
//! change the result.

use crate::{
    stage::TEXT_BYTES_MIN,
    syntax::ast::{LineFilter, LineFilterOp, LineFilterText, LogExpr, Stage},
};

/// Limits on the filters that a new filter is compared with, and on the pairs of texts per comparison. A dashboard's
/// query can have thousands of texts, and comparing all pairs would cost more than the searches it saves.
const FILTERS_COMPARED_MAX: usize = 32;
const PAIRS_COMPARED_MAX: usize = 64;

/// Returns an equivalent query with its line filters merged and moved as far forward as possible.
pub fn with_filters_first(log: &LogExpr) -> LogExpr {
    let (mut stages, mut others, rest) = split(&log.stages);
    // A search tests the stored record, so it can pass any stage.
    let is_search = |stage: &Stage| matches!(stage, Stage::Search(_));
    let mut rest = rest.to_vec();
    stages.extend(others.extract_if(.., |stage| is_search(stage)));
    stages.extend(rest.extract_if(.., |stage| is_search(stage)));
    // The filters of lines without colours can pass the stages that read only labels.
    let reads_only_labels = |stage: &Stage| matches!(stage, Stage::LabelFilter(_) | Stage::Drop(_) | Stage::Keep(_));
    if let [Stage::Decolorize, after @ ..] = &rest[..]
        && others.iter().all(reads_only_labels)
    {
        let (filters, later, last) = split(after);
        stages.extend([Stage::Decolorize].into_iter().chain(filters));
        others.extend(later);
        rest = last.to_vec();
    }
    stages.extend(others.into_iter().chain(rest));
    LogExpr { matchers: log.matchers.clone(), stages }
}

/// Returns the merged line filters before the first stage that changes the line, the other stages there, and the rest.
fn split(stages: &[Stage]) -> (Vec<Stage>, Vec<Stage>, &[Stage]) {
    let (movable, rest) = stages.split_at(stages.iter().position(Stage::changes_line).unwrap_or(stages.len()));
    let (mut filters, mut others) = (Vec::new(), Vec::new());
    for stage in movable {
        match stage {
            Stage::LineFilter(filter) => add(&mut filters, filter.clone()),
            stage => others.push(stage.clone()),
        }
    }
    (filters.into_iter().map(Stage::LineFilter).collect(), others, rest)
}

/// Returns the number of leading `stages` in the order of [`with_filters_first`] whose filters storage can apply: line
/// filters and searches, and the line filters after one `decolorize`.
pub fn stored_filters(stages: &[Stage]) -> usize {
    let filters = |stages: &[Stage]| {
        stages.iter().take_while(|stage| matches!(stage, Stage::LineFilter(_) | Stage::Search(_))).count()
    };
    let plain = filters(stages);
    match &stages[plain..] {
        [Stage::Decolorize, after @ ..] => plain + 1 + filters(after),
        _ => plain,
    }
}

/// Adds `filter` to a conjunction of filters.
fn add(filters: &mut Vec<LineFilter>, filter: LineFilter) {
    let compared = filters.len().saturating_sub(FILTERS_COMPARED_MAX)..;
    if filters[compared.clone()].iter().any(|existing| implies(existing, &filter)) {
        return;
    }
    filters.extract_if(compared.clone(), |existing| implies(&filter, existing)).for_each(drop);
    let compared = filters.len().saturating_sub(FILTERS_COMPARED_MAX)..;
    // `!= a != b` is equivalent to excluding `a or b`, which needs only one search.
    let together = searched_together(&filter);
    let joined = filters[compared].iter_mut().find(|existing| together && searched_together(existing));
    match joined {
        Some(existing) => existing.alternatives.extend(filter.alternatives),
        None => filters.push(filter),
    }
}

/// Returns whether a negative filter can share a search with others. Checking the first text is enough: the parser
/// creates one filter per excluded text, and only eligible filters are merged.
fn searched_together(filter: &LineFilter) -> bool {
    let text = filter.alternatives.first();
    let long = matches!(text, Some(LineFilterText::Text(text)) if text.len() >= TEXT_BYTES_MIN);
    filter.op == LineFilterOp::NotContains && long
}

/// Returns whether every line that passes `a` also passes `b`, judging by their texts alone.
fn implies(a: &LineFilter, b: &LineFilter) -> bool {
    if a.alternatives.len().saturating_mul(b.alternatives.len()) > PAIRS_COMPARED_MAX {
        return false;
    }
    match (a.op, b.op) {
        (LineFilterOp::Contains, LineFilterOp::Contains) => each_contains_one(&a.alternatives, &b.alternatives),
        (LineFilterOp::NotContains, LineFilterOp::NotContains) => each_contains_one(&b.alternatives, &a.alternatives),
        _ => a == b,
    }
}

/// Returns whether each of `outers` contains one of `inners`.
fn each_contains_one(outers: &[LineFilterText], inners: &[LineFilterText]) -> bool {
    outers.iter().all(|outer| inners.iter().any(|inner| contains(outer, inner)))
}

/// Returns whether every line that contains `outer` also contains `inner`.
fn contains(outer: &LineFilterText, inner: &LineFilterText) -> bool {
    match (outer, inner) {
        (LineFilterText::Text(outer), LineFilterText::Text(inner)) => outer.contains(inner.as_str()),
        _ => outer == inner,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::stage::LineFilterExec;

    #[test]
    fn filters_are_reordered_and_merged() {
        let table = [
            (r#"|= "a" | json |= "b""#, r#"|= "a" |= "b" | json"#),
            (r#"|= "b" | line_format "x" |= "b""#, r#"|= "b" | line_format "x" |= "b""#),
            (
                r#"| a="x" | decolorize | json |= "b" | search "c""#,
                r#"| search "c" | decolorize |= "b" | a="x" | json"#,
            ),
            (r#"| json | decolorize |= "b""#, r#"| json | decolorize |= "b""#),
            (r#"|= "err" |= "error" |= "err""#, r#"|= "error""#),
            (r#"|= "error" or "warn" |= "err" or "arn""#, r#"|= "error" or "warn""#),
            (r#"|= "error" or "warn" |= "err""#, r#"|= "error" or "warn" |= "err""#),
            (r#"!= "error" != "err" != "xy""#, r#"!= "err" or "xy""#),
            (r#"!= "ab" |= "cd" != "ef" or "gh""#, r#"!= "ab" or "ef" or "gh" |= "cd""#),
            (r#"!= "a" != "bc""#, r#"!= "a" != "bc""#),
            (r#"|~ "a.b" |~ "a.b" !~ "a.b""#, r#"|~ "a.b" !~ "a.b""#),
            (r#"|= ip("1.2.3.4") |= ip("1.2.3.4") |= """#, r#"|= ip("1.2.3.4") |= """#),
        ];
        for (stages, expect) in table {
            let query = crate::parse_log_selector(&format!("{{a=\"b\"}} {stages}")).unwrap();
            assert_eq!(with_filters_first(&query).to_string(), format!("{{a=\"b\"}} {expect}"), "{stages}");
        }
    }

    #[test]
    fn thousands_of_excluded_texts_are_one_search() {
        let filters = (0..5000).map(|i| format!("!= \"id{i}.\" ")).collect::<String>();
        let query = crate::parse_log_selector(&format!("{{a=\"b\"}} {filters}")).unwrap();
        let [Stage::LineFilter(filter)] = &with_filters_first(&query).stages[..] else { panic!("more than one") };
        assert_eq!(filter.alternatives.len(), 5000);
    }

    fn filter() -> impl Strategy<Value = LineFilter> {
        use LineFilterOp::*;
        let op = prop::sample::select(vec![Contains, Contains, NotContains, NotContains, Regex, NotRegex]);
        let text = "[ab]{0,3}".prop_map(LineFilterText::Text);
        (op, prop::collection::vec(text, 1..3)).prop_map(|(op, alternatives)| LineFilter { op, alternatives })
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn merging_does_not_change_the_result(
            filters in prop::collection::vec(filter(), 1..6),
            lines in prop::collection::vec("[abc]{0,6}", 1..20),
        ) {
            let passes = |filters: &[LineFilter], line: &str| {
                filters.iter().all(|filter| LineFilterExec::compile(filter).unwrap().matches(line.as_bytes()))
            };
            let mut merged = Vec::new();
            filters.iter().for_each(|filter| add(&mut merged, filter.clone()));
            for line in lines {
                prop_assert_eq!(passes(&filters, &line), passes(&merged, &line), "{:?} {:?} {}", filters, merged, line);
            }
        }
    }
}
