//! Mapping of OpenTelemetry attributes: `limits_config.otlp_config`, with Loki's keys.

use serde::{Deserialize, Serialize};

use crate::WholeRegex;

/// Resource attributes that name a stream unless [`ResourceAttributes::ignore_defaults`] is set.
/// They are few and change rarely, so that the number of streams stays small.
const INDEX_LABELS: [&str; 19] = [
    "service.name",
    "service.namespace",
    "service.instance.id",
    "deployment.environment",
    "deployment.environment.name",
    "cloud.region",
    "cloud.availability_zone",
    "k8s.cluster.name",
    "k8s.namespace.name",
    "k8s.pod.name",
    "k8s.container.name",
    "container.name",
    "k8s.replicaset.name",
    "k8s.deployment.name",
    "k8s.statefulset.name",
    "k8s.daemonset.name",
    "k8s.cronjob.name",
    "k8s.job.name",
    // From the chart's collector, which knows a workload's name but not its kind.
    "k8s.workload",
];

const RESOURCE_RULES: &str = "resource_attributes.attributes_config";

/// Rules for the attributes of pushes to `/otlp/v1/logs`. The first rule that names an attribute
/// decides; attributes without a rule become structured metadata.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OtlpConfig {
    /// Attributes of the resources that produced the logs.
    pub resource_attributes: ResourceAttributes,
    /// Default none. These rules drop or keep the attributes of OpenTelemetry scopes, which cannot become labels.
    pub scope_attributes: Vec<AttributeRule>,
    /// Default none. These rules apply to the attributes of single OpenTelemetry records. An attribute that becomes a
    /// label creates a stream for each of its values.
    pub log_attributes: Vec<AttributeRule>,
    /// Default `false`. If true, the `severity_text` of OpenTelemetry records becomes a label, so that each level has
    /// its own stream.
    pub severity_text_as_label: bool,
}

/// Rules for attributes of resources.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ResourceAttributes {
    /// Default `false`. If false, 18 common attributes of OpenTelemetry resources become labels, such as `service.name`
    /// and `k8s.pod.name`. If true, only `attributes_config` selects labels.
    pub ignore_defaults: bool,
    /// Default none. These rules apply to the attributes of OpenTelemetry resources that have not become labels by
    /// default.
    pub attributes_config: Vec<AttributeRule>,
}

/// Action for an attribute.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AttributeAction {
    /// Make it a stream label.
    IndexLabel,
    /// Store it with the line.
    #[default]
    StructuredMetadata,
    /// Discard it.
    Drop,
}

/// Each rule selects OpenTelemetry attributes for an action. The first rule that matches decides, and attributes
/// without a rule become structured metadata. The common `drop` rules follow a tenant's own list, which can keep an
/// attribute by a rule with another action.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AttributeRule {
    /// Default `structured_metadata`. The attributes become stream labels (`index_label`), are stored with each line
    /// (`structured_metadata`), or are discarded (`drop`).
    pub action: AttributeAction,
    /// The rule applies to the attributes with these names, written with dots as in OpenTelemetry. Set either this or
    /// `regex`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<String>,
    /// The rule applies to the attributes whose whole name matches this regular expression.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub regex: Option<WholeRegex>,
}

impl AttributeRule {
    fn matches(&self, name: &str) -> bool {
        self.attributes.iter().any(|attribute| attribute == name)
            || self.regex.as_ref().is_some_and(|regex| regex.is_match(name))
    }
}

fn action(rules: &[AttributeRule], name: &str) -> AttributeAction {
    rules.iter().find(|rule| rule.matches(name)).map_or_else(AttributeAction::default, |rule| rule.action)
}

/// Appends the `drop` rules of `common` to `own`. The exceptions that precede those rules come along, but create no
/// labels, which would change the tenant's streams.
fn append_drops(own: &mut Vec<AttributeRule>, common: &[AttributeRule]) {
    let Some(last) = common.iter().rposition(|rule| rule.action == AttributeAction::Drop) else { return };
    if own != common {
        own.extend(common[..=last].iter().map(|rule| match rule.action {
            AttributeAction::IndexLabel => {
                AttributeRule { action: AttributeAction::StructuredMetadata, ..rule.clone() }
            }
            AttributeAction::StructuredMetadata | AttributeAction::Drop => rule.clone(),
        }));
    }
}

