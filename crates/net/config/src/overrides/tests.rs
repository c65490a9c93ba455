//! Tests of the overrides file.

use std::assert_matches;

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
        let loaded =
            Config::load_with(crate::Program::Server, flags, |_| None, |_| Err(std::io::ErrorKind::NotFound.into()))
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
    assert!(warnings[0].starts_with("o.yaml line 2: overrides.a.max_streams_per_user has no effect"), "{warnings:?}");
}

fn limits_of<'t>(table: &'t LimitsTable, tenant: &str) -> &'t Limits {
    table.for_tenant(&TenantId::new(tenant).unwrap())
}

#[test]
fn a_common_retention_rule_still_lengthens_unless_the_list_is_empty() {
    let audit = "[{selector: '{app=\"audit\"}', period: 365d}]";
    let limits_config = Limits { retention_stream: yaml_serde::from_str(audit).unwrap(), ..Limits::default() };
    let config = Config { auth_enabled: true, limits_config, ..Config::default() };
    let dev = "retention_stream: [{selector: '{ns=\"dev\"}', period: 2d}]";
    let text = format!(
        "defaults: {{retention_period: 30d, {dev}}}\noverrides:\n  own: {{{dev}}}\n  none: {{retention_stream: []}}\n  \
         long: {{retention_period: 400d}}\n  short: {{retention_period: 7d}}"
    );
    let (table, _) = parse("o.yaml", &text, &config).unwrap();
    // days of audit lines, and of those in `dev`
    for (tenant, expect) in
        [("other", [365, 2]), ("own", [365, 2]), ("none", [30, 30]), ("long", [400, 2]), ("short", [365, 2])]
    {
        let retention = skald_retention::Retention::new(limits_of(&table, tenant)).unwrap();
        let found =
            ["prod", "dev"].map(|ns| retention.of(&skald_model::Labels::from_pairs([("app", "audit"), ("ns", ns)])));
        assert_eq!(
            found,
            expect.map(|days| skald_retention::Keep::For(skald_limits::Period::days(days).0)),
            "{tenant}"
        );
    }
}

#[test]
fn defaults_lie_between_the_configuration_and_each_tenant() {
    let limits_config = Limits { max_query_series: 9, max_query_parallelism: 3, ..Limits::default() };
    let config = Config { auth_enabled: true, limits_config, ..Config::default() };
    let defaults = "defaults:\n  max_query_series: 77\n  ingestion_rate_mb: 8\n  demote_labels: {metadata: [pod]}\n  \
                    ruler_alertmanager_config: {webhook_url: 'http://hooks/secret'}\n";
    let overrides = "overrides:\n  a: {ingestion_rate_mb: 20, demote_labels: {names: [id]}}\n  empty:\n";
    for text in [[defaults, overrides].concat(), [overrides, defaults].concat()] {
        let (table, warnings) = parse("o.yaml", &text, &config).unwrap();
        assert_eq!(warnings, []);
        for (tenant, rate) in [("a", 20.0), ("empty", 8.0), ("unlisted", 8.0)] {
            let limits = limits_of(&table, tenant);
            assert_eq!((limits.ingestion_rate_mb, limits.max_query_parallelism), (rate, 3), "{tenant}");
            assert_eq!([limits.max_query_series, limits.max_instant_query_series], [77, 77], "{tenant}");
            assert_eq!(limits.demote_labels.metadata, ["pod"], "{tenant}");
            let receivers = limits.ruler_alertmanager_config.as_ref().unwrap();
            assert_eq!(receivers.webhook_url.reveal(), "http://hooks/secret", "{tenant}");
        }
        assert_eq!(table.defaults(), limits_of(&table, "empty"));
    }
    assert_eq!(parse("o.yaml", "defaults:\n", &config).unwrap().0.defaults(), &config.limits_config);
}

