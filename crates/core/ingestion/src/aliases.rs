//! Selectors with the name of a query's alias, such as `__search__`.
//!
//! In a rule that name is a label, so `__search__!="x"` selects every line. A process must still start with the rules
//! that it had, so only a rule that is known to be new can be refused.

use skald_limits::IngestionRule;
use skald_logql::{parse_stored, syntax::may_have_alias};

/// Describes the alias in the selector of `rule`, if it has one.
pub(crate) fn alias_mistake(index: usize, rule: &IngestionRule) -> Option<String> {
    let selector = rule.selector.as_deref().filter(|selector| may_have_alias(selector))?;
    let alias = parse_stored(selector).ok()?.literal_alias()?;
    Some(format!(
        "ingestion_rules[{index}].selector: {alias} works only in queries, and is an ordinary label here (rule '{}')",
        rule.name
    ))
}

/// Returns the reasons to refuse `rules` in place of the `current` ones. Each text starts with the key.
pub fn new_rule_problems(rules: &[IngestionRule], current: &[IngestionRule]) -> Vec<String> {
    let new_rules = rules.iter().enumerate().filter(|(_, rule)| !current.contains(rule));
    new_rules.filter_map(|(index, rule)| alias_mistake(index, rule)).collect()
}