impl OtlpConfig {
    /// Drops the attributes that `common` drops, unless an own rule matches them. Returns a warning, which starts with
    /// the key, if default labels keep some of them.
    pub fn inherit_drops(&mut self, common: &Self) -> Option<String> {
        let resource_rules = &mut self.resource_attributes.attributes_config;
        append_drops(resource_rules, &common.resource_attributes.attributes_config);
        append_drops(&mut self.scope_attributes, &common.scope_attributes);
        append_drops(&mut self.log_attributes, &common.log_attributes);

        let is_kept = |name: &&str| {
            common.of_resource(name) == AttributeAction::Drop
                && action(&self.resource_attributes.attributes_config, name) == AttributeAction::Drop
                && self.of_resource(name) != AttributeAction::Drop
        };
        let kept = Vec::from_iter(INDEX_LABELS.into_iter().filter(is_kept)).join(", ");
        (!kept.is_empty()).then(|| {
            format!(
                "otlp_config: the common rules drop {kept}, which the default labels keep here: set \
                 resource_attributes.ignore_defaults to true, or add an index_label rule to opt out"
            )
        })
    }

    /// Returns the action for the resource attribute `name`.
    pub fn of_resource(&self, name: &str) -> AttributeAction {
        match !self.resource_attributes.ignore_defaults && INDEX_LABELS.contains(&name) {
            true => AttributeAction::IndexLabel,
            false => action(&self.resource_attributes.attributes_config, name),
        }
    }

    /// Returns the action for the scope attribute `name`.
    pub fn of_scope(&self, name: &str) -> AttributeAction {
        action(&self.scope_attributes, name)
    }

    /// Returns the action for the record attribute `name`.
    pub fn of_log(&self, name: &str) -> AttributeAction {
        action(&self.log_attributes, name)
    }

    /// Finds the rules that are overruled. Returns the key of their list, and words that follow "has no effect".
    pub fn overruled(&self) -> Vec<(&'static str, String)> {
        let mut found = Vec::new();
        let labels = self.overruled_by_default_labels();
        if !labels.is_empty() {
            let cause = "while ignore_defaults is false: the default labels come before all rules";
            found.push((RESOURCE_RULES, format!("on {} {cause}", labels.join(", "))));
        }
        for (key, rules) in self.lists() {
            let mut names = Vec::new();
            for rule in rules {
                let overruled = rule.attributes.iter().filter(|name| action(rules, name) != rule.action);
                names.extend(overruled.map(String::as_str));
            }
            if !names.is_empty() {
                found.push((key, format!("in its later rule for {}: the first rule decides", names.join(", "))));
            }
        }
        found
    }

    /// The default labels for which a rule has another action.
    fn overruled_by_default_labels(&self) -> Vec<&'static str> {
        let ResourceAttributes { ignore_defaults, attributes_config: rules } = &self.resource_attributes;
        if *ignore_defaults {
            return Vec::new();
        }
        // A regex such as `.*` is meant for the remaining attributes.
        let takes_all = |rule: &AttributeRule| rule.regex.is_some() && INDEX_LABELS.iter().all(|it| rule.matches(it));
        let is_overruled = |name: &&str| {
            let first = rules.iter().find(|rule| rule.matches(name));
            first.is_some_and(|rule| rule.action != AttributeAction::IndexLabel && !takes_all(rule))
        };
        INDEX_LABELS.into_iter().filter(is_overruled).collect()
    }

    fn lists(&self) -> [(&'static str, &[AttributeRule]); 3] {
        [
            (RESOURCE_RULES, &self.resource_attributes.attributes_config),
            ("scope_attributes", &self.scope_attributes),
            ("log_attributes", &self.log_attributes),
        ]
    }

    /// Validates the rules. Returns one message per problem, each naming its key.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (key, rules) in self.lists() {
            if rules.iter().any(|rule| rule.attributes.is_empty() == rule.regex.is_none()) {
                problems.push(format!("otlp_config.{key}: each rule needs either attributes or regex"));
            }
        }
        if self.scope_attributes.iter().any(|rule| rule.action == AttributeAction::IndexLabel) {
            let text =
                "otlp_config.scope_attributes: index_label is possible for resource_attributes and log_attributes only";
            problems.push(text.to_owned());
        }
        problems
    }
}