#[test]
fn an_entry_that_seems_meant_for_all_tenants_gets_a_warning_and_changes_no_other() {
    for (name, auth_enabled) in [("*", true), ("*", false), ("defaults", true)] {
        let config = Config { auth_enabled, ..Config::default() };
        let text = format!("overrides:\n  '{name}': {{max_query_series: 77}}");
        let (table, warnings) = parse("o.yaml", &text, &config).unwrap();
        assert_eq!(limits_of(&table, "shop"), &config.limits_config);
        assert_eq!(limits_of(&table, name).max_query_series, 77);
        assert_matches!(&warnings[..], [it] if it.text.ends_with("top-level block 'defaults'"), "{warnings:?}");
        assert_eq!(parse_change("o.yaml", &text, &config, Some(&table)).unwrap().1, warnings);
    }
}

#[test]
fn a_mistake_in_the_defaults_is_reported_once() {
    let tenants = "overrides: {a: {max_query_series: 1}, b: {max_query_series: 2}}";
    let error = parse("o.yaml", &format!("defaults: {{query_timeout: 0s}}\n{tenants}"), &Config::default());
    let problems = error.unwrap_err().problems;
    assert_matches!(&problems[..], [it] if it.text.starts_with("defaults.query_timeout"), "{problems:?}");

    let mut config = Config { auth_enabled: true, ..Config::default() };
    for (is_enabled, period, expect) in [(true, "3m", "is 3m, less than a day"), (false, "90d", "has no effect")] {
        config.compactor.retention_enabled = is_enabled;
        let text = format!("defaults: {{retention_period: {period}}}\n{tenants}");
        let (_, warnings) = parse("o.yaml", &text, &config).unwrap();
        let expect = format!("defaults.retention_period {expect}");
        assert_matches!(&warnings[..], [it] if it.text.starts_with(&expect), "{warnings:?}");
    }
}

/// A configuration with the common rules `a` and `b`, which mask, around the rule `between`.
fn with_common_rules(between: &str) -> Config {
    let rules =
        format!("[{{name: a, action: replace, regex: a}}, {between}, {{name: b, action: replace, fields: [b]}}]");
    let limits_config = Limits { ingestion_rules: yaml_serde::from_str(&rules).unwrap(), ..Limits::default() };
    Config { auth_enabled: true, limits_config, ..Config::default() }
}

const SAMPLE: &str = "{name: common, action: sample, ratio: 0.5}";
/// A list must name the rule `common`, so the tenant's own rule takes its place.
const OWN: &str = "{name: common, action: throttle, lines_per_second: 1}";

#[test]
fn common_masks_run_once_and_before_a_tenants_own_rules() {
    let config = with_common_rules(SAMPLE);
    for (settings, expect) in [
        ("max_query_series: 1".to_owned(), "a:Replace common:Sample b:Replace"),
        (format!("ingestion_rules: [{OWN}]"), "a:Replace b:Replace common:Throttle"),
        (
            format!("ingestion_rules: [{OWN}, {{name: a, action: replace, regex: a}}]"),
            "b:Replace common:Throttle a:Replace",
        ),
        (
            format!("ingestion_rules: [{OWN}, {{name: b, action: sample, ratio: 1}}]"),
            "a:Replace common:Throttle b:Sample",
        ),
    ] {
        let (table, warnings) = parse("o.yaml", &format!("overrides: {{t: {{{settings}}}}}"), &config).unwrap();
        let rules = &table.for_tenant(&TenantId::new("t").unwrap()).ingestion_rules;
        let found = Vec::from_iter(rules.iter().map(|rule| format!("{}:{:?}", rule.name, rule.action)));
        assert_eq!((found.join(" "), warnings), (expect.to_owned(), Vec::new()), "{settings}");
    }
}

#[test]
fn an_empty_list_keeps_the_common_masks() {
    let config = with_common_rules("{name: c, action: replace, regex: c}");
    let (table, _) = parse("o.yaml", "overrides: {t: {ingestion_rules: []}}", &config).unwrap();
    assert_eq!(limits_of(&table, "t"), &config.limits_config);
}

