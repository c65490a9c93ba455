//! The overrides file: per-tenant limits that differ from `limits_config`.
//!
//! ```yaml
//! overrides:
//!   team-a:
//!     ingestion_rate_mb: 20
//! ```
//!
//! A tenant inherits `limits_config` and overrides the keys that it lists. Lists are replaced as a whole, except
//! that the common `replace` rules stay. As in the configuration file, unknown keys are errors and Loki's keys
//! without effect are warnings.

use std::collections::HashSet;

use skald_ingestion::{inherited_rule_warnings, new_rule_problems, rule_warnings, with_inherited_rules};
use skald_limits::{Limits, LimitsTable};
use skald_model::{NO_AUTH_TENANT, TenantId};
use yaml_serde::Value;

use crate::{
    Config, ConfigError, Problem,
    keys::{
        ineffective::{Context, classify},
        leaf::Leaf,
        schema,
        walk::Walk,
    },
    leaves::{Locations, in_order, with_leaves},
    short_period_warning,
    switched_off::{self, WITHOUT_TENANTS},
    text::parse_yaml,
    validate::{limits_problems, rule_problems},
};

/// The configuration block whose keys a tenant may override.
const LIMITS: &str = "limits_config";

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
    let base = &config.limits_config;
    let tree = schema::of(&Config { limits_config: base.clone(), ..Config::default() });
    let base_limits = schema::node(&tree, &[LIMITS.to_owned()]).expect("the configuration has this block");
    let mut walk = Walk::new(&tree, file, text);
    let mut warnings = Vec::new();
    let mut tenants = Vec::new();
    let mut seen = HashSet::new();

    for (block, value) in entries(parse_yaml(file, text)?, file)? {
        if let Some((_, reason)) = FOREIGN.iter().find(|(name, _)| *name == block) {
            warnings.push(Problem::new(
                walk.location(std::slice::from_ref(&block)),
                format!("{block} has no effect: {reason}"),
            ));
            continue;
        }
        if block != "overrides" {
            let text = format!("unknown key '{block}', expected 'overrides'");
            walk.problems.push(Problem::new(walk.location(&[block]), text));
            continue;
        }
        for (name, settings) in entries(value, file)? {
            let written = ["overrides".to_owned(), name];
            let location = walk.location(&written);
            let [_, name] = &written;
            let tenant = match TenantId::new(name) {
                Ok(tenant) if seen.insert(tenant.clone()) => tenant,
                Ok(tenant) => {
                    walk.problems.push(Problem::new(location, format!("tenant '{tenant}' stands twice")));
                    continue;
                }
                Err(error) => {
                    walk.problems.push(Problem::new(location, error.to_string()));
                    continue;
                }
            };
            walk.block(&written, &[LIMITS.to_owned()], settings);
            let (mut leaves, others): (Vec<_>, Vec<_>) =
                in_order(std::mem::take(&mut walk.leaves)).into_iter().partition(|leaf| leaf.path[0] == LIMITS);
            let no_limit =
                |leaf: Leaf| Problem::new(leaf.location, format!("{} has no effect for one tenant", leaf.written));
            warnings.extend(others.into_iter().map(no_limit));
            leaves.iter_mut().for_each(|leaf| drop(leaf.path.remove(0)));
            let sets = |name: &str| leaves.iter().any(|leaf| leaf.path[0] == name);
            let (sets_alertmanager, sets_remote_write) =
                (sets("ruler_alertmanager_config"), sets("ruler_remote_write_config"));
            let binds_instants = sets("max_query_series") && !sets("max_instant_query_series");
            let locations = Locations::of(&leaves);
            let Some(mut limits) = with_leaves::<Limits>(base_limits, leaves, &mut walk.problems) else { continue };
            if binds_instants {
                limits.max_instant_query_series = limits.max_query_series;
            }
            // Secrets are masked in the merged tree, so inherited ones are copied from the base.
            if !sets_alertmanager {
                limits.ruler_alertmanager_config.clone_from(&base.ruler_alertmanager_config);
            }
            if !sets_remote_write {
                limits.ruler_remote_write_config.clone_from(&base.ruler_remote_write_config);
            }
            let mut problems = limits_problems(&limits);
            // Inherited rules are valid, and compiling them for every tenant would be slow.
            if limits.ingestion_rules != base.ingestion_rules {
                problems.extend(rule_problems(&limits));
                let (common, own) = (&base.ingestion_rules, &limits.ingestion_rules);
                if let Some(current) = current {
                    problems.extend(new_rule_problems(own, &current.for_tenant(&tenant).ingestion_rules));
                }
                let doubts = rule_warnings(own).into_iter().chain(inherited_rule_warnings(common, own));
                warnings.extend(doubts.map(|text| Problem::new(&location, format!("overrides.{name}.{text}"))));
                // After the checks, whose messages count the rules as the file does.
                limits.ingestion_rules = with_inherited_rules(common, own);
            }
            let locate = |text: String| {
                Problem::new(locations.of_text(&text).unwrap_or(&location), format!("overrides.{name}.{text}"))
            };
            walk.problems.extend(problems.into_iter().map(locate));
            warnings.extend(short_period_warning(&limits).filter(|_| locations.has("retention_period")).map(locate));
            warnings.extend(switched_off::in_overrides(&limits, config, &locations).into_iter().map(locate));
            if !config.auth_enabled && name != NO_AUTH_TENANT {
                warnings.push(Problem::new(&location, format!("overrides.{name} has no effect {WITHOUT_TENANTS}")));
            }
            tenants.push((tenant, limits));
        }
    }
    // Limits do not depend on the process's store or roles.
    let findings = classify(&walk.ineffective, Context { has_store: true, ..Context::default() });
    warnings.splice(0..0, findings.warnings);
    walk.problems.extend(findings.problems);
    if walk.problems.is_empty() {
        Ok((LimitsTable::with_tenants(base.clone(), tenants), warnings))
    } else {
        Err(ConfigError { problems: walk.problems, warnings })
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
mod tests {
    use super::{parse, parse_change};
    use crate::{Config, steps};
    use skald_limits::{ByteSize, Limits, LimitsTable};
    use skald_model::TenantId;

    #[test]
    fn a_series_limit_that_is_set_binds_instant_queries() {
        let text = "overrides: {a: {max_query_series: 500}, b: {max_query_series: 0}, c: {ingestion_rate_mb: 1}}";
        for (flags, expect) in
            [(&[][..], [500, 0, 10_000, 10_000]), (&["-querier.max-query-series=500"], [500, 0, 500, 500])]
        {
            let flags = flags.iter().map(|flag| (*flag).to_owned());
            let loaded = Config::load_with(
                crate::Program::Server,
                flags,
                |_| None,
                |_| Err(std::io::ErrorKind::NotFound.into()),
            )
            .unwrap();
            let (table, _) = parse("o.yaml", text, &loaded.config).unwrap();
            let of = |tenant| table.for_tenant(&TenantId::new(tenant).unwrap()).max_instant_query_series;
            assert_eq!(["a", "b", "c", "d"].map(of), expect);
        }
    }

    #[test]
    fn tenants_start_from_the_base() {
        let base = Limits { max_query_series: 9, ..Limits::default() };
        let text = "overrides:\n  a: {ingestion_rate_mb: 20, max_streams_per_user: 1}\n  29:\n    max_line_size: 1MB\n  c:\nconfigs:\n  a: {log_push_request: true}\n";
        let config = Config { limits_config: base.clone(), ..Config::default() };
        let (table, warnings) = parse("o.yaml", text, &config).unwrap();
        let of = |name: &str| table.for_tenant(&TenantId::new(name).unwrap()).clone();
        assert_eq!((of("a").ingestion_rate_mb, of("a").max_query_series), (20.0, 9));
        assert_eq!(of("29").max_line_size, ByteSize::mib(1));
        assert_eq!(*of("c"), base);
        assert_eq!(*of("z"), base);
        let warnings: Vec<String> = warnings.iter().map(ToString::to_string).collect();
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(
            warnings[0].starts_with("o.yaml line 2: overrides.a.max_streams_per_user has no effect"),
            "{warnings:?}"
        );
    }

    /// A configuration with the common rules `a` and `b`, which mask, around the rule `between`.
    fn with_common_rules(between: &str) -> Config {
        let rules =
            format!("[{{name: a, action: replace, regex: a}}, {between}, {{name: b, action: replace, fields: [b]}}]");
        let limits_config = Limits { ingestion_rules: yaml_serde::from_str(&rules).unwrap(), ..Limits::default() };
        Config { auth_enabled: true, limits_config, ..Config::default() }
    }

    const SAMPLE: &str = "{name: common, action: sample, ratio: 0.5}";
    const OWN: &str = "{name: own, action: throttle, lines_per_second: 1}";

    #[test]
    fn common_masks_run_once_and_before_a_tenants_own_rules() {
        let config = with_common_rules(SAMPLE);
        for (settings, expect) in [
            ("max_query_series: 1".to_owned(), "a:Replace common:Sample b:Replace"),
            ("ingestion_rules: []".to_owned(), "a:Replace b:Replace"),
            (format!("ingestion_rules: [{OWN}]"), "a:Replace b:Replace own:Throttle"),
            (
                format!("ingestion_rules: [{OWN}, {{name: a, action: replace, regex: a}}]"),
                "b:Replace own:Throttle a:Replace",
            ),
            ("ingestion_rules: [{name: b, action: sample, ratio: 1}]".to_owned(), "a:Replace b:Sample"),
        ] {
            let (table, warnings) = parse("o.yaml", &format!("overrides: {{t: {{{settings}}}}}"), &config).unwrap();
            let rules = &table.for_tenant(&TenantId::new("t").unwrap()).ingestion_rules;
            let found = Vec::from_iter(rules.iter().map(|rule| format!("{}:{:?}", rule.name, rule.action)));
            assert_eq!((found.join(" "), warnings), (expect.to_owned(), Vec::new()), "{settings}");
        }
    }

    #[test]
    fn an_inherited_mask_that_followed_a_change_of_names_gets_a_warning() {
        for between in [
            "{name: names, action: rename, from: c, to: b}",
            "{name: names, action: relabel, relabel_configs: [{action: labeldrop, regex: c}]}",
        ] {
            let warnings = |own: &str| {
                let text = format!("overrides: {{t: {{ingestion_rules: [{own}]}}}}");
                parse("o.yaml", &text, &with_common_rules(between)).unwrap().1
            };
            let expect = "overrides.t.ingestion_rules: the common rule 'b' runs first here, not after 'names'";
            assert!(matches!(&warnings(OWN)[..], [warning] if warning.text.starts_with(expect)), "{between}");
            assert_eq!(warnings(&format!("{between}, {{name: b, action: replace, fields: [b]}}")), []);
        }
    }

    #[test]
    fn messages_do_not_count_inherited_rules() {
        let config = with_common_rules(SAMPLE);
        let current = LimitsTable::new(config.limits_config.clone());
        for own in ["action: sample, ratio: 2", "action: drop, selector: '{} | __search__!=`x`'"] {
            let text = format!("overrides: {{t: {{ingestion_rules: [{{name: r, {own}}}]}}}}");
            let error = parse_change("o.yaml", &text, &config, Some(&current)).unwrap_err().to_string();
            assert!(error.contains("overrides.t.ingestion_rules[0]."), "{error}");
        }
    }

    /// Parses `tenants` tenants with the given settings and returns the number of steps taken.
    fn count_steps(tenants: usize, settings: &str) -> usize {
        let mut text = "overrides:\n".to_owned();
        for tenant in 0..tenants {
            text.push_str(&format!("  team-{tenant}:\n{settings}"));
        }
        steps::measure(|| drop(parse("o.yaml", &text, &Config::default())))
    }

    #[test]
    fn steps_grow_linearly_with_tenants() {
        const GOOD: &str =
            "    ingestion_rate_mb: 20\n    max_line_size: 1MB\n    max_query_series: 7\n    query_timeout: 3m\n";
        const WRONG: &str = "    ingestion_rate_mb: fast\n    max_line_sise: 1MB\n";
        for settings in [GOOD, WRONG] {
            let (few, many) = (count_steps(30, settings), count_steps(300, settings));
            assert!(few > 30 && many <= 10 * few, "{few} steps for 30 tenants, {many} for 300: {settings}");
        }
    }

    #[test]
    fn every_problem_is_named() {
        let cases = [
            (
                "overrides:\n  a:\n    max_line_sise: 1MB\n",
                "o.yaml line 3: unknown key 'overrides.a.max_line_sise', did you mean 'max_line_size'?",
            ),
            ("overrides:\n  a:\n    max_line_size: big\n", "o.yaml line 3: overrides.a.max_line_size"),
            (
                "overrides:\n  a:\n    retention_stream: [{selector: '{a=', period: 24h}]\n",
                "o.yaml line 3: overrides.a.retention_stream[0].selector '{a=': ",
            ),
            (
                "overrides:\n  a:\n    ingestion_rules: [{name: r, action: sample, ratio: 2}]\n",
                "o.yaml line 3: overrides.a.ingestion_rules[0].ratio must be between 0 and 1",
            ),
            ("overides: {}\n", "unknown key 'overides', expected 'overrides'"),
            ("overrides:\n  a/b: {}\n", "tenant ID 'a/b' contains unsupported character '/'"),
            ("overrides:\n  a: {query_timeout: 0s}\n", "query_timeout must be greater than 0"),
            ("overrides: 5\n", "expected a block"),
            ("overrides: [\n", "o.yaml"),
        ];
        for (text, expect) in cases {
            let error = parse("o.yaml", text, &Config::default()).unwrap_err().to_string();
            assert!(error.contains(expect), "{text}: {error}");
        }
        assert!(parse("o.yaml", "", &Config::default()).is_ok());
    }
}
