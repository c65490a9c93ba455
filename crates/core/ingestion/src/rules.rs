//! Validation and compilation of `ingestion_rules`.

use std::{collections::HashSet, ops::Deref};

use serde_json::json;
use skald_limits::{ByteSize, IngestionRule, Relabeling, RuleAction};
use skald_model::is_label_name;

use crate::{
    replace::Replacer,
    selector::Selector,
    set_level::LevelSetter,
    throttle::{LINES_PER_SECOND_MAX, ThrottleLimit},
};

/// The rules of a tenant, in the order in which they apply.
#[derive(Debug)]
pub struct Rules(Vec<Rule>);

/// A compiled rule.
#[derive(Debug)]
pub struct Rule {
    /// The name, which needs no escaping in metrics.
    pub name: String,
    /// The lines that the rule applies to.
    pub selector: Selector,
    /// The effect on those lines.
    pub action: Action,
}

/// The effect of a rule.
#[derive(Debug)]
pub enum Action {
    /// Drops the lines.
    Drop,
    /// Keeps this fraction of the lines.
    Sample(f64),
    /// Keeps the first lines of each second.
    Throttle {
        /// How much of each second is kept.
        limit: ThrottleLimit,
        /// The labels by whose values the lines are counted. Without any, each stream counts alone.
        by: Vec<String>,
    },
    /// Replaces text in lines and values.
    Replace(Replacer),
    /// Renames a label or structured metadata. The selector has no filters.
    Rename {
        /// The old name.
        from: String,
        /// The new name.
        to: String,
    },
    /// Relabels the stream, which may drop it. The selector has no filters.
    Relabel(Relabeling),
    /// Sets the level.
    SetLevel(LevelSetter),
}

impl Rules {
    /// Compiles `rules`.
    ///
    /// # Errors
    /// One message for each invalid rule, which starts with the key.
    pub fn compile(rules: &[IngestionRule]) -> Result<Self, Vec<String>> {
        let (mut compiled, mut problems, mut names) = (Vec::new(), Vec::new(), HashSet::new());
        for (index, rule) in rules.iter().enumerate() {
            let result = match names.insert(&rule.name) {
                true => Rule::compile(rule),
                false => Err(format!("name '{}' is used by an earlier rule", rule.name)),
            };
            match result {
                Ok(rule) => compiled.push(rule),
                Err(problem) => problems.push(format!("ingestion_rules[{index}].{problem}")),
            }
        }
        if problems.is_empty() { Ok(Self(compiled)) } else { Err(problems) }
    }

    /// Returns whether a rule changes rows, instead of only dropping some or setting their level.
    pub fn change_rows(&self) -> bool {
        self.iter().any(|rule| rule.action.changes_rows())
    }
}

impl Deref for Rules {
    type Target = [Rule];

    fn deref(&self) -> &[Rule] {
        &self.0
    }
}

impl Rule {
    fn compile(rule: &IngestionRule) -> Result<Self, String> {
        let name = rule.name.clone();
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte)) {
            return Err(format!("name '{name}' must consist of letters, digits, '_', '-' and '.'"));
        }
        check_keys(rule)?;
        let selector = match &rule.selector {
            Some(query) => Selector::compile(query).map_err(|error| format!("selector '{query}': {error}"))?,
            None => Selector::default(),
        };
        if selector.has_filters() && matches!(rule.action, RuleAction::Rename | RuleAction::Relabel) {
            return Err("selector must have no filters, because this action changes whole streams".to_owned());
        }
        Ok(Self { name, selector, action: Action::compile(rule)? })
    }
}

impl Action {
    pub(crate) fn changes_rows(&self) -> bool {
        matches!(self, Self::Replace(_) | Self::Rename { .. } | Self::Relabel(_))
    }

