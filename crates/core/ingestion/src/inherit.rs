//! The common rules that a tenant with its own list keeps.
//!
//! A tenant's first rule, such as a throttle, must not end the masking of secrets. So only a rule of the same name
//! takes the place of a common `replace` rule. The other rules cannot be inherited: they would drop lines that the
//! tenant's list keeps, or rename what that list masks. So the list must name each of them.

use skald_limits::{IngestionRule, RuleAction};
use skald_model::DETECTED_LEVEL;

/// Returns the `replace` rules of `common` that a tenant inherits, followed by its `own` rules.
pub fn with_inherited_rules(common: &[IngestionRule], own: &[IngestionRule]) -> Vec<IngestionRule> {
    common.iter().filter(|rule| is_inherited(rule, own)).chain(own).cloned().collect()
}

/// Returns the rules of `common` that would end, because they are not inherited and no rule of `own` has their name.
pub fn omitted_rules<'a>(
    common: &'a [IngestionRule],
    own: &'a [IngestionRule],
) -> impl Iterator<Item = &'a IngestionRule> {
    // A sample of everything is how a list opts out of a rule, and has no effect that could end.
    let keeps_all = |rule: &IngestionRule| rule.action == RuleAction::Sample && rule.ratio == Some(1.0);
    common.iter().filter(move |rule| rule.action != RuleAction::Replace && !keeps_all(rule) && !is_named(rule, own))
}

/// Describes the inherited rules that may rely on names or levels which only an earlier common rule creates. Each text
/// starts with the key.
pub fn inherited_rule_warnings(common: &[IngestionRule], own: &[IngestionRule]) -> Vec<String> {
    let (mut renaming, mut setting_level) = (None, None);
    let mut warnings = Vec::new();
    for rule in common {
        let tests_level = rule.selector.as_ref().is_some_and(|selector| selector.contains(DETECTED_LEVEL));
        if matches!(rule.action, RuleAction::Rename | RuleAction::Relabel) {
            renaming = Some(&rule.name);
        } else if rule.action == RuleAction::SetLevel {
            setting_level = Some(&rule.name);
        } else if let Some(earlier) = renaming.or(setting_level.filter(|_| tests_level))
            && is_inherited(rule, own)
        {
            warnings.push(format!(
                "ingestion_rules: the common rule '{}' runs first here, not after '{earlier}', and may no longer match: repeat both in this list",
                rule.name
            ));
        }
    }
    warnings
}

fn is_inherited(rule: &IngestionRule, own: &[IngestionRule]) -> bool {
    rule.action == RuleAction::Replace && !is_named(rule, own)
}

fn is_named(rule: &IngestionRule, own: &[IngestionRule]) -> bool {
    own.iter().any(|other| other.name == rule.name)
}
