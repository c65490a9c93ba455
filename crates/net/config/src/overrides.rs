//! The overrides file: limits that differ from `limits_config`, for all tenants or for one.
//!
//! ```yaml
//! defaults:
//!   ingestion_rate_mb: 8
//! overrides:
//!   team-a:
//!     ingestion_rate_mb: 20
//! ```
//!
//! `defaults` inherits `limits_config`, and a tenant inherits `defaults`. Each overrides the keys that it lists. Lists
//! are replaced as a whole, but end no common rule silently: the rule stays, or its omission is an error. As in the
//! configuration file, unknown keys are errors and Loki's keys without effect are warnings.

mod omitted_rules;

use std::collections::HashSet;

use skald_ingestion::{inherited_rule_warnings, new_rule_problems, rule_warnings, with_inherited_rules};
use skald_limits::{Limits, LimitsTable};
use skald_model::{NO_AUTH_TENANT, TenantId};
use skald_retention::StreamRules;
use yaml_serde::Value;

use crate::{
    Config, ConfigError, Problem,
    keys::{
        ineffective::{Context, classify},
        leaf::Leaf,
        schema,
        walk::{MAY_BE_NEWER, Walk},
    },
    leaves::{Locations, in_order, with_leaves},
    short_period_warning,
    switched_off::{self, WITHOUT_TENANTS},
    text::parse_yaml,
    validate::{limits_problems, rule_problems},
};

/// The configuration block whose keys a tenant may override.
const LIMITS: &str = "limits_config";

/// The blocks of this file.
const DEFAULTS: &str = "defaults";
const OVERRIDES: &str = "overrides";

/// Valid tenant IDs that are more likely meant as all tenants. To read them so would let a forgotten
/// `retention_period` remove the lines of every tenant.
const MISTAKEN_FOR_ALL: [&str; 2] = ["*", DEFAULTS];

/// Loki's blocks in this file that have no effect here.
const FOREIGN: [(&str, &str); 2] = [
    ("configs", "operational settings per tenant are not part of this version"),
    ("multi_kv_config", "both stores of common.ring.kvstore.multi are always read and written"),
];

/// Parses the overrides in `text` and applies them to the limits of `config`. `file` is used in messages.
///
/// # Errors
/// All problems in the file. The caller should keep its current table.
pub fn parse(file: &str, text: &str, config: &Config) -> Result<(LimitsTable, Vec<Problem>), ConfigError> {
    parse_change(file, text, config, None)
}

/// Like [`parse`], for a table that replaces the `current` one of a running process, if there is one.
///
/// # Errors
/// As for [`parse`], and the mistakes that only new ingestion rules are refused for.
pub fn parse_change(
    file: &str,
    text: &str,
    config: &Config,
    current: Option<&LimitsTable>,
) -> Result<(LimitsTable, Vec<Problem>), ConfigError> {
    let tree = schema::of(&Config { limits_config: config.limits_config.clone(), ..Config::default() });
    let mut reader = Reader { config, walk: Walk::new(&tree, file, text), warnings: Vec::new() };
    let (mut defaults, mut overrides) = (Value::Null, Value::Null);
    for (block, value) in entries(parse_yaml(file, text)?, file)? {
        let location = reader.walk.location(std::slice::from_ref(&block));
        if block == DEFAULTS {
            defaults = value;
        } else if block == OVERRIDES {
            overrides = value;
        } else if let Some((_, reason)) = FOREIGN.iter().find(|(name, _)| *name == block) {
            reader.warnings.push(Problem::new(location, format!("{block} has no effect: {reason}")));
        } else {
            let text = format!("unknown key '{block}', expected '{DEFAULTS}' or '{OVERRIDES}'. {MAY_BE_NEWER}");
            reader.walk.problems.push(Problem::new(location, text));
        }
    }
    let stream_rules = StreamRules::default().replaced_by(config.limits_config.retention_stream.clone());
    let mut base = Base::new(config.limits_config.clone(), stream_rules);
    if !defaults.is_null()
        && let Some((limits, stream_rules)) =
            reader.limits(&[DEFAULTS.to_owned()], defaults, &base, current.map(LimitsTable::defaults))
    {
        base = Base::new(limits, stream_rules);
    }
    let tenants = reader.tenants(entries(overrides, file)?, &base, current);

    let Reader { mut walk, mut warnings, .. } = reader;
    // Limits do not depend on the process's store or roles.
    let findings = classify(&walk.ineffective, Context { has_store: true, ..Context::default() });
    warnings.splice(0..0, findings.warnings);
    walk.problems.extend(findings.problems);
    if walk.problems.is_empty() {
        Ok((LimitsTable::with_tenants(base.limits, tenants), warnings))
    } else {
        Err(ConfigError { problems: walk.problems, warnings })
    }
}