    fn compile(rule: &IngestionRule) -> Result<Self, String> {
        match rule.action {
            // An omitted selector must not discard everything that a tenant sends.
            RuleAction::Drop if rule.selector.is_none() => {
                Err("selector must be set; to drop all lines, write '{}'".to_owned())
            }
            RuleAction::Drop => Ok(Self::Drop),
            RuleAction::Sample => match rule.ratio {
                Some(ratio @ 0.0..=1.0) => Ok(Self::Sample(ratio)),
                _ => Err("ratio must be between 0 and 1".to_owned()),
            },
            RuleAction::Throttle => {
                rule.by.iter().try_for_each(|name| check_field("by", name, "_"))?;
                Ok(Self::Throttle { limit: throttle_limit(rule)?, by: rule.by.clone() })
            }
            RuleAction::Replace => {
                rule.fields.iter().try_for_each(|name| check_field("fields", name, "_*"))?;
                Replacer::compile(rule).map(Self::Replace)
            }
            RuleAction::Rename => {
                let from = rule.from.clone().ok_or("from must be set")?;
                check_field("from", &from, "_")?;
                match rule.to.clone() {
                    Some(to) if is_label_name(&to) && to != from => Ok(Self::Rename { from, to }),
                    _ => Err("to must be a valid label name that differs from the old name".to_owned()),
                }
            }
            RuleAction::Relabel if rule.relabel_configs.is_empty() => Err("relabel_configs must be set".to_owned()),
            RuleAction::Relabel => Ok(Self::Relabel(rule.relabel_configs.clone())),
            RuleAction::SetLevel => {
                rule.field.iter().try_for_each(|name| check_field("field", name, "_"))?;
                LevelSetter::compile(rule).map(Self::SetLevel)
            }
        }
    }
}

fn throttle_limit(rule: &IngestionRule) -> Result<ThrottleLimit, String> {
    let bytes = rule.bytes_per_second.map(ByteSize::bytes);
    let lines = match (rule.lines_per_second, bytes) {
        (None, None) => return Err("lines_per_second or bytes_per_second must be set".to_owned()),
        (_, Some(0)) => return Err("bytes_per_second must be greater than 0".to_owned()),
        (None, _) => LINES_PER_SECOND_MAX,
        (Some(lines @ 1..=LINES_PER_SECOND_MAX), _) => lines,
        _ => return Err(format!("lines_per_second must be between 1 and {LINES_PER_SECOND_MAX}")),
    };
    Ok(ThrottleLimit { lines: lines as usize, bytes })
}

/// Rejects keys that belong to another action.
fn check_keys(rule: &IngestionRule) -> Result<(), String> {
    let keys = [
        ("ratio", rule.ratio.is_some(), RuleAction::Sample),
        ("lines_per_second", rule.lines_per_second.is_some(), RuleAction::Throttle),
        ("bytes_per_second", rule.bytes_per_second.is_some(), RuleAction::Throttle),
        ("by", !rule.by.is_empty(), RuleAction::Throttle),
        ("regex", rule.regex.is_some(), RuleAction::Replace),
        ("replacement", rule.replacement.is_some(), RuleAction::Replace),
        ("fields", !rule.fields.is_empty(), RuleAction::Replace),
        ("from", rule.from.is_some(), RuleAction::Rename),
        ("to", rule.to.is_some(), RuleAction::Rename),
        ("relabel_configs", !rule.relabel_configs.is_empty(), RuleAction::Relabel),
        ("level", rule.level.is_some(), RuleAction::SetLevel),
        ("field", rule.field.is_some(), RuleAction::SetLevel),
        ("mapping", !rule.mapping.is_empty(), RuleAction::SetLevel),
    ];
    match keys.into_iter().find(|&(_, is_set, action)| is_set && action != rule.action) {
        Some(("field" | "fields", ..)) => Err("fields needs the action replace, and field needs set_level".to_owned()),
        Some((key, _, action)) => Err(format!("{key} needs the action {}", json!(action).as_str().unwrap_or_default())),
        None => Ok(()),
    }
}