/// The rules are one setting, which is replaced as a whole; without rules it is `null`.
pub(crate) mod setting {
    use super::{Deserialize, OtlpConfig, Serialize};

    pub(crate) fn serialize<S: serde::Serializer>(config: &OtlpConfig, serializer: S) -> Result<S::Ok, S::Error> {
        Some(config).filter(|config| **config != OtlpConfig::default()).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<OtlpConfig, D::Error> {
        Option::deserialize(deserializer).map(Option::unwrap_or_default)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(action: AttributeAction, attributes: &[&str], regex: &str) -> AttributeRule {
        let regex = (!regex.is_empty()).then(|| WholeRegex::new(regex).unwrap());
        AttributeRule { action, attributes: attributes.iter().map(|&a| a.to_owned()).collect(), regex }
    }

    #[test]
    fn the_first_rule_decides() {
        use AttributeAction::{Drop, IndexLabel, StructuredMetadata};
        let rules = vec![
            rule(StructuredMetadata, &["process.pid"], ""),
            rule(Drop, &[], "process\\..*|host"),
            rule(IndexLabel, &["host", "host.name", "service.name"], ""),
        ];
        let with = |ignore_defaults| OtlpConfig {
            resource_attributes: ResourceAttributes { ignore_defaults, attributes_config: rules.clone() },
            log_attributes: rules.clone(),
            ..OtlpConfig::default()
        };
        let cases = [
            ("process.pid", StructuredMetadata),
            ("process.name", Drop),
            ("a.process.name", StructuredMetadata),
            ("host", Drop),
            ("host.name", IndexLabel),
            ("other", StructuredMetadata),
        ];
        for (name, expect) in cases {
            assert_eq!((with(false).of_resource(name), with(true).of_log(name)), (expect, expect), "{name}");
        }
        assert_eq!(with(false).of_resource("k8s.pod.name"), IndexLabel);
        assert_eq!(with(true).of_resource("k8s.pod.name"), StructuredMetadata);
        assert_eq!(with(true).of_scope("host"), StructuredMetadata);
    }

    #[test]
    fn overruled_rules() {
        use AttributeAction::{Drop, IndexLabel, StructuredMetadata};
        for (rules, expect) in [
            (vec![rule(StructuredMetadata, &["k8s.pod.name", "host"], "")], "on k8s.pod.name while ignore_defaults"),
            (vec![rule(Drop, &[], "cloud.*")], "on cloud.region, cloud.availability_zone while"),
            (vec![rule(Drop, &[], "h.*"), rule(IndexLabel, &["host", "os"], "")], "in its later rule for host:"),
            (vec![rule(IndexLabel, &["host", "k8s.pod.name"], ""), rule(Drop, &[], ".*")], ""),
            (vec![rule(IndexLabel, &["k8s.pod.name"], ""), rule(Drop, &[], "k8s.pod.*")], ""),
        ] {
            let resource_attributes = ResourceAttributes { ignore_defaults: false, attributes_config: rules };
            let found = OtlpConfig { resource_attributes, ..OtlpConfig::default() }.overruled();
            assert_eq!(found.len(), usize::from(!expect.is_empty()), "{found:?}");
            assert!(found.iter().all(|(_, text)| text.starts_with(expect)), "{found:?}");
        }
    }

    #[test]
    fn contradictions() {
        let both = rule(AttributeAction::Drop, &["a"], "a");
        let neither = rule(AttributeAction::Drop, &[], "");
        let label = rule(AttributeAction::IndexLabel, &["a"], "");
        let config =
            OtlpConfig { log_attributes: vec![both], scope_attributes: vec![neither, label], ..OtlpConfig::default() };
        let problems = config.problems();
        assert_eq!(problems.len(), 3, "{problems:?}");
        assert!(OtlpConfig::default().problems().is_empty());
    }
}
