//! The baseline `against=services`: the other lines of the services in which a query has found its lines. Pure.
//!
//! Against the lines of all services, every field that only the failing service has would differ.

use skald_logql::{
    LogExpr, MatchOp, Matcher,
    syntax::ast::{LabelFilter, NameOrMatcher, Stage},
};
use skald_model::SERVICE_NAME_LABEL;
use skald_patterns::contrast::{LONG_VALUE, ValueCounts};

use crate::{error::QueryError, request::TENANT};

/// Lines from more services are compared with all other lines of their selector.
const SERVICES_MAX: usize = 200;

/// Returns the services of the `selected` lines of `query`, most lines first. Returns none unless a matcher can select
/// the streams of all those lines.
pub(super) fn of(query: &LogExpr, selected: &ValueCounts) -> Vec<String> {
    let Some((_, field)) = selected.fields().find(|(name, _)| *name == SERVICE_NAME_LABEL) else { return Vec::new() };
    let mut services: Vec<_> = field.values.iter().filter(|(name, _)| &***name != LONG_VALUE).collect();
    let is_complete = services.iter().map(|(_, count)| count.lines).sum::<u64>() == selected.lines;
    if !is_complete || field.parsers != 0 || services.len() > SERVICES_MAX || query.stages.iter().any(replaces_service)
    {
        return Vec::new();
    }
    services.sort_by_key(|(name, count)| (std::cmp::Reverse(count.lines), *name));
    services.into_iter().map(|(name, _)| name.to_string()).collect()
}

/// Returns whether a line may have another service after `stage` than its stream. A parser fills a label that was removed.
fn replaces_service(stage: &Stage) -> bool {
    match stage {
        Stage::LabelFormat(formats) => formats.iter().any(|format| format.label == SERVICE_NAME_LABEL),
        Stage::Drop(items) => items.iter().any(|item| item.name() == SERVICE_NAME_LABEL),
        Stage::Keep(items) => !items.contains(&NameOrMatcher::Name(SERVICE_NAME_LABEL.to_owned())),
        _ => false,
    }
}

/// Returns the query for the lines of `query` together with their baseline. Its stages give both the same fields.
pub(super) fn all_lines(query: &LogExpr, services: &[String]) -> Result<LogExpr, QueryError> {
    let mut all = query.clone();
    all.stages.retain(|stage| !stage.is_filter());
    if services.is_empty() {
        return Ok(all);
    }
    // Without filters, the selector is the search. With them, it is the scope, such as one environment.
    let is_scope = has_filters(query);
    let names = services.iter().map(|name| regex::escape(name)).collect::<Vec<_>>().join("|");
    let among = |names: &str| Matcher::new(SERVICE_NAME_LABEL, MatchOp::Re, names).map_err(QueryError::internal);
    let needs_service = |matcher: &Matcher| matcher.name() == SERVICE_NAME_LABEL && !matcher.matches_empty();
    if is_scope && !query.matchers.iter().any(needs_service) {
        // In a stream without the label, the service of a line comes from its metadata or from a parser.
        all.matchers.push(among(&format!("{names}|"))?);
        all.stages.push(Stage::LabelFilter(LabelFilter::Matcher(among(&names)?)));
        return Ok(all);
    }
    all.matchers.retain(|matcher| matcher.name() == TENANT || is_scope && matcher.name() != SERVICE_NAME_LABEL);
    all.matchers.push(among(&names)?);
    Ok(all)
}

/// Returns the labels by which the selector of `query` sets its lines apart from their baseline.
pub(super) fn tested_matchers(query: &LogExpr) -> impl Iterator<Item = String> {
    let names = query.matchers.iter().map(Matcher::name);
    names.filter(|name| !has_filters(query) && *name != SERVICE_NAME_LABEL).map(str::to_owned)
}

fn has_filters(query: &LogExpr) -> bool {
    query.stages.iter().any(Stage::is_filter)
}

#[cfg(test)]
mod tests {
    use skald_patterns::contrast::{Count, FieldCounts};

    use super::*;

    #[test]
    fn the_baseline_has_the_services_of_the_lines_and_no_filters() {
        // A query, the number of its lines, of which three have a service, and the query of both sides.
        for (query, lines, expect) in [
            (
                "{env=`prod`} |= `x` | json | a > 1",
                3,
                r"{env=`prod`, service_name=~`b|a\.1|`} | json | service_name=~`b|a\.1`",
            ),
            ("{env=`prod`} |= `x` | drop service_name | json", 3, "{env=`prod`} | drop service_name | json"),
            ("{service_name=~`.+`} | search `x`", 3, r"{service_name=~`b|a\.1`}"),
            ("{host=`h`, __tenant_id__=`t`}", 3, r"{__tenant_id__=`t`, service_name=~`b|a\.1`}"),
            ("{env=`prod`} |= `x`", 4, "{env=`prod`}"),
            ("{env=`prod`} |= `x` | label_format service_name=a", 3, "{env=`prod`} | label_format service_name=a"),
        ] {
            let mut field = FieldCounts::new(Count { lines: 3, missed: 0 }, 0, 0);
            field.values.extend([("a.1", 1), ("b", 2)].map(|(name, lines)| (name.into(), Count { lines, missed: 0 })));
            let mut counts = ValueCounts::default();
            counts.lines = lines;
            counts.insert(SERVICE_NAME_LABEL, field);
            let [query, expect] = [query, expect].map(|text| skald_logql::parse_log_selector(text).unwrap());
            assert_eq!(all_lines(&query, &of(&query, &counts)).unwrap(), expect);
        }
    }
}
