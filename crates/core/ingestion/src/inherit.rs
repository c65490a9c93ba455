//! The common rules that a tenant with its own list keeps.
//!
//! A tenant's first rule, such as a throttle, must not end the masking of secrets. So only a rule of the same name
//! takes the place of a common `replace` rule.

use skald_limits::{IngestionRule, RuleAction};

/// Returns the `replace` rules of `common` that a tenant inherits, followed by its `own` rules.
pub fn with_inherited_rules(common: &[IngestionRule], own: &[IngestionRule]) -> Vec<IngestionRule> {
    common.iter().filter(|rule| is_inherited(rule, own)).chain(own).cloned().collect()
}

/// Describes the inherited rules that may rely on names which only an earlier common rule creates. Each text starts with
/// the key.
pub fn inherited_rule_warnings(common: &[IngestionRule], own: &[IngestionRule]) -> Vec<String> {
    let mut renaming = None;
    let mut warnings = Vec::new();
    for rule in common {
        if matches!(rule.action, RuleAction::Rename | RuleAction::Relabel) {
            renaming = Some(&rule.name);
        } else if let Some(earlier) = renaming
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
    rule.action == RuleAction::Replace && own.iter().all(|other| other.name != rule.name)
}