#[test]
fn rules_in_the_defaults_end_no_mask_and_add_their_own() {
    let text = format!(
        "defaults: {{ingestion_rules: [{SAMPLE}, {{name: c, action: replace, regex: c}}]}}\n\
         overrides: {{listed: {{max_query_series: 1}}, own: {{ingestion_rules: [{OWN}]}}}}"
    );
    let (table, warnings) = parse("o.yaml", &text, &with_common_rules(SAMPLE)).unwrap();
    assert_eq!(warnings, []);
    for (tenant, expect) in [("unlisted", "a b common c"), ("listed", "a b common c"), ("own", "a b c common")] {
        let names = Vec::from_iter(limits_of(&table, tenant).ingestion_rules.iter().map(|rule| rule.name.as_str()));
        assert_eq!(names.join(" "), expect);
    }
}

#[test]
fn a_reload_refuses_only_a_new_default_rule_with_an_alias() {
    let text = "defaults: {ingestion_rules: [{name: r, action: drop, selector: '{} | __search__!=`x`'}]}";
    let config = Config::default();
    let error = parse_change("o.yaml", text, &config, Some(&LimitsTable::default())).unwrap_err().to_string();
    assert!(error.contains("defaults.ingestion_rules[0].selector: __search__"), "{error}");
    let (at_start, _) = parse("o.yaml", text, &config).unwrap();
    assert!(parse_change("o.yaml", text, &config, Some(&at_start)).is_ok());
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
        assert_matches!(&warnings(between)[..], [warning] if warning.text.starts_with(expect), "{between}");
        assert_eq!(warnings(&format!("{between}, {{name: b, action: replace, fields: [b]}}")), []);
    }
}

#[test]
fn an_inherited_mask_that_tests_a_level_which_a_rule_has_set_gets_a_warning() {
    let level = "{name: levels, action: set_level, field: a}";
    for (selector, expect) in [("{} | detected_level=`debug`", 1), ("{} |= `x`", 0)] {
        let common = format!("[{level}, {{name: b, action: replace, fields: [b], selector: '{selector}'}}]");
        let mut config = with_common_rules(level);
        config.limits_config.ingestion_rules = yaml_serde::from_str(&common).unwrap();
        let (_, warnings) =
            parse("o.yaml", &format!("overrides: {{t: {{ingestion_rules: [{level}]}}}}"), &config).unwrap();
        assert_eq!(warnings.len(), expect, "{warnings:?}");
        assert!(warnings.iter().all(|warning| warning.text.contains("'b' runs first here, not after 'levels'")));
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
        ("overides: {}\n", "unknown key 'overides', expected 'defaults' or 'overrides'"),
        ("overrides:\n  a/b: {}\n", "tenant ID 'a/b' contains unsupported character '/'"),
        ("overrides:\n  a: {query_timeout: 0s}\n", "query_timeout must be greater than 0"),
        ("defaults:\n  max_line_sise: 1MB\n", "o.yaml line 2: unknown key 'defaults.max_line_sise', did you mean"),
        ("defaults:\n  max_line_size: big\n", "o.yaml line 2: defaults.max_line_size"),
        ("defaults: 5\n", "defaults is a block of settings"),
        (
            "defaults:\n  ingestion_rules: [{name: r, action: sample, ratio: 2}]\n",
            "o.yaml line 2: defaults.ingestion_rules[0].ratio must be between 0 and 1",
        ),
        (
            "defaults: {enforced_labels: [pod]}\noverrides:\n  a: {demote_labels: {metadata: [pod]}}\n",
            "o.yaml line 3: overrides.a.demote_labels.metadata: 'pod' cannot be demoted",
        ),
        ("overrides: 5\n", "expected a block"),
        ("overrides: [\n", "o.yaml"),
    ];
    for (text, expect) in cases {
        let error = parse("o.yaml", text, &Config::default()).unwrap_err().to_string();
        assert!(error.contains(expect), "{text}: {error}");
    }
    assert!(parse("o.yaml", "", &Config::default()).is_ok());
}