/// Rejects a name that stored metadata cannot have, because the rule would silently match nothing.
fn check_field(key: &str, name: &str, signs: &str) -> Result<(), String> {
    if name.is_empty() {
        return Err(format!("{key}: a name is empty. Write the name of a field"));
    }
    match name.chars().all(|c| signs.contains(c) || c.is_alphanumeric()) {
        true => Ok(()),
        false => Err(format!("{key}: write '{name}' as queries show it, with '_' in place of dots and dashes")),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn invalid_rules_are_rejected_by_key() {
        for (rule, expect) in [
            ("name: first, action: drop, selector: '{}'", "name 'first' is used by an earlier rule"),
            ("name: 'a\"b', action: drop, selector: '{}'", "name 'a\"b' must consist of letters"),
            ("name: r, action: drop", "selector must be set"),
            ("name: r, action: drop, selector: ''", "selector '': parse error"),
            ("name: r, action: drop, selector: '{} |~ \"(\"'", "selector '{} |~ \"(\"': "),
            ("name: r, action: drop, selector: '{} | json'", "selector '{} | json': only line filters"),
            ("name: r, action: drop, selector: '{} | a > 1'", "selector '{} | a > 1': only line filters"),
            ("name: r, action: drop, selector: '{}', regex: x", "regex needs the action replace"),
            ("name: r, action: sample, ratio: 1, by: [a]", "by needs the action throttle"),
            ("name: r, action: throttle, lines_per_second: 1, by: [k8s.pod]", "by: write 'k8s.pod' as queries show it"),
            ("name: r, action: sample", "ratio must be between 0 and 1"),
            ("name: r, action: sample, ratio: 10", "ratio must be between 0 and 1"),
            ("name: r, action: sample, ratio: .nan", "ratio must be between 0 and 1"),
            ("name: r, action: throttle, lines_per_second: 0", "lines_per_second must be between 1 and 100000"),
            ("name: r, action: throttle", "lines_per_second or bytes_per_second must be set"),
            ("name: r, action: throttle, bytes_per_second: 0", "bytes_per_second must be greater than 0"),
            ("name: r, action: sample, ratio: 1, bytes_per_second: 1MB", "bytes_per_second needs the action throttle"),
            ("name: r, action: replace", "regex must be set"),
            ("name: r, action: replace, regex: '('", "regex '(': "),
            ("name: r, action: replace, regex: '\\b\\d*'", "regex '\\b\\d*': it matches the empty text"),
            ("name: r, action: replace, fields: [user.password]", "fields: write 'user.password' as queries show it"),
            ("name: r, action: replace, fields: ['']", "fields: a name is empty"),
            ("name: r, action: rename, to: b", "from must be set"),
            ("name: r, action: rename, from: a, to: b.c", "to must be a valid label name"),
            ("name: r, action: rename, from: a, to: b, selector: '{} |= \"x\"'", "selector must have no filters"),
            ("name: r, action: relabel", "relabel_configs must be set"),
            ("name: r, action: set_level", "level or field must be set"),
            ("name: r, action: set_level, level: error", "selector must be set"),
            ("name: r, action: set_level, selector: '{}', level: bad", "level 'bad' is not one of trace, debug, "),
            ("name: r, action: set_level, level: info, field: a", "level and field cannot both be set"),
            ("name: r, action: set_level, mapping: {1: info}", "field must be set"),
            ("name: r, action: set_level, selector: '{}', level: info, mapping: {1: info}", "field must be set"),
            ("name: r, action: set_level, field: http.status", "field: write 'http.status' as queries show it"),
            ("name: r, action: set_level, field: ''", "field: a name is empty"),
            ("name: r, action: set_level, fields: [a]", "fields needs the action replace, and field needs"),
            ("name: r, action: set_level, field: a, mapping: {1: bad}", "mapping: the level 'bad' of '1' is not one"),
            (
                "name: r, action: set_level, field: a, mapping: {error: 500}",
                "mapping: '500' is not a level; write the value first, as in {500: error}",
            ),
            ("name: r, action: set_level, field: a, mapping: {'': info}", "mapping: an empty value counts as"),
            ("name: r, action: set_level, field: a, mapping: {1: info, '1': warn}", "mapping has the value '1' twice"),
            ("name: r, action: set_level, field: a, mapping: {5xx: info, 5XX: warn}", "mapping has the value '5XX'"),
            ("name: r, action: drop, selector: '{}', level: debug", "level needs the action set_level"),
            ("name: r, action: replace, field: password", "fields needs the action replace, and field needs"),
            ("name: r, action: sample, ratio: 1, mapping: {1: info}", "mapping needs the action set_level"),
        ] {
            let text = format!("[{{name: first, action: sample, ratio: 1}}, {{{rule}}}]");
            let problems = Rules::compile(&yaml_serde::from_str::<Vec<_>>(&text).unwrap()).unwrap_err();
            let expect = format!("ingestion_rules[1].{expect}");
            assert_matches!(&problems[..], [problem] if problem.starts_with(&expect), "{rule}: {problems:?}");
        }
    }
}