/// The limits that a block inherits.
struct Base {
    limits: Limits,
    /// The same as YAML, with masked secrets.
    tree: Value,
    /// The origins of its `retention_stream`.
    stream_rules: StreamRules,
    /// These are reported once, and not for every tenant that inherits them.
    problems: Vec<String>,
}

impl Base {
    fn new(limits: Limits, stream_rules: StreamRules) -> Self {
        let tree = yaml_serde::to_value(&limits).expect("limits are representable in YAML");
        Self { problems: limits_problems(&limits), tree, limits, stream_rules }
    }
}

/// Reads the blocks of one file, and collects their problems and warnings.
struct Reader<'a> {
    config: &'a Config,
    walk: Walk<'a>,
    warnings: Vec<Problem>,
}

impl Reader<'_> {
    fn tenants(
        &mut self,
        entries: Vec<(String, Value)>,
        base: &Base,
        current: Option<&LimitsTable>,
    ) -> Vec<(TenantId, Limits)> {
        let (mut tenants, mut seen) = (Vec::new(), HashSet::new());
        for (name, settings) in entries {
            let written = [OVERRIDES.to_owned(), name];
            let location = self.walk.location(&written);
            let [_, name] = &written;
            let tenant = match TenantId::new(name) {
                Ok(tenant) if seen.insert(tenant.clone()) => tenant,
                Ok(tenant) => {
                    self.walk
                        .problems
                        .push(Problem::new(location, format!("tenant '{tenant}' is listed twice; merge its blocks")));
                    continue;
                }
                Err(error) => {
                    self.walk.problems.push(Problem::new(location, error.to_string()));
                    continue;
                }
            };
            let current = current.map(|table| &**table.for_tenant(&tenant));
            let Some((limits, _)) = self.limits(&written, settings, base, current) else { continue };
            if MISTAKEN_FOR_ALL.contains(&name.as_str()) {
                let text = format!(
                    "overrides.{name} applies only to a tenant named '{name}'. For all tenants, move its keys to the \
                     top-level block '{DEFAULTS}'"
                );
                self.warnings.push(Problem::new(location, text));
            } else if !self.config.auth_enabled && name != NO_AUTH_TENANT {
                self.warnings.push(Problem::new(location, format!("overrides.{name} has no effect {WITHOUT_TENANTS}")));
            }
            tenants.push((tenant, limits));
        }
        tenants
    }

    /// Applies the `settings` of the block at `written` to `base`, and checks the result. It is to replace the `current`
    /// limits, if the process is running.
    fn limits(
        &mut self,
        written: &[String],
        settings: Value,
        base: &Base,
        current: Option<&Limits>,
    ) -> Option<(Limits, StreamRules)> {
        let Self { config, walk, warnings } = self;
        let (block, location) = (written.join("."), walk.location(written));
        walk.block(written, &[LIMITS.to_owned()], settings);
        let (mut leaves, others): (Vec<_>, Vec<_>) =
            in_order(std::mem::take(&mut walk.leaves)).into_iter().partition(|leaf| leaf.path[0] == LIMITS);
        let scope = if block == DEFAULTS { "in this file" } else { "for one tenant" };
        let no_limit = |leaf: Leaf| Problem::new(leaf.location, format!("{} has no effect {scope}", leaf.written));
        warnings.extend(others.into_iter().map(no_limit));
        leaves.iter_mut().for_each(|leaf| drop(leaf.path.remove(0)));
        let sets = |name: &str| leaves.iter().any(|leaf| leaf.path[0] == name);
        let (sets_alertmanager, sets_remote_write) =
            (sets("ruler_alertmanager_config"), sets("ruler_remote_write_config"));
        let binds_instants = sets("max_query_series") && !sets("max_instant_query_series");
        let sets_stream_rules = sets("retention_stream");
        let locations = Locations::of(&leaves);
        let mut limits = with_leaves::<Limits>(&base.tree, leaves, &mut walk.problems)?;
        if binds_instants {
            limits.max_instant_query_series = limits.max_query_series;
        }
        // Secrets are masked in the merged tree, so inherited ones are copied from the base.
        if !sets_alertmanager {
            limits.ruler_alertmanager_config.clone_from(&base.limits.ruler_alertmanager_config);
        }
        if !sets_remote_write {
            limits.ruler_remote_write_config.clone_from(&base.limits.ruler_remote_write_config);
        }
        let mut problems = limits_problems(&limits);
        problems.retain(|problem| !base.problems.contains(problem));
        // Inherited rules are checked already, and compiling them for every tenant would be slow.
        if limits.ingestion_rules != base.limits.ingestion_rules {
            problems.extend(rule_problems(&limits));
            let (common, own) = (&base.limits.ingestion_rules, &limits.ingestion_rules);
            problems.extend(omitted_rules::problems(common, own));
            if let Some(current) = current {
                problems.extend(new_rule_problems(own, &current.ingestion_rules));
            }
            let doubts = rule_warnings(own).into_iter().chain(inherited_rule_warnings(common, own));
            warnings.extend(doubts.map(|text| Problem::new(&location, format!("{block}.{text}"))));
            // After the checks, whose messages count the rules as the file does.
            limits.ingestion_rules = with_inherited_rules(common, own);
        }
        let locate =
            |text: String| Problem::new(locations.of_text(&text).unwrap_or(&location), format!("{block}.{text}"));
        walk.problems.extend(problems.into_iter().map(locate));
        if locations.has("retention_period") {
            warnings.extend(short_period_warning(&limits).map(locate));
        }
        warnings.extend(switched_off::in_overrides(&limits, config, &locations).into_iter().map(locate));
        // After the warnings about overruled entries, because a tenant overrules an inherited entry to opt out.
        warnings.extend(limits.otlp_config.inherit_drops(&base.limits.otlp_config).map(locate));
        let stream_rules = if sets_stream_rules {
            base.stream_rules.replaced_by(limits.retention_stream.clone())
        } else {
            base.stream_rules.clone()
        };
        limits.retention_stream = stream_rules.merged(limits.retention_period);
        Some((limits, stream_rules))
    }
}

/// The entries of a block, which may be empty.
fn entries(value: Value, file: &str) -> Result<Vec<(String, Value)>, ConfigError> {
    let mapping = match value {
        Value::Null => return Ok(Vec::new()),
        Value::Mapping(mapping) => mapping,
        _ => return Err(ConfigError::one(file, "expected a block with the key 'overrides'")),
    };
    let text = |key: Value| match key {
        Value::String(key) => key,
        // Tenants are often numbers.
        Value::Number(number) => number.to_string(),
        other => format!("{other:?}"),
    };
    Ok(mapping.into_iter().map(|(key, value)| (text(key), value)).collect())
}

#[cfg(test)]
mod inheritance_tests;
#[cfg(test)]
mod tests;
