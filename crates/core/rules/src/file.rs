//! Rule files: `groups:`, and the optional `namespace:` that `lokitool` and other tools add.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Serialize, de::DeserializeOwned};

use crate::{
    RuleGroup, check_namespace,
    yaml::{
        mapping::{list, mapping, value},
        quoting,
    },
};

/// A file of rules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RuleFile {
    /// Namespace of the groups. If empty, the file's name is used.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// The rule groups.
    pub groups: Vec<RuleGroup>,
}

mapping!(RuleFile, "a rule file", required [], {
    "namespace" => namespace: value,
    "groups" => groups: list,
});

/// Error from parsing a rule file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RuleFileError {
    /// The text is not YAML or does not have the structure of a rule file.
    #[error("{0}")]
    Syntax(String),
    /// The rules are invalid. Lists every problem.
    #[error("{}", .0.join("\n"))]
    Invalid(Vec<String>),
}

impl RuleFile {
    /// Parses and validates `text`.
    ///
    /// # Errors
    /// The first syntax error, or all validation errors.
    pub fn parse(text: &str) -> Result<Self, RuleFileError> {
        let file: Self = read(text)?;
        let mut problems = file.problems(RuleGroup::problems);
        if !file.namespace.is_empty() {
            problems.extend(check_namespace(&file.namespace).err());
        }
        if problems.is_empty() { Ok(file) } else { Err(RuleFileError::Invalid(problems)) }
    }

    /// Returns the groups of `text` that older versions, with their fewer checks, evaluate.
    pub fn tolerated_groups(text: &str) -> Vec<RuleGroup> {
        let file = read::<Self>(text).ok().filter(|file| file.problems(RuleGroup::basic_problems).is_empty());
        file.unwrap_or_default().groups.into_iter().filter(|group| group.label_problem().is_none()).collect()
    }

    /// Serializes the file as YAML.
    pub fn to_yaml(&self) -> String {
        quoting::to_string(self)
    }

    /// Returns all validation errors of the groups, with Loki's messages.
    fn problems(&self, of_group: fn(&RuleGroup) -> Vec<String>) -> Vec<String> {
        let mut names = BTreeSet::new();
        let mut problems = Vec::new();
        for group in &self.groups {
            if !group.name.is_empty() && !names.insert(group.name.as_str()) {
                problems.push(format!("groupname: \"{}\" is repeated in the same file", group.name));
            }
            problems.extend(of_group(group));
        }
        problems
    }
}

impl RuleGroup {
    /// Parses and validates one group in the format of the rules API.
    ///
    /// # Errors
    /// The first syntax error, or all validation errors.
    pub fn parse(text: &str) -> Result<Self, RuleFileError> {
        let group: Self = read(text)?;
        let problems = group.problems();
        if problems.is_empty() { Ok(group) } else { Err(RuleFileError::Invalid(problems)) }
    }

    /// Like [`RuleGroup::parse`], but accepts all that any version of the API has stored.
    ///
    /// # Errors
    /// The first syntax error, or all errors in rules.
    pub fn parse_stored(text: &str) -> Result<Self, RuleFileError> {
        let group: Self = read(text)?;
        let problems = group.basic_problems();
        if problems.is_empty() { Ok(group) } else { Err(RuleFileError::Invalid(problems)) }
    }

    /// Serializes the group in the format of the rules API.
    pub fn to_yaml(&self) -> String {
        quoting::to_string(self)
    }
}

/// Serializes groups by namespace, as the rules API lists them.
pub fn listing_to_yaml(groups: &BTreeMap<String, Vec<RuleGroup>>) -> String {
    quoting::to_string(groups)
}

/// Parses a listing in the format of [`listing_to_yaml`], from this or another server.
///
/// # Errors
/// The text is not a valid listing.
pub fn listing_from_yaml(text: &str) -> Result<BTreeMap<String, Vec<RuleGroup>>, RuleFileError> {
    yaml_serde::from_str(text).map_err(|error| RuleFileError::Syntax(error.to_string()))
}

/// Parses `text`, which may be empty.
fn read<T: DeserializeOwned + Default>(text: &str) -> Result<T, RuleFileError> {
    crate::yaml::parse(text).map(Option::unwrap_or_default).map_err(|error| RuleFileError::Syntax(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"
groups:
  - name: web
    interval: 30s
    labels: {team: web}
    rules:
      - alert: ManyErrors
        expr: sum(rate({app="web"} |= "error" [5m])) > 1
        for: 5m
        keep_firing_for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} errors per second"
      - record: app:lines:rate1m
        expr: sum by (app) (rate({app=~".+"}[1m]))
"#;

    #[test]
    fn a_file_round_trips() {
        let file = RuleFile::parse(FILE).unwrap();
        let group = &file.groups[0];
        assert_eq!(group.rules[0].pending_for.to_string(), "5m");
        assert_eq!(group.labels_of(&group.rules[0]).len(), 2);
        assert_eq!(RuleGroup::parse(&group.to_yaml()).unwrap(), *group);
        assert_eq!(RuleFile::parse(&file.to_yaml()).unwrap(), file);
        assert!(!group.to_yaml().contains("limit"), "what is not set is not written");
    }

    #[test]
    fn files_that_are_rejected() {
        let rule = r#"{alert: A, expr: 'count_over_time({a="b"}[1m])'}"#;
        for (text, expect) in [
            ("", None),
            ("groups: []", None),
            ("namespace: x\ngroups: []", None),
            (
                r#"groups: [{name: a, interval: , limit: , labels: , rules: [{alert: A, expr: "1", for: , keep_firing_for: , labels: , annotations: }]}]"#,
                None,
            ),
            ("groups: [{name: /api/../告警}]", None),
            ("groups: [{name: ..}]", None),
            (&format!("groups: [{{name: {}}}]", "ü".repeat(2_049)), Some("at most 4096 bytes")),
            ("namespace: /x", Some("invalid namespace")),
            ("groups: []\n---\ngroups: []", Some("more than one document")),
            ("groups:\n- name: a\n  rule: []", Some("at line 3")),
            ("groups: [{name: a, limit: '5'}]", Some("limit must be a number")),
            ("groups: [{name: a, interval: 1ns}]", None),
            (&format!("groups: [{{name: a, labels: {{b: '{{{{'}}, rules: [{rule}]}}]"), Some("template of \"b\"")),
            ("groups: 5", Some("invalid type")),
            ("grops: []", Some("unknown field `grops`")),
            (&format!("groups: [{{name: a, rules: [{rule}]}}, {{name: a, rules: []}}]"), Some("\"a\" is repeated")),
            (&format!("groups: [{{rules: [{rule}]}}]"), Some("Groupname must not be empty")),
        ] {
            match (RuleFile::parse(text), expect) {
                (Ok(_), None) => {}
                (Err(error), Some(expect)) => assert!(error.to_string().contains(expect), "{text}: {error}"),
                (got, _) => panic!("{text}: {got:?}"),
            }
        }
    }
}
